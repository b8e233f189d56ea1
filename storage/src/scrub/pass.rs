//! When the next step of the scrub is due. A *pass* reads all logs of a directory once.
//!
//! The steps that are left are spread evenly over the time that is left, and each comes at the end of its share. So a pass
//! ends when its interval does, however its logs grow, and a directory with one step of data is read once, at that end.
//! The times are those of the wall clock, so that they hold across restarts.

use std::ops::Range;

use crate::types::TopicPartition;

/// What a step reads.
pub(super) const STEP_BYTES: u64 = 1 << 20;
/// A pass that is late, as after the node was down, goes at most so many times as fast as usual.
const MAX_HURRY: i64 = 4;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Pass {
    /// Also when the previous pass has ended.
    pub(super) began_ms: i64,
    pub(super) stepped_ms: i64,
    /// When the last pass has ended that left nothing out; before that, when the first began.
    pub(super) completed_ms: i64,
    /// Whether this pass has left out a part of a log, after an error.
    pub(super) has_skipped: bool,
    /// The log that is being read, with its offsets that are left. Logs are read in the order of their names. The end is
    /// fixed when the log's turn begins, since the log may grow faster than it is read.
    pub(super) log: Option<(TopicPartition, Range<i64>)>,
}

/// The size of a pass.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Work {
    pub(super) total_bytes: u64,
    pub(super) left_bytes: u64,
}

impl Pass {
    pub(super) fn first(now_ms: i64) -> Self {
        Self {
            began_ms: now_ms,
            stepped_ms: now_ms,
            completed_ms: now_ms,
            has_skipped: false,
            log: None,
        }
    }

    /// The pass that follows this one.
    pub(super) fn next(&self, now_ms: i64) -> Self {
        let mut next = Self::first(now_ms);
        if self.has_skipped {
            next.completed_ms = self.completed_ms;
        }
        next
    }

    /// Keeps a clock that was set back from postponing the pass.
    pub(super) fn limit_to(&mut self, now_ms: i64) {
        for ms in [
            &mut self.began_ms,
            &mut self.stepped_ms,
            &mut self.completed_ms,
        ] {
            *ms = now_ms.min(*ms);
        }
    }

    pub(super) fn due_ms(&self, interval_ms: i64, work: Work) -> i64 {
        let steps = |bytes: u64| bytes.div_ceil(STEP_BYTES).max(1) as i64;
        let left_ms = (self.began_ms.saturating_add(interval_ms)).saturating_sub(self.stepped_ms);
        let shortest_ms = interval_ms / steps(work.total_bytes) / MAX_HURRY;
        (self.stepped_ms).saturating_add(shortest_ms.max(left_ms / steps(work.left_bytes)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The times of the steps of a pass that began at 0, on a node that runs from `up_from_ms` on.
    fn steps(total_bytes: u64, up_from_ms: i64) -> Vec<i64> {
        let mut pass = Pass::first(0);
        let lefts = (1..=total_bytes).rev().step_by(STEP_BYTES as usize);
        Vec::from_iter(lefts.map(|left_bytes| {
            let work = Work {
                total_bytes,
                left_bytes,
            };
            pass.stepped_ms = pass.due_ms(1600, work).max(up_from_ms);
            pass.stepped_ms
        }))
    }

    #[test]
    fn the_steps_are_spread_over_the_interval_and_little_data_waits_for_its_end() {
        assert_eq!(steps(4 * STEP_BYTES, 0), [400, 800, 1200, 1600]);
        assert_eq!(steps(100, 0), [1600]);
    }

    #[test]
    fn lost_time_is_made_up_for_at_no_more_than_four_times_the_pace() {
        assert_eq!(steps(4 * STEP_BYTES, 1000), [1000, 1200, 1400, 1600]);
        assert_eq!(steps(4 * STEP_BYTES, 9000), [9000, 9100, 9200, 9300]);
    }

    #[test]
    fn a_clock_that_is_set_back_postpones_a_step_by_one_interval_at_most() {
        let mut pass = Pass::first(1_000_000);
        pass.limit_to(50);
        assert_eq!(pass.due_ms(1600, Work::default()), 1650);
        assert_eq!(pass.due_ms(i64::MAX, Work::default()), i64::MAX);
    }
}
