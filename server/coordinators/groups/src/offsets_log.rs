//! The seam between the group coordinator and the replicated log of `__consumer_offsets`.

use highwater_coordinator::Commit;
pub use highwater_coordinator::{Appended, coordinator_error};
use kafka_protocol::ResponseError;

use crate::records::{GroupRecord, TypedRecord};
use crate::state::{LoadedRecord, ReplayedRecord, TransactionalBatch};

/// The partitions of `__consumer_offsets` that this broker leads.
pub trait OffsetsLog: Send + Sync + 'static {
    /// Appends `records` as one batch with acks=all, as leader in `leader_epoch`. Errors are those of a produce; see
    /// [`coordinator_error`] for what a client of the group is sent.
    fn append(
        &self,
        partition: i32,
        leader_epoch: i32,
        records: &[GroupRecord],
        now_ms: i64,
    ) -> Result<Appended, ResponseError>;

    /// As [`append`](Self::append), for records that do not lie side by side.
    #[doc(hidden)]
    fn append_borrowed(
        &self,
        partition: i32,
        leader_epoch: i32,
        records: &[&GroupRecord],
        now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        let records = Vec::from_iter(records.iter().copied().cloned());
        self.append(partition, leader_epoch, &records, now_ms)
    }

    /// As [`append`](Self::append), for records among which are parts of share or Streams groups. A log that
    /// cannot hold them refuses them.
    #[doc(hidden)]
    fn append_typed(
        &self,
        _partition: i32,
        _leader_epoch: i32,
        _records: &[TypedRecord<'_>],
        _now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        Err(ResponseError::UnsupportedForMessageFormat)
    }

    /// Whether offset commits that arrive together may be appended as one batch.
    #[doc(hidden)]
    fn shares_batches(&self) -> bool {
        false
    }

    /// Reads on from `from_offset` (or the log's start, if that is above). May touch the disk.
    fn read(&self, partition: i32, from_offset: i64) -> Result<LoadedChunk, ResponseError>;

    /// As [`read`](Self::read), with the parts of share and Streams groups.
    #[doc(hidden)]
    fn read_typed(
        &self,
        partition: i32,
        from_offset: i64,
    ) -> Result<highwater_coordinator::LoadedChunk<LoadedRecord>, ResponseError> {
        let chunk = self.read(partition, from_offset)?;
        let records = chunk.records.into_iter();
        let records = records.map(|(offset, record)| (offset, LoadedRecord::Other(record)));
        Ok(highwater_coordinator::LoadedChunk {
            records: records.collect(),
            next_offset: chunk.next_offset,
        })
    }

    /// Whether there is nothing to read, so that no thread need wait for the disk.
    fn is_empty(&self, partition: i32) -> bool;

    /// As [`append`](Self::append), for a transaction. A log that keeps no producer state refuses it.
    fn append_transactional(
        &self,
        _partition: i32,
        _leader_epoch: i32,
        _batch: TransactionalBatch,
        _records: &[GroupRecord],
        _now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        Err(ResponseError::UnsupportedForMessageFormat)
    }

    /// The largest batch that the partition takes. What is larger is appended as several, if it need not stay together.
    fn max_batch_bytes(&self, _partition: i32) -> Result<usize, ResponseError> {
        Ok(usize::MAX)
    }

    /// The commit of all that is in the log now; `None` if it is committed, as always in a log without replicas.
    fn commit_of_end(
        &self,
        _partition: i32,
        _leader_epoch: i32,
    ) -> Result<Option<Commit>, ResponseError> {
        Ok(None)
    }
}

/// A part of the log. Records that cannot be read are logged and left out.
pub type LoadedChunk = highwater_coordinator::LoadedChunk<ReplayedRecord>;

/// As [`coordinator_error`], for the verification or the append of a transaction's batch: what concerns the producer
/// passes.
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
