//! Transactions that are open in a producer snapshot, and that no batch of the log will end.
//!
//! Compaction removes a marker some time after the last batch of its transaction, and leaves older snapshots as they
//! are. It never passes the first offset of an open transaction. So a transaction has ended if none of its batches is
//! left and offsets after its first are missing. Without such a gap, retention has merely taken its batches.

use std::collections::BTreeMap;

use crate::errors::{ReadError, StorageError};
use crate::producer_state::ProducerStateManager;
use crate::record_batch::BatchHeader;
use crate::segment::list::SegmentList;

/// Closes the open transactions in `producers` whose batches and marker compaction has removed. `producers` was just
/// loaded from a snapshot at `snapshot_offset`, and the log ends at `end_offset`.
pub(super) fn end_compacted_transactions(
    producers: &mut ProducerStateManager,
    segments: &SegmentList,
    snapshot_offset: i64,
    end_offset: i64,
) -> Result<(), StorageError> {
    // The first offset of each producer's transaction, while it is in doubt.
    let mut doubtful = BTreeMap::new();
    for (producer_id, entry) in producers.entries() {
        doubtful.extend(entry.current_txn_first_offset.map(|at| (producer_id, at)));
    }
    for (producer_id, first_offset) in doubtful.clone() {
        if has_batch_at(segments, first_offset)? {
            doubtful.remove(&producer_id);
        }
    }
    let Some(from) = doubtful.values().min() else {
        return Ok(());
    };
    let walked = &segments.as_slice()[segments.index_for(*from)..];
    let mut next_offset = walked
        .first()
        .map_or(end_offset, |first| first.base_offset());
    // Where the latest gap ends.
    let mut compacted_end = i64::MIN;
    for segment in walked {
        let visit = |header: &BatchHeader, _: &[u8]| {
            if header.base_offset >= end_offset {
                return;
            }
            if header.base_offset > next_offset || header.records_count == 0 {
                compacted_end = header.base_offset + i64::from(header.records_count == 0);
            }
            next_offset = header.next_offset();
            let id = header.producer_id;
            let Some(first_offset) = doubtful
                .get(&id)
                .copied()
                .filter(|at| *at <= header.base_offset)
            else {
                return;
            };
            doubtful.remove(&id);
            let is_ended_by_replay = if header.is_control() {
                header.records_count > 0
            } else {
                // A batch of this transaction keeps its marker in the log; a later one may be of the next.
                header.base_offset < snapshot_offset
            };
            if !is_ended_by_replay && compacted_end > first_offset {
                producers.forget_transaction(id);
            }
        };
        segment.use_briefly(|| segment.scan_readable(0, visit))?;
        if doubtful.is_empty() {
            return Ok(());
        }
    }
    for (producer_id, first_offset) in doubtful {
        if compacted_end > first_offset || next_offset < end_offset {
            producers.forget_transaction(producer_id);
        }
    }
    Ok(())
}

/// Whether a batch begins at `offset`.
fn has_batch_at(segments: &SegmentList, offset: i64) -> Result<bool, StorageError> {
    let Some(segment) = segments.as_slice().get(segments.index_for(offset)) else {
        return Ok(false);
    };
    match segment.find(offset, segment.size()) {
        Ok(found) => Ok(found.is_some_and(|found| found.header.base_offset == offset)),
        Err(ReadError::Storage(error)) => Err(error),
        // Damage is no sign of compaction.
        Err(_) => Ok(true),
    }
}
