//! A log against a plain model of it, and against crashes.

mod bad_blocks;
mod cleaner_checkpoint;
mod compaction;
mod concurrency;
mod copied;
mod damage;
mod derived_state;
mod disk_full;
mod epochs;
mod evicted_producers;
mod evidence;
mod failed_flush;
mod floor;
mod full_index;
mod holes;
mod journal;
mod kept;
mod large_offsets;
mod many_segments;
mod model;
mod moved_by_hand;
mod mutation;
mod next_record;
mod outdated;
mod read_ahead;
mod read_errors;
mod recovery_marks;
mod repair;
mod reserved_space;
mod retention;
mod retries;
mod scrub;
mod shortening;
mod slow_disk;
mod stale_gaps;
mod state_files;
mod suspects;
mod synced_names;
mod together;
mod transactions;
mod truncated;
mod unreadable;
mod upkeep;
mod verbs;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
pub(crate) use failed_flush::FaultyDisk;

use super::open::OpenLog;
use super::{AppendInfo, AppendOrigin, Log, Throttle};
use crate::errors::AppendError;
use crate::log_config::LogConfig;
use crate::log_dir::LogDir;
use crate::log_manager::{LogManager, LogManagerSettings};
use crate::record_batch::{Batches, DecompressLimits, RecordBatchBuilder, decode_records};
use crate::types::{LeaderEpoch, TopicPartition};

pub(super) const NOW_MS: i64 = 1_700_000_000_000;

/// A log in a directory of its own that can be closed, crashed and opened again.
pub(crate) struct Fixture {
    root: tempfile::TempDir,
    pub(super) log_dir: Arc<LogDir>,
    pub(super) config: LogConfig,
}

pub(super) fn small_segments() -> LogConfig {
    LogConfig {
        segment_bytes: 700,
        index_interval_bytes: 100,
        ..LogConfig::default()
    }
}

impl Fixture {
    pub(crate) fn new(config: LogConfig) -> Self {
        let root = tempfile::tempdir().expect("a directory");
        let log_dir = LogDir::open(root.path()).expect("opened");
        Self::in_dir(root, log_dir, config)
    }

    /// On a disk that may fail.
    pub(super) fn on(disk: FaultyDisk, config: LogConfig) -> Self {
        let root = tempfile::tempdir().expect("a directory");
        let log_dir = LogDir::open_on(root.path(), Box::new(disk)).expect("opened");
        Self::in_dir(root, log_dir, config)
    }

    fn in_dir(root: tempfile::TempDir, log_dir: LogDir, config: LogConfig) -> Self {
        std::fs::create_dir(root.path().join("t-0")).expect("created");
        Self {
            root,
            log_dir: Arc::new(log_dir),
            config,
        }
    }

    pub(super) fn dir(&self) -> PathBuf {
        self.root.path().join("t-0")
    }

    pub(crate) fn open(&self) -> Log {
        self.open_with(true, 0)
    }

    pub(super) fn open_after_crash(&self, recovery_point: i64) -> Log {
        self.open_with(false, recovery_point)
    }

    pub(super) fn open_with(&self, was_clean: bool, recovery_point: i64) -> Log {
        let topic_partition = TopicPartition::new("t", 0);
        OpenLog {
            log_start_offset: self.log_dir.log_start_offsets.get(&topic_partition),
            topic_partition,
            log_dir: Arc::clone(&self.log_dir),
            dir: self.dir(),
            config: self.config.clone(),
            was_clean,
            recovery_point,
            high_watermark: None,
            producer_id_expiration_ms: 86_400_000,
            producer_memory: None,
            now_ms: NOW_MS,
        }
        .open()
        .expect("a log opens whatever its files hold")
    }
}

/// A manager of one log directory that loads logs on this thread.
fn open_manager(root: &Path) -> LogManager {
    let settings = LogManagerSettings {
        log_dirs: vec![root.to_owned()],
        recovery_threads_per_dir: 1,
        ..LogManagerSettings::default()
    };
    LogManager::open(settings).expect("opened")
}

fn start_manager(root: &Path, config: &LogConfig) -> LogManager {
    let logs = open_manager(root);
    assert!(logs.load_logs(&|_| config.clone(), NOW_MS).is_empty());
    logs
}

/// A batch with the offset and the epoch that a leader gave it.
fn placed(batch: &[u8], offset: i64, epoch: i32) -> Vec<u8> {
    let mut bytes = batch.to_vec();
    bytes[..8].copy_from_slice(&offset.to_be_bytes());
    bytes[12..16].copy_from_slice(&epoch.to_be_bytes());
    bytes
}

/// A batch of records whose values are the numbers from `first` on, a millisecond apart.
pub(super) fn batch(first: i64, count: i64) -> Bytes {
    let mut builder = RecordBatchBuilder::new();
    for number in first..first + count {
        builder.append(NOW_MS + number, None, Some(number.to_string().as_bytes()));
    }
    builder.build().expect("a batch")
}

pub(crate) fn append(log: &Log, records: &Bytes) -> Result<AppendInfo, AppendError> {
    let info = log.append_as_leader(records, LeaderEpoch(0), AppendOrigin::Client, NOW_MS);
    log.set_high_watermark(log.log_end_offset());
    let info = info?;
    if info.is_flush_due {
        log.flush_below(info.last_offset + 1)?;
    }
    Ok(info)
}

/// Offsets and values of all records in whole batches.
pub(super) fn records(bytes: &Bytes) -> Vec<(i64, String)> {
    let mut records = Vec::new();
    for batch in Batches::new(bytes) {
        let (_, batch) = batch.expect("whole batches");
        let limits = DecompressLimits { max_bytes: 1 << 20 };
        for record in decode_records(&Bytes::copy_from_slice(batch), limits).expect("records") {
            let record = record.expect("a record");
            let value = record.value.unwrap_or_default();
            records.push((record.offset, String::from_utf8_lossy(&value).into_owned()));
        }
    }
    records
}

/// All records from `offset` to the log's end.
pub(super) fn read_all(log: &Log, mut offset: i64) -> Vec<(i64, String)> {
    let mut all = Vec::new();
    let end = log.log_end_offset();
    while offset < end {
        let read = log.read(offset, 1 << 20, end, true).expect("readable");
        let part = records(&read.records);
        let Some((last, _)) = part.last() else { break };
        let next = last + 1;
        all.extend(part.into_iter().filter(|(at, _)| *at >= offset));
        offset = next;
    }
    all
}

/// What `work` gives, and what it logs on this thread.
pub(crate) fn logged<T>(work: impl FnOnce() -> T) -> (T, String) {
    #[derive(Clone, Default)]
    struct Lines(Arc<parking_lot::Mutex<Vec<u8>>>);
    impl std::io::Write for Lines {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            self.0.lock().extend_from_slice(bytes);
            Ok(bytes.len())
        }
        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }
    let lines = Lines::default();
    let writer = lines.clone();
    let subscriber = tracing_subscriber::fmt()
        .with_ansi(false)
        .with_writer(move || writer.clone())
        .finish();
    let result = tracing::subscriber::with_default(subscriber, work);
    let text = String::from_utf8_lossy(&lines.0.lock()).into_owned();
    (result, text)
}

/// Whether this process is one that runs only the `test` and has this limit. If not, it runs such a one.
#[cfg(target_os = "linux")]
pub(crate) fn is_alone_with(test: &str, resource: rustix::process::Resource, limit: u64) -> bool {
    if !is_alone(test) {
        return false;
    }
    let (current, maximum) = (Some(limit), Some(limit));
    rustix::process::setrlimit(resource, rustix::process::Rlimit { current, maximum })
        .expect("set");
    true
}

/// Whether this process is one that runs only the `test`. If not, it runs such a one.
fn is_alone(test: &str) -> bool {
    const IS_CHILD: &str = "HIGHWATER_TEST_ALONE";
    if std::env::var_os(IS_CHILD).is_some() {
        return true;
    }
    let mut child = std::process::Command::new(std::env::current_exe().expect("known"));
    let child = child.arg(test).env(IS_CHILD, "1").output().expect("run");
    let text = String::from_utf8_lossy(&child.stdout) + String::from_utf8_lossy(&child.stderr);
    assert!(text.contains("ok. 1 passed"), "{text}");
    false
}

pub(crate) fn files(dir: &Path, suffix: &str) -> Vec<PathBuf> {
    let mut files: Vec<_> = std::fs::read_dir(dir)
        .expect("a directory")
        .map(|entry| entry.expect("an entry").path())
        .filter(|path| path.to_string_lossy().ends_with(suffix))
        .collect();
    files.sort();
    files
}

/// Flips the lowest bit of a byte of a file.
pub(crate) fn flip(path: &Path, at: usize) {
    use std::os::unix::fs::FileExt;
    let byte = std::fs::read(path).unwrap()[at] ^ 1;
    let file = std::fs::File::options().write(true).open(path).unwrap();
    file.write_all_at(&[byte], at as u64).unwrap();
}
