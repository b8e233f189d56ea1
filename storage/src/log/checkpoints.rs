//! Keeps a log's entries in the checkpoint files of its log directory consistent with the log.
//!
//! After a crash the checkpoints are believed, so the recovery point and the high watermark in them must be lowered
//! before a truncation gives their offsets to other records.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::checkpoint::OffsetCheckpoint;
use crate::errors::StorageError;

use super::Log;
use super::sync_state::Unsynced;

/// The guard that [`Log::expect_truncation`] returns. While it lives, the log's checkpoint entries stay lowered.
#[derive(Debug)]
#[must_use = "the truncation is expected only until this is dropped"]
pub struct ExpectedTruncation(Arc<Log>);

impl Drop for ExpectedTruncation {
    fn drop(&mut self) {
        self.0.syncs.expect_truncation(None);
        // If the truncation has not come, the next checkpoints undo the lowering.
        self.0.note_use();
    }
}

impl Log {
    /// Announces that the log is about to be truncated to `offset`. The next write of the checkpoints lowers this log's
    /// recovery point and high watermark too, so that the truncations of many logs share one write. Does not wait for
    /// the disk.
    pub fn expect_truncation(self: &Arc<Self>, offset: i64) -> ExpectedTruncation {
        self.syncs.expect_truncation(Some(offset));
        let log_dir = &self.location().log_dir;
        for checkpoint in [&log_dir.recovery_points, &log_dir.high_watermarks] {
            let mut next_write = checkpoint.next_write();
            // If this log was deleted, the entry may belong to a new log of the same name.
            if self.check_open().is_ok() {
                next_write.lower(&self.topic_partition, offset);
            }
        }
        ExpectedTruncation(Arc::clone(self))
    }

    /// The value to store in a checkpoint for `offset`: no higher than the target of an
    /// [announced truncation](Self::expect_truncation), so that a periodic write does not raise the checkpoint again.
    pub(crate) fn for_checkpoint(&self, offset: i64) -> i64 {
        if self.is_closed.load(Ordering::Acquire) {
            offset
        } else {
            self.syncs.within_expected_end(offset)
        }
    }

    /// Lowers recovery point and high watermark, and cuts the journal, before the log is truncated to `end_offset`:
    /// other records will get the offsets from there on, and after a crash they must count neither as flushed nor as
    /// committed.
    pub(super) fn lower_checkpoints(&self, end_offset: i64) -> Result<(), StorageError> {
        // In memory first, or a periodic checkpoint could write the old value again.
        self.syncs.before_truncation(end_offset);
        self.high_watermark.fetch_min(end_offset, Ordering::AcqRel);
        let (log_dir, name) = (&self.location().log_dir, &self.topic_partition);
        log_dir.recovery_points.lower(name, end_offset)?;
        log_dir.high_watermarks.lower(name, end_offset)?;
        (log_dir.journal).cut(log_dir, std::slice::from_ref(name), end_offset)
    }

    /// Flushes the log below `offset`, and makes sure that the recovery point in the checkpoint file is at least
    /// `offset`. The caller holds the rewriting lock, or is still opening the log.
    pub(super) fn checkpoint_flushed_below(&self, offset: i64) -> Result<(), StorageError> {
        self.flush_below(offset)?;
        let checkpoint = &self.location().log_dir.recovery_points;
        if checkpoint.get(&self.topic_partition) >= Some(offset) {
            return Ok(());
        }
        checkpoint.set(&self.topic_partition, self.recovery_point())
    }

    /// The log's entry in the checkpoint of the log starts; `None` if the name of its first segment on disk says the same.
    pub(crate) fn log_start_for_checkpoint(&self) -> Option<i64> {
        (self.has_start_inside_segment() || self.syncs.is_unsynced(Unsynced::Deletion))
            .then(|| self.log_start_offset())
    }

    /// Writes the current log start offset to its checkpoint.
    pub(super) fn checkpoint_log_start_offset(&self) -> Result<(), StorageError> {
        let checkpoint = &self.location().log_dir.log_start_offsets;
        self.note_log_start_offset(checkpoint)?;
        checkpoint.save(&self.topic_partition)
    }

    /// Puts the current log start offset into the next write of `checkpoint`, without writing the file.
    pub(super) fn note_log_start_offset(
        &self,
        checkpoint: &OffsetCheckpoint,
    ) -> Result<(), StorageError> {
        let mut next_write = checkpoint.next_write();
        // The entry of a deleted log would apply to the next one of its name.
        self.check_open()?;
        next_write.put(&self.topic_partition, Some(self.log_start_offset()));
        Ok(())
    }

    /// Removes the log's cleaner checkpoint if it lies beyond the base offset of the active segment. Compaction never
    /// gets that far, so the log has lost records since, and it is unknown which part is still clean.
    pub(super) fn check_cleaner_checkpoint(&self) {
        let (topic_partition, checkpoint) = (
            &self.topic_partition,
            &self.location().log_dir.cleaner_offsets,
        );
        if let Some(offset) = checkpoint.get(topic_partition)
            && self
                .active_segment()
                .is_ok_and(|active| offset > active.base_offset())
        {
            tracing::warn!(%topic_partition, offset, "the cleaner checkpoint does not fit the log, compacting from the log start");
            // The log is usable without this: compaction does not rely on the checkpoint when it drops a tombstone.
            if let Err(error) = checkpoint.remove(topic_partition) {
                tracing::warn!(%topic_partition, %error, "cannot write the cleaner checkpoint");
            }
        }
    }
}
