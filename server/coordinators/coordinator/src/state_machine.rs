//! What a coordinator's state must offer, and what it may ask for.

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

/// The name of a request that is answered through [`Effects`].
pub type ReplyToken = u64;

/// The state of one partition in one leader epoch.
///
/// An append ends in one of three ways:
///
/// - *Refused*: nothing was written. [`on_appended`](Self::on_appended) gets the error before any other operation runs.
///   The exception is an append that its log lets wait to share a batch; it is still written before any later one.
/// - *Committed*: `on_appended` gets the offset, in the order of the log, however long that takes.
/// - *Unknown*, as when the leadership is lost or only the first of its batches are written: the state is unloaded, and
///   loaded again if this broker still leads.
///
/// So a state may change when its records are committed, or already when it asks for the append. In the second case it
/// undoes the change on a refusal, and answers what it reads through [`Effects::replies_after_commit`].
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
    /// Whether loading lasts until all that was read is committed, for a state whose actions cannot be taken back.
    const LOADS_UNTIL_COMMITTED: bool;
    /// Whether keys stay where they are, and nothing more is loaded, once the topic's number of partitions changes.
    const HAS_FIXED_PARTITIONS: bool;

    /// Applies one record of the log while loading.
    fn replay(&mut self, offset: i64, record: Self::Record, now: Now);

    /// The log has been replayed to its end.
    fn on_loaded(&mut self, now: Now) -> Effects<Self>;

    /// When [`on_time`](Self::on_time) is due, on the monotonic clock. Asked after every operation.
    fn next_deadline_ms(&self) -> Option<i64>;

    /// Runs every timer that is due. One that is set meanwhile is left for the next call, a millisecond later at least.
    fn on_time(&mut self, now: Now) -> Effects<Self>;

    /// Takes the base offset of a committed batch, or the produce error of a refused one
    /// (see [`coordinator_error`](crate::coordinator_error)).
    fn on_appended(
        &mut self,
        append: Self::Append,
        result: Result<i64, ResponseError>,
        now: Now,
    ) -> Effects<Self>;

    /// Its part of the budget, if it has one.
    #[doc(hidden)]
    fn charge(&mut self) -> Option<&mut Charge> {
        None
    }

    /// A coarse count of its memory.
    #[doc(hidden)]
    fn count(&self) -> Count {
        Count::default()
    }

    /// Last answers to parked requests. All others end without a reply.
    fn unload(self) -> Vec<(ReplyToken, Self::Reply)> {
        Vec::new()
    }
}

/// What an operation wants done.
pub struct Effects<S: StateMachine> {
    /// Requests that are answered now.
    pub replies: Vec<(ReplyToken, S::Reply)>,
    /// Batches to append, in order.
    pub appends: Vec<S::Append>,
    /// Requests that are answered once all that is in the log by now is committed.
    pub replies_after_commit: Vec<(ReplyToken, S::Reply)>,
    /// Carried out when the shard's lock is released.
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
