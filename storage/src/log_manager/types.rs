//! The settings of the log manager, and what it reports about its directories.

use std::path::PathBuf;

pub use highwater_types::settings::LogManagerSettings;

use crate::errors::StorageError;
use crate::types::TopicPartition;

/// One of `log.dirs` as found at start.
#[derive(Debug, Clone)]
pub struct LogDirStatus {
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
    pub path: PathBuf,
    /// The error that made the directory unusable.
    pub reason: String,
}

/// The copy of a log that is being moved to another log directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FutureReplica {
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
    #[error("the directory is not one of log.dirs")]
    UnknownLogDir,
    /// The broker runs without this directory, which need not be the target.
    #[error("{} could not be used at startup", .0.display())]
    UnusableLogDir(PathBuf),
    /// There is no open log. If one is created, it is created in the target.
    #[error("the partition has no log on this broker")]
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
