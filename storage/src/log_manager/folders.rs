//! The directories in a log directory, each of which may be a symbolic link.

use std::fs::{DirEntry, FileType};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use highwater_host::fs;
pub use highwater_types::settings::is_same_dir;

use super::names::{DirName, Removal, moved_dir_name, parse_dir_name, unique_dir_name};
use crate::checkpoint::{LEADER_EPOCH_CHECKPOINT, PARTITION_METADATA};
use crate::errors::{StorageError, if_found};
use crate::log::{LOG_STATE_FILES, RECOVERY_MARK};
use crate::log_dir::LogDir;
use crate::segment::base_offset_of;
use crate::types::TopicPartition;

/// Whether an entry of this `kind` is a directory or a symbolic link. A broken link counts too: its disk may only be
/// unmounted, and no empty log must take its place.
fn may_be_dir(kind: FileType) -> bool {
    kind.is_dir() || kind.is_symlink()
}

/// Whether `dir` exists as a directory or a symbolic link, even a broken one.
pub(super) fn is_present(dir: &Path) -> bool {
    dir.symlink_metadata()
        .is_ok_and(|found| may_be_dir(found.file_type()))
}

/// Whether `entry` is a directory or a symbolic link, even a broken one.
pub(super) fn is_folder(entry: &DirEntry) -> io::Result<bool> {
    entry.file_type().map(may_be_dir)
}

/// Fails if `path` is a broken symbolic link, as to an unmounted disk, which must not be taken for a directory that
/// does not exist yet. Any other path passes, even an absent one.
///
/// # Errors
/// When `path` is a symbolic link that cannot be followed.
pub fn check_link(path: &Path) -> Result<(), StorageError> {
    if let Ok(target) = path.read_link()
        && let Err(error) = path.metadata()
    {
        let reason = io::Error::new(error.kind(), format!("{}: {error}", target.display()));
        return Err(StorageError::io("follow the link", path, reason));
    }
    Ok(())
}

/// Renames a partition's directory to a unique `-delete` or `-stray` name, as `removal` says. A deleted one is removed
/// after `delay_ms`, or at once and in place if the disk is too full for the rename or has none.
pub(super) fn rename_away(
    log_dir: &LogDir,
    dir: &Path,
    topic_partition: &TopicPartition,
    removal: Removal,
    delay_ms: i64,
) -> Result<(), StorageError> {
    let to = log_dir
        .path()
        .join(unique_dir_name(topic_partition, removal));
    let call = log_dir.calls.begin();
    let renamed = fs::rename(dir, &to).map_err(|error| StorageError::io("rename", dir, error));
    drop(call);
    if let Err(error) = renamed {
        log_dir.note_error(&error);
        // overlayfs cannot rename a directory that an image has brought.
        let never_works = matches!(&error, StorageError::Io { source, .. } if source.kind() == io::ErrorKind::CrossesDevices);
        if removal == Removal::Stray || !(error.is_storage_full() || never_works) {
            return Err(error);
        }
        tracing::warn!(%topic_partition, %error, "removing the deleted log's files in place");
        return remove_in_place(dir)
            .map(|()| log_dir.note_change())
            .map_err(|error| StorageError::io("remove", dir, error));
    }
    log_dir.note_change();
    if removal == Removal::Stray {
        return Ok(());
    }
    // The target of a link is emptied at once: later, and above all after a restart, it may hold another log.
    let emptied = if to.is_symlink() && to.is_dir() {
        log_dir.sync_names().and_then(|()| {
            remove_log_files(&to)
                .map_err(|error| StorageError::io("remove the files in", &to, error))
        })
    } else {
        Ok(())
    };
    log_dir.unlink_later(vec![to], delay_ms);
    emptied
}

/// Removes a partition's directory under its own name. Of a link, it removes the log's files and the link.
fn remove_in_place(dir: &Path) -> io::Result<()> {
    if dir.is_dir() {
        remove_log_files(dir)?;
    }
    if dir.is_symlink() {
        fs::remove_file(dir)
    } else {
        fs::remove_dir_all(dir)
    }
}

/// Removes a log's files from `dir`. If that is a link, its target and any other file there belong to the operator.
/// `partition.metadata` goes last, so that no crash leaves records that a later topic of this name could adopt.
fn remove_log_files(dir: &Path) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let name = entry?.file_name();
        let text = name.to_string_lossy();
        let is_of_segment = text
            .split_once('.')
            .is_some_and(|(stem, _)| base_offset_of(stem, "").is_some());
        if is_of_segment
            || [LEADER_EPOCH_CHECKPOINT, RECOVERY_MARK].contains(&&*text)
            || LOG_STATE_FILES.contains(&&*text)
        {
            fs::remove_file(dir.join(&name))?;
        }
    }
    fs::sync_dir(dir)?;
    if_found(fs::remove_file(dir.join(PARTITION_METADATA))).map(drop)
}

/// A `-future` or a `-moved` directory.
#[derive(Debug, Clone)]
pub(super) struct MoveFolder {
    pub(super) topic_partition: TopicPartition,
    pub(super) log_dir: Arc<LogDir>,
    pub(super) path: PathBuf,
    pub(super) is_future: bool,
}

impl MoveFolder {
    /// The `-future` and `-moved` directories in `log_dir`.
    pub(super) fn list(log_dir: &Arc<LogDir>) -> Result<Vec<Self>, StorageError> {
        let failed = |error| StorageError::io("list", log_dir.path(), error);
        let mut found = Vec::new();
        for entry in fs::read_dir(log_dir.path()).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let (topic_partition, is_future) = match entry.file_name().to_str().map(parse_dir_name)
            {
                Some(DirName::Future(partition)) => (partition, true),
                Some(DirName::Moved(partition)) => (partition, false),
                _ => continue,
            };
            found.push(Self {
                topic_partition,
                log_dir: Arc::clone(log_dir),
                path: entry.path(),
                is_future,
            });
        }
        Ok(found)
    }

    /// The `-moved` directory that the log leaves in `source` when it moves into this `-future` directory.
    pub(super) fn moved_from(&self, source: &Arc<LogDir>) -> Self {
        let name = self.path.file_name().unwrap_or_default().to_string_lossy();
        Self {
            topic_partition: self.topic_partition.clone(),
            log_dir: Arc::clone(source),
            path: source.path().join(moved_dir_name(&name)),
            is_future: false,
        }
    }
}
