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

use super::leadership::LogOffsets;
use super::truncation::FollowerLog;

/// A view of a log that ends at the log's first hole. The follower's rules see the log through it.
#[derive(Debug)]
pub(crate) struct UpToHole<'a, L> {
    pub(crate) log: &'a L,
    /// Where the hole begins, and the epoch of the record before it.
    pub(crate) hole: Option<(i64, Option<LeaderEpoch>)>,
}

impl<L: FollowerLog> FollowerLog for UpToHole<'_, L> {
    fn offsets(&self) -> LogOffsets {
        let all = self.log.offsets();
        let end = self.hole.map_or(i64::MAX, |(start, _)| start);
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
        let Some((start, last_epoch)) = self.hole else {
            return self.log.end_offset_for_epoch(epoch);
        };
        let (epoch, end_offset) = self.log.end_offset_for_epoch(epoch.min(last_epoch?))?;
        Some((epoch, end_offset.min(start)))
    }
}

/// What a follower does with the leader's answer to a fetch at the start of a hole.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum HoleStep {
    /// Set aside what follows the hole, and copy from there on.
    Cut,
    /// The leader lacks these records too: keep the log, and follow from behind the hole.
    Accept,
    /// The answer does not show whether the leader has the records, as when the follower is
    /// throttled.
    FetchAgain,
}

/// Decides what a follower does about a `hole` in its log (offsets lost on disk), given the
/// leader's answer to a fetch at the start of the hole: accept the hole if the leader has it too,
/// fetch again if the answer does not tell, or else cut the log there and copy the rest.
/// `first_offset` is where the first batch of the answer begins, if it has one.
pub(crate) fn hole_step(
    hole: &Range<i64>,
    first_offset: Option<i64>,
    leader_high_watermark: i64,
) -> HoleStep {
    match first_offset {
        Some(offset) if offset >= hole.end => HoleStep::Accept,
        None if leader_high_watermark > hole.start => HoleStep::FetchAgain,
        // Either the leader has some of the missing records, or it may have nothing from here on,
        // and then takes this replica for in sync.
        Some(_) | None => HoleStep::Cut,
    }
}

/// The log end offset that a replica reports for an election when its log has a hole (offsets lost
/// on disk) from `hole_start` on.
///
/// The value loses against every whole log that reaches this replica's `high_watermark`. It wins
/// against a shorter log, whose election would truncate the committed records behind the hole. The
/// shorter replica then copies those, and ends up with all records.
pub(crate) fn end_offset_in_election(hole_start: i64, high_watermark: i64) -> i64 {
    hole_start.max(high_watermark - 1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::epochs::Epochs;
    use crate::state::follower::FollowerState;
    use crate::state::truncation::{EpochEnd, truncation};

    #[test]
    fn a_log_is_cut_unless_the_leader_has_the_same_hole() {
        for (first_offset, high_watermark, step) in [
            (Some(10), 30, HoleStep::Cut),
            (Some(19), 30, HoleStep::Cut),
            (Some(20), 30, HoleStep::Accept),
            (None, 10, HoleStep::Cut),
            (None, 11, HoleStep::FetchAgain),
        ] {
            assert_eq!(hole_step(&(10..20), first_offset, high_watermark), step);
        }
    }

    #[test]
    fn a_follower_goes_by_what_precedes_the_hole() {
        let log = UpToHole {
            log: &Epochs(vec![(1, 0), (2, 5), (4, 15)], 25, 30),
            hole: Some((10, Some(LeaderEpoch(2)))),
        };
        let (state, cut) = FollowerState::on_become_follower(LeaderEpoch(5), &log);
        let position = state.position();
        assert_eq!(
            (position.fetch_offset, position.last_fetched_epoch, cut),
            (10, Some(LeaderEpoch(2)), None)
        );
        let leader = EpochEnd {
            epoch: LeaderEpoch(2),
            end_offset: 7,
        };
        assert_eq!(truncation(Some(leader), &log).offset, 7);
    }
}
