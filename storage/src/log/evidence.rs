//! When a log writes and removes the [evidence of its syncs](super::sync_state::evidence).

use highwater_host::aside;

use super::Log;
use super::listing::{Listing, SYNCED, remove, sync_dir};
use super::open::OpenLog;
use crate::errors::StorageError;

impl OpenLog {
    /// Durably removes the file, before recovery cuts off damage. Even what looks like the work of a power cut can be a
    /// synced batch that has zeros in a record and a flipped bit elsewhere.
    pub(super) fn void_evidence(&self, listing: &mut Listing) -> Result<(), StorageError> {
        if listing.has_evidence {
            remove(&self.dir.join(SYNCED))?;
            sync_dir(&self.dir)?;
            listing.has_evidence = false;
        }
        Ok(())
    }
}

impl Log {
    /// Removes the file of a log that has just been opened, if records are missing. What shows that may go away before
    /// they are back.
    pub(super) fn check_evidence(&mut self) -> Result<(), StorageError> {
        if !self.is_whole() {
            let _writer = self.writer.lock();
            self.void_evidence_for_loss()?;
        }
        self.was_opened_with_evidence = self.has_evidence();
        Ok(())
    }

    /// Whether the log has the file, and no record is known to be missing from it or damaged.
    pub fn has_evidence(&self) -> bool {
        self.syncs.evidence().state().is_stored && self.is_whole() && !self.defects.damage.is_any()
    }

    /// Whether the log had a file that could be believed when it was opened.
    pub fn was_opened_with_evidence(&self) -> bool {
        self.was_opened_with_evidence
    }

    /// Whether the log has no hole, is no unfinished copy, and is not known to have lost synced records at its end.
    pub fn is_whole(&self) -> bool {
        self.outdated_log().is_none() && !self.is_incomplete() && self.first_hole().is_none()
    }

    /// Whether each `acks=all` batch that has been readable lies below the
    /// [offset that is owed a sync](Self::flush_owed_offset). Ask this before that.
    pub fn covers_acks_all(&self) -> bool {
        self.syncs.evidence().state().is_covered()
    }

    /// Owes a sync of the whole log, since nobody knows with which `acks` its batches were written. Does nothing if the
    /// log's settings do not ask for syncs. Nothing may be appended meanwhile.
    pub fn cover_all(&self) {
        if self.config.load().highwater_flush_acks_all {
            let end_offset = self.log_end_offset();
            self.syncs.owe_up_to(end_offset);
            self.syncs.evidence().on_covered(end_offset);
        }
    }

    /// Notes whether the replica is in the ISR, and so has all committed records.
    pub fn set_in_isr(&self, is_in_isr: bool) {
        self.syncs.evidence().set_in_isr(is_in_isr);
    }

    /// Whether [`Self::flush_evidence`] has work to do.
    pub fn is_evidence_due(&self) -> bool {
        self.syncs.evidence().state().is_due() && self.is_whole()
    }

    /// Syncs the log and durably writes the file, if that is due.
    ///
    /// # Errors
    /// Those of [`Log::flush`].
    pub fn flush_evidence(&self) -> Result<(), StorageError> {
        if !self.is_evidence_due() {
            return Ok(());
        }
        self.sync_segments_if(|log| log.unflushed_offsets() > 0)?;
        // Keeps the directory from moving.
        let _flushing = self.lock_for_awaited_flush();
        if self.store_evidence() {
            let _call = self.begin_call();
            self.sync_dir()?;
        }
        Ok(())
    }

    /// Writes the file if the log may have it now, and returns whether it did. The next sync of the directory makes it
    /// durable. After a failure, which is only logged, it is not due until [`Self::set_in_isr`] is called again.
    pub fn store_evidence(&self) -> bool {
        let _writer = self.writer.lock();
        let file = self.syncs.evidence();
        if !(file.state()).may_be_stored(self.synced_offset(), self.log_end_offset())
            || self.check_open().is_err()
        {
            return false;
        }
        let _call = self.begin_call();
        let stored = file.store(&self.location().dir).inspect_err(|error| {
            tracing::warn!(
                topic_partition = %self.topic_partition, %error,
                "cannot record that the log is synced; after a crash, an election would not rely on this replica"
            );
        });
        stored.is_ok()
    }

    /// Durably removes the file, before the log takes batches for which `acks=all` may get no sync. It comes back only
    /// after [`Self::cover_all`].
    ///
    /// # Errors
    /// When the file cannot be removed. The batches must not be appended then.
    pub fn void_evidence(&self) -> Result<(), StorageError> {
        let _writer = aside::lock(&self.writer);
        self.void_evidence_locked()
    }

    /// As [`Self::void_evidence`], for a caller that holds the writer lock.
    pub(super) fn void_evidence_locked(&self) -> Result<(), StorageError> {
        self.syncs.evidence().on_uncovered();
        self.remove_evidence()
    }

    /// Durably removes the file of a log that lacks records, or is about to. It comes back only after
    /// [`Self::set_in_isr`]. The caller holds the writer lock.
    pub(super) fn void_evidence_for_loss(&self) -> Result<(), StorageError> {
        self.set_in_isr(false);
        self.remove_evidence()
    }

    fn remove_evidence(&self) -> Result<(), StorageError> {
        debug_assert!(
            self.writer.is_locked(),
            "the file could be written meanwhile"
        );
        if self.syncs.evidence().state().is_stored {
            // The name may belong to another log by now.
            self.check_open()?;
            (self.syncs.evidence()).remove(&self.location().dir, || self.sync_dir())?;
        }
        Ok(())
    }
}
