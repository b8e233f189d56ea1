//! Rebuilds the producer state and the transaction indexes of a log that is being opened, or was repaired.

use std::sync::Arc;

use super::Log;
use super::defects::undecided::{ReplayDue, Undecided};
use super::listing::Listing;
use super::producers::{Replay, aborted};
use super::txn_index_recovery::TxnIndexRecovery;
use crate::errors::{StorageError, is_transient};
use crate::index::AbortedTxn;
use crate::mapped_file::SyncError;
use crate::producer_state::{ProducerStateManager, read_marker};
use crate::record_batch::verify_crc;
use crate::segment::Segment;
use crate::segment::list::SegmentList;

/// Rebuilds `producers` from a snapshot and the batches after it, and with the same replay the transaction indexes that
/// may be incomplete. `recovery_point` is `None` after a clean shutdown. Returns what damage leaves undecided.
pub(super) fn recover_producers(
    producers: &mut ProducerStateManager,
    segments: &SegmentList,
    listing: &Listing,
    mut replay: Replay<'_>,
    recovery_point: Option<i64>,
) -> Result<Option<Undecided>, StorageError> {
    let all = segments.as_slice();
    // Check every index first. A failure for lack of descriptors or memory ends the start of this log, so below, an
    // index that cannot be read is damaged.
    for index in all.iter().map(|segment| &segment.txn_index) {
        if let Some(error) = index.entries().err().filter(is_transient) {
            return Err(StorageError::io("read", index.path(), error));
        }
    }
    let is_lost = |segment: &Segment| listing.lost_txn_indexes.contains(&segment.base_offset());
    let has_file = |segment: &Segment| listing.txn_indexes.contains(&segment.base_offset());
    let is_unusable = |segment: &Arc<Segment>| is_lost(segment) || !segment.txn_index.is_sane();
    let due = (listing.has_undecided.then(|| ReplayDue::read(replay.dir))).transpose()?;
    let first_unusable = all.iter().find(|it| is_unusable(it));
    (replay.mark).take_if(|_| first_unusable.is_some() || due.is_some());
    let marked_end = replay.mark.map(|mark| mark.offset());
    // A crash may have cost the entries of a transaction index from this offset on.
    let flushed_end = marked_end.or(recovery_point);
    let suspect_from = (flushed_end.into_iter().chain(due.map(|it| it.offset)).min())
        .map_or(all.len(), |offset| segments.index_for(offset));
    let known_aborts_end = (flushed_end.into_iter())
        .chain(first_unusable.map(|it| it.base_offset()))
        .chain(due.map(|it| it.known_aborts_end))
        .fold(replay.end_offset, i64::min);
    // An older log, or one with another history, may have been laid beside an index.
    let end_offset = replay.end_offset;
    let may_be_in = |segment: &Segment, txn: &AbortedTxn| {
        txn.last_offset < end_offset && !is_contradicted(txn, segment, segments)
    };
    let failed =
        |segment: &Segment, error| StorageError::io("rebuild", segment.txn_index.path(), error);
    let mut doubtful = Vec::new();
    for (index, segment) in all.iter().enumerate() {
        let known = segment.txn_index.entries();
        let may_fit = known
            .as_ref()
            .is_ok_and(|it| it.last().is_none_or(|txn| may_be_in(segment, &txn)));
        if index >= suspect_from || !may_fit || is_lost(segment) {
            let recovery = TxnIndexRecovery::new(&segment.txn_index, marked_end);
            doubtful.push((segment, recovery.map_err(|error| failed(segment, error))?));
        }
    }
    if let Some((first, _)) = doubtful.first() {
        // A segment without a transaction index had no abort before a flushed snapshot, so the replay may begin at that
        // snapshot. An existing index can only be completed by a replay of its whole segment.
        let flushed =
            recovery_point.filter(|_| !has_file(first) && !is_lost(first) && due.is_none());
        replay.latest_snapshot = first
            .base_offset()
            .max(flushed.unwrap_or(0))
            .min(replay.latest_snapshot);
    }
    let mut compared = Ok(());
    let skipped = Log::rebuild_producers(producers, segments, &replay, |segment, txn| {
        if txn.is_aborted
            && compared.is_ok()
            && let Ok(at) =
                doubtful.binary_search_by_key(&segment.base_offset(), |it| it.0.base_offset())
        {
            compared =
                (doubtful[at].1.on_abort(aborted(txn))).map_err(|error| failed(segment, error));
        }
    })?;
    compared?;
    let undecided = Undecided::after(&skipped, known_aborts_end);
    if let Some(undecided) = undecided.as_ref().filter(|it| Some(it.due) != due) {
        undecided.write(replay.dir)?;
    }
    for (segment, mut recovery) in doubtful {
        let failed = |error| failed(segment, error);
        if !skipped.is_empty() {
            // The index knows of batches that can no longer be read.
            let is_better = |txn: &AbortedTxn| {
                txn.last_offset < known_aborts_end
                    || (skipped.iter()).any(|it| it.offsets.contains(&txn.last_offset))
            };
            recovery
                .keep_unreplayed(|txn| is_better(txn) && may_be_in(segment, txn))
                .map_err(failed)?;
        }
        // An empty file must not stay, or each start would replay its segment.
        let is_empty_file = is_lost(segment) && has_file(segment);
        let fits = !is_empty_file && recovery.fits();
        if !fits {
            tracing::warn!(segment = %segment.path().display(), "rebuilding the transaction index");
            recovery.replace_index().map_err(failed)?;
        }
        let txns = segment.txn_index.entries().map_err(failed)?;
        // Synced now, because no flush may come for offsets below the recovery point, and after a roll no start
        // rebuilds this index.
        let is_flushed = recovery_point.is_none_or(|offset| segment.base_offset() < offset);
        if is_flushed && !(fits && txns.is_empty()) {
            let index = &segment.txn_index;
            index
                .sync()
                .map_err(SyncError::into_source)
                .and_then(|()| highwater_host::fs::sync_dir(replay.dir))
                .map_err(|error| StorageError::io("flush", index.path(), error))?;
        }
    }
    for segment in segments.as_slice() {
        segment.finish_and_close()?;
    }
    if undecided.is_none() && due.is_some() {
        Undecided::remove(replay.dir)?;
    }
    Ok(undecided)
}

/// Whether the log contradicts `txn`, an entry in the transaction index of `segment`: the offset of its marker belongs
/// to another segment, or holds a batch that is not this abort marker. A missing or damaged batch contradicts nothing.
fn is_contradicted(txn: &AbortedTxn, segment: &Segment, segments: &SegmentList) -> bool {
    let holder = &segments.as_slice()[segments.index_for(txn.last_offset)];
    // Reads and truncations look for an entry in the segment of its offset only.
    if holder.base_offset() != segment.base_offset() {
        return true;
    }
    let look = || {
        let found = holder.find(txn.last_offset, holder.size()).ok()??;
        let (header, end) = (found.header, found.end_position());
        let map = holder.map(end).ok()?;
        let batch = map.get(found.position as usize..end as usize);
        verify_crc(batch).ok()?;
        let is_its_marker = header.is_control()
            && header.producer_id == txn.producer_id
            && !read_marker(batch)
                .is_ok_and(|marker| marker.is_some_and(|marker| marker.is_commit));
        Some(header.base_offset <= txn.last_offset && !is_its_marker)
    };
    holder.use_briefly(look) == Some(true)
}
