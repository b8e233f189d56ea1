//! The settings of the log manager, and what it reports about its directories.

use std::path::{Path, PathBuf};

use super::folders::is_same_dir;
use crate::errors::StorageError;
use crate::types::TopicPartition;

/// What a manager needs to know; the broker's keys in brackets.
#[derive(Debug, Clone)]
pub struct LogManagerSettings {
    /// The log directories (`log.dirs`).
    pub log_dirs: Vec<PathBuf>,
    /// Where the metadata log is created (`metadata.log.dir`); `None` for the first of `log_dirs`.
    pub metadata_log_dir: Option<PathBuf>,
    /// Threads per directory for opening logs (`num.recovery.threads.per.data.dir`).
    pub recovery_threads_per_dir: usize,
    /// When an idle producer is forgotten (`producer.id.expiration.ms`).
    pub producer_id_expiration_ms: i64,
    /// Whether compaction runs (`log.cleaner.enable`).
    pub cleaner_enabled: bool,
    /// Memory for compaction's key map (`log.cleaner.dedupe.buffer.size`).
    pub cleaner_dedupe_buffer_bytes: usize,
    /// What compaction may read and write in a second (`log.cleaner.io.max.bytes.per.second`).
    pub cleaner_io_max_bytes_per_second: f64,
    /// What moves between directories may copy in a second (`replica.alter.log.dirs.io.max.bytes.per.second`).
    pub move_bytes_per_second: f64,
}

impl Default for LogManagerSettings {
    fn default() -> Self {
        Self {
            log_dirs: Vec::new(),
            metadata_log_dir: None,
            recovery_threads_per_dir: 2,
            producer_id_expiration_ms: 86_400_000,
            cleaner_enabled: true,
            cleaner_dedupe_buffer_bytes: 128 << 20,
            cleaner_io_max_bytes_per_second: f64::MAX,
            move_bytes_per_second: f64::MAX,
        }
    }
}

impl LogManagerSettings {
    /// Whether `dir` is the directory for the metadata log, under whatever name.
    pub fn is_metadata_dir(&self, dir: &Path) -> bool {
        let wanted = self.metadata_log_dir.as_ref().or(self.log_dirs.first());
        wanted.is_some_and(|wanted| is_same_dir(wanted, dir))
    }

    /// `metadata.log.dir`, unless it is one of `log.dirs`.
    pub fn separate_metadata_dir(&self) -> Option<&Path> {
        let dir = self.metadata_log_dir.as_deref()?;
        (!self.log_dirs.iter().any(|other| is_same_dir(dir, other))).then_some(dir)
    }

    /// `log.dirs`, and then the [separate](Self::separate_metadata_dir) directory of the metadata log.
    pub fn all_dirs(&self) -> Vec<PathBuf> {
        let separate = self.separate_metadata_dir().map(Path::to_owned);
        self.log_dirs.iter().cloned().chain(separate).collect()
    }

    /// Whether a node cannot start without `dir`, when `failed` others of `log.dirs` are unusable already.
    pub fn is_needed(&self, dir: &Path, failed: usize) -> bool {
        self.is_metadata_dir(dir) || failed + 1 == self.log_dirs.len()
    }
}

/// One of `log.dirs` as found at start.
#[derive(Debug, Clone)]
pub struct LogDirStatus {
    /// The directory.
    pub path: PathBuf,
    /// Whether the last stop was clean and no flushed record is known to be missing, see
    /// [`LogManager::verify_clean_shutdown`](super::LogManager::verify_clean_shutdown).
    pub was_clean: bool,
    /// The broker epoch at the last clean stop, -1 when unknown.
    pub previous_broker_epoch: i64,
    /// Size of the file system in bytes, 0 when unknown.
    pub total_bytes: u64,
    /// Free bytes of it that the broker may use, with those that it has reserved ahead of appends.
    pub usable_bytes: u64,
}

/// One of `log.dirs` that could not be used at start. What lies in it is offline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnusableLogDir {
    /// The directory.
    pub path: PathBuf,
    /// What is wrong with it.
    pub reason: String,
}

/// The copy of a log that is being moved to another log directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FutureReplica {
    /// Whose copy it is.
    pub topic_partition: TopicPartition,
    /// Where the log is going.
    pub log_dir: PathBuf,
    /// The bytes of its segments.
    pub size_bytes: u64,
    /// How many offsets it is behind the log.
    pub offset_lag: i64,
}

/// Why a log is not moved.
#[derive(Debug, thiserror::Error)]
pub enum MoveError {
    /// The name of the copy would not fit the file system.
    #[error("the topic's name is too long")]
    NameTooLong,
    /// The target is not a log directory.
    #[error("it is not one of log.dirs")]
    UnknownLogDir,
    /// The broker runs without this directory, which need not be the target.
    #[error("{} could not be used at start", .0.display())]
    UnusableLogDir(PathBuf),
    /// There is no open log. If one is created, it is created in the target.
    #[error("the partition has no log here")]
    NoLog,
    /// The log is offline, or the target cannot be written.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

/// The outcome of [`LogManager::run_move`](super::LogManager::run_move).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MoveStep {
    /// No move is left, or the broker stops.
    Idle,
    /// There may be more to do.
    Busy,
    /// A log is in another directory now, and there may be more to do.
    Moved,
}
