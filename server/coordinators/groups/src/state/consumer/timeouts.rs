//! Setting the deadlines of members, and removing those who miss one.

use std::collections::BTreeMap;

use highwater_config::settings::GroupTiming;
use highwater_diagnosis::groups::RebalanceCause;

use super::reconcile::Progress;
use super::request::LEAVE_FOR_A_WHILE;
use super::sessions::{Deadlines, Told};
use crate::ids::{GroupId, GroupType, MemberId};
use crate::records::consumer::MemberState;
use crate::state::change::Change;
use crate::state::{Effects, GroupShard, Now};

/// The backoff before a refused removal is retried.
const RETRY_MS: i64 = 500;

impl Change<'_> {
    /// The broker's timeouts and intervals for this type of group, with the group's overrides applied.
    pub(in crate::state) fn timing(&self) -> GroupTiming {
        match self.group_type {
            GroupType::Share => {
                let own = self.cluster.image.group_settings(&self.id);
                self.shard.shares.config().timing(own)
            }
            GroupType::Streams => self.streams_settings().timing,
            _ => self.cluster.timing(&self.id),
        }
    }

    /// Renews a member's session. `rebalance` maps the current rebalance deadline and the time to the new deadline.
    pub(in crate::state) fn keep_alive(
        &mut self,
        member_id: &MemberId,
        session_timeout_ms: i32,
        rebalance: impl FnOnce(Option<i64>, i64) -> Option<i64>,
    ) {
        let now_ms = self.now.monotonic_ms;
        let key = (self.id.clone(), member_id.clone());
        let deadlines = self.shard.sessions.0.entry(key.clone());
        let deadlines = deadlines.or_insert(Deadlines {
            session_ms: now_ms,
            rebalance_ms: None,
            timer_ms: None,
            told: Told::Received,
        });
        deadlines.session_ms = now_ms + i64::from(session_timeout_ms);
        deadlines.rebalance_ms = rebalance(deadlines.rebalance_ms, now_ms);
        deadlines.arm(now_ms, deadlines.first_ms(), &key, &mut self.shard.timers);
    }

    /// Renews a member's session after a heartbeat. Its rebalance timeout runs while it has partitions to revoke, and
    /// starts again with each step of its reconciliation.
    pub(in crate::state) fn keep_alive_after(
        &mut self,
        member_id: &MemberId,
        session_timeout_ms: i32,
        progress: Progress,
    ) {
        let member = self.group.stored.members.get(member_id);
        let rebalance_timeout_ms = member.map_or(0, |member| member.rebalance_timeout_ms);
        let is_revoking = self.is_revoking(member_id);
        self.keep_alive(member_id, session_timeout_ms, |deadline, now_ms| {
            let running = deadline.filter(|_| !progress.has_moved);
            is_revoking.then(|| running.unwrap_or(now_ms + i64::from(rebalance_timeout_ms)))
        });
    }

    /// Starts every member's session with the full timeout, after a load or an upgrade.
    pub(in crate::state) fn start_sessions(&mut self) {
        let timing = self.timing();
        for (member_id, member) in self.group.stored.members.clone() {
            let classic = member.classic.as_ref();
            let session_ms = classic.map_or(timing.session_timeout_ms, |c| c.session_timeout_ms);
            let is_revoking = self.is_revoking(&member_id);
            self.keep_alive(&member_id, session_ms, |_, now_ms| {
                is_revoking.then_some(now_ms + i64::from(member.rebalance_timeout_ms))
            });
            let key = (self.id.clone(), member_id);
            (self.shard.sessions.0.entry(key)).and_modify(|session| session.told = Told::Unknown);
        }
    }

    pub(super) fn is_revoking(&self, member_id: &str) -> bool {
        let current = self.group.stored.current(member_id);
        current.state == MemberState::UnrevokedPartitions && current.epoch != LEAVE_FOR_A_WHILE
    }

    /// Handles a member's timer: sets it again, and returns why the member must be removed if it has missed a deadline.
    fn on_member_timer(&mut self, member_id: &MemberId) -> Option<RebalanceCause> {
        let key = (self.id.clone(), member_id.clone());
        let may_be_late = self.is_classic_member(member_id) || self.is_revoking(member_id);
        let deadlines = self.shard.sessions.0.get_mut(&key)?;
        deadlines.timer_ms = None;
        deadlines.rebalance_ms = deadlines.rebalance_ms.filter(|_| may_be_late);
        let now_ms = self.now.monotonic_ms;
        if deadlines.first_ms() > now_ms {
            deadlines.arm(now_ms, deadlines.first_ms(), &key, &mut self.shard.timers);
            return None;
        }
        // If the member is gone, its removal is appended already, and the commit of that ends the session.
        self.group.stored.members.get(member_id)?;
        deadlines.arm(now_ms, now_ms + RETRY_MS, &key, &mut self.shard.timers);
        Some(if deadlines.session_ms <= now_ms {
            RebalanceCause::SessionTimeout
        } else {
            RebalanceCause::RebalanceTimeout
        })
    }
}

impl GroupShard {
    /// Expires the sessions of these members of a consumer, a share or a Streams group now.
    pub(in crate::state) fn expire_consumers(
        &mut self,
        group_id: &GroupId,
        members: Vec<MemberId>,
        now: Now,
        effects: &mut Effects,
    ) {
        for member in &members {
            let key = (group_id.clone(), member.clone());
            self.sessions
                .expire(&key, now.monotonic_ms, &mut self.timers);
        }
        self.on_member_timers([(group_id.clone(), members)].into(), now, effects);
    }

    /// Removes the members that missed a deadline. Each group gets its own append, so a refusal undoes only that
    /// group's change.
    pub(in crate::state) fn on_member_timers(
        &mut self,
        fired: BTreeMap<GroupId, Vec<MemberId>>,
        now: Now,
        effects: &mut Effects,
    ) {
        for (group_id, member_ids) in fired {
            let group = self.appended(&group_id);
            let group_type = group.map_or(GroupType::Consumer, |(group_type, _)| group_type);
            let mut change = self.change_of(group_type, &group_id, now, effects);
            let overdue = member_ids.into_iter().filter_map(|member_id| {
                let reason = change.on_member_timer(&member_id)?;
                Some((member_id, reason))
            });
            let overdue: Vec<_> = overdue.collect();
            change.dismiss(&overdue);
            change.end_initial_delay();
            change.append(None);
        }
    }
}
