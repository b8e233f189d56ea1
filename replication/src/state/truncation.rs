//! Where a follower truncates when its log has diverged from the leader's (KIP-101, KIP-279).
//!
//! Each leader epoch has one leader, so two logs agree up to the earlier of the two ends of an
//! epoch that both have. The follower searches for the latest such epoch, with one fetch for each
//! round.
//!
//! # Invariants
//!
//! - A follower never truncates a record that the leader has at the same offset in the same epoch,
//!   provided that the leader still knows the epoch.
//! - A round that does not finish removes at least one epoch from the follower's log, so the search
//!   ends.
//!
//! # Example
//!
//! After several quick elections, the logs hold these epochs:
//!
//! ```text
//! offset     0        10       20       30
//! leader     | 1      | 3               | 5 ...
//! follower   | 1          | 2      | 4      |
//! offset     0            15       25       35
//! ```
//!
//! 1. The follower fetches at 35, naming epoch 4. The leader has no epoch 4, and answers that epoch
//!    3 ends at 30.
//! 2. The follower has no epoch 3. It truncates to 25, the end of its epoch 2, and fetches again.
//! 3. The leader has no epoch 2, and answers that epoch 1 ends at 10.
//! 4. The follower has epoch 1 up to 15. It truncates to 10, the smaller end, and the logs agree.

use highwater_storage::LeaderEpoch;

use super::leadership::LogOffsets;

/// The offsets and leader epochs of a log, which is all that the rules need of it.
pub trait FollowerLog {
    /// The log start offset, the high watermark and the log end offset.
    fn offsets(&self) -> LogOffsets;
    /// The newest leader epoch in the log's epoch cache.
    fn latest_epoch(&self) -> Option<LeaderEpoch>;
    /// The largest epoch not above `epoch`, and where it ends; an epoch before all known ones ends
    /// where the first of them begins. `None` when the log knows no epochs, or only older ones.
    fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, i64)>;
}

/// An epoch of the leader, and where it ends in the leader's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EpochEnd {
    /// The largest epoch of the leader that is not above the one the follower named.
    pub epoch: LeaderEpoch,
    /// The offset behind the last record of that epoch.
    pub end_offset: i64,
}

/// Where a follower truncates its log, and whether that ends the divergence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Truncation {
    /// The new log end offset, at most the current one. The caller truncates even when the log ends
    /// here already: that drops epochs which begin here, have no records and are not the leader's.
    pub offset: i64,
    /// Whether the logs agree afterwards. If not, the next fetch names an older epoch, and its
    /// answer leads to the next truncation.
    pub is_complete: bool,
}

/// Computes where a follower truncates `log`, given the diverging epoch and its end offset on the
/// `leader`. If the leader knows no such epoch (`None`), only the records below the high watermark
/// can be trusted.
#[must_use]
pub fn truncation(leader: Option<EpochEnd>, log: &impl FollowerLog) -> Truncation {
    let LogOffsets {
        high_watermark,
        log_end_offset,
        ..
    } = log.offsets();
    let Some(leader) = leader else {
        return Truncation {
            offset: high_watermark.min(log_end_offset),
            is_complete: true,
        };
    };
    let (offset, is_complete) = match log.end_offset_for_epoch(leader.epoch) {
        // This replica does not have the leader's epoch. Whatever follows its own previous epoch is
        // of epochs that the leader does not have, and goes.
        Some((epoch, end_offset)) if epoch != leader.epoch => (end_offset, false),
        Some((_, end_offset)) => (end_offset.min(leader.end_offset), true),
        None => (leader.end_offset, true),
    };
    Truncation {
        offset: offset.min(log_end_offset),
        is_complete,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::epochs::Epochs;

    fn end(epoch: i32, end_offset: i64) -> Option<EpochEnd> {
        Some(EpochEnd {
            epoch: LeaderEpoch(epoch),
            end_offset,
        })
    }

    fn truncate_to(offset: i64, is_complete: bool) -> Truncation {
        Truncation {
            offset,
            is_complete,
        }
    }

    #[test]
    fn kip_101_a_follower_that_is_ahead_in_the_leaders_epoch_cuts_to_the_leaders_end() {
        let log = Epochs(vec![(1, 0)], 0, 4);
        assert_eq!(truncation(end(1, 2), &log), truncate_to(2, true));
    }

    #[test]
    fn kip_279_the_common_epoch_ends_where_it_ends_in_the_shorter_log() {
        // Leader e0[0..19] e2[20..29]; follower e0[0..9] e1[10..19].
        let log = Epochs(vec![(0, 0), (1, 10)], 0, 20);
        assert_eq!(truncation(end(0, 20), &log), truncate_to(10, true));
    }

    #[test]
    fn an_epoch_that_the_follower_lacks_needs_another_round() {
        // Leader e0[0..6] e2[7..11] e5[12..20]; follower e0[0..4] e1[5..9] e3[10..14] e4[15..19].
        let log = Epochs(vec![(0, 0), (1, 5), (3, 10), (4, 15)], 0, 20);
        assert_eq!(truncation(end(2, 12), &log), truncate_to(10, false));
        let log = Epochs(vec![(0, 0), (1, 5)], 0, 10);
        assert_eq!(truncation(end(0, 7), &log), truncate_to(5, true));
    }

    #[test]
    fn without_a_common_epoch_everything_goes() {
        // Leader e1[0..0] e2[1..3]; follower e3[0..2].
        let log = Epochs(vec![(3, 0)], 0, 3);
        assert_eq!(truncation(end(2, 4), &log), truncate_to(0, true));
    }

    #[test]
    fn an_epoch_that_wrote_nothing_is_cut_off_at_the_log_end() {
        // The follower was elected in epoch 3 and wrote nothing; the leader has 2 up to 9.
        let log = Epochs(vec![(2, 0), (3, 5)], 0, 5);
        assert_eq!(truncation(end(2, 9), &log), truncate_to(5, true));
    }

    #[test]
    fn a_log_without_epochs_cuts_to_the_leaders_end_but_never_grows() {
        assert_eq!(
            truncation(end(4, 7), &Epochs(vec![], 0, 9)),
            truncate_to(7, true)
        );
        assert_eq!(
            truncation(end(4, 7), &Epochs(vec![], 0, 5)),
            truncate_to(5, true)
        );
    }

    #[test]
    fn with_no_answer_only_what_is_committed_stays() {
        let log = Epochs(vec![(1, 0)], 6, 9);
        assert_eq!(truncation(None, &log), truncate_to(6, true));
    }
}
