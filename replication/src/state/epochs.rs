//! Stand-ins for a log, for tests of the rules.

use std::ops::Range;
use std::sync::Arc;

use highwater_storage::LeaderEpoch;
use highwater_storage::log::{Defects, Hole, OutdatedLog};

use super::leadership::LogOffsets;
use super::log_summary::LogSummary;
use super::truncation::FollowerLog;

/// A log that begins at 0: where each epoch begins, its high watermark, and its end.
pub(super) struct Epochs(pub(super) Vec<(i32, i64)>, pub(super) i64, pub(super) i64);

impl FollowerLog for Epochs {
    fn offsets(&self) -> LogOffsets {
        LogOffsets {
            log_start_offset: 0,
            high_watermark: self.1,
            log_end_offset: self.2,
        }
    }

    fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.0.last().map(|(epoch, _)| LeaderEpoch(*epoch))
    }

    fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, i64)> {
        if self.latest_epoch()? == epoch {
            return Some((epoch, self.2));
        }
        let later = self.0.iter().position(|(known, _)| *known > epoch.0)?;
        let previous = later.checked_sub(1).map(|at| LeaderEpoch(self.0[at].0));
        Some((previous.unwrap_or(epoch), self.0[later].1))
    }
}

impl LogSummary for Epochs {
    fn epoch_for_offset(&self, offset: i64) -> Option<LeaderEpoch> {
        let entry = self.0.iter().rfind(|(_, start)| *start <= offset);
        entry.map(|(epoch, _)| LeaderEpoch(*epoch))
    }
}

/// A log that may lack something.
pub(super) struct Lacking {
    pub(super) epochs: Epochs,
    pub(super) defects: Defects,
    pub(super) cleaner_offset: i64,
    pub(super) outdated: Option<Arc<OutdatedLog>>,
}

impl Lacking {
    /// A sound log: epoch 2 from offset 0, and epoch 4 from 10 to 19. Its high watermark is 12.
    pub(super) fn nothing() -> Self {
        Self {
            epochs: Epochs(vec![(2, 0), (4, 10)], 12, 20),
            defects: Defects::default(),
            cleaner_offset: 0,
            outdated: None,
        }
    }

    pub(super) fn hole(offsets: Range<i64>) -> Self {
        let mut log = Self::nothing();
        log.defects.holes.push(Hole {
            offsets,
            is_empty: true,
            ..Hole::default()
        });
        log
    }

    /// An unfinished copy, beside an outdated log of epoch 3 that ends at `end_offset`.
    pub(super) fn copying(end_offset: i64) -> Self {
        let mut old = OutdatedLog::default();
        (old.end_offset, old.replacement_offset) = (end_offset, end_offset);
        old.epochs.push((LeaderEpoch(3), 0));
        Self {
            outdated: Some(Arc::new(old)),
            ..Self::nothing()
        }
    }
}

impl FollowerLog for Lacking {
    fn offsets(&self) -> LogOffsets {
        self.epochs.offsets()
    }

    fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.epochs.latest_epoch()
    }

    fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, i64)> {
        self.epochs.end_offset_for_epoch(epoch)
    }
}

impl LogSummary for Lacking {
    fn epoch_for_offset(&self, offset: i64) -> Option<LeaderEpoch> {
        self.epochs.epoch_for_offset(offset)
    }

    fn size_in_bytes(&self) -> u64 {
        100
    }

    fn defects(&self) -> Defects {
        self.defects.clone()
    }

    fn cleaner_offset(&self) -> i64 {
        self.cleaner_offset
    }

    fn outdated_log(&self) -> Option<Arc<OutdatedLog>> {
        self.outdated.clone()
    }
}
