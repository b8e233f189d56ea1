//! Noticing that logs or log directories were removed from outside while the broker runs, or that a disk has failed.
//!
//! Each sweep looks at the log directory and at the logs that are in use. It looks at the idle logs only when the
//! directory has lost an entry. An idle log has no file open, so its next append would find the loss anyway.

use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::{LogManager, QUORUM_LOG};
use crate::checkpoint::META_PROPERTIES;
use crate::errors::StorageError;
use crate::log::Log;
use crate::log_dir::LogDir;
use crate::types::{CLUSTER_METADATA_TOPIC, TopicPartition};

/// What the sweeps know of a log directory.
#[derive(Debug, Clone, Default)]
pub(super) struct Presence {
    last_look: Option<Look>,
    /// Whether it has had a `meta.properties`.
    was_formatted: bool,
    /// Whether it has lost that file.
    is_stripped: bool,
}

/// A directory's inode, and the two numbers of which one, depending on the file system, follows its count of folders.
#[derive(Debug, Clone, Copy)]
struct Look {
    inode: u64,
    links: u64,
    bytes: u64,
}

impl Look {
    fn at(dir: &Path) -> Result<Self, StorageError> {
        // The final dot makes it fail for a file in the directory's place.
        let found = dir.join(".").metadata();
        let found =
            found.map_err(|error| StorageError::io("find the log directory", dir, error))?;
        Ok(Self {
            inode: found.ino(),
            links: found.nlink(),
            bytes: found.len(),
        })
    }

    fn has_lost_entries_since(self, earlier: Self) -> bool {
        self.inode != earlier.inode || self.links < earlier.links || self.bytes < earlier.bytes
    }
}

/// Whether `dir` has a `meta.properties`; `None` if that cannot be told.
fn is_formatted(dir: &Path) -> Option<bool> {
    dir.join(META_PROPERTIES).try_exists().ok()
}

impl LogManager {
    /// Takes offline those logs of `log_dir` whose files are gone, given the ones that are `in_use`. The directory
    /// itself is gone if it is absent, or has lost its `meta.properties` and all its logs.
    pub(super) fn look_for_losses(&self, log_dir: &LogDir, in_use: &[Arc<Log>]) {
        in_use.iter().for_each(|log| log.fail_if_gone());
        let (path, before) = (log_dir.path(), self.presence_of(log_dir));
        let (look, is_formatted) = (Look::at(path), is_formatted(path));
        let is_absent = look.as_ref().is_err_and(StorageError::is_absence);
        let is_stripped = before.was_formatted && is_formatted == Some(false);
        let has_shrunk = (look.as_ref().ok().zip(before.last_look))
            .is_some_and(|(now, last)| now.has_lost_entries_since(last));
        let online = || self.logs_where(|log| log.lies_in(log_dir) && log.failure().is_none());
        if is_absent || has_shrunk || (is_stripped && !before.is_stripped) {
            online().iter().for_each(|log| log.fail_if_gone());
        }
        let is_emptied = is_stripped && online().is_empty();
        let last_look = look.as_ref().ok().copied().or(before.last_look);
        match look {
            Err(error) if is_absent => log_dir.set_gone(error),
            Err(error) => {
                tracing::warn!(%error, "cannot check that the log directory is still there")
            }
            Ok(_) if is_emptied => {
                let action = "find the files of the log directory";
                log_dir.set_gone(StorageError::io(action, path, ErrorKind::NotFound));
            }
            Ok(_) => {}
        }
        let was_formatted = before.was_formatted || is_formatted == Some(true);
        let now = Presence {
            last_look,
            was_formatted,
            is_stripped,
        };
        self.presence.lock().insert(path.to_owned(), now);
    }

    fn presence_of(&self, log_dir: &LogDir) -> Presence {
        self.presence
            .lock()
            .get(log_dir.path())
            .cloned()
            .unwrap_or_default()
    }

    /// Checks that the log directories are still there. The first call notes their state, for later ones to compare with.
    pub(super) fn look_for_lost_dirs(&self) {
        for log_dir in &self.dirs {
            self.look_for_losses(log_dir, &[]);
        }
    }

    /// Checks that the disk of a directory, by [its number](Self::dir_count), still takes writes. After several calls
    /// that find it failed, the directory counts as gone and its logs are offline. Unless the node `has_partitions`,
    /// only the directory of the metadata log is checked. May wait for the disk.
    pub fn check_disk(&self, dir: usize, has_partitions: bool) {
        let metadata = self.find(&TopicPartition::new(CLUSTER_METADATA_TOPIC, 0));
        let is_used = |log_dir: &&Arc<LogDir>| {
            log_dir.check_not_gone().is_ok()
                && (has_partitions || metadata.is_some_and(|log| log.lies_in(log_dir)))
        };
        if let Some(log_dir) = self.dirs.get(dir).filter(is_used)
            && let Err(error) = log_dir.check_disk()
        {
            log_dir.set_gone(error.clone());
            for log in self.logs_where(|log| log.lies_in(log_dir)) {
                log.set_failed(error.clone());
            }
        }
    }

    /// Checks that the node still has what it cannot run without. Looks at the metadata log, since a node without the
    /// broker role has no sweeps, and so may wait for the disk.
    ///
    /// # Errors
    /// When the files of the metadata log are gone, or its directory or all of `log.dirs` were found gone or failed.
    pub fn check_needed_dirs(&self) -> Result<(), StorageError> {
        if let Some(log) = self.find(&TopicPartition::new(CLUSTER_METADATA_TOPIC, 0)) {
            let mut log_dirs = self.dirs.iter().filter(|log_dir| log.lies_in(log_dir));
            log_dirs.try_for_each(|log_dir| log_dir.check_not_gone())?;
            log.fail_if_gone();
            if let Some(error) = log.failure().filter(|error| error.is_absence()) {
                return Err(error.clone());
            }
            // A controller keeps this file open, and replaces it only by a rename.
            let path = log.dir().join(QUORUM_LOG);
            match path.try_exists() {
                Ok(true) => self.has_quorum_log.store(true, Ordering::Relaxed),
                Ok(false) if self.has_quorum_log.load(Ordering::Relaxed) => {
                    return Err(StorageError::io("find", path, ErrorKind::NotFound));
                }
                Ok(false) => {}
                Err(error) => {
                    tracing::warn!(%error, "cannot check that the controller's log is still there")
                }
            }
        }
        let checks = self.data_dirs().iter().map(|dir| dir.check_not_gone());
        checks.reduce(Result::or).unwrap_or(Ok(()))
    }
}
