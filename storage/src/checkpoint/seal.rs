//! A checksum in Kafka's text files, which have no field for one, and in Highwater's own.
//!
//! It is white space at the end of the last line, which Apache Kafka and JSON parsers skip: a tab, and then a space or a tab for each
//! bit of the CRC-32C of all that precedes. It is replaced together with the text, so it is never stale. A file without
//! it counts as unchecked.

use std::path::Path;

use super::file::{Durability, read_text, write_atomically};
use crate::errors::StorageError;

const BITS: usize = 32;

fn marks_of(text: &[u8]) -> [u8; BITS] {
    let crc = crc32c::crc32c(text);
    std::array::from_fn(|bit| if crc >> bit & 1 == 0 { b' ' } else { b'\t' })
}

/// Ends the last of `lines` with the checksum and a line break.
pub fn seal(lines: &str) -> Vec<u8> {
    // Unlike a space, a tab cannot turn into a digit by one bit.
    let mut text = format!("{}\t", lines.trim_end()).into_bytes();
    text.extend(marks_of(&text));
    text.push(b'\n');
    text
}

/// [Seals](seal) the `text` of a checkpoint with entries. Kafka takes no white space behind the count of an empty one,
/// where any change shows anyway.
pub(super) fn seal_entries(text: String) -> Vec<u8> {
    if text.contains(' ') {
        seal(&text)
    } else {
        text.into_bytes()
    }
}

/// Returns whether `text`, which was read from `path`, has a checksum. Fails if that does not match.
pub fn check_seal(path: &Path, text: &str) -> Result<bool, StorageError> {
    let line = text.as_bytes().strip_suffix(b"\n");
    match line.and_then(<[u8]>::split_last_chunk::<BITS>) {
        Some((sealed, marks)) if *marks == marks_of(sealed) => Ok(true),
        Some((_, marks)) if marks.iter().all(|mark| b" \t".contains(mark)) => {
            Err(StorageError::corrupt(path, "the checksum does not match"))
        }
        _ => Ok(false),
    }
}

/// Durably makes `lines` with their checksum the file `name` in `dir`.
pub(crate) fn write_sealed(dir: &Path, name: &str, lines: &str) -> Result<(), StorageError> {
    write_atomically(dir, name, &seal(lines), Durability::Synced)
}

/// What `parse` makes of the lines of a [sealed file](write_sealed), which it gets without the last line break. `None`
/// if the file is absent or damaged.
pub(crate) fn read_sealed<T>(
    path: &Path,
    parse: impl FnOnce(&str) -> Option<T>,
) -> Result<Option<T>, StorageError> {
    let parse = |text: String| {
        let lines = if check_seal(path, &text)? {
            Some(text.trim_end())
        } else {
            // A tab is what is left of a checksum.
            text.strip_suffix('\n').filter(|it| !it.contains('\t'))
        };
        let parsed = lines.and_then(parse);
        parsed.ok_or_else(|| StorageError::corrupt(path, "a line is invalid"))
    };
    match read_text(path).and_then(|text| text.map(parse).transpose()) {
        Err(error @ StorageError::Corrupt { .. }) => {
            tracing::warn!(%error, "a file is damaged, and is not believed");
            Ok(None)
        }
        read => read,
    }
}
