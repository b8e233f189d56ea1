//! The interface between the group coordinator and the replicated log of `__consumer_offsets`.

use highwater_coordinator::{Appended, Commit, LoadedChunk, coordinator_error};
use kafka_protocol::ResponseError;

use crate::records::GroupRecord;
use crate::state::{ReplayedRecord, TransactionalBatch};

/// The partitions of `__consumer_offsets` that this broker leads. Errors are those of a produce.
pub trait OffsetsLog: Send + Sync + 'static {
    /// Appends `records` as one batch with acks=all, as leader in `leader_epoch`. With `transaction`, the batch holds
    /// offsets of that transaction or is its marker.
    fn append(
        &self,
        partition: i32,
        leader_epoch: i32,
        transaction: Option<TransactionalBatch>,
        records: &[&GroupRecord],
        now_ms: i64,
    ) -> Result<Appended, ResponseError>;

    /// Reads the next chunk from `from_offset`, or from the log start offset if that is higher. May block on disk I/O.
    fn read(
        &self,
        partition: i32,
        from_offset: i64,
    ) -> Result<LoadedChunk<ReplayedRecord>, ResponseError>;

    /// Whether the log is empty, so that the partition can be loaded without a blocking thread.
    fn is_empty(&self, partition: i32) -> bool;

    /// The size of the largest batch that the partition accepts.
    fn max_batch_bytes(&self, partition: i32) -> Result<usize, ResponseError>;

    /// Returns a future that completes when the log is committed up to its current end, or `None` if it already is.
    fn commit_of_end(
        &self,
        partition: i32,
        leader_epoch: i32,
    ) -> Result<Option<Commit>, ResponseError>;
}

/// The error for a client whose transactional offsets could not be verified or appended. Errors about the producer or
/// its transaction are passed on; [`coordinator_error`] translates the others.
pub fn transactional_error(error: ResponseError) -> ResponseError {
    match error {
        // Clients retry this one without looking for the coordinator again.
        ResponseError::NetworkException => ResponseError::CoordinatorLoadInProgress,
        ResponseError::CoordinatorLoadInProgress
        | ResponseError::InvalidRequest
        | ResponseError::UnsupportedForMessageFormat
        | ResponseError::InvalidProducerEpoch
        | ResponseError::InvalidTxnState
        | ResponseError::InvalidProducerIdMapping
        | ResponseError::ConcurrentTransactions
        | ResponseError::TransactionCoordinatorFenced
        | ResponseError::TransactionAbortable => error,
        _ => coordinator_error(error),
    }
}
