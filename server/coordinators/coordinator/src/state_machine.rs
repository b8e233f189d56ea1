//! The trait that a coordinator's state implements, and the effects that it can request.
//!
//! An append has no timeout, because a timeout could only guess whether the records will be committed later. It is
//! either refused or committed. When the outcome cannot be known, as after a leader change, the partition's state is
//! dropped and loaded from the log again.

use highwater_host::memory::Count;
use kafka_protocol::ResponseError;

use crate::budget::Charge;

/// The time of an event, on both clocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Now {
    /// Milliseconds since 1970, for what is stored.
    pub wall_ms: i64,
    /// Milliseconds of a clock that never jumps, for timeouts.
    pub monotonic_ms: i64,
}

/// Identifies a parked request that is answered through [`Effects`].
pub type ReplyToken = u64;

/// The state of one partition in one leader epoch.
///
/// An append ends in one of three ways:
///
/// - *Refused*: nothing was written. [`on_appended`](Self::on_appended) gets the error before any other operation runs.
///   The exception is an append that is delayed to share a batch; it is still written before any later one.
/// - *Committed*: `on_appended` gets the offset, in the order of the log, however long that takes.
/// - *Unknown*, as when the leadership is lost or only the first of its batches are written: the state is unloaded, and
///   loaded again if this broker still leads.
///
/// So a state may change when its records are committed, or already when it asks for the append. In the second case it
/// undoes the change on a refusal, and answers reads through [`Effects::replies_after_commit`].
pub trait StateMachine: Sized + Send + 'static {
    /// A record as it is read from the log.
    type Record;
    /// Records to append, and what depends on them.
    type Append: Send;
    /// An answer to a request.
    type Reply: Send;
    /// Work outside the shard, whose result may come back as another operation.
    type Action: Send;

    /// The internal topic.
    const TOPIC: &'static str;
    /// Whether the shard stays in the loading state until all replayed records are committed. A state machine needs
    /// this if its actions cannot be undone.
    const LOADS_UNTIL_COMMITTED: bool;
    /// Whether the topic's partition count must not change. If it changes anyway, keys keep their old partitions and no
    /// further partition is loaded.
    const HAS_FIXED_PARTITIONS: bool;

    /// Applies one record of the log while loading.
    fn replay(&mut self, offset: i64, record: Self::Record, now: Now);

    /// Called once the log has been replayed to its end.
    fn on_loaded(&mut self, now: Now) -> Effects<Self>;

    /// When [`on_time`](Self::on_time) is due, on the monotonic clock. Asked after every operation.
    fn next_deadline_ms(&self) -> Option<i64>;

    /// Runs every timer that is due. A timer that is set meanwhile is left for the next call, a millisecond later at
    /// least.
    fn on_time(&mut self, now: Now) -> Effects<Self>;

    /// Handles the result of an append: the base offset of a committed batch, or the produce error of a refused one
    /// (see [`coordinator_error`](crate::coordinator_error)).
    fn on_appended(
        &mut self,
        append: Self::Append,
        result: Result<i64, ResponseError>,
        now: Now,
    ) -> Effects<Self>;

    /// The state's memory accounting, if it has any.
    fn charge(&mut self) -> Option<&mut Charge> {
        None
    }

    /// Estimates the state's memory.
    fn count(&self) -> Count {
        Count::default()
    }

    /// Returns the final replies to parked requests when the shard is unloaded. Other parked requests get no reply.
    fn unload(self) -> Vec<(ReplyToken, Self::Reply)> {
        Vec::new()
    }
}

/// The replies, appends and actions that an operation asks its caller to carry out.
pub struct Effects<S: StateMachine> {
    /// Requests that are answered now.
    pub replies: Vec<(ReplyToken, S::Reply)>,
    /// Batches to append, in order.
    pub appends: Vec<S::Append>,
    /// Replies that are sent once the log is committed up to its current end.
    pub replies_after_commit: Vec<(ReplyToken, S::Reply)>,
    /// Actions that run after the shard's lock is released.
    pub actions: Vec<S::Action>,
}

impl<S: StateMachine> Default for Effects<S> {
    fn default() -> Self {
        Effects {
            replies: Vec::new(),
            appends: Vec::new(),
            replies_after_commit: Vec::new(),
            actions: Vec::new(),
        }
    }
}
