//! How an offset has moved lately, in bounded memory: a group's commit, or the end of a log.

use serde::{Deserialize, Serialize};

/// Of the moves within one such period, only the last is kept.
pub const PERIOD_MS: i64 = 5000;
/// The latest samples, between which none is ever left out.
pub const DENSE: usize = 8;
/// One sample is kept of the time before this.
const HORIZON_MS: i64 = 60 * 60_000;

/// In a report, where the latest comes first, it is a pair of numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "(i64, u64)", into = "(i64, u64)")]
pub struct Sample {
    pub offset: i64,
    pub age_ms: u64,
}

impl From<(i64, u64)> for Sample {
    fn from((offset, age_ms): (i64, u64)) -> Self {
        Self { offset, age_ms }
    }
}

impl From<Sample> for (i64, u64) {
    fn from(sample: Sample) -> Self {
        (sample.offset, sample.age_ms)
    }
}

/// At most `N` offsets with their times, oldest first. Beyond the [`DENSE`] ones, gaps grow with the age.
#[derive(Debug, Default)]
pub struct Samples<const N: usize>(Vec<(i64, i64)>);

impl<const N: usize> Samples<N> {
    pub fn latest_offset(&self) -> Option<i64> {
        self.0.last().map(|(offset, _)| *offset)
    }

    /// An offset or a clock that goes back begins a new series.
    pub fn record(&mut self, offset: i64, now_ms: i64) {
        match self.0[..] {
            [.., (last, at_ms)] if offset < last || now_ms < at_ms => self.0.clear(),
            [.., _, (_, at_ms)] if at_ms / PERIOD_MS == now_ms / PERIOD_MS => {
                self.0.pop();
            }
            _ if self.0.len() == N => {
                self.0.remove(self.least_needed(now_ms));
            }
            _ => {}
        }
        self.0.push((offset, now_ms));
    }

    /// The index of the sample that leaves the smallest gap for its age.
    fn least_needed(&self, now_ms: i64) -> usize {
        let age_ms = |index: usize| now_ms.saturating_sub(self.0[index].1).max(1);
        if age_ms(1) > HORIZON_MS {
            return 0;
        }
        let gap = |index: &usize| age_ms(index - 1).saturating_mul(100) / age_ms(index + 1);
        (1..=N - DENSE).min_by_key(gap).unwrap_or(0)
    }

    /// The latest first.
    pub fn report(&self, now_ms: i64) -> impl Iterator<Item = Sample> {
        self.0.iter().rev().map(move |&(offset, at_ms)| Sample {
            offset,
            age_ms: u64::try_from(now_ms.saturating_sub(at_ms)).unwrap_or(0),
        })
    }

    pub fn heap_bytes(&self) -> usize {
        self.0.capacity() * size_of::<(i64, i64)>()
    }
}
