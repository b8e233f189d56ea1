//! Changes of a group that apply when their records are appended, and are undone if the append is refused.
//!
//! These are all changes of a consumer, a share or a Streams group, and the deletion and replacement of a classic
//! group. A refusal comes before any other operation runs, so only the last change of a group is ever undone. If the
//! outcome of an append is unknown, the shard is unloaded.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use highwater_coordinator::weigh;
use highwater_diagnosis::groups::{Rebalance, RebalanceCause};
use kafka_protocol::ResponseError;

use super::cluster::Cluster;
use super::consumer::{ConsumerGroup, Refusal};
use super::effects::{Action, AfterAppend, Changed, Effects};
use super::group::Group;
use super::history::without_member;
use super::replies::{GroupReply, ReplyToken};
use super::shard::GroupShard;
use super::timers::Now;
use crate::ids::{GroupId, GroupType, MemberId};
use crate::records::{ConsumerRecord, GroupRecord, Part};

/// The error for a batch or a string that is too large for the log. Unlike other append errors, it recurs on a retry.
pub(super) const TOO_LARGE: ResponseError = ResponseError::UnknownServerError;

/// The size limit for the records of one commit, or the protocols of one member, before compression. Either has to fit
/// into one batch, so `max.message.bytes` is the usual limit; this limit bounds the memory and time spent before the
/// log refuses the batch.
pub(super) const MAX_REQUEST_BYTES: usize = 8 << 20;

/// An operation on one group id. It ends in [`append`](Self::append), [`refuse`](Self::refuse) or [`end`](Self::end).
#[must_use]
pub(super) struct Change<'a> {
    pub(super) shard: &'a mut GroupShard,
    pub(super) cluster: Arc<Cluster>,
    pub(super) now: Now,
    pub(super) effects: &'a mut Effects,
    pub(super) id: GroupId,
    /// Consumer, share or Streams.
    pub(super) group_type: GroupType,
    /// The group, which is moved out of the shard during the change. It is empty if no group of this id and type
    /// exists.
    pub(super) group: Box<ConsumerGroup>,
    records: Vec<GroupRecord>,
    undo: Vec<Part>,
    notes: Vec<String>,
    pub(super) causes: Vec<Rebalance>,
    /// Whether the group did not exist before.
    pub(super) is_new: bool,
    /// The memory of the values that this change has added and replaced.
    pub(super) added_bytes: usize,
    pub(super) removed_bytes: usize,
    /// Whether the budget has already granted the memory that this change adds.
    pub(super) is_admitted: bool,
    /// The hash of the heartbeat that caused this change, under which a refusal is
    /// [remembered](super::memory::Refused).
    pub(super) heartbeat: Option<u64>,
}

impl Change<'_> {
    /// Applies `record` to the group and queues it for the append. In a Streams group, the Streams fields stored under
    /// the record's key are preserved.
    pub(super) fn put(&mut self, record: ConsumerRecord) {
        self.put_part(self.part(record, None));
    }

    /// Wraps `record` as a part. In a Streams group, this adds the Streams fields stored under the record's key, or the
    /// fields of the member `instead` if one is given.
    pub(super) fn part(&self, record: ConsumerRecord, instead: Option<&MemberId>) -> Part {
        let streams = (self.group_type == GroupType::Streams)
            .then(|| self.group.stored.streams().fields_for(&record, instead));
        Part { record, streams }
    }

    pub(super) fn put_part(&mut self, part: Part) {
        (self.shard).note_epoch(&self.id, &part.record, self.now.wall_ms);
        let replaced = self.group.apply(part.clone());
        // A tombstone has a key, but the state keeps nothing of it.
        let bytes = |it: &Part| {
            if it.record.is_tombstone() {
                0
            } else {
                weigh(it)
            }
        };
        self.added_bytes += bytes(&part);
        self.removed_bytes += bytes(&replaced);
        self.undo.push(replaced);
        self.group.changed_at_ms = Some(self.now.monotonic_ms);
        let record = GroupRecord::of_part(self.group_type, self.id.clone(), part);
        self.records.push(record);
    }

    pub(super) fn has_records(&self) -> bool {
        !self.records.is_empty()
    }

    pub(super) fn replaced(&self) -> &[Part] {
        &self.undo
    }

    /// Adds a line for the broker's log, which is written only if the change is committed.
    pub(super) fn note(&mut self, note: String) {
        self.notes.push(note);
    }

    /// Adds tombstones of offsets. Unlike parts, they apply only when committed, as all records of offsets do.
    pub(super) fn put_offset_tombstones(&mut self, tombstones: Vec<GroupRecord>) {
        self.records.extend(tombstones);
    }

    /// Deletes the classic group, if there is one, but keeps its offsets. Parked requests get REBALANCE_IN_PROGRESS, so
    /// their members rejoin.
    pub(super) fn remove_classic_group(&mut self) {
        let error = ResponseError::RebalanceInProgress;
        if let Some(mut group) = self.shard.take_classic_group(&self.id) {
            group.answer_all(self.effects, error);
            self.records.push(group.tombstone());
            let outgoing = self.shard.outgoing.entry(self.id.clone());
            outgoing.or_default().push_back(group);
        }
    }

    /// Stores a classic group in the place of a consumer group that this change has deleted.
    pub(super) fn create_classic_group(&mut self, group: Group) {
        let record = group.metadata_record(|member| member.assignment.clone());
        self.records.push(record);
        self.shard.put_classic_group(group, self.now, self.effects);
    }

    /// Ends the change without appending it, so that the caller can append it with the changes of other groups.
    pub(super) fn end(self) -> Changed {
        self.end_with(|_, _, changed| changed)
    }

    fn end_with<R>(self, then: impl FnOnce(&mut GroupShard, &mut Effects, Changed) -> R) -> R {
        if self.group.stored.exists() {
            let groups = self.shard.appended_mut(self.group_type);
            groups.insert(self.id.clone(), self.group);
        }
        let changed = Changed {
            id: self.id,
            group_type: self.group_type,
            records: self.records,
            undo: self.undo,
            notes: self.notes,
            causes: self.causes,
            heartbeat: self.heartbeat,
        };
        then(self.shard, self.effects, changed)
    }

    /// Appends the records. The reply is sent when they and all before them are committed.
    pub(super) fn append(mut self, reply: Option<(ReplyToken, GroupReply)>) {
        let (admitted, now) = (self.admit_growth("A change of a group"), self.now);
        self.end_with(|shard, effects, changed| match admitted {
            Ok(()) => effects.append_changes(vec![changed], reply),
            Err(Refusal { error, .. }) => {
                shard.undo(changed, error, now, effects);
                (effects.replies).extend(reply.map(|(token, reply)| (token, reply.failed(error))));
            }
        });
    }

    /// Undoes the change and sends `reply` immediately.
    pub(super) fn refuse(self, token: ReplyToken, reply: GroupReply) {
        let now = self.now;
        self.end_with(|shard, effects, changed| {
            shard.undo(changed, ResponseError::RebalanceInProgress, now, effects);
            effects.replies.push((token, reply));
        });
    }
}

impl Effects {
    /// Appends the changes of different groups together.
    pub(super) fn append_changes(
        &mut self,
        changes: Vec<Changed>,
        reply: Option<(ReplyToken, GroupReply)>,
    ) {
        if changes.iter().all(|changed| changed.records.is_empty()) {
            return self.replies_after_commit.extend(reply);
        }
        self.append(Vec::new(), AfterAppend::Changes { changes, reply });
    }
}

impl GroupShard {
    fn appended_mut(&mut self, group_type: GroupType) -> &mut HashMap<GroupId, Box<ConsumerGroup>> {
        match group_type {
            GroupType::Share => &mut self.shares.appended,
            _ => &mut self.consumers,
        }
    }

    /// The consumer, share or Streams group of this id, including uncommitted changes.
    pub(super) fn appended(&self, group_id: &str) -> Option<(GroupType, &ConsumerGroup)> {
        match self.shares.appended.get(group_id) {
            Some(group) => Some((GroupType::Share, group)),
            None => {
                let group = self.consumers.get(group_id)?;
                Some((group.stored.group_type(), group))
            }
        }
    }

    /// Begins a change of a consumer, a Streams or a classic group.
    pub(super) fn change<'a>(
        &'a mut self,
        group_id: &GroupId,
        now: Now,
        effects: &'a mut Effects,
    ) -> Change<'a> {
        self.change_of(GroupType::Consumer, group_id, now, effects)
    }

    /// Begins a change of a group of `group_type`. Consumer and Streams groups share one map, so if either exists under
    /// this id, the change gets that group's type.
    pub(super) fn change_of<'a>(
        &'a mut self,
        group_type: GroupType,
        group_id: &GroupId,
        now: Now,
        effects: &'a mut Effects,
    ) -> Change<'a> {
        let known = self.appended_mut(group_type).remove_entry(group_id);
        let group_type = match &known {
            Some((_, group)) if group_type != GroupType::Share => group.stored.group_type(),
            _ => group_type,
        };
        let is_new = known.is_none();
        let (id, group) = known.unwrap_or_else(|| (group_id.clone(), Box::default()));
        Change {
            cluster: self.cluster.load_full(),
            shard: self,
            now,
            effects,
            id,
            group_type,
            group,
            records: Vec::new(),
            undo: Vec::new(),
            notes: Vec::new(),
            causes: Vec::new(),
            is_new,
            added_bytes: 0,
            removed_bytes: 0,
            is_admitted: false,
            heartbeat: None,
        }
    }

    /// Applies a committed change to the committed copy of the state, which makes it visible to readers.
    pub(super) fn on_change_committed(
        &mut self,
        mut changed: Changed,
        now: Now,
        effects: &mut Effects,
    ) {
        for note in changed.notes {
            tracing::info!(group = &*changed.id, "{note}");
        }
        self.end_sessions_of_absent(&changed.id, &changed.undo);
        for record in changed.records {
            let is_new_epoch = matches!(record.part(), Some(ConsumerRecord::Group(Some(_))));
            if is_new_epoch && changed.causes.is_empty() {
                (changed.causes).push(without_member(RebalanceCause::TopicsChanged));
            }
            match record {
                GroupRecord::Share { group, record } => self.shares.on_committed(&group, record),
                GroupRecord::Streams {
                    group,
                    record,
                    fields,
                } => {
                    if is_new_epoch {
                        self.streams.rebalances.fetch_add(1, Ordering::Relaxed);
                    }
                    self.apply_committed_part(&group, Part::streams(record, fields));
                }
                GroupRecord::Consumer { group, record } => {
                    if is_new_epoch {
                        effects.actions.push(Action::CountRebalance);
                    }
                    self.apply_committed_part(&group, record.into());
                }
                GroupRecord::OffsetCommit {
                    topic, partition, ..
                } => self.apply_offset_tombstone(&changed.id, &topic, partition),
                GroupRecord::GroupMetadata { value: None, .. } => {
                    self.take_outgoing(&changed.id, VecDeque::pop_front);
                    self.drop_if_vacant(&changed.id);
                }
                GroupRecord::GroupMetadata { value: Some(_), .. } => {}
            }
        }
        for cause in changed.causes {
            self.history.record(&changed.id, cause, now.monotonic_ms);
        }
    }

    /// Undoes a change. If the change created a classic group, the requests parked in that group get `error`.
    pub(super) fn undo(
        &mut self,
        changed: Changed,
        error: ResponseError,
        now: Now,
        effects: &mut Effects,
    ) {
        let Changed {
            id,
            group_type,
            records,
            undo,
            heartbeat,
            ..
        } = changed;
        self.remember_refused(heartbeat.filter(|_| error == TOO_LARGE), None);
        let groups = self.appended_mut(group_type);
        let group = groups.entry(id.clone()).or_default();
        group.take_back(undo.clone());
        if error == TOO_LARGE {
            group.on_too_large(&records);
        }
        if !group.stored.exists() {
            groups.remove(&id);
        }
        self.end_sessions_of_absent(&id, &undo);
        for record in records {
            match record {
                GroupRecord::GroupMetadata { value: None, .. } => {
                    if let Some(group) = self.take_outgoing(&id, VecDeque::pop_back) {
                        self.put_classic_group(group, now, effects);
                    }
                }
                GroupRecord::GroupMetadata { value: Some(_), .. } => {
                    if let Some(mut group) = self.take_classic_group(&id) {
                        group.answer_all(effects, error);
                    }
                }
                _ => {}
            }
        }
    }

    fn take_outgoing(
        &mut self,
        group_id: &str,
        take: fn(&mut VecDeque<Group>) -> Option<Group>,
    ) -> Option<Group> {
        let outgoing = self.outgoing.get_mut(group_id)?;
        let group = take(outgoing);
        if outgoing.is_empty() {
            self.outgoing.remove(group_id);
        }
        group
    }

    fn end_sessions_of_absent(&mut self, group_id: &GroupId, parts: &[Part]) {
        for part in parts {
            if let ConsumerRecord::Member(member_id, _) = &part.record
                && !(self.appended(group_id))
                    .is_some_and(|(_, group)| group.stored.members.contains_key(member_id))
            {
                let key = (group_id.clone(), member_id.clone());
                self.sessions.end(&key, &mut self.timers);
            }
        }
    }

    /// Removes a classic group from the shard and cancels its timers. Its offsets remain as a simple group.
    pub(super) fn take_classic_group(&mut self, group_id: &str) -> Option<Group> {
        let mut group = self.groups.remove(group_id)?;
        for (deadline_ms, key) in group.timers() {
            self.timers.cancel(deadline_ms, key);
        }
        if !group.offsets.is_empty() {
            let mut simple = Group::new(group.id.clone(), 0);
            simple.state_timestamp_ms = None;
            simple.epoch_at_ms = group.epoch_at_ms;
            simple.offsets = std::mem::take(&mut group.offsets);
            self.groups.insert(simple.id.clone(), simple);
        }
        Some(group)
    }

    /// Inserts a classic group into the shard, gives it the offsets stored under its id, and schedules its timers.
    fn put_classic_group(&mut self, mut group: Group, now: Now, effects: &mut Effects) {
        let id = group.id.clone();
        let simple = self.groups.remove(&id);
        group.offsets = simple.map(|simple| simple.offsets).unwrap_or_default();
        for (deadline_ms, key) in group.timers() {
            self.timers.schedule(deadline_ms, key);
        }
        self.groups.insert(id.clone(), group);
        self.with_group(&id, now, effects, Group::resume);
    }

    /// Removes the simple group of this id if it has no offsets left. Called for the tombstone of the group that owned
    /// them.
    pub(super) fn drop_if_vacant(&mut self, group_id: &str) {
        if self.groups.get(group_id).is_some_and(Group::is_vacant) {
            self.groups.remove(group_id);
        }
    }
}
