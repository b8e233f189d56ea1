//! Which batches were appended so recently that a read from memory need not check them again.

use std::sync::atomic::AtomicI64;
use std::sync::atomic::Ordering::{Acquire, Release};

/// For how long a batch counts as fresh at most. It does so for at least half as long.
pub(crate) const FRESH_MS: i64 = 10_000;

/// The beginnings of the two latest periods of appends. Changed under the log's writer lock.
#[derive(Debug, Default)]
pub(super) struct Freshness([Period; 2]);

/// Every batch from `offset` on was appended at `began_ms` or later.
#[derive(Debug)]
struct Period {
    offset: AtomicI64,
    began_ms: AtomicI64,
}

impl Default for Period {
    fn default() -> Self {
        Self {
            offset: AtomicI64::new(i64::MAX),
            began_ms: AtomicI64::new(i64::MIN),
        }
    }
}

impl Period {
    fn is_younger_than(&self, age_ms: i64, now_ms: i64) -> bool {
        (0..age_ms).contains(&now_ms.saturating_sub(self.began_ms.load(Acquire)))
    }
}

impl Freshness {
    /// Notes that batches are about to be appended at `offset`.
    pub(super) fn on_append(&self, offset: i64, now_ms: i64) {
        let [first, second] = &self.0;
        // The time of an append is read before the lock is taken, so it may be a little earlier than that of the last.
        let is_current = |period: &Period| {
            period.began_ms.load(Acquire).abs_diff(now_ms) < FRESH_MS.unsigned_abs() / 2
        };
        if !is_current(first) && !is_current(second) {
            let is_first_free = !first.is_younger_than(FRESH_MS, now_ms)
                || first.began_ms.load(Acquire) < second.began_ms.load(Acquire);
            let older = if is_first_free { first } else { second };
            // In this order, no reader pairs the new time with the old offset.
            older.offset.store(offset, Release);
            older.began_ms.store(now_ms, Release);
        }
    }

    pub(super) fn covers(&self, offset: i64, now_ms: i64) -> bool {
        let mut periods = self.0.iter();
        periods.any(|it| it.is_younger_than(FRESH_MS, now_ms) && it.offset.load(Acquire) <= offset)
    }

    /// Lets no present batch count as fresh, since some may come from the disk now. Needs no lock.
    pub(super) fn end(&self) {
        for period in &self.0 {
            period.began_ms.store(i64::MIN, Release);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_is_fresh_for_five_to_ten_seconds() {
        let freshness = Freshness::default();
        assert!(!freshness.covers(0, 0));
        for second in 0..60 {
            freshness.on_append(second, second * 1000);
            assert!(freshness.covers((second - 5).max(0), second * 1000));
            assert!(!freshness.covers(second - 10, second * 1000));
        }
        assert!(!freshness.covers(59, 0), "the clock was set back");
        freshness.end();
        assert!(!freshness.covers(59, 59_000));
    }
}
