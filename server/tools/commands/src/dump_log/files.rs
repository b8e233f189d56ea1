//! Names and contents of the files to dump.

use std::path::Path;

use anyhow::{Error, Result, anyhow};

/// The offset in front of the first dot of a segment's file name.
pub(super) fn base_offset(name: &str) -> Result<i64> {
    let digits = name.split('.').next().unwrap_or_default();
    digits
        .parse()
        .map_err(|_| anyhow!("The file name {name} does not begin with an offset."))
}

/// The path as Java's `getAbsolutePath` returns it.
pub(super) fn absolute(file: &Path) -> String {
    std::path::absolute(file)
        .unwrap_or_else(|_| file.to_owned())
        .display()
        .to_string()
}

pub(super) fn read(file: &Path) -> Result<Vec<u8>> {
    std::fs::read(file).map_err(|error| cannot_read(file, &error))
}

pub(super) fn cannot_read(file: &Path, error: &std::io::Error) -> Error {
    anyhow!("Cannot read {}: {error}.", file.display())
}
