//! Reads and writes a controller's small text files, such as those that `storage format` leaves.

use std::io::ErrorKind;
use std::path::Path;

use highwater_host::salvage;
use highwater_storage::StorageError;

use crate::metadata::MetadataError;
use crate::metadata::snapshot::write_durably;

/// Reads the file at `path` and parses its text; `None` if it does not exist. A parse error is reported as a corrupt
/// file.
pub(crate) fn read_text<T>(
    path: &Path,
    parse: impl FnOnce(&str) -> Result<T, String>,
) -> Result<Option<T>, MetadataError> {
    let parsed = match salvage::read(path) {
        Ok(bytes) => parse(&String::from_utf8_lossy(&bytes)),
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(StorageError::io("read", path, error).into()),
    };
    let corrupt = |reason| MetadataError::corrupt(path, reason);
    parsed.map(Some).map_err(corrupt)
}

/// Replaces the file at `path` by `text`, atomically and durably.
pub(crate) fn write_text(path: &Path, text: &str) -> Result<(), MetadataError> {
    write_durably(path, "tmp", text.as_bytes())
}
