//! The floor of free space: who may still append to a disk that is filling up. Does no I/O.
//!
//! Appenders stop one after another, so that a full disk stops producers and nothing else. The crate's README says
//! what each leaves room for.
//!
//! The file system's figure is only a hint: most quotas are not in it. So a write that finds
//! the disk full stops producers and followers too, until a trial write succeeds.

use highwater_types::Room;
use highwater_types::disk::NoSpace;

/// The automatic floor, without the part for each log. Half of it is what followers may lag behind their leaders.
const BASE_FLOOR_BYTES: u64 = 64 << 20;
/// A restart or a deletion writes a few blocks for each log: a snapshot, the ends of indexes, a new segment.
const FLOOR_BYTES_PER_LOG: u64 = 16 << 10;
/// The automatic floor takes at most one part in this many of a small disk.
const SMALL_DISK_DIVISOR: u64 = 4;
/// The space is measured again after at most this many appended bytes.
const MAX_ALLOWANCE_BYTES: u64 = 64 << 20;
/// More than the reserve of the metadata log, so that its release alone lets no trial succeed.
const MAX_TRIAL_BYTES: u64 = 4 << 20;
/// A failed trial is repeated after this many looks, since it takes the last space for a moment.
const LOOKS_BETWEEN_TRIALS: u32 = 5;
/// A disk is nearly full when less than one part in this many of it is free, and less than [`SPARE_BYTES`].
const SPARE_DIVISOR: u64 = 20;
const SPARE_BYTES: u64 = 1 << 30;

pub(crate) fn is_nearly_full(total_bytes: u64, usable_bytes: u64) -> bool {
    usable_bytes < (total_bytes / SPARE_DIVISOR).min(SPARE_BYTES)
}

/// How much space producers have to leave free.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Floor {
    /// By the size of the disk and the number of logs.
    Automatic,
    /// 0 is no floor.
    Bytes(u64),
}

/// Who wants to write, in the order in which they are stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Appender {
    Producer,
    /// A follower that copies producers' records.
    Follower,
    /// The compaction of producers' records.
    Cleaner,
    /// A coordinator, with its own records or the marker of a transaction.
    Coordinator,
    /// A follower that copies a coordinator's records, or their compaction.
    Essential,
}

impl Appender {
    const ALL: [Self; 5] = [
        Self::Producer,
        Self::Follower,
        Self::Cleaner,
        Self::Coordinator,
        Self::Essential,
    ];

    /// Whether this one is among the first `stopped` appenders.
    pub(crate) fn is_among(self, stopped: usize) -> bool {
        (self as usize) < stopped
    }
}

/// What is known about the space of one log directory.
#[derive(Debug)]
pub(crate) struct FreeSpace {
    setting: Floor,
    logs: usize,
    /// The total and the free bytes at the last measurement; `None` if the file system did not tell.
    measured: Option<(u64, u64)>,
    /// How many appenders the measurements have stopped.
    below_marks: usize,
    /// After a write has found the disk full: how many looks are left until the next trial write.
    looks_until_trial: Option<u32>,
}

impl FreeSpace {
    /// Without a floor.
    pub(crate) fn new() -> Self {
        Self {
            setting: Floor::Bytes(0),
            logs: 0,
            measured: None,
            below_marks: 0,
            looks_until_trial: None,
        }
    }

    pub(crate) fn set_floor(&mut self, setting: Floor) {
        self.setting = setting;
        self.on_measured(self.measured);
    }

    /// The total and the free bytes at the last measurement.
    pub(crate) fn measured(&self) -> Option<(u64, u64)> {
        self.measured
    }

    /// The number of logs counts from the next measurement on.
    pub(crate) fn set_logs(&mut self, logs: usize) {
        self.logs = logs;
    }

    /// Takes the total and the free bytes. A stopped appender goes on only somewhat above its mark, so that a block
    /// more or less changes nothing.
    pub(crate) fn on_measured(&mut self, measured: Option<(u64, u64)>) {
        self.measured = measured.filter(|(total, _)| *total > 0);
        let is_below = |appender: &&Appender| {
            let was_stopped = appender.is_among(self.below_marks);
            let mark = self.mark(**appender);
            let margin = if was_stopped { mark / 16 } else { 0 };
            self.free() < mark.saturating_add(margin)
        };
        self.below_marks = Appender::ALL.iter().take_while(is_below).count();
    }

    /// A write has found the disk or the quota full.
    pub(crate) fn on_write_failed(&mut self) {
        self.looks_until_trial.get_or_insert(0);
    }

    /// Files were removed, so the next look need not wait with its trial.
    pub(crate) fn on_files_removed(&mut self) {
        self.looks_until_trial = self.looks_until_trial.map(|_| 0);
    }

    /// One periodic look, after a measurement. Returns the size of the trial write that is due, if any. None is while
    /// the measurement shows that it would take the last space.
    pub(crate) fn on_look(&mut self) -> Option<u64> {
        let total = self.measured.map_or(u64::MAX, |(total, _)| total);
        let bytes = (total / 16).min(MAX_TRIAL_BYTES);
        let may_fit = self.free() / 2 >= bytes;
        let looks = self.looks_until_trial.as_mut()?;
        *looks = looks.saturating_sub(1);
        (*looks == 0 && may_fit).then(|| {
            *looks = LOOKS_BETWEEN_TRIALS;
            bytes
        })
    }

    pub(crate) fn on_trial_written(&mut self) {
        self.looks_until_trial = None;
    }

    /// The floor in bytes; 0 if there is none, or the size of the disk is unknown.
    fn floor(&self) -> u64 {
        match (self.setting, self.measured) {
            (_, None) => 0,
            (Floor::Bytes(bytes), _) => bytes,
            (Floor::Automatic, _) => self.automatic_floor(),
        }
    }

    fn automatic_floor(&self) -> u64 {
        let (total, _) = self.measured.unwrap_or_default();
        (self.logs as u64 * FLOOR_BYTES_PER_LOG + BASE_FLOOR_BYTES).min(total / SMALL_DISK_DIVISOR)
    }

    /// The free bytes below which `appender` is stopped. A raised floor stops only producers' records earlier.
    fn mark(&self, appender: Appender) -> u64 {
        let floor = self.floor();
        let eighth = floor.min(self.automatic_floor()) / 8;
        match appender {
            Appender::Producer => floor,
            Appender::Follower => floor / 2,
            Appender::Cleaner => 3 * eighth,
            Appender::Coordinator => 2 * eighth,
            Appender::Essential => eighth,
        }
    }

    /// How many bytes are free above the mark of `appender`; `u64::MAX` if there is no floor.
    pub(crate) fn left_for(&self, appender: Appender) -> u64 {
        match self.floor() {
            0 => u64::MAX,
            _ => self.free().saturating_sub(self.mark(appender)),
        }
    }

    fn free(&self) -> u64 {
        self.measured.map_or(u64::MAX, |(_, free)| free)
    }

    pub(crate) fn has_floor(&self) -> bool {
        self.setting != Floor::Bytes(0)
    }

    /// How many appenders are stopped.
    pub(crate) fn stopped(&self) -> usize {
        if self.looks_until_trial.is_some() && self.has_floor() {
            self.below_marks.max(Appender::Cleaner as usize)
        } else {
            self.below_marks
        }
    }

    /// Why producers are stopped, if they are.
    pub(crate) fn refusal(&self) -> Option<NoSpace> {
        let (free, floor) = (self.free(), self.floor());
        if self.below_marks > 0 {
            Some(NoSpace::BelowFloor { free, floor })
        } else {
            self.looks_until_trial.map(|_| NoSpace::WriteFailed)
        }
    }

    /// Whether `appender` may write `bytes`. A write may go down to half of its mark, but those of followers and of
    /// compaction not so far that they would take the coordinators' space.
    pub(crate) fn admit(&self, appender: Appender, bytes: u64) -> Result<(), NoSpace> {
        let (free, floor) = (self.free(), self.floor());
        let half = self.mark(appender) / 2;
        let lowest = match appender {
            Appender::Follower | Appender::Cleaner => half.max(self.mark(Appender::Cleaner)),
            _ => half,
        };
        match self.refusal() {
            Some(refusal) if appender.is_among(self.stopped()) => Err(refusal),
            _ if free.saturating_sub(bytes) < lowest => {
                Err(NoSpace::TooLarge { bytes, free, floor })
            }
            _ => Ok(()),
        }
    }

    /// Whether `bytes` can be preallocated without reaching the floor.
    pub(crate) fn can_spare(&self, bytes: u64) -> bool {
        self.stopped() == 0 && self.free().saturating_sub(bytes) >= self.floor()
    }

    /// How many bytes may be appended before the next measurement. It is a small part of what is left above the floor,
    /// since other brokers and programs may fill the same disk.
    pub(crate) fn allowance(&self) -> u64 {
        let floor = self.floor();
        match self.measured {
            _ if !self.has_floor() => u64::MAX,
            None => MAX_ALLOWANCE_BYTES,
            Some((_, free)) => (free.saturating_sub(floor) / 8)
                .max(self.mark(Appender::Essential) / 8)
                .min(MAX_ALLOWANCE_BYTES),
        }
    }

    pub(crate) fn room(&self) -> Room {
        let floor = self.floor();
        if self.refusal().is_some() {
            Room::Full
        } else if self.free() < floor.saturating_add(floor / 4) {
            Room::Low
        } else {
            Room::Ample
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Appender::{Cleaner, Coordinator, Essential, Follower, Producer};
    use super::*;

    const MIB: u64 = 1 << 20;
    const TIB: u64 = 1 << 40;

    fn disk(total: u64, free: u64) -> FreeSpace {
        let mut space = FreeSpace::new();
        space.set_floor(Floor::Automatic);
        space.on_measured(Some((total, free)));
        space
    }

    fn admitted(space: &FreeSpace) -> Vec<Appender> {
        let mut all = Appender::ALL.to_vec();
        all.retain(|appender| space.admit(*appender, 100).is_ok());
        all
    }

    #[test]
    fn appenders_stop_one_after_another() {
        for (free_mib, first) in [
            (64, 0),
            (63, 1),
            (32, 1),
            (31, 2),
            (23, 3),
            (15, 4),
            (7, 5),
            (0, 5),
        ] {
            let space = disk(TIB, free_mib * MIB);
            assert_eq!(admitted(&space), Appender::ALL[first..], "{free_mib} MiB");
        }
    }

    #[test]
    fn a_raised_floor_stops_no_coordinator() {
        let mut space = disk(TIB, 100 * MIB);
        space.set_floor(Floor::Bytes(TIB / 2));
        assert_eq!(admitted(&space), [Cleaner, Coordinator, Essential]);
    }

    #[test]
    fn compaction_leaves_the_coordinators_their_space() {
        let space = disk(TIB, 30 * MIB);
        assert_eq!(space.admit(Cleaner, 6 * MIB), Ok(()));
        assert!(space.admit(Cleaner, 7 * MIB).is_err());
    }

    #[test]
    fn a_crowded_laptop_and_a_tiny_disk_take_writes() {
        let mut laptop = disk(TIB, 0);
        laptop.set_logs(10_000);
        laptop.on_measured(Some((TIB, 300_000_000)));
        assert_eq!(laptop.admit(Producer, 100 * MIB), Ok(()));
        assert_eq!(laptop.room(), Room::Ample);
        assert_eq!(disk(16 * MIB, 4 * MIB).admit(Producer, MIB), Ok(()));
    }

    #[test]
    fn a_large_batch_may_cross_one_mark_and_stops_nobody_else() {
        let space = disk(TIB, 100 * MIB);
        assert_eq!(space.admit(Producer, 68 * MIB), Ok(()));
        let refusal = space.admit(Producer, 69 * MIB).expect_err("too large");
        assert!(
            refusal.to_string().contains("log.dir.min.free.bytes"),
            "{refusal}"
        );
        assert_eq!(space.admit(Follower, 76 * MIB), Ok(()));
        assert!(space.admit(Follower, 77 * MIB).is_err());
        assert_eq!(space.room(), Room::Ample);
    }

    #[test]
    fn a_disk_at_the_floor_does_not_flap() {
        let mut space = disk(TIB, 64 * MIB - 1);
        let rooms = [64, 67, 68, 64, 79, 80].map(|free_mib| {
            space.on_measured(Some((TIB, free_mib * MIB)));
            space.room()
        });
        use Room::{Ample, Full, Low};
        assert_eq!(rooms, [Full, Full, Low, Low, Low, Ample]);
    }

    #[test]
    fn there_is_no_floor_without_a_size_or_with_the_setting_0() {
        let mut off = disk(TIB, 0);
        off.set_floor(Floor::Bytes(0));
        off.on_write_failed();
        let mut unknown = disk(TIB, 0);
        unknown.on_measured(None);
        for space in [off, unknown, disk(0, 0)] {
            assert_eq!(admitted(&space), Appender::ALL);
        }
    }

    #[test]
    fn a_failed_write_overrules_the_measurement_until_a_trial_succeeds() {
        let mut space = disk(TIB, TIB);
        space.on_write_failed();
        space.on_measured(Some((TIB, TIB)));
        assert_eq!(admitted(&space), [Cleaner, Coordinator, Essential]);
        let trials = [(); 7].map(|()| space.on_look().is_some());
        assert_eq!(trials, [true, false, false, false, false, true, false]);
        space.on_files_removed();
        space.on_measured(Some((TIB, MAX_TRIAL_BYTES)));
        assert_eq!(space.on_look(), None, "it would take the last space");
        space.on_measured(Some((TIB, TIB)));
        assert_eq!(space.on_look(), Some(MAX_TRIAL_BYTES));
        space.on_trial_written();
        assert_eq!(admitted(&space), Appender::ALL);
    }
}
