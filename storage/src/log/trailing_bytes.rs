//! What recovery does with bytes that cannot stay in the log.
//!
//! Only a torn tail beyond the recovery point is dropped. Everything else goes to a `.damaged` file in the partition's
//! directory, which the broker neither reads nor removes while the partition exists.

use std::io::{Seek, SeekFrom};
use std::ops::Range;
use std::path::{Path, PathBuf};

use highwater_host::{fs, salvage};

use super::listing::remove;
use super::old_format::refuse_old_format;
use crate::errors::StorageError;
use crate::file_mode::options_in;
use crate::record_batch::{BATCH_HEADER_BYTES, BatchHeader, verify_crc};
use crate::segment::check::{SECTOR_BYTES, sizes_one_bit_away};
use crate::segment::{LOG_LAST, Segment, file_name};

/// The bytes of a segment's file that follow its last valid batch.
#[derive(Debug)]
pub(super) struct TrailingBytes {
    pub(super) position: u32,
    /// The offset after the last valid batch.
    pub(super) offset: i64,
    pub(super) reason: String,
}

/// What the bytes after the last valid batch are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Remainder {
    /// Space that was never written.
    Zeros,
    /// The beginning of one batch.
    Torn,
    /// A batch that was written whole, and whose length is damaged.
    WrongLength,
    /// Anything else; it may hold records.
    Unknown,
}

impl Remainder {
    /// Classifies `bytes`, which reach from the end of a segment's last valid batch to the end of its file.
    fn of(bytes: &[u8]) -> Self {
        let Some(last_written) = bytes.iter().rposition(|byte| *byte != 0) else {
            return Self::Zeros;
        };
        if last_written + 1 < BATCH_HEADER_BYTES {
            return Self::Torn;
        }
        let Ok(header) = BatchHeader::parse(bytes) else {
            return Self::Unknown;
        };
        if has_wrong_length(&header, bytes) {
            return Self::WrongLength;
        }
        // A damaged length also points beyond the end, but later batches follow it.
        let later = header.next_offset()..header.next_offset().saturating_add(i32::MAX.into());
        let is_later_batch =
            |bytes| BatchHeader::parse(bytes).is_ok_and(|next| later.contains(&next.base_offset));
        if header.size_in_bytes() <= bytes.len()
            || bytes.windows(BATCH_HEADER_BYTES).any(is_later_batch)
        {
            Self::Unknown
        } else {
            Self::Torn
        }
    }
}

/// Whether the checksum of the batch that `bytes` begin with fits another length than that in its `header`: all of
/// `bytes`, or, since zeros or a torn write may follow, a length that differs in one bit.
fn has_wrong_length(header: &BatchHeader, bytes: &[u8]) -> bool {
    (sizes_one_bit_away(header).chain([bytes.len()]))
        .filter(|size| *size != header.size_in_bytes())
        .filter_map(|size| bytes.get(..size))
        .any(|batch| verify_crc(batch).is_ok())
}

impl TrailingBytes {
    /// Classifies the bytes of `segment` from this first invalid position on. Fails if they are messages of format 0
    /// or 1.
    pub(super) fn remainder(&self, segment: &Segment) -> Result<Remainder, StorageError> {
        refuse_old_format(&segment.path(), self.position)?;
        let bytes = segment.slice(self.position, segment.size())?;
        let remainder = Remainder::of(&bytes);
        // A page that cannot be read shows as zeros.
        segment.check_readable()?;
        Ok(remainder)
    }

    /// Whether a sector of the first invalid batch has only zeros, as when a power cut has taken a write and left a
    /// later one.
    pub(super) fn has_unwritten_sector(&self, segment: &Segment) -> Result<bool, StorageError> {
        let bytes = segment.slice(self.position, segment.size())?;
        let size = BatchHeader::parse(&bytes).map_or(BATCH_HEADER_BYTES, |it| it.size_in_bytes());
        let in_first = SECTOR_BYTES - self.position as usize % SECTOR_BYTES;
        let (first, rest) = bytes.split_at(in_first.min(bytes.len()));
        // The first bytes of an offset are zeros anyway.
        let first = (!self.offset.to_be_bytes().starts_with(first)).then_some(first);
        let others = size.saturating_sub(in_first).div_ceil(SECTOR_BYTES);
        let whole = rest.as_chunks::<SECTOR_BYTES>().0.iter().take(others);
        let mut sectors = first.into_iter().chain(whole.map(|sector| &sector[..]));
        Ok(sectors.any(|sector| sector.iter().all(|byte| *byte == 0)))
    }

    /// Truncates the segment at the damage and discards the bytes behind it, which must be a torn tail or zeros.
    pub(super) fn drop_remainder(
        &self,
        segment: &mut Segment,
        recovery_point: i64,
    ) -> Result<(), StorageError> {
        tracing::warn!(
            segment = %segment.path().display(), position = self.position, size = segment.size(),
            offset = self.offset, damage = %self.reason,
            "truncating a torn tail: the last write to the segment was incomplete"
        );
        // No sync is needed if the batches before the cut are unflushed: their flush will make the cut durable too.
        let is_unflushed = self.position > 0 && self.offset > recovery_point;
        segment.truncate_to(self.position, !is_unflushed)
    }

    /// Copies the bytes from the damage on into a `.damaged` file, forces that to disk, and then truncates the segment.
    pub(super) fn keep_remainder(&self, segment: &mut Segment) -> Result<(), StorageError> {
        let kept = keep_bytes(segment, self.position..segment.size())?;
        tracing::error!(
            segment = %segment.path().display(), position = self.position, size = segment.size(),
            offset = self.offset, damage = %self.reason, kept_in = %kept.display(),
            "truncating a damaged segment; the removed bytes are kept"
        );
        segment.truncate_to(self.position, true)
    }
}

/// Durably copies the bytes at `positions` of `segment` into a `.damaged` file, and returns its path.
pub(super) fn keep_bytes(
    segment: &Segment,
    positions: Range<u32>,
) -> Result<PathBuf, StorageError> {
    let kept = unused_name(&segment.path())?;
    let mut options = options_in(kept.parent().unwrap_or(&kept));
    let copied = fs::open_with(&kept, options.create_new(true)).and_then(|file| {
        let mut from = fs::open(segment.path())?;
        from.seek(SeekFrom::Start(positions.start.into()))?;
        salvage::copy(&from, &file, positions.len() as u64)?;
        fs::sync_data(&file)?;
        kept.parent().map_or(Ok(()), fs::sync_dir)
    });
    if let Err(error) = copied {
        remove(&kept)?;
        return Err(StorageError::io("copy damaged bytes to", &kept, error));
    }
    Ok(kept)
}

/// Takes `segments` out of the log: renames their `.log` files to `.damaged` and removes their indexes. The newest goes
/// first, so that a crash leaves no hole.
pub(super) fn keep_segments(
    dir: &Path,
    segments: impl DoubleEndedIterator<Item = Segment>,
    reason: &str,
) -> Result<(), StorageError> {
    for segment in segments.rev() {
        segment.close();
        keep_file(&segment.path(), reason)?;
        for suffix in LOG_LAST {
            remove(&dir.join(file_name(segment.base_offset(), suffix)))?;
        }
    }
    Ok(())
}

/// Renames a file that cannot be used to `.damaged`, durably; an empty one is removed.
pub(super) fn keep_file(path: &Path, reason: &str) -> Result<(), StorageError> {
    let failed = |error| StorageError::io("set aside", path, error);
    if path.metadata().map_err(failed)?.len() == 0 {
        tracing::warn!(file = %path.display(), reason, "removing an empty file");
        remove(path)?;
    } else {
        let kept = unused_name(path)?;
        fs::rename(path, &kept).map_err(failed)?;
        tracing::error!(
            file = %path.display(), reason, kept_in = %kept.display(),
            "a file in the partition's directory cannot be used; it is set aside and not deleted"
        );
    }
    path.parent().map_or(Ok(()), fs::sync_dir).map_err(failed)
}

/// `<path>.<n>.damaged` with the lowest free n.
fn unused_name(path: &Path) -> Result<PathBuf, StorageError> {
    let mut number = 1u64;
    loop {
        let name = path.with_added_extension(format!("{number}.damaged"));
        match name.try_exists() {
            Ok(false) => return Ok(name),
            Ok(true) => number += 1,
            Err(error) => return Err(StorageError::io("look for", &name, error)),
        }
    }
}
