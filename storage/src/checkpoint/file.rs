//! Replacing a small file atomically, and reading it.

use std::io;
use std::path::Path;

use highwater_host::{fs, salvage};

use crate::errors::StorageError;

/// What a small file must survive once it is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Durability {
    /// Survives a power cut.
    Synced,
    /// Survives the end of this process.
    Cached,
}

/// Writes `text` as the file `name` in `dir` by renaming a temporary file, so that nobody sees it half written.
/// `durability` says whether it is also forced to disk.
pub fn write_atomically(
    dir: &Path,
    name: &str,
    text: &[u8],
    durability: Durability,
) -> Result<(), StorageError> {
    write_noting_rename(dir, name, text, durability, &mut false)
}

/// Like [`write_atomically`], and sets `is_renamed` once the new file is in place. If it fails after that, the file has
/// `text`, but a power cut may bring back the old one.
pub(super) fn write_noting_rename(
    dir: &Path,
    name: &str,
    text: &[u8],
    durability: Durability,
    is_renamed: &mut bool,
) -> Result<(), StorageError> {
    let path = dir.join(name);
    let temporary = dir.join(format!("{name}.tmp"));
    let mut write = || -> io::Result<()> {
        let file = fs::create(&temporary)?;
        fs::write_all(&file, text)?;
        if durability == Durability::Synced {
            fs::sync_data(&file)?;
        }
        drop(file);
        fs::rename(&temporary, &path)?;
        *is_renamed = true;
        if durability == Durability::Synced {
            fs::sync_dir(dir)?;
        }
        Ok(())
    };
    write().map_err(|error| {
        // A half-written file would only take space.
        let _ = fs::remove_file(&temporary);
        StorageError::io("write", &path, error)
    })
}

/// The file's text; None when there is none. A block that cannot be read makes it corrupt.
pub fn read_text(path: &Path) -> Result<Option<String>, StorageError> {
    text_of(path, salvage::read_to_string(path))
}

/// Interprets the result of reading the text at `path`.
pub(super) fn text_of(
    path: &Path,
    read: io::Result<String>,
) -> Result<Option<String>, StorageError> {
    match read {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) if error.kind() == io::ErrorKind::InvalidData => {
            Err(StorageError::corrupt(path, "the file is not valid text"))
        }
        Err(error) => Err(StorageError::io("read", path, error)),
    }
}

/// The entry lines of one of Kafka's checkpoints, after checking its first two lines: the version and the count of
/// entries. `path` is for errors.
pub(super) fn counted_lines<'a>(path: &Path, text: &'a str) -> Result<Vec<&'a str>, StorageError> {
    let corrupt = |reason: &str| StorageError::corrupt(path, reason);
    let mut lines = text.lines();
    let version = lines.next().ok_or_else(|| corrupt("empty"))?;
    if version.trim() != "0" {
        return Err(corrupt("unknown version"));
    }
    let count: usize = lines
        .next()
        .and_then(|line| line.trim().parse().ok())
        .ok_or_else(|| corrupt("the entry count is missing or invalid"))?;
    let lines: Vec<&str> = lines.filter(|line| !line.trim().is_empty()).collect();
    if lines.len() != count {
        return Err(corrupt(
            "the entry count does not match the number of lines",
        ));
    }
    Ok(lines)
}
