//! The seam between a coordinator and the log of its topic.

use futures_util::future::BoxFuture;
use kafka_protocol::ResponseError;

use crate::state_machine::StateMachine;

/// Completes when records are committed; fails when their fate cannot be known.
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

    /// About the bytes of an append that may be put off and share a batch with others. Its state must not depend on
    /// learning of a refusal before other operations run.
    #[doc(hidden)]
    fn shareable_bytes(&self, _append: &S::Append) -> Option<usize> {
        None
    }

    /// Appends several that are [shareable](Self::shareable_bytes) as one batch, and returns a result for each. After
    /// `None` nothing is written.
    #[doc(hidden)]
    fn append_shared(
        &self,
        _partition: i32,
        _leader_epoch: i32,
        _appends: &[S::Append],
        _now_ms: i64,
    ) -> Option<Vec<Appended>> {
        None
    }

    /// Reads on from `from_offset` (or the log's start, if that is above). May touch the disk.
    fn read(
        &self,
        partition: i32,
        from_offset: i64,
    ) -> Result<LoadedChunk<S::Record>, ResponseError>;

    /// Whether there is nothing to read, so that no thread need wait for the disk.
    fn is_empty(&self, partition: i32) -> bool;

    /// The commit of all that is in the log now, as leader in `leader_epoch`; `None` if it is committed.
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

/// A part of the log.
#[derive(Debug)]
pub struct LoadedChunk<R> {
    pub records: Vec<(i64, R)>,
    /// Where to read on; `None` at the end of the log.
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

/// What a client is sent when a produce to the coordinator's topic failed with `error`: to try again, to look for the
/// coordinator elsewhere, or that it asked for too much.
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
        // Too large for a batch, or a text too long for its field.
        _ => ResponseError::UnknownServerError,
    }
}
