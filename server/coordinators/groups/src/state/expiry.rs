//! Expiry of unused offsets and groups.
//!
//! The start of an offset's retention period depends on its group:
//!
//! - In an Empty classic group with a protocol type, retention starts when the group became Empty.
//! - In a Stable classic group, only offsets of unsubscribed topics expire, counted from their commit.
//! - While a classic group rebalances, no offset expires.
//! - In a simple group, which has only offsets, retention starts at the commit.
//! - In a consumer or Streams group, offsets of topics that it does not consume expire, counted from their commit.
//!   Once it is empty, retention starts when its last member left. Only that differs from Kafka.
//!
//! An Empty group is deleted with its last offset. A pending offset keeps its group alive. It also keeps the committed
//! offset of its partition, because that offset's tombstone would delete the pending offset too.

use super::effects::Effects;
use super::group::{CommittedOffset, Group, GroupState};
use super::offsets::tombstone;
use super::pending::partitions_of;
use super::shard::GroupShard;
use super::timers::{Now, TimerKey};
use crate::records::{ConsumerRecord, GroupRecord};

impl GroupShard {
    pub(super) fn schedule_expiry(&mut self, now: Now) {
        let interval_ms = self.config.offsets_retention_check_interval_ms.max(1);
        let deadline_ms = now.monotonic_ms + interval_ms;
        self.timers.schedule(deadline_ms, TimerKey::ExpireOffsets);
    }

    /// Notes the time of `record` if it is a new epoch. Offsets that the group does not have yet are newer than that.
    pub(super) fn note_epoch(&mut self, group_id: &str, record: &ConsumerRecord, at_ms: i64) {
        if let ConsumerRecord::Group(Some(_)) = record
            && let Some(group) = self.groups.get_mut(group_id)
        {
            group.epoch_at_ms = Some(at_ms);
        }
    }

    /// Appends tombstones for all that has expired, and sets the timer again.
    pub(super) fn expire_offsets(&mut self, now: Now, effects: &mut Effects) {
        self.schedule_expiry(now);
        let mut records = Vec::new();
        let without_offsets = self.consumers.iter().filter(|(id, group)| {
            group.is_empty() && !self.groups.contains_key(*id) && self.pending.all(id).count() == 0
        });
        let mut unused = Vec::from_iter(without_offsets.map(|(id, _)| id.clone()));
        for group in self.groups.values() {
            if self.in_doubt.contains(&group.id) {
                continue;
            }
            let consumer_group = self.consumers.get(&group.id);
            let pending = partitions_of(self.pending.all(&group.id));
            let is_used = |topic: &str, partition| {
                pending.contains(&(topic, partition))
                    || group.is_subscribed_to(topic)
                    || consumer_group.is_some_and(|group| group.is_subscribed_to(topic))
            };
            let retention_ms = (self.cluster.load().offsets_retention_ms)
                .unwrap_or(self.config.offsets_retention_ms);
            let is_empty = consumer_group.is_some_and(|group| group.is_empty());
            let left_ms = group.epoch_at_ms.filter(|_| is_empty);
            if left_ms.is_some_and(|at_ms| now.wall_ms.saturating_sub(at_ms) < retention_ms) {
                continue;
            }
            if group.expired_offsets(now, retention_ms, is_used, &mut records)
                && group.is_unused()
                && consumer_group.is_none_or(|group| group.is_empty())
                && pending.is_empty()
            {
                unused.push(group.id.clone());
            }
        }
        if !records.is_empty() || !unused.is_empty() {
            let (offsets, groups) = (records.len(), unused.len());
            tracing::info!(offsets, groups, "expiring offsets and groups");
        }
        effects.apply(records, None);
        let delete = |group_id| self.delete_group(group_id, Vec::new(), effects);
        let changes = unused.iter().map(delete).collect();
        effects.append_changes(changes, None);
    }
}

impl Group {
    /// Whether the group has no members and is not waiting for a new member to join with its assigned id.
    pub(super) fn is_unused(&self) -> bool {
        self.state == GroupState::Empty && self.pending_joins.is_empty()
    }

    /// Whether the group only ever held offsets, and has none left.
    pub(super) fn is_vacant(&self) -> bool {
        self.is_unused() && self.protocol_type.is_none() && self.offsets.is_empty()
    }

    pub(super) fn tombstone(&self) -> GroupRecord {
        GroupRecord::GroupMetadata {
            group: self.id.to_string(),
            value: None,
        }
    }

    /// Adds tombstones for expired offsets; true if no offset is left after them.
    fn expired_offsets(
        &self,
        now: Now,
        retention_ms: i64,
        is_used: impl Fn(&str, i32) -> bool,
        records: &mut Vec<GroupRecord>,
    ) -> bool {
        let mut all_expired = true;
        for (topic, partitions) in &self.offsets {
            for (partition, committed) in partitions {
                if !is_used(topic, *partition) && self.is_expired(committed, now, retention_ms) {
                    records.push(tombstone(&self.id, topic, *partition));
                } else {
                    all_expired = false;
                }
            }
        }
        all_expired
    }

    fn is_expired(&self, committed: &CommittedOffset, now: Now, retention_ms: i64) -> bool {
        let Some(since_ms) = self.unused_since_ms(committed) else {
            return false;
        };
        match committed.expire_timestamp_ms {
            Some(expire_timestamp_ms) => now.wall_ms >= expire_timestamp_ms,
            None => now.wall_ms.saturating_sub(since_ms) >= retention_ms,
        }
    }

    /// The time from which the retention of an offset counts; `None` while it does not count.
    fn unused_since_ms(&self, committed: &CommittedOffset) -> Option<i64> {
        let commit_timestamp_ms = committed.commit_timestamp_ms;
        match (&self.protocol_type, self.state) {
            (None, _) => Some(commit_timestamp_ms),
            (Some(_), GroupState::Empty) => {
                Some(self.state_timestamp_ms.unwrap_or(commit_timestamp_ms))
            }
            (Some(_), GroupState::Stable) if self.subscribed_topics.is_some() => {
                Some(commit_timestamp_ms)
            }
            _ => None,
        }
    }
}
