//! Measures the free space of a log directory, and admits appends by [the floor](crate::free_space).
//!
//! An append only counts down an allowance. The file system is asked when that is used up, and at each periodic look.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, AtomicUsize};

use highwater_host::{aside, fs};
use highwater_types::{DiskState, Room};
use parking_lot::Mutex;

use super::LogDir;
use crate::errors::{StorageError, if_found};
use crate::free_space::{Appender, Floor, FreeSpace, is_nearly_full};
use crate::log_config::LogConfig;
use crate::log_manager::{RESERVE_BYTES, RESERVE_FILE};
use crate::segment::Segment;
use crate::types::{CLUSTER_METADATA_TOPIC, TopicPartition};

const TRIAL_FILE: &str = ".trial";

/// The state of a directory's free space, with copies of what each append reads.
#[derive(Debug)]
pub(super) struct Space {
    state: Mutex<FreeSpace>,
    stopped: AtomicUsize,
    allowance: AtomicI64,
    left_for_followers: AtomicU64,
    /// Something other than a write of records has lacked space since the last look. Those may well succeed.
    is_short: AtomicBool,
}

impl Space {
    pub(super) fn new() -> Self {
        Self {
            state: Mutex::new(FreeSpace::new()),
            stopped: AtomicUsize::new(0),
            allowance: AtomicI64::new(0),
            left_for_followers: AtomicU64::new(u64::MAX),
            is_short: AtomicBool::new(false),
        }
    }
}

impl LogDir {
    /// Takes `bytes` of the free space for `appender`. Waits for the disk only when the allowance is used up.
    ///
    /// # Errors
    /// One that [is a full disk](StorageError::is_storage_full) and names the setting.
    pub(crate) fn claim(&self, appender: Appender, bytes: usize) -> Result<(), StorageError> {
        if self.claim_from_allowance(appender, bytes) {
            return Ok(());
        }
        if !appender.is_among(self.space.stopped.load(Relaxed)) {
            aside::run(|| self.measure());
            // The measurement does not show this write yet.
            self.space.allowance.fetch_sub(bytes as i64, Relaxed);
        }
        let admitted = self.space.state.lock().admit(appender, bytes as u64);
        admitted.map_err(|cause| StorageError::NoSpace {
            log_dir: self.path.clone(),
            cause,
        })
    }

    /// Like [`Self::claim`], but says no where that would have to measure.
    pub(crate) fn claim_from_allowance(&self, appender: Appender, bytes: usize) -> bool {
        !appender.is_among(self.space.stopped.load(Relaxed))
            && self.space.allowance.fetch_sub(bytes as i64, Relaxed) >= bytes as i64
    }

    /// Creates a segment in `dir`. With a floor, `preallocate` has effect only while the disk can spare a whole segment.
    pub(crate) fn create_segment(
        &self,
        dir: &Arc<Path>,
        base_offset: i64,
        suffix: &str,
        config: &LogConfig,
    ) -> Result<Segment, StorageError> {
        let create = || Segment::create_with_suffix(dir, base_offset, suffix, config);
        if !config.preallocate || !self.space.state.lock().has_floor() {
            return create();
        }
        self.measure();
        let can_spare = (self.space.state.lock()).can_spare(config.segment_bytes.into());
        match can_spare.then(create) {
            Some(Err(error)) if error.is_storage_full() => self.note_shortage(),
            Some(created) => return created.inspect(|_| self.measure()),
            None => {}
        }
        Segment::create_unreserved(dir, base_offset, suffix, config)
    }

    pub(crate) fn set_floor(&self, floor: Floor) {
        self.update_space(|space| space.set_floor(floor));
        self.space.allowance.store(0, Relaxed);
    }

    /// Stops producers if `error`, of writing or flushing records, says that the disk is full.
    pub(crate) fn note_failed_write(&self, error: &StorageError) {
        if error.is_storage_full() {
            self.update_space(FreeSpace::on_write_failed);
        }
    }

    /// Notes a [shortage](Self::note_shortage) if `error` says that the disk is full. That stops no producer, since the
    /// disk may lack only inodes, of which an append needs none.
    pub(crate) fn note_error(&self, error: &StorageError) {
        if error.is_storage_full() && !matches!(error, StorageError::NoSpace { .. }) {
            self.note_shortage();
        }
    }

    /// Deletes the reserve of the metadata log if that lies in this directory, for a deletion that needs space before it
    /// frees `bytes`, which must be more. Says whether it did. Its owner creates it again.
    pub(crate) fn release_reserve(&self, bytes: u64) -> Result<bool, StorageError> {
        if bytes <= RESERVE_BYTES as u64 {
            return Ok(false);
        }
        let metadata_log = TopicPartition::new(CLUSTER_METADATA_TOPIC, 0).to_string();
        let path = self.path.join(metadata_log).join(RESERVE_FILE);
        let removed = if_found(fs::remove_file(&path));
        Ok(removed
            .map_err(|error| StorageError::io("remove", &path, error))?
            .is_some())
    }

    /// Has all space that is reserved or waits for its deletion freed, and refuses nobody.
    pub(crate) fn note_shortage(&self) {
        if !self.space.is_short.swap(true, Relaxed) {
            self.upkeep.steps.wake();
        }
    }

    /// Whether the floor is reached, or a write has found the disk full and no trial write has succeeded since.
    pub(crate) fn is_full(&self) -> bool {
        self.space.is_short.load(Relaxed) || self.room() == Room::Full
    }

    pub(crate) fn room(&self) -> Room {
        self.space.state.lock().room()
    }

    /// The state of the disk, by the last measurements.
    pub(crate) fn state(&self) -> DiskState {
        DiskState {
            room: self.room(),
            headroom: self.left_for_followers(),
            syncs: self.sync_time(),
        }
    }

    /// Whether the disk is known to be nearly full, or nearly at its floor, once so many `bytes` are appended and
    /// `reserved_bytes` preallocated.
    pub(crate) fn is_short_of_space(&self, bytes: u64, reserved_bytes: u64) -> bool {
        let above_floor = self.left_for(Appender::Producer);
        bytes >= above_floor - above_floor / 4
            || aside::run(|| fs::space(&self.path)).is_ok_and(|disk| {
                let left = disk.usable_bytes.saturating_sub(bytes + reserved_bytes);
                is_nearly_full(disk.total_bytes, left)
            })
    }

    pub(crate) fn measured_space(&self) -> Option<(u64, u64)> {
        self.space.state.lock().measured()
    }

    /// The free bytes above the mark of `appender`, by the last measurement; `u64::MAX` if there is no floor.
    pub(crate) fn left_for(&self, appender: Appender) -> u64 {
        self.space.state.lock().left_for(appender)
    }

    /// The same for followers, or 0 while they are stopped. It takes no lock: each append of a leader asks for it.
    pub(crate) fn left_for_followers(&self) -> u64 {
        self.space.left_for_followers.load(Relaxed)
    }

    /// The periodic look at a directory of a broker with so many `logs`. If it is full or nearly so, this removes all files
    /// that wait for that. Then it measures, and makes the trial write that is due.
    pub(crate) fn look_at_space(&self, logs: usize) {
        self.space.state.lock().set_logs(logs);
        if self.is_full() || self.room() == Room::Low {
            self.unlink_deleted(i64::MAX);
        }
        self.space.is_short.store(false, Relaxed);
        self.measure();
        let Some(bytes) = self.space.state.lock().on_look() else {
            return;
        };
        match self.write_trial(TRIAL_FILE, bytes) {
            Ok(()) => self.update_space(FreeSpace::on_trial_written),
            Err(error) if error.is_storage_full() => {}
            Err(error) => tracing::warn!(%error, "cannot try whether the disk has space again"),
        }
    }

    /// Lets appends go on at once if the removal of files has made room.
    pub(super) fn on_files_removed(&self) {
        self.space.state.lock().on_files_removed();
        self.measure();
    }

    fn measure(&self) {
        let measured = fs::writable_space(&self.path).inspect_err(|error| {
            tracing::debug!(log_dir = %self.path.display(), %error, "no floor: the free disk space is unknown");
        });
        let measured = measured
            .ok()
            .map(|disk| (disk.total_bytes, disk.usable_bytes));
        self.update_space(|space| {
            space.on_measured(measured);
            let allowance = i64::try_from(space.allowance()).unwrap_or(i64::MAX);
            self.space.allowance.store(allowance, Relaxed);
        });
    }

    /// Applies `change`, and reports a disk that has become full or has space again.
    fn update_space(&self, change: impl FnOnce(&mut FreeSpace)) {
        let (before, now) = {
            let mut space = self.space.state.lock();
            let before = space.refusal();
            change(&mut space);
            self.space.stopped.store(space.stopped(), Relaxed);
            let left = if Appender::Follower.is_among(space.stopped()) {
                0
            } else {
                space.left_for(Appender::Follower)
            };
            self.space.left_for_followers.store(left, Relaxed);
            (before, space.refusal())
        };
        let log_dir = self.path.display();
        match (before, now) {
            (None, Some(refusal)) => {
                tracing::warn!(%log_dir, "{refusal}");
                // The upkeep that this wakes releases reserved space.
                self.upkeep.steps.wake();
            }
            (Some(_), None) => tracing::info!(%log_dir, "disk space is available again"),
            _ => {}
        }
    }

    /// Writes `bytes` to the disk, in a file of that `name`, and frees them again.
    pub(super) fn write_trial(&self, name: &str, bytes: u64) -> Result<(), StorageError> {
        let path = self.path.join(name);
        let written = fs::create(&path).and_then(|file| {
            // Without a name, the file outlasts no crash.
            fs::remove_file(&path)?;
            fs::occupy(&file, bytes as usize)
        });
        written.map_err(|error| StorageError::io("write", &path, error))
    }
}
