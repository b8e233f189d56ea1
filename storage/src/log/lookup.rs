//! Finds offsets by timestamp, for ListOffsets.

use std::cmp::Reverse;

use super::{Damage, Log, TimestampedOffset};
use crate::errors::ReadError;
use crate::index::TimeEntry;
use crate::record_batch::{DecompressLimits, RecordStream, Turn, decoder_bytes};
use crate::segment::Segment;
use crate::segment::check::CheckedBatches;
use crate::segment::list::SegmentList;
use crate::segment::scan::Found;
use crate::types::LeaderEpoch;

/// A search loads so much of a segment at a time.
const SEARCH_STEP_BYTES: u32 = 128 << 10;

impl Log {
    /// The first record, in order of offsets, whose timestamp is at least `target_ms`, if it lies below
    /// `upper_bound_offset`. May wait for the disk.
    ///
    /// # Errors
    /// When the log cannot be read.
    pub fn offset_for_timestamp(
        &self,
        target_ms: i64,
        upper_bound_offset: i64,
    ) -> Result<Option<TimestampedOffset>, ReadError> {
        self.with_segments(|segments| self.find_timestamp(segments, target_ms, upper_bound_offset))
            .inspect(|_| self.note_use())
            .inspect_err(|_| self.fail_if_unreadable())
    }

    /// The first record in `segments` whose timestamp is at least `target_ms`, if it lies below `upper_bound_offset`.
    /// This is one attempt of [`Log::offset_for_timestamp`].
    fn find_timestamp(
        &self,
        segments: &SegmentList,
        target_ms: i64,
        upper_bound_offset: i64,
    ) -> Result<Option<TimestampedOffset>, ReadError> {
        self.check_open()?;
        let log_start_offset = self.log_start_offset();
        let all = segments.as_slice().iter().enumerate();
        for (index, segment) in all.skip(segments.index_for(log_start_offset)) {
            let reaches_target = segment
                .max_timestamp()?
                .is_some_and(|max| max.timestamp >= target_ms);
            if !reaches_target && !segment.has_damage() {
                continue;
            }
            let found = self.first_at_or_after(segments, index, target_ms, log_start_offset)?;
            if let Some(found) = found {
                return Ok((found.offset < upper_bound_offset).then_some(found));
            }
        }
        Ok(None)
    }

    /// The record with the largest timestamp, the first one if several have it, if it lies below
    /// `upper_bound_offset`. May wait for the disk.
    ///
    /// # Errors
    /// When the log cannot be read.
    pub fn offset_of_max_timestamp(
        &self,
        upper_bound_offset: i64,
    ) -> Result<Option<TimestampedOffset>, ReadError> {
        self.with_segments(|segments| self.find_max_timestamp(segments, upper_bound_offset))
            .inspect(|_| self.note_use())
            .inspect_err(|_| self.fail_if_unreadable())
    }

    /// The first record in `segments` that has the largest timestamp, if it lies below `upper_bound_offset`. This is
    /// one attempt of [`Log::offset_of_max_timestamp`].
    fn find_max_timestamp(
        &self,
        segments: &SegmentList,
        upper_bound_offset: i64,
    ) -> Result<Option<TimestampedOffset>, ReadError> {
        self.check_open()?;
        let log_start_offset = self.log_start_offset();
        let mut candidates: Vec<(TimeEntry, &Segment)> = Vec::new();
        let all = segments.as_slice().iter().enumerate();
        for (index, segment) in all.skip(segments.index_for(log_start_offset)) {
            let mut max = segment.max_timestamp()?;
            if segment.has_damage() {
                // Fails if the damage is still there. Otherwise `max` may have been found without the repaired batches.
                self.first_at_or_after(segments, index, i64::MAX, log_start_offset)?;
                let timestamp = max_record_timestamp(segment, log_start_offset)?;
                let offset = segment.base_offset();
                max = Some(TimeEntry { timestamp, offset });
            }
            candidates.extend(max.map(|max| (max, &**segment)));
        }
        // The largest first; among equals the earliest, since sorting is stable.
        candidates.sort_by_key(|(max, _)| Reverse(max.timestamp));
        let mut best: Option<TimestampedOffset> = None;
        for (max, segment) in candidates {
            if best
                .is_some_and(|best| rank(&best) >= (max.timestamp, Reverse(segment.base_offset())))
                || max.timestamp < 0
            {
                break;
            }
            let index = segments.index_for(segment.base_offset());
            let first_at = |time| self.first_at_or_after(segments, index, time, log_start_offset);
            let found = match first_at(max.timestamp)? {
                // The records of that time lie below the log's start, or compaction has emptied their batch.
                None => first_at(max_record_timestamp(segment, log_start_offset)?)?,
                found => found,
            };
            best = best.into_iter().chain(found).max_by_key(rank);
        }
        Ok(best.filter(|best| best.offset < upper_bound_offset))
    }

    /// The first record of the segment at `index` that is at or after `target_ms` and `min_offset`. Fails if damage may
    /// hide it.
    fn first_at_or_after(
        &self,
        segments: &SegmentList,
        index: usize,
        target_ms: i64,
        min_offset: i64,
    ) -> Result<Option<TimestampedOffset>, ReadError> {
        let segment = &segments.as_slice()[index];
        let search = |from: i64, batches: &mut CheckedBatches<'_>| {
            let mut loaded_until = 0;
            loop {
                if batches.position() >= loaded_until {
                    loaded_until = batches.position().saturating_add(SEARCH_STEP_BYTES);
                    segment.load(batches.position(), loaded_until.min(segment.size()))?;
                }
                match batches.next() {
                    None => return Ok(None),
                    Some(Ok(batch))
                        if batch.header.max_timestamp >= target_ms
                            && batch.header.last_offset() >= from =>
                    {
                        let is_it = |timestamp, offset| timestamp >= target_ms && offset >= from;
                        if let Some(found) = first_record(segment, &batch, is_it)? {
                            return Ok(Some(found));
                        }
                    }
                    Some(Ok(_)) => {}
                    Some(Err(fault)) => {
                        let damaged = self.pass_fault(segment, batches, &fault)?;
                        if let Some(damaged) = damaged.filter(|damaged| damaged.offsets.end > from)
                        {
                            return Err(Damage::of(segment.path(), &damaged).into());
                        }
                    }
                }
            }
        };
        segment.use_briefly(|| {
            let from = start_offset(segment, target_ms)?.max(min_offset);
            self.walk_checked(segments, index, from, |batches| search(from, batches))
        })
    }
}

/// The sort key for the search of the largest timestamp: the larger timestamp wins, then the lower offset.
fn rank(found: &TimestampedOffset) -> (i64, Reverse<i64>) {
    (found.timestamp, Reverse(found.offset))
}

/// The largest timestamp of the segment's records from `min_offset` on, and at least 0.
fn max_record_timestamp(segment: &Segment, min_offset: i64) -> Result<i64, ReadError> {
    let mut max = 0;
    let Some(first) = segment.find(min_offset, segment.size())? else {
        return Ok(max);
    };
    first_record(segment, &first, |timestamp, offset| {
        if offset >= min_offset {
            max = max.max(timestamp);
        }
        false
    })?;
    segment.scan_readable(first.end_position(), |header, _| {
        if header.records_count > 0 {
            max = max.max(header.max_timestamp);
        }
    })?;
    Ok(max)
}

/// The offset from which to search `segment` for a record at or after `target_ms`, by the time index. No earlier record
/// reaches that time.
fn start_offset(segment: &Segment, target_ms: i64) -> Result<i64, ReadError> {
    // The index may have been built without the damaged batches.
    if segment.has_damage() {
        return Ok(0);
    }
    // The last entry *before* the target: one at the target may be of a batch whose first records are later than
    // another batch's of the same time.
    let entry = match segment.time_index.lookup(target_ms.saturating_sub(1)) {
        Ok(Some(entry)) => entry,
        Ok(None) => return Ok(0),
        Err(error) => {
            segment.note_index_error(&error);
            return Ok(0);
        }
    };
    if segment.is_entry_of_batch(&entry, segment.size())? {
        return Ok(entry.offset);
    }
    segment.note_damage("a time index entry does not match its batch");
    Ok(0)
}

/// The first record of `batch` for which `is_it(timestamp, offset)` holds. Decompresses the batch as far as needed.
fn first_record(
    segment: &Segment,
    batch: &Found,
    mut is_it: impl FnMut(i64, i64) -> bool,
) -> Result<Option<TimestampedOffset>, ReadError> {
    let bytes = segment.slice(batch.position, batch.end_position())?;
    let corrupt =
        |error: &dyn std::fmt::Display| segment.corrupt_at(batch.position, &error.to_string());
    let epoch = batch.header.partition_leader_epoch;
    if Turn::is_needed(decoder_bytes(&bytes)) {
        // Read from disk before the decoder takes its share of memory, so that other decoders do not wait for this
        // disk.
        segment.load(batch.position, batch.end_position())?;
    }
    let mut records = RecordStream::new(&batch.header, &bytes, DecompressLimits::OF_A_LOG)
        .map_err(|error| corrupt(&error))?;
    while let Some(record) = records.next_head().map_err(|error| corrupt(&error))? {
        let timestamp = record.timestamp(&batch.header);
        if is_it(timestamp, record.offset) {
            return Ok(Some(TimestampedOffset {
                offset: record.offset,
                timestamp,
                leader_epoch: (epoch >= 0).then_some(LeaderEpoch(epoch)),
            }));
        }
    }
    Ok(None)
}
