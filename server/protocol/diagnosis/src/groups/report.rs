//! What a broker knows as the coordinator of groups and transactions, and as the leader of partitions.

use serde::{Deserialize, Serialize};

use super::{GroupDetails, Rebalance};
use crate::transport::known_items;
use crate::{About, Client, Resource, Viewer};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GroupsReport {
    /// The groups that have members, recent rebalances or offsets in an open transaction.
    pub groups: Vec<GroupReport>,
    /// Those that have been open for [`LONG_TRANSACTION_MS`](super::LONG_TRANSACTION_MS).
    pub transactions: Vec<OpenTransaction>,
    /// The transactional ids of which the coordinator has lately aborted a transaction for its timeout.
    pub timed_out: Vec<TimedOutTransaction>,
    /// One for each share partition that this broker leads and that waits for dead letters.
    pub stuck_letters: Vec<StuckLetters>,
    #[serde(deserialize_with = "known_items")]
    pub readers: Vec<Reader>,
    /// The led partitions that have records, of topics that a consumer has lately begun to read.
    pub ends: Vec<TopicEnds>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GroupReport {
    pub id: String,
    pub members: usize,
    /// The clients of some members.
    pub clients: Vec<Client>,
    /// Some of the topics that members read.
    pub topics: Vec<String>,
    /// A topic to which a member subscribes, and which does not exist.
    pub missing_topic: Option<String>,
    /// Oldest first.
    #[serde(deserialize_with = "known_items")]
    pub rebalances: Vec<Rebalance>,
    /// For how long this broker has been the coordinator.
    pub known_for_ms: u64,
    /// How long ago an offset was last committed.
    pub commit_age_ms: Option<u64>,
    pub idle: Option<IdleMembers>,
    /// The ids of producers that have offsets of this group in an open transaction.
    pub committing_producers: Vec<i64>,
    /// `None` if the report has no room for them.
    pub details: Option<GroupDetails>,
    /// Whether topics were left out because the caller may not describe them.
    pub hides_topics: bool,
}

/// The members of a stable group that have no partition.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdleMembers {
    pub count: usize,
    /// The first of them.
    pub client: Option<Client>,
    /// One of its topics.
    pub topic: String,
    /// The partitions that the other members have.
    pub partitions: usize,
    pub assignor: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenTransaction {
    pub id: String,
    pub producer_id: i64,
    pub age_ms: u64,
    pub timeout_ms: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TimedOutTransaction {
    pub id: String,
    /// One of the topics that the last transaction wrote to.
    pub topic: Option<String>,
    pub timeout_ms: u64,
    pub count: u64,
    pub age_ms: u64,
}

/// What one connection has met in one topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reader {
    pub client: Option<Client>,
    /// As in a [`Cursor`](crate::traffic::Cursor).
    pub connection: u64,
    pub topic: String,
    pub reading: Reading,
    pub first_age_ms: u64,
    pub age_ms: u64,
    pub fetched: Fetched,
    /// How long ago the connection ended, if it has.
    pub closed_age_ms: Option<u64>,
    /// Whether this broker has sent records of the topic to any consumer since. 0.1.35 requires it, but no rule
    /// reads it.
    pub is_topic_read: bool,
}

/// The most that any fetch of a connection has returned.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fetched {
    Never,
    Nothing,
    Records,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reading {
    /// It asked where partitions end. 0.1.35 requires the fields, but no rule reads them.
    AskedForEnd {
        /// Whether there are records before these ends.
        has_records: bool,
        /// Whether records have arrived since.
        has_grown: bool,
        /// Whether it has never asked for another offset, such as the start.
        is_only_query: bool,
    },
    /// It reads committed records, and has reached a transaction that is still open.
    HeldBack {
        partition: i32,
        offset: i64,
        high_watermark: i64,
        producer_id: i64,
        /// How long ago the producer last wrote to the partition, by the timestamp of its record.
        write_age_ms: u64,
    },
    OutOfRange {
        partition: i32,
        offset: i64,
        log_start: i64,
        log_end: i64,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicEnds {
    pub topic: String,
    /// Each partition with the offset that a consumer has committed when it has read everything.
    pub partitions: Vec<(i32, i64)>,
    /// The partitions and offsets at which more than one connection got its first records.
    pub repeated_starts: Vec<(i32, i64)>,
}

/// A share group whose dead letters cannot be written.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StuckLetters {
    pub group: String,
    /// The topic that the group reads.
    pub topic: String,
    pub dead_letter_topic: String,
    /// Why the last attempt has failed.
    pub cause: String,
    /// How long ago that was.
    pub age_ms: u64,
}

impl GroupsReport {
    pub(crate) fn restrict(&mut self, viewer: &Viewer<'_>) {
        self.stuck_letters.retain(|it| {
            viewer.sees_all(&About::group(&it.group).and_topic(&it.topic))
                && viewer.sees_all(&About::topic(&it.dead_letter_topic))
        });
        self.groups
            .retain(|group| viewer.sees_all(&About::group(&group.id)));
        for group in &mut self.groups {
            group.restrict(viewer);
        }
        self.readers.retain_mut(|reader| {
            viewer.hide_other(&mut reader.client);
            viewer.sees(Resource::Topic(&reader.topic))
        });
        self.ends
            .retain(|ends| viewer.sees(Resource::Topic(&ends.topic)));
        self.transactions
            .retain(|open| viewer.sees_all(&About::transactional_id(&open.id)));
        self.timed_out.retain_mut(|it| {
            (it.topic).take_if(|topic| !viewer.sees(Resource::Topic(topic)));
            viewer.sees_all(&About::transactional_id(&it.id))
        });
    }
}

impl GroupReport {
    fn restrict(&mut self, viewer: &Viewer<'_>) {
        let sees_topic = |name: &str| viewer.sees_all(&About::topic(name));
        let held = self.rebalances.iter().flat_map(|it| &it.held);
        let mut named = self.topics.iter().chain(held.map(|held| &held.topic));
        self.hides_topics = named.any(|name| !sees_topic(name));
        self.topics.retain(|name| sees_topic(name));
        if let Some(details) = &mut self.details {
            details.restrict(viewer);
        }
        self.missing_topic.take_if(|name| !sees_topic(name));
        self.idle.take_if(|idle| !sees_topic(&idle.topic));
        for rebalance in &mut self.rebalances {
            rebalance.held.retain(|held| sees_topic(&held.topic));
        }
        // A coordinator does not know the logins of members, so none counts as the viewer's own.
        if !viewer.sees(Resource::Cluster) {
            let clients = self.clients.iter();
            self.clients = clients.filter_map(|it| viewer.mask_of_member(it)).collect();
            if let Some(idle) = &mut self.idle {
                viewer.hide_member(&mut idle.client);
            }
            for rebalance in &mut self.rebalances {
                viewer.hide_member(&mut rebalance.client);
            }
        }
    }
}
