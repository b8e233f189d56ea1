//! The background work that appends ask for: its settings, its queues, and the rules for reserving space.
//!
//! # Why space is reserved, and when
//!
//! ext4 locks a file while it allocates blocks for it, and may have to read a block bitmap under that lock. If the
//! disk's queue is full, the read takes up to seconds, and every append to the file waits for it. That is so whether
//! `fallocate` allocates the blocks or writeback does, so reserving nothing would only move the stall.
//!
//! A busy log therefore allocates while the disk is known to be [responsive](DiskState::Responsive), and lives on
//! that space while it is not. Appends and writeback within reserved space allocate no data blocks.
//! Only a log that is about to run out reserves without that knowledge.
//!
//! # Queues
//!
//! Each log directory has three queues, so that reserving keeps up when writeback does not. Only the queue of the
//! recovery marks waits for writes to complete.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

pub use highwater_types::settings::UpkeepSettings;
use parking_lot::Mutex;

use crate::burst::Bursts;
use crate::segment::Segment;
use crate::types::TopicPartition;

/// How busy a log is, is measured by what it has appended in the current period of this length and the previous one.
const PERIOD_MS: i64 = 5000;
/// A log asks for upkeep at least this often.
const MAX_STEP_BYTES: u32 = 1 << 20;
/// Nothing is reserved unless the disk has this many times as much free as would be reserved on it.
const FREE_FACTOR: u64 = 32;
/// A disk that completes a write within this time has no long queue. A read is then unlikely to take longer, so this is
/// also about how long a reservation may delay an append.
pub(crate) const RESPONSIVE_WITHIN: Duration = Duration::from_millis(20);

/// What is known about the disk when a log considers reserving space.
#[derive(Debug, Clone, Copy)]
pub(crate) enum DiskState {
    /// It has just completed a write within [`RESPONSIVE_WITHIN`].
    Responsive,
    Unknown,
}

/// After how many appended bytes a log queues itself for background work, such as reserving more disk space.
pub(crate) fn step_bytes(settings: &UpkeepSettings) -> u32 {
    let steps = [
        settings.reserve_ahead_bytes / 4,
        settings.recovery_mark_bytes,
    ];
    steps
        .into_iter()
        .filter(|bytes| *bytes > 0)
        .fold(MAX_STEP_BYTES, u32::min)
}

/// How much reserved space a log should have behind its end, given that it has `reserved` bytes and has lately appended
/// `recent` ones. `None` if it has enough, or is too slow to need any.
pub(crate) fn space_to_reserve(
    settings: &UpkeepSettings,
    recent: u64,
    reserved: u32,
    disk: DiskState,
) -> Option<u32> {
    let (wanted, refill_below) = match disk {
        DiskState::Responsive => {
            let wanted = (4 * recent).min(settings.reserve_ahead_bytes.into()) as u32;
            (wanted, wanted / 4 * 3)
        }
        DiskState::Unknown => {
            let wanted = (2 * recent).min(urgent_bytes(settings).into()) as u32;
            (wanted, wanted / 2)
        }
    };
    (recent >= u64::from(step_bytes(settings)) && reserved < refill_below).then_some(wanted)
}

/// The most that a log reserves while the state of the disk is unknown: 16 MiB, or an eighth of a larger setting than
/// the default.
fn urgent_bytes(settings: &UpkeepSettings) -> u32 {
    let most = settings.reserve_ahead_bytes;
    (most / 8).max(16 << 20).min(most)
}

/// Whether the disk lags behind a log that has `waiting` bytes whose writeback has not begun. No space is reserved
/// then: the file system may have to read its map of free blocks first, behind all those writes, and holds the file's
/// lock meanwhile.
pub(crate) fn is_disk_behind(settings: &UpkeepSettings, waiting: u32) -> bool {
    let beyond_a_piece = waiting.saturating_sub(settings.writeback_bytes);
    settings.writeback_bytes > 0 && beyond_a_piece > urgent_bytes(settings)
}

/// How many of the `wanted` bytes a disk with `free` bytes can afford to reserve, beside `reserved` ones. The large
/// reservations on a responsive disk leave half of the allowance to the logs that are about to run out. Only they are
/// reduced to fit, because on a disk that may be busy every further call can stall an append.
pub(crate) fn affordable(wanted: u32, free: u64, reserved: u64, disk: DiskState) -> u32 {
    let (allowance, least) = match disk {
        DiskState::Responsive => (free / FREE_FACTOR / 2, wanted.min(1 << 20)),
        DiskState::Unknown => (free / FREE_FACTOR, wanted),
    };
    let fitting = allowance.saturating_sub(reserved).min(wanted.into()) as u32;
    if fitting < least { 0 } else { fitting }
}

/// Whether the disk is so full that all reserved space must be released. The threshold is half that of [`affordable`],
/// so that reserving and releasing do not alternate.
pub(crate) fn must_release(free: u64, reserved: u64) -> bool {
    free.saturating_mul(2) / FREE_FACTOR < reserved
}

/// Measures how much a log has appended lately.
#[derive(Debug, Default)]
pub(crate) struct Pace {
    period_began_ms: i64,
    /// The count of appended bytes when the previous period began, and when this one did.
    appended_at: [u64; 2],
}

impl Pace {
    /// Advances the measurement of a log's append rate: begins a new period if the current one is over. `appended` is
    /// the log's total of appended bytes.
    pub(crate) fn on_time(&mut self, now_ms: i64, appended: u64) {
        if !(0..PERIOD_MS).contains(&now_ms.saturating_sub(self.period_began_ms)) {
            self.period_began_ms = now_ms;
            self.appended_at = [self.appended_at[1], appended];
        }
    }

    /// How busy a log is: the bytes appended in the current measuring period and the one before, given the log's total
    /// `appended`.
    pub(crate) fn recent_bytes(&self, appended: u64) -> u64 {
        appended - self.appended_at[0]
    }
}

/// The logs of one directory that wait for [`run_upkeep`](crate::LogManager::run_upkeep).
#[derive(Default)]
pub struct UpkeepQueue {
    due: Mutex<BTreeSet<TopicPartition>>,
    listener: OnceLock<Box<dyn Fn() + Send + Sync>>,
}

impl fmt::Debug for UpkeepQueue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("UpkeepQueue").field(&self.due).finish()
    }
}

impl UpkeepQueue {
    /// Registers `listener` to be called whenever logs wait in this queue for background work. Only the first
    /// registration counts. The listener runs under a log's locks, so it must not wait.
    pub fn watch(&self, listener: Box<dyn Fn() + Send + Sync>) {
        if self.listener.set(listener).is_ok() && !self.due.lock().is_empty() {
            self.wake();
        }
    }

    /// Adds a log to the queue, and wakes the listener if the queue was empty.
    pub(crate) fn push(&self, topic_partition: &TopicPartition) {
        let mut due = self.due.lock();
        if due.insert(topic_partition.clone()) && due.len() == 1 {
            drop(due);
            self.wake();
        }
    }

    /// Calls the listener, if there is one, to say that logs wait in this queue for background work.
    pub(crate) fn wake(&self) {
        if let Some(listener) = self.listener.get() {
            listener();
        }
    }

    /// Empties the queue, and returns the logs that were in it.
    pub(crate) fn take(&self) -> BTreeSet<TopicPartition> {
        std::mem::take(&mut self.due.lock())
    }
}

/// The upkeep of one log directory.
#[derive(Debug, Default)]
pub(crate) struct DirUpkeep {
    /// Absent while nobody runs the queues.
    pub(crate) settings: OnceLock<UpkeepSettings>,
    /// The logs that are due for reserving space and writing index entries.
    pub(crate) steps: Arc<UpkeepQueue>,
    /// The logs that are due for writeback. A queue of its own, since the steps must go on when the disk cannot keep
    /// up.
    pub(crate) writeback: Arc<UpkeepQueue>,
    /// The logs that are due for a recovery mark. A queue of its own, since a mark waits for the disk.
    pub(crate) marks: Arc<UpkeepQueue>,
    pub(crate) bursts: Bursts,
    pub(crate) is_reserving_unsupported: AtomicBool,
    reserving: Mutex<Vec<Weak<Segment>>>,
}

impl DirUpkeep {
    /// The size of the pieces in which writeback is started (`log.writeback.bytes`); 0 if that is off.
    pub(crate) fn writeback_bytes(&self) -> u32 {
        self.settings
            .get()
            .map_or(0, |settings| settings.writeback_bytes)
    }

    /// Includes `segment` in [`Self::reserved_bytes`] for as long as it has reserved space.
    pub(crate) fn on_reserved(&self, segment: &Arc<Segment>) {
        let (mut reserving, segment) = (self.reserving.lock(), Arc::downgrade(segment));
        if !reserving.iter().any(|known| known.ptr_eq(&segment)) {
            reserving.push(segment);
        }
    }

    /// The space that is reserved ahead of appends.
    pub(crate) fn reserved_bytes(&self) -> u64 {
        let mut total = 0;
        self.reserving.lock().retain(|segment| {
            let bytes = segment
                .upgrade()
                .map_or(0, |segment| segment.reserved_bytes());
            total += u64::from(bytes);
            bytes > 0
        });
        total
    }
}

#[cfg(test)]
mod tests {
    use super::DiskState::{Responsive, Unknown};
    use super::*;

    #[test]
    fn a_log_reserves_much_on_a_responsive_disk_and_otherwise_only_when_it_runs_out() {
        let settings = UpkeepSettings {
            reserve_ahead_bytes: 128 << 20,
            writeback_bytes: 1 << 20,
            recovery_mark_bytes: 1 << 20,
        };
        let mib = |recent: u64, reserved: u32| {
            [Responsive, Unknown].map(|disk| {
                space_to_reserve(&settings, recent << 20, reserved << 20, disk).map(|it| it >> 20)
            })
        };
        assert_eq!(mib(0, 0), [None, None]);
        assert_eq!(mib(3, 0), [Some(12), Some(6)]);
        assert_eq!(mib(1000, 96), [None, None]);
        assert_eq!(mib(1000, 95), [Some(128), None]);
        assert_eq!(mib(1000, 8), [Some(128), None]);
        assert_eq!(mib(1000, 7), [Some(128), Some(16)]);
        assert_eq!(
            [Responsive, Unknown].map(|disk| affordable(1, 3200, 50, disk)),
            [0, 1]
        );
        assert_eq!(
            [Responsive, Unknown].map(|disk| affordable(128 << 20, 3200 << 20, 10 << 20, disk)),
            [40 << 20, 0]
        );
    }

    #[test]
    fn space_is_reserved_in_step_with_appends_and_before_it_runs_out() {
        let settings = UpkeepSettings {
            reserve_ahead_bytes: 1600,
            writeback_bytes: 0,
            recovery_mark_bytes: 100,
        };
        assert_eq!(space_to_reserve(&settings, 99, 0, Unknown), None);
        assert_eq!(space_to_reserve(&settings, 100, 0, Unknown), Some(200));
        assert_eq!(space_to_reserve(&settings, 1 << 40, 800, Unknown), None);
        assert_eq!(
            space_to_reserve(&settings, 1 << 40, 799, Unknown),
            Some(1600)
        );
        let off = UpkeepSettings {
            reserve_ahead_bytes: 0,
            ..settings
        };
        assert_eq!(space_to_reserve(&off, 1 << 40, 0, Unknown), None);
    }

    #[test]
    fn appends_count_for_two_periods_also_if_the_clock_goes_back() {
        let mut pace = Pace::default();
        let recent = [9000, 9001, 14_000, 3].map(|now_ms| {
            let appended = if now_ms == 9000 { 70 } else { 100 };
            pace.on_time(now_ms, appended);
            pace.recent_bytes(appended)
        });
        assert_eq!(recent, [70, 100, 30, 0]);
    }
}
