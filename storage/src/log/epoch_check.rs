//! Checks the leader epoch checkpoint against the batches when a log is opened, and repairs it.
//!
//! Epochs never decrease along a log. So the checkpoint is right if it is right for the first and the last batch of
//! each entry, and the start of an epoch can be found by bisection. Neither reads a whole segment.
//!
//! No checksum covers the epoch of a batch. So a checkpoint that has its own is believed against a single batch, which
//! then counts as damaged. The exception is the log's last batch, if a power cut may have taken its entry.

use std::sync::Arc;

use super::Log;
use crate::errors::{ReadError, StorageError};
use crate::leader_epoch_cache::{EpochEntry, LeaderEpochCache};
use crate::record_batch::BatchHeader;
use crate::segment::Segment;
use crate::segment::check::{Expected, Fault};
use crate::segment::list::SegmentList;
use crate::types::{LeaderEpoch, TopicPartition};

/// The batches against which the leader epochs are checked: those from `start_offset` to `end_offset`.
pub(super) struct EpochCheck<'a> {
    pub(super) topic_partition: &'a TopicPartition,
    pub(super) segments: &'a SegmentList,
    pub(super) start_offset: i64,
    pub(super) end_offset: i64,
    /// The checkpoint was on disk with the epochs of all batches below this offset.
    pub(super) written_below: i64,
}

impl EpochCheck<'_> {
    /// Checks the leader epochs from the checkpoint file against the batches of a log that is being opened. If they
    /// disagree, it rebuilds `epochs` from the batches and rewrites the file.
    pub(super) fn run(&self, epochs: &mut LeaderEpochCache) -> Result<(), StorageError> {
        epochs.trim(self.start_offset, self.end_offset);
        if self.agrees(epochs)? {
            return Ok(());
        }
        // `agrees` returned at the first mismatch, so it may have missed an epoch that begins in a gap.
        epochs.has_starts_in_gaps = true;
        let found = epochs.entries().to_vec();
        let mut entries = self.epochs_of_batches()?;
        // Only the checkpoint knows where an epoch began whose first batches were compacted away.
        for entry in &found {
            if self.is_possible(entry)? {
                entries.push(*entry);
            }
        }
        entries.sort_by_key(|entry| entry.start_offset);
        epochs.clear();
        for entry in entries {
            epochs.assign(LeaderEpoch(entry.epoch), entry.start_offset);
        }
        epochs.trim(self.start_offset, self.end_offset);
        if epochs.entries() == found {
            return Ok(());
        }
        if let Some((latest, earlier)) = epochs.entries().split_last()
            && epochs.was_sealed
            && earlier == found
            && (self.batch_from(latest.start_offset)?)
                .is_some_and(|batch| batch.next_offset() == self.end_offset)
        {
            epochs.unconfirmed = Some(*latest);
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

    /// Whether `epochs` is right for the batches on both sides of each epoch's start, and for the log's first and last
    /// batch. If so, also sets `epochs.has_starts_in_gaps`.
    fn agrees(&self, epochs: &mut LeaderEpochCache) -> Result<bool, StorageError> {
        let is_right = |batch: BatchHeader| {
            let epoch = Some(LeaderEpoch(batch.partition_leader_epoch));
            let ends = [
                batch.base_offset.max(self.start_offset),
                batch.last_offset(),
            ];
            batch.partition_leader_epoch < 0
                || ends
                    .iter()
                    .all(|end| epochs.epoch_for_offset(*end) == epoch)
        };
        let starts = epochs.entries().iter().map(|entry| entry.start_offset);
        let inner = starts.filter(|start| *start > self.start_offset);
        let mut has_starts_in_gaps = false;
        for offset in inner.chain([self.start_offset, self.end_offset]) {
            let (before, from) = (self.batch_before(offset)?, self.batch_from(offset)?);
            let fits = before.into_iter().chain(from).all(is_right)
                || (epochs.was_sealed && self.has_damage_beside(offset, epochs)?);
            if !fits {
                return Ok(false);
            }
            has_starts_in_gaps |= from.is_some_and(|batch| batch.base_offset > offset);
        }
        epochs.has_starts_in_gaps = has_starts_in_gaps;
        Ok(true)
    }

    /// Whether the batch before `offset` or the one from there on is damaged, if `epochs` are right.
    fn has_damage_beside(
        &self,
        offset: i64,
        epochs: &LeaderEpochCache,
    ) -> Result<bool, StorageError> {
        let epoch_at = |offset| epochs.epoch_for_offset(offset).map(|epoch| epoch.0);
        for index in self.segments.index_for(offset - 1)..=self.segments.index_for(offset) {
            let segment = &self.segments.as_slice()[index];
            let expected = Expected {
                end_offset: self.segments.end_offset_of(index, self.end_offset),
                skim_below: offset - 1,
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
                        && self.written_below < offsets.end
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
        let mut add = |batch: &BatchHeader| {
            let (epoch, start_offset) = (batch.partition_leader_epoch, batch.base_offset);
            if entries.last().is_none_or(|last| last.epoch != epoch) {
                entries.push(EpochEntry {
                    epoch,
                    start_offset,
                });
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
    /// Tells the log the partition's present `leader_epoch`. If the start has learnt a later one from the last batch
    /// alone, that batch counts as damaged, so that it cannot win an election. May wait for the disk then.
    ///
    /// # Errors
    /// When the log cannot be read, or its checkpoint cannot be written.
    pub fn doubt_epochs_above(&self, leader_epoch: LeaderEpoch) -> Result<(), StorageError> {
        if self.epochs.read().unconfirmed.is_none() {
            return Ok(());
        }
        let mut epochs = self.epochs.write();
        let Some(entry) = (epochs.unconfirmed.take()).filter(|it| it.epoch > leader_epoch.0) else {
            return Ok(());
        };
        epochs.truncate_from_end(entry.start_offset);
        drop(epochs);
        self.flaw_at(entry.start_offset)?;
        LeaderEpochCache::flush_shared(&self.epochs)
    }
}
