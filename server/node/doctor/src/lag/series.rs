//! Reads the samples of an offset.

use highwater_diagnosis::groups::Commit;
use highwater_diagnosis::samples::Sample;
use highwater_diagnosis::traffic::LogRange;

/// The latest first.
#[derive(Default)]
pub(super) struct Series(pub(super) Vec<Sample>);

impl Series {
    pub(super) fn of_commit(commit: &Commit) -> Self {
        let latest = Sample {
            offset: commit.offset,
            age_ms: commit.unchanged_ms,
        };
        Self([&[latest], &commit.earlier[..]].concat())
    }

    pub(super) fn of_end(log: &LogRange) -> Self {
        let latest = Sample {
            offset: log.stable_end,
            age_ms: 0,
        };
        Self([&[latest], &log.ends[..]].concat())
    }

    /// For at least how long it has been beyond `offset`.
    pub(super) fn least_beyond_ms(&self, offset: i64) -> u64 {
        let beyond = self.0.iter().take_while(|sample| sample.offset > offset);
        beyond.last().map_or(0, |sample| sample.age_ms)
    }

    /// For at most how long.
    pub(super) fn most_beyond_ms(&self, offset: i64) -> u64 {
        let before = self.0.iter().find(|sample| sample.offset <= offset);
        before.map_or(u64::MAX, |sample| sample.age_ms)
    }

    pub(super) fn reaches_back(&self, age_ms: u64) -> bool {
        self.0.last().is_some_and(|oldest| oldest.age_ms >= age_ms)
    }

    /// By how much it rose in the `span_ms` that ended `age_ms` ago, if it rose evenly between samples.
    pub(super) fn rise(&self, age_ms: u64, span_ms: u64) -> f64 {
        let parts = self.0.windows(2).map(|pair| {
            let (newer, older) = (pair[0], pair[1]);
            let shared_ms = older
                .age_ms
                .min(age_ms.saturating_add(span_ms))
                .saturating_sub(newer.age_ms.max(age_ms));
            let gap_ms = older.age_ms.abs_diff(newer.age_ms).max(1);
            newer.offset.saturating_sub(older.offset) as f64 * shared_ms as f64 / gap_ms as f64
        });
        parts.sum()
    }
}
