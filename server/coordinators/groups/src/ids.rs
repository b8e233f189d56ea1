//! The ids of groups, members and partitions, and the topic that stores them.

use std::collections::BTreeSet;
use std::sync::Arc;

pub use highwater_coordinator::share::TopicIdPartition;
use uuid::Uuid;

/// The internal topic that holds groups and committed offsets.
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";

pub type GroupId = Arc<str>;

/// A member's id, made by the coordinator, or in a consumer group by the client.
pub type MemberId = Arc<str>;

/// Partitions in the order of topic id and index.
pub type Partitions = BTreeSet<TopicIdPartition>;

/// The protocol that a group follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupType {
    /// JoinGroup and SyncGroup; also a group that has only offsets.
    Classic,
    /// ConsumerGroupHeartbeat (KIP-848).
    Consumer,
    /// ShareGroupHeartbeat (KIP-932).
    Share,
    /// StreamsGroupHeartbeat (KIP-1071).
    Streams,
}

impl GroupType {
    /// The name in ListGroups.
    pub fn as_str(self) -> &'static str {
        match self {
            GroupType::Classic => "classic",
            GroupType::Consumer => "consumer",
            GroupType::Share => "share",
            GroupType::Streams => "streams",
        }
    }
}

/// Converts `text` to an `Arc<str>`, without allocating if it is empty, as the metadata of most offsets is.
pub fn shared_text(text: &str) -> Arc<str> {
    if text.is_empty() {
        Arc::default()
    } else {
        text.into()
    }
}

/// Groups `partitions` by topic. The input must be sorted by topic.
pub fn by_topic<'a>(
    partitions: impl IntoIterator<Item = &'a TopicIdPartition>,
) -> Vec<(Uuid, Vec<i32>)> {
    let mut topics: Vec<(Uuid, Vec<i32>)> = Vec::new();
    for (topic_id, partition) in partitions {
        match topics.last_mut() {
            Some((last, indexes)) if last == topic_id => indexes.push(*partition),
            _ => topics.push((*topic_id, vec![*partition])),
        }
    }
    topics
}
