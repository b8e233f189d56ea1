//! What the device has of a segment, as opposed to the page cache. These reads neither fill the cache nor evict from it.
//!
//! The kernel writes dirty pages back before it reads them directly, so published bytes that differ are damage.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;

use highwater_host::salvage::{MAX_UNREADABLE_BYTES, is_bad_block};
use highwater_host::{fs, system};

use super::Segment;
use crate::errors::{Retired, StorageError};
use crate::mapped_file::{MappedFile, is_resident};
use crate::record_batch::{Batches, verify_crc};

/// The most that one call reads. The file system keeps appends to the file waiting meanwhile.
const PIECE_BYTES: usize = 128 << 10;

/// Reads segments from the device, or through the page cache where that cannot be bypassed.
#[derive(Debug, Default)]
pub(crate) struct Device {
    pub(crate) bytes_read: u64,
    pub(crate) has_used_cache: bool,
}

impl Device {
    /// The published bytes of `segment` at `positions`; `None` if the device cannot read all of them.
    pub(crate) fn read(
        &mut self,
        segment: &Segment,
        positions: Range<usize>,
    ) -> Result<Option<Vec<u8>>, StorageError> {
        let (path, mut bytes) = (segment.path(), vec![0; positions.len()]);
        segment.direct_reads.fetch_add(1, Relaxed);
        let read = self.fill(&path, &mut bytes, positions.start);
        segment.direct_reads.fetch_sub(1, Relaxed);
        // Checked afterwards: a file is retired before it is shortened, and before its path is given to another.
        let read = if segment.is_retired() {
            Err(io::Error::new(io::ErrorKind::Interrupted, Retired))
        } else {
            read
        };
        match read {
            Ok(()) => Ok(Some(bytes)),
            Err(error) if is_bad_block(&error) => Ok(None),
            Err(error) => Err(StorageError::io("read", path, error)),
        }
    }

    /// Those of the `positions` that the device cannot read, or where it has other bytes than readers get. In order.
    pub(crate) fn differences(
        &mut self,
        segment: &Segment,
        positions: Range<usize>,
    ) -> Result<Vec<Range<usize>>, StorageError> {
        let map = segment.map(positions.end as u32)?;
        let mut all = Vec::new();
        for piece in pieces(positions, PIECE_BYTES) {
            let whole = self.read(segment, piece.clone())?;
            for page in pieces(piece.clone(), system::page_size()) {
                let stored = match &whole {
                    Some(bytes) => Some(bytes[page.start - piece.start..][..page.len()].to_vec()),
                    None => self.read(segment, page.clone())?,
                };
                all.extend(match stored {
                    Some(stored) => difference(page.start, &stored, map.get(page)),
                    None => Some(page),
                });
            }
        }
        Ok(all)
    }

    /// Whether so much of `segment` behind `start` cannot be read that reading it as a consumer does might take the log
    /// offline.
    pub(crate) fn has_spreading_errors(
        &mut self,
        segment: &Segment,
        start: usize,
    ) -> Result<bool, StorageError> {
        let end = (start + MAX_UNREADABLE_BYTES).min(segment.size() as usize);
        let mut unreadable = 0;
        for piece in pieces(start..end, PIECE_BYTES) {
            if self.read(segment, piece.clone())?.is_none() {
                for page in pieces(piece, system::page_size()) {
                    unreadable += self.read(segment, page.clone())?.map_or(page.len(), |_| 0);
                }
            }
        }
        Ok(unreadable > MAX_UNREADABLE_BYTES / 2)
    }

    /// Reads the indexes of `segment`, and has those rebuilt that the device cannot read. Returns whether there are any.
    /// Wrong entries are noticed when they are used.
    pub(crate) fn check_indexes(&mut self, segment: &Segment) -> bool {
        let [_, offsets, times, txns] = segment.mapped_files();
        let is_sparse_bad = self.has_bad_block(offsets) || self.has_bad_block(times);
        let is_txns_bad = self.has_bad_block(txns);
        if is_sparse_bad {
            segment.note_damage("the disk cannot read an index");
        }
        if is_txns_bad {
            segment.txn_index.note_damage();
        }
        is_sparse_bad || is_txns_bad
    }

    /// Whether the file of batches at `path`, which never changes, has a batch that is damaged or cannot be read.
    pub(crate) fn has_damaged_batch(&mut self, path: &Path) -> io::Result<bool> {
        let len = path.metadata()?.len() as usize;
        let mut unchecked = Vec::new();
        for piece in pieces(0..len, PIECE_BYTES) {
            let known = unchecked.len();
            unchecked.resize(known + piece.len(), 0);
            match self.fill(path, &mut unchecked[known..], piece.start) {
                Err(error) if is_bad_block(&error) => return Ok(true),
                read => read?,
            }
            let mut batches = Batches::new(&unchecked);
            if !batches.all(|it| it.is_ok_and(|(_, batch)| verify_crc(batch).is_ok())) {
                return Ok(true);
            }
            unchecked.drain(..batches.position());
        }
        Ok(!unchecked.is_empty())
    }

    /// Other errors say nothing of the device: an index may be absent, or be replaced meanwhile.
    fn has_bad_block(&mut self, index: &MappedFile) -> bool {
        let all = 0..index.file_len().unwrap_or(0) as usize;
        let (path, mut pieces) = (index.path(), pieces(all, PIECE_BYTES));
        let read = pieces.try_for_each(|it| self.fill(&path, &mut vec![0; it.len()], it.start));
        read.is_err_and(|error| is_bad_block(&error))
    }

    fn fill(&mut self, path: &Path, buffer: &mut [u8], start: usize) -> io::Result<()> {
        for piece in pieces(start..start + buffer.len(), PIECE_BYTES) {
            let (part, position) = (
                &mut buffer[piece.start - start..piece.end - start],
                piece.start as u64,
            );
            self.bytes_read += part.len() as u64;
            match fs::read_direct(path, part, position) {
                Err(error) if error.kind() == io::ErrorKind::Unsupported => {
                    self.has_used_cache = true;
                    fs::read_exact_at(&fs::open(path)?, part, position)?;
                }
                read => read?,
            }
        }
        Ok(())
    }
}

impl Segment {
    /// Whether the page cache has other bytes than `stored` from `start` on. Loads no page.
    pub(crate) fn has_other_cached(
        &self,
        start: usize,
        stored: &[u8],
    ) -> Result<bool, StorageError> {
        let end = start + stored.len();
        let map = self.map(end as u32)?;
        Ok(pieces(start..end, system::page_size()).any(|page| {
            let cached = map.get(page.clone());
            is_resident(cached) && *cached != stored[page.start - start..page.end - start]
        }))
    }
}

/// Cuts `positions` at the multiples of `size`.
fn pieces(positions: Range<usize>, size: usize) -> impl Iterator<Item = Range<usize>> {
    let Range { start, end } = positions;
    let starts = (start - start % size..end).step_by(size);
    starts.map(move |at| at.max(start)..end.min(at + size))
}

/// From the first to the last position at which two copies of the bytes from `start` on differ.
fn difference(start: usize, one: &[u8], other: &[u8]) -> Option<Range<usize>> {
    let mut pairs = one.iter().zip(other);
    let first = pairs.clone().position(|(one, other)| one != other)?;
    let last = pairs.rposition(|(one, other)| one != other)?;
    Some(start + first..start + last + 1)
}
