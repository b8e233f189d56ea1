//! What counters have gained lately, for the metrics that Kafka gives as rates, averages and quantiles.
//!
//! No timer samples the counters. A scrape keeps their values if the last that were kept are [`SAMPLE_MS`] old, and
//! compares with the ones before. So "lately" is the last 30 to 60 seconds, as in Kafka, however many scrape and however
//! often. For rarer scrapes it is the time since the one before, and at first the time since the start.

use std::collections::HashMap;

const SAMPLE_MS: i64 = 30_000;

/// Counters by name, at a time in ms since the node's start. One that is missing was 0.
#[derive(Default)]
struct Sample {
    at_ms: i64,
    counters: HashMap<String, u64>,
}

/// The last two samples.
#[derive(Default)]
pub(super) struct History {
    older: Sample,
    newer: Sample,
}

impl History {
    /// Begins a scrape at `now_ms` since the node's start.
    pub(super) fn until(&mut self, now_ms: i64) -> Recent<'_> {
        let is_kept = now_ms - self.newer.at_ms >= SAMPLE_MS;
        if is_kept {
            self.older = std::mem::take(&mut self.newer);
            self.newer.at_ms = now_ms;
        }
        Recent {
            seconds: (now_ms - self.older.at_ms).max(1) as f64 / 1_000.0,
            history: self,
            is_kept,
        }
    }
}

/// The time from the older sample to a scrape.
pub(super) struct Recent<'a> {
    history: &'a mut History,
    seconds: f64,
    /// Whether this scrape's values become the newer sample.
    is_kept: bool,
}

impl Recent<'_> {
    /// What the counter of this name has gained, which is at `count` now.
    pub(super) fn gain(&mut self, name: &str, count: u64) -> u64 {
        if self.is_kept {
            self.history.newer.counters.insert(name.to_owned(), count);
        }
        count.saturating_sub(self.history.older.counters.get(name).copied().unwrap_or(0))
    }

    /// The [gain](Self::gain) a second.
    pub(super) fn rate(&mut self, name: &str, count: u64) -> f64 {
        self.gain(name, count) as f64 / self.seconds
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_covers_one_to_two_samples_however_often_it_is_read() {
        let mut history = History::default();
        // Ten a second for 40 seconds, then nothing.
        let mut rate_at = |second: u64| {
            history
                .until(second as i64 * 1_000)
                .rate("count", 10 * second.min(40))
        };
        let rates = Vec::from_iter((0..=90).map(&mut rate_at));
        assert_eq!(
            [rates[0], rates[1], rates[40], rates[50]],
            [0.0, 10.0, 10.0, 8.0]
        );
        assert_eq!([rates[70], rates[80], rates[90]], [2.5, 2.0, 0.0]);
        assert_eq!(history.until(390_000).rate("count", 1_000), 2.0);
    }
}
