//! Reconciliation: moving a member one step towards its target assignment.
//!
//! A partition is released in two steps. First its owner receives an assignment without the partition, and keeps its
//! old epoch. Then the owner sends a heartbeat that no longer lists the partition. Only that frees the partition and
//! moves the owner to the target's epoch.

use highwater_storage::TopicId;
use kafka_protocol::ResponseError;
use uuid::Uuid;

use super::request::Refusal;
use crate::ids::{MemberId, Partitions, TopicIdPartition};
use crate::records::consumer::{AssignedPartitions, CurrentAssignment, MemberState};
use crate::state::change::Change;

/// The result of one reconciliation step.
#[derive(Clone, Copy, Default)]
pub(in crate::state) struct Progress {
    pub(in crate::state) has_moved: bool,
    /// Whether the member was given new partitions or, in a Streams group, new tasks.
    pub(in crate::state) has_new_partitions: bool,
}

/// What decides a member's next assignment.
struct Reconciliation<'a> {
    current: &'a CurrentAssignment,
    target_epoch: i32,
    target: &'a Partitions,
    /// What the heartbeat reports as owned by the member, or `None` if it omits that field.
    owned: Option<&'a Partitions>,
    is_subscribed: &'a dyn Fn(Uuid) -> bool,
    has_owner: &'a dyn Fn(&TopicIdPartition) -> bool,
}

impl Change<'_> {
    pub(super) fn reconcile(
        &mut self,
        member_id: &MemberId,
        is_new_subscription: bool,
        owned: Option<&Partitions>,
    ) -> Result<Progress, Refusal> {
        let is_recalled = self.group.recalled.remove(member_id);
        let (group, image) = (&self.group, &self.cluster.image);
        let stored = &group.stored;
        if !is_new_subscription && !is_recalled && stored.is_reconciled(member_id) {
            return Ok(Progress::default());
        }
        let (member, current) = (stored.members.get(member_id), stored.current(member_id));
        let reconciliation = Reconciliation {
            current,
            target_epoch: stored.assignment_epoch(),
            target: stored.target(member_id),
            owned,
            is_subscribed: &|topic_id| {
                let found = member.zip(image.topic_by_id(TopicId(topic_id)));
                found.is_some_and(|(member, topic)| stored.subscribes(member, &topic.name))
            },
            has_owner: &|partition| group.index.owners.contains_key(partition),
        };
        let next = match is_recalled.then(|| reconciliation.revoking_all()) {
            Some(Some(revoking)) => Some(revoking),
            _ => reconciliation.next(is_new_subscription)?,
        };
        let Some(next) = next.filter(|next| next != current) else {
            return Ok(Progress::default());
        };
        let has_new_partitions = next.assigned != current.assigned;
        self.put_current(member_id, next);
        Ok(Progress {
            has_moved: true,
            has_new_partitions,
        })
    }
}

impl Reconciliation<'_> {
    /// Returns the member's next assignment, or `None` if it is unchanged.
    fn next(&self, is_new_subscription: bool) -> Result<Option<CurrentAssignment>, Refusal> {
        let current = self.current;
        let may_advance = match current.state {
            MemberState::Stable => current.epoch != self.target_epoch,
            MemberState::UnrevokedPartitions => self.has_released(&current.pending_revocation),
            MemberState::UnreleasedPartitions => true,
            MemberState::Unknown(_) if self.owned.is_some_and(Partitions::is_empty) => true,
            MemberState::Unknown(_) => {
                return Err(Refusal::new(
                    ResponseError::FencedMemberEpoch,
                    "The consumer group member is in a unknown state. The member must abandon all its partitions and \
                     rejoin.",
                ));
            }
        };
        Ok(if may_advance {
            Some(self.towards_target())
        } else {
            is_new_subscription.then(|| self.without_unsubscribed_topics())
        })
    }

    /// The assignment that makes the member revoke all its partitions, or `None` if it owns none.
    fn revoking_all(&self) -> Option<CurrentAssignment> {
        let current = self.current;
        let mut pending_revocation = current.assigned.clone();
        pending_revocation.extend(&current.pending_revocation);
        let owns_any = !current.assigned.is_empty() && !self.has_released(&pending_revocation);
        owns_any.then(|| CurrentAssignment {
            epoch: current.epoch,
            previous_epoch: current.epoch,
            state: MemberState::UnrevokedPartitions,
            assigned: AssignedPartitions::new(),
            pending_revocation,
        })
    }

    /// Whether the member reports owning none of `partitions`. False if it has not reported what it owns.
    fn has_released(&self, partitions: &AssignedPartitions) -> bool {
        let owned = self.owned;
        owned.is_some_and(|owned| !partitions.keys().any(|partition| owned.contains(partition)))
    }

    /// Splits the assigned partitions into those that satisfy `keeps` and the rest.
    fn split_assigned(
        &self,
        keeps: impl Fn(&TopicIdPartition) -> bool,
    ) -> (AssignedPartitions, AssignedPartitions) {
        let assigned = self.current.assigned.clone().into_iter();
        assigned.partition(|(partition, _)| keeps(partition))
    }

    fn towards_target(&self) -> CurrentAssignment {
        let current = self.current;
        let is_wanted = |partition: &TopicIdPartition| {
            self.target.contains(partition) && (self.is_subscribed)(partition.0)
        };
        let (mut assigned, revoked) = self.split_assigned(is_wanted);
        if !revoked.is_empty() && !self.has_released(&revoked) {
            return CurrentAssignment {
                epoch: current.epoch,
                previous_epoch: current.epoch,
                state: MemberState::UnrevokedPartitions,
                assigned,
                pending_revocation: revoked,
            };
        }
        let mut state = MemberState::Stable;
        for partition in self.target {
            if assigned.contains_key(partition) || !is_wanted(partition) {
                continue;
            }
            if (self.has_owner)(partition) && !current.pending_revocation.contains_key(partition) {
                state = MemberState::UnreleasedPartitions;
            } else {
                assigned.insert(*partition, self.target_epoch);
            }
        }
        let is_same = (current.epoch, current.state) == (self.target_epoch, state)
            && assigned == current.assigned;
        CurrentAssignment {
            epoch: self.target_epoch,
            previous_epoch: current.previous_epoch_of_next(is_same),
            state,
            assigned,
            pending_revocation: AssignedPartitions::new(),
        }
    }

    /// Topics that the member has dropped are revoked without waiting for the next target.
    fn without_unsubscribed_topics(&self) -> CurrentAssignment {
        let (assigned, mut revoked) =
            self.split_assigned(|(topic, _)| (self.is_subscribed)(*topic));
        let mut next = CurrentAssignment {
            assigned,
            ..self.current.clone()
        };
        if !revoked.is_empty() {
            revoked.extend(&self.current.pending_revocation);
            if !self.has_released(&revoked) {
                next.state = MemberState::UnrevokedPartitions;
                next.pending_revocation = revoked;
            }
        }
        next
    }
}
