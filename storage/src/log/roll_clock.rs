//! The age of the active segment.

use crate::log_config::LogConfig;
use crate::segment::Segment;

/// Measures the age of the active segment for `segment.ms`.
#[derive(Debug, Clone, Copy)]
pub(super) struct RollClock {
    pub(super) created_ms: i64,
    /// The first batch's timestamp. `None` if it has not been read from the segment yet, `Some(None)` if the segment is
    /// empty.
    pub(super) first_timestamp: Option<Option<i64>>,
    /// Taken off `segment.ms`, as a share of the largest jitter in 1/65536.
    pub(super) jitter: u16,
}

impl RollClock {
    /// The clock that measures the age of a segment created at `now_ms` against `segment.ms`, with a random jitter.
    pub(super) fn new(now_ms: i64) -> Self {
        Self {
            created_ms: now_ms,
            first_timestamp: Some(None),
            jitter: highwater_host::random::u32() as u16,
        }
    }

    /// The clock that measures the age of an existing active segment against `segment.ms`. The segment's first
    /// timestamp is read when it is needed.
    pub(super) fn of_old_segment(now_ms: i64) -> Self {
        Self {
            first_timestamp: None,
            ..Self::new(now_ms)
        }
    }

    /// Takes the timestamp of an appended batch, and keeps it if the batch is the segment's first.
    pub(super) fn on_batch(&mut self, timestamp: i64) {
        if self.first_timestamp == Some(None) {
            self.first_timestamp = Some(Some(timestamp));
        }
    }

    /// This segment's random share of `segment.jitter.ms`, which is taken off `segment.ms` so that logs do not all roll
    /// at once.
    pub(super) fn jitter_ms(&self, config: &LogConfig) -> i64 {
        let share = i128::from(config.max_jitter_ms()) * i128::from(self.jitter);
        (share >> 16) as i64
    }

    /// The age of the active segment when a batch with `timestamp` arrives: the time since the first batch's timestamp,
    /// or by the broker's clock if that batch has none.
    pub(super) fn waited_ms(&mut self, active: &Segment, timestamp: i64, now_ms: i64) -> i64 {
        let first = *self.first_timestamp.get_or_insert_with(|| {
            let found = active.find(active.base_offset(), active.size());
            found.ok().flatten().map(|found| found.header.max_timestamp)
        });
        match first {
            Some(first) if first >= 0 => timestamp.saturating_sub(first),
            _ => now_ms.saturating_sub(self.created_ms),
        }
    }
}
