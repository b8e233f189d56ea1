//! Keeping a log's entries in the checkpoints of its log directory within the log.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::checkpoint::OffsetCheckpoint;
use crate::errors::StorageError;

use super::Log;

/// See [`Log::expect_truncation`].
#[doc(hidden)]
#[derive(Debug)]
#[must_use = "the truncation is expected only until this is dropped"]
pub struct ExpectedTruncation(Arc<Log>);

impl Drop for ExpectedTruncation {
    fn drop(&mut self) {
        self.0.expected_end_offset.store(i64::MAX, Ordering::SeqCst);
        // If the truncation has not come, the next checkpoints undo the lowering.
        self.0.note_use();
    }
}

impl Log {
    /// Tells that the log is about to lose its records from `offset` on. The next write of the checkpoints then lowers them
    /// for this log too, so that truncations which wait for their turn share one write. Does not wait for the disk.
    #[doc(hidden)]
    pub fn expect_truncation(self: &Arc<Self>, offset: i64) -> ExpectedTruncation {
        self.expected_end_offset.store(offset, Ordering::SeqCst);
        let log_dir = &self.location().log_dir;
        for checkpoint in [&log_dir.recovery_points, &log_dir.high_watermarks] {
            let mut next_write = checkpoint.next_write();
            // The entry may be that of the next log of this name.
            if self.check_open().is_ok() {
                next_write.lower(&self.topic_partition, offset);
            }
        }
        ExpectedTruncation(Arc::clone(self))
    }

    /// `offset` as a checkpoint is to have it: not beyond an [expected truncation](Self::expect_truncation).
    pub(crate) fn for_checkpoint(&self, offset: i64) -> i64 {
        if self.is_closed.load(Ordering::Acquire) {
            offset
        } else {
            offset.min(self.expected_end_offset.load(Ordering::SeqCst))
        }
    }

    /// Lowers recovery point and high watermark before the log is truncated to `end_offset`: other records will get
    /// the offsets from there on, and after a crash they must count neither as flushed nor as committed.
    pub(super) fn lower_checkpoints(&self, end_offset: i64) -> Result<(), StorageError> {
        // In memory first, or a periodic checkpoint could write the old value again.
        self.recovery_point.fetch_min(end_offset, Ordering::AcqRel);
        self.synced_offset.fetch_min(end_offset, Ordering::SeqCst);
        self.high_watermark.fetch_min(end_offset, Ordering::AcqRel);
        self.location()
            .log_dir
            .recovery_points
            .lower(&self.topic_partition, end_offset)?;
        self.location()
            .log_dir
            .high_watermarks
            .lower(&self.topic_partition, end_offset)
    }

    /// Flushes below `offset` and makes the checkpointed recovery point at least that. Needs the rewriting lock.
    pub(super) fn checkpoint_flushed_below(&self, offset: i64) -> Result<(), StorageError> {
        self.flush_below(offset)?;
        let checkpoint = &self.location().log_dir.recovery_points;
        if checkpoint.get(&self.topic_partition) >= Some(offset) {
            return Ok(());
        }
        checkpoint.set(&self.topic_partition, self.recovery_point())
    }

    /// Writes the current log start offset to its checkpoint.
    pub(super) fn checkpoint_log_start_offset(&self) -> Result<(), StorageError> {
        let checkpoint = &self.location().log_dir.log_start_offsets;
        self.note_log_start_offset(checkpoint)?;
        checkpoint.save(&self.topic_partition)
    }

    /// Has the next write of `checkpoint` take along the current log start offset.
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

    /// Drops a cleaner checkpoint beyond the start of the active segment, which compaction never reaches. The log has
    /// lost records since it was written, and it is not known from which offset on.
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
