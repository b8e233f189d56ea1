//! [`GroupShard`]: routes timers and results of appends to the groups.

use std::collections::HashMap;
use std::sync::Arc;

use highwater_config::settings::GroupConfig;
use kafka_protocol::ResponseError;

use super::effects::{AfterAppend, Effects, Step};
use super::group::Group;
use super::pending::PendingOffsets;
use super::replies::{GroupReply, ReplyToken};
use super::timers::{Now, TimerKey, TimerQueue};
use crate::ids::GroupId;
use crate::records::GroupRecord;

/// All groups of one `__consumer_offsets` partition. See [`state`](super).
#[derive(Debug)]
pub struct GroupShard {
    pub(super) config: Arc<GroupConfig>,
    pub(super) groups: HashMap<GroupId, Group>,
    pub(super) timers: TimerQueue,
    pub(super) pending: PendingOffsets,
}

impl GroupShard {
    /// A shard without groups, to be filled by [`GroupShard::replay`].
    pub fn new(config: Arc<GroupConfig>) -> Self {
        GroupShard {
            config,
            groups: HashMap::new(),
            timers: TimerQueue::default(),
            pending: PendingOffsets::default(),
        }
    }

    /// The groups, in no order.
    pub fn groups(&self) -> impl Iterator<Item = &Group> {
        self.groups.values()
    }

    /// One group.
    pub fn group(&self, group_id: &str) -> Option<&Group> {
        self.groups.get(group_id)
    }

    /// When [`GroupShard::on_time`] is to be called next, on the monotonic clock.
    pub fn next_deadline_ms(&self) -> Option<i64> {
        self.timers.next_deadline_ms()
    }

    /// Runs a step on one group, if it exists.
    pub(super) fn with_group<R>(
        &mut self,
        group_id: &str,
        now: Now,
        effects: &mut Effects,
        step: impl FnOnce(&mut Group, &mut Step<'_>) -> R,
    ) -> Option<R> {
        let group = self.groups.get_mut(group_id)?;
        let mut context = Step {
            config: &self.config,
            timers: &mut self.timers,
            now,
            effects,
        };
        Some(step(group, &mut context))
    }

    /// Runs every timer that is due.
    pub fn on_time(&mut self, now: Now) -> Effects {
        let mut effects = Effects::default();
        while let Some(key) = self.timers.pop_due(now.monotonic_ms) {
            match key {
                TimerKey::Heartbeat { group, member } => {
                    self.with_group(&group, now, &mut effects, |group, step| {
                        group.on_heartbeat_timer(step, &member);
                    });
                }
                TimerKey::Join { group } => {
                    self.with_group(&group, now, &mut effects, Group::on_join_timer);
                }
                TimerKey::Sync { group } => {
                    self.with_group(&group, now, &mut effects, Group::on_sync_timer);
                }
                TimerKey::ExpireOffsets => self.expire_offsets(now, &mut effects),
            }
        }
        effects
    }

    /// Takes the result of an append: the base offset of the committed batch, or the error it failed with.
    pub fn on_appended(
        &mut self,
        then: AfterAppend,
        result: Result<i64, ResponseError>,
        now: Now,
    ) -> Effects {
        let mut effects = Effects::default();
        match then {
            AfterAppend::Nothing => {
                if let Err(error) = result {
                    tracing::warn!(%error, "group metadata could not be appended");
                }
            }
            AfterAppend::Assign {
                group,
                generation,
                assignments,
            } => {
                self.with_group(&group, now, &mut effects, |group, step| {
                    group.on_assignment_appended(step, generation, assignments, result);
                });
            }
            AfterAppend::StaticRejoin(rejoin) => {
                let group = rejoin.group.clone();
                let found = self.with_group(&group, now, &mut effects, |group, step| {
                    group.on_static_rejoin_appended(step, &rejoin, result);
                });
                debug_assert!(found.is_some(), "a group with members is never removed");
            }
            AfterAppend::Apply { token, records } => {
                if let Some(token) = token {
                    self.end_commit(&records, token);
                }
                let written =
                    result.map(|base_offset| self.apply_committed(base_offset, records, now));
                if let Some(token) = token {
                    effects.replies.push((token, GroupReply::Written(written)));
                }
            }
            AfterAppend::Transactional {
                token,
                batch,
                records,
            } => {
                self.end_commit(&records, token);
                let written = result
                    .map(|base_offset| self.apply_transactional(base_offset, batch, records, now));
                effects.replies.push((token, GroupReply::Written(written)));
            }
        }
        effects
    }

    fn end_commit(&mut self, records: &[GroupRecord], token: ReplyToken) {
        if let Some(GroupRecord::OffsetCommit { group, .. }) = records.first() {
            self.pending.end_append(group, token);
        }
    }

    /// Answers every parked request with NOT_COORDINATOR: the partition is no longer led here.
    pub fn unload(mut self) -> Effects {
        let mut effects = Effects::default();
        for group in self.groups.values_mut() {
            group.answer_all(&mut effects, ResponseError::NotCoordinator);
        }
        effects
    }
}
