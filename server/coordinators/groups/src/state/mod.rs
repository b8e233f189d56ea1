//! All groups of one `__consumer_offsets` partition as a state machine.
//!
//! Nothing here waits, reads a clock or draws a random number. Every operation takes [`Now`], and returns its
//! `Effects`: answers to requests that were parked under a [`ReplyToken`], and records to append. The caller appends
//! them in that order and reports each result through `GroupShard::on_appended`.
//!
//! Groups change when their records are appended, so that the next request builds on them, and change back if the
//! append is refused. Answers wait for the commit, and so do readers: offsets and descriptions show only what is
//! committed, put there by the same code that replays the log.
//!
//! Every token given to an operation is answered exactly once: at once, later, or when the shard is unloaded.

mod admin;
mod change;
mod cluster;
mod commit_samples;
mod consumer;
mod control;
mod details;
mod effects;
mod expiry;
mod group;
mod history;
mod join;
mod member;
mod membership;
mod memory;
mod offsets;
mod pending;
mod producer;
mod rebalance;
mod replay;
mod replies;
mod report;
mod shard;
mod share;
mod streams;
mod sync;
mod timers;
mod transactions;
mod units;

#[cfg(test)]
mod tests;

pub use admin::{GroupDescription, ListedGroup, MemberDescription};
pub use cluster::Cluster;
pub(crate) use cluster::SharedCluster;
pub use consumer::{
    ConsumerGroupDescription, ConsumerGroupState, ConsumerHeartbeat, ConsumerMemberDescription,
    DescribedPartitions, HeartbeatReply, Refusal, RegexMatches, RegexSearch, VisibleTopics,
};
pub use control::{GroupView, MemberView};
pub(crate) use details::Details;
pub(crate) use effects::Effects;
pub use effects::{Action, AfterAppend, Append};
pub use group::{CommittedOffset, Group, GroupState, TopicOffsets};
pub use join::JoinRequest;
pub use member::{Member, MemberProtocol};
pub use membership::LeavingMember;
pub(crate) use memory::too_large;
pub use offsets::{CommitRequest, OffsetToCommit};
pub use producer::{TransactionMarker, TransactionalBatch, TransactionalProducer};
pub use replay::ReplayedRecord;
pub(crate) use replies::ReplyToken;
pub use replies::{CommitOutcome, GroupReply, JoinMember, JoinReply, SyncReply};
pub(crate) use shard::GroupShard;
pub(crate) use share::{Call, Intent, Outcome, Round, ShareCommon};
pub(crate) use streams::StreamsCommon;
pub use streams::{
    CopartitionGroup, EndpointPartitions, MAX_SUBTOPOLOGY_ID_BYTES, ReportedOffsets,
    StreamsGroupDescription, StreamsHeartbeat, StreamsMemberDescription, StreamsReply,
    StreamsStatus, Subtopology, SubtopologyId, TaskId, TaskOffsets, Tasks, TopicInfo, Topology,
    by_subtopology,
};
pub use sync::SyncRequest;
pub use timers::Now;
pub(crate) use timers::TimerKey;

pub use crate::records::streams::{Endpoint, StreamThread, TasksByRole};
