//! Pauses background writeback during a burst of appends.
//!
//! Writing a byte back takes about as much processor time as appending it. At moderate rates that buys a short disk
//! queue, but in a burst it halves the rate. So the writes that nobody waits for pause until the burst is over, and the
//! page cache absorbs it. A burst is detected by a leaky bucket, which the appends fill.
//!
//! The rule looks at the rate of appends and not at the disk's backlog, because early writeback costs CPU even on a
//! disk that keeps up. A rule based on the backlog would leave a burst on a fast disk at half its rate.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use highwater_host::clock::{self, Instant};
use parking_lot::Mutex;

/// The bucket leaks so many bytes a second. Slower appends are never a burst.
const LEAK_RATE: f64 = (512 << 20) as f64;
/// A burst begins at this level, and ends when the bucket is empty.
const BURST_BYTES: u64 = 16 << 20;
/// The bucket holds enough to outlast a stall of the producers, and is empty a quarter of a second after their end.
const BUCKET_BYTES: u64 = 128 << 20;
/// A longer burst is a steady load. The kernel would soon write back by itself, and less evenly.
const MAX_PAUSE: Duration = Duration::from_secs(3);
/// How often a paused thread checks the bucket.
const LOOK_INTERVAL: Duration = Duration::from_millis(25);

#[derive(Debug, Default)]
struct Bucket {
    level_bytes: u64,
    /// For how long the present burst has lasted.
    burst: Option<Duration>,
}

impl Bucket {
    /// Adds the `bytes` that were appended in `elapsed` to the leaky bucket that detects bursts of appends. Returns
    /// whether background writeback should pause: a burst is under way, and has lasted less than `MAX_PAUSE`.
    fn on_appended(&mut self, bytes: u64, elapsed: Duration) -> bool {
        let leaked = (elapsed.as_secs_f64() * LEAK_RATE) as u64;
        let level = self.level_bytes.saturating_add(bytes);
        self.level_bytes = level.saturating_sub(leaked).min(BUCKET_BYTES);
        self.burst = match self.burst {
            Some(lasted) if self.level_bytes > 0 => Some(lasted + elapsed),
            _ => (self.level_bytes >= BURST_BYTES).then_some(Duration::ZERO),
        };
        self.burst.is_some_and(|lasted| lasted < MAX_PAUSE)
    }
}

/// Watches the appends to one log directory.
#[derive(Debug, Default)]
pub(crate) struct Bursts {
    /// The bytes appended since the bucket was last updated.
    new_bytes: AtomicU64,
    /// The bucket, and the time of its last update.
    bucket: Mutex<(Bucket, Option<Instant>)>,
}

impl Bursts {
    /// Counts appended bytes towards the detection of a burst: appends so fast that background writeback pauses for
    /// them.
    pub(crate) fn on_appended(&self, bytes: u64) {
        self.new_bytes.fetch_add(bytes, Relaxed);
    }

    /// Whether background writeback should be put off, because a burst of appends is under way that it would slow down.
    pub(crate) fn pauses_writeback(&self) -> bool {
        let (bucket, looked_at) = &mut *self.bucket.lock();
        let now = clock::now();
        let elapsed = now.saturating_duration_since(looked_at.replace(now).unwrap_or(now));
        bucket.on_appended(self.new_bytes.swap(0, Relaxed), elapsed)
    }

    /// Blocks while a burst of appends [pauses background writeback](Self::pauses_writeback), for about `MAX_PAUSE` at
    /// most.
    pub(crate) fn wait_while_paused(&self) {
        // The checks are counted too, because the clock may be that of a paused runtime.
        let mut looks = 0..MAX_PAUSE.as_millis() / LOOK_INTERVAL.as_millis();
        while self.pauses_writeback() && looks.next().is_some() {
            std::thread::sleep(LOOK_INTERVAL);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Appends at each rate, in MiB a second, for its milliseconds. Returns in how many of those writeback has rested.
    fn rested_ms<const N: usize>(loads: [(u64, usize); N]) -> [usize; N] {
        let mut bucket = Bucket::default();
        loads.map(|(rate, ms)| {
            let rests =
                |_: &usize| bucket.on_appended((rate << 20) / 1000, Duration::from_millis(1));
            (0..ms).filter(rests).count()
        })
    }

    #[test]
    fn a_moderate_load_never_pauses_writeback_even_when_it_catches_up_after_a_stall() {
        let loads = [(400, 5000), (0, 30), (2000, 8), (400, 5000)];
        assert_eq!(rested_ms(loads), [0; 4]);
    }

    #[test]
    fn a_pause_outlasts_a_stall_and_ends_soon_after_the_burst() {
        let loads = [(1500, 1000), (0, 100), (1500, 1000), (0, 1000)];
        assert_eq!(rested_ms(loads), [984, 100, 1000, 250]);
    }

    #[test]
    fn a_steady_load_pauses_writeback_only_at_its_beginning() {
        let loads = [(1000, 20_000), (0, 1000), (1500, 1000)];
        assert_eq!(rested_ms(loads), [3000, 0, 984]);
    }
}
