//! Looks up aborted transactions in the indexes of a log's segments, for a fetch and for compaction.

use std::collections::HashMap;
use std::io;
use std::ops::Range;

use highwater_host::aside;

use crate::errors::StorageError;
use crate::index::AbortedTxn;
use crate::segment::list::SegmentList;

/// The abort markers in one [`AbortWindow`]. The tests' small logs have to span several windows too.
const WINDOW_MARKERS: usize = if cfg!(test) { 2 } else { 8192 };
/// A search reads every abort that happened while a transaction of its range was open, which can be millions. A network
/// thread steps [aside] after so many.
const BRIEF_SEARCH_ENTRIES: usize = if cfg!(test) { 3 } else { 16_384 };

/// The aborted transactions that overlap `offsets`, in order of their markers, and the end of that range. The range is
/// cut short behind its first `max_markers` abort markers.
pub(super) fn find_aborted(
    segments: &SegmentList,
    mut offsets: Range<i64>,
    max_markers: usize,
) -> Result<(Vec<AbortedTxn>, i64), StorageError> {
    let mut found = Vec::new();
    let mut brief_entries = BRIEF_SEARCH_ENTRIES;
    for segment in &segments.as_slice()[segments.index_for(offsets.start)..] {
        let failed = |error: io::Error| match error.kind() {
            io::ErrorKind::InvalidData => {
                StorageError::corrupt(segment.txn_index.path(), error.to_string())
            }
            _ => StorageError::io("read", segment.txn_index.path(), error),
        };
        let mut entries = segment.txn_index.entries().map_err(failed)?;
        let ended_before = entries.count_below(offsets.start).map_err(failed)?;
        let count = entries.len() - ended_before;
        let mut entries = entries.starting_at(ended_before);
        let mut ends_within = |count| -> Result<bool, StorageError> {
            for entry in entries.by_ref().take(count) {
                let entry = entry.map_err(failed)?;
                if entry.first_offset < offsets.end {
                    found.push(entry);
                    if found.len() == max_markers {
                        offsets.end = offsets.end.min(entry.last_offset.saturating_add(1));
                    }
                }
                // No later marker ends a transaction that began before this offset.
                if entry.last_stable_offset >= offsets.end {
                    return Ok(true);
                }
            }
            Ok(false)
        };
        if ends_within(brief_entries)?
            || (count > brief_entries && aside::run(|| ends_within(count))?)
        {
            break;
        }
        brief_entries = brief_entries.saturating_sub(count);
    }
    begin_behind_earlier_markers(&mut found);
    Ok((found, offsets.end))
}

/// Lets each of `txns` begin behind its producer's previous marker. One that began in a hole may otherwise span a
/// [stand-in marker](super::lost_markers), which readers would take for its end.
fn begin_behind_earlier_markers(txns: &mut [AbortedTxn]) {
    let mut markers = HashMap::new();
    for txn in txns {
        let earlier = markers.insert(txn.producer_id, txn.last_offset);
        if let Some(marker) = earlier.filter(|marker| *marker < txn.last_offset) {
            txn.first_offset = txn.first_offset.max(marker + 1);
        }
    }
}

/// The aborted transactions around the position of a walk through a log: the next [`WINDOW_MARKERS`], and those that
/// are open at the last of these markers.
pub(super) struct AbortWindow<'a> {
    segments: &'a SegmentList,
    /// By producer, and then by marker.
    aborted: Vec<AbortedTxn>,
    end_offset: i64,
}

impl<'a> AbortWindow<'a> {
    pub(super) fn new(segments: &'a SegmentList) -> Self {
        Self {
            segments,
            aborted: Vec::new(),
            end_offset: i64::MIN,
        }
    }

    /// Moves on to the batch at `offset`, and returns the transactions that have come into the window. It reads no
    /// index of an earlier segment, so compaction may have replaced those.
    pub(super) fn advance_to(&mut self, offset: i64) -> Result<Vec<AbortedTxn>, StorageError> {
        if offset < self.end_offset {
            return Ok(Vec::new());
        }
        let (mut aborted, end_offset) =
            find_aborted(self.segments, offset..i64::MAX, WINDOW_MARKERS)?;
        aborted.sort_unstable_by_key(|txn| (txn.producer_id, txn.last_offset));
        let is_new = |txn: &AbortedTxn| {
            self.marker_of(txn.producer_id, txn.last_offset) != Some(txn.last_offset)
        };
        let new = aborted.iter().copied().filter(is_new).collect();
        (self.aborted, self.end_offset) = (aborted, end_offset);
        Ok(new)
    }

    /// The offset of the abort marker, if this producer has an aborted transaction that spans `offset`.
    pub(super) fn marker_of(&self, producer_id: i64, offset: i64) -> Option<i64> {
        let is_before =
            |txn: &AbortedTxn| (txn.producer_id, txn.last_offset) < (producer_id, offset);
        let next = self.aborted.get(self.aborted.partition_point(is_before))?;
        (next.producer_id == producer_id && next.first_offset <= offset).then_some(next.last_offset)
    }
}
