//! A leader epoch that only the last batch of a crashed log has.
//!
//! A power cut may have taken the checkpoint that had it, or a bit of the batch has flipped. In the second case the log
//! would win an election against longer ones. So the epoch is *unconfirmed* until the partition has a leader: it stays out
//! of the checkpoint, the log is [incomplete](super::incomplete), and an election takes it to end before that batch. A
//! replica that wins all the same believes the epoch, and a follower fetches the batch again.
//!
//! # Invariant
//!
//! The epoch of a batch that was acknowledged as synced is in the journal or the checkpoint, or a later batch has it too.

use highwater_host::aside;

use super::Log;
use super::epoch_check::EpochCheck;
use super::listing::Listing;
use super::open::OpenLog;
use crate::errors::StorageError;
use crate::leader_epoch_cache::{LeaderEpochCache, Unconfirmed};
use crate::record_batch::BatchId;
use crate::segment::list::SegmentList;
use crate::types::LeaderEpoch;

impl OpenLog {
    /// [Checks](super::epoch_check) the `epochs` against the `segments`, which end at `end_offset`. The journal has the
    /// true epoch of the `last_journaled` batch.
    pub(super) fn check_epochs(
        &self,
        listing: &mut Listing,
        segments: &SegmentList,
        end_offset: i64,
        last_journaled: Option<BatchId>,
        epochs: &mut LeaderEpochCache,
    ) -> Result<(), StorageError> {
        let agreed = |epochs: &LeaderEpochCache| {
            let epoch_of = |it: &BatchId| epochs.epoch_for_offset(it.next_offset - 1);
            let last = last_journaled.filter(|it| epoch_of(it) == Some(LeaderEpoch(it.epoch)));
            last.map_or(0, |it| it.next_offset)
        };
        // The recovery point may have passed a batch whose epoch is still unconfirmed.
        let flushed_end = if listing.is_incomplete {
            self.recovery_point.min(end_offset - 1)
        } else {
            self.recovery_point
        };
        if !self.was_clean {
            epochs.on_crashed_at(self.recovery_point);
        }
        let check = EpochCheck {
            topic_partition: &self.topic_partition,
            segments,
            start_offset: self.start_offset_of(segments),
            end_offset,
            written_end: flushed_end.max(agreed(epochs)),
        };
        check.run(epochs)?;
        // No election compares metadata logs by their checkpoints.
        if self.is_metadata() || agreed(epochs) == end_offset {
            epochs.confirm();
        }
        if epochs.unconfirmed.is_some() {
            self.mark_as_incomplete(listing)?;
        }
        Ok(())
    }
}

impl Log {
    /// The offset of the last batch, if its epoch is later than the checkpoint says and nothing else confirms it.
    pub fn unconfirmed_offset(&self) -> Option<i64> {
        Some(self.epochs.read().unconfirmed?.entry.start_offset)
    }

    /// Takes an unconfirmed epoch for right, and writes it. An error is only logged.
    pub(super) fn believe_last_epoch(&self) {
        if self.epochs.read().unconfirmed.is_some() {
            self.epochs.write().confirm();
            aside::run(|| self.flush_epochs_or_warn());
        }
    }

    /// For a replica that is about to follow: truncates a last batch of an unconfirmed epoch, so that it is fetched again.
    ///
    /// # Errors
    /// Those of [`Log::set_aside_from`].
    pub fn set_aside_unconfirmed(&self, now_ms: i64) -> Result<(), StorageError> {
        (self.unconfirmed_offset()).map_or(Ok(()), |offset| self.set_aside_from(offset, now_ms))
    }

    /// Tells the log the partition's present `leader_epoch`. If the start has learnt a later one from the last batch
    /// alone, that batch counts as damaged. May wait for the disk then.
    ///
    /// # Errors
    /// When the log cannot be read, or its checkpoint cannot be written.
    pub fn doubt_epochs_above(&self, leader_epoch: LeaderEpoch) -> Result<(), StorageError> {
        let unconfirmed = self.epochs.read().unconfirmed;
        let Some(Unconfirmed {
            entry,
            listed_epoch,
        }) = unconfirmed.filter(|it| it.entry.epoch > leader_epoch.0)
        else {
            return Ok(());
        };
        let mut epochs = self.epochs.write();
        epochs.truncate_from_end(entry.start_offset);
        epochs.assign(LeaderEpoch(listed_epoch), entry.start_offset);
        drop(epochs);
        self.damaged_bytes_at(entry.start_offset)?;
        LeaderEpochCache::flush_shared(&self.epochs)
    }

    /// Keeps the invariant when the segments are synced up to `end_offset`, and the journal does not keep those batches.
    /// An error is only logged, since the batches themselves are safe.
    pub(super) fn confirm_epoch_before(&self, end_offset: i64) {
        if end_offset == 0 || !self.epochs.read().is_flush_due() {
            return;
        }
        let (_call, segments) = (self.begin_call(), self.segments.load_full());
        let segment = &segments.as_slice()[segments.index_for(end_offset - 1)];
        // Readers report a damaged batch.
        let last = segment.use_briefly(|| segment.last_before(end_offset));
        let begins_epoch = last.ok().flatten().is_some_and(|last| {
            let earlier = self.epoch_for_offset(last.base_offset - 1);
            earlier.map_or(0, |it| it.0) < last.partition_leader_epoch
        });
        if begins_epoch {
            self.flush_epochs_or_warn();
        }
    }
}
