//! Keeping a log's entries in the checkpoints of its log directory within the log.

use std::sync::atomic::Ordering;

use crate::errors::StorageError;

use super::Log;

impl Log {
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
        let mut result = Ok(());
        self.location()
            .log_dir
            .log_start_offsets
            .change(|offsets| {
                // The entry of a deleted log would apply to the next one of its name.
                result = self.check_open();
                if result.is_ok() {
                    offsets.insert(self.topic_partition.clone(), self.log_start_offset());
                }
            })?;
        result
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
