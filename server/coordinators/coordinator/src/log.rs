//! The interface between a coordinator and the log of its topic.

use futures_util::future::BoxFuture;
use kafka_protocol::ResponseError;

use crate::state_machine::StateMachine;

/// Completes when records are committed; fails when the outcome is unknown, as after a leader change.
pub type Commit = BoxFuture<'static, Result<(), ResponseError>>;

/// The partitions of a coordinator's topic that this broker leads. Errors are those of a produce.
pub trait CoordinatorLog<S: StateMachine>: Send + Sync + 'static {
    /// Appends with acks=all, as leader in `leader_epoch`. After an error nothing is written.
    fn append(
        &self,
        partition: i32,
        leader_epoch: i32,
        append: &S::Append,
        now_ms: i64,
    ) -> Result<Appended, ResponseError>;

    /// Returns the approximate size of an append that may be delayed to share a batch, or `None` if it must be written
    /// at once. Other operations may run before the state machine learns that a delayed append was refused, so the
    /// state must tolerate that.
    fn shareable_bytes(&self, _append: &S::Append) -> Option<usize> {
        None
    }

    /// Writes several [shareable](Self::shareable_bytes) appends as one batch, and returns a result for each. `None`
    /// means that nothing was written.
    fn append_shared(
        &self,
        _partition: i32,
        _leader_epoch: i32,
        _appends: &[S::Append],
        _now_ms: i64,
    ) -> Option<Vec<Appended>> {
        None
    }

    /// Reads the next chunk from `from_offset`, or from the log start offset if that is higher. May block on disk I/O.
    fn read(
        &self,
        partition: i32,
        from_offset: i64,
    ) -> Result<LoadedChunk<S::Record>, ResponseError>;

    /// Whether the log is empty, so that the partition can be loaded without a blocking thread.
    fn is_empty(&self, partition: i32) -> bool;

    /// Returns a future that completes when the log is committed up to its current end, or `None` if it already is.
    /// This broker must be the leader in `leader_epoch`.
    fn commit_of_end(
        &self,
        partition: i32,
        leader_epoch: i32,
    ) -> Result<Option<Commit>, ResponseError>;
}

pub struct Appended {
    pub base_offset: i64,
    /// Completes when the batch is committed; `None` if it already is.
    pub commit: Option<Commit>,
}

/// The records returned by one read of the log, with their offsets.
#[derive(Debug)]
pub struct LoadedChunk<R> {
    pub records: Vec<(i64, R)>,
    /// The offset for the next read; `None` at the end of the log.
    pub next_offset: Option<i64>,
}

impl<R> Default for LoadedChunk<R> {
    fn default() -> Self {
        LoadedChunk {
            records: Vec::new(),
            next_offset: None,
        }
    }
}

/// Translates the `error` of an append to the coordinator's topic into an error for the client. The result tells the
/// client to retry, to find the coordinator again, or that its request was too large.
pub fn coordinator_error(error: ResponseError) -> ResponseError {
    match error {
        ResponseError::UnknownTopicOrPartition
        | ResponseError::NotEnoughReplicas
        | ResponseError::NotEnoughReplicasAfterAppend
        | ResponseError::RequestTimedOut => ResponseError::CoordinatorNotAvailable,
        ResponseError::NotLeaderOrFollower
        | ResponseError::FencedLeaderEpoch
        | ResponseError::UnknownLeaderEpoch
        | ResponseError::KafkaStorageError => ResponseError::NotCoordinator,
        ResponseError::CoordinatorNotAvailable | ResponseError::NotCoordinator => error,
        // The records are too large for a batch, or a string is too long for its field.
        _ => ResponseError::UnknownServerError,
    }
}
