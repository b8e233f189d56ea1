//! Checks the leader epoch checkpoint against the batches when a log is opened, and repairs it.
//!
//! Epochs never decrease along a log. So the checkpoint is right if it is right for the first and the last batch of
//! each entry, and the start of an epoch can be found by bisection. Neither reads a whole segment.
//!
//! No checksum covers the epoch of a batch, and a lost write brings back batches of another epoch. So a checkpoint that
//! has its own checksum is believed, and the batches that contradict it count as damaged until
//! [the other replicas have been asked](Log::believe_batches). It is rebuilt at once only in these cases:
//!
//! - It is wrong for both the first and the last batch, so it belongs to another log.
//! - Several batches end an entry with a later epoch than it has, so it is older than the log.
//! - It is wrong for the end of the log, and a power cut may have taken its last version.

use std::ops::Range;
use std::sync::Arc;

use super::Log;
use crate::errors::{ReadError, StorageError};
use crate::leader_epoch_cache::{EpochEntry, LeaderEpochCache, Unconfirmed};
use crate::record_batch::BatchHeader;
use crate::segment::Segment;
use crate::segment::check::{Expected, Fault, Shape};
use crate::segment::list::SegmentList;
use crate::types::{LeaderEpoch, TopicPartition};

/// The batches against which the leader epochs are checked: those from `start_offset` to `end_offset`.
pub(super) struct EpochCheck<'a> {
    pub(super) topic_partition: &'a TopicPartition,
    pub(super) segments: &'a SegmentList,
    pub(super) start_offset: i64,
    pub(super) end_offset: i64,
    /// The checkpoint was on disk with the epochs of all batches below this offset.
    pub(super) written_end: i64,
}

impl EpochCheck<'_> {
    /// Checks the leader epochs from the checkpoint file against the batches of a log that is being opened. If they
    /// disagree, it rebuilds `epochs` from the batches and rewrites the file.
    pub(super) fn run(&self, epochs: &mut LeaderEpochCache) -> Result<(), StorageError> {
        epochs.trim(self.start_offset, self.end_offset);
        if self.agrees(epochs)? {
            return Ok(());
        }
        let found = epochs.entries().to_vec();
        replace_entries(epochs, self.rebuild(&found)?);
        epochs.trim(self.start_offset, self.end_offset);
        if epochs.entries() == found {
            return Ok(());
        }
        if let Some((latest, earlier)) = epochs.entries().split_last()
            && epochs.was_sealed
            && let Some(listed) = found.last().filter(|it| it.epoch < latest.epoch)
            && (found
                .iter()
                .filter(|it| it.start_offset != latest.start_offset))
            .eq(earlier)
            && (self.batch_from(latest.start_offset)?)
                .is_some_and(|batch| batch.next_offset() == self.end_offset)
        {
            epochs.unconfirmed = Some(Unconfirmed {
                entry: *latest,
                listed_epoch: listed.epoch,
            });
        }
        let first_corrected = epochs.entries().iter().find(|new| !found.contains(new));
        tracing::warn!(
            topic_partition = %self.topic_partition,
            epoch = first_corrected.map(|entry| entry.epoch),
            start_offset = first_corrected.map(|entry| entry.start_offset),
            "the leader epoch checkpoint did not match the batches and was repaired"
        );
        match epochs.flush() {
            // The log can be read meanwhile; the next append writes the file.
            Err(error) if error.is_storage_full() => {
                tracing::warn!(%error, "cannot write the leader epoch checkpoint");
                Ok(())
            }
            result => result,
        }
    }

    /// The epochs that the batches have, with those of the entries `found` that the batches allow.
    fn rebuild(&self, found: &[EpochEntry]) -> Result<Vec<EpochEntry>, StorageError> {
        let mut entries = self.epochs_of_batches()?;
        // Only the checkpoint knows where an epoch began whose first batches were compacted away.
        for entry in found {
            if self.is_possible(entry)? {
                entries.push(*entry);
            }
        }
        entries.sort_by_key(|entry| entry.start_offset);
        Ok(entries)
    }

    /// Whether `epochs` is right for the batches on both sides of each epoch's start, and for the log's first and last
    /// batch. If so, also sets `epochs.has_starts_in_gaps`.
    fn agrees(&self, epochs: &mut LeaderEpochCache) -> Result<bool, StorageError> {
        let is_right = |batch: BatchHeader| self.is_right(&batch, epochs);
        let starts = epochs.entries().iter().map(|entry| entry.start_offset);
        let inner = starts.filter(|start| *start > self.start_offset);
        let mut has_starts_in_gaps = false;
        for offset in inner.chain([self.start_offset, self.end_offset]) {
            let (before, from) = (self.batch_before(offset)?, self.batch_from(offset)?);
            let fits = before.into_iter().chain(from).all(is_right)
                || (epochs.was_sealed
                    && !self.is_refuted_before(offset, epochs)?
                    && self.has_damage_beside(offset, epochs)?);
            if !fits {
                return Ok(false);
            }
            has_starts_in_gaps |= from.is_some_and(|batch| batch.base_offset > offset);
        }
        epochs.has_starts_in_gaps = has_starts_in_gaps;
        Ok(true)
    }

    fn is_right(&self, batch: &BatchHeader, epochs: &LeaderEpochCache) -> bool {
        let epoch = Some(LeaderEpoch(batch.partition_leader_epoch));
        let ends = [
            batch.base_offset.max(self.start_offset),
            batch.last_offset(),
        ];
        batch.partition_leader_epoch < 0
            || (ends.iter()).all(|end| epochs.epoch_for_offset(*end) == epoch)
    }

    /// Whether the two batches before `offset` show that even a checkpoint with a checksum is wrong.
    fn is_refuted_before(
        &self,
        offset: i64,
        epochs: &LeaderEpochCache,
    ) -> Result<bool, StorageError> {
        let is_wrong = |batch: &BatchHeader| !self.is_right(batch, epochs);
        let Some(last) = self.batch_before(offset)?.filter(is_wrong) else {
            return Ok(false);
        };
        if self
            .batch_before(last.base_offset)?
            .filter(is_wrong)
            .is_none()
        {
            return Ok(false);
        }
        let listed = epochs.epoch_for_offset(last.last_offset());
        Ok(listed < Some(LeaderEpoch(last.partition_leader_epoch))
            || (offset == self.end_offset
                && (self.written_end < offset
                    || self
                        .batch_from(self.start_offset)?
                        .as_ref()
                        .is_some_and(is_wrong))))
    }

    /// Whether the batch before `offset` or the one from there on is damaged, if `epochs` are right.
    fn has_damage_beside(
        &self,
        offset: i64,
        epochs: &LeaderEpochCache,
    ) -> Result<bool, StorageError> {
        let epoch_at = |offset| epochs.epoch_to_check(offset);
        for index in self.segments.index_for(offset - 1)..=self.segments.index_for(offset) {
            let segment = &self.segments.as_slice()[index];
            let expected = Expected {
                end_offset: self.segments.end_offset_of(index, self.end_offset),
                skim_end: offset - 1,
                epoch_at: &epoch_at,
            };
            let map = segment.map(segment.size())?;
            let mut batches = segment.checked_from(&map, segment.size(), offset - 1, expected);
            while batches.next_offset() <= offset
                && let Some(batch) = batches.next()
            {
                let Err(fault) = batch else { continue };
                let offsets = batches.pass(&fault).offsets;
                let may_be_new = |epoch| {
                    epoch >= epoch_at(offsets.start - 1).unwrap_or(0)
                        && self.written_end < offsets.end
                };
                let is_new_epoch = offsets.end == self.end_offset
                    && matches!(fault, Fault::Epoch(epoch) if may_be_new(epoch));
                if offsets.end >= offset && !is_new_epoch {
                    segment.set_has_damage(true);
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Whether the batches just before and at the start offset of `entry` allow that its leader epoch began there.
    fn is_possible(&self, entry: &EpochEntry) -> Result<bool, StorageError> {
        let is_earlier = |batch: BatchHeader| batch.partition_leader_epoch < entry.epoch;
        let can_follow = |batch: BatchHeader| {
            let epoch = batch.partition_leader_epoch;
            epoch == entry.epoch || (epoch > entry.epoch && batch.base_offset > entry.start_offset)
        };
        Ok(self
            .batch_before(entry.start_offset)?
            .is_none_or(is_earlier)
            && self.batch_from(entry.start_offset)?.is_none_or(can_follow))
    }

    /// The last batch that begins before `offset`.
    fn batch_before(&self, offset: i64) -> Result<Option<BatchHeader>, StorageError> {
        if offset <= self.start_offset {
            return Ok(None);
        }
        let earlier = &self.segments.as_slice()[..=self.segments.index_for(offset - 1)];
        let batch = self.search(earlier.iter().rev(), |segment| segment.last_before(offset))?;
        Ok(batch.filter(|batch| batch.last_offset() >= self.start_offset))
    }

    /// The first batch that reaches `offset`.
    fn batch_from(&self, offset: i64) -> Result<Option<BatchHeader>, StorageError> {
        if offset >= self.end_offset {
            return Ok(None);
        }
        let later = &self.segments.as_slice()[self.segments.index_for(offset)..];
        self.search(later.iter(), |segment| first_from(segment, offset))
    }

    /// Calls `find` on each of `segments` until it returns a batch. Empty and damaged segments are skipped.
    fn search<'s>(
        &self,
        segments: impl Iterator<Item = &'s Arc<Segment>>,
        find: impl Fn(&Segment) -> Result<Option<BatchHeader>, ReadError>,
    ) -> Result<Option<BatchHeader>, StorageError> {
        for segment in segments.filter(|segment| segment.size() > 0) {
            let found = find(segment);
            let active = self.segments.active();
            if !active.is_some_and(|active| Arc::ptr_eq(active, segment)) {
                segment.close();
            }
            match found {
                Ok(None) => {}
                Ok(found) => return Ok(found),
                Err(ReadError::Storage(error)) => return Err(error),
                Err(error) => {
                    tracing::warn!(%error, "cannot check the leader epoch of a damaged batch")
                }
            }
        }
        Ok(None)
    }

    /// The leader epochs according to the batches alone, each with the base offset of its first batch.
    fn epochs_of_batches(&self) -> Result<Vec<EpochEntry>, StorageError> {
        let mut entries: Vec<EpochEntry> = Vec::new();
        // Where the first batch of the last entry ends.
        let mut first_end = None;
        let mut add = |batch: &BatchHeader| {
            let (epoch, start_offset) = (batch.partition_leader_epoch, batch.base_offset);
            // A single batch with a higher epoch than the next is damaged.
            entries.pop_if(|last| last.epoch > epoch && first_end == Some(start_offset));
            if entries.last().is_none_or(|last| last.epoch != epoch) {
                entries.push(EpochEntry {
                    epoch,
                    start_offset,
                });
                first_end = Some(batch.next_offset());
            }
        };
        for segment in &self.segments.as_slice()[self.segments.index_for(self.start_offset)..] {
            match first_batches_of_epochs(segment) {
                Ok(batches) => batches.iter().for_each(&mut add),
                Err(ReadError::Storage(error)) => return Err(error),
                Err(_) => {
                    segment.scan_readable(0, |batch, _| add(batch))?;
                }
            }
            segment.close();
        }
        Ok(entries)
    }
}

/// Makes `entries`, which are in the order of their offsets, all that `epochs` has.
fn replace_entries(epochs: &mut LeaderEpochCache, entries: Vec<EpochEntry>) {
    epochs.has_starts_in_gaps = true;
    epochs.clear();
    for entry in entries {
        epochs.assign(LeaderEpoch(entry.epoch), entry.start_offset);
    }
}

/// The header of the first batch in `segment` whose last offset is at least `offset`.
fn first_from(segment: &Segment, offset: i64) -> Result<Option<BatchHeader>, ReadError> {
    Ok(segment
        .find(offset, segment.size())?
        .map(|found| found.header))
}

/// The first batch of each epoch in a segment.
fn first_batches_of_epochs(segment: &Segment) -> Result<Vec<BatchHeader>, ReadError> {
    let mut firsts = Vec::new();
    let Some(last) = segment.last_before(i64::MAX)? else {
        return Ok(firsts);
    };
    let mut low = segment.base_offset();
    while let Some(first) = first_from(segment, low)? {
        firsts.push(first);
        let is_same =
            |batch: BatchHeader| batch.partition_leader_epoch == first.partition_leader_epoch;
        let mut high = last.last_offset();
        if is_same(last) || low >= high {
            break;
        }
        low += 1;
        while low < high {
            let middle = low + (high - low) / 2;
            if first_from(segment, middle)?.is_some_and(is_same) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
    }
    Ok(firsts)
}

impl Log {
    /// The leader epoch that the batch at `offset` must have, if that is known.
    pub(super) fn epoch_to_check(&self, offset: i64) -> Option<i32> {
        self.epochs.read().epoch_to_check(offset)
    }

    /// For damaged `offsets` of which no replica has a copy: takes their batches for sound if they are several that
    /// contradict only the checkpoint, and rebuilds that. Returns whether it has. Waits for the disk.
    ///
    /// # Errors
    /// When the log is closed, or cannot be read or written.
    pub fn believe_batches(&self, offsets: &Range<i64>) -> Result<bool, StorageError> {
        let rewriting = self.rewriting.lock();
        let damaged = self.damaged_bytes_of(offsets)?;
        if damaged.is_none_or(|(_, damaged)| damaged.shape != Shape::OtherEpochs) {
            return Ok(false);
        }
        self.rebuild_epochs_for(offsets)?;
        drop(rewriting);
        self.replay_if_skipped(offsets)?;
        Ok(true)
    }

    /// Rebuilds the checkpoint, so that it does not contradict the batches at `offsets`. The caller holds the rewriting
    /// lock.
    pub(super) fn rebuild_epochs_for(&self, offsets: &Range<i64>) -> Result<(), StorageError> {
        let (segments, end_offset) = (self.segments.load_full(), self.log_end_offset());
        let check = EpochCheck {
            topic_partition: &self.topic_partition,
            segments: &segments,
            start_offset: self.log_start_offset(),
            end_offset,
            written_end: end_offset,
        };
        let found = self.epochs.read().entries().to_vec();
        let mut entries = check.rebuild(&found)?;
        {
            let mut epochs = self.epochs.write();
            // Appends have gone on meanwhile.
            entries.retain(|it| it.start_offset < end_offset);
            entries.extend(
                epochs
                    .entries()
                    .iter()
                    .filter(|it| it.start_offset >= end_offset),
            );
            let unchecked_end = epochs.unchecked_end.max(offsets.end);
            replace_entries(&mut epochs, entries);
            epochs.truncate_from_start(check.start_offset);
            epochs.unchecked_end = epochs.unchecked_end.max(unchecked_end);
        }
        tracing::warn!(
            topic_partition = %self.topic_partition, first_offset = offsets.start, next_offset = offsets.end,
            "the leader epoch checkpoint did not match the batches and was repaired"
        );
        LeaderEpochCache::flush_shared(&self.epochs)
    }
}
