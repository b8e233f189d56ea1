//! Records the cause of each rebalance in the shard's [`History`](highwater_diagnosis::groups::History).

use highwater_diagnosis::Client;
use highwater_diagnosis::groups::{HeldPartitions, Rebalance, RebalanceCause, member_key};
use highwater_diagnosis::text::clip;
use highwater_replication::cluster::ClusterImage;

use super::change::Change;
use super::consumer::{ClassicAssignment, DescribedPartitions, named};
use super::effects::Step;
use super::group::Group;
use super::member::Member;
use crate::ids::{GroupType, Partitions, TopicIdPartition};

/// How much is kept of the assignment of a member that goes.
const MAX_HELD_PARTITIONS: usize = 128;
const MAX_HELD_TOPICS: usize = 16;

pub(super) fn client(id: &str, java_host: &str) -> Client {
    Client {
        id: clip(id),
        host: clip(java_host.trim_start_matches('/')),
        ..Client::default()
    }
}

pub(super) fn without_member(cause: RebalanceCause) -> Rebalance {
    Rebalance {
        cause,
        ..Rebalance::default()
    }
}

pub(super) fn millis(timeout_ms: i32) -> u64 {
    u64::try_from(timeout_ms).unwrap_or(0)
}

pub(super) fn committed_offset(group: Option<&Group>, topic: &str, partition: i32) -> Option<i64> {
    Some(group?.offsets.get(topic)?.get(&partition)?.offset)
}

fn held<'a>(
    partitions: impl Iterator<Item = &'a TopicIdPartition>,
    offsets: Option<&Group>,
    image: &ClusterImage,
) -> Vec<HeldPartitions> {
    let with_offsets = |each: &DescribedPartitions| HeldPartitions {
        topic: each.topic.to_string(),
        partitions: (each.partitions.iter())
            .map(|&index| (index, committed_offset(offsets, &each.topic, index)))
            .collect(),
    };
    let topics = named(partitions.take(MAX_HELD_PARTITIONS), image);
    topics
        .iter()
        .take(MAX_HELD_TOPICS)
        .map(with_offsets)
        .collect()
}

impl Group {
    /// `None` if the assignment is not a consumer's.
    pub(super) fn partitions_of(
        &self,
        member: &Member,
        image: &ClusterImage,
    ) -> Option<Partitions> {
        let read = || ClassicAssignment::read(&member.assignment, image).ok();
        Some(self.uses_consumer_protocol().then(read)??.partitions)
    }

    /// Call this while the member is in the group.
    pub(super) fn record_cause(&self, step: &mut Step<'_>, member_id: &str, cause: RebalanceCause) {
        let Some(member) = self.members.get(member_id) else {
            return;
        };
        let image = &step.cluster.load().image;
        let partitions = cause
            .is_departure()
            .then(|| self.partitions_of(member, image));
        let rebalance = Rebalance {
            client: Some(client(&member.client_id, &member.client_host)),
            member: member_key(member_id),
            session_timeout_ms: millis(member.session_timeout_ms),
            rebalance_timeout_ms: millis(member.rebalance_timeout_ms),
            is_classic: true,
            held: held(partitions.flatten().iter().flatten(), Some(self), image),
            ..without_member(cause)
        };
        (step.history).record(&self.id, rebalance, step.now.monotonic_ms);
    }

    /// Starts a rebalance that no member has caused.
    pub(super) fn rebalance_unasked(&mut self, step: &mut Step<'_>, reason: &str) {
        let rebalance = without_member(RebalanceCause::Coordinator);
        (step.history).record(&self.id, rebalance, step.now.monotonic_ms);
        self.prepare_rebalance(step, reason);
    }
}

impl Change<'_> {
    /// Call this while the member is in the group. The cause counts only if the change is committed.
    pub(super) fn record_cause(&mut self, member_id: &str, cause: RebalanceCause) {
        let Some(member) = self.group.stored.members.get(member_id) else {
            return;
        };
        let session_timeout_ms = match &member.classic {
            Some(classic) => classic.session_timeout_ms,
            None => self.timing().session_timeout_ms,
        };
        let current = self.group.stored.current(member_id);
        let owned = current
            .assigned
            .keys()
            .chain(current.pending_revocation.keys());
        // A share group has no offsets at which its members could stop.
        let has_offsets = cause.is_departure() && self.group_type != GroupType::Share;
        let owned = Partitions::from_iter(owned.copied().take_while(|_| has_offsets));
        self.causes.push(Rebalance {
            client: Some(client(&member.client_id, &member.client_host)),
            member: member_key(member_id),
            session_timeout_ms: millis(session_timeout_ms),
            rebalance_timeout_ms: millis(member.rebalance_timeout_ms),
            is_classic: member.classic.is_some(),
            held: held(
                owned.iter(),
                self.shard.group(&self.id),
                &self.cluster.image,
            ),
            ..without_member(cause)
        });
    }
}
