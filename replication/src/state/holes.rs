//! The rules for a replica whose log has a hole: a range of offsets that was lost on disk, with
//! intact records behind it.
//!
//! Such a replica follows as if its log ended at the hole, so the leader does not take it for in
//! sync. It truncates there only when the leader turns out to have some of the missing records.
//! Otherwise it keeps all that it has, which may be the last copy.
//!
//! # Example
//!
//! A follower has offsets 0 to 99 and 200 to 299, so it fetches at 100. If the answer begins at
//! 100, it sets 200 to 299 aside and copies everything from 100 on. If the answer begins at 200,
//! the leader has the same hole: the follower accepts the hole and next fetches at 300.

use std::ops::Range;

use highwater_storage::LeaderEpoch;
use highwater_storage::log::Defects;

use super::follower::LeaderOffsets;
use super::leadership::LogOffsets;
use super::log_summary::LogSummary;
use super::steps::{FollowerStep, LogChange};
use super::truncation::FollowerLog;

/// A view of a log that ends at the log's first hole. The follower's rules see the log through it.
#[derive(Debug)]
pub(crate) struct UpToHole<'a, L> {
    log: &'a L,
    /// The hole, and the epoch of the record before it.
    hole: Option<(Range<i64>, Option<LeaderEpoch>)>,
}

impl<'a, L: LogSummary> UpToHole<'a, L> {
    pub(crate) fn new(log: &'a L, defects: &Defects) -> Self {
        let hole = defects.first_hole().map(|hole| {
            let epoch = log.epoch_for_offset(hole.start - 1);
            (hole, epoch)
        });
        Self { log, hole }
    }

    pub(crate) fn hole(&self) -> Option<Range<i64>> {
        self.hole.as_ref().map(|(hole, _)| hole.clone())
    }
}

impl<L: FollowerLog> FollowerLog for UpToHole<'_, L> {
    fn offsets(&self) -> LogOffsets {
        let all = self.log.offsets();
        let end = (self.hole.as_ref()).map_or(i64::MAX, |(hole, _)| hole.start);
        LogOffsets {
            log_start_offset: all.log_start_offset.min(end),
            high_watermark: all.high_watermark.min(end),
            log_end_offset: all.log_end_offset.min(end),
        }
    }

    fn latest_epoch(&self) -> Option<LeaderEpoch> {
        match self.hole {
            Some((_, epoch)) => epoch,
            None => self.log.latest_epoch(),
        }
    }

    fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, i64)> {
        let Some((Range { start, .. }, last_epoch)) = self.hole else {
            return self.log.end_offset_for_epoch(epoch);
        };
        let (epoch, end_offset) = self.log.end_offset_for_epoch(epoch.min(last_epoch?))?;
        Some((epoch, end_offset.min(start)))
    }
}

/// Decides about the answer to a fetch at the start of `hole`, in a log that starts at `log_start_offset`.
/// `first_offset` is where the first batch of the answer begins, if it has one. Its records are not appended.
pub(crate) fn step_at_hole(
    hole: &Range<i64>,
    log_start_offset: i64,
    first_offset: Option<i64>,
    leader: LeaderOffsets,
) -> FollowerStep {
    let change = match first_offset {
        Some(offset) if offset >= hole.end => LogChange::AcceptHole(hole.clone()),
        // The answer does not show whether the leader has the records, as when the follower is throttled, or has
        // said that it cannot append. Unlike a back-off, this step withdraws that.
        None if leader.high_watermark > hole.start => return FollowerStep::Reposition(Vec::new()),
        // A log that has lost its first segments does not know for certain where it began.
        _ if hole.start <= log_start_offset => {
            LogChange::CutAtHole(hole.start.min(leader.log_start_offset))
        }
        // Either the leader has some of the missing records, or it may have nothing from here on,
        // and then takes this replica for in sync.
        _ => LogChange::CutAtHole(hole.start),
    };
    FollowerStep::Reposition(vec![change])
}
