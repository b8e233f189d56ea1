//! The group epoch, and the target assignment that follows it.

use std::collections::HashMap;
use std::sync::Arc;

use highwater_config::settings::GroupTiming;

use super::assignors::{self, Subscriber, Topics};
use super::group::preferred_assignor;
use crate::ids::{GroupType, Partitions};
use crate::records::consumer::{GroupEpoch, TargetEpoch};
use crate::records::{ConsumerRecord, Part};
use crate::state::change::Change;

impl Change<'_> {
    /// The hash of the subscribed topics as the metadata has them now.
    pub(in crate::state) fn metadata_hash(&mut self) -> i64 {
        let image = &self.cluster.image;
        self.shard.topic_hashes.of_group(image, self.group.topics())
    }

    /// Whether a subscribed topic was created, deleted, given more partitions or moved to other racks since the last
    /// group epoch.
    pub(super) fn has_new_metadata(&mut self) -> bool {
        let offset = Some(self.cluster.image.offset());
        if self.group.hashed_at != offset
            && self.metadata_hash() == self.group.stored.metadata_hash()
        {
            self.group.hashed_at = offset;
        }
        self.group.hashed_at != offset
    }

    pub(super) fn follow_metadata(&mut self) {
        if self.has_new_metadata() {
            self.raise_epoch();
        }
    }

    pub(in crate::state) fn raise_epoch(&mut self) {
        self.raise_epoch_above(self.group.stored.epoch());
    }

    pub(in crate::state) fn raise_epoch_above(&mut self, epoch: i32) {
        let next = GroupEpoch {
            epoch: epoch.saturating_add(1),
            metadata_hash: self.metadata_hash(),
        };
        self.group.hashed_at = Some(self.cluster.image.offset());
        self.put(ConsumerRecord::Group(Some(next)));
        if self.group_type == GroupType::Consumer && self.group.stored.partition_metadata.is_some()
        {
            self.put(ConsumerRecord::PartitionMetadata(None));
        }
    }

    /// The time until the next target assignment may be computed, or `None` if the group needs none.
    pub(in crate::state) fn assignment_due_in_ms(&self, timing: &GroupTiming) -> Option<i64> {
        let stored = &self.group.stored;
        let interval_ms = i64::from(timing.assignment_interval_ms);
        let age_ms = match stored.assignment_timestamp_ms() {
            0 => interval_ms,
            timestamp_ms => self.now.wall_ms.saturating_sub(timestamp_ms),
        };
        // A timestamp in the future, written by a coordinator with another clock, does not delay the assignment.
        let is_recent = (0..interval_ms).contains(&age_ms);
        let due_in_ms = if is_recent { interval_ms - age_ms } else { 0 };
        (stored.assignment_epoch() < stored.epoch()).then_some(due_in_ms)
    }

    /// Computes a new target assignment if one is due. Returns the remaining delay if the assignment interval postpones
    /// it.
    pub(in crate::state) fn update_target(&mut self, timing: &GroupTiming) -> Option<i64> {
        let due_in_ms = self.assignment_due_in_ms(timing)?;
        if due_in_ms > 0 {
            return Some(due_in_ms);
        }
        self.make_target();
        None
    }

    pub(in crate::state) fn make_target(&mut self) {
        let changed = match self.group_type {
            GroupType::Streams => self.new_task_targets(),
            GroupType::Share => self.new_targets(self.share_targets()),
            _ => self.new_targets(self.consumer_targets()),
        };
        for part in changed {
            self.put_part(part);
        }
        let target = TargetEpoch {
            epoch: self.group.stored.epoch(),
            timestamp_ms: self.now.wall_ms,
        };
        self.put(ConsumerRecord::TargetMetadata(Some(target)));
        let (epoch, members) = (target.epoch, self.group.stored.members.len());
        self.note(format!(
            "new target assignment for {members} members in epoch {epoch}"
        ));
    }

    /// The records for those of `targets` that differ from the stored ones. `targets` is in the order of the members'
    /// ids.
    fn new_targets(&self, targets: Vec<Partitions>) -> Vec<Part> {
        let stored = &self.group.stored;
        (stored.members.keys().zip(targets))
            .filter(|(id, target)| stored.stored_target(id).is_none_or(|old| **old != *target))
            .map(|(id, target)| ConsumerRecord::Target(id.clone(), Some(Arc::new(target))).into())
            .collect()
    }

    /// Runs the assignor of a consumer group. Returns the targets in the order of the members' ids.
    fn consumer_targets(&self) -> Vec<Partitions> {
        let (stored, image) = (&self.group.stored, &self.cluster.image);
        // Most members have the same subscription, so each distinct subscription is resolved only once.
        let mut looked_up = HashMap::new();
        let subscribers = stored.members.iter().map(|(member_id, member)| {
            let topics = looked_up.entry((&member.topics, &member.regex));
            let topics = topics.or_insert_with(|| {
                let existing = stored
                    .topics_of(member)
                    .filter_map(|name| image.topic(name));
                let sized = existing.map(|topic| (topic.id.0, topic.partitions.len() as i32));
                Arc::new(Topics::from_iter(sized))
            });
            Subscriber {
                instance_id: member.instance_id.as_deref(),
                topics: topics.clone(),
                previous: stored.target(member_id),
            }
        });
        let subscribers: Vec<_> = subscribers.collect();
        let assignor = preferred_assignor(&self.group.index.assignors, &self.cluster.config);
        assignors::assign(assignor, &subscribers)
    }
}
