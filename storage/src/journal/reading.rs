//! Reading the journal that an earlier process has left. A block that the disk does not return is damage like any other.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use highwater_host::fs;

use super::files::{id_of, name_of};
use super::format::Contents;
use crate::errors::StorageError;
use crate::mapped_file::MappedFile;

const BLOCK_BYTES: usize = 4096;

/// What the journal's files in `log_dir` hold. Changes none of them.
pub(super) fn read(log_dir: &Path) -> Result<Contents, StorageError> {
    let failed = |error| StorageError::io("list", log_dir, error);
    let (dir, mut files, mut found) = (Arc::from(log_dir), Vec::new(), Vec::new());
    for entry in fs::read_dir(log_dir).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        if let Some(id) = entry.file_name().to_str().and_then(id_of)
            && entry.path().is_file()
        {
            let file = MappedFile::new(Arc::clone(&dir), name_of(id));
            let bytes = map(&file).map_err(|error| StorageError::io("read", file.path(), error))?;
            files.push(file);
            found.push((id, bytes));
        }
    }
    let contents = Contents::of(&found);
    let mut lost = Vec::new();
    for (file, (id, bytes)) in files.iter().zip(&mut found) {
        if file.has_bad_blocks() || file.is_unreadable() {
            let (copy, blocks) = read_by_blocks(&file.path(), bytes.len())?;
            *bytes = copy;
            lost.push((*id, blocks));
        }
    }
    if lost.is_empty() {
        return Ok(contents);
    }
    let mut contents = Contents::of(&found);
    // Zeros in the place of the last rounds would pass for a torn write.
    contents.is_damaged |= contents.ends.iter().any(|end| {
        let of_file = lost.iter().filter(|(id, _)| *id == end.file_id);
        let mut blocks = of_file.flat_map(|(_, blocks)| blocks);
        blocks.any(|block| block.start < end.next_round.end && end.next_round.start < block.end)
    });
    Ok(contents)
}

/// Maps all of `file`, which tells later whether all of it could be read.
fn map(file: &MappedFile) -> io::Result<Bytes> {
    let len = file.file_len()?;
    Ok(file.map_sequential(len, false)?.slice(0..len as usize))
}

/// The `len` bytes at `path` with zeros for the blocks that cannot be read, and the positions of those.
fn read_by_blocks(path: &Path, len: usize) -> Result<(Bytes, Vec<Range<usize>>), StorageError> {
    let failed = |error| StorageError::io("read", path, error);
    let file = fs::open(path).map_err(failed)?;
    let (mut bytes, mut lost) = (vec![0; len], Vec::new());
    for (at, block) in (0..)
        .step_by(BLOCK_BYTES)
        .zip(bytes.chunks_mut(BLOCK_BYTES))
    {
        match fs::read_exact_at(&file, block, at as u64).map_err(failed) {
            Ok(()) => {}
            Err(error) if error.is_shortage() => return Err(error),
            Err(error) => {
                if lost.is_empty() {
                    tracing::warn!(%error, position = at, "a block of the journal cannot be read");
                }
                block.fill(0);
                lost.push(at..at + block.len());
            }
        }
    }
    Ok((bytes.into(), lost))
}
