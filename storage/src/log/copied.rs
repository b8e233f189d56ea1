//! Syncing the files that were copied, restored or moved here while no broker ran.
//!
//! They may be in the page cache only, although a flush takes all below the recovery point for synced. A power cut would
//! empty them, and leave newly acknowledged records behind a hole, or on a node that cannot start. So the logs of a
//! directory sync nothing for a producer until its copied logs are on disk. The start waits only for the directory's own
//! small files, and for the metadata log.
//!
//! | a log counts as copied | if |
//! |---|---|
//! | with its whole log directory | [`SyncedSegments`] has neither that directory nor the log's active segment |
//! | after a clean shutdown | it does not have the log's folder with the files that are in it now |
//! | after a crash | it does not have the log's folder with its `partition.metadata`, or the log has no recovery point |
//! | likewise | a segment below the recovery point has changed since that was checkpointed |

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Weak};
use std::time::SystemTime;

use highwater_host::fs;
use parking_lot::Mutex;
use rustix::io::Errno;

use super::Log;
use super::flushing_threads::on_flushing_threads;
use crate::checkpoint::{RECOVERY_POINT_CHECKPOINT, SyncedPath, SyncedSegments};
use crate::errors::StorageError;
use crate::log_dir::LogDir;
use crate::mapped_file::{SyncError, unless_absent};
use crate::types::{CLUSTER_METADATA_TOPIC, TopicPartition};

/// What a log directory has of such files.
#[derive(Debug)]
pub(crate) struct CopiedFiles {
    /// Whether the whole directory counts as copied.
    is_whole_dir: bool,
    /// Whether the files beside the logs have yet to be synced.
    has_own_files: AtomicBool,
    /// The logs that have yet to be synced. The lock is held meanwhile, and taken before those of any log.
    logs: Mutex<Vec<Weak<Log>>>,
    /// Whether the directory and each of its logs has an entry in [`SyncedSegments`].
    is_listed: AtomicBool,
    /// When the run before has last checkpointed the recovery points.
    checkpointed: Option<SystemTime>,
}

impl CopiedFiles {
    pub(crate) fn of(log_dir: &Path, synced: &SyncedSegments) -> Self {
        let is_listed = synced.contains(&SyncedPath::LogDir(log_dir.to_owned()));
        let has_folder = || {
            fs::read_dir(log_dir).map_or(true, |entries| {
                entries.flatten().any(|it| it.path().is_dir())
            })
        };
        // A new directory has nothing to lose.
        let is_whole_dir = !is_listed && has_folder();
        Self {
            is_whole_dir,
            has_own_files: is_whole_dir.into(),
            logs: Mutex::default(),
            is_listed: is_listed.into(),
            checkpointed: fs::modified(log_dir.join(RECOVERY_POINT_CHECKPOINT)).ok(),
        }
    }
}

impl LogDir {
    /// Whether the log `name` in `dir` may have been copied here. Ask before it is opened, which may change its folder.
    pub(crate) fn may_be_copied(&self, name: &TopicPartition, dir: &Path) -> bool {
        if self.copied.is_whole_dir {
            true
        } else if self.clean_mark().is_some() {
            !(self.synced_segments).contains(&SyncedPath::Folder(dir.to_owned()))
        } else {
            self.recovery_points.get(name).is_none()
                || !(self.synced_segments).contains(&SyncedPath::Partition(dir.to_owned()))
        }
    }

    /// Whether `log`, which was just opened after a crash, has a flushed segment that may have been put back since.
    pub(crate) fn has_restored_segment(&self, log: &Log) -> bool {
        let segments = log.segments.load();
        let flushed = &segments.as_slice()[..segments.index_for(log.recovery_point())];
        let is_newer = |path| fs::changed(path).ok() > self.copied.checkpointed;
        self.clean_mark().is_none() && flushed.iter().any(|it| is_newer(it.path()))
    }

    /// Leaves `log`, which [may be copied](Self::may_be_copied) and was just opened, to [`Self::sync_copied_logs`]. The
    /// metadata log is synced at once.
    pub(crate) fn add_copied(&self, log: &Arc<Log>) -> Result<(), StorageError> {
        self.on_new_folder();
        if self.copied.is_whole_dir && log.syncs.synced_place().place.is_some() {
            return Ok(());
        }
        self.note_change();
        if *log.topic_partition.topic == *CLUSTER_METADATA_TOPIC {
            return log.sync_folder();
        }
        self.copied.logs.lock().push(Arc::downgrade(log));
        Ok(())
    }

    /// Syncs the name of a copied directory, and its files beside the logs. An error is only logged.
    pub(crate) fn sync_copied_own_files(&self) {
        let sync = || {
            sync_files_in(self.path())?;
            self.disk().sync_dir(self.path())?;
            match self.path().parent().map(fs::sync_dir) {
                // The parent of a mount point may be closed to this user, or of a file system that takes no sync.
                Some(Err(error)) if Errno::from_io_error(&error) == Some(Errno::IO) => {
                    Err(SyncError::Failed(error))
                }
                _ => Ok(()),
            }
        };
        if self.copied.has_own_files.load(SeqCst) {
            match sync() {
                Ok(()) => self.copied.has_own_files.store(false, SeqCst),
                Err(error) => {
                    let (log_dir, error) = (self.path().display(), error.into_source());
                    tracing::warn!(%log_dir, %error, "cannot sync a log directory that may be a copy");
                }
            }
        }
    }

    /// Syncs the copied logs, or waits for the thread that does. The caller holds no lock of a log.
    ///
    /// # Errors
    /// When a sync could not be tried, and is left to the next call. A log whose sync fails goes offline instead.
    pub(crate) fn sync_copied_logs(&self) -> Result<(), StorageError> {
        let mut pending = self.copied.logs.lock();
        if pending.is_empty() {
            return Ok(());
        }
        let logs = Vec::from_iter(pending.iter().filter_map(Weak::upgrade));
        let left = Mutex::new(Vec::new());
        let sync = |log: &Log| {
            if let Err(error) = log.check_open().and_then(|()| log.sync_folder())
                && log.check_open().is_ok()
            {
                left.lock().push((log.topic_partition.clone(), error));
            }
        };
        on_flushing_threads(&logs, |_| i64::MAX, sync);
        let left = BTreeMap::from_iter(left.into_inner());
        let unsynced = logs
            .iter()
            .filter(|log| left.contains_key(&log.topic_partition));
        *pending = unsynced.map(Arc::downgrade).collect();
        left.into_values().next().map_or(Ok(()), Err)
    }

    /// Whether all that was copied here is on disk, as far as the logs have been opened.
    pub(crate) fn has_synced_copies(&self) -> bool {
        !self.copied.has_own_files.load(SeqCst) && self.copied.logs.lock().is_empty()
    }

    /// Notes that [`Self::list_as_synced`] has another log to list.
    pub(crate) fn on_new_folder(&self) {
        self.copied.is_listed.store(false, SeqCst);
    }

    /// Spares the next start the syncs of the directory and of its `logs`, if they are done. All logs must have been
    /// opened.
    pub(crate) fn list_as_synced(&self, logs: impl FnOnce() -> Vec<Arc<Log>>) {
        if self.check_not_gone().is_err() || self.copied.is_listed.swap(true, SeqCst) {
            return;
        }
        // Before the check, so that it covers a log that is opened meanwhile.
        let logs = logs();
        if self.has_synced_copies() {
            (self.synced_segments).write_with(self.path(), self.lasting_entries(&logs));
        } else {
            self.on_new_folder();
        }
    }

    /// The entries of the directory and its `logs` that still hold after a crash.
    pub(crate) fn lasting_entries(&self, logs: &[Arc<Log>]) -> Vec<SyncedPath> {
        let folders = logs.iter().map(|log| SyncedPath::Partition(log.dir()));
        Vec::from_iter(folders.chain([SyncedPath::LogDir(self.path().to_owned())]))
    }
}

impl Log {
    /// Forces every file in the partition's directory to disk, whoever has written it, and their names.
    pub(super) fn sync_folder(&self) -> Result<(), StorageError> {
        let dir = self.dir();
        self.on_synced(&dir, unless_absent(sync_files_in(&dir)))?;
        self.sync_dir()
    }
}

/// Syncs the ordinary files in `dir`, but for those that this user cannot read, and so does not need.
fn sync_files_in(dir: &Path) -> Result<(), SyncError> {
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if !path.is_file() {
            continue;
        }
        match fs::open(&path) {
            Err(error)
                if matches!(
                    error.kind(),
                    ErrorKind::NotFound | ErrorKind::PermissionDenied
                ) => {}
            file => fs::sync_data(&file?).map_err(SyncError::Failed)?,
        }
    }
    Ok(())
}
