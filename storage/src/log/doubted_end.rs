//! The end of a crashed log that must not decide an election.
//!
//! | the log ends in | if it won by that |
//! |---|---|
//! | damage that is not known to be committed | its followers could never get past it, unless one has a copy |
//! | a batch whose leader epoch neither the checkpoint nor the journal has | a flipped bit would become the epoch of that batch on all replicas |
//!
//! An election takes such a log to end before that, and not to be whole. If it wins all the same, it keeps its end.
//!
//! # Invariant
//!
//! The epoch of a batch that was acknowledged as synced is in the journal or the checkpoint, or a later batch has it too.

use super::Log;
use crate::errors::StorageError;
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::types::LeaderEpoch;

impl Log {
    /// The offset from which the end of the log is in doubt. Does not touch the disk.
    pub fn doubted_end(&self) -> Option<i64> {
        let damaged = self.damage().pop().filter(|it| {
            !it.may_be_sound
                && it.offsets.end == self.log_end_offset()
                && it.offsets.start >= self.high_watermark()
        });
        (damaged.map(|it| it.offsets.start)).or_else(|| self.unconfirmed_offset())
    }

    /// The offset of the last batch, if nothing else shows that its epoch is later than that of the batch before it.
    pub(super) fn unconfirmed_offset(&self) -> Option<i64> {
        let entry = self.epochs.read().unconfirmed?;
        Some(entry.start_offset).filter(|offset| *offset > self.log_start_offset())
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
        let Some(entry) = unconfirmed.filter(|it| it.epoch > leader_epoch.0) else {
            return Ok(());
        };
        self.epochs.write().truncate_from_end(entry.start_offset);
        self.flaw_at(entry.start_offset)?;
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
            (self.epoch_for_offset(last.base_offset - 1))
                .is_some_and(|earlier| earlier.0 < last.partition_leader_epoch)
        });
        if begins_epoch && let Err(error) = LeaderEpochCache::flush_shared(&self.epochs) {
            tracing::warn!(%error, "cannot sync the leader epoch checkpoint");
        }
    }
}
