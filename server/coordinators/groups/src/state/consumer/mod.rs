//! Groups of the consumer protocol (KIP-848).
//!
//! A consumer group's state is the latest value of each of its record keys ([`stored`]), so the log can be loaded
//! whatever compaction has removed. An operation changes the group only by *putting* records. They apply immediately,
//! so the next request builds on them. Applying a record returns the record that undoes it, so a refused append is
//! rolled back without a reload.
//!
//! Once committed, the same records are applied to a second copy of the state, which shares its values with the first.
//! Describe and list requests read that copy, so they never wait. Offsets are in neither copy: they are kept in the
//! shard's classic group entry of the same id.
//!
//! A [share group](super::share) consists of the same records, and uses this module for its epochs, sessions and
//! heartbeat interval. So does a [Streams group](super::streams), whose records have more fields.

mod assignors;
mod classic_members;
mod describe;
mod embedded;
mod group;
mod heartbeat;
mod leave;
mod members;
mod metadata_hash;
mod migration;
mod offsets;
mod pace;
mod reconcile;
mod regexes;
mod request;
mod search;
mod sessions;
mod stored;
mod target;
mod timeouts;

pub(super) use describe::named;
pub use describe::{ConsumerGroupDescription, ConsumerMemberDescription, DescribedPartitions};
pub(super) use embedded::{
    ClassicAssignment, ClassicSubscription, encode_assignment, subscribed_topics,
};
pub(super) use group::{ConsumerGroup, preferred_assignor};
pub(super) use heartbeat::merged;
pub(super) use metadata_hash::TopicHashes;
pub(super) use reconcile::Progress;
pub use request::{ConsumerHeartbeat, HeartbeatReply, Refusal};
pub(super) use request::{JOIN, LEAVE, LEAVE_FOR_A_WHILE};
pub use search::{RegexMatches, RegexSearch, VisibleTopics};
pub(super) use sessions::Sessions;
pub use stored::ConsumerGroupState;
pub(super) use stored::StoredGroup;

/// The protocol type of every consumer group, and of the classic groups that can become one.
pub(super) const PROTOCOL_TYPE: &str = "consumer";
