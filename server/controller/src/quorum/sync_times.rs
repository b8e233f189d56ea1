//! How long the latest probes of a controller's disk took, and when that makes it slow. No I/O.
//!
//! A node judges its own disk by its *sustained* time, and reports its *recent* time to its peers. The first rises late
//! and falls at once, and the second rises at once and falls late. So nodes that share a disk never find their own the
//! slower one, although they probe it at different moments.

use std::collections::VecDeque;
use std::time::Duration;

use highwater_host::clock::Instant;
use highwater_storage::disk::{FAR_SLOWER, SLOW_SYNC};

/// For how long the sustained time must have held.
const SUSTAINED_FOR: Duration = Duration::from_secs(5);
/// For how long a probe that has ended counts as recent: until a peer on the same disk has surely probed again.
const RECENT_FOR: Duration = Duration::from_secs(3);
/// The time of a peer that reports none: the most with which it could still answer in time. So only a disk that all but
/// hangs gives way to it.
pub(super) const UNREPORTED: Duration = Duration::from_secs(1);
/// A disk that takes this long hangs: nobody waits for it any more, even if there is no better one.
pub(super) const HUNG: Duration = Duration::from_secs(60);

/// Whether a disk whose syncs take `time` is slow beside one whose syncs take `other`.
pub(super) fn is_far_slower(time: Duration, other: Duration) -> bool {
    time > SLOW_SYNC && time / FAR_SLOWER >= other
}

/// Probes that follow each other, and never overlap.
#[derive(Debug, Default)]
pub(super) struct SyncTimes {
    /// When each began and ended, the newest first.
    ended: VecDeque<(Instant, Instant)>,
    running_since: Option<Instant>,
}

impl SyncTimes {
    pub(super) fn on_begin(&mut self, now: Instant) {
        self.running_since = Some(now);
    }

    pub(super) fn on_end(&mut self, now: Instant) {
        if let Some(began) = self.running_since.take() {
            self.ended.push_front((began, now));
        }
        let is_old = |(began, _): &(Instant, Instant)| now - *began >= SUSTAINED_FOR;
        if let Some(first_old) = self.ended.iter().position(is_old) {
            self.ended.truncate(first_old + 1);
        }
    }

    /// The least time that any probe has taken for [`SUSTAINED_FOR`]. Zero until there have been probes for so long.
    pub(super) fn sustained(&self, now: Instant) -> Duration {
        // A younger one says nothing yet.
        let running = (self.running_since).filter(|began| now - *began >= SUSTAINED_FOR);
        let running = running.map(|began| (began, now));
        let mut least = Duration::MAX;
        for (began, ended) in running.iter().chain(&self.ended) {
            least = least.min(*ended - *began);
            if now - *began >= SUSTAINED_FOR {
                return least;
            }
        }
        Duration::ZERO
    }

    /// The most time that a probe has taken for [`RECENT_FOR`], or has taken so far.
    pub(super) fn recent(&self, now: Instant) -> Duration {
        let running = self.running_since.map(|began| (began, now));
        let is_recent = |(_, ended): &&(Instant, Instant)| now - *ended < RECENT_FOR;
        let older = self.ended.iter().skip(1).take_while(is_recent);
        let probes = running.iter().chain(self.ended.front()).chain(older);
        let times = probes.map(|(began, ended)| *ended - *began);
        times.max().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use highwater_host::clock;

    use super::*;

    const fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    /// The times after probes without pauses, of which the last still runs.
    fn after(times_ms: &[u64]) -> (Duration, Duration) {
        let (mut times, mut now) = (SyncTimes::default(), clock::now());
        for time_ms in times_ms {
            times.on_end(now);
            times.on_begin(now);
            now += ms(*time_ms);
        }
        (times.sustained(now), times.recent(now))
    }

    #[test]
    fn a_time_is_sustained_only_after_five_seconds_without_a_faster_probe() {
        assert_eq!(after(&[4999]), (ms(0), ms(4999)));
        assert_eq!(after(&[2, 4997]).0, ms(0));
        assert_eq!(after(&[2, 5000]), (ms(5000), ms(5000)));
        assert_eq!(after(&[2, 2000, 2000, 999]).0, ms(2));
        assert_eq!(after(&[2, 2000, 3000, 1]).0, ms(2000));
        assert_eq!(after(&[20_000, 4000]), (ms(20_000), ms(20_000)));
    }

    #[test]
    fn after_a_fast_probe_the_sustained_time_falls_before_the_recent_one() {
        assert_eq!(after(&[9000, 2, 1000]), (ms(2), ms(9000)));
        assert_eq!(after(&[9000, 2, 1000, 1998]), (ms(2), ms(1998)));
    }

    #[test]
    fn a_disk_is_slow_above_100_ms_and_at_four_times_another() {
        assert!(is_far_slower(ms(500), ms(125)));
        assert!(!is_far_slower(ms(500), ms(126)));
        assert!(!is_far_slower(ms(100), ms(0)));
    }
}
