//! The settings of the log manager, and what it reports about its directories.

use std::path::PathBuf;

/// What a manager needs to know; the broker's keys in brackets.
#[derive(Debug, Clone)]
pub struct LogManagerSettings {
    /// The log directories (`log.dirs`).
    pub log_dirs: Vec<PathBuf>,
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
}

impl Default for LogManagerSettings {
    fn default() -> Self {
        Self {
            log_dirs: Vec::new(),
            recovery_threads_per_dir: 2,
            producer_id_expiration_ms: 86_400_000,
            cleaner_enabled: true,
            cleaner_dedupe_buffer_bytes: 128 << 20,
            cleaner_io_max_bytes_per_second: f64::MAX,
        }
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
    /// Free bytes of it that the broker may use.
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
