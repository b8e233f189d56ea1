//! Applying records, when the partition is loaded and when a batch that this coordinator appended is committed.

use std::collections::HashMap;
use std::sync::Arc;

use highwater_diagnosis::KEPT_MS;

use super::consumer::{ConsumerGroup, StoredGroup};
use super::effects::Effects;
use super::group::{CommittedOffset, Group, GroupState};
use super::member::{Member, MemberProtocol};
use super::pending::{put, remove};
use super::shard::GroupShard;
use super::streams::Live;
use super::timers::Now;
use crate::ids::{GroupId, GroupType, shared_text};
use crate::records::{ConsumerRecord, GroupMetadataValue, GroupRecord, OffsetCommitValue, Part};

/// A record of the log as the loader finds it.
#[derive(Clone, Debug)]
pub enum ReplayedRecord {
    /// A record that takes effect immediately, with its timestamp.
    Plain(GroupRecord, i64),
    /// A record of a transaction, which takes effect once the transaction is committed.
    Transactional {
        /// The transaction's producer.
        producer_id: i64,
        record: GroupRecord,
    },
    /// The end of a producer's transaction.
    EndTransaction {
        /// The transaction's producer.
        producer_id: i64,
        committed: bool,
    },
    /// A record of this group's members, epoch or assignments that cannot be read.
    UnreadableMembership(GroupId),
}

impl GroupShard {
    /// Loads one record of a group. The latest record decides the group's type, because an older release that ignored a
    /// group type could reuse the id without writing tombstones. A tombstone deletes nothing in a group of another
    /// type.
    fn load_part(&mut self, group_type: GroupType, group_id: &GroupId, part: Part) {
        let loaded_type = match self.committed.get(group_id) {
            Some(group) => Some(group.group_type()),
            None => (self.shares.committed.contains_key(group_id)).then_some(GroupType::Share),
        };
        if loaded_type != Some(group_type) {
            if !part.record.is_tombstone() {
                self.take_classic_group(group_id);
                self.committed.remove(group_id);
                self.shares.committed.remove(group_id);
            } else if loaded_type.is_some() {
                return;
            }
        }
        match group_type {
            GroupType::Share => apply_part(&mut self.shares.committed, group_id, part),
            _ => self.apply_committed_part(group_id, part),
        }
    }

    /// Applies one record of a log that is being loaded. Its recent commits show how the groups have been moving.
    pub(crate) fn load(&mut self, offset: i64, replayed: ReplayedRecord, now: Now) {
        if let ReplayedRecord::Plain(record, _) | ReplayedRecord::Transactional { record, .. } =
            &replayed
            && let GroupRecord::OffsetCommit {
                group,
                topic,
                partition,
                value: Some(value),
            } = record
            && now.wall_ms.abs_diff(value.commit_timestamp_ms) < KEPT_MS
        {
            let commit = (value.offset, value.commit_timestamp_ms);
            let (known, name) = (self.groups.get(&**group), (&**group, &**topic, *partition));
            self.commit_samples.on_commit(known, name, commit, || true);
        }
        self.replay(offset, replayed, now);
    }

    /// Applies one record of the log, in order.
    pub(crate) fn replay(&mut self, offset: i64, record: ReplayedRecord, now: Now) {
        match record {
            ReplayedRecord::Transactional {
                producer_id,
                record:
                    GroupRecord::OffsetCommit {
                        group,
                        topic,
                        partition,
                        value: Some(value),
                    },
            } => {
                let group_id = simple_if_unknown(&mut self.groups, &group, now).id.clone();
                let pending = committed_offset(offset, &value);
                self.pending
                    .insert(producer_id, group_id, &topic, partition, pending);
            }
            // As in Kafka, only offsets wait for their marker.
            ReplayedRecord::Transactional { record, .. } => self.apply(offset, record, now),
            ReplayedRecord::Plain(record, at_ms) => {
                if let GroupRecord::Consumer { group, record }
                | GroupRecord::Streams { group, record, .. } = &record
                {
                    self.note_epoch(group, record, at_ms);
                }
                self.apply(offset, record, now);
            }
            ReplayedRecord::EndTransaction {
                producer_id,
                committed,
            } => self.apply_marker(producer_id, committed, now),
            ReplayedRecord::UnreadableMembership(group) => _ = self.in_doubt.insert(group),
        }
    }

    fn apply_marker(&mut self, producer_id: i64, committed: bool, now: Now) {
        let ended = self.pending.end_transaction(producer_id);
        if !committed {
            return;
        }
        for (group_id, topics) in ended {
            for (topic, partitions) in topics {
                self.put_offsets(&group_id, &topic, partitions, now);
            }
        }
    }

    /// Finishes loading: restarts the members' sessions and schedules offset expiry.
    pub(crate) fn on_loaded(&mut self, now: Now) -> Effects {
        self.loaded_at_ms = now.monotonic_ms;
        let mut effects = Effects::default();
        for group in self.groups.values_mut() {
            group.subscribed_topics = group.compute_subscribed_topics();
        }
        let with_members: Vec<GroupId> = self
            .groups
            .values()
            .filter(|group| !group.members.is_empty())
            .map(|group| group.id.clone())
            .collect();
        for group_id in with_members {
            self.with_group(&group_id, now, &mut effects, Group::resume);
        }
        for (group_id, stored) in &mut self.committed {
            stored.adopt_orphans();
            let mut group = Box::new(ConsumerGroup::new(stored.clone()));
            group.live = Live::after_load(now);
            self.consumers.insert(group_id.clone(), group);
        }
        for group_id in Vec::from_iter(self.consumers.keys().cloned()) {
            let mut change = self.change(&group_id, now, &mut effects);
            change.start_sessions();
            change.append(None);
        }
        self.resume_share_groups(now, &mut effects);
        self.schedule_expiry(now);
        effects
    }

    /// Applies the offsets of a batch that this coordinator appended, once the batch is committed.
    pub(super) fn apply_committed(
        &mut self,
        base_offset: i64,
        records: Vec<GroupRecord>,
        now: Now,
    ) {
        let mut next_offset = base_offset;
        // Group and topic are looked up once for all of their partitions.
        for run in records.chunk_by(|a, b| committed_to(a) == committed_to(b)) {
            let numbered = (next_offset..).zip(run);
            next_offset += run.len() as i64;
            let Some((group, topic)) = committed_to(&run[0]) else {
                numbered.for_each(|(offset, record)| self.apply(offset, record.clone(), now));
                continue;
            };
            let offsets = numbered.filter_map(|(offset, record)| match record {
                GroupRecord::OffsetCommit {
                    partition, value, ..
                } => Some((*partition, committed_offset(offset, value.as_ref()?))),
                _ => None,
            });
            self.put_offsets(group, topic, offsets, now);
        }
    }

    fn apply(&mut self, record_offset: i64, record: GroupRecord, now: Now) {
        match record {
            GroupRecord::OffsetCommit {
                group,
                topic,
                partition,
                value: Some(value),
            } => {
                let offset = committed_offset(record_offset, &value);
                self.put_offsets(&group, &topic, [(partition, offset)], now);
            }
            GroupRecord::OffsetCommit {
                group,
                topic,
                partition,
                value: None,
            } => self.apply_offset_tombstone(&group, &topic, partition),
            GroupRecord::GroupMetadata {
                group,
                value: Some(value),
            } => {
                // The classic group replaces any other of this id: a release that skipped consumer groups wrote no
                // tombstones for them.
                self.committed.remove(&*group);
                self.shares.committed.remove(&*group);
                self.apply_group(&group, value);
            }
            GroupRecord::GroupMetadata { group, value: None } => {
                self.take_classic_group(&group);
            }
            GroupRecord::Consumer { group, record } => {
                self.load_part(GroupType::Consumer, &group, record.into());
            }
            GroupRecord::Share { group, record } => {
                self.load_part(GroupType::Share, &group, record.into());
            }
            GroupRecord::Streams {
                group,
                record,
                fields,
            } => {
                self.load_part(GroupType::Streams, &group, Part::streams(record, fields));
            }
        }
    }

    /// Applies a record to the committed copy of a consumer or a Streams group.
    pub(super) fn apply_committed_part(&mut self, group_id: &GroupId, part: Part) {
        if part.record == ConsumerRecord::Group(None) {
            self.drop_if_vacant(group_id);
        }
        apply_part(&mut self.committed, group_id, part);
    }

    fn put_offsets(
        &mut self,
        group_id: &str,
        topic: &str,
        offsets: impl IntoIterator<Item = (i32, CommittedOffset)>,
        now: Now,
    ) {
        let group = simple_if_unknown(&mut self.groups, group_id, now);
        if !group.offsets.contains_key(topic) {
            let groups = self.groups_by_topic.entry(topic.into()).or_default();
            groups.insert(group.id.clone());
        }
        put(&mut group.offsets, topic, offsets);
    }

    pub(super) fn apply_offset_tombstone(&mut self, group_id: &str, topic: &str, partition: i32) {
        if let Some(group) = self.groups.get_mut(group_id) {
            remove(&mut group.offsets, topic, partition);
            if !group.offsets.contains_key(topic)
                && let Some(groups) = self.groups_by_topic.get_mut(topic)
                && groups.remove(group_id)
                && groups.is_empty()
            {
                self.groups_by_topic.remove(topic);
            }
        }
        self.pending.remove(group_id, topic, partition);
    }

    /// Loads a classic group. With members it is Stable, because a group is written when its assignment is complete.
    fn apply_group(&mut self, group_id: &str, value: GroupMetadataValue) {
        let offsets = self.groups.remove(group_id).map(|group| group.offsets);
        let optional = |text: String| Some(text).filter(|text| !text.is_empty());
        let mut group = Group::new(GroupId::from(group_id), 0);
        group.offsets = offsets.unwrap_or_default();
        group.state_timestamp_ms =
            Some(value.current_state_timestamp_ms).filter(|at_ms| *at_ms != -1);
        group.generation = value.generation;
        group.protocol_type = optional(value.protocol_type).map(Arc::from);
        group.protocol_name = value.protocol.map(Arc::from);
        for member in value.members {
            let protocol = MemberProtocol {
                name: group.protocol_name.clone().unwrap_or_default(),
                metadata: member.subscription,
            };
            group.add(Member {
                id: member.member_id.into(),
                instance_id: member.group_instance_id.map(Arc::from),
                client_id: member.client_id.into(),
                client_host: member.client_host.into(),
                session_timeout_ms: member.session_timeout_ms,
                rebalance_timeout_ms: match member.rebalance_timeout_ms {
                    -1 => member.session_timeout_ms,
                    timeout_ms => timeout_ms,
                },
                protocols: vec![protocol],
                assignment: member.assignment,
                awaiting_join: None,
                awaiting_sync: None,
                is_new: false,
                heartbeat_deadline_ms: 0,
                timer_at_ms: None,
            });
            group.state = GroupState::Stable;
        }
        let known_leader = value.leader.map(Arc::from);
        if known_leader
            .as_ref()
            .is_some_and(|leader| group.members.contains_key(leader))
        {
            group.leader = known_leader;
        }
        self.groups.insert(group.id.clone(), group);
    }
}

/// Applies a part to the group of this id, which exists as long as any of its parts does.
pub(super) fn apply_part(
    groups: &mut HashMap<GroupId, StoredGroup>,
    group_id: &GroupId,
    mut part: Part,
) {
    let stored = groups.entry(group_id.clone()).or_default();
    // Each loaded record has its own copy of the member id. Sharing the first one saves the others.
    if let ConsumerRecord::Member(id, _)
    | ConsumerRecord::Target(id, _)
    | ConsumerRecord::Current(id, _) = &mut part.record
        && let Some((known, _)) = stored.members.get_key_value(id)
    {
        *id = known.clone();
    }
    stored.apply_part(part);
    if !stored.exists() {
        groups.remove(group_id);
    }
}

/// The classic group of this id. If there is none, this makes a simple group: one that has only offsets.
fn simple_if_unknown<'a>(
    groups: &'a mut HashMap<GroupId, Group>,
    group_id: &str,
    now: Now,
) -> &'a mut Group {
    let known = groups.get(group_id).map(|group| group.id.clone());
    let entry = groups.entry(known.unwrap_or_else(|| group_id.into()));
    entry.or_insert_with_key(|group_id| Group::new(group_id.clone(), now.wall_ms))
}

/// The group and the topic, if the record commits an offset.
fn committed_to(record: &GroupRecord) -> Option<(&str, &str)> {
    match record {
        GroupRecord::OffsetCommit {
            group,
            topic,
            value,
            ..
        } if value.is_some() => Some((group, topic)),
        _ => None,
    }
}

fn committed_offset(record_offset: i64, value: &OffsetCommitValue) -> CommittedOffset {
    CommittedOffset {
        offset: value.offset,
        leader_epoch: value.leader_epoch,
        metadata: shared_text(&value.metadata),
        commit_timestamp_ms: value.commit_timestamp_ms,
        expire_timestamp_ms: value.expire_timestamp_ms,
        topic_id: value.topic_id,
        record_offset,
    }
}
