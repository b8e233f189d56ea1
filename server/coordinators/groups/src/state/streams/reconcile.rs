//! Reconciliation: moving a member one step towards its target tasks.
//!
//! A task moves like a partition of a consumer group. Its owner receives an assignment without the task, and releases
//! it with a heartbeat that no longer lists it. Two rules decide when a task is free for another member:
//!
//! 1. A task is active on at most one member. Otherwise two members would process its records.
//! 2. At most one member of a process has the task, in any role. Otherwise both would lock its state directory.
//!
//! When a member keeps a task in a different role, one response removes the old role and adds the new one, so that the
//! state store stays open.

use std::sync::Arc;

use kafka_protocol::ResponseError;

use crate::ids::MemberId;
use crate::records::consumer::{CurrentAssignment, MemberState};
use crate::records::streams::{CurrentTasks, Role, StreamsFields, TasksByRole};
use crate::records::{ConsumerRecord, Part};
use crate::state::Refusal;
use crate::state::change::Change;
use crate::state::consumer::Progress;
use crate::topology::TaskId;

/// What decides a member's next tasks.
struct Reconciliation<'a> {
    current: &'a CurrentAssignment,
    tasks: &'a CurrentTasks,
    target_epoch: i32,
    target: &'a TasksByRole,
    /// What the heartbeat reports as owned by the member, or `None` if it omits that field.
    owned: Option<&'a TasksByRole>,
    /// Whether the other members allow this one to have a task in a role.
    is_free: &'a dyn Fn(&TaskId, Role) -> bool,
}

impl Change<'_> {
    pub(super) fn reconcile_tasks(
        &mut self,
        member_id: &MemberId,
        owned: Option<&TasksByRole>,
    ) -> Result<Progress, Refusal> {
        let stored = &self.group.stored;
        if stored.is_reconciled(member_id) {
            return Ok(Progress::default());
        }
        let (current, tasks) = (
            stored.current(member_id),
            stored.streams().current(member_id),
        );
        let reconciliation = Reconciliation {
            current,
            tasks,
            target_epoch: stored.assignment_epoch(),
            target: stored.streams().target(member_id),
            owned,
            is_free: &|task, role| self.is_free(member_id, task, role),
        };
        let next = reconciliation.next()?;
        let Some((next, next_tasks)) = next.filter(|(a, b)| (a, b) != (current, &**tasks)) else {
            return Ok(Progress::default());
        };
        let has_new_partitions = next_tasks.assigned != tasks.assigned;
        self.put_tasks(member_id, next, next_tasks);
        Ok(Progress {
            has_moved: true,
            has_new_partitions,
        })
    }

    /// Removes, from a member that has rejoined from another process, the tasks that its new process already has.
    pub(super) fn drop_tasks_of_new_process(&mut self, member_id: &MemberId) {
        let stored = &self.group.stored;
        let before = stored.streams().current(member_id);
        let mut tasks = CurrentTasks::clone(before);
        for (task, role) in before.assigned.iter() {
            if !self.is_free(member_id, task, role) {
                tasks.assigned.of_mut(role).remove(task);
            }
        }
        if tasks.assigned != before.assigned {
            let next = CurrentAssignment {
                state: MemberState::UnreleasedPartitions,
                ..stored.current(member_id).clone()
            };
            self.put_tasks(member_id, next, tasks);
        }
    }

    fn is_free(&self, member_id: &MemberId, task: &TaskId, role: Role) -> bool {
        let parts = self.group.stored.streams();
        let process_id = &parts.thread(member_id).process_id;
        let first = (task.clone(), MemberId::default(), Role::Active);
        let holders = self.group.index.holders.range(first..);
        let mut others = (holders.map(|(holder, _)| holder))
            .take_while(|(held, ..)| held == task)
            .filter(|(_, holder, _)| holder != member_id);
        !others.any(|(_, other, other_role)| {
            let is_active_twice = role == Role::Active && *other_role == Role::Active;
            let is_twice_in_process = parts.thread(other).process_id == *process_id;
            is_active_twice || is_twice_in_process
        })
    }

    pub(in crate::state) fn put_tasks(
        &mut self,
        member_id: &MemberId,
        current: CurrentAssignment,
        tasks: CurrentTasks,
    ) {
        self.put_part(Part::streams(
            ConsumerRecord::Current(member_id.clone(), Some(Arc::new(current))),
            StreamsFields::Current(Arc::new(tasks)),
        ));
    }
}

impl Reconciliation<'_> {
    /// Returns the member's next assignment, or `None` if it is unchanged.
    fn next(&self) -> Result<Option<(CurrentAssignment, CurrentTasks)>, Refusal> {
        let epoch = self.current.epoch;
        let revoking_epoch = match self.current.state {
            MemberState::Stable | MemberState::UnreleasedPartitions => epoch,
            MemberState::UnrevokedPartitions => {
                if !self.has_released(&self.tasks.pending_revocation, &self.tasks.assigned) {
                    return Ok(None);
                }
                epoch.saturating_add(1).min(self.target_epoch)
            }
            MemberState::Unknown(_) if self.owned.is_some_and(TasksByRole::is_empty) => epoch,
            MemberState::Unknown(_) => {
                return Err(Refusal::new(
                    ResponseError::FencedMemberEpoch,
                    "The streams group member is in a unknown state. The member must abandon all its tasks and rejoin.",
                ));
            }
        };
        Ok(Some(self.towards_target(revoking_epoch)))
    }

    /// Whether the heartbeat shows that the member has given up `revoked`. A heartbeat without task lists confirms
    /// nothing. A member that has missed a change of a task's role names the task in its old role, so a task that it
    /// does not keep must be absent in every role.
    fn has_released(&self, revoked: &TasksByRole, kept: &TasksByRole) -> bool {
        self.owned.is_some_and(|owned| {
            revoked.iter().all(|(task, role)| match kept.role_of(task) {
                Some(_) => !owned.of(role).contains(task),
                None => owned.role_of(task).is_none(),
            })
        })
    }

    /// Computes the member's next step towards its target. `revoking_epoch` is the member's epoch if it has to give up
    /// tasks first.
    fn towards_target(&self, revoking_epoch: i32) -> (CurrentAssignment, CurrentTasks) {
        let (mut assigned, mut revoked) = self.split_assigned();
        let (epoch, state) = if !revoked.is_empty() && !self.has_released(&revoked, &assigned) {
            (revoking_epoch, MemberState::UnrevokedPartitions)
        } else {
            revoked = TasksByRole::default();
            (self.target_epoch, self.take_up_free_tasks(&mut assigned))
        };
        let had = |task: &TaskId| {
            let since = self.tasks.active_since.get(task).copied();
            since.filter(|_| self.tasks.assigned.active.contains(task))
        };
        let active = assigned.active.iter().chain(&revoked.active);
        let tasks = CurrentTasks {
            active_since: (active.map(|task| (task.clone(), had(task).unwrap_or(epoch)))).collect(),
            assigned,
            pending_revocation: revoked,
        };
        let current = self.current;
        let is_same = (current.epoch, current.state) == (epoch, state) && tasks == *self.tasks;
        let next = CurrentAssignment {
            epoch,
            previous_epoch: current.previous_epoch_of_next(is_same),
            state,
            ..current.clone()
        };
        (next, tasks)
    }

    /// Splits the member's tasks into those it keeps and those it must revoke. A kept task changes its role at once if
    /// that does not depend on another member.
    fn split_assigned(&self) -> (TasksByRole, TasksByRole) {
        let (mut kept, mut revoked) = (TasksByRole::default(), TasksByRole::default());
        for (task, role) in self.tasks.assigned.iter() {
            let kept_as = match self.target.role_of(task) {
                // A standby or warm-up task that is to become active keeps its role until the active task is free.
                Some(wanted) if wanted == role || wanted == Role::Active => Some(role),
                Some(wanted) if (self.is_free)(task, wanted) => Some(wanted),
                _ => None,
            };
            if let Some(kept_as) = kept_as {
                kept.of_mut(kept_as).insert(task.clone());
            }
            // An active task must be revoked before its next owner gets it, even if this member keeps a copy of the
            // state.
            if kept_as.is_none() || (role == Role::Active && kept_as != Some(role)) {
                revoked.of_mut(role).insert(task.clone());
            }
        }
        (kept, revoked)
    }

    fn take_up_free_tasks(&self, assigned: &mut TasksByRole) -> MemberState {
        let mut state = MemberState::Stable;
        for role in Role::ALL {
            let missing = self.target.of(role).difference(assigned.of(role)).cloned();
            let (free, held): (Vec<_>, Vec<_>) =
                missing.partition(|task| (self.is_free)(task, role));
            if !held.is_empty() {
                state = MemberState::UnreleasedPartitions;
            }
            for task in &free {
                assigned.standby.remove(task);
                assigned.warmup.remove(task);
            }
            // Merge the sets in one pass. Inserting each task separately would compare long ids millions of times.
            assigned
                .of_mut(role)
                .append(&mut free.into_iter().collect());
        }
        state
    }
}
