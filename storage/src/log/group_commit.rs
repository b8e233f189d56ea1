//! The syncs that `flush.messages` asks for.
//!
//! An append only notes that a sync is owed. Another thread makes it while appends go on, and it covers every batch that
//! was appended before it began, so the more producers wait, the more each sync does.
//!
//! Such a sync forces only the file of batches to disk. Each index would cost as much again, and a start rebuilds the
//! indexes from the recovery point on. So the recovery point stays behind until the next sweep, and what the producers
//! wait for has an offset of its own.

use std::sync::atomic::Ordering::SeqCst;

use super::{Log, Writer};
use crate::errors::StorageError;

impl Log {
    /// The offset below which the batches survive a power cut.
    pub fn synced_offset(&self) -> i64 {
        self.synced_offset.load(SeqCst).max(self.recovery_point())
    }

    /// Whether `flush.messages` wants batches on disk that are not. Until they are, nothing above the
    /// [synced offset](Self::synced_offset) may be committed.
    pub fn is_flush_owed(&self) -> bool {
        // A truncation may have removed the batches for which it was owed.
        let owed = self.flush_owed_offset.load(SeqCst);
        self.synced_offset() < owed.min(self.log_end_offset())
    }

    /// Records that `flush.messages` requires the batches below `offset` on disk. The caller holds the writer lock, and
    /// calls this before it publishes those batches.
    pub(super) fn owe_flush_below(&self, offset: i64) {
        debug_assert!(
            self.writer.is_locked(),
            "a flush is owed without the writer lock"
        );
        self.flush_owed_offset.store(offset, SeqCst);
    }

    /// Forces all batches to disk if `flush.messages` [requires a flush](Self::is_flush_owed) that has not happened
    /// yet. Appends go on meanwhile.
    ///
    /// # Errors
    /// Those of [`Log::flush`].
    pub fn flush_owed(&self) -> Result<(), StorageError> {
        let _flushing = self.flushing.lock();
        if !self.is_flush_owed() {
            return Ok(());
        }
        self.check_open()?;
        let mut writer = self.writer.lock();
        let (active, end_offset) = (self.active_segment()?, self.log_end_offset());
        // Only a whole flush makes the name of a new segment durable, and the segments before it.
        if active.base_offset() >= self.recovery_point() {
            drop(writer);
            return self.flush_locked(end_offset);
        }
        writer.on_flush_begun();
        drop(writer);
        let synced = self.location().log_dir.disk().sync_batches(&active);
        self.on_synced(&active.path(), synced)?;
        // After a truncation meanwhile, other batches may have these offsets. It has replaced the segment then.
        let _writer = self.writer.lock();
        if self.segments.load().contains(&active) {
            self.synced_offset
                .fetch_max(end_offset.min(self.log_end_offset()), SeqCst);
        }
        Ok(())
    }
}

impl Writer {
    /// Resets the counters for `flush.ms` and `flush.messages`: what is appended from now on counts towards the next
    /// flush.
    pub(super) fn on_flush_begun(&mut self) {
        (self.unflushed_since_ms, self.unflushed_records) = (None, 0);
    }
}
