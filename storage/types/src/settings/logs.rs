//! The settings of the log manager and of its background work.

use std::path::{Path, PathBuf};

/// What a manager needs to know; the broker's keys in brackets.
#[derive(Debug, Clone)]
pub struct LogManagerSettings {
    /// The log directories (`log.dirs`).
    pub log_dirs: Vec<PathBuf>,
    /// Where the metadata log is created (`metadata.log.dir`); `None` for the first of `log_dirs`.
    pub metadata_log_dir: Option<PathBuf>,
    /// Those of `log_dirs` that get no new logs (`cordoned.log.dirs`). Logs that are in them, or are being moved there,
    /// stay.
    pub cordoned_log_dirs: Vec<PathBuf>,
    /// The space that producers have to leave free in each directory (`log.dir.min.free.bytes`). 0 is no floor, and a
    /// negative number chooses it by the disk and the number of logs.
    pub min_free_bytes: i64,
    /// Threads per directory for opening logs (`num.recovery.threads.per.data.dir`).
    pub recovery_threads_per_dir: usize,
    /// When an idle producer is forgotten (`producer.id.expiration.ms`).
    pub producer_id_expiration_ms: i64,
    /// Whether compaction runs (`log.cleaner.enable`).
    pub cleaner_enabled: bool,
    /// How many logs are compacted at a time (`log.cleaner.threads`).
    pub cleaner_threads: usize,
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
            cordoned_log_dirs: Vec::new(),
            min_free_bytes: 0,
            recovery_threads_per_dir: 2,
            producer_id_expiration_ms: 86_400_000,
            cleaner_enabled: true,
            cleaner_threads: 1,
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

/// Whether both paths lead to one directory.
pub fn is_same_dir(first: &Path, second: &Path) -> bool {
    let resolve = |path: &Path| path.canonicalize().or_else(|_| std::path::absolute(path));
    first == second
        || matches!((resolve(first), resolve(second)), (Ok(first), Ok(second)) if first == second)
}

/// What is done for logs that are appended to; 0 turns each off.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UpkeepSettings {
    /// The most space that a log reserves beyond its end (`log.reserve.ahead.bytes`).
    pub reserve_ahead_bytes: u32,
    /// The size of the pieces that go to the disk when they are full (`log.writeback.bytes`).
    pub writeback_bytes: u32,
    /// The distance between two recovery marks (`log.recovery.mark.bytes`).
    pub recovery_mark_bytes: u32,
}
