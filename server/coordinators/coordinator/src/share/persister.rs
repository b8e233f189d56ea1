//! The five calls to the share coordinator, as a share partition and the group coordinator see them.

use std::pin::Pin;

use kafka_protocol::ResponseError;

use crate::share::epochs::LogEpochs;
use crate::share::stored::{SharePartitionKey, StateSummary, StoredState};

/// Why a request, or its part for one partition, is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub error: ResponseError,
    /// The human-readable cause.
    pub message: String,
}

impl Failure {
    /// The start of the message of a coordinator whose [state is full](Self::is_state_full).
    pub(crate) const NEEDS_ROOM: &str = "InitializeShareGroupState";

    pub fn new(error: ResponseError, message: impl Into<String>) -> Self {
        let message = message.into();
        Self { error, message }
    }

    /// Whether the share coordinator has refused a new share partition for lack of memory, and so has stored nothing.
    /// Kafka's protocol has no code for that. It shows in the message, which begins with the request that needs room.
    pub fn is_state_full(&self) -> bool {
        self.error == ResponseError::CoordinatorNotAvailable
            && self.message.starts_with(Self::NEEDS_ROOM)
    }
}

/// A call that is made when it is first polled. It ends within a bounded time.
pub type Call<'a, T> = Pin<Box<dyn Future<Output = Result<T, Failure>> + Send + 'a>>;

/// Stores the state of share partitions, at whichever broker coordinates each.
///
/// A call finds the coordinator and retries while the coordinator is moving or loading. If that lasts too long, the
/// call fails with COORDINATOR_NOT_AVAILABLE. A change that has failed in this way may still take effect, at any later
/// time.
pub trait Persister: Send + Sync + 'static {
    /// Resets the state to `start_offset`, unless the stored state epoch is higher.
    fn initialize(
        &self,
        key: &SharePartitionKey,
        state_epoch: i32,
        start_offset: i64,
    ) -> Call<'_, ()>;

    /// Returns the state, and fences the leaders of lower epochs. First drops from the state what is about records that
    /// the leader's log, which has `epochs`, has lost.
    fn read(
        &self,
        key: &SharePartitionKey,
        leader_epoch: i32,
        epochs: LogEpochs,
    ) -> Call<'_, StoredState>;

    /// [Merges](StoredState::merge) `change` into the state, unless its leader epoch or state epoch is fenced.
    fn write(&self, key: &SharePartitionKey, change: StoredState) -> Call<'_, ()>;

    /// Removes the state, if there is any.
    fn delete(&self, key: &SharePartitionKey) -> Call<'_, ()>;

    /// Returns the state without its batches, and changes nothing. With `epochs`, it is the state that a read with
    /// them would return.
    fn summary(&self, key: &SharePartitionKey, epochs: Option<LogEpochs>)
    -> Call<'_, StateSummary>;
}
