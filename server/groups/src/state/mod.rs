//! All groups of one `__consumer_offsets` partition as a state machine.
//!
//! Nothing here waits, reads a clock or draws a random number. Every operation takes [`Now`], and what it wants done
//! comes back in [`Effects`]: answers to requests that were parked under a [`ReplyToken`], and records to append. The
//! caller appends them in that order and reports each result through [`GroupShard::on_appended`]; offsets and deletions
//! become visible only then, by the same code that replays the log, so that the live state is always the replayed one.
//!
//! Every token given to an operation is answered exactly once: at once, later, or when the shard is unloaded.

mod admin;
mod effects;
mod expiry;
mod group;
mod join;
mod member;
mod membership;
mod offsets;
mod pending;
mod producer;
mod rebalance;
mod replay;
mod replies;
mod shard;
mod sync;
mod timers;
mod transactions;

#[cfg(test)]
mod tests;

pub use admin::{GroupDescription, MemberDescription};
pub use effects::{AfterAppend, Append, Effects};
pub use group::{CommittedOffset, Group, GroupState, TopicOffsets};
pub use join::JoinRequest;
pub use member::{Member, MemberProtocol};
pub use membership::LeavingMember;
pub use offsets::{CommitRequest, OffsetToCommit};
pub use producer::{TransactionMarker, TransactionalBatch, TransactionalProducer};
pub use replay::ReplayedRecord;
pub use replies::{CommitOutcome, GroupReply, JoinMember, JoinReply, ReplyToken, SyncReply};
pub use shard::GroupShard;
pub use sync::SyncRequest;
pub use timers::{Now, TimerKey};
