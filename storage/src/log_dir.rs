//! One of `log.dirs`: its lock, its checkpoints, its journal, and the files in it that wait to be unlinked.

mod failure;
mod space;
mod sync_histogram;
mod syncs;

use std::fmt;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use highwater_host::disk_calls::DiskCalls;
use highwater_host::{fs, system};
use parking_lot::Mutex;

pub use self::sync_histogram::SyncHistogram;
use crate::checkpoint::{
    CLEANER_OFFSET_CHECKPOINT, CleanShutdownMark, OffsetCheckpoint, RECOVERY_POINT_CHECKPOINT,
    REPLICATION_OFFSET_CHECKPOINT, SyncedSegments, open_log_starts,
};
use crate::errors::StorageError;
use crate::journal::Journal;
use crate::log::CopiedFiles;
use crate::mapped_file::SyncError;
use crate::scrub::ScrubRecord;
use crate::segment::Segment;
use crate::types::TopicPartition;
use crate::upkeep::DirUpkeep;

const LOCK_FILE: &str = ".lock";

/// What forces files to disk. Tests put a disk in its place that fails.
pub(crate) trait Disk: fmt::Debug + Send + Sync {
    /// Forces a segment's log and indexes to disk.
    fn sync(&self, segment: &Segment) -> Result<(), SyncError>;

    /// Forces at least a segment's log to disk.
    fn sync_batches(&self, segment: &Segment) -> Result<(), SyncError> {
        self.sync(segment)
    }

    /// Forces a file of the journal to disk.
    fn sync_journal(&self, file: &File) -> std::io::Result<()> {
        fs::sync_data(file)
    }

    /// Forces the names in a directory to disk.
    fn sync_dir(&self, dir: &Path) -> Result<(), SyncError> {
        fs::sync_dir_or(dir, SyncError::Failed)
    }
}

/// The callback for a log that has gone offline. It may run under the log's locks, so it must not wait.
#[derive(Clone)]
pub(crate) struct FailureListener(pub(crate) Arc<dyn Fn(&TopicPartition) + Send + Sync>);

impl fmt::Debug for FailureListener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FailureListener")
    }
}

/// The disk as the operating system gives it.
#[derive(Debug)]
struct SystemDisk;

impl Disk for SystemDisk {
    fn sync(&self, segment: &Segment) -> Result<(), SyncError> {
        segment.sync()
    }

    fn sync_batches(&self, segment: &Segment) -> Result<(), SyncError> {
        segment.sync_batches()
    }
}

/// A log directory that this process has locked.
#[derive(Debug)]
pub(crate) struct LogDir {
    path: PathBuf,
    disk: Box<dyn Disk>,
    /// Holds the lock for as long as it is open.
    lock: File,
    /// The clean-shutdown marker that the start found.
    clean_mark: Option<CleanShutdownMark>,
    /// Whether that marker is still on the disk.
    is_marked: Mutex<bool>,
    /// Whether a log turned out to lack records that were on disk, or that cannot be checked.
    has_lost_records: AtomicBool,
    /// Log starts that are not a segment's beginning.
    pub(crate) log_start_offsets: OffsetCheckpoint,
    /// For each partition, the offset below which its log is on disk.
    pub(crate) recovery_points: OffsetCheckpoint,
    /// High watermarks: hints for the next start.
    pub(crate) high_watermarks: OffsetCheckpoint,
    /// The first offset of each compacted partition that was not compacted yet.
    pub(crate) cleaner_offsets: OffsetCheckpoint,
    pub(crate) journal: Journal,
    /// As the start found them.
    pub(crate) synced_segments: SyncedSegments,
    pub(crate) scrub: ScrubRecord,
    pub(crate) copied: CopiedFiles,
    /// How often a partition's directory was created or renamed.
    changes: AtomicU64,
    /// How many of the changes are on disk.
    synced_changes: AtomicU64,
    waiting: Mutex<Vec<Waiting>>,
    space: space::Space,
    syncs: Mutex<syncs::Syncs>,
    /// Whether the last look at the syncs has found the disk slow, which appends ask without a lock.
    pub(crate) is_slow: AtomicBool,
    /// Why the directory counts as gone, which it then does until a restart.
    loss: OnceLock<StorageError>,
    write_tests: Mutex<failure::WriteTests>,
    failure_listener: OnceLock<FailureListener>,
    pub(crate) upkeep: DirUpkeep,
    pub(crate) calls: Arc<DiskCalls>,
}

/// A file or directory that is to be removed.
#[derive(Debug)]
struct Waiting {
    path: PathBuf,
    delay_ms: i64,
    /// Set by the first sweep after it was put here.
    due_ms: Option<i64>,
}

impl LogDir {
    /// Creates the directory if need be, locks it and reads its checkpoints. The clean-shutdown marker stays until
    /// [`Self::remove_clean_mark`].
    pub(crate) fn open(path: &Path) -> Result<Self, StorageError> {
        Self::open_on(path, Box::new(SystemDisk))
    }

    /// Like [`Self::open`], but syncs go through `disk`, which a test can make fail.
    pub(crate) fn open_on(path: &Path, disk: Box<dyn Disk>) -> Result<Self, StorageError> {
        fs::create_dir_all(path).map_err(|error| StorageError::io("create", path, error))?;
        let lock = lock(path)?;
        let clean_mark = CleanShutdownMark::read(path)?;
        let recovery_points = OffsetCheckpoint::open(path, RECOVERY_POINT_CHECKPOINT)?;
        // Only the recovery points tell whether the logs are as the clean shutdown left them.
        let is_unverifiable = clean_mark.is_some() && recovery_points.was_unreadable();
        if is_unverifiable {
            tracing::warn!(log_dir = %path.display(), "the recovery points cannot be read: the last shutdown counts as unclean");
        }
        let synced_segments = SyncedSegments::read(path);
        Ok(Self {
            path: path.to_owned(),
            disk,
            lock,
            clean_mark,
            is_marked: Mutex::new(clean_mark.is_some()),
            has_lost_records: AtomicBool::new(is_unverifiable),
            log_start_offsets: open_log_starts(path)?,
            recovery_points,
            high_watermarks: OffsetCheckpoint::open(path, REPLICATION_OFFSET_CHECKPOINT)?,
            cleaner_offsets: OffsetCheckpoint::open(path, CLEANER_OFFSET_CHECKPOINT)?,
            journal: Journal::open(path, clean_mark.is_some())?,
            scrub: ScrubRecord::read(path),
            copied: CopiedFiles::of(path, &synced_segments),
            synced_segments,
            // A process that crashed may have left unsynced changes.
            changes: AtomicU64::new(u64::from(clean_mark.is_none())),
            synced_changes: AtomicU64::new(0),
            waiting: Mutex::new(Vec::new()),
            space: space::Space::new(),
            syncs: Mutex::default(),
            is_slow: AtomicBool::new(false),
            loss: OnceLock::new(),
            write_tests: Mutex::default(),
            failure_listener: OnceLock::new(),
            upkeep: DirUpkeep::default(),
            calls: DiskCalls::new(path),
        })
    }

    /// What this directory's segments and folders are synced through: the real disk, or one that a test makes fail.
    pub(crate) fn disk(&self) -> &dyn Disk {
        &*self.disk
    }

    /// Records that a partition's directory was created or renamed. The next sweep syncs that, or the first flush of a
    /// new partition if it comes sooner, so that thousands of new partitions share one sync.
    pub(crate) fn note_change(&self) {
        self.changes.fetch_add(1, Ordering::AcqRel);
    }

    /// Forces the names of the partitions' directories to disk, if one was created or renamed since the last such sync.
    pub(crate) fn sync_if_changed(&self) -> Result<(), SyncError> {
        let changes = self.changes.load(Ordering::Acquire);
        if self.synced_changes.load(Ordering::Acquire) < changes {
            self.time_sync(|| self.disk.sync_dir(&self.path))?;
            self.synced_changes.fetch_max(changes, Ordering::AcqRel);
        }
        Ok(())
    }

    /// Forces the names of the partitions' directories to disk now.
    pub(crate) fn sync_names(&self) -> Result<(), StorageError> {
        self.note_change();
        self.sync_if_changed()
            .map_err(|error| StorageError::io("flush", &self.path, error.into_source()))
    }

    /// Records that the directory was removed, emptied or unmounted, or that its disk has failed.
    pub(crate) fn set_gone(&self, loss: StorageError) {
        if self.loss.set(loss.clone()).is_ok() {
            tracing::error!(error = %loss, "a log directory is gone, and is not used until a restart");
        }
    }

    /// Fails if the directory was found gone. Whatever has its name now is not locked, and a file that is left there
    /// would keep the node from starting.
    pub(crate) fn check_not_gone(&self) -> Result<(), StorageError> {
        self.loss.get().cloned().map_or(Ok(()), Err)
    }

    /// Takes partitions out of all checkpoints and the journal.
    pub(crate) fn forget(&self, partitions: &[TopicPartition]) -> Result<(), StorageError> {
        if self.loss.get().is_some() {
            return Ok(());
        }
        let journaled = self.journal.forget(self, partitions);
        [
            &self.log_start_offsets,
            &self.recovery_points,
            &self.cleaner_offsets,
            &self.high_watermarks,
        ]
        .into_iter()
        .map(|checkpoint| checkpoint.remove_all(partitions))
        // Every checkpoint is tried. One that cannot be written now drops the entries with its next write.
        .fold(journaled, Result::and)
    }

    /// Like [`Self::forget`], but only logs an error. Entries that stay, as on a full disk, are removed when a log of
    /// that name is created here again.
    pub(crate) fn forget_or_warn(&self, partitions: &[TopicPartition]) {
        if let Err(error) = self.forget(partitions) {
            tracing::warn!(%error, "cannot remove partitions from the checkpoint files");
            self.note_error(&error);
        }
    }

    /// Registers `listener` for logs that go offline. Only the first registration counts.
    pub(crate) fn watch_failures(&self, listener: FailureListener) {
        let _ = self.failure_listener.set(listener);
    }

    /// Tells the listener, if there is one, that a log in this directory has gone offline.
    pub(crate) fn on_log_failure(&self, topic_partition: &TopicPartition) {
        self.write_tests.lock().on_log_failure();
        if let Some(FailureListener(listener)) = self.failure_listener.get() {
            listener(topic_partition);
        }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// The clean-shutdown marker that the start found; `None` if the last shutdown was not clean.
    pub(crate) fn clean_mark(&self) -> Option<CleanShutdownMark> {
        self.clean_mark
    }

    /// The clean-shutdown marker that the start found, unless a log has turned out to lack records since.
    pub(crate) fn valid_clean_mark(&self) -> Option<CleanShutdownMark> {
        self.clean_mark
            .filter(|_| !self.has_lost_records.load(Ordering::Acquire))
    }

    /// Records that a log may lack records that were flushed. The last shutdown then counts as unclean, so that the
    /// controller does not take this broker's replicas for complete.
    pub(crate) fn note_lost_records(&self, topic_partition: &TopicPartition) {
        if !self.has_lost_records.swap(true, Ordering::AcqRel) && self.clean_mark.is_some() {
            tracing::warn!(%topic_partition, "flushed records may be missing: the last shutdown counts as unclean");
        }
    }

    /// Removes the clean-shutdown marker, durably, so that the next start recovers the logs unless a new one is
    /// written.
    pub(crate) fn remove_clean_mark(&self) -> Result<(), StorageError> {
        let mut is_marked = self.is_marked.lock();
        if *is_marked {
            // Only the marker tells that a journal is outdated.
            self.journal.remove(self)?;
            CleanShutdownMark::remove(&self.path)?;
            *is_marked = false;
        }
        Ok(())
    }

    /// Writes the clean-shutdown marker that the start found back to the disk, if it is still valid.
    pub(crate) fn restore_clean_mark(&self) -> Result<(), StorageError> {
        let mut is_marked = self.is_marked.lock();
        if let Some(mark) = self.valid_clean_mark()
            && !*is_marked
        {
            mark.write(&self.path)?;
            *is_marked = true;
        }
        Ok(())
    }

    /// Queues files or directories for removal, `delay_ms` after the next call of [`Self::unlink_deleted`].
    pub(crate) fn unlink_later(&self, paths: Vec<PathBuf>, delay_ms: i64) {
        self.waiting
            .lock()
            .extend(paths.into_iter().map(|path| Waiting {
                path,
                delay_ms,
                due_ms: None,
            }));
    }

    /// Removes the queued files whose delay is over, or all of them if the disk is full or `now_ms` is
    /// `i64::MAX`.
    pub(crate) fn unlink_deleted(&self, now_ms: i64) {
        let is_full = self.is_full();
        let due: Vec<Waiting> = {
            let mut waiting = self.waiting.lock();
            let (due, later) = std::mem::take(&mut *waiting)
                .into_iter()
                .map(|mut item| {
                    item.due_ms
                        .get_or_insert(now_ms.saturating_add(item.delay_ms));
                    item
                })
                .partition(|item| is_full || now_ms == i64::MAX || item.due_ms <= Some(now_ms));
            *waiting = later;
            due
        };
        for item in &due {
            let result = match std::fs::symlink_metadata(&item.path) {
                Ok(metadata) if metadata.is_dir() => fs::remove_dir_all(&item.path),
                Ok(_) => fs::remove_file(&item.path),
                Err(error) => Err(error),
            };
            match result {
                Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                    tracing::error!(
                        path = %item.path.display(), %error,
                        "cannot remove files that are marked for deletion"
                    );
                }
                _ => tracing::debug!(path = %item.path.display(), "removed"),
            }
        }
        if is_full && !due.is_empty() {
            self.on_files_removed();
        }
    }

    /// Total and usable bytes of the file system; zeros when it does not say.
    pub(crate) fn space(&self) -> (u64, u64) {
        match fs::space(&self.path) {
            Ok(space) => (space.total_bytes, space.usable_bytes),
            Err(error) => {
                tracing::warn!(log_dir = %self.path.display(), %error, "cannot determine the free disk space");
                (0, 0)
            }
        }
    }
}

impl Drop for LogDir {
    /// Unlocks explicitly. Closing the file is not enough: a child process that is being started shares the lock until
    /// its `exec`.
    fn drop(&mut self) {
        if let Err(error) = system::unlock(&self.lock) {
            tracing::warn!(log_dir = %self.path.display(), %error, "cannot unlock the log directory");
        }
    }
}

/// Opens or creates the `.lock` file of `dir`, without locking it. Success also shows that the directory is writable.
///
/// # Errors
/// When it cannot be opened or made.
pub(crate) fn open_lock_file(dir: &Path) -> Result<File, StorageError> {
    let path = dir.join(LOCK_FILE);
    fs::open_with(
        &path,
        File::options()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false),
    )
    .map_err(|error| StorageError::io("open", &path, error))
}

/// Whether a broker uses this directory now.
///
/// # Errors
/// When its lock file cannot be looked at.
pub fn is_in_use(dir: &Path) -> Result<bool, StorageError> {
    if !dir.join(LOCK_FILE).exists() {
        return Ok(false);
    }
    match lock(dir) {
        Ok(_) => Ok(false),
        Err(StorageError::DirectoryInUse { .. }) => Ok(true),
        Err(error) => Err(error),
    }
}

/// Locks the directory against other brokers, Apache Kafka and those in this process included.
fn lock(dir: &Path) -> Result<File, StorageError> {
    let file = open_lock_file(dir)?;
    match system::try_lock(&file) {
        Ok(true) => Ok(file),
        Ok(false) => Err(StorageError::DirectoryInUse {
            path: dir.to_owned(),
        }),
        Err(error) => Err(StorageError::io("lock", dir.join(LOCK_FILE), error)),
    }
}
