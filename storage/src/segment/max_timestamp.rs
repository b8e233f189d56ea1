//! A segment's largest timestamp, which retention and lookups by time depend on.

use crate::errors::{ReadError, StorageError};
use crate::index::{OffsetEntry, TimeEntry};

use super::Segment;

/// Up to this many bytes after the last time index entry are always checked for a larger timestamp.
const ALWAYS_CHECKED_BYTES: u32 = 8 << 20;

impl Segment {
    /// Notes the largest timestamp after an append.
    pub(crate) fn set_max_timestamp(&self, max: Option<TimeEntry>) {
        *self.max_timestamp.lock() = max;
    }

    /// The largest timestamp, and the last offset of the batch that has it; `None` for an empty segment. The first call
    /// for a segment that was not appended to since the start reads the time index, and may wait for the disk.
    pub(crate) fn max_timestamp(&self) -> Result<Option<TimeEntry>, StorageError> {
        if let Some(max) = *self.max_timestamp.lock() {
            return Ok(Some(max));
        }
        let size = self.size();
        if size == 0 {
            return Ok(None);
        }
        let max = self.use_briefly(|| self.read_max_timestamp(size))?;
        let mut known = self.max_timestamp.lock();
        // A value that an append has set meanwhile is newer.
        *known = known.or(max);
        Ok(*known)
    }

    /// Reads the largest timestamp from the last time index entry. If that is missing, or contradicted by the first
    /// `size` bytes of batches, it scans all batch headers instead.
    fn read_max_timestamp(&self, size: u32) -> Result<Option<TimeEntry>, StorageError> {
        let max = match self.time_index.last() {
            Ok(Some(entry)) if !self.is_entry_of_batch(&entry, size)? => {
                // Either may be wrong, and only a check of the batches can tell.
                self.set_has_damage(true);
                self.note_damage("the last time index entry does not match any batch");
                self.scan_max_timestamp(size)?
            }
            Ok(Some(entry)) if self.has_larger_timestamp(&entry, size)? => {
                self.note_damage("the time index ends before the largest timestamp");
                self.scan_max_timestamp(size)?
            }
            Ok(Some(entry)) => Some(entry),
            // The index has no entry, or is damaged.
            Ok(None) => self.scan_max_timestamp(size)?,
            Err(error) => {
                self.note_index_error(&error);
                self.scan_max_timestamp(size)?
            }
        };
        Ok(max)
    }

    /// Whether the batches show that `max` is not the largest timestamp before the batch of `until`. An index that was
    /// built again is not synced, so a power cut can tear it even below the recovery point.
    ///
    /// As in [`Self::has_larger_timestamp`], an entry that lies far back is only compared with its own batch.
    pub(crate) fn refutes_max_timestamp(
        &self,
        max: &TimeEntry,
        until: &OffsetEntry,
    ) -> Result<bool, ReadError> {
        let size = self.size();
        let named = self
            .find(max.offset, size)?
            .filter(|found| found.matches(max));
        let Some(named) = named else {
            return Ok(true);
        };
        if until.position.saturating_sub(named.position) > ALWAYS_CHECKED_BYTES {
            return Ok(false);
        }
        let found = self.find_from(&*self.map(size)?, named.position, size, |header| {
            header.max_timestamp > max.timestamp || header.last_offset() >= until.offset
        })?;
        Ok(found.is_some_and(|found| found.position < until.position))
    }

    /// Whether a batch after the time index's `last` entry has a larger timestamp. Entries are lost on a full disk,
    /// and earlier versions dropped those that did not fit `segment.index.bytes`.
    ///
    /// The entry is normally of the last batch. If it lies far back in an index that is not full, only the end of
    /// the segment is checked, so that unordered timestamps do not cost a read of the whole log after each start.
    fn has_larger_timestamp(&self, last: &TimeEntry, size: u32) -> Result<bool, StorageError> {
        let mut start = self.indexed_position(last.offset, size);
        if size - start > ALWAYS_CHECKED_BYTES && !self.time_index.is_full() {
            start = self.indexed_position(i64::MAX, size);
        }
        let mut is_found = false;
        let mut search = |start| {
            self.scan_with(start, size, false, |_, header, _| {
                is_found |= header.max_timestamp > last.timestamp;
                Ok(())
            })
        };
        // The offset index may be wrong too.
        if search(start)?.damage.is_some() && start > 0 {
            search(0)?;
        }
        Ok(is_found)
    }
}
