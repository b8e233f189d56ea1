//! Producer snapshots as files: `<offset, 20 digits>.snapshot` in the partition's directory.

use std::path::{Path, PathBuf};

use highwater_host::{fs, salvage};

use super::snapshot::ProducerSnapshot;
use crate::errors::StorageError;
use crate::segment::{base_offset_of, file_name};

const SUFFIX: &str = ".snapshot";

pub(crate) fn snapshot_file_name(offset: i64) -> String {
    file_name(offset, SUFFIX)
}

/// Offset of the snapshot with this file name; `None` for any other file.
pub fn snapshot_offset(file_name: &str) -> Option<i64> {
    base_offset_of(file_name, SUFFIX)
}

/// The snapshots in a directory with their offsets, oldest first.
///
/// # Errors
/// [`StorageError::Io`] if the directory cannot be read.
pub(crate) fn list_snapshots(dir: &Path) -> Result<Vec<(i64, PathBuf)>, StorageError> {
    let failed = |error| StorageError::io("list", dir, error);
    let mut snapshots = Vec::new();
    for file in fs::read_dir(dir).map_err(failed)? {
        let file = file.map_err(failed)?;
        if let Some(offset) = file.file_name().to_str().and_then(snapshot_offset) {
            snapshots.push((offset, file.path()));
        }
    }
    snapshots.sort();
    Ok(snapshots)
}

/// Writes `snapshot` as the file for `offset`, by way of a temporary file, and returns its path. Without `sync`, a
/// power cut may leave a file that [`read_snapshot`] refuses.
///
/// # Errors
/// [`StorageError::Io`]; the old file, if any, is whole then.
pub fn write_snapshot(
    dir: &Path,
    offset: i64,
    snapshot: &ProducerSnapshot,
    sync: bool,
) -> Result<PathBuf, StorageError> {
    let path = dir.join(snapshot_file_name(offset));
    let unfinished = path.with_extension("snapshot.tmp");
    let written = fs::create(&unfinished).and_then(|file| {
        fs::write_all(&file, &snapshot.encode())?;
        if sync { fs::sync_all(&file) } else { Ok(()) }
    });
    written.map_err(|error| StorageError::io("write", &unfinished, error))?;
    fs::rename(&unfinished, &path).map_err(|error| StorageError::io("rename to", &path, error))?;
    Ok(path)
}

/// Forces the snapshot at `offset` to disk. Fails unless it is there and sound.
pub(crate) fn sync_snapshot(dir: &Path, offset: i64) -> Result<(), StorageError> {
    let path = dir.join(snapshot_file_name(offset));
    let synced = fs::open(&path).and_then(|file| fs::sync_all(&file));
    synced.map_err(|error| StorageError::io("flush", &path, error))?;
    read_snapshot(&path).map(drop)
}

/// Reads a snapshot.
///
/// # Errors
/// [`StorageError::Corrupt`] if the file is damaged: the caller sets it aside and falls back to an older one.
/// [`StorageError::Io`] if it cannot be read.
pub fn read_snapshot(path: &Path) -> Result<ProducerSnapshot, StorageError> {
    let bytes = salvage::read(path).map_err(|error| StorageError::io("read", path, error))?;
    ProducerSnapshot::decode(&bytes).map_err(|error| StorageError::corrupt(path, error.to_string()))
}
