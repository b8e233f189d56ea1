//! The age of the active segment.

use crate::log_config::LogConfig;
use crate::segment::Segment;

/// How old the active segment is.
#[derive(Debug, Clone, Copy)]
pub(super) struct RollClock {
    pub(super) created_ms: i64,
    /// The first batch's timestamp: unknown, none, or known.
    pub(super) first_timestamp: Option<Option<i64>>,
    /// Taken off `segment.ms`, as a share of the largest jitter in 1/65536.
    pub(super) jitter: u16,
}

impl RollClock {
    /// Of a segment made now.
    pub(super) fn new(now_ms: i64) -> Self {
        Self {
            created_ms: now_ms,
            first_timestamp: Some(None),
            jitter: highwater_host::random::u32() as u16,
        }
    }

    /// Of a segment that was there before this process.
    pub(super) fn of_old_segment(now_ms: i64) -> Self {
        Self {
            first_timestamp: None,
            ..Self::new(now_ms)
        }
    }

    /// Takes note of the first batch's timestamp.
    pub(super) fn on_batch(&mut self, timestamp: i64) {
        if self.first_timestamp == Some(None) {
            self.first_timestamp = Some(Some(timestamp));
        }
    }

    /// What is taken off `segment.ms` for this segment.
    pub(super) fn jitter_ms(&self, config: &LogConfig) -> i64 {
        let share = i128::from(config.max_jitter_ms()) * i128::from(self.jitter);
        (share >> 16) as i64
    }

    /// How long the segment has been filled: by the records' clock if they have one, else by the broker's.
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
