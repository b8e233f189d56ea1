//! What brokers report of groups and their consumers.

mod history;
mod members;
mod report;

pub use history::{HeldPartitions, History, Rebalance, RebalanceCause, member_key};
pub use members::{Awaited, Commit, GroupDetails, Member, TopicPartitions};
pub use report::{
    Fetched, GroupReport, GroupsReport, IdleMembers, OpenTransaction, Reader, Reading,
    StuckLetters, TimedOutTransaction, TopicEnds,
};
use serde::{Deserialize, Serialize};

/// The age from which a transaction is reported.
pub const LONG_TRANSACTION_MS: u64 = 10_000;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum GroupEvent {
    /// OffsetFetch found no offset for a partition of the topic.
    NoOffset,
    /// OffsetFetch has to wait for an open transaction.
    UnstableOffset,
    /// A client that claims no membership committed to a group that has members.
    CommitFromOutside,
    /// A connection that is no member's has begun to commit for this partition, as a consumer does after `assign()`.
    CommitsAlone { partition: i32, connection: u64 },
    /// A join of any protocol failed with this error code.
    RefusedJoin { code: i16 },
}
