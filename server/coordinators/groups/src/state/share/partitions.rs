//! Which partitions of a share group have state, and the target assignment of those.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use highwater_replication::cluster::ClusterImage;
use highwater_storage::TopicId;
use uuid::Uuid;

use super::assignor::{self, Subscriber};
use crate::ids::{GroupType, Partitions, TopicIdPartition};
use crate::records::ConsumerRecord;
use crate::records::share::PartitionStates;
use crate::state::change::Change;
use crate::state::consumer::StoredGroup;
use crate::state::{Effects, GroupShard, Now};

pub(super) fn of_topic(
    partitions: &Partitions,
    topic_id: Uuid,
) -> impl Iterator<Item = TopicIdPartition> {
    partitions
        .range((topic_id, 0)..=(topic_id, i32::MAX))
        .copied()
}

impl PartitionStates {
    fn of(group: &StoredGroup) -> Self {
        // Decoding cannot fail: the bytes were either validated during loading or encoded by this coordinator.
        Self::decode(group.partition_metadata.as_deref()).unwrap_or_default()
    }

    /// Removes deleted topics, whose state the share coordinator drops by itself.
    fn without_deleted_topics(mut self, image: &ClusterImage) -> Self {
        let mut topics = self.topics();
        topics.retain(|topic_id| image.topic_by_id(TopicId(*topic_id)).is_none());
        self.remove_topics(&topics);
        self
    }

    /// The ids of all topics that may have state at the share coordinator.
    pub(super) fn topics(&self) -> BTreeSet<Uuid> {
        let mut topics = self.deleting.clone();
        for partitions in [&self.initializing, &self.initialized] {
            let mut next = partitions.first();
            while let Some((topic_id, _)) = next {
                topics.insert(*topic_id);
                next = (partitions.range((*topic_id, i32::MAX)..)).find(|(id, _)| id != topic_id);
            }
        }
        topics
    }

    pub(super) fn remove_topics(&mut self, topics: &BTreeSet<Uuid>) {
        if !topics.is_empty() {
            self.initializing.retain(|(id, _)| !topics.contains(id));
            self.initialized.retain(|(id, _)| !topics.contains(id));
            self.deleting.retain(|id| !topics.contains(id));
        }
    }

    /// Whether any partition of the topic is initialized.
    pub(super) fn knows(&self, topic_id: Uuid) -> bool {
        of_topic(&self.initialized, topic_id).next().is_some()
    }

    /// The partitions that may be assigned: initialized, and with no Initialize of this group still to come.
    pub(super) fn assignable(&self) -> Partitions {
        &self.initialized - &self.initializing
    }
}

impl GroupShard {
    /// The partitions that a share group has initialized, according to the committed state.
    pub(crate) fn initialized_partitions(&self, group_id: &str) -> Partitions {
        let Some(group) = self.shares.committed.get(group_id) else {
            return Partitions::new();
        };
        let states = PartitionStates::of(group).without_deleted_topics(&self.cluster.load().image);
        states.initialized
    }

    /// Removes deleted topics from all share groups. A topic that is missed here is removed in its group's next round.
    pub(crate) fn forget_deleted_share_topics(&mut self, now: Now) -> Effects {
        let mut effects = Effects::default();
        for group_id in BTreeSet::from_iter(self.shares.appended.keys().cloned()) {
            let mut change = self.change_of(GroupType::Share, &group_id, now, &mut effects);
            change.put_partition_states(&change.partition_states());
            change.append(None);
        }
        effects
    }
}

impl Change<'_> {
    /// The stored states, without those of deleted topics.
    pub(super) fn partition_states(&self) -> PartitionStates {
        PartitionStates::of(&self.group.stored).without_deleted_topics(&self.cluster.image)
    }

    /// Puts a record with `states`, unless they equal the stored ones.
    pub(super) fn put_partition_states(&mut self, states: &PartitionStates) {
        if *states != PartitionStates::of(&self.group.stored) {
            let topic = |topic_id| self.cluster.image.topic_by_id(TopicId(topic_id));
            let value = states.encode(|topic_id| topic(topic_id).map_or("", |topic| &topic.name));
            self.put(ConsumerRecord::PartitionMetadata(Some(value)));
        }
    }

    /// The ids of those topics that exist, with their numbers of partitions.
    pub(super) fn existing_topics<'a>(
        &self,
        names: impl Iterator<Item = &'a Arc<str>>,
    ) -> BTreeMap<Uuid, i32> {
        let topics = names.filter_map(|name| self.cluster.image.topic(name));
        topics
            .map(|topic| (topic.id.0, topic.partitions.len() as i32))
            .collect()
    }

    /// Runs the assignor of a share group. Returns the targets in the order of the members' ids.
    pub(in crate::state) fn share_targets(&self) -> Vec<Partitions> {
        let stored = &self.group.stored;
        // Most members have the same subscription, so each distinct subscription is resolved only once.
        let mut looked_up = HashMap::new();
        for member in stored.members.values() {
            looked_up.entry(&member.topics).or_insert_with(|| {
                BTreeSet::from_iter(self.existing_topics(member.topics.iter()).into_keys())
            });
        }
        let members = stored.members.iter().map(|(member_id, member)| Subscriber {
            topics: &looked_up[&member.topics],
            previous: stored.target(member_id),
        });
        let partitions = self.partition_states().assignable();
        assignor::assign(&Vec::from_iter(members), &partitions)
    }

    /// Makes a new target assignment at once if a subscribed partition has state and is assigned to no member.
    pub(super) fn assign_new_partitions(&mut self, states: &PartitionStates) {
        let (stored, topics) = (
            &self.group.stored,
            self.existing_topics(self.group.topics()),
        );
        let assigned = Partitions::from_iter(
            (stored.members.keys()).flat_map(|id| stored.target(id).iter().copied()),
        );
        let assignable = states.assignable();
        let mut unassigned = assignable.difference(&assigned);
        if unassigned.any(|(topic_id, _)| topics.contains_key(topic_id)) {
            if stored.assignment_epoch() >= stored.epoch() {
                self.raise_epoch();
            }
            self.make_target();
        }
    }
}
