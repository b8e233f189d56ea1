//! Heartbeat, LeaveGroup, and session timeouts.

use std::sync::Arc;

use highwater_diagnosis::groups::RebalanceCause;
use kafka_protocol::ResponseError;

use super::effects::{Effects, Step};
use super::group::{Group, GroupState};
use super::join::answer_removed;
use super::replies::{GroupReply, ReplyToken};
use super::shard::GroupShard;
use super::timers::{Now, on_grid_before};
use crate::ids::MemberId;

#[derive(Clone, Debug)]
pub struct LeavingMember {
    /// The member's id; empty to name a static member by its instance id alone.
    pub member_id: MemberId,
    /// `group.instance.id` of a static member.
    pub instance_id: Option<Arc<str>>,
    /// The client's reason for leaving, which is logged.
    pub reason: Arc<str>,
}

impl GroupShard {
    /// Handles a member's Heartbeat request.
    pub(crate) fn heartbeat(
        &mut self,
        group_id: &str,
        member_id: &str,
        instance_id: Option<&str>,
        generation: i32,
        now: Now,
    ) -> Result<(), ResponseError> {
        let mut effects = Effects::default();
        if self.is_consumer_group(group_id) {
            let mut change = self.change(&group_id.into(), now, &mut effects);
            let result = change.classic_heartbeat(member_id, instance_id, generation);
            change.append(None);
            return result;
        }
        self.with_group(group_id, now, &mut effects, |group, step| {
            group.heartbeat(step, member_id, instance_id, generation)
        })
        .unwrap_or(Err(ResponseError::UnknownMemberId))
    }

    /// LeaveGroup. The results are in the order of `members`. An `Ok` result is final only once the reply to `token`
    /// reports success.
    pub(crate) fn leave(
        &mut self,
        group_id: &str,
        members: &[LeavingMember],
        token: ReplyToken,
        now: Now,
    ) -> (Vec<Result<(), ResponseError>>, Effects) {
        let mut effects = Effects::default();
        let reply = (token, GroupReply::Written(Ok(())));
        if self.is_consumer_group(group_id) {
            let mut change = self.change(&group_id.into(), now, &mut effects);
            let results = change.leave(members);
            change.append(Some(reply));
            return (results, effects);
        }
        effects.replies_after_commit.push(reply);
        let results = self.with_group(group_id, now, &mut effects, |group, step| {
            group.leave(step, members)
        });
        let unknown = || vec![Err(ResponseError::UnknownMemberId); members.len()];
        (results.unwrap_or_else(unknown), effects)
    }
}

impl Group {
    fn heartbeat(
        &mut self,
        step: &mut Step<'_>,
        member_id: &str,
        instance_id: Option<&str>,
        generation: i32,
    ) -> Result<(), ResponseError> {
        self.validate_member(member_id, instance_id)?;
        if generation != self.generation {
            return Err(ResponseError::IllegalGeneration);
        }
        self.touch(step, member_id);
        match self.state {
            GroupState::Empty => Err(ResponseError::UnknownMemberId),
            GroupState::PreparingRebalance => Err(ResponseError::RebalanceInProgress),
            GroupState::CompletingRebalance | GroupState::Stable => Ok(()),
        }
    }

    fn leave(
        &mut self,
        step: &mut Step<'_>,
        members: &[LeavingMember],
    ) -> Vec<Result<(), ResponseError>> {
        let results: Vec<_> = members
            .iter()
            .map(|leaving| self.remove_leaving(step, leaving))
            .collect();
        if results.iter().any(Result::is_ok) {
            match self.state {
                GroupState::Stable | GroupState::CompletingRebalance => {
                    self.prepare_rebalance(step, "members left");
                }
                GroupState::PreparingRebalance => self.complete_join_after_leave(step),
                GroupState::Empty => {}
            }
        }
        results
    }

    /// Completes the join phase if possible. A group that all members have left skips the rest of the initial rebalance
    /// delay.
    fn complete_join_after_leave(&mut self, step: &mut Step<'_>) {
        if self.members.is_empty() {
            self.complete_join_after_removal(step);
        } else {
            self.maybe_complete_join(step);
        }
    }

    fn remove_leaving(
        &mut self,
        step: &mut Step<'_>,
        leaving: &LeavingMember,
    ) -> Result<(), ResponseError> {
        let instance_id = leaving.instance_id.as_deref();
        let member_id = if leaving.member_id.is_empty() {
            let member_id =
                instance_id.and_then(|instance_id| self.static_members.get(instance_id));
            member_id.cloned().ok_or(ResponseError::UnknownMemberId)?
        } else if self.remove_pending(step.timers, &leaving.member_id) {
            return Ok(());
        } else {
            self.validate_member(&leaving.member_id, instance_id)?;
            leaving.member_id.clone()
        };
        tracing::info!(
            group = &*self.id,
            member = &*member_id,
            reason = &*leaving.reason,
            "member left the group"
        );
        self.record_cause(step, &member_id, RebalanceCause::of_leave(&leaving.reason));
        if let Some(member) = self.remove(step.timers, &member_id) {
            answer_removed(step.effects, member);
        }
        Ok(())
    }

    /// Removes a member whose session has timed out, or reschedules the timer if the member has sent a heartbeat since.
    pub(super) fn on_heartbeat_timer(&mut self, step: &mut Step<'_>, member_id: &str) {
        if self.pending_joins.remove(member_id).is_some() {
            tracing::debug!(
                group = &*self.id,
                member = member_id,
                "removing a pending member that did not rejoin with its assigned member id"
            );
            self.complete_join_after_removal(step);
            return;
        }
        let Some(member) = self.members.get_mut(member_id) else {
            return;
        };
        member.timer_at_ms = None;
        if member.heartbeat_deadline_ms > step.now.monotonic_ms {
            let deadline_ms = on_grid_before(member.heartbeat_deadline_ms, step.now.monotonic_ms);
            member.timer_at_ms = Some(deadline_ms);
            let key = self.heartbeat_key(&MemberId::from(member_id));
            step.timers.schedule(deadline_ms, key);
        } else if !member.has_satisfied_heartbeat() {
            self.time_out(step, &[member_id.into()]);
        }
    }

    /// Removes members whose sessions have ended, all of them before the group takes its next step.
    pub(super) fn time_out(&mut self, step: &mut Step<'_>, member_ids: &[MemberId]) {
        for member_id in member_ids {
            tracing::info!(
                group = &*self.id,
                member = &**member_id,
                "member's session timed out"
            );
            self.record_cause(step, member_id, RebalanceCause::SessionTimeout);
            if let Some(member) = self.remove(step.timers, member_id) {
                answer_removed(step.effects, member);
            }
        }
        match self.state {
            GroupState::Stable | GroupState::CompletingRebalance if !member_ids.is_empty() => {
                self.prepare_rebalance(step, "a member's session timed out");
            }
            _ => self.complete_join_after_removal(step),
        }
    }
}
