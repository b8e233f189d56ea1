//! A look at what the directories hold before any log is opened.

use std::io;
use std::path::{Path, PathBuf};

use crate::errors::StorageError;
use crate::segment::LOG_SUFFIX;

use super::folders::{check_link, is_folder};
use super::names::{DirName, parse_dir_name};
use super::{CLUSTER_METADATA_TOPIC, LogManager};

/// The suffix of a snapshot of the cluster metadata.
const SNAPSHOT_SUFFIX: &str = ".checkpoint";

/// The name of the controller's own log file, which it syncs. After a power cut that file may have all the metadata,
/// and the segments none.
pub const QUORUM_LOG: &str = "quorum-log";
/// The file beside the metadata log that sets space aside for the way out of a full disk.
pub const RESERVE_FILE: &str = "reserve";
/// Space for the new leader epochs of 10,000 partitions, or the deletion of as many topics.
pub const RESERVE_BYTES: usize = 1 << 20;
/// The size of a [`QUORUM_LOG`] without any record.
pub const QUORUM_LOG_HEADER_BYTES: u64 = 12;

impl LogManager {
    /// Whether there is a metadata log with anything in it, a snapshot of one, or a controller's log of them.
    ///
    /// # Errors
    /// When a directory cannot be listed.
    pub fn has_metadata(&self) -> Result<bool, StorageError> {
        let is_metadata = |name: &DirName| matches!(name, DirName::Partition(found) if &*found.topic == CLUSTER_METADATA_TOPIC);
        Ok(self
            .find_filled(&[LOG_SUFFIX, SNAPSHOT_SUFFIX, QUORUM_LOG], is_metadata)?
            .is_some())
    }

    /// The directory of a partition that has records, if there is one; the metadata log does not count.
    ///
    /// # Errors
    /// When a directory cannot be listed.
    pub fn find_records(&self) -> Result<Option<PathBuf>, StorageError> {
        let is_other = |name: &DirName| matches!(name, DirName::Partition(found) if &*found.topic != CLUSTER_METADATA_TOPIC);
        self.find_filled(&[LOG_SUFFIX], is_other)
    }

    /// The first partition directory whose name `is_wanted` and that has a non-empty file with one of the `suffixes`.
    fn find_filled(
        &self,
        suffixes: &[&str],
        is_wanted: impl Fn(&DirName) -> bool,
    ) -> Result<Option<PathBuf>, StorageError> {
        for log_dir in &self.dirs {
            let found = find_in(log_dir.path(), suffixes, &is_wanted)?;
            if found.is_some() {
                return Ok(found);
            }
        }
        Ok(None)
    }
}

/// Does the search of [`LogManager::find_filled`] in one log directory.
fn find_in(
    log_dir: &Path,
    suffixes: &[&str],
    is_wanted: impl Fn(&DirName) -> bool,
) -> Result<Option<PathBuf>, StorageError> {
    let failed = |error| StorageError::io("list", log_dir, error);
    for entry in highwater_host::fs::read_dir(log_dir).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        let name = entry.file_name();
        let is_wanted = name
            .to_str()
            .map(parse_dir_name)
            .as_ref()
            .is_some_and(&is_wanted);
        if !is_wanted || !is_folder(&entry).map_err(failed)? {
            continue;
        }
        let dir = entry.path();
        check_link(&dir)?;
        if is_filled(&dir, suffixes).map_err(|error| StorageError::io("list", &dir, error))? {
            return Ok(Some(dir));
        }
    }
    Ok(None)
}

/// Whether `dir` has a file with one of the `suffixes` that holds any data.
fn is_filled(dir: &Path, suffixes: &[&str]) -> io::Result<bool> {
    for entry in highwater_host::fs::read_dir(dir)? {
        let entry = entry?;
        let name = entry.file_name();
        let is_kind = |suffix: &&str| name.as_encoded_bytes().ends_with(suffix.as_bytes());
        let empty_len = if name == QUORUM_LOG {
            QUORUM_LOG_HEADER_BYTES
        } else {
            0
        };
        if suffixes.iter().any(is_kind) && entry.path().metadata()?.len() > empty_len {
            return Ok(true);
        }
    }
    Ok(false)
}
