//! Aborts the transactions whose markers may have been lost in a [hole](super::holes).
//!
//! A transaction that is open where a hole begins either goes on behind it, or has ended in it with an outcome that
//! nobody knows. In the second case the producer's next marker would decide it too. So unless there is evidence that it
//! goes on, the start writes an abort marker for it into the hole's last offsets.
//!
//! The marker is an ordinary batch, because that is all that consumers, followers, coordinators, compaction and the
//! rebuilding of indexes go by. The markers of one hole form a *stand-in* segment, which has a `.lost` file. It is left
//! out while a start looks for holes, so the hole stays known, and it is removed once the lost segment is back.
//! Until then compaction [leaves the hole as it is](Restorable).
//!
//! | evidence that a transaction goes on behind the hole |
//! |---|
//! | a later producer snapshot has it as open |
//! | a later transaction index has it as aborted |
//! | its producer goes on in the same epoch, and the next marker raises that by one, as only a protocol with an epoch for each transaction does |
//!
//! # Example
//!
//! Producer 7 has written offset 90 in a transaction, and the segment with the offsets 100 to 199 is lost. The snapshot
//! at 200 has no open transaction of producer 7, so offset 199 becomes an abort marker. A commit marker of producer 7
//! at 250 then commits only what it wrote from 200 on.

mod later_state;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use self::later_state::invalidate_from;
pub(super) use self::later_state::remove_snapshots_after;
use super::Log;
use super::aborts::find_aborted;
use super::listing::{LOST_SUFFIX, Listing, remove, sync_dir};
use super::open::OpenLog;
use super::producers::Replay;
use super::recovery_mark::RECOVERY_MARK;
use super::trailing_bytes::keep_file;
use crate::checkpoint::{Durability, write_atomically};
use crate::errors::{ReadError, StorageError};
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::producer_state::{ProducerStateManager, read_marker, snapshot_file};
use crate::record_batch::{BatchHeader, Batches, EndTransactionMarker, RecordBatchBuilder};
use crate::segment::list::SegmentList;
use crate::segment::{LOG_FIRST, LOG_SUFFIX, Segment, TXN_INDEX_SUFFIX, file_name};

/// The marker in a stand-in segment. No coordinator has this epoch.
const STAND_IN: EndTransactionMarker = EndTransactionMarker {
    is_commit: false,
    coordinator_epoch: -1,
};

/// The stand-in segments of a log: for each base offset, the producer ids of the markers in their order.
pub(super) type StandIns = BTreeMap<i64, Vec<i64>>;

/// A producer that needs an abort marker at the end of a hole.
#[derive(Debug, Clone, Copy)]
struct Unended {
    producer_epoch: i16,
    /// Where its open transaction begins; `None` if that lay in the hole, and is known only from a transaction index.
    first_offset: Option<i64>,
}

/// Producers by id.
type UnendedTxns = BTreeMap<i64, Unended>;

impl Listing {
    /// Takes the stand-in segments that lie between two others out of `logs`, and returns them.
    pub(super) fn take_stand_ins(&mut self, dir: &Path) -> Result<StandIns, StorageError> {
        let mut found = StandIns::new();
        for &base_offset in &self.placeholders {
            let mut later = self.logs.range(base_offset..);
            if later.next() == Some(&base_offset)
                && self.logs.first() != Some(&base_offset)
                && later.next().is_some()
                && let Some(producers) = read_stand_in(&Segment::open(
                    &Arc::from(dir),
                    base_offset,
                    &Default::default(),
                )?)?
            {
                found.insert(base_offset, producers);
            }
        }
        self.logs.retain(|at| !found.contains_key(at));
        Ok(found)
    }
}

/// A hole with a stand-in segment. So that the lost segment can still be put back, compaction keeps the markers and the
/// records that they abort, merges nothing with the stand-in, and does not widen the hole.
pub(super) struct Restorable {
    /// The base offset of the last batch before the hole.
    pub(super) last_batch: Option<i64>,
    /// The offsets of the stand-in segment.
    pub(super) markers: Range<i64>,
}

/// The holes among `segments` that have a stand-in.
pub(super) fn restorable_holes(
    dir: &Path,
    segments: &[Arc<Segment>],
) -> Result<Vec<Restorable>, StorageError> {
    let mut holes = Vec::new();
    for at in 1..segments.len().saturating_sub(1) {
        if is_stand_in(dir, &segments[at])? {
            holes.push(Restorable {
                last_batch: last_batch(&segments[..at])?.map(|last| last.base_offset),
                markers: segments[at].base_offset()..segments[at + 1].base_offset(),
            });
        }
    }
    Ok(holes)
}

fn is_stand_in(dir: &Path, segment: &Segment) -> Result<bool, StorageError> {
    let mark = dir.join(file_name(segment.base_offset(), LOST_SUFFIX));
    Ok(mark.exists() && segment.use_briefly(|| read_stand_in(segment))?.is_some())
}

pub(super) fn is_stand_in_marker(header: &BatchHeader, batch: &[u8]) -> bool {
    header.is_control() && read_marker(batch).is_ok_and(|marker| marker == Some(STAND_IN))
}

/// The producer ids of the markers in `segment`; `None` if it is no stand-in.
fn read_stand_in(segment: &Segment) -> Result<Option<Vec<i64>>, StorageError> {
    if segment.size() == 0 {
        return Ok(None);
    }
    let bytes = segment.slice(0, segment.size())?;
    let producer_of = |(header, batch): (BatchHeader, &[u8])| {
        is_stand_in_marker(&header, batch).then_some(header.producer_id)
    };
    let producers = Batches::new(&bytes).map(|batch| producer_of(batch.ok()?));
    let producers = producers.collect();
    segment.check_readable()?;
    Ok(producers)
}

impl OpenLog {
    /// Gives each of the `holes` between `segments` the stand-in segment that it needs, if any, and removes the other
    /// ones of `old`. Returns the base offsets of those that are in `segments` now, and whether any has come or gone.
    pub(super) fn abort_transactions_in_holes(
        &self,
        listing: &mut Listing,
        mut old: StandIns,
        segments: &mut Vec<Arc<Segment>>,
        holes: &[Range<i64>],
        epochs: &LeaderEpochCache,
    ) -> Result<(BTreeSet<i64>, bool), StorageError> {
        let dir: Arc<Path> = Arc::from(self.dir.as_path());
        let (mut placed, mut has_changed) = (BTreeSet::new(), false);
        for base_offset in replaced_stand_ins(listing, &old, segments) {
            invalidate_from(&dir, listing, segments, base_offset)?;
            remove_synced(&dir, base_offset, LOST_SUFFIX)?;
            has_changed = true;
        }
        let ends = holes.iter().map(|hole| hole.end);
        let ends = ends.chain(
            old.keys()
                .filter_map(|at| listing.logs.range(at..).next().copied()),
        );
        for end in BTreeSet::from_iter(ends) {
            let Ok(mut at @ 1..) = segments.binary_search_by_key(&end, |it| it.base_offset())
            else {
                continue;
            };
            let (before, behind) = segments.split_at(at);
            let last = last_batch(before)?.filter(|last| last.next_offset() < end);
            let unended = match &last {
                Some(last) => self.unended_transactions(before, behind, last)?,
                None => UnendedTxns::new(),
            };
            // Before the next hole is judged by the snapshots.
            let is_reopened = |_: &i64, producers: &mut Vec<i64>| {
                producers.iter().any(|id| !unended.contains_key(id))
            };
            for (outdated, _) in old.extract_if(..end, is_reopened) {
                invalidate_from(&dir, listing, segments, outdated)?;
                remove_stand_in(&dir, outdated)?;
                has_changed = true;
            }
            let Some(last) = last.filter(|_| !unended.is_empty()) else {
                continue;
            };
            let base_offset = end - unended.len() as i64;
            if base_offset < last.next_offset().max(segments[at - 1].base_offset()) {
                return Err(no_room(&dir, last.next_offset()..end));
            }
            let is_there = !has_changed
                && old.get(&base_offset).is_some_and(|producers| {
                    producers.iter().eq(unended.keys())
                        && self.is_indexed(&dir, base_offset, &unended)
                });
            if is_there {
                old.remove(&base_offset);
            } else {
                tracing::warn!(
                    topic_partition = %self.topic_partition, first_missing_offset = last.next_offset(),
                    next_offset = end, transactions = unended.len(),
                    "aborting the transactions whose markers may have been lost in a hole"
                );
                let leader_epoch = leader_epoch_before(behind, &last, epochs)?;
                for (outdated, _) in old.extract_if(last.next_offset()..end, |_, _| true) {
                    remove_stand_in(&dir, outdated)?;
                }
                if segments[at - 1].base_offset() == base_offset {
                    at -= 1;
                    let unreadable = segments.remove(at);
                    if unreadable.size() > 0 {
                        keep_file(&unreadable.path(), "none of its batches can be read")?;
                    }
                }
                write_stand_in(&dir, base_offset, &unended, &last, leader_epoch)?;
                listing.txn_indexes.insert(base_offset);
                listing.lost_txn_indexes.insert(base_offset);
                has_changed = true;
            }
            let segment = Segment::open(&dir, base_offset, &self.config)?;
            if !listing.txn_indexes.contains(&base_offset) {
                segment.txn_index.assume_empty();
            }
            if !(is_there && segment.offset_index.looks_whole() && segment.time_index.looks_whole())
            {
                segment.rebuild_indexes(self.config.index_interval_bytes, false)?;
                segment.finish_and_close()?;
            }
            segments.insert(at, Arc::new(segment));
            placed.insert(base_offset);
        }
        for base_offset in old.into_keys() {
            invalidate_from(&dir, listing, segments, base_offset)?;
            has_changed = true;
            remove_stand_in(&dir, base_offset)?;
        }
        Ok((placed, has_changed))
    }

    /// The transactions that may have ended in the hole between the segments `before` and `behind`. `last` is the last
    /// batch before it.
    fn unended_transactions(
        &self,
        before: &[Arc<Segment>],
        behind: &[Arc<Segment>],
        last: &BatchHeader,
    ) -> Result<UnendedTxns, StorageError> {
        let segments = SegmentList::new(before.to_vec());
        let offsets = last.next_offset()..i64::MAX;
        let aborted_later = readable(find_aborted(&segments, offsets, usize::MAX))?;
        let needed = aborted_later.iter().map(|txn| txn.producer_id);
        let mut producers = ProducerStateManager::keeping(self.topic_partition.clone(), needed);
        let replay = Replay::to_the_end(&self.dir, last.next_offset());
        Log::rebuild_producers(&mut producers, &segments, &replay, |_, _| {})?;
        let mut unended = UnendedTxns::new();
        for (producer_id, entry) in producers.entries() {
            if entry.current_txn_first_offset.is_some() {
                let open = Unended {
                    producer_epoch: entry.producer_epoch,
                    first_offset: entry.current_txn_first_offset,
                };
                unended.insert(producer_id, open);
            }
        }
        if !unended.is_empty() {
            keep_those_without_evidence(&mut unended, &self.dir, behind)?;
        }
        // The index of a segment that was cut short still lists its aborts. A consumer takes a producer's batches for
        // aborted until it meets such a marker, and so would skip committed ones behind the hole.
        for txn in aborted_later {
            let known = producers.last_entry(txn.producer_id);
            unended.entry(txn.producer_id).or_insert(Unended {
                producer_epoch: known.map_or(0, |entry| entry.producer_epoch),
                first_offset: known.and_then(|entry| entry.current_txn_first_offset),
            });
        }
        Ok(unended)
    }

    /// Whether the transaction index of the stand-in segment at `base_offset` lists just the transactions `unended`.
    fn is_indexed(&self, dir: &Arc<Path>, base_offset: i64, unended: &UnendedTxns) -> bool {
        let listed = || {
            let segment = Segment::open(dir, base_offset, &self.config).ok()?;
            let txns = segment.txn_index.entries().ok()?.starting_at(0);
            let txns = txns.map(|txn| txn.ok().map(|txn| (txn.producer_id, txn.first_offset)));
            txns.collect::<Option<Vec<_>>>()
        };
        let open = unended.iter();
        let open = open.filter_map(|(id, txn)| Some((*id, txn.first_offset?)));
        listed().is_some_and(|listed| listed.into_iter().eq(open))
    }
}

/// The base offsets of former stand-ins that were overwritten or removed from outside, and have left their `.lost` file.
fn replaced_stand_ins(
    listing: &Listing,
    present: &StandIns,
    segments: &[Arc<Segment>],
) -> Vec<i64> {
    let is_replaced = |offset: &i64| {
        let next = segments.partition_point(|it| it.base_offset() < *offset);
        let is_placeholder = |it: &Segment| it.base_offset() == *offset && it.size() == 0;
        next > 0
            && !present.contains_key(offset)
            && segments.get(next).is_some_and(|it| !is_placeholder(it))
    };
    Vec::from_iter(listing.placeholders.iter().copied().filter(is_replaced))
}

/// Removes from `open` the transactions that are known to go on in the segments `behind` a hole.
fn keep_those_without_evidence(
    open: &mut UnendedTxns,
    dir: &Path,
    behind: &[Arc<Segment>],
) -> Result<(), StorageError> {
    let end = behind[0].base_offset();
    let mut goes_on = |producer_id, first_offset: i64| {
        let began_there = |txn: &Unended| Some(first_offset) <= txn.first_offset;
        if first_offset >= 0 && open.get(&producer_id).is_some_and(began_there) {
            open.remove(&producer_id);
        }
    };
    let snapshots = snapshot_file::list_snapshots(dir)?.into_iter();
    let mut is_conclusive = false;
    for (offset, path) in snapshots.filter(|(offset, _)| *offset >= end) {
        let snapshot = match snapshot_file::read_snapshot(&path) {
            Err(StorageError::Corrupt { .. }) => continue,
            read => read?,
        };
        for entry in snapshot.entries {
            goes_on(entry.producer_id, entry.current_txn_first_offset);
        }
        is_conclusive = offset == end;
        break;
    }
    let segments = SegmentList::new(behind.to_vec());
    for txn in readable(find_aborted(&segments, end - 1..end, usize::MAX))? {
        goes_on(txn.producer_id, txn.first_offset);
    }
    if is_conclusive {
        return Ok(());
    }
    // For each producer whose next marker is still to come, whether it has written behind the hole.
    let mut awaited = BTreeMap::from_iter(open.keys().map(|id| (*id, false)));
    for segment in behind {
        if awaited.is_empty() {
            break;
        }
        let visit = |header: &BatchHeader, _: &[u8]| {
            let id = header.producer_id;
            let (Some(has_written), Some(txn)) = (awaited.remove(&id), open.get(&id)) else {
                return;
            };
            let raised_by = i32::from(header.producer_epoch) - i32::from(txn.producer_epoch);
            if !header.is_control() && raised_by == 0 {
                awaited.insert(id, true);
            } else if header.is_control() && raised_by == 1 && has_written {
                open.remove(&id);
            }
        };
        segment.use_briefly(|| segment.scan_readable(0, visit))?;
    }
    Ok(())
}

/// What a search of transaction indexes has found. A damaged index tells nothing, and is rebuilt later in the start.
fn readable<T>(found: Result<(Vec<T>, i64), StorageError>) -> Result<Vec<T>, StorageError> {
    match found {
        Err(StorageError::Corrupt { .. }) => Ok(Vec::new()),
        found => Ok(found?.0),
    }
}

/// The header of the last batch of `segments` that can be read.
fn last_batch(segments: &[Arc<Segment>]) -> Result<Option<BatchHeader>, StorageError> {
    for segment in segments.iter().rev() {
        let mut last = None;
        segment.use_briefly(|| segment.scan_readable(0, |header, _| last = Some(*header)))?;
        if last.is_some() {
            return Ok(last);
        }
    }
    Ok(None)
}

/// The leader epoch of the last offset before the segments `behind`, which follow a hole after the batch `last`.
fn leader_epoch_before(
    behind: &[Arc<Segment>],
    last: &BatchHeader,
    epochs: &LeaderEpochCache,
) -> Result<i32, StorageError> {
    let next = &behind[0];
    let latest = match next.find(next.base_offset(), next.size()) {
        Ok(Some(found)) => found.header.partition_leader_epoch,
        Err(ReadError::Storage(error)) => return Err(error),
        Ok(None) | Err(_) => i32::MAX,
    };
    let listed = epochs.epoch_for_offset(next.base_offset() - 1);
    let listed = listed.map_or(-1, |epoch| epoch.0);
    Ok(listed.min(latest).max(last.partition_leader_epoch))
}

/// Durably writes a stand-in segment at `base_offset`, with an empty transaction index, which a start rebuilds. The
/// markers take the timestamp of the `last` batch before the hole, so that they do not hold up retention.
fn write_stand_in(
    dir: &Path,
    base_offset: i64,
    unended: &UnendedTxns,
    last: &BatchHeader,
    leader_epoch: i32,
) -> Result<(), StorageError> {
    let mut batches = Vec::new();
    for (offset, (id, txn)) in (base_offset..).zip(unended) {
        let marker = RecordBatchBuilder::end_transaction(
            STAND_IN,
            *id,
            txn.producer_epoch,
            last.max_timestamp,
        );
        let marker = marker
            .base_offset(offset)
            .leader_epoch(leader_epoch)
            .build();
        batches.extend(marker.expect("one marker is within every limit"));
    }
    // A replay has to begin before the hole, and to find these transactions ended behind it.
    let in_hole = last.next_offset() + 1..base_offset + unended.len() as i64;
    let snapshots = snapshot_file::list_snapshots(dir)?;
    let mut snapshots = snapshots
        .iter()
        .filter(|(offset, _)| in_hole.contains(offset));
    snapshots.try_for_each(|(_, path)| remove(path))?;
    remove(&dir.join(RECOVERY_MARK))?;
    for (suffix, bytes) in [
        (LOST_SUFFIX, &[][..]),
        (TXN_INDEX_SUFFIX, &[]),
        (LOG_SUFFIX, &batches),
    ] {
        write_atomically(
            dir,
            &file_name(base_offset, suffix),
            bytes,
            Durability::Synced,
        )?;
    }
    Ok(())
}

/// Durably removes the stand-in segment at `base_offset`.
fn remove_stand_in(dir: &Path, base_offset: i64) -> Result<(), StorageError> {
    let mut suffixes = LOG_FIRST.into_iter().chain([LOST_SUFFIX]);
    suffixes.try_for_each(|suffix| remove_synced(dir, base_offset, suffix))
}

fn remove_synced(dir: &Path, base_offset: i64, suffix: &str) -> Result<(), StorageError> {
    remove(&dir.join(file_name(base_offset, suffix)))?;
    sync_dir(dir)
}

/// The error for a hole that has fewer offsets than transactions that may have ended in it.
fn no_room(dir: &Path, hole: Range<i64>) -> StorageError {
    let reason = format!(
        "offsets {} to {} are missing, and nothing tells which of the open transactions have ended there. Restore the \
         missing segment, or move the partition's folder away to have it copied from the leader. To give up the \
         records before the hole instead, remove their segments",
        hole.start,
        hole.end - 1
    );
    StorageError::corrupt(dir, reason)
}
