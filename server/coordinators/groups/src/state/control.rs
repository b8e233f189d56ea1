//! What a test can do to a group through the test cluster: look at it, expire sessions, and begin a rebalance. No
//! request of Kafka's protocol leads here.
//!
//! A rebalance among the same members moves no partition, so only an eager consumer would revoke any. A test of
//! revocations needs every consumer to do so. The coordinator therefore *recalls* the partitions: it first sends a member
//! an empty assignment, and the real one once the member has revoked what it owned. To the member, that looks like another
//! consumer that joins and leaves.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use highwater_diagnosis::groups::RebalanceCause;
use highwater_replication::cluster::ClusterImage;

use super::consumer::{
    ClassicSubscription, ConsumerGroup, ConsumerGroupState, DescribedPartitions, encode_assignment,
    named,
};
use super::effects::{Effects, Step};
use super::group::{Group, GroupState, TopicOffsets};
use super::history::without_member;
use super::member::Member;
use super::report::STREAMS_ASSIGNOR;
use super::{GroupShard, Now};
use crate::ids::{GroupId, GroupType, MemberId, Partitions};

/// The classic assignors whose members keep their partitions during a rebalance, and join again after revoking some.
const COOPERATIVE_ASSIGNORS: [&str; 2] = ["cooperative-sticky", STREAMS_ASSIGNOR];

/// A group of any type, including its uncommitted changes.
#[derive(Clone, Debug)]
pub struct GroupView {
    pub id: GroupId,
    pub group_type: GroupType,
    /// The group epoch, or the generation of a classic group.
    pub epoch: i32,
    /// Whether every member has been sent its assignment, and no further round of a rebalance is due.
    pub is_stable: bool,
    pub members: Vec<MemberView>,
    pub offsets: TopicOffsets,
}

#[derive(Clone, Debug)]
pub struct MemberView {
    pub id: MemberId,
    pub client_id: Arc<str>,
    pub instance_id: Option<Arc<str>>,
    pub partitions: Vec<DescribedPartitions>,
}

impl GroupShard {
    pub(crate) fn view(&self, group_id: &GroupId) -> Option<GroupView> {
        let (classic, cluster) = (self.group(group_id), self.cluster.load());
        let view = match self.appended(group_id) {
            Some((group_type, group)) => group.view(group_id, group_type, &cluster.image),
            None => classic?.view(&cluster.image),
        };
        let offsets = classic.map(|group| group.offsets.clone());
        Some(GroupView {
            offsets: offsets.unwrap_or_default(),
            ..view
        })
    }

    /// Lets the session of `only` one member, or of every member, time out now. Returns how many members that removes.
    /// Unlike a real timeout, it also removes a classic member that waits in JoinGroup or SyncGroup.
    pub(crate) fn expire_sessions(
        &mut self,
        group_id: &GroupId,
        only: Option<&str>,
        now: Now,
    ) -> (usize, Effects) {
        let is_meant = |id: &&MemberId| only.is_none_or(|only| only == &***id);
        let mut effects = Effects::default();
        if let Some((_, group)) = self.appended(group_id) {
            let members = Vec::from_iter(group.stored.members.keys().filter(is_meant).cloned());
            let count = members.len();
            self.expire_consumers(group_id, members, now, &mut effects);
            return (count, effects);
        }
        let count = self.with_group(group_id, now, &mut effects, |group, step| {
            // The next rebalance would wait a whole session for the owner of an id that was handed out.
            for id in Vec::from_iter(group.pending_joins.keys().filter(is_meant).cloned()) {
                group.remove_pending(step.timers, &id);
            }
            let members = Vec::from_iter(group.members.keys().filter(is_meant).cloned());
            group.time_out(step, &members);
            members.len()
        });
        (count.unwrap_or(0), effects)
    }

    /// Begins a rebalance that recalls the consumers' partitions. Returns false if the group has no members.
    pub(crate) fn rebalance(&mut self, group_id: &GroupId, now: Now) -> (bool, Effects) {
        let mut effects = Effects::default();
        let has_begun = match self.appended(group_id) {
            Some((_, group)) if group.is_empty() => false,
            Some((group_type, _)) => {
                let mut change = self.change_of(group_type, group_id, now, &mut effects);
                if group_type == GroupType::Consumer {
                    change.group.recalled = change.group.stored.members.keys().cloned().collect();
                }
                (change.causes).push(without_member(RebalanceCause::Coordinator));
                change.raise_epoch();
                change.append(None);
                true
            }
            None => self.with_group(group_id, now, &mut effects, Group::recall) == Some(true),
        };
        (has_begun, effects)
    }
}

impl Group {
    /// Returns false if the group has no members.
    fn recall(&mut self, step: &mut Step<'_>) -> bool {
        self.is_recalling = !self.members.is_empty();
        if matches!(
            self.state,
            GroupState::Stable | GroupState::CompletingRebalance
        ) {
            self.rebalance_unasked(step, "a test has asked for it");
        }
        self.is_recalling
    }

    /// Empties the leader's assignment for each member that will then revoke its partitions and join again. Kafka Streams
    /// keeps its assignment: it has its tasks in the user data, and fails if they do not match the partitions.
    pub(super) fn withhold(
        &self,
        assignments: &mut BTreeMap<MemberId, Bytes>,
        image: &ClusterImage,
    ) {
        if self.protocol_name.as_deref() == Some(STREAMS_ASSIGNOR) {
            return;
        }
        for member in self.members.values() {
            let Some(assignment) = assignments.get_mut(&member.id) else {
                continue;
            };
            let subscription = member.metadata(self.protocol_name.as_deref());
            if !self.kept_by(member, image).is_empty()
                && let Ok(empty) = encode_assignment(std::iter::empty(), &subscription, image)
            {
                *assignment = empty;
            }
        }
    }

    /// The partitions that a cooperative consumer owned when it joined this generation.
    fn kept_by(&self, member: &Member, image: &ClusterImage) -> Partitions {
        let assignor = self.protocol_name.as_deref();
        let is_cooperative = self.uses_consumer_protocol()
            && assignor.is_some_and(|name| COOPERATIVE_ASSIGNORS.contains(&name));
        match ClassicSubscription::read(&member.metadata(assignor), image) {
            Ok(subscription) if is_cooperative => subscription.owned,
            _ => Partitions::new(),
        }
    }

    fn view(&self, image: &ClusterImage) -> GroupView {
        let mut is_stable = matches!(self.state, GroupState::Stable | GroupState::Empty)
            && self.pending_syncs.is_empty();
        let mut members = Vec::new();
        for member in self.members.values() {
            let assigned = self.partitions_of(member, image).unwrap_or_default();
            is_stable &= self.kept_by(member, image).is_subset(&assigned);
            members.push(MemberView {
                id: member.id.clone(),
                client_id: member.client_id.clone(),
                instance_id: member.instance_id.clone(),
                partitions: named(assigned.iter(), image),
            });
        }
        GroupView {
            id: self.id.clone(),
            group_type: GroupType::Classic,
            epoch: self.generation,
            is_stable,
            members,
            offsets: TopicOffsets::new(),
        }
    }
}

impl ConsumerGroup {
    fn view(&self, id: &GroupId, group_type: GroupType, image: &ClusterImage) -> GroupView {
        let stored = &self.stored;
        let members = stored.members.iter().map(|(id, member)| MemberView {
            id: id.clone(),
            client_id: member.client_id.clone(),
            instance_id: member.instance_id.clone(),
            partitions: named(stored.current(id).assigned.keys(), image),
        });
        let is_settled = match group_type {
            // A Streams group whose topics are not ready has a state of its own.
            GroupType::Streams => stored.streams_state() == ConsumerGroupState::Stable.as_str(),
            _ => stored.state() == ConsumerGroupState::Stable && self.owns_all_partitions(image),
        };
        GroupView {
            id: id.clone(),
            group_type,
            epoch: stored.epoch(),
            is_stable: self.is_empty() || is_settled,
            members: members.collect(),
            offsets: TopicOffsets::new(),
        }
    }

    /// False while a rebalance is still to come: no heartbeat has noticed a new partition yet, or the state of a share
    /// partition is being initialized.
    fn owns_all_partitions(&self, image: &ClusterImage) -> bool {
        let mut topics = self.topics().filter_map(|name| image.topic(name));
        topics.all(|topic| {
            let mut indexes = 0..topic.partitions.len() as i32;
            indexes.all(|index| self.index.owners.contains_key(&(topic.id.0, index)))
        })
    }
}
