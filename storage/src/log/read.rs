//! Reads whole batches of one segment as a slice of its memory map, without a copy.
//!
//! A read takes no lock of the log. It loads the list of segments, finds its batches, and starts over if the list has
//! changed meanwhile. Only when its segment is one of hundreds that are being replaced at once does it wait for the new
//! list.
//!
//! The batches are found by their headers, and then [checked](super::checked_read). Only those that were just
//! [appended](super::freshness) or checked, and are still in memory, are served without that.
//!
//! For example, a segment has the batches 0–4, 5–9 and 10–14. A read from offset 7 with the upper bound 10 returns the
//! whole batch 5–9, and the consumer skips offsets 5 and 6.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use highwater_host::clock;
use highwater_host::read_errors::check_intact;

use super::checked_read::Wanted;
use super::{Log, LogRead};
use crate::errors::{ReadError, StorageError};
use crate::mapped_file::prefault;
use crate::record_batch::{BatchHeader, Batches, verify_crc};
use crate::segment::Segment;
use crate::segment::list::SegmentList;

/// A read that must not wait checks so many bytes at most, which takes a few microseconds.
const BRIEF_CHECK_BYTES: usize = 64 << 10;

impl Log {
    /// Whole batches from the one that holds `fetch_offset` on, all below `upper_bound_offset` and from one
    /// segment, at most `max_bytes` of them; with `at_least_one_batch` the first one even if it is longer. Empty
    /// when there is nothing below the bound. Finding the place may wait for the disk.
    ///
    /// # Errors
    /// [`ReadError::OffsetOutOfRange`] outside log start and log end, and [`ReadError::CorruptMessage`] if the first
    /// batch is damaged or cannot be read. After read errors that spread, the log is offline.
    pub fn read(
        &self,
        fetch_offset: i64,
        max_bytes: usize,
        upper_bound_offset: i64,
        at_least_one_batch: bool,
    ) -> Result<LogRead, ReadError> {
        let wanted = Wanted {
            fetch_offset,
            max_bytes,
            upper_bound_offset,
            at_least_one_batch,
        };
        let read = |segments: &SegmentList| {
            match self.read_in(segments, wanted) {
                Ok(unchecked) if fetch_offset >= upper_bound_offset.min(self.log_end_offset()) => {
                    return Ok(unchecked);
                }
                Ok(unchecked) => prefault(&unchecked.records)
                    .map_err(|error| StorageError::io("read", &*self.location().dir, error))?,
                Err(ReadError::CorruptMessage(_)) => {}
                Err(error) => return Err(error),
            }
            let began_ms = clock::now_ms();
            let read = self.read_checked(segments, wanted)?;
            if let Some((segment, range)) = place_of(segments, &read)
                && range.len() > BRIEF_CHECK_BYTES
            {
                segment.recently_checked.add(range, began_ms);
            }
            Ok(without_filler(read))
        };
        self.with_segments(|_| self.read_now(fetch_offset, read))
    }

    /// Calls `look` with the log's current segments, and returns its result. If it fails because a segment was
    /// [deleted or replaced](Segment::retire) meanwhile, it is called again with the new list.
    pub(super) fn with_segments<T>(
        &self,
        mut look: impl FnMut(&SegmentList) -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        loop {
            let segments = self.segments.load_full();
            let result = look(&segments);
            if !matches!(&result, Err(ReadError::Storage(error)) if error.is_retired()) {
                return result;
            }
            let is_current = || Arc::ptr_eq(&segments, &self.segments.load());
            if is_current() {
                // The holder of the rewriting lock is about to publish the segments that replace the retired one.
                drop(self.rewriting.lock());
            }
            if is_current() {
                return result;
            }
        }
    }

    /// Calls `read`, which reads from `fetch_offset` on, with the current segments. Never waits for a truncation,
    /// deletion or compaction that is replacing them, but fails with a storage error if it meets that.
    fn read_now<T>(
        &self,
        fetch_offset: i64,
        read: impl Fn(&SegmentList) -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        let _call = self.begin_call();
        loop {
            let segments = self.segments.load_full();
            let read = read(&segments);
            // A reader that waits at the log end opens no file, so the log may stay idle.
            if fetch_offset < self.log_end_offset() {
                self.note_use();
            }
            // If the list has changed, a truncation or deletion may have invalidated what was found, so read again.
            if Arc::ptr_eq(&segments, &self.segments.load()) {
                return read.inspect_err(|error| {
                    self.note_if_absent(error);
                    if matches!(error, ReadError::Storage(StorageError::Io { .. })) {
                        self.fail_if_unreadable();
                    }
                });
            }
        }
    }

    /// As [`Log::read`] of at least one batch, for a caller that decodes the records: they are a copy, which a later
    /// read error cannot change.
    ///
    /// # Errors
    /// Those of [`Log::read`].
    pub fn read_copy(
        &self,
        fetch_offset: i64,
        max_bytes: usize,
        upper_bound_offset: i64,
    ) -> Result<LogRead, ReadError> {
        let read = self.read_from_disk(fetch_offset, max_bytes, upper_bound_offset, true)?;
        let _call = self.begin_call();
        let records = Bytes::copy_from_slice(&read.records);
        check_intact(&read.records).map_err(|error| {
            self.fail_if_unreadable();
            StorageError::io("read", &*self.location().dir, error)
        })?;
        Ok(LogRead { records, ..read })
    }

    /// The periodic care for blocks that cannot be read. New ones may be the first sign of a disk that has failed.
    pub(super) fn sweep_bad_blocks(&self) {
        let segments = self.segments.load();
        for file in segments.as_slice().iter().flat_map(|it| it.mapped_files()) {
            if file.sweep_bad_blocks() {
                self.location().log_dir.suspect_disk();
            }
        }
    }

    /// The error of one of this log's segment files that has failed as a whole, if any.
    pub(super) fn read_error(&self) -> Option<StorageError> {
        let segments = self.segments.load();
        segments
            .as_slice()
            .iter()
            .find_map(|segment| segment.read_error())
    }

    /// Takes the log offline if one of its files has failed as a whole, which a failed [`LogRead::prefault`] may mean.
    pub fn fail_if_unreadable(&self) {
        if self.failure().is_none()
            && let Some(error) = self.read_error()
        {
            self.set_failed(error);
        }
    }

    /// As [`Log::read`], for data that is not in the page cache: may wait for the disk, and has it read ahead.
    ///
    /// # Errors
    /// Those of [`Log::read`].
    pub fn read_from_disk(
        &self,
        fetch_offset: i64,
        max_bytes: usize,
        upper_bound_offset: i64,
        at_least_one_batch: bool,
    ) -> Result<LogRead, ReadError> {
        let _call = self.begin_call();
        let segments = self.segments.load_full();
        if fetch_offset < self.log_end_offset().min(upper_bound_offset)
            && let Some(segment) = segments.as_slice().get(segments.index_for(fetch_offset))
            && let Err(error) = segment.read_ahead(fetch_offset, max_bytes)
        {
            // The read below reports the error, unless the segment has been replaced.
            tracing::debug!(%error, "cannot read ahead");
        }
        let read = self.read(
            fetch_offset,
            max_bytes,
            upper_bound_offset,
            at_least_one_batch,
        )?;
        if let Some((segment, range)) = place_of(&segments, &read)
            && segment.lacks_margin(&range)
        {
            segment.load_for_fetch(range);
        }
        Ok(read)
    }

    /// As [`Log::read`], but None where finding, reading or checking the batches would take long: then call
    /// `read_from_disk` on a thread that may block.
    ///
    /// # Errors
    /// Those of [`Log::read`].
    pub fn read_if_resident(
        &self,
        fetch_offset: i64,
        max_bytes: usize,
        upper_bound_offset: i64,
        at_least_one_batch: bool,
    ) -> Result<Option<LogRead>, ReadError> {
        let wanted = Wanted {
            fetch_offset,
            max_bytes,
            upper_bound_offset,
            at_least_one_batch,
        };
        let read = |segments: &SegmentList| {
            if fetch_offset >= self.log_end_offset().min(upper_bound_offset) {
                return self.read_in(segments, wanted).map(Some);
            }
            let now_ms = clock::now_ms();
            let is_fresh = self.freshness.covers(fetch_offset, now_ms);
            let segment = &segments.as_slice()[segments.index_for(fetch_offset)];
            let is_found_at_once = segment.is_resident_from(fetch_offset, max_bytes)?;
            let read = match is_found_at_once.then(|| self.read_in(segments, wanted)) {
                Some(Ok(read)) if read.is_resident() => read,
                None | Some(Ok(_) | Err(ReadError::CorruptMessage(_))) => {
                    if is_fresh {
                        self.freshness.end();
                    }
                    return Ok(None);
                }
                Some(Err(error)) => return Err(error),
            };
            let (place, is_brief) = (
                place_of(segments, &read),
                read.records.len() <= BRIEF_CHECK_BYTES,
            );
            let is_checked = || {
                !is_brief
                    && (place.as_ref())
                        .is_some_and(|(it, range)| it.recently_checked.covers(range, now_ms))
            };
            if (place.as_ref()).is_some_and(|(it, range)| it.lacks_margin(range)) {
                Ok(None)
            } else if (is_fresh || is_checked())
                && !self.defects.damage.is_any()
                && !(place.as_ref()).is_some_and(|(it, _)| it.has_bad_blocks())
                && starts_at(&read, fetch_offset)
            {
                Ok(Some(read))
            } else if is_brief {
                Ok(Some(without_filler(self.read_checked(segments, wanted)?)))
            } else {
                Ok(None)
            }
        };
        match self.read_now(fetch_offset, read) {
            Err(ReadError::Storage(error)) if error.is_retired() => Ok(None),
            read => read,
        }
    }

    /// A job that loads the batches behind `read` from disk, if its reader would soon have to wait for them. The job
    /// waits for the disk; this call does not.
    pub fn next_read_ahead(&self, read: &LogRead) -> Option<impl FnOnce() + Send + use<>> {
        let segments = self.segments.load();
        let (segment, range) = place_of(&segments, read)?;
        segment.next_read_ahead(range)
    }

    /// Finds the `wanted` batches in one of `segments` by their headers, and checks nothing.
    fn read_in(&self, segments: &SegmentList, wanted: Wanted) -> Result<LogRead, ReadError> {
        let Wanted {
            fetch_offset,
            max_bytes,
            upper_bound_offset,
            at_least_one_batch,
        } = wanted;
        self.check_open()?;
        let log_start_offset = self.log_start_offset();
        let log_end_offset = self.log_end_offset();
        if fetch_offset < log_start_offset || fetch_offset > log_end_offset {
            return Err(ReadError::OffsetOutOfRange {
                fetch_offset,
                log_start_offset,
                log_end_offset,
            });
        }
        let first = segments.index_for(fetch_offset);
        let mut at = LogRead {
            records: Bytes::new(),
            segment_base_offset: segments
                .as_slice()
                .get(first)
                .map_or(log_start_offset, |segment| segment.base_offset()),
            position: 0,
        };
        if fetch_offset >= upper_bound_offset {
            return Ok(at);
        }
        for (index, segment) in segments.as_slice().iter().enumerate().skip(first) {
            if segment.base_offset() >= upper_bound_offset {
                break;
            }
            let end = self.readable_end(segments, index, upper_bound_offset)?;
            if end == 0 {
                continue;
            }
            // Compaction may have left nothing of this segment at or after the offset.
            let Some(found) = segment.find(fetch_offset, end)? else {
                continue;
            };
            at.segment_base_offset = segment.base_offset();
            at.position = found.position;
            let limit = u64::from(found.position).saturating_add(max_bytes as u64);
            let limit = u32::try_from(limit).unwrap_or(u32::MAX);
            let mut until = segment.boundary_below(found.position, limit, end)?;
            if until <= found.position {
                if !at_least_one_batch {
                    return Ok(at);
                }
                until = found.end_position();
            }
            at.records = segment.slice(found.position, until)?;
            return Ok(at);
        }
        Ok(at)
    }

    /// The position in a segment below which all batches lie below `upper_bound_offset`.
    fn readable_end(
        &self,
        segments: &SegmentList,
        index: usize,
        upper_bound_offset: i64,
    ) -> Result<u32, ReadError> {
        let segment: &Segment = &segments.as_slice()[index];
        // The size first, then the log end: an append publishes them the other way round, so this log end covers
        // this size.
        let size = segment.size();
        let end_offset = segments.end_offset_of(index, self.log_end_offset());
        if upper_bound_offset >= end_offset {
            return Ok(size);
        }
        Ok(segment
            .find(upper_bound_offset, size)?
            .map_or(size, |found| found.position))
    }
}

/// A batch that ends just inside a bad block is sound if the filler happens to have its last bytes. Sockets refuse filler,
/// so such a `read` gets a copy.
fn without_filler(read: LogRead) -> LogRead {
    if check_intact(&read.records).is_ok() {
        return read;
    }
    let records = Bytes::copy_from_slice(&read.records);
    let mut batches = Batches::new(&records);
    let is_sound = batches.all(|it| it.is_ok_and(|(_, batch)| verify_crc(batch).is_ok()));
    if is_sound && batches.remaining().is_empty() {
        LogRead { records, ..read }
    } else {
        read
    }
}

/// Whether the first batch of `read` holds `offset`. A damaged header before it can lead a search past that batch.
fn starts_at(read: &LogRead, offset: i64) -> bool {
    BatchHeader::parse(&read.records).is_ok_and(|first| first.base_offset <= offset)
}

/// The segment that `read` came from, and its byte range there. If `segments` is not the list that was read, use it
/// only for reading ahead, since the segment may have been replaced.
fn place_of<'a>(
    segments: &'a SegmentList,
    read: &LogRead,
) -> Option<(&'a Arc<Segment>, Range<usize>)> {
    let index = segments.index_for(read.segment_base_offset);
    let start = read.position as usize;
    Some((
        segments.as_slice().get(index)?,
        start..start + read.records.len(),
    ))
}
