//! All of a broker's logs: opening them on a few threads, making and deleting them, checkpoints, and the sweeps
//! that the server calls with the time.

mod cleaner;
mod contents;
mod duplicates;
mod letter_case;
mod loading;
mod names;
mod sweeps;
mod types;
mod unloaded;
mod unusable;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use arc_swap::ArcSwap;
use highwater_host::fs;
use names::{Fate, unique_dir_name};
use parking_lot::{Mutex, RwLock};
pub use types::{LogDirStatus, LogManagerSettings, UnusableLogDir};

pub use crate::checkpoint::MetaProperties;
use crate::errors::StorageError;
use crate::log::open::OpenLog;
use crate::log::{Log, Throttle};
use crate::log_config::LogConfig;
pub use crate::log_dir::is_in_use;
use crate::log_dir::{FailureListener, LogDir};
use crate::types::{CLUSTER_METADATA_TOPIC, TopicId, TopicPartition};

/// All of a broker's logs.
#[derive(Debug)]
pub struct LogManager {
    settings: ArcSwap<LogManagerSettings>,
    dirs: Vec<Arc<LogDir>>,
    /// Those of `log.dirs` that are not among `dirs`.
    unusable: Vec<UnusableLogDir>,
    logs: RwLock<HashMap<TopicPartition, Arc<Log>>>,
    offline: Mutex<BTreeMap<TopicPartition, StorageError>>,
    /// Partitions whose compaction failed for good.
    uncleanable: Mutex<HashSet<TopicPartition>>,
    cleaner_throttle: Throttle,
    /// One log is made or deleted at a time.
    changing: Mutex<()>,
    /// Where the next new log goes.
    next_dir: AtomicUsize,
}

impl LogManager {
    /// Makes and locks the directories, and reads their checkpoints; opens no log yet. The marks of a clean stop
    /// stay on the disk until the first log is opened, so that a start that ends before that changes nothing.
    ///
    /// # Errors
    /// [`StorageError::DirectoryInUse`] when another broker has one of them; else when one cannot be used.
    pub fn open(settings: LogManagerSettings) -> Result<Self, StorageError> {
        let mut dirs = Vec::with_capacity(settings.log_dirs.len());
        for path in &settings.log_dirs {
            dirs.push(Arc::new(LogDir::open(path)?));
        }
        Ok(Self::over(settings, dirs))
    }

    fn over(settings: LogManagerSettings, dirs: Vec<Arc<LogDir>>) -> Self {
        Self {
            cleaner_throttle: Throttle::new(settings.cleaner_io_max_bytes_per_second),
            settings: ArcSwap::from_pointee(settings),
            dirs,
            unusable: Vec::new(),
            logs: RwLock::default(),
            offline: Mutex::default(),
            uncleanable: Mutex::default(),
            changing: Mutex::default(),
            next_dir: AtomicUsize::new(0),
        }
    }

    /// Puts other settings into effect, from the next sweep, compaction or loading on. The directories stay.
    pub fn reconfigure(&self, settings: LogManagerSettings) {
        self.set_cleaner_io_max_bytes_per_second(settings.cleaner_io_max_bytes_per_second);
        self.settings.store(Arc::new(settings));
    }

    /// The log directories. What `meta.properties` says of each is read with [`MetaProperties::read`].
    pub fn log_dirs(&self) -> Vec<LogDirStatus> {
        self.dirs
            .iter()
            .map(|log_dir| {
                let mark = log_dir.valid_clean_mark();
                let (total_bytes, usable_bytes) = log_dir.space();
                LogDirStatus {
                    path: log_dir.path().to_owned(),
                    was_clean: mark.is_some(),
                    previous_broker_epoch: mark.map_or(-1, |mark| mark.broker_epoch),
                    total_bytes,
                    usable_bytes,
                }
            })
            .collect()
    }

    /// Has `listener` told of every log that fails from now on ([`Log::failure`]), once; only the first call does
    /// anything. It is called while the log is locked, so it must not wait.
    pub fn watch_failures(&self, listener: Arc<dyn Fn(&TopicPartition) + Send + Sync>) {
        for log_dir in &self.dirs {
            log_dir.watch_failures(FailureListener(Arc::clone(&listener)));
        }
    }

    /// Puts back the marks of a clean stop that were found, for a start that ends after logs were opened and before
    /// anything was written to them. The manager must not be used afterwards.
    ///
    /// # Errors
    /// When a mark cannot be written; the next start recovers that directory's logs.
    pub fn leave_unchanged(&self) -> Result<(), StorageError> {
        let mut result = Ok(());
        for log_dir in &self.dirs {
            result = result.and(log_dir.put_mark_back());
        }
        result
    }

    fn take_marks_off(&self) -> Result<(), StorageError> {
        self.dirs
            .iter()
            .try_for_each(|log_dir| log_dir.take_mark_off())
    }

    fn open_log(
        &self,
        log_dir: &Arc<LogDir>,
        topic_partition: &TopicPartition,
        dir: &Path,
        config: LogConfig,
        now_ms: i64,
    ) -> Result<Log, StorageError> {
        OpenLog {
            topic_partition: topic_partition.clone(),
            log_dir: Arc::clone(log_dir),
            dir: dir.to_owned(),
            config,
            was_clean: log_dir.clean_mark().is_some(),
            recovery_point: log_dir.recovery_points.get(topic_partition).unwrap_or(0),
            log_start_offset: log_dir.log_start_offsets.get(topic_partition),
            high_watermark: log_dir.high_watermarks.get(topic_partition),
            producer_id_expiration_ms: self.settings.load().producer_id_expiration_ms,
            now_ms,
        }
        .open()
    }

    /// The partition's log, if it is here and online.
    pub fn get(&self, topic_partition: &TopicPartition) -> Option<Arc<Log>> {
        self.find(topic_partition)
            .filter(|log| log.failure().is_none())
    }

    fn find(&self, topic_partition: &TopicPartition) -> Option<Arc<Log>> {
        self.logs.read().get(topic_partition).cloned()
    }

    /// The partition's log, opened or made. Also how the metadata log is opened, before
    /// [`LogManager::load_logs`].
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
        if let Some(error) = self.offline.lock().get(topic_partition) {
            return Err(StorageError::Offline {
                topic_partition: topic_partition.clone(),
                reason: error.to_string(),
            });
        }
        let log = match self.find(topic_partition) {
            Some(log) => log,
            None => {
                self.take_marks_off()?;
                let log = Arc::new(self.create_or_open(topic_partition, config, now_ms)?);
                self.logs
                    .write()
                    .insert(topic_partition.clone(), Arc::clone(&log));
                log
            }
        };
        if let Some(failure) = log.failure() {
            return Err(StorageError::Offline {
                topic_partition: topic_partition.clone(),
                reason: failure.to_string(),
            });
        }
        if let Some(topic_id) = topic_id {
            log.set_topic_id(topic_id)?;
        }
        Ok(log)
    }

    fn create_or_open(
        &self,
        topic_partition: &TopicPartition,
        config: LogConfig,
        now_ms: i64,
    ) -> Result<Log, StorageError> {
        let name = topic_partition.to_string();
        for log_dir in &self.dirs {
            let dir = log_dir.path().join(&name);
            if dir.is_dir() {
                self.check_own_dir(topic_partition, &dir)?;
                return self.open_log(log_dir, topic_partition, &dir, config, now_ms);
            }
        }
        // Where the turn is, or where there is space and a disk that works.
        let first = self.next_dir.fetch_add(1, Ordering::Relaxed);
        let mut error = StorageError::UnknownPartition(topic_partition.clone());
        for turn in 0..self.dirs.len() {
            let log_dir = &self.dirs[first.wrapping_add(turn) % self.dirs.len()];
            match self.create_in(log_dir, topic_partition, config.clone(), now_ms) {
                Ok(log) => return Ok(log),
                Err(failed) => {
                    tracing::error!(%topic_partition, log_dir = %log_dir.path().display(), error = %failed, "a log cannot be made there");
                    error = failed;
                }
            }
        }
        Err(error)
    }

    fn create_in(
        &self,
        log_dir: &Arc<LogDir>,
        topic_partition: &TopicPartition,
        config: LogConfig,
        now_ms: i64,
    ) -> Result<Log, StorageError> {
        let dir = log_dir.path().join(topic_partition.to_string());
        // A new partition must not begin where an old one of the same name did.
        forget_checkpoints(log_dir, topic_partition)?;
        log_dir.high_watermarks.lower(topic_partition, 0)?;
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
            now_ms,
        }
        .open();
        log.inspect_err(|_| {
            // Half a directory would be in the way of the next try.
            let _ = fs::remove_dir_all(&dir);
        })
    }

    /// All logs that were opened, also those that have failed since.
    pub fn logs(&self) -> Vec<Arc<Log>> {
        self.logs.read().values().cloned().collect()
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

    /// Ends the log and renames its directory away; the files go in [`LogManager::delete_renamed`]. Works for an
    /// offline partition too.
    ///
    /// # Errors
    /// When the partition is not here, or its directory cannot be renamed.
    pub fn delete(
        &self,
        topic_partition: &TopicPartition,
        now_ms: i64,
    ) -> Result<(), StorageError> {
        self.take_away(topic_partition, now_ms, Fate::Deleted)
    }

    /// Closes the log and renames its directory to `….<unique>-stray`, as Apache Kafka does with a
    /// log that belongs to no partition of this broker. Nothing is ever deleted there.
    ///
    /// # Errors
    /// As [`LogManager::delete`].
    pub fn set_aside(
        &self,
        topic_partition: &TopicPartition,
        now_ms: i64,
    ) -> Result<(), StorageError> {
        self.take_away(topic_partition, now_ms, Fate::Stray)
    }

    fn take_away(
        &self,
        topic_partition: &TopicPartition,
        now_ms: i64,
        fate: Fate,
    ) -> Result<(), StorageError> {
        let _changing = self.changing.lock();
        let log = self.logs.write().remove(topic_partition);
        let delay_ms = log
            .as_ref()
            .map_or(0, |log| log.config().file_delete_delay_ms);
        if let Some(log) = &log {
            log.abandon();
        }
        self.uncleanable.lock().remove(topic_partition);
        let was_offline = self.offline.lock().remove(topic_partition).is_some();
        let name = topic_partition.to_string();
        let mut was_found = false;
        for log_dir in &self.dirs {
            let from = log_dir.path().join(&name);
            let is_open = log.as_ref().is_some_and(|log| *log.dir() == *from);
            if !from.is_dir() || (!is_open && self.check_own_dir(topic_partition, &from).is_err()) {
                continue;
            }
            was_found = true;
            let to = log_dir.path().join(unique_dir_name(topic_partition, fate));
            fs::rename(&from, &to).map_err(|error| StorageError::io("rename", &from, error))?;
            log_dir.note_change();
            if fate == Fate::Deleted {
                log_dir.unlink_later(vec![to], delay_ms);
            }
            // On a full disk the entries go when a partition of this name is made again.
            if let Err(error) = forget_checkpoints(log_dir, topic_partition) {
                tracing::warn!(%topic_partition, %error, "cannot take a deleted partition out of the checkpoints");
                log_dir.note_error(&error);
            }
            if log_dir.is_full() {
                log_dir.unlink_deleted(now_ms);
            }
        }
        if log.is_none() && !was_offline && !was_found {
            return Err(StorageError::UnknownPartition(topic_partition.clone()));
        }
        tracing::info!(%topic_partition, now_ms, ?fate, "took the log away");
        Ok(())
    }
}

/// Takes a partition out of the checkpoints of its directory.
fn forget_checkpoints(
    log_dir: &LogDir,
    topic_partition: &TopicPartition,
) -> Result<(), StorageError> {
    for checkpoint in [
        &log_dir.log_start_offsets,
        &log_dir.recovery_points,
        &log_dir.cleaner_offsets,
        &log_dir.high_watermarks,
    ] {
        checkpoint.remove(topic_partition)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
