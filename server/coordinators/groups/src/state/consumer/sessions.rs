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
    /// It was first in the answer to a heartbeat of this epoch at this time, and that answer may have been lost.
    Unconfirmed {
        epoch: i32,
        at_ms: i64,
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

    /// When the member was told an assignment that its heartbeat of `epoch` does not show it to have.
    pub(super) fn unconfirmed_since_ms(
        &self,
        key: &(GroupId, MemberId),
        epoch: i32,
    ) -> Option<i64> {
        match self.0.get(key)?.told {
            Told::Unconfirmed { epoch: told, at_ms } if told == epoch => Some(at_ms),
            _ => None,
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
        now_ms: i64,
    ) -> bool {
        let owed_since_ms = if is_new {
            Some(now_ms)
        } else {
            (self.unconfirmed_since_ms(key, epoch)).filter(|_| !has_listed)
        };
        let Some(session) = self.0.get_mut(key) else {
            return is_new;
        };
        // Only once: a member does not acknowledge an assignment that it already has.
        let may_lack_it = session.told == Told::Unknown && !has_listed;
        session.told =
            owed_since_ms.map_or(Told::Received, |at_ms| Told::Unconfirmed { epoch, at_ms });
        owed_since_ms.is_some() || may_lack_it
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
