//! The deadlines of one shard, in order.

use std::collections::BTreeSet;

pub use highwater_coordinator::Now;

use crate::ids::{GroupId, MemberId};

/// When the join phase ends.
#[derive(Clone, Copy, Debug)]
pub(super) struct JoinTimer {
    pub(super) deadline_ms: i64,
    /// Set in the first rebalance of an empty group, which is extended while new members keep joining.
    pub(super) initial: Option<InitialDelay>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct InitialDelay {
    /// The delay that ends at the deadline.
    pub(super) delay_ms: i64,
    /// How much longer the group may wait after that.
    pub(super) remaining_ms: i64,
}

/// When to check a session that ends at `deadline_ms`. Heartbeats usually move that deadline, so the timers of many
/// members fire early and together, in one wake-up. Only a member that stays silent gets a timer at its deadline.
pub(super) fn on_grid_before(deadline_ms: i64, now_ms: i64) -> i64 {
    const GRID_MS: i64 = 8192;
    let early_ms = deadline_ms - deadline_ms.rem_euclid(GRID_MS);
    if early_ms > now_ms {
        early_ms
    } else {
        deadline_ms
    }
}

/// Identifies a timer by the event that it fires.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TimerKey {
    /// A member, or a member id that was handed out and not used yet, was silent for its session timeout.
    Heartbeat { group: GroupId, member: MemberId },
    /// The join phase of a rebalance ends.
    Join { group: GroupId },
    /// The deadline for members to send SyncGroup has passed.
    Sync { group: GroupId },
    /// Offsets are checked for expiry.
    ExpireOffsets,
    /// A member of a consumer, a share or a Streams group may have missed a deadline.
    ConsumerMember { group: GroupId, member: MemberId },
}

/// Deadlines on the monotonic clock. A timer's owner remembers the deadline in order to cancel it, so a member that
/// leaves has no timer left in the queue.
#[derive(Debug, Default)]
pub(super) struct TimerQueue {
    entries: BTreeSet<(i64, TimerKey)>,
    /// The timers that the current pass has not fired yet.
    due: BTreeSet<(i64, TimerKey)>,
}

impl TimerQueue {
    pub(super) fn schedule(&mut self, deadline_ms: i64, key: TimerKey) {
        self.entries.insert((deadline_ms, key));
    }

    pub(super) fn cancel(&mut self, deadline_ms: i64, key: TimerKey) {
        let entry = (deadline_ms, key);
        self.entries.remove(&entry);
        self.due.remove(&entry);
    }

    pub(super) fn next_deadline_ms(&self) -> Option<i64> {
        self.entries.first().map(|(deadline_ms, _)| *deadline_ms)
    }

    /// Sets aside what is due. A timer that is set from now on belongs to a later pass, so every pass ends.
    pub(super) fn begin_pass(&mut self, now_ms: i64) {
        while self.next_deadline_ms().is_some_and(|at_ms| at_ms <= now_ms) {
            self.due.extend(self.entries.pop_first());
        }
    }

    /// The next timer of this pass.
    pub(super) fn pop_due(&mut self) -> Option<TimerKey> {
        self.due.pop_first().map(|(_, key)| key)
    }

    #[cfg(test)]
    pub(super) fn contains(&self, deadline_ms: i64, key: TimerKey) -> bool {
        self.entries.contains(&(deadline_ms, key))
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_fires_neither_what_it_sets_nor_what_it_cancels() {
        let join = |group: &str| TimerKey::Join {
            group: group.into(),
        };
        let mut timers = TimerQueue::default();
        timers.schedule(5, join("a"));
        timers.schedule(5, join("b"));
        timers.begin_pass(5);
        assert_eq!(timers.pop_due(), Some(join("a")));
        timers.schedule(5, join("a"));
        timers.cancel(5, join("b"));
        assert_eq!(
            (timers.pop_due(), timers.next_deadline_ms()),
            (None, Some(5))
        );
    }
}
