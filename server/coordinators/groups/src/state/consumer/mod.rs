//! Groups of the consumer protocol (KIP-848).
//!
//! A consumer group is the sum of its records ([`stored`]). An operation changes it only by putting records, which apply
//! at once, so that the next request builds on them. The same records make a second copy when they are committed, and
//! that one is described and listed. Offsets are not part of it: they stay with the shard's classic entry of the same id.
//!
//! A [share group](super::share) is made of the same parts, and has its epochs, sessions and pace from here. So has a
//! [Streams group](super::streams), whose parts have more fields.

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

pub use describe::{ConsumerGroupDescription, ConsumerMemberDescription, DescribedPartitions};
pub(super) use embedded::subscribed_topics;
pub(super) use group::ConsumerGroup;
pub(super) use heartbeat::merged;
pub(super) use metadata_hash::TopicHashes;
pub(super) use reconcile::Progress;
pub use request::{ConsumerHeartbeat, HeartbeatReply, Refusal};
pub(super) use request::{JOIN, LEAVE, LEAVE_FOR_A_WHILE, is_blank};
pub use search::{RegexMatches, RegexSearch, VisibleTopics};
pub(super) use sessions::Sessions;
pub use stored::ConsumerGroupState;
pub(super) use stored::StoredGroup;

/// The protocol type of every consumer group, and of the classic groups that can become one.
pub(super) const PROTOCOL_TYPE: &str = "consumer";
