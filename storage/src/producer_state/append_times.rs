//! When the batches of a log were appended, by the broker's clock. Their own timestamps are the clients', and may be
//! months old.

use std::collections::VecDeque;

/// So many points in time are kept for one `producer.id.expiration.ms`.
const POINTS: i64 = 16;

/// Pairs of a time and an offset: the batches below that offset were appended by then.
#[derive(Debug, Default)]
pub(crate) struct AppendTimes {
    earlier: VecDeque<(i64, i64)>,
    latest: (i64, i64),
}

impl AppendTimes {
    /// Notes that the log was last written to at `now_ms`, which took it from `first_offset` to `end_offset`.
    pub(crate) fn on_append(&mut self, first_offset: i64, end_offset: i64, now_ms: i64) {
        if first_offset < self.latest.1 {
            for (_, offset) in &mut self.earlier {
                *offset = first_offset.min(*offset);
            }
        }
        self.latest = (now_ms, end_offset);
    }

    /// An offset below which all batches were appended at least `age_ms` before `now_ms`. Each call keeps what later
    /// ones need, so the answers are as exact as the calls are frequent.
    pub(crate) fn older_than(&mut self, age_ms: i64, now_ms: i64) -> i64 {
        let is_old = |(time_ms, _): &(i64, i64)| now_ms.saturating_sub(*time_ms) >= age_ms;
        if is_old(&self.latest) {
            self.earlier.clear();
        }
        let is_near =
            |(time_ms, _): &(i64, i64)| self.latest.0.saturating_sub(*time_ms) <= age_ms / POINTS;
        if !self.earlier.back().is_some_and(is_near) {
            self.earlier.push_back(self.latest);
        }
        while self.earlier.get(1).is_some_and(is_old) {
            self.earlier.pop_front();
        }
        let oldest = self.earlier.front().filter(|oldest| is_old(oldest));
        oldest.map_or(0, |(_, offset)| *offset)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_grow_old_by_the_clock_in_a_log_that_is_always_written_to() {
        let mut times = AppendTimes::default();
        for now_ms in 0..1000 {
            times.on_append(now_ms, now_ms + 1, now_ms);
            let old = times.older_than(160, now_ms);
            assert!(((now_ms - 170).max(0)..=(now_ms - 159).max(0)).contains(&old));
            assert!(times.earlier.len() <= 17);
        }
        times.on_append(5, 6, 1000);
        assert_eq!(times.older_than(160, 1000), 5, "after a truncation");
        assert_eq!(times.older_than(160, 1160), 6);
    }
}
