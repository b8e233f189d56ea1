//! Finding batches in a segment: by offset with the index's help, by position, and by walking over all of them.

use std::sync::Arc;

use crate::errors::{ReadError, StorageError};
use crate::index::{OffsetEntry, TimeEntry};
use crate::mapped_file::{FileMap, will_need};
use crate::record_batch::{BatchHeader, Batches, verify_crc};

use super::check::{CheckedBatches, DamagedBytes, Expected, Fault};
use super::{IndexBuilder, Segment};

/// A walk that has not found its batch in this many bytes has no index entry to go by: from there on the file is read
/// ahead.
const NEAR_BYTES: usize = 128 << 10;
/// Of larger batches it is cheaper to read the headers one by one than to read ahead.
const LARGE_BATCH_BYTES: usize = 256 << 10;
/// How much a long walk reads ahead at a time.
const READ_AHEAD_BYTES: usize = 8 << 20;
/// If more bytes than this follow its last entry, an index probably lacks entries.
const TAIL_BYTES: u32 = 2 << 20;

/// A batch in a segment: its position and its header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Found {
    pub(crate) position: u32,
    pub(crate) header: BatchHeader,
}

impl Found {
    /// Whether this batch, which was found by the offset of a time index `entry`, has that offset and its timestamp.
    pub(crate) fn matches(&self, entry: &TimeEntry) -> bool {
        self.header.base_offset <= entry.offset && self.header.max_timestamp == entry.timestamp
    }

    /// Where the next batch begins.
    pub(crate) fn end_position(&self) -> u32 {
        self.position + self.header.size_in_bytes() as u32
    }
}

/// How a walk over all batches ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ScanEnd {
    /// Where the good batches end.
    pub(crate) position: u32,
    /// What is wrong there; None when it is the segment's end.
    pub(crate) damage: Option<String>,
}

impl Segment {
    /// The header at `position`, if a whole batch of this segment can lie there.
    fn header_at(&self, map: &FileMap, position: u32, end: u32) -> Option<BatchHeader> {
        let header = BatchHeader::parse(map.get(position as usize..end as usize)).ok()?;
        let fits = u64::from(position) + header.size_in_bytes() as u64 <= u64::from(end);
        (fits && header.base_offset >= self.base_offset).then_some(header)
    }

    /// The position from which to search for `offset`: that of the nearest index entry, or the segment's start. An
    /// entry is used only if it points at a batch that begins at or before `offset`.
    fn search_start(&self, map: &FileMap, offset: i64, end: u32) -> u32 {
        let entry = match self.offset_index.lookup(offset) {
            Ok(None) => return 0,
            Ok(Some(entry)) => entry,
            Err(error) => {
                self.note_index_error(&error);
                return 0;
            }
        };
        // The index may know batches that are not published yet.
        if entry.position >= end && entry.position < self.size() {
            return 0;
        }
        match self.header_at(map, entry.position, end) {
            Some(header) if header.base_offset <= offset => entry.position,
            _ => {
                self.note_damage("an index entry does not point at its batch");
                0
            }
        }
    }

    /// A walk over the first `size` bytes of `map` that begins before `offset`, at a sound batch or at the segment's
    /// start. So it can tell where any damage around `offset` begins.
    pub(crate) fn checked_from<'a>(
        &self,
        map: &'a FileMap,
        size: u32,
        offset: i64,
        expected: Expected<'a>,
    ) -> CheckedBatches<'a> {
        let mut start = self.search_start(map, offset.saturating_sub(1), size);
        loop {
            let bytes = map.get(0..size as usize);
            let batches = CheckedBatches::new(bytes, self.base_offset, start, expected);
            if start == 0 || !batches.is_at_fault() {
                return batches;
            }
            start = match self.offset_index.lookup_position(start - 1) {
                Ok(Some(entry)) if entry.position < start => entry.position,
                _ => 0,
            };
        }
    }

    /// A map for a walk from `start` to `end`. Unless it `reads_records`, the few batches behind the last index entry
    /// are not read ahead: a start visits those of every log, and one page of each is enough.
    pub(crate) fn map_for_scan(
        &self,
        start: u32,
        end: u32,
        reads_records: bool,
    ) -> Result<Arc<FileMap>, StorageError> {
        let is_short = !reads_records
            && end - start <= TAIL_BYTES
            && start >= self.indexed_position(i64::MAX, end);
        if is_short {
            self.map(end)
        } else {
            self.map_for_walk(start, end)
        }
    }

    /// The first batch before position `end` whose last offset is at least `offset`: the batch that holds `offset`, or
    /// the one after its gap.
    pub(crate) fn find(&self, offset: i64, end: u32) -> Result<Option<Found>, ReadError> {
        let map = self.map(end)?;
        let start = self.search_start(&map, offset, end);
        self.find_from(&map, start, end, |header| header.last_offset() >= offset)
    }

    /// The first batch between the positions `start` and `end` whose header satisfies `is_it`.
    pub(crate) fn find_from(
        &self,
        map: &FileMap,
        start: u32,
        end: u32,
        is_it: impl Fn(&BatchHeader) -> bool,
    ) -> Result<Option<Found>, ReadError> {
        let mut batches = Batches::new(map.get(start as usize..end as usize));
        // No read-ahead at first: behind an index entry the batch is near, and the system call costs more than the
        // walk.
        let mut steps = 0;
        let far = start as usize + NEAR_BYTES;
        let mut asked_for = far;
        loop {
            let position = start + batches.position() as u32;
            steps += 1;
            // One large batch is no long walk.
            let is_far = position as usize >= far && steps > 3;
            let is_due = asked_for <= position as usize + READ_AHEAD_BYTES / 2;
            let are_small = batches.position() < steps * LARGE_BATCH_BYTES;
            if is_far && is_due && are_small && asked_for < end as usize {
                let from = asked_for.max(position as usize);
                asked_for = from.saturating_add(READ_AHEAD_BYTES).min(end as usize);
                will_need(map.get(from..asked_for));
            }
            match batches.next() {
                // A damaged length looks like the end of a file that was cut short, except that batches follow.
                None if position < end && self.batch_position_before(end, 1)? > position => {
                    return Err(self.corrupt_at(
                        position,
                        "the length of a batch overlaps the batches that follow it",
                    ));
                }
                None => {
                    self.check_readable()?;
                    return Ok(None);
                }
                Some(Ok((header, _))) if is_it(&header) => {
                    return Ok(Some(Found { position, header }));
                }
                Some(Ok(_)) => {}
                Some(Err(error)) => return Err(self.corrupt_at(position, &error.to_string())),
            }
        }
    }

    /// The offset after the last batch; of an empty segment, where it begins. Looks only at the headers behind the
    /// last index entry.
    pub(crate) fn next_offset(&self) -> Result<i64, ReadError> {
        let last = self.last_before(i64::MAX)?;
        Ok(last.map_or(self.base_offset, |last| last.next_offset()))
    }

    /// Where this rolled segment ends, if the next one begins at `next_base_offset`. Damage at its end stands for all
    /// offsets up to there.
    pub(crate) fn end_offset_before(&self, next_base_offset: i64) -> Result<i64, StorageError> {
        let size = self.size();
        if size == 0 {
            return Ok(self.base_offset);
        }
        let expected = Expected {
            end_offset: next_base_offset,
            ..Expected::HEADERS
        };
        let map = self.map(size)?;
        let mut batches = self.checked_from(&map, size, i64::MAX, expected);
        let mut ends_in_damage = false;
        while let Some(batch) = batches.next() {
            ends_in_damage = batch.is_err_and(|fault| batches.pass(&fault).hides_records());
        }
        self.check_readable()?;
        Ok(if ends_in_damage {
            next_base_offset
        } else {
            batches.next_offset()
        })
    }

    /// The last batch that begins before `offset`.
    pub(crate) fn last_before(&self, offset: i64) -> Result<Option<BatchHeader>, ReadError> {
        let end = self.size();
        let mut last = None;
        if end > 0 {
            let map = self.map(end)?;
            let start = self.search_start(&map, offset.saturating_sub(1), end);
            let mut position = start;
            for batch in Batches::new(map.get(start as usize..end as usize)) {
                let (header, _) =
                    batch.map_err(|error| self.corrupt_at(position, &error.to_string()))?;
                if header.base_offset >= offset {
                    break;
                }
                last = Some(header);
                position += header.size_in_bytes() as u32;
            }
        }
        Ok(last)
    }

    /// The error for bytes at `position` that do not parse. It is a storage error if the file could not be read or the
    /// decoder got no memory, and otherwise a corrupt message with `reason`.
    pub(crate) fn corrupt_at(&self, position: u32, reason: &str) -> ReadError {
        if let Err(error) = self.check_readable() {
            return error.into();
        }
        let no_memory = std::io::ErrorKind::OutOfMemory;
        if reason.ends_with(&no_memory.to_string()) {
            return StorageError::io("decompress a batch of", self.path(), no_memory).into();
        }
        ReadError::CorruptMessage(format!(
            "{} at position {position}: {reason}",
            self.path().display()
        ))
    }

    /// The last batch boundary at or before position `limit`, for cutting a read to whole batches. A batch must begin
    /// at `start`, and the batches end at `end`. Returns `start` if the first batch reaches beyond `limit`.
    pub(crate) fn boundary_below(
        &self,
        start: u32,
        limit: u32,
        end: u32,
    ) -> Result<u32, ReadError> {
        if limit >= end {
            return Ok(end);
        }
        let map = self.map(end)?;
        let from = match self.offset_index.lookup_position(limit) {
            Ok(Some(OffsetEntry { position, .. }))
                if position > start && self.header_at(&map, position, end).is_some() =>
            {
                position
            }
            _ => start,
        };
        let is_beyond = |found: &Found| found.end_position() > limit;
        let mut boundary = from;
        for next in Batches::new(map.get(from as usize..end as usize)) {
            let (header, _) =
                next.map_err(|error| self.corrupt_at(boundary, &error.to_string()))?;
            let found = Found {
                position: boundary,
                header,
            };
            if is_beyond(&found) {
                break;
            }
            boundary = found.end_position();
        }
        Ok(boundary)
    }

    /// Calls `visit` with the position, header and bytes of each batch from position `start` to `end`. Stops at the
    /// first batch that does not parse, is cut off, or for which `visit` returns an error, and reports that as damage.
    pub(crate) fn scan(
        &self,
        start: u32,
        end: u32,
        visit: impl FnMut(u32, &BatchHeader, &[u8]) -> Result<(), String>,
    ) -> Result<ScanEnd, StorageError> {
        self.scan_with(start, end, true, visit)
    }

    /// Like [`Self::scan`]; `reads_records` says whether `visit` reads more than headers.
    pub(crate) fn scan_with(
        &self,
        start: u32,
        end: u32,
        reads_records: bool,
        mut visit: impl FnMut(u32, &BatchHeader, &[u8]) -> Result<(), String>,
    ) -> Result<ScanEnd, StorageError> {
        if start >= end {
            return Ok(ScanEnd {
                position: end,
                damage: None,
            });
        }
        let map = self.map_for_scan(start, end, reads_records)?;
        let mut batches = Batches::new(map.get(start as usize..end as usize));
        loop {
            let position = start + batches.position() as u32;
            let damage = match batches.next() {
                None if position == end => None,
                None => Some(format!("a batch is cut off after {} bytes", end - position)),
                Some(Err(error)) => Some(error.to_string()),
                Some(Ok((header, bytes))) => match visit(position, &header, bytes) {
                    Ok(()) => continue,
                    Err(reason) => Some(reason),
                },
            };
            // A walk from elsewhere may have begun at a wrong index entry.
            if start == 0 && position < end && batches.position() == position as usize {
                self.set_has_damage(true);
            }
            // Bytes that could not be read must not be reported as damage, or recovery would cut them off as a torn
            // tail.
            self.check_readable()?;
            return Ok(ScanEnd { position, damage });
        }
    }

    /// Calls `visit` for each batch from position `start` on, and skips damage that breaks the chain of headers.
    /// Returns whether nothing was skipped.
    pub(crate) fn scan_readable(
        &self,
        start: u32,
        visit: impl FnMut(&BatchHeader, &[u8]),
    ) -> Result<bool, StorageError> {
        self.scan_readable_until(start, self.size(), visit)
    }

    /// A position at least `bytes` before `end` at which a batch begins; else the segment's start.
    pub(crate) fn batch_position_before(&self, end: u32, bytes: u32) -> Result<u32, StorageError> {
        let Ok(Some(entry)) = self.offset_index.lookup_position(end.saturating_sub(bytes)) else {
            return Ok(0);
        };
        let header = self.header_at(&*self.map(end)?, entry.position, end);
        let is_right = header.is_some_and(|header| header.base_offset <= entry.offset);
        Ok(if is_right { entry.position } else { 0 })
    }

    /// As [`Self::scan_readable`], up to the batch at `until`.
    pub(crate) fn scan_readable_until(
        &self,
        start: u32,
        until: u32,
        mut visit: impl FnMut(&BatchHeader, &[u8]),
    ) -> Result<bool, StorageError> {
        self.scan_past_damage(start, until, |_, header, bytes| visit(header, bytes))
    }

    /// As [`Self::scan_readable_until`], but `visit` also gets the position of each batch.
    fn scan_past_damage(
        &self,
        start: u32,
        until: u32,
        mut visit: impl FnMut(u32, &BatchHeader, &[u8]),
    ) -> Result<bool, StorageError> {
        if start >= until {
            return Ok(true);
        }
        let map = self.map_for_scan(start, until, true)?;
        let bytes = map.get(0..until as usize);
        let mut batches = CheckedBatches::new(bytes, self.base_offset, start, Expected::HEADERS);
        let mut is_complete = true;
        while let Some(batch) = batches.next() {
            match batch {
                Ok(batch) => visit(batch.position, &batch.header, batches.bytes_of(&batch)),
                Err(fault) => {
                    self.skip_fault(&mut batches, &fault)?;
                    is_complete = false;
                }
            }
        }
        self.check_readable()?;
        Ok(is_complete)
    }

    /// Calls `walk` with the batches from one before `offset` on, which it is expected to read to the end.
    pub(crate) fn scan_checked<T, E: From<StorageError>>(
        &self,
        offset: i64,
        expected: Expected<'_>,
        walk: impl FnOnce(&mut CheckedBatches<'_>) -> Result<T, E>,
    ) -> Result<T, E> {
        let size = self.size();
        if size == 0 {
            return walk(&mut CheckedBatches::new(&[], self.base_offset, 0, expected));
        }
        let start = self.indexed_position(offset.saturating_sub(1), size);
        let map = self.map_for_scan(start, size, true)?;
        let result = walk(&mut self.checked_from(&map, size, offset, expected));
        self.check_readable()?;
        result
    }

    /// Lets `batches` of this segment pass `fault`, for a walk that goes on behind damage.
    pub(crate) fn skip_fault(
        &self,
        batches: &mut CheckedBatches<'_>,
        fault: &Fault,
    ) -> Result<DamagedBytes, StorageError> {
        let damaged = batches.pass(fault);
        self.check_readable()?;
        tracing::warn!(
            segment = %self.path().display(), positions = ?damaged.positions, damage = %fault,
            "skipping damaged bytes; they stay in the segment"
        );
        self.set_has_damage(true);
        Ok(damaged)
    }

    /// Whether the batch that a time index entry names has the entry's timestamp.
    pub(crate) fn is_entry_of_batch(
        &self,
        entry: &TimeEntry,
        end: u32,
    ) -> Result<bool, StorageError> {
        match self.find(entry.offset, end) {
            Ok(Some(found)) => Ok(found.matches(entry)),
            Err(ReadError::Storage(error)) => Err(error),
            Ok(None) | Err(_) => Ok(false),
        }
    }

    /// The largest timestamp by looking at every batch's header.
    pub(super) fn scan_max_timestamp(&self, end: u32) -> Result<Option<TimeEntry>, StorageError> {
        let mut builder = IndexBuilder::new();
        self.scan(0, end, |position, header, _| {
            builder.on_batch(header, position, u32::MAX);
            Ok(())
        })?;
        Ok(builder.max_timestamp())
    }

    /// Rebuilds both sparse indexes from the batch headers, and returns the builder's state after the last batch. Must
    /// not run during an append. Unless the segment `is_active`, the time index ends with the largest timestamp. The
    /// first batch behind damage gets an entry, since a search by headers has no other way to it.
    pub(crate) fn rebuild_indexes(
        &self,
        index_interval_bytes: u32,
        is_active: bool,
    ) -> Result<IndexBuilder, StorageError> {
        let mut builder = IndexBuilder::new();
        let mut offsets = Vec::new();
        let mut times: Vec<TimeEntry> = Vec::new();
        let mut next_position = 0;
        self.set_has_damage(false);
        self.scan_past_damage(0, self.size(), |position, header, bytes| {
            if position != next_position {
                builder.on_damage();
            }
            // Its timestamp may be wrong.
            if verify_crc(bytes).is_err() {
                self.set_has_damage(true);
            }
            if let Some((offset, time)) = builder.on_batch(header, position, index_interval_bytes) {
                offsets.push(offset);
                time.push_if_later(&mut times);
            }
            next_position = position + bytes.len() as u32;
        })?;
        if let Some(max) = builder.max_timestamp()
            && !is_active
        {
            max.push_if_later(&mut times);
        }
        self.offset_index
            .replace(&offsets)
            .and_then(|()| self.time_index.replace(&times))
            .map_err(|error| StorageError::io("build the indexes of", self.path(), error))?;
        self.set_max_timestamp(builder.max_timestamp());
        Ok(builder)
    }
}
