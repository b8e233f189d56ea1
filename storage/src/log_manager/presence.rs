//! Noticing that logs or log directories were removed from outside while the broker runs.
//!
//! Each sweep looks at the log directory and at the logs that are in use. It looks at the idle logs only when the
//! directory has lost an entry. An idle log has no file open, so its next append would find the loss anyway.

use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;

use super::LogManager;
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
    /// Why it counts as gone, which it then does until a restart.
    loss: Option<StorageError>,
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
        let loss = before.loss.or_else(|| {
            let loss = match look {
                Err(error) if is_absent => error,
                Err(error) => {
                    tracing::warn!(%error, "cannot check that the log directory is still there");
                    return None;
                }
                Ok(_) if is_emptied => StorageError::io("find the files of the log directory", path, ErrorKind::NotFound),
                Ok(_) => return None,
            };
            tracing::error!(error = %loss, "a log directory is gone, and is not used until a restart");
            Some(loss)
        });
        let was_formatted = before.was_formatted || is_formatted == Some(true);
        let now = Presence {
            last_look,
            was_formatted,
            is_stripped,
            loss,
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

    /// Fails if a sweep has found `log_dir` gone. Whatever has its name now is not locked, and no start would use it.
    pub(super) fn check_not_gone(&self, log_dir: &LogDir) -> Result<(), StorageError> {
        self.presence_of(log_dir).loss.map_or(Ok(()), Err)
    }

    /// Notes the state of the log directories for the first sweep to compare with.
    pub(super) fn take_first_look(&self) {
        self.dirs
            .iter()
            .for_each(|dir| self.look_for_losses(dir, &[]));
    }

    /// Checks that the node still has what it cannot run without. Looks at the metadata log, since a node without the
    /// broker role has no sweeps, and so may wait for the disk.
    ///
    /// # Errors
    /// When the files of the metadata log are gone, or sweeps have found all of `log.dirs` gone.
    #[doc(hidden)]
    pub fn check_needed_dirs(&self) -> Result<(), StorageError> {
        if let Some(log) = self.find(&TopicPartition::new(CLUSTER_METADATA_TOPIC, 0)) {
            log.fail_if_gone();
            if let Some(error) = log.failure().filter(|error| error.is_absence()) {
                return Err(error.clone());
            }
        }
        let checks = self.data_dirs().iter().map(|dir| self.check_not_gone(dir));
        checks.reduce(Result::or).unwrap_or(Ok(()))
    }
}
