//! All of a broker's logs: loading, creating, moving and deleting them, their checkpoints, and their periodic work.
//!
//! The manager has no timers. The server calls [`LogManager::run_flush`], [`LogManager::run_retention`],
//! `LogManager::run_cleaner`, [`LogManager::write_checkpoints`] and [`LogManager::delete_renamed`] at their
//! intervals.
//!
//! # Invariants
//!
//! - Each log directory is locked against other brokers for as long as the manager has it.
//! - A partition has one log in use. A log that cannot be opened stays offline, and no empty one is created in its
//!   place.
//! - The clean-shutdown markers are removed before the first log is opened, and written as the last step of
//!   [`LogManager::close`].
//! - A deleted log's entries leave the checkpoints before a new log of that name is created, so the new one inherits no
//!   offset.
//!
//! # Example
//!
//! A broker with `log.dirs=/a,/b` stopped cleanly while `orders-0`, in `/a`, ended at offset 130.
//!
//! 1. [`LogManager::open`] locks both directories and reads their checkpoints.
//! 2. [`LogManager::load_logs`] removes the markers, and opens `orders-0` without verifying checksums.
//! 3. [`LogManager::get_or_create`] creates `orders-1` and `orders-2`, one in each directory.
//! 4. The process is killed when `orders-0` ends at 180. The next start finds no marker, and verifies that log from its
//!    recovery point, 130.

mod checkpoints;
mod cleaner;
mod contents;
mod cordon;
mod deletion;
mod disks;
mod duplicates;
mod folders;
mod letter_case;
mod loading;
mod move_folders;
mod moves;
pub(crate) mod names;
mod presence;
mod sweeps;
mod types;
mod unloaded;
mod unusable;
mod upkeep;

use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwap;
use cleaner::Passes;
pub use contents::{QUORUM_LOG, QUORUM_LOG_HEADER_BYTES};
pub use contents::{RESERVE_BYTES, RESERVE_FILE};
use deletion::PendingRemoval;
use folders::{MoveFolder, is_present};
pub use folders::{check_link, is_same_dir};
use highwater_host::fs;
use highwater_host::memory::Account;
use moves::Moves;
use parking_lot::{Mutex, RwLock};
use presence::Presence;
pub use types::{
    FutureReplica, LogDirStatus, LogManagerSettings, MoveError, MoveStep, UnusableLogDir,
};

pub use crate::checkpoint::MetaProperties;
use crate::errors::StorageError;
use crate::free_space::Floor;
use crate::log::open::OpenLog;
use crate::log::{Log, LogsInUse, Throttle};
use crate::log_config::LogConfig;
pub use crate::log_dir::is_in_use;
use crate::log_dir::{FailureListener, LogDir};
use crate::producer_state::ProducerMemory;
use crate::types::{CLUSTER_METADATA_TOPIC, TopicId, TopicPartition};
pub use crate::upkeep::{UpkeepQueue, UpkeepSettings};

/// All of a broker's logs.
#[derive(Debug)]
pub struct LogManager {
    settings: ArcSwap<LogManagerSettings>,
    /// Those of `log.dirs`, and then `metadata.log.dir` if it is not one of them.
    dirs: Vec<Arc<LogDir>>,
    data_dir_count: usize,
    moves: Moves,
    /// The directories of `log.dirs` that could not be used at the start.
    unusable: Vec<UnusableLogDir>,
    /// By the paths of `dirs`.
    presence: Mutex<BTreeMap<PathBuf, Presence>>,
    /// Whether a check has seen the log of a controller.
    has_quorum_log: AtomicBool,
    /// Whether a log was created since a sweep last flushed the metadata log.
    has_new_logs: AtomicBool,
    logs: RwLock<HashMap<TopicPartition, Arc<Log>>>,
    in_use: Arc<LogsInUse>,
    offline: Mutex<BTreeMap<TopicPartition, StorageError>>,
    /// Changes under the `changing` lock.
    pending_removals: Mutex<BTreeMap<TopicPartition, Vec<PendingRemoval>>>,
    passes: Passes,
    cleaner_throttle: Throttle,
    /// Held to create, delete or move a log, so that those changes happen one at a time.
    changing: Mutex<()>,
    /// The round-robin counter that picks the directory of the next new log.
    next_dir: AtomicUsize,
    producer_memory: OnceLock<Arc<ProducerMemory>>,
}

impl LogManager {
    /// Creates and locks the log directories, and reads their checkpoints; opens no log yet. The clean-shutdown markers
    /// stay until the first log is opened, so that a start that ends before then changes nothing.
    ///
    /// # Errors
    /// [`StorageError::DirectoryInUse`] when another broker has one of them; else when one cannot be used.
    pub fn open(settings: LogManagerSettings) -> Result<Self, StorageError> {
        Self::open_with(settings, false)
    }

    /// As [`LogManager::open`], but a directory whose disk fails becomes one of the
    /// [unusable](LogManager::unusable_dirs) ones.
    ///
    /// # Errors
    /// Those of [`LogManager::open`], if they concern the directory of the metadata log, leave none of `log.dirs`
    /// usable, or are no failure of a disk.
    pub fn open_usable(settings: LogManagerSettings) -> Result<Self, StorageError> {
        Self::open_with(settings, true)
    }

    /// Opens the log directories and completes interrupted moves. With `skips_failed`, a directory whose disk has
    /// failed is listed as unusable, unless the node cannot start without it.
    fn open_with(settings: LogManagerSettings, skips_failed: bool) -> Result<Self, StorageError> {
        let (mut dirs, mut unusable, mut move_folders) = (Vec::new(), Vec::new(), Vec::new());
        for path in &settings.log_dirs {
            let opened = LogDir::open(path).map(Arc::new).and_then(|log_dir| {
                move_folders.extend(MoveFolder::list(&log_dir)?);
                dirs.push(log_dir);
                Ok(())
            });
            if let Err(error) = opened {
                if !skips_failed
                    || !error.is_disk_failure()
                    || settings.is_needed(path, unusable.len())
                {
                    return Err(error);
                }
                let (path, reason) = (path.clone(), error.to_string());
                unusable.push(UnusableLogDir { path, reason });
            }
        }
        let separate = settings
            .separate_metadata_dir()
            .map(LogDir::open)
            .transpose()?;
        let mut manager = Self::over(settings, dirs).without(unusable);
        manager.dirs.extend(separate.map(Arc::new));
        manager.recover_moves(move_folders)?;
        Ok(manager)
    }

    /// A manager of the opened directories `dirs`, with no logs yet.
    fn over(settings: LogManagerSettings, dirs: Vec<Arc<LogDir>>) -> Self {
        let manager = Self {
            cleaner_throttle: Throttle::new(settings.cleaner_io_max_bytes_per_second),
            moves: Moves::new(settings.move_bytes_per_second),
            settings: ArcSwap::from_pointee(settings.clone()),
            data_dir_count: dirs.len(),
            dirs,
            unusable: Vec::new(),
            presence: Mutex::default(),
            has_quorum_log: AtomicBool::new(false),
            has_new_logs: AtomicBool::new(false),
            logs: RwLock::default(),
            in_use: Arc::default(),
            offline: Mutex::default(),
            pending_removals: Mutex::default(),
            passes: Passes::default(),
            changing: Mutex::default(),
            next_dir: AtomicUsize::new(0),
            producer_memory: OnceLock::new(),
        };
        manager.reconfigure(settings);
        manager
    }

    /// Puts other settings into effect, from the next sweep, compaction or loading on. The directories stay.
    pub fn reconfigure(&self, settings: LogManagerSettings) {
        let floor = u64::try_from(settings.min_free_bytes).map_or(Floor::Automatic, Floor::Bytes);
        for log_dir in self.data_dirs() {
            log_dir.set_floor(floor);
        }
        self.cleaner_throttle
            .set_rate(settings.cleaner_io_max_bytes_per_second);
        self.moves.throttle.set_rate(settings.move_bytes_per_second);
        if let Some(memory) = self.producer_memory.get() {
            (memory.expiration_ms).store(settings.producer_id_expiration_ms, Ordering::Relaxed);
        }
        let threads = settings.cleaner_threads;
        self.settings.store(Arc::new(settings));
        self.passes.set_threads(threads);
    }

    /// Has the producers of the logs that are opened from now on count against `account`. Only the first call counts.
    pub fn limit_producers(&self, account: Account) -> &Arc<ProducerMemory> {
        self.producer_memory.get_or_init(|| {
            Arc::new(ProducerMemory {
                account,
                expiration_ms: self.settings.load().producer_id_expiration_ms.into(),
                needs_room: false.into(),
                forgotten_at_work: 0.into(),
            })
        })
    }

    /// All directories, with that of the metadata log.
    pub(crate) fn dirs(&self) -> &[Arc<LogDir>] {
        &self.dirs
    }

    /// The directories for the logs of topics.
    fn data_dirs(&self) -> &[Arc<LogDir>] {
        &self.dirs[..self.data_dir_count]
    }

    /// The usable ones of `log.dirs`. What `meta.properties` says of each is read with [`MetaProperties::read`].
    pub fn log_dirs(&self) -> Vec<LogDirStatus> {
        self.data_dirs()
            .iter()
            .map(|log_dir| {
                let mark = log_dir.valid_clean_mark();
                let (total_bytes, usable_bytes) = log_dir.space();
                LogDirStatus {
                    path: log_dir.path().to_owned(),
                    was_clean: mark.is_some(),
                    previous_broker_epoch: mark.map_or(-1, |mark| mark.broker_epoch),
                    total_bytes,
                    usable_bytes: usable_bytes + log_dir.upkeep.reserved_bytes(),
                }
            })
            .collect()
    }

    /// Registers `listener` to be called once for each log that goes offline from now on ([`Log::failure`]). Only the
    /// first registration counts. The listener runs under the log's locks, so it must not wait.
    pub fn watch_failures(&self, listener: Arc<dyn Fn(&TopicPartition) + Send + Sync>) {
        for log_dir in &self.dirs {
            log_dir.watch_failures(FailureListener(Arc::clone(&listener)));
        }
    }

    /// Does one round of the disk watchdog. A directory hangs while one of its disk operations has lasted for more than
    /// `max_looks` rounds. Returns the directories that have begun (`true`) or ceased (`false`) to hang. Does not touch
    /// the disk.
    pub fn look_at_calls(&self, max_looks: u64) -> Vec<(&Path, bool)> {
        let dirs = self.data_dirs().iter();
        dirs.filter_map(|dir| Some((dir.path(), dir.calls.look(max_looks)?)))
            .collect()
    }

    /// Whether the disk watchdog's last round has found one of `log.dirs` with a disk operation that has lasted too
    /// long.
    pub fn hangs(&self) -> bool {
        self.data_dirs().iter().any(|dir| dir.calls.hangs())
    }

    /// Restores the clean-shutdown markers that the start found, for a start that ends after logs were opened but
    /// before anything was written to them. The manager must not be used afterwards.
    ///
    /// # Errors
    /// When a mark cannot be written; the next start recovers that directory's logs.
    pub fn leave_unchanged(&self) -> Result<(), StorageError> {
        let mut result = Ok(());
        for log_dir in &self.dirs {
            result = result.and(log_dir.restore_clean_mark());
        }
        result
    }

    /// Removes the clean-shutdown markers of all directories, which must precede the opening of any log. Before
    /// that it syncs the small files of the directories that were copied here.
    fn remove_clean_marks(&self) -> Result<(), StorageError> {
        self.dirs.iter().for_each(|dir| dir.sync_copied_own_files());
        self.dirs
            .iter()
            .try_for_each(|log_dir| log_dir.remove_clean_mark())
    }

    /// Opens and recovers the existing log in `dir`, with the offsets that the checkpoints of `log_dir` have for it.
    fn open_log(
        &self,
        log_dir: &Arc<LogDir>,
        topic_partition: &TopicPartition,
        dir: &Path,
        config: LogConfig,
        now_ms: i64,
    ) -> Result<Arc<Log>, StorageError> {
        self.adopt_cleaner_offset(log_dir, topic_partition)?;
        let may_be_copied = log_dir.may_be_copied(topic_partition, dir);
        let log = OpenLog {
            topic_partition: topic_partition.clone(),
            log_dir: Arc::clone(log_dir),
            dir: dir.to_owned(),
            config,
            was_clean: log_dir.clean_mark().is_some(),
            recovery_point: log_dir.recovery_points.get(topic_partition).unwrap_or(0),
            log_start_offset: log_dir.log_start_offsets.get(topic_partition),
            high_watermark: log_dir.high_watermarks.get(topic_partition),
            producer_id_expiration_ms: self.settings.load().producer_id_expiration_ms,
            producer_memory: self.producer_memory.get().cloned(),
            now_ms,
        }
        .open()
        .or_else(|error| check_link(dir).and(Err(error)))?;
        let log = Arc::new(log);
        (log_dir.journal).on_opened(topic_partition, Arc::<Log>::downgrade(&log));
        if may_be_copied || log_dir.has_restored_segment(&log) {
            log_dir.add_copied(&log)?;
        }
        Ok(log)
    }

    /// The partition's log, if it is here and online.
    pub fn get(&self, topic_partition: &TopicPartition) -> Option<Arc<Log>> {
        self.find(topic_partition)
            .filter(|log| log.failure().is_none())
    }

    /// The partition's open log, even if it has gone offline since.
    fn find(&self, topic_partition: &TopicPartition) -> Option<Arc<Log>> {
        self.logs.read().get(topic_partition).cloned()
    }

    /// Returns the partition's log, after opening or creating it if need be, and gives it `topic_id`. `config` applies
    /// only to a log that was not open yet. The metadata log is opened this way too, before [`LogManager::load_logs`].
    ///
    /// # Errors
    /// When the partition is offline, its directory belongs to another topic id, or cannot be made.
    pub fn get_or_create(
        &self,
        topic_partition: &TopicPartition,
        topic_id: Option<TopicId>,
        config: LogConfig,
        now_ms: i64,
    ) -> Result<Arc<Log>, StorageError> {
        let _changing = self.changing.lock();
        self.retry_removal(topic_partition)?;
        self.load_again_if_offline(topic_partition, &config, now_ms)?;
        let log = match self.find(topic_partition) {
            Some(log) => log,
            None => {
                self.remove_clean_marks()?;
                let log = self.create_or_open(topic_partition, config, now_ms)?;
                self.insert(&log);
                log
            }
        };
        log.check_online()?;
        if let Some(topic_id) = topic_id {
            log.set_topic_id(topic_id)?;
        }
        Ok(log)
    }

    /// The directories in which a partition's log may be.
    fn dirs_for(&self, topic_partition: &TopicPartition) -> &[Arc<LogDir>] {
        if *topic_partition.topic == *CLUSTER_METADATA_TOPIC {
            &self.dirs
        } else {
            self.data_dirs()
        }
    }

    /// Opens the partition's directory if a log directory has one, and otherwise creates a new log.
    fn create_or_open(
        &self,
        topic_partition: &TopicPartition,
        config: LogConfig,
        now_ms: i64,
    ) -> Result<Arc<Log>, StorageError> {
        let name = topic_partition.to_string();
        let preferred = self.moves.preferred_dirs.lock().remove(topic_partition);
        for log_dir in self.dirs_for(topic_partition) {
            let dir = log_dir.path().join(&name);
            if is_present(&dir) {
                self.check_own_dir(topic_partition, &dir)?;
                return self.open_log(log_dir, topic_partition, &dir, config, now_ms);
            }
        }
        self.forget_cleaner_offsets_left_behind(topic_partition);
        // Picks the log directory round robin, and goes on to the next if one is full or has failed.
        let turn = self.next_dir.fetch_add(1, Ordering::Relaxed);
        let mut error = StorageError::UnknownPartition(topic_partition.clone());
        let candidates: Vec<_> = if *topic_partition.topic == *CLUSTER_METADATA_TOPIC {
            let is_wanted = |dir: &&Arc<LogDir>| self.settings.load().is_metadata_dir(dir.path());
            self.dirs.iter().filter(is_wanted).collect()
        } else {
            self.dirs_for_new_log(preferred.as_ref(), turn)
        };
        for log_dir in candidates {
            match self.create_in(log_dir, topic_partition, config.clone(), now_ms) {
                Ok(log) => {
                    if *topic_partition.topic != *CLUSTER_METADATA_TOPIC {
                        self.has_new_logs.store(true, Ordering::Release);
                    }
                    return Ok(Arc::new(log));
                }
                Err(failed) => {
                    tracing::error!(
                        %topic_partition, log_dir = %log_dir.path().display(), error = %failed,
                        "cannot create the partition's log in this log directory"
                    );
                    error = failed;
                }
            }
        }
        Err(error)
    }

    /// Creates the directory and the empty log of a new partition in `log_dir`.
    fn create_in(
        &self,
        log_dir: &Arc<LogDir>,
        topic_partition: &TopicPartition,
        config: LogConfig,
        now_ms: i64,
    ) -> Result<Log, StorageError> {
        log_dir.check_not_gone()?;
        let _call = log_dir.calls.begin();
        let dir = log_dir.path().join(topic_partition.to_string());
        // The new log must not inherit the checkpointed offsets of a deleted one with the same name.
        log_dir.forget(std::slice::from_ref(topic_partition))?;
        log_dir.high_watermarks.lower(topic_partition, 0)?;
        if *topic_partition.topic != *CLUSTER_METADATA_TOPIC {
            // By this file, recovery tells a gap that a power cut left from one in a log that was copied here.
            log_dir.recovery_points.create_if_absent()?;
            // Without this file, a crash during the first deletion would look like its loss.
            log_dir.log_start_offsets.create_if_absent()?;
        }
        fs::create_dir(&dir).map_err(|error| StorageError::io("create", &dir, error))?;
        log_dir.note_change();
        let log = OpenLog {
            topic_partition: topic_partition.clone(),
            log_dir: Arc::clone(log_dir),
            dir: dir.clone(),
            config,
            was_clean: true,
            recovery_point: 0,
            log_start_offset: None,
            high_watermark: None,
            producer_id_expiration_ms: self.settings.load().producer_id_expiration_ms,
            producer_memory: self.producer_memory.get().cloned(),
            now_ms,
        }
        .open();
        log.inspect_err(|_| {
            // A half-created directory would be in the way of the next attempt.
            let _ = fs::remove_dir_all(&dir);
        })
    }

    /// All logs that were opened, also those that have failed since.
    pub fn logs(&self) -> Vec<Arc<Log>> {
        self.logs_where(|_| true)
    }

    /// Makes `log` the log of its partition, and returns the one that it replaces.
    fn insert(&self, log: &Arc<Log>) -> Option<Arc<Log>> {
        let before = (self.logs.write()).insert(log.topic_partition().clone(), Arc::clone(log));
        self.in_use.register(log);
        before
    }

    /// The partitions whose logs have been used since about the last sweep.
    pub fn partitions_in_use(&self) -> Vec<TopicPartition> {
        self.in_use.names()
    }

    /// The logs that are not idle, and so need a sweep.
    fn logs_in_use(&self) -> Vec<Arc<Log>> {
        let logs = self.in_use.names().into_iter();
        let logs = logs.filter_map(|name| self.find(&name));
        logs.filter(|log| !log.is_idle()).collect()
    }

    /// The open logs for which `is_wanted` holds. It runs under the lock of the table of logs, so it must not wait.
    pub(crate) fn logs_where(&self, is_wanted: impl Fn(&Log) -> bool) -> Vec<Arc<Log>> {
        let logs = self.logs.read();
        logs.values()
            .filter(|log| is_wanted(log))
            .cloned()
            .collect()
    }

    /// The partitions whose logs could not be opened or have failed since, and why.
    pub fn offline_partitions(&self) -> Vec<(TopicPartition, StorageError)> {
        let logs = self.logs();
        let failed = logs
            .iter()
            .filter_map(|log| Some((log.topic_partition(), log.failure()?)));
        let offline = self.offline.lock();
        let all = offline.iter().chain(failed);
        all.map(|(topic_partition, error)| (topic_partition.clone(), error.clone()))
            .collect()
    }
}

#[cfg(test)]
mod tests;
