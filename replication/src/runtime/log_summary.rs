//! A real log, as the rules see it.

use std::sync::Arc;

use highwater_storage::log::{Defects, OutdatedLog, Removals};
use highwater_storage::{LeaderEpoch, Log};

use crate::state::leadership::LogOffsets;
use crate::state::log_summary::LogSummary;
use crate::state::truncation::FollowerLog;

impl FollowerLog for Log {
    fn offsets(&self) -> LogOffsets {
        LogOffsets {
            log_start_offset: self.log_start_offset(),
            high_watermark: self.high_watermark(),
            log_end_offset: self.log_end_offset(),
        }
    }

    fn latest_epoch(&self) -> Option<LeaderEpoch> {
        Log::latest_epoch(self)
    }

    fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, i64)> {
        Log::end_offset_for_epoch(self, epoch)
    }
}

#[warn(clippy::missing_trait_methods)]
impl LogSummary for Log {
    fn epoch_for_offset(&self, offset: i64) -> Option<LeaderEpoch> {
        Log::epoch_for_offset(self, offset)
    }

    fn last_deleted_epoch(&self) -> Option<LeaderEpoch> {
        Log::last_deleted_epoch(self)
    }

    fn size_in_bytes(&self) -> u64 {
        Log::size_in_bytes(self)
    }

    fn defects(&self) -> Defects {
        Log::defects(self)
    }

    fn removals(&self) -> Removals {
        Log::removals(self)
    }

    fn cleaner_offset(&self) -> i64 {
        Log::cleaner_offset(self)
    }

    fn whole_from(&self) -> i64 {
        Log::whole_from(self)
    }

    fn first_undecided_offset(&self) -> Option<i64> {
        Log::first_undecided_offset(self)
    }

    fn outdated_log(&self) -> Option<Arc<OutdatedLog>> {
        Log::outdated_log(self)
    }

    fn has_outdated_files(&self) -> bool {
        Log::has_outdated_files(self)
    }
}
