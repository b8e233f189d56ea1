//! Reads a log from the device, and mends what can be mended without another replica.
//!
//! A stretch of batches is read [past the page cache](crate::segment::device), checked, and compared with those of its
//! pages that are cached. That takes no lock and changes nothing. Only a stretch that fails is examined, by the reads that
//! consumers get, so that no race with a writer can pass for damage:
//!
//! | a reader gets | the device has | what follows |
//! |---|---|---|
//! | a sound batch | other bytes, or a bad block | The batch is written again, and synced. |
//! | damage | a sound batch | That copy [repairs](Log::repair) it, like one of another replica. |
//! | damage | damage | It is [listed](Log::damage), and replication repairs it. |
//!
//! No page is dropped from the cache: it may have the only sound copy of the batch beside the damaged one.

use std::ops::Range;
use std::sync::{Arc, Weak};
use std::time::Duration;

use highwater_host::clock;

use super::{Log, PatchSource};
use crate::errors::{ReadError, StorageError};
use crate::record_batch::{BATCH_HEADER_BYTES, BatchHeader, verify_crc};
use crate::segment::Segment;
use crate::segment::check::{CheckedBatches, DamagedBytes};
use crate::segment::device::Device;
use crate::segment::list::SegmentList;

/// A stretch ends with the batch that reaches this size.
const STRETCH_BYTES: usize = 1 << 20;
/// No more is held in memory, since a damaged length may claim a whole segment. A larger batch is examined instead.
const MAX_STRETCH_BYTES: usize = 16 << 20;

/// How far a log has been scrubbed.
#[derive(Debug, Clone, Default)]
pub struct ScrubCursor {
    offset: i64,
    /// Where the batches from `offset` on begin, for as long as that segment is in the log.
    position: Option<(Weak<Segment>, usize)>,
}

impl ScrubCursor {
    pub fn at(offset: i64) -> Self {
        let position = None;
        Self { offset, position }
    }

    /// The batches below it have been read.
    pub fn offset(&self) -> i64 {
        self.offset
    }

    fn position_in(&self, segment: &Arc<Segment>) -> Option<usize> {
        let (known, position) = self.position.as_ref()?;
        std::ptr::eq(known.as_ptr(), Arc::as_ptr(segment)).then_some(*position)
    }
}

/// What a call of [`Log::scrub`] has done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Scrubbed {
    pub bytes_read: u64,
    /// False where the page cache cannot be bypassed.
    pub is_from_device: bool,
    /// Whether the cursor has reached the end that was asked for, or that of the log.
    pub is_done: bool,
}

/// Where a stretch ends: a position between two batches, and the offset behind the first of them.
struct Boundary {
    position: usize,
    offset: i64,
}

impl Log {
    /// Reads about `max_bytes` from `cursor` on and below `end_offset` from the device, mends them or lists their
    /// [damage](Self::damage), and moves the cursor. Waits for the disk.
    ///
    /// # Errors
    /// When the log is closed or cannot be read, or a block stays bad after it was written again. The cursor is then at
    /// the stretch that has failed.
    pub fn scrub(
        &self,
        cursor: &mut ScrubCursor,
        end_offset: i64,
        max_bytes: u64,
    ) -> Result<Scrubbed, StorageError> {
        self.check_open()?;
        if cursor.offset < self.log_start_offset() {
            *cursor = ScrubCursor::at(self.log_start_offset());
        }
        let (first, mut device) = (cursor.offset, Device::default());
        let is_done = |cursor: &ScrubCursor| cursor.offset >= end_offset.min(self.log_end_offset());
        // Without a position, a stretch begins at an index entry, which may lie far before the offset.
        while !is_done(cursor) && (device.bytes_read < max_bytes || cursor.offset <= first) {
            let next = self.with_segments(|segments| {
                self.check_open()?;
                let index = segments.index_for(cursor.offset);
                let scrub = || self.scrub_stretch(segments, index, cursor, &mut device);
                segments.as_slice()[index].use_briefly(scrub)
            });
            // The sweep closes the maps, and rebuilds indexes.
            self.note_use();
            *cursor =
                next.or_else(|error| self.check_open().and(Err(self.storage_error(error))))?;
        }
        let is_done = is_done(cursor);
        // Nobody else forgets the damage of the metadata log when its segment is deleted.
        if is_done {
            self.check_damage_again()?;
        }
        Ok(Scrubbed {
            bytes_read: device.bytes_read,
            is_from_device: !device.has_used_cache,
            is_done,
        })
    }

    /// About how many bytes lie between `cursor` and `end_offset`.
    pub(crate) fn bytes_to_scrub(&self, cursor: &ScrubCursor, end_offset: i64) -> u64 {
        if cursor.offset >= end_offset {
            return 0;
        }
        let segments = self.segments.load();
        let rest = segments.as_slice()[segments.index_for(cursor.offset)..].iter();
        let rest = rest.take_while(|segment| segment.base_offset() < end_offset);
        rest.map(|it| u64::from(it.size()) - cursor.position_in(it).unwrap_or(0) as u64)
            .sum()
    }

    /// The end offset of the segment with `offset`.
    pub(crate) fn segment_end_offset(&self, offset: i64) -> i64 {
        let segments = self.segments.load();
        segments.end_offset_of(segments.index_for(offset), self.log_end_offset())
    }

    /// The offsets of the first known [damage](Self::damage) that hides records which are not deleted.
    pub fn first_damage(&self) -> Option<Range<i64>> {
        let mut all = self.damage().into_iter().map(|damage| damage.offsets);
        all.find(|offsets| offsets.end > self.log_start_offset())
    }

    /// Counts a repair of the damaged `offsets`, from whichever source. May wait for the disk.
    pub fn note_repair(&self, offsets: Range<i64>) {
        (self.location().log_dir).note_repair(&self.topic_partition, offsets);
    }

    /// The latest repairs of this log since the start, each with its offsets and its age. Does not touch the disk.
    pub fn repairs(&self) -> Vec<(Range<i64>, Duration)> {
        self.location().log_dir.repairs_of(&self.topic_partition)
    }

    /// Scrubs one stretch of the segment at `index`, and returns the cursor behind it.
    fn scrub_stretch(
        &self,
        segments: &SegmentList,
        index: usize,
        cursor: &ScrubCursor,
        device: &mut Device,
    ) -> Result<ScrubCursor, ReadError> {
        let segment = &segments.as_slice()[index];
        // The size first, so that the log end covers it.
        let end = Boundary {
            position: segment.size() as usize,
            offset: segments.end_offset_of(index, self.log_end_offset()),
        };
        let is_first = cursor.position_in(segment).is_none()
            && cursor.offset <= segment.base_offset().max(self.log_start_offset());
        if is_first && device.check_indexes(segment) {
            tracing::warn!(segment = %segment.path().display(), "the disk cannot read an index, which is rebuilt; check the disk");
            self.note_repair(segment.base_offset()..end.offset);
        }
        let check = |like: &mut CheckedBatches<'_>| {
            Ok(check_on_device(segment, cursor, &end, like, device)?)
        };
        let reached = match self.walk_checked(segments, index, 0, check)? {
            Some(reached) => reached,
            None => self.examine(segments, index, cursor.offset, device)?,
        };
        Ok(if reached.position < end.position {
            ScrubCursor {
                offset: reached.offset.min(end.offset),
                position: Some((Arc::downgrade(segment), reached.position)),
            }
        } else {
            ScrubCursor::at(end.offset)
        })
    }

    /// Reads a stretch from `offset` on as a consumer does, and mends the copy that is bad from the one that is sound.
    fn examine(
        &self,
        segments: &SegmentList,
        index: usize,
        offset: i64,
        device: &mut Device,
    ) -> Result<Boundary, ReadError> {
        let segment = &segments.as_slice()[index];
        let position = segment.indexed_position(offset, segment.size());
        if device.has_spreading_errors(segment, position as usize)? {
            let reason = "megabytes of it cannot be read; replace the disk";
            return Err(StorageError::corrupt(segment.path(), reason).into());
        }
        let mut all_damaged = Vec::new();
        let (start, reached) = self.walk_checked(segments, index, offset, |batches| {
            let start = batches.position() as usize;
            while let Some(batch) = batches.next() {
                match batch {
                    Ok(batch)
                        if batch.header.last_offset() >= offset
                            && batch.end_position() as usize >= start + STRETCH_BYTES =>
                    {
                        break;
                    }
                    Ok(_) => {}
                    Err(fault) => all_damaged.extend(self.pass_fault(segment, batches, &fault)?),
                }
            }
            let (position, offset) = (batches.position() as usize, batches.next_offset());
            Ok((start, Boundary { position, offset }))
        })?;
        // First, since a write takes its whole page to the device.
        self.repair_from_device(segment, all_damaged, device)?;
        let positions = start..reached.position;
        if !device.differences(segment, positions.clone())?.is_empty() {
            self.write_again(segments, index, offset, positions, device)?;
        }
        Ok(reached)
    }

    /// Repairs what of `all_damaged` only the page cache has.
    fn repair_from_device(
        &self,
        segment: &Segment,
        all_damaged: Vec<DamagedBytes>,
        device: &mut Device,
    ) -> Result<(), StorageError> {
        // All are read before one is repaired, since they may share a page.
        let mut copies = Vec::new();
        for DamagedBytes {
            positions, offsets, ..
        } in all_damaged
        {
            let positions = positions.start as usize..positions.end as usize;
            if positions.len() <= MAX_STRETCH_BYTES
                && let Some(stored) = device.read(segment, positions.clone())?
                && segment.map(positions.end as u32)?.get(positions) != stored
            {
                copies.push((offsets, stored));
            }
        }
        for (offsets, stored) in copies {
            if self.repair(&offsets, &stored, PatchSource::Unknown, clock::now_ms())? {
                tracing::warn!(
                    topic_partition = %self.topic_partition, first_offset = offsets.start, next_offset = offsets.end,
                    "repaired damaged batches in the page cache with their copy on the disk; check the memory and the disk"
                );
                self.check_damage_again()?;
            }
        }
        Ok(())
    }

    /// Writes the sound batches at `positions` again of which the device has no equal copy. A walk from `offset` begins
    /// before them.
    fn write_again(
        &self,
        segments: &SegmentList,
        index: usize,
        offset: i64,
        positions: Range<usize>,
        device: &mut Device,
    ) -> Result<(), ReadError> {
        let segment = &segments.as_slice()[index];
        let rewriting = self.rewriting.lock();
        self.check_open()?;
        // This fails for a segment that has left the log, and under the lock none does.
        let bad = device.differences(segment, positions.clone())?;
        let mut written: Vec<(Range<usize>, Range<i64>)> = Vec::new();
        self.walk_checked(segments, index, offset, |batches| {
            while (batches.position() as usize) < positions.end
                && let Some(batch) = batches.next()
            {
                let batch = match batch {
                    Ok(batch) => batch,
                    Err(fault) => {
                        self.pass_fault(segment, batches, &fault)?;
                        continue;
                    }
                };
                let at = batch.position as usize..batch.end_position() as usize;
                if !(bad.iter()).any(|bad| bad.start < at.end && at.start < bad.end) {
                    continue;
                }
                // The copy is checked too: a page may have left the cache, and come back from the device.
                let copy = batches.bytes_of(&batch).to_vec();
                if BatchHeader::parse(&copy).ok() != Some(batch.header)
                    || verify_crc(&copy).is_err()
                {
                    continue;
                }
                segment.overwrite(batch.position, &copy)?;
                let offsets = batch.header.base_offset..batch.header.next_offset();
                match written.last_mut() {
                    Some(last) if last.0.end == at.start => {
                        (last.0.end, last.1.end) = (at.end, offsets.end);
                    }
                    _ => written.push((at, offsets)),
                }
            }
            Ok(())
        })?;
        if !written.is_empty() {
            self.sync(segment)?;
        }
        drop(rewriting);
        for (positions, offsets) in written {
            if !device.differences(segment, positions)?.is_empty() {
                let reason = "the disk does not keep a block that was written again";
                return Err(StorageError::corrupt(segment.path(), reason).into());
            }
            tracing::warn!(
                topic_partition = %self.topic_partition, first_offset = offsets.start, next_offset = offsets.end,
                "repaired damaged batches on the disk with their copy in the page cache; check the disk"
            );
            self.note_repair(offsets);
        }
        Ok(())
    }
}

/// Reads the stretch at `cursor` from the device, and checks it by the rules of the walk `like`. Returns where it ends, if
/// it is sound and the page cache has nothing else. `end` is that of the segment.
fn check_on_device(
    segment: &Arc<Segment>,
    cursor: &ScrubCursor,
    end: &Boundary,
    like: &CheckedBatches<'_>,
    device: &mut Device,
) -> Result<Option<Boundary>, StorageError> {
    let known = cursor.position_in(segment);
    let start = known.unwrap_or_else(|| {
        if cursor.offset > segment.base_offset() {
            segment.indexed_position(cursor.offset, end.position as u32) as usize
        } else {
            0
        }
    });
    let Some((bytes, len)) = read_stretch(segment, start..end.position, device)? else {
        return Ok(None);
    };
    let offset_at = |at: usize| Some(BatchHeader::parse(&bytes[at..]).ok()?.base_offset);
    let base_offset = match known {
        Some(_) => Some(cursor.offset),
        None if start == 0 => Some(segment.base_offset()),
        None => offset_at(0).filter(|first| *first <= cursor.offset),
    };
    let end_offset = if start + len == end.position {
        Some(end.offset)
    } else {
        offset_at(len)
    };
    let Some((base_offset, end_offset)) = base_offset.zip(end_offset) else {
        return Ok(None);
    };
    let mut batches = like.over(&bytes[..len], base_offset..end_offset);
    let is_sound = std::iter::from_fn(|| batches.next()).all(|batch| batch.is_ok())
        && batches.next_offset() <= end_offset
        && !segment.has_other_cached(start, &bytes[..len])?;
    Ok(is_sound.then(|| Boundary {
        position: start + len,
        offset: batches.next_offset(),
    }))
}

/// Reads a stretch from the start of the `rest` of a segment, and the next header. Returns those bytes and the length of
/// the stretch; `None` if they cannot be read, or the lengths of their batches do not add up.
fn read_stretch(
    segment: &Segment,
    rest: Range<usize>,
    device: &mut Device,
) -> Result<Option<(Vec<u8>, usize)>, StorageError> {
    let (mut bytes, mut len) = (Vec::new(), 0);
    loop {
        let wanted = (len + BATCH_HEADER_BYTES)
            .max(STRETCH_BYTES)
            .min(rest.len());
        if bytes.len() < wanted {
            match device.read(segment, rest.start + bytes.len()..rest.start + wanted)? {
                Some(more) => bytes.extend(more),
                None => return Ok(None),
            }
        }
        if len >= STRETCH_BYTES.min(rest.len()) {
            return Ok(Some((bytes, len)));
        }
        match BatchHeader::parse(&bytes[len..]).map(|header| len + header.size_in_bytes()) {
            Ok(end) if end <= MAX_STRETCH_BYTES.min(rest.len()) => len = end,
            _ => return Ok(None),
        }
    }
}
