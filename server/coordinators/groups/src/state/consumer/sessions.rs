//! The sessions of the members of consumer, share and Streams groups: their deadlines, and what they were told.
//!
//! They are not stored, and a refused append does not take them back. So a member's deadlines stay until its removal is
//! committed, and a removal that was refused is tried again.

use std::collections::HashMap;

use highwater_coordinator::shrink;

use crate::ids::{GroupId, MemberId};
use crate::state::timers::{TimerKey, TimerQueue, on_grid_before};

#[derive(Debug, Default)]
pub(in crate::state) struct Sessions(pub(super) HashMap<(GroupId, MemberId), Deadlines>);

#[derive(Clone, Copy, Debug)]
pub(super) struct Deadlines {
    pub(super) session_ms: i64,
    /// The deadline for revoking partitions, or for a classic member's next JoinGroup or SyncGroup.
    pub(super) rebalance_ms: Option<i64>,
    /// When the timer fires: at or before both deadlines. A heartbeat only moves the deadlines, and the timer is set
    /// anew when it fires.
    pub(super) timer_ms: Option<i64>,
    pub(super) told: Told,
}

/// Whether a member has received its assignment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Told {
    /// Since the group was loaded, the member has not been answered.
    Unknown,
    /// It was in the answer to a heartbeat of this epoch, which may have been lost.
    Unconfirmed {
        epoch: i32,
        /// Until when a revocation waits for the acknowledgement, once there is one.
        waits_until_ms: Option<i64>,
    },
    Received,
}

impl Deadlines {
    pub(super) fn first_ms(&self) -> i64 {
        self.session_ms.min(self.rebalance_ms.unwrap_or(i64::MAX))
    }

    /// Schedules the member's timer to fire no later than `at_ms`.
    pub(super) fn arm(
        &mut self,
        now_ms: i64,
        at_ms: i64,
        key: &(GroupId, MemberId),
        timers: &mut TimerQueue,
    ) {
        if self.timer_ms.is_some_and(|timer_ms| timer_ms <= at_ms) {
            return;
        }
        let at_ms = on_grid_before(at_ms, now_ms);
        if let Some(timer_ms) = self.timer_ms.replace(at_ms) {
            timers.cancel(timer_ms, timer_key(key));
        }
        timers.schedule(at_ms, timer_key(key));
    }
}

fn timer_key((group, member): &(GroupId, MemberId)) -> TimerKey {
    TimerKey::ConsumerMember {
        group: group.clone(),
        member: member.clone(),
    }
}

impl Sessions {
    /// When a member's session ends, and when its time for a step of a rebalance does.
    pub(in crate::state) fn deadlines_ms(
        &self,
        key: &(GroupId, MemberId),
    ) -> Option<(i64, Option<i64>)> {
        (self.0.get(key)).map(|deadlines| (deadlines.session_ms, deadlines.rebalance_ms))
    }

    /// Whether a revocation has to wait, because a heartbeat of `epoch` does not show that the member got its last
    /// assignment. If it has missed a gain, it would take the revocation for no change, and never acknowledge it. The
    /// wait begins with the first call, and lasts for `patience_ms`, or after a load for one answer.
    pub(super) fn delays_revocation(
        &mut self,
        key: &(GroupId, MemberId),
        epoch: i32,
        now_ms: i64,
        patience_ms: i64,
    ) -> bool {
        match self.0.get_mut(key).map(|session| &mut session.told) {
            Some(Told::Unknown) => true,
            Some(Told::Unconfirmed {
                epoch: told_in,
                waits_until_ms,
            }) if *told_in == epoch => now_ms < *waits_until_ms.get_or_insert(now_ms + patience_ms),
            _ => false,
        }
    }

    /// Whether the answer to a heartbeat of `epoch` has to tell the member's assignment: if that `is_new`, and then until
    /// the member `has_listed` it or comes with the epoch that was told with it. After a time-out, librdkafka repeats a
    /// heartbeat as it was, and would otherwise never learn what the lost answer said.
    pub(super) fn owes_assignment(
        &mut self,
        key: &(GroupId, MemberId),
        epoch: i32,
        is_new: bool,
        has_listed: bool,
    ) -> bool {
        let Some(session) = self.0.get_mut(key) else {
            return is_new;
        };
        let (told, is_owed) = match session.told {
            _ if is_new => (
                Told::Unconfirmed {
                    epoch,
                    waits_until_ms: None,
                },
                true,
            ),
            Told::Unconfirmed { epoch: told_in, .. } if told_in == epoch && !has_listed => {
                (session.told, true)
            }
            // Only once: a member does not acknowledge an assignment that it already has.
            Told::Unknown => (Told::Received, !has_listed),
            _ => (Told::Received, false),
        };
        session.told = told;
        is_owed
    }

    /// Forgets a member that is in no group any more.
    pub(in crate::state) fn end(&mut self, key: &(GroupId, MemberId), timers: &mut TimerQueue) {
        if let Some(timer_ms) = self.0.remove(key).and_then(|deadlines| deadlines.timer_ms) {
            timers.cancel(timer_ms, timer_key(key));
        }
        shrink(&mut self.0);
    }

    /// Lets a member's session run out now and cancels its timer. The caller then handles it as if the timer had fired.
    pub(super) fn expire(
        &mut self,
        key: &(GroupId, MemberId),
        now_ms: i64,
        timers: &mut TimerQueue,
    ) {
        if let Some(deadlines) = self.0.get_mut(key) {
            deadlines.session_ms = now_ms;
            if let Some(timer_ms) = deadlines.timer_ms.take() {
                timers.cancel(timer_ms, timer_key(key));
            }
        }
    }

    #[cfg(test)]
    pub(in crate::state) fn len(&self) -> usize {
        self.0.len()
    }
}
