//! The transaction indexes and producer snapshots behind a stand-in segment. They were made with its transactions
//! ended, so they are wrong once it goes: the transaction's own abort marker, for one, has no index entry.

use std::path::Path;
use std::sync::Arc;

use super::is_stand_in;
use crate::checkpoint::{Durability, write_atomically};
use crate::errors::StorageError;
use crate::log::listing::{Listing, remove, sync_dir};
use crate::log::recovery_mark::RECOVERY_MARK;
use crate::producer_state::snapshot_file;
use crate::segment::{Segment, TXN_INDEX_SUFFIX, file_name};

/// Durably invalidates what was derived from `base_offset` on, so that this start or the next rebuilds it.
pub(super) fn invalidate_from(
    dir: &Path,
    listing: &mut Listing,
    segments: &[Arc<Segment>],
    base_offset: i64,
) -> Result<(), StorageError> {
    remove_snapshots_after(dir, segments, base_offset)?;
    for segment in segments.iter().filter(|it| it.base_offset() >= base_offset) {
        let name = file_name(segment.base_offset(), TXN_INDEX_SUFFIX);
        segment.txn_index.file().close();
        write_atomically(dir, &name, &[], Durability::Synced)?;
        segment.txn_index.assume_empty();
        listing.txn_indexes.insert(segment.base_offset());
        listing.lost_txn_indexes.insert(segment.base_offset());
    }
    Ok(())
}

/// Durably removes the recovery mark and the snapshots after `offset`. The first snapshot behind missing offsets stays
/// if it shows that a transaction goes on there, which no replay can tell.
pub(in crate::log) fn remove_snapshots_after(
    dir: &Path,
    segments: &[Arc<Segment>],
    offset: i64,
) -> Result<(), StorageError> {
    let mut gap_ends = Vec::new();
    for (before, next) in segments.iter().zip(segments.iter().skip(1)) {
        let end_offset = before.use_briefly(|| before.next_offset());
        if !end_offset.is_ok_and(|end| end == next.base_offset()) || is_stand_in(dir, before)? {
            gap_ends.push(next.base_offset());
        }
    }
    remove(&dir.join(RECOVERY_MARK))?;
    for (at, path) in snapshot_file::list_snapshots(dir)? {
        let passed = gap_ends.partition_point(|end| *end <= at);
        let gap_end = gap_ends.drain(..passed).next_back();
        if at > offset && !gap_end.map_or(Ok(false), |end| has_open_before(&path, end))? {
            remove(&path)?;
        }
    }
    sync_dir(dir)
}

/// Whether the snapshot at `path` has an open transaction that begins before `offset`.
fn has_open_before(path: &Path, offset: i64) -> Result<bool, StorageError> {
    let entries = match snapshot_file::read_snapshot(path) {
        Err(StorageError::Corrupt { .. }) => return Ok(false),
        read => read?.entries,
    };
    let mut first_offsets = entries.iter().map(|it| it.current_txn_first_offset);
    Ok(first_offsets.any(|first| (0..offset).contains(&first)))
}
