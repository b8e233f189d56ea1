//! The heartbeat interval, which is shortened while a group changes.
//!
//! Members learn of a change only through their own heartbeats, and moving a partition takes three heartbeats of two
//! members. In the worst case, a rebalance therefore takes two intervals. So the interval is short right after a
//! change and then grows back to the default. An interval that an operator has configured is never shortened.
//!
//! Kafka Streams logs every new interval. In a Streams group, the interval therefore stays short for one default
//! interval and then returns to the default in one step.

use highwater_config::settings::GroupTiming;

use crate::ids::GroupType;
use crate::state::change::Change;

/// The minimum interval. It must be well above a network round trip, because after one interval without a response
/// librdkafka abandons the heartbeat and the Java client busy-loops.
const SHORTEST_INTERVAL_MS: i64 = 500;
/// Raises the minimum interval of a large group, so that one group sends at most 250 heartbeats a second.
const INTERVAL_PER_MEMBER_MS: i64 = 4;
/// The interval is the time since the last change divided by this, which bounds how late a waiting member is updated.
const QUIET_TIME_DIVISOR: i64 = 4;

impl Change<'_> {
    pub(in crate::state) fn heartbeat_interval_ms(
        &self,
        timing: &GroupTiming,
        assignment_due_in_ms: Option<i64>,
    ) -> i32 {
        let quiet_ms = (self.group.changed_at_ms).map(|at_ms| self.now.monotonic_ms - at_ms);
        let quiet_ms = match self.group_type {
            GroupType::Streams if assignment_due_in_ms.is_some() => Some(0),
            GroupType::Streams => quiet_ms
                .filter(|quiet_ms| *quiet_ms < timing.heartbeat_interval_ms.into())
                .map(|_| 0),
            _ => quiet_ms,
        };
        let members = self.group.stored.members.len();
        heartbeat_interval_ms(timing, members, quiet_ms, assignment_due_in_ms)
    }
}

/// `quiet_ms` is the time since the group last changed, or `None` if the member need not hurry.
fn heartbeat_interval_ms(
    timing: &GroupTiming,
    members: usize,
    quiet_ms: Option<i64>,
    assignment_due_in_ms: Option<i64>,
) -> i32 {
    let longest_ms = timing.heartbeat_interval_ms;
    let Some(quiet_ms) = quiet_ms.filter(|_| !timing.is_heartbeat_interval_set) else {
        return longest_ms;
    };
    let shortest_ms = SHORTEST_INTERVAL_MS.max(members as i64 * INTERVAL_PER_MEMBER_MS);
    let wanted_ms = assignment_due_in_ms.unwrap_or(quiet_ms / QUIET_TIME_DIVISOR);
    wanted_ms.max(shortest_ms).min(longest_ms.into()) as i32
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEFAULT: GroupTiming = GroupTiming {
        session_timeout_ms: 45_000,
        heartbeat_interval_ms: 5_000,
        is_heartbeat_interval_set: false,
        assignment_interval_ms: 1_000,
    };

    #[test]
    fn the_interval_grows_back_to_the_default() {
        let told = [Some(0), Some(4_000), Some(20_000), Some(1 << 40), None]
            .map(|quiet_ms| heartbeat_interval_ms(&DEFAULT, 3, quiet_ms, None));
        assert_eq!(told, [500, 1_000, 5_000, 5_000, 5_000]);
    }

    #[test]
    fn members_come_back_when_the_next_assignment_is_due() {
        assert_eq!(heartbeat_interval_ms(&DEFAULT, 3, Some(0), Some(700)), 700);
    }

    #[test]
    fn large_groups_are_not_hurried() {
        assert_eq!(heartbeat_interval_ms(&DEFAULT, 500, Some(0), None), 2_000);
        assert_eq!(heartbeat_interval_ms(&DEFAULT, 2_000, Some(0), None), 5_000);
    }

    #[test]
    fn an_interval_that_was_set_is_told_as_it_is() {
        let set = GroupTiming {
            is_heartbeat_interval_set: true,
            ..DEFAULT
        };
        assert_eq!(heartbeat_interval_ms(&set, 3, Some(0), Some(700)), 5_000);
    }
}
