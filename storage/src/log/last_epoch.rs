//! A leader epoch that only the last batch of a crashed log has.
//!
//! A power cut may have taken the checkpoint that had it, or a bit of the batch has flipped. In the second case the log
//! would win an election against longer ones. So the epoch is *unconfirmed*: it stays out of the checkpoint, and an
//! election takes the log to end before that batch. A replica that wins all the same believes it, and a follower fetches
//! it again.
//!
//! # Invariant
//!
//! The epoch of a batch that was acknowledged as synced is in the journal or the checkpoint, or a later batch has it too.

use highwater_host::aside;

use super::Log;
use crate::errors::StorageError;
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::types::LeaderEpoch;

impl Log {
    /// The offset of the last batch, if nothing else shows that its epoch is later than that of the batch before it.
    pub fn unconfirmed_offset(&self) -> Option<i64> {
        let entry = self.epochs.read().unconfirmed?;
        Some(entry.start_offset).filter(|offset| *offset > self.log_start_offset())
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
        if begins_epoch {
            self.flush_epochs_or_warn();
        }
    }
}
