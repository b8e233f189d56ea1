//! The leader's check that a follower's log is a prefix of its own.
//!
//! From version 12 on, a Fetch request names the epoch of the follower's last record (KIP-595). The
//! leader looks up where that epoch ends in its own log. If the follower has more of the epoch than
//! the leader, or the leader does not have the epoch, the logs have diverged, and the follower has
//! to [truncate](super::truncation).
//!
//! # Example
//!
//! The leader has epoch 3 at offsets 0 to 79, and epoch 5 at 80 to 119.
//!
//! | fetch offset | last fetched epoch | verdict |
//! |---|---|---|
//! | 70 | 3 | prefix |
//! | 90 | 3 | diverging: epoch 3 ends at 80 |
//! | 75 | 4 | diverging: there is no epoch 4, and epoch 3 ends at 80 |
//! | 90 | 6 | out of range: the leader knows nothing of epoch 6 |

use highwater_storage::LeaderEpoch;

use super::truncation::{EpochEnd, FollowerLog};

/// The leader's verdict on the position of a fetch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PositionVerdict {
    /// The follower's log is a prefix of the leader's: records from the position on follow it.
    Prefix,
    /// The logs have diverged. The leader answers at once, with this epoch end and no records, and
    /// does not count the fetch as an acknowledgement (KAFKA-13141).
    Diverging(EpochEnd),
    /// OFFSET_OUT_OF_RANGE: the leader's log has no such offset, or knows nothing of the epoch.
    OutOfRange,
}

/// Checks that the log of a fetcher is a prefix of the leader's `log`. The fetcher's log ends at
/// `fetch_offset`, with a record of `last_fetched_epoch`; `None` when the fetch names no epoch.
/// `log` must already know the current leader epoch. The verdict tells the leader to serve records,
/// to answer with the diverging epoch, or to answer OFFSET_OUT_OF_RANGE.
#[must_use]
pub fn judge_position(
    fetch_offset: i64,
    last_fetched_epoch: Option<LeaderEpoch>,
    log: &impl FollowerLog,
) -> PositionVerdict {
    let offsets = log.offsets();
    if fetch_offset < offsets.log_start_offset {
        // Checked before divergence, because the leader has forgotten the epochs below its log
        // start.
        return PositionVerdict::OutOfRange;
    }
    if let Some(last_fetched_epoch) = last_fetched_epoch {
        match log.end_offset_for_epoch(last_fetched_epoch) {
            None => return PositionVerdict::OutOfRange,
            Some((epoch, end_offset))
                if epoch < last_fetched_epoch || end_offset < fetch_offset =>
            {
                return PositionVerdict::Diverging(EpochEnd { epoch, end_offset });
            }
            Some(_) => {}
        }
    }
    if fetch_offset > offsets.log_end_offset {
        return PositionVerdict::OutOfRange;
    }
    PositionVerdict::Prefix
}

#[cfg(test)]
mod tests {
    use super::super::leadership::LogOffsets;
    use super::*;

    /// A log that begins at 2 with e1[2..4], e3[5..9].
    struct Leader;

    impl FollowerLog for Leader {
        fn offsets(&self) -> LogOffsets {
            LogOffsets {
                log_start_offset: 2,
                high_watermark: 5,
                log_end_offset: 10,
            }
        }

        fn latest_epoch(&self) -> Option<LeaderEpoch> {
            Some(LeaderEpoch(3))
        }

        fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, i64)> {
            match epoch.0 {
                0 => Some((epoch, 2)),
                1 | 2 => Some((LeaderEpoch(1), 5)),
                3 => Some((epoch, 10)),
                _ => None,
            }
        }
    }

    fn judge(fetch_offset: i64, last_fetched_epoch: i32) -> PositionVerdict {
        judge_position(fetch_offset, Some(LeaderEpoch(last_fetched_epoch)), &Leader)
    }

    fn diverging(epoch: i32, end_offset: i64) -> PositionVerdict {
        PositionVerdict::Diverging(EpochEnd {
            epoch: LeaderEpoch(epoch),
            end_offset,
        })
    }

    #[test]
    fn a_prefix_goes_on_where_it_ends() {
        assert_eq!(judge(4, 1), PositionVerdict::Prefix);
        assert_eq!(judge(5, 1), PositionVerdict::Prefix);
        assert_eq!(judge(10, 3), PositionVerdict::Prefix);
    }

    #[test]
    fn more_records_of_an_epoch_than_the_leader_has_diverge() {
        assert_eq!(judge(6, 1), diverging(1, 5));
        assert_eq!(judge(11, 3), diverging(3, 10));
    }

    #[test]
    fn an_epoch_that_the_leader_does_not_have_diverges_even_where_the_one_before_ends() {
        assert_eq!(judge(5, 2), diverging(1, 5));
    }

    #[test]
    fn an_epoch_later_than_all_of_the_leader_is_out_of_range() {
        assert_eq!(judge(5, 4), PositionVerdict::OutOfRange);
    }

    #[test]
    fn what_lies_before_the_log_start_is_out_of_range_whatever_its_epoch() {
        assert_eq!(judge(1, 0), PositionVerdict::OutOfRange);
        assert_eq!(judge(2, 0), PositionVerdict::Prefix);
    }

    #[test]
    fn without_an_epoch_only_the_offset_counts() {
        assert_eq!(judge_position(7, None, &Leader), PositionVerdict::Prefix);
        assert_eq!(
            judge_position(11, None, &Leader),
            PositionVerdict::OutOfRange
        );
        assert_eq!(
            judge_position(1, None, &Leader),
            PositionVerdict::OutOfRange
        );
    }
}
