//! Verifies the end of a log when it is opened, and completes its offset and time indexes.
//!
//! After a clean shutdown, only the headers of the batches behind the active segment's last index entry are checked.
//! After a crash, every batch from the recovery point on is checked with its checksum, up to a torn write. A
//! valid [recovery mark](super::recovery_mark) takes the place of the recovery point. The bytes are read from the disk
//! again, since the page cache may show bytes whose writeback has failed.
//!
//! # Invariants
//!
//! - Damage that no crash can have caused [stays](OnDisk) in the segment, for readers to find and other replicas to
//!   repair. It does not cost the batches after it, and its offsets are not given out again.
//! - Afterwards the indexes point only at batches that are in the segment.
//!
//! # Example
//!
//! The recovery point is 100. The active segment has the batches 90–99 and 100–109, and the first half of 110–119. The
//! walk begins at the last index entry below 100, verifies the checksum of 100–109, and finds the next batch cut off.
//! The file is truncated there, and the log ends at offset 110.

use highwater_host::read_errors::check_intact;

use crate::errors::StorageError;
use crate::index::{OffsetEntry, TimeEntry};
use crate::record_batch::BatchHeader;
use crate::segment::check::{CheckedBatches, DamagedBytes, Expected, Fault, Shape, UNKNOWN_END};
use crate::segment::{IndexBuilder, Segment};

use super::listing::Listing;
use super::trailing_bytes::TrailingBytes;

const LAST_HAS_MOVED: &str = "the offsets of the last batch do not continue the log";

/// How far recovery trusts a segment's batches, which decides how much it verifies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Trust {
    /// The shutdown was clean: only the headers of the last batches are checked.
    Headers,
    /// After a crash: every batch from this offset on is verified with its checksum.
    NothingFrom(i64),
}

/// What is known to have been whole on disk, so that damage there is no write that a crash has torn.
#[derive(Debug, Clone, Copy)]
pub(super) struct OnDisk {
    /// The batches below were on disk.
    pub(super) synced_end: i64,
    /// Whether other replicas can repair the log. Nobody does that for the metadata log, but the quorum supplies what is
    /// cut off.
    pub(super) keeps_damage: bool,
    /// Where the segment ended, or [`UNKNOWN_END`].
    pub(super) end_offset: i64,
    /// Compaction has left no gap before a batch from this offset on, neither here nor on a leader.
    pub(super) whole_from: i64,
}

impl OnDisk {
    /// For a segment that has not been through a crash.
    pub(super) fn until(end_offset: i64) -> Self {
        Self {
            synced_end: end_offset,
            keeps_damage: true,
            end_offset,
            whole_from: end_offset,
        }
    }

    /// Whether a segment that ends at `offset`, before the next one begins, has lost records that were synced. No crash
    /// does that, so the later segments stay, behind a [hole](super::holes).
    pub(super) fn leaves_hole_at(&self, offset: i64) -> bool {
        self.keeps_damage && offset < self.synced_end
    }

    /// Whether the log's last batch, with `header`, has a gap behind `next_offset` that nothing explains. A wrong offset
    /// would make the log look longer than those of the other replicas.
    fn doubts_last(&self, header: &BatchHeader, next_offset: i64) -> bool {
        if self.end_offset != UNKNOWN_END || header.base_offset == next_offset {
            return false;
        }
        if next_offset < self.synced_end {
            return header.next_offset() > self.synced_end;
        }
        // Only a leader with a hole, or Apache Kafka as the leader, leaves a gap without a trace.
        let may_have_flipped =
            next_offset < self.whole_from || (header.base_offset ^ next_offset).count_ones() == 1;
        header.records_count > 0 && header.base_offset >= self.whole_from && may_have_flipped
    }

    /// The offset at which the log goes on behind the `damaged` bytes, if they stay in it; `None` if the segment, which has these
    /// `bytes`, ends before it. What was synced stays. Of the rest only whole batches do, and blocks that cannot be read,
    /// since a power cut can leave anything else there.
    fn offset_behind(&self, damaged: &DamagedBytes, bytes: &[u8]) -> Option<i64> {
        let positions = damaged.positions.start as usize..damaged.positions.end as usize;
        let was_synced = damaged.offsets.start < self.synced_end;
        let was_whole = matches!(damaged.shape, Shape::OneBatch | Shape::Overlap)
            || check_intact(&bytes[positions.clone()]).is_err();
        let end_offset = match damaged.offsets.end {
            UNKNOWN_END => was_synced.then_some(self.synced_end)?,
            end_offset => end_offset,
        };
        let is_inside = damaged.hides_records() || positions.end < bytes.len();
        (is_inside && (was_synced || was_whole)).then_some(end_offset)
    }
}

/// The end of a recovered segment, from which appends continue.
#[derive(Debug)]
pub(super) struct SegmentEnd {
    /// The offset after the last good batch.
    pub(super) next_offset: i64,
    /// The state that decides when the next index entry is due.
    pub(super) index_builder: IndexBuilder,
    /// Whether the log ends in damage that may have had later offsets too.
    pub(super) may_have_been_longer: bool,
}

/// Where a walk begins, and the index entries that stay.
struct Start {
    position: u32,
    offsets: Vec<OffsetEntry>,
    times: Vec<TimeEntry>,
}

impl Start {
    /// The starting point for recovering a whole segment: position 0, with none of the existing index entries kept.
    fn of_segment() -> Self {
        Self {
            position: 0,
            offsets: Vec::new(),
            times: Vec::new(),
        }
    }

    /// The starting point for recovering `segment` from its last index entry at or before `offset`, with the entries up
    /// to there kept. Falls back to the segment's start if an index is invalid or the entry does not point at its
    /// batch.
    fn at_index_entry(segment: &Segment, offset: i64) -> Self {
        let entries = || {
            let mut offsets = segment.offset_index.entries().ok()?;
            let mut times = segment.time_index.entries().ok()?;
            offsets.retain(|entry| entry.offset <= offset && entry.position < segment.size());
            let last = *offsets.last()?;
            let found = segment.find(last.offset, segment.size()).ok()??;
            if found.position != last.position || found.header.base_offset > last.offset {
                return None;
            }
            times.retain(|entry| entry.offset <= last.offset);
            // The time index must know the largest timestamp of the batches that are skipped. Damage among them is for
            // readers to find: a walk over it would cost the batches after it.
            let max = times.last()?;
            if segment.time_index.is_full()
                || segment.refutes_max_timestamp(max, &last).unwrap_or(false)
            {
                return None;
            }
            Some(Self {
                position: last.position,
                offsets,
                times,
            })
        };
        entries().unwrap_or_else(Self::of_segment)
    }
}

/// The time index as recovery found it, to decide whether it can stay. It may have valid entries that a rebuild would
/// not produce, since each clean shutdown adds the largest timestamp so far.
struct FoundTimes {
    entries: Vec<TimeEntry>,
    is_right: Vec<bool>,
    next: usize,
}

impl FoundTimes {
    /// Reads the time index of `segment`; `None` if it is unreadable or invalid.
    fn of(segment: &Segment) -> Option<Self> {
        let entries = segment.time_index.entries().ok()?;
        Some(Self {
            is_right: vec![false; entries.len()],
            entries,
            next: 0,
        })
    }

    /// Called during recovery with `max`, the largest timestamp up to the batch just read. If the time index found on
    /// disk has that very entry, it is marked as confirmed by the batches.
    fn on_max(&mut self, max: TimeEntry) {
        while self
            .entries
            .get(self.next)
            .is_some_and(|entry| entry.timestamp < max.timestamp)
        {
            self.next += 1;
        }
        if self.entries.get(self.next) == Some(&max) {
            self.is_right[self.next] = true;
        }
    }

    /// Whether the time index found on disk can stay: it has all of the rebuilt entries `times`, and the batches have
    /// confirmed each of its others.
    fn fits(&self, times: &[TimeEntry]) -> bool {
        let mut times = times.iter().peekable();
        let mut entries = self.entries.iter().zip(&self.is_right);
        entries.all(|(entry, is_right)| times.next_if_eq(&entry).is_some() || *is_right)
            && times.next().is_none()
    }
}

/// Rebuilds the sparse indexes of those rolled `segments` for which `listing` has none, or that are cut off.
pub(super) fn rebuild_missing_indexes(
    segments: &[Segment],
    listing: &Listing,
    index_interval_bytes: u32,
) -> Result<(), StorageError> {
    for segment in segments {
        let base_offset = segment.base_offset();
        let has_indexes = listing.indexes.contains(&base_offset)
            && listing.time_indexes.contains(&base_offset)
            && segment.offset_index.looks_whole()
            && segment.time_index.looks_whole();
        if !has_indexes {
            tracing::warn!(segment = %segment.path().display(), "an index is missing or truncated; rebuilding it");
            segment.rebuild_indexes(index_interval_bytes, false)?;
            segment.finish_and_close()?;
        }
    }
    Ok(())
}

/// Verifies the end of `segment`, and makes its offset and time index match the batches. `trust` says how: only the
/// last headers after a clean shutdown, or the checksums from an offset on after a crash. If it finds invalid bytes that
/// were not `on_disk`, it calls `truncate` to remove them. Returns the end offset and index state from which appends continue.
pub(super) fn recover_segment(
    segment: &mut Segment,
    (trust, on_disk): (Trust, OnDisk),
    truncate: &mut impl FnMut(&mut Segment, &TrailingBytes) -> Result<(), StorageError>,
    index_interval_bytes: u32,
    is_active: bool,
) -> Result<SegmentEnd, StorageError> {
    if let Trust::NothingFrom(offset) = trust {
        segment.read_from_disk_again(offset.saturating_sub(1))?;
    }
    segment.open_indexes()?;
    let start = match trust {
        Trust::Headers => Start::at_index_entry(segment, i64::MAX),
        Trust::NothingFrom(offset) if offset > segment.base_offset() => {
            // Only entries below the recovery point are known to be in both indexes.
            Start::at_index_entry(segment, offset - 1)
        }
        Trust::NothingFrom(_) => Start::of_segment(),
    };
    let mut from = |segment: &mut Segment, start| {
        recover_from(
            segment,
            start,
            (trust, on_disk),
            truncate,
            index_interval_bytes,
            is_active,
        )
    };
    match from(segment, start)? {
        Some(tail) => Ok(tail),
        // No valid batch follows the index entry, so only a walk from the segment's start can find its end.
        None => from(segment, Start::of_segment())?.ok_or_else(|| {
            StorageError::corrupt(
                segment.path(),
                "scanning the segment from its beginning found no valid end",
            )
        }),
    }
}

/// Does the work of [`recover_segment`] from `start`: verifies the batches, truncates at invalid bytes, corrects the
/// indexes and returns the segment's end. Returns `None`, with nothing changed, if `start` is inside the segment and no
/// valid batch begins there, so that the end offset is unknown.
fn recover_from(
    segment: &mut Segment,
    start: Start,
    (trust, on_disk): (Trust, OnDisk),
    truncate: &mut impl FnMut(&mut Segment, &TrailingBytes) -> Result<(), StorageError>,
    index_interval_bytes: u32,
    is_active: bool,
) -> Result<Option<SegmentEnd>, StorageError> {
    let Start {
        position: start_position,
        mut offsets,
        mut times,
    } = start;
    let mut builder = IndexBuilder::after(times.last().copied());
    let mut found_times = FoundTimes::of(segment);
    let (size, base_offset) = (segment.size(), segment.base_offset());
    let (mut next_offset, mut damage, mut may_have_been_longer) = (base_offset, None, false);
    if start_position < size {
        let map = segment.map_for_scan(start_position, size, trust != Trust::Headers)?;
        let expected = Expected {
            end_offset: on_disk.end_offset,
            skim_end: match trust {
                Trust::Headers => i64::MAX,
                Trust::NothingFrom(offset) => offset,
            },
            ..Expected::HEADERS
        };
        let bytes = map.get(0..size as usize);
        let mut batches = CheckedBatches::new(bytes, base_offset, start_position, expected);
        while let Some(batch) = batches.next() {
            let (position, fault) = match batch {
                Ok(batch)
                    if trust != Trust::Headers
                        && batch.end_position() == size
                        && (batch.position > start_position || start_position == 0)
                        && on_disk.doubts_last(&batch.header, next_offset) =>
                {
                    (batch.position, None)
                }
                Ok(batch) => {
                    next_offset = batch.header.next_offset();
                    let due = builder.on_batch(&batch.header, batch.position, index_interval_bytes);
                    if let Some((offset, time)) = due {
                        offsets.push(offset);
                        time.push_if_later(&mut times);
                    }
                    if let (Some(found), Some(max)) = (&mut found_times, builder.max_timestamp()) {
                        found.on_max(max);
                    }
                    continue;
                }
                Err(fault) => (batches.position(), Some(fault)),
            };
            // Bytes that could not be read must not be cut off as a torn tail.
            segment.check_readable()?;
            if start_position > 0 && position == start_position {
                return Ok(None);
            }
            let found = TrailingBytes {
                position,
                offset: next_offset,
                reason: (fault.as_ref()).map_or(LAST_HAS_MOVED.to_owned(), Fault::to_string),
            };
            let may_stay = on_disk.keeps_damage
                && (next_offset < on_disk.synced_end || !found.has_unwritten_sector(segment)?);
            let damaged = may_stay.then(|| match &fault {
                Some(fault) => batches.pass(fault),
                None => DamagedBytes {
                    positions: position..size,
                    offsets: next_offset..UNKNOWN_END,
                    shape: Shape::OneBatch,
                    reason: found.reason.clone(),
                },
            });
            let staying = damaged
                .and_then(|damaged| Some((on_disk.offset_behind(&damaged, bytes)?, damaged)));
            let Some((offset, damaged)) = staying else {
                damage = Some(found);
                break;
            };
            next_offset = offset;
            may_have_been_longer =
                damaged.offsets.end == UNKNOWN_END && damaged.shape != Shape::OneBatch;
            builder.on_damage();
            segment.set_has_damage(true);
        }
        segment.check_readable()?;
    }
    if let Some(damage) = damage {
        let has_damage = segment.has_damage();
        truncate(segment, &damage)?;
        segment.set_has_damage(has_damage);
    }
    // The index may be right, and the header with that timestamp damaged.
    let indexed = found_times.as_ref().and_then(|found| found.entries.last());
    let is_higher = |it: &TimeEntry| {
        builder
            .max_timestamp()
            .is_some_and(|max| it.timestamp > max.timestamp)
    };
    if trust == Trust::Headers && indexed.is_some_and(is_higher) {
        segment.set_has_damage(true);
    }
    // A roll adds the largest timestamp as the last entry.
    if let Some(max) = builder.max_timestamp()
        && !is_active
    {
        max.push_if_later(&mut times);
    }
    // Of damaged batches, only an index that has not been through a crash has the true timestamps.
    if let Some(found) = &found_times
        && trust == Trust::Headers
        && segment.has_damage()
    {
        times.clone_from(&found.entries);
        segment.rebuild_indexes_later();
    }
    replace_if_changed(segment, &offsets, &times, found_times, trust)?;
    segment.set_max_timestamp(builder.max_timestamp());
    Ok(Some(SegmentEnd {
        next_offset,
        index_builder: builder,
        may_have_been_longer,
    }))
}

/// Makes `offsets` and `times` the contents of the segment's sparse indexes, unless the files match already.
fn replace_if_changed(
    segment: &Segment,
    offsets: &[OffsetEntry],
    times: &[TimeEntry],
    found_times: Option<FoundTimes>,
    trust: Trust,
) -> Result<(), StorageError> {
    let known_offsets = segment.offset_index.entries().ok();
    let known_times = found_times.as_ref().map(|found| &*found.entries);
    let times_fit = found_times.as_ref().is_some_and(|found| found.fits(times));
    if times_fit && known_offsets.as_deref() == Some(offsets) {
        return Ok(());
    }
    if trust == Trust::Headers {
        tracing::warn!(segment = %segment.path().display(), "building the indexes again");
    }
    segment
        .offset_index
        .complete(known_offsets.as_deref(), offsets)
        .and_then(|()| {
            if times_fit {
                Ok(())
            } else {
                segment.time_index.complete(known_times, times)
            }
        })
        .map_err(|error| StorageError::io("build the indexes of", segment.path(), error))
}
