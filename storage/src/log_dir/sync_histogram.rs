//! Counts the syncs of a log directory by their time, for the metrics.

use std::time::Duration;

/// The upper bounds of the buckets. One more bucket has the rest.
const BOUNDS_US: [u64; 16] = [
    250, 500, 1000, 2500, 5000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000,
    2_500_000, 5_000_000, 10_000_000, 30_000_000,
];

/// The times of the syncs that have ended since the start.
#[derive(Debug, Clone, Copy, Default)]
pub struct SyncHistogram {
    counts: [u64; BOUNDS_US.len() + 1],
    total: Duration,
}

impl SyncHistogram {
    pub(super) fn add(&mut self, time: Duration) {
        let bucket = BOUNDS_US.partition_point(|us| Duration::from_micros(*us) < time);
        self.counts[bucket] += 1;
        self.total = self.total.saturating_add(time);
    }

    /// The sum of the times.
    pub fn total(&self) -> Duration {
        self.total
    }

    /// The upper bound of each bucket, which the last lacks, and the number of the syncs above the bound before.
    pub fn buckets(&self) -> impl Iterator<Item = (Option<Duration>, u64)> {
        let bounds = BOUNDS_US.map(Duration::from_micros).into_iter();
        bounds.map(Some).chain([None]).zip(self.counts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_includes_its_bound_and_the_last_has_none() {
        let mut histogram = SyncHistogram::default();
        for ms in [0, 100, 101, 250, 60_000] {
            histogram.add(Duration::from_millis(ms));
        }
        let used = histogram.buckets().filter(|(_, count)| *count > 0);
        let used =
            Vec::from_iter(used.map(|(bound, count)| (bound.map(|it| it.as_micros()), count)));
        assert_eq!(
            used,
            [
                (Some(250), 1),
                (Some(100_000), 1),
                (Some(250_000), 2),
                (None, 1)
            ]
        );
        assert_eq!(histogram.total(), Duration::from_millis(60_451));
    }
}
