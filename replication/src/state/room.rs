//! When a leader refuses or delays producers for its followers' disks.
//!
//! A follower that cannot copy a record leaves the ISR. If that takes the ISR below `min.insync.replicas`, nothing is
//! committed any more, not even the marker of an open transaction. So the leader stops first.

use highwater_storage::BrokerId;
use highwater_types::disk::NoSpace;

use super::leadership::LogOffsets;

/// The followers' backlog may take one part in this many of the space that is left for it. The other leaders have
/// backlogs too, and all brokers may share one disk.
const BACKLOG_DIVISOR: u64 = 4;

/// Refuses producers unless `min_isr` members of `isr` have disks that are not full.
pub(crate) fn check_followers(
    isr: &[BrokerId],
    min_isr: usize,
    is_full: impl Fn(BrokerId) -> bool,
) -> Result<(), NoSpace> {
    let full = Vec::from_iter(isr.iter().filter(|id| is_full(**id)).map(|id| id.0));
    if full.is_empty() || isr.len() - full.len() >= min_isr {
        return Ok(());
    }
    Err(NoSpace::OnFollowers(full))
}

/// The least of the `headroom` of the in-sync followers, among the roomiest ones that the leader needs for `min_isr`.
pub(crate) fn needed_headroom(mut headroom: Vec<u64>, min_isr: usize) -> u64 {
    headroom.sort_unstable();
    let needed = headroom.into_iter().rev().take(min_isr.saturating_sub(1));
    needed.min().unwrap_or(u64::MAX)
}

/// Whether the bytes that all followers of this broker have yet to copy might not fit into `space`. Producers then have
/// to wait: a refusal that ends within moments would let a later batch overtake the refused one.
pub(crate) fn is_backlog_too_large(backlog_bytes: u64, space: u64) -> bool {
    backlog_bytes > space / BACKLOG_DIVISOR
}

/// An estimate of the bytes that the in-sync followers of one partition have yet to copy.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Backlog {
    /// Of the records between the two offsets.
    bytes: u64,
    high_watermark: i64,
    log_end_offset: i64,
    followers: usize,
    is_stalled: bool,
}

impl Backlog {
    /// Takes the log's offsets after `appended` more bytes, and how many `followers` the high watermark waits for.
    pub(crate) fn update(&mut self, appended: usize, log: LogOffsets, followers: usize) {
        let before = self.log_end_offset.abs_diff(self.high_watermark);
        let left = self.log_end_offset.saturating_sub(log.high_watermark);
        let left = u64::try_from(left).unwrap_or(0).min(before);
        let bytes = u128::from(self.bytes) * u128::from(left) / u128::from(before.max(1));
        let is_behind = followers > 0 && log.high_watermark < log.log_end_offset;
        *self = Self {
            bytes: if is_behind {
                bytes as u64 + appended as u64
            } else {
                0
            },
            high_watermark: log.high_watermark,
            log_end_offset: log.log_end_offset,
            followers,
            is_stalled: self.is_stalled && is_behind && log.high_watermark == self.high_watermark,
        };
    }

    /// Notes that a wait which began at `high_watermark` has run out. Says whether that has stalled the backlog.
    pub(crate) fn stall(&mut self, high_watermark: i64) -> bool {
        let stalls = !self.is_stalled && self.bytes() > 0 && self.high_watermark == high_watermark;
        self.is_stalled |= stalls;
        stalls
    }

    /// Whether the high watermark has stood still since a producer began to wait in vain.
    pub(crate) fn is_stalled(&self) -> bool {
        self.is_stalled
    }

    /// For all followers together.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes * self.followers as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn producers_are_refused_only_for_followers_that_the_minimum_needs() {
        for (isr, min_isr, full, refused_for) in [
            (&[1, 2, 3][..], 2, &[3][..], &[][..]),
            (&[1, 2, 3], 2, &[2, 3], &[2, 3]),
            (&[1, 2, 3], 1, &[2, 3], &[]),
            (&[1, 2], 2, &[2, 3], &[2]),
            (&[1], 2, &[2, 3], &[]),
        ] {
            let isr = Vec::from_iter(isr.iter().copied().map(BrokerId));
            let refusal = check_followers(&isr, min_isr, |id| full.contains(&id.0)).err();
            let expected =
                (!refused_for.is_empty()).then(|| NoSpace::OnFollowers(refused_for.to_vec()));
            assert_eq!(refusal, expected, "{isr:?} {min_isr} {full:?}");
        }
    }

    #[test]
    fn only_the_room_of_followers_that_the_minimum_needs_counts() {
        let needed = |min_isr| needed_headroom(vec![8, 64], min_isr);
        assert_eq!([1, 2, 3, 4].map(needed), [u64::MAX, 64, 8, 8]);
    }

    #[test]
    fn a_backlog_follows_the_high_watermark_and_ends_with_its_followers() {
        let mut backlog = Backlog::default();
        for (appended, high_watermark, log_end_offset, followers, bytes) in [
            (1000, 0, 10, 2, 2000),
            (1000, 0, 20, 2, 4000),
            (0, 15, 20, 2, 1000),
            (100, 20, 21, 1, 100),
            (0, 21, 21, 1, 0),
            (1000, 21, 31, 1, 1000),
            (1000, 21, 41, 0, 0),
        ] {
            let log = LogOffsets {
                log_start_offset: 0,
                high_watermark,
                log_end_offset,
            };
            backlog.update(appended, log, followers);
            assert_eq!(backlog.bytes(), bytes, "{log:?}");
        }
    }

    #[test]
    fn a_backlog_is_stalled_until_it_moves_or_has_no_followers() {
        let at = |high_watermark| LogOffsets {
            log_start_offset: 0,
            high_watermark,
            log_end_offset: 10,
        };
        for (high_watermark, followers, stays) in [(2, 2, true), (3, 2, false), (2, 0, false)] {
            let mut backlog = Backlog::default();
            assert!(!backlog.stall(0));
            backlog.update(1000, at(2), 2);
            assert_eq!(
                [1, 2, 2].map(|began| backlog.stall(began)),
                [false, true, false]
            );
            backlog.update(0, at(high_watermark), followers);
            assert_eq!(backlog.is_stalled(), stays);
        }
    }

    #[test]
    fn a_backlog_delays_producers_only_on_a_disk_that_it_could_fill() {
        assert!(!is_backlog_too_large(2 << 30, 8 << 30));
        assert!(!is_backlog_too_large(2 << 30, u64::MAX));
        assert!(is_backlog_too_large(9, 32));
    }
}
