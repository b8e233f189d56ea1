//! A `metadata.log.dir` that is not one of `log.dirs` notes the ids of those. A broker does not register its id, so
//! `recover-metadata` could not tell it from an emptied data directory otherwise.

use std::io;
use std::path::Path;

use highwater_host::fs;
use highwater_storage::{StorageError, TopicId};

const FILE: &str = ".log-directory-ids";

/// The ids of `log.dirs` at the last start with `dir` as a separate `metadata.log.dir`; none if there was no such start.
///
/// # Errors
/// When they cannot be read.
pub fn read_log_directory_ids(dir: &Path) -> Result<Vec<TopicId>, StorageError> {
    let path = dir.join(FILE);
    match fs::read(&path) {
        // What a crash has torn is written again by the next start.
        Ok(bytes) => Ok(String::from_utf8_lossy(&bytes)
            .lines()
            .flat_map(str::parse)
            .collect()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(StorageError::io("read", path, error)),
    }
}

pub(super) fn write_log_directory_ids(dir: &Path, ids: &[TopicId]) -> Result<(), StorageError> {
    if read_log_directory_ids(dir)? == ids {
        return Ok(());
    }
    let (path, lines) = (
        dir.join(FILE),
        Vec::from_iter(ids.iter().map(TopicId::to_string)),
    );
    let write = || {
        let file = fs::create(&path)?;
        fs::write_all(&file, lines.join("\n").as_bytes())?;
        fs::sync_all(&file)?;
        fs::sync_dir(dir)
    };
    write().map_err(|error| StorageError::io("write", &path, error))
}
