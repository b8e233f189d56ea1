//! Small text files of a controller, such as those in which a format leaves its choices.

use std::io::ErrorKind;
use std::path::Path;

use highwater_host::fs;
use highwater_metadata::MetadataError;
use highwater_metadata::snapshot::write_durably;
use highwater_storage::StorageError;

/// What `parse` makes of the text at `path`; `None` without a file.
pub(crate) fn read_text<T>(
    path: &Path,
    parse: impl FnOnce(&str) -> Result<T, String>,
) -> Result<Option<T>, MetadataError> {
    let parsed = match fs::read(path) {
        Ok(bytes) => parse(&String::from_utf8_lossy(&bytes)),
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(StorageError::io("read", path, error).into()),
    };
    let corrupt = |reason| MetadataError::corrupt(path, reason);
    parsed.map(Some).map_err(corrupt)
}

pub(crate) fn write_text(path: &Path, text: &str) -> Result<(), MetadataError> {
    write_durably(path, "tmp", text.as_bytes())
}
