//! How long a disk's syncs take, and whether that is slow.
//!
//! A *look*, once a second, takes one sample: the time of the syncs that have ended since the last one, or the age of a
//! sync that is still running. So a disk is found slow after five seconds, however long its first slow sync takes.
//!
//! | look | sample | pace |
//! |---|---|---|
//! | 1 to 3 | one sync stalls: 0.7 s, 1.7 s, 2 s | fast |
//! | 4 | 1 ms | fast |
//! | 5 to 9 | 500 ms | fast |
//! | 10 | 500 ms | slow |
//! | 11 to 22 | 1 ms | recovering |
//! | 23 | 1 ms | fast |

use std::collections::VecDeque;
use std::mem::take;
use std::time::Duration;

/// A sync that takes longer than this is slow.
pub const SLOW_SYNC: Duration = Duration::from_millis(100);
/// A slow disk is given up for others only if it takes so many times as long.
pub const FAR_SLOWER: u32 = 4;
/// Syncs that typically take longer than this are worth a remark, although the disk is not slow.
pub const NOTICEABLE_SYNC: Duration = Duration::from_millis(5);
/// So many slow samples in a row are no passing stall. The typical time is the median of as many.
const SAMPLES: usize = 6;
/// Fewer samples than this give no typical time, since one may be a stall.
const MIN_SAMPLES: usize = 3;
/// So many samples since the disk was last idle decide the median.
const FRESH_SAMPLES: usize = SAMPLES / 2 + 1;
/// A slow disk counts as fast again when its typical time has been within the limit for so many looks.
const RECOVERY_LOOKS: u32 = 10;
/// After so many looks without a sync, the samples say nothing about the present.
const IDLE_LOOKS: u32 = 3;
/// The copying of so many bytes of a backlog explains one slow sample.
const BACKLOG_BYTES_PER_LOOK: u64 = 4 << 20;
/// A sound disk has written a backlog this many looks after the last of it was copied.
const MAX_BACKLOG_LOOKS: u64 = 8;
/// A backlog excuses at most so many slow samples in a row: a disk that is too slow for its load never catches up.
const MAX_EXCUSED_LOOKS: u32 = 120;

/// Whether a disk is slow, the best first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Pace {
    #[default]
    Fast,
    /// It was slow, and has not been fast for long enough since.
    Recovering,
    /// Its syncs have taken over 100 ms for the last five seconds.
    Slow,
}

/// What is known about the syncs of a disk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SyncTime {
    pub pace: Pace,
    /// How long a sync takes; 0 before the first few. A recovering disk keeps the time that it had while it was slow.
    pub typical: Duration,
    /// Whether the disk has synced within the last second, and not much more slowly than is typical. Otherwise it may be
    /// turning slow.
    pub is_steady: bool,
}

impl SyncTime {
    /// Whether the disk is slow, or still recovering.
    pub fn is_slow(self) -> bool {
        self.pace != Pace::Fast
    }

    /// Whether this disk is to be given up for the `other`. It takes proof that the other is faster now, since disks
    /// often turn slow together.
    pub fn is_far_slower_than(self, other: Self) -> bool {
        self.pace == Pace::Slow && other.is_steady && self.typical >= FAR_SLOWER * other.typical
    }

    /// Whether this disk, once given up for the `other`, stays so. That takes less, so that it does not come and go.
    pub fn is_slower_than(self, other: Self) -> bool {
        self.is_slow() && self.typical >= 2 * other.typical
    }

    /// Whether this disk is so fast that every slow one [is slower](Self::is_slower_than), as if its time were unknown.
    pub fn is_negligible(self) -> bool {
        2 * self.typical <= SLOW_SYNC
    }

    pub(super) fn worse(self, other: Self) -> Self {
        Self {
            pace: self.pace.max(other.pace),
            typical: self.typical.max(other.typical),
            is_steady: self.is_steady && other.is_steady,
        }
    }
}

/// Turns the times of a disk's syncs into its [`SyncTime`].
#[derive(Debug, Default)]
pub struct SyncWatch {
    time: SyncTime,
    /// The sums of the seconds, and of their squares, of the syncs that have ended since the last look.
    ended: Option<(f64, f64)>,
    /// The time of the syncs that ended last.
    latest: Option<Duration>,
    samples: VecDeque<Duration>,
    fresh_samples: usize,
    slow_looks: usize,
    /// The slow samples in a row, also those that a backlog has excused.
    busy_looks: u32,
    fast_looks: u32,
    idle_looks: u32,
    /// What the disk may still have to write of a backlog.
    backlog_bytes: u64,
}

impl SyncWatch {
    /// The verdict of the last look.
    pub fn time(&self) -> SyncTime {
        self.time
    }

    /// The time of the syncs that had ended by the last look. Unlike the typical time, it does not grow while a disk hangs.
    pub fn latest(&self) -> Duration {
        self.latest.unwrap_or_default()
    }

    /// Whether the disk needs a sync before each look, also without traffic, to tell whether it is slow or fast again.
    pub fn wants_probe(&self) -> bool {
        self.time.is_slow()
            || self.time.typical > SLOW_SYNC
            || self.samples.back() > Some(&SLOW_SYNC)
    }

    /// Notes that a sync has ended after `time`.
    pub fn on_sync(&mut self, time: Duration) {
        let (sum, squares) = self.ended.get_or_insert_default();
        *sum += time.as_secs_f64();
        *squares += time.as_secs_f64().powi(2);
    }

    /// Notes that a replica that is catching up has appended `bytes`. A disk is not found slow while it writes those.
    pub fn on_backlog(&mut self, bytes: u64) {
        let most = MAX_BACKLOG_LOOKS * BACKLOG_BYTES_PER_LOOK;
        self.backlog_bytes = self.backlog_bytes.saturating_add(bytes).min(most);
    }

    /// One look. `running` is the age of the oldest sync that has not ended.
    pub fn on_look(&mut self, running: Option<Duration>) {
        let is_catching_up = self.backlog_bytes >= BACKLOG_BYTES_PER_LOOK;
        self.backlog_bytes = self.backlog_bytes.saturating_sub(BACKLOG_BYTES_PER_LOOK);
        // Each sync counts by its length, as it does for a write that arrives at random.
        let ended = take(&mut self.ended).map(|(sum, squares)| squares / sum.max(f64::EPSILON));
        self.latest = ended.map(Duration::from_secs_f64).or(self.latest);
        let sample = self.latest.max(running.filter(|age| *age > SLOW_SYNC));
        let Some(sample) = sample.filter(|_| ended.is_some() || running.is_some()) else {
            return self.on_idle_look();
        };
        self.idle_looks = 0;
        if self.samples.len() == SAMPLES {
            self.samples.pop_front();
        }
        self.samples.push_back(sample);
        self.fresh_samples = self.fresh_samples.saturating_add(1);
        self.busy_looks = if sample > SLOW_SYNC {
            self.busy_looks.saturating_add(1)
        } else {
            0
        };
        let is_excused =
            is_catching_up && !self.time.is_slow() && self.busy_looks <= MAX_EXCUSED_LOOKS;
        self.slow_looks = if sample > SLOW_SYNC && !is_excused {
            self.slow_looks.saturating_add(1)
        } else {
            0
        };
        self.judge(sample);
    }

    fn on_idle_look(&mut self) {
        self.time.is_steady = false;
        self.idle_looks = self.idle_looks.saturating_add(1);
        if self.idle_looks >= IDLE_LOOKS {
            (self.latest, self.fresh_samples, self.slow_looks) = (None, 0, 0);
        }
    }

    fn judge(&mut self, sample: Duration) {
        let mut sorted = Vec::from(self.samples.clone());
        sorted.sort_unstable();
        let median = sorted[(sorted.len() - 1) / 2];
        self.fast_looks = if median > SLOW_SYNC {
            0
        } else {
            self.fast_looks.saturating_add(1)
        };
        let pace = if self.slow_looks >= SAMPLES {
            Pace::Slow
        } else if self.time.is_slow() && self.fast_looks <= RECOVERY_LOOKS {
            Pace::Recovering
        } else {
            Pace::Fast
        };
        let typical = match pace {
            Pace::Recovering if median <= SLOW_SYNC => self.time.typical,
            _ if sorted.len() < MIN_SAMPLES => Duration::ZERO,
            _ => median,
        };
        // A sync that is still running may take any time, so only those that have ended say what is usual.
        let usual = typical.min(self.latest());
        self.time = SyncTime {
            pace,
            typical,
            is_steady: self.fresh_samples >= FRESH_SAMPLES && sample <= SLOW_SYNC.max(2 * usual),
        };
    }
}

#[cfg(test)]
mod tests;
