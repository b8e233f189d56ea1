//! How a log reads and changes its [compaction history](super::compaction_history).

use std::ops::Range;

use highwater_host::aside;

use super::Log;
use super::compaction_history::removals::{CopySource, Removals};
use crate::errors::StorageError;

impl Log {
    /// The tombstones and markers that this log lacks. If the version is the same before and after a read, and is not
    /// [`Removals::NO_VERSION`], the read has seen that version.
    pub fn removals(&self) -> Removals {
        self.history.removals.get()
    }

    /// Durably replaces [`Log::removals`], with a new version.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn set_removals(
        &self,
        removed_end: i64,
        source: Option<CopySource>,
    ) -> Result<(), StorageError> {
        let _rewriting = self.rewriting.lock();
        self.check_open()?;
        (self.history.removals).set(&self.dir(), removed_end, source, self.log_end_offset())
    }

    /// The offset from which compaction keeps tombstones and markers even if they have expired.
    pub fn removal_limit(&self) -> i64 {
        self.history.removals.limit()
    }

    pub fn set_removal_limit(&self, offset: i64) {
        self.history.removals.set_limit(offset);
    }

    /// The cleaner's checkpoint: the records below it have displaced all earlier ones of their keys.
    pub fn cleaner_offset(&self) -> i64 {
        let checkpoint = &self.location.load().log_dir.cleaner_offsets;
        checkpoint.get(&self.topic_partition).unwrap_or(0)
    }

    /// The lowest offset of a transaction whose marker is not in the log.
    pub fn first_undecided_offset(&self) -> Option<i64> {
        aside::lock(&self.writer).producers.first_undecided_offset()
    }

    /// No record is missing because of one from this offset on, neither here nor in a log that this one was copied
    /// from. Beyond the log end while this log is an unfinished copy.
    pub fn whole_from(&self) -> i64 {
        self.history.whole_from.offset()
    }

    /// Whether compaction may have removed records, here or in a log that this one was copied from, whatever
    /// `cleanup.policy` is now.
    pub fn was_compacted(&self) -> bool {
        self.is_compacted() || self.history.whole_from.was_compacted()
    }

    /// Durably raises [`Log::whole_from`], before records are copied from a log that has this `offset`.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn raise_whole_from(&self, offset: i64) -> Result<(), StorageError> {
        let _rewriting = self.rewriting.lock();
        self.check_open()?;
        self.history.whole_from.raise(&self.dir(), offset)
    }

    /// Lowers [`Log::whole_from`] to the log end, for a replica that becomes the leader: what it has is the partition
    /// from now on.
    pub fn count_as_whole(&self) {
        if self.whole_from() > self.log_end_offset() {
            let _rewriting = self.rewriting.lock();
            self.history.whole_from.lower(self.log_end_offset());
        }
    }

    /// Durably lists `gap`, before it is left between two segments. The caller holds the rewriting lock.
    pub(super) fn list_gap(&self, gap: Range<i64>) -> Result<(), StorageError> {
        let segments = self.segments.load_full();
        let begins = |offset| {
            let segment = segments.as_slice().get(segments.index_for(offset));
            segment.is_some_and(|it| it.base_offset() == offset)
        };
        self.history.gaps.add(&self.dir(), gap, begins)
    }

    /// Forgets the gaps that a truncation has removed, which must be on disk. The caller holds the rewriting lock.
    pub(super) fn trim_gaps(&self) -> Result<(), StorageError> {
        let end = self.active_segment()?.base_offset();
        let trimmed = self.history.gaps.trim(&self.dir(), end);
        // The next sweep writes a file that has stayed stale.
        self.note_use();
        trimmed
    }

    /// Writes the file of the gaps, if a truncation could not.
    pub(super) fn sweep_gaps(&self) -> Result<(), StorageError> {
        if !self.history.gaps.is_stale() {
            return Ok(());
        }
        let _rewriting = self.rewriting.lock();
        self.check_open()?;
        self.note_use();
        self.history.gaps.write_if_stale(&self.dir())
    }
}
