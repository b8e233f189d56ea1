//! The members and offsets of a group, as its coordinator knows them now.

use serde::{Deserialize, Serialize};

use crate::samples::Sample;
use crate::{About, Client, Resource, Viewer};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GroupDetails {
    /// Kafka's name of the group's type, such as `classic`.
    pub group_type: String,
    /// Kafka's name of the state, such as `PreparingRebalance`.
    pub state: String,
    /// How long the group has been in this state, or at least so long.
    pub state_age_ms: u64,
    pub is_stable: bool,
    /// Whether the members divide partitions among them and commit offsets. Share groups, Kafka Streams and Kafka
    /// Connect's workers do something else, or more.
    pub has_plain_consumers: bool,
    /// How much longer a new group waits for further members (`group.initial.rebalance.delay.ms`).
    pub initial_delay_ms: Option<u64>,
    /// As many as fit. Those that keep others waiting come first.
    pub members: Vec<Member>,
    /// As many as fit.
    pub commits: Vec<Commit>,
    /// How long ago any committed offset last moved, also in a topic that is left out.
    pub progress_age_ms: Option<u64>,
    /// Whether `commits` has them all.
    pub has_all_commits: bool,
    /// In a stable group, the partitions of subscribed topics that no member has.
    pub unowned: Vec<TopicPartitions>,
    /// Whether members subscribe to different topics.
    pub has_mixed_subscriptions: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Member {
    pub client: Option<Client>,
    /// The [`member_key`](super::member_key).
    pub key: u64,
    /// Whether it has a `group.instance.id`.
    pub is_static: bool,
    /// Whether it uses the classic protocol, and so chooses its session timeout.
    pub is_classic: bool,
    /// The number of topics to which it subscribes.
    pub subscriptions: usize,
    /// Some of these topics.
    pub topics: Vec<String>,
    /// Some of its partitions.
    pub owned: Vec<TopicPartitions>,
    /// The number of its partitions.
    pub partitions: usize,
    /// For how long no committed offset of its partitions has moved, including those that are left out, but at most the
    /// [`state_age_ms`](GroupDetails::state_age_ms).
    pub standstill_ms: u64,
    /// The time since its last heartbeat; 0 while a request of it is parked.
    pub silent_ms: u64,
    /// Whether it has been silent for longer than a running member would be.
    pub is_overdue: bool,
    pub session_timeout_ms: u64,
    /// `max.poll.interval.ms`.
    pub rebalance_timeout_ms: u64,
    /// What a rebalance needs of it, and how much longer it has for that.
    pub awaited: Option<(Awaited, u64)>,
}

/// A step of a rebalance that a member has yet to take.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Awaited {
    Join,
    /// The leader's assignment for all members.
    Assignment,
    /// Giving up partitions that are meant for others.
    Revocation,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicPartitions {
    pub topic: String,
    pub partitions: Vec<i32>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Commit {
    pub topic: String,
    pub partition: i32,
    pub offset: i64,
    pub age_ms: u64,
    /// For at least so long the offset has been the same. Some clients commit it again every few seconds.
    pub unchanged_ms: u64,
    /// The offsets before this one, each with the age of its first commit.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub earlier: Vec<Sample>,
    /// By how much the offset last moved; 0 if that is unknown. It is negative only if the last commit moved it back.
    pub step: i64,
}

impl Member {
    /// Whether the partition is among those in [`owned`](Self::owned).
    pub fn owns(&self, topic: &str, partition: i32) -> bool {
        (self.owned.iter()).any(|it| it.topic == topic && it.partitions.contains(&partition))
    }
}

impl GroupDetails {
    /// The size, in items of about 100 bytes of a report.
    pub fn items(&self) -> usize {
        let of_member = |it: &Member| 3 + it.topics.len() + it.owned.len() + it.partitions / 16;
        let commits = self
            .commits
            .iter()
            .map(|commit| 1 + commit.earlier.len() / 5);
        self.members
            .iter()
            .map(of_member)
            .chain(commits)
            .sum::<usize>()
            + self.unowned.len()
    }

    pub(super) fn restrict(&mut self, viewer: &Viewer<'_>) {
        let sees = |topic: &str| viewer.sees_all(&About::topic(topic));
        self.commits.retain(|commit| sees(&commit.topic));
        self.unowned.retain(|unowned| sees(&unowned.topic));
        for member in &mut self.members {
            if member.topics.iter().any(|topic| !sees(topic)) {
                member.topics.retain(|topic| sees(topic));
                member.subscriptions = member.topics.len().max(1);
            }
            if member.owned.iter().any(|owned| !sees(&owned.topic)) {
                member.owned.retain(|owned| sees(&owned.topic));
                let visible = member.owned.iter().map(|owned| owned.partitions.len());
                member.partitions = visible.sum::<usize>().max(1);
            }
            if !viewer.sees(Resource::Cluster) {
                viewer.hide_member(&mut member.client);
            }
        }
    }
}
