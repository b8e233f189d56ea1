//! The empty file `synced` in a partition's directory: no crash or power cut has cost this log a record that its replica
//! had acknowledged for `acks=all`. With it, a replica that has crashed can still be elected.
//!
//! # Invariants
//!
//! - The file is durably gone before the log takes a batch that may need a sync and gets none, and before it drops
//!   records that it has to copy again. A start removes it if records are missing, and before it cuts off anything but
//!   a torn end.
//! - It is written only after a sync of all such batches, and only while the replica is in the ISR. So a log that
//!   replaces a lost one has none until it has caught up.
//! - Its absence claims nothing, so its creation may fail or be undone by a power cut.
//!
//! Apache Kafka and earlier releases leave the file alone. The controller knows which of those has run last, and does not
//! believe the file then.

use highwater_host::{aside, fs};

use super::Log;
use super::listing::{Listing, SYNCED, remove, sync_dir};
use super::open::OpenLog;
use crate::errors::StorageError;

/// When a log may have the file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SyncEvidence {
    /// The log end offset since which each `acks=all` batch is *covered*: synced, or owed a sync. So are all batches
    /// before it. `None` while one may be neither.
    covered_at: Option<i64>,
    pub is_in_isr: bool,
    /// Whether the file may be on the disk.
    pub is_stored: bool,
}

impl SyncEvidence {
    pub fn at_start(is_stored: bool) -> Self {
        Self {
            is_stored,
            ..Self::default()
        }
    }

    pub fn is_covered(self) -> bool {
        self.covered_at.is_some()
    }

    /// Notes that the whole log, which ends at `end_offset`, is owed a sync.
    pub fn on_covered(&mut self, end_offset: i64) {
        self.covered_at.get_or_insert(end_offset);
    }

    /// Notes that the log is about to take a batch that is not covered. A stored file has to go first.
    pub fn on_uncovered(&mut self) {
        self.covered_at = None;
    }

    /// Whether only a sync is missing for the file to be written.
    pub fn is_due(self) -> bool {
        !self.is_stored && self.is_in_isr && self.is_covered()
    }

    /// Whether a log that ends at `end_offset`, and is on disk below `synced_offset`, gets the file now.
    pub fn may_be_stored(self, synced_offset: i64, end_offset: i64) -> bool {
        let is_synced = |covered_at: i64| synced_offset >= covered_at.min(end_offset);
        self.is_due() && self.covered_at.is_some_and(is_synced)
    }
}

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
        let is_stored = self.evidence.lock().is_stored;
        is_stored && self.is_whole() && self.damage().is_empty()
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
        self.evidence.lock().is_covered()
    }

    /// Owes a sync of the whole log, since nobody knows with which `acks` its batches were written. Does nothing if the
    /// log's settings do not ask for syncs. Nothing may be appended meanwhile.
    pub fn cover_all(&self) {
        if self.config.load().highwater_flush_acks_all {
            let end_offset = self.log_end_offset();
            self.owe_flush_below(end_offset);
            self.evidence.lock().on_covered(end_offset);
        }
    }

    /// Notes whether the replica is in the ISR, and so has all committed records.
    pub fn set_in_isr(&self, is_in_isr: bool) {
        self.evidence.lock().is_in_isr = is_in_isr;
    }

    /// Whether [`Self::flush_evidence`] has work to do.
    pub fn is_evidence_due(&self) -> bool {
        let is_due = self.evidence.lock().is_due();
        is_due && self.is_whole()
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
        let _call = self.begin_call();
        // Keeps the directory from moving.
        let _flushing = self.flushing.lock();
        if self.store_evidence() {
            self.sync_dir()?;
        }
        Ok(())
    }

    /// Writes the file if the log may have it now, and returns whether it did. The next sync of the directory makes it
    /// durable. After a failure, which is only logged, it is not due until [`Self::set_in_isr`] is called again.
    pub fn store_evidence(&self) -> bool {
        let _writer = self.writer.lock();
        let evidence = *self.evidence.lock();
        if !evidence.may_be_stored(self.synced_offset(), self.log_end_offset())
            || self.check_open().is_err()
        {
            return false;
        }
        let created = fs::create(self.location().dir.join(SYNCED)).map(drop);
        if let Err(error) = &created {
            self.set_in_isr(false);
            tracing::warn!(
                topic_partition = %self.topic_partition, %error,
                "cannot record that the log is synced; after a crash, an election would not rely on this replica"
            );
        }
        self.evidence.lock().is_stored = created.is_ok();
        created.is_ok()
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
        self.evidence.lock().on_uncovered();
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
        if self.evidence.lock().is_stored {
            // The name may belong to another log by now.
            self.check_open()?;
            aside::run(|| {
                remove(&self.location().dir.join(SYNCED)).and_then(|()| self.sync_dir())
            })?;
            self.evidence.lock().is_stored = false;
        }
        Ok(())
    }
}
