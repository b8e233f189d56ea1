//! A lost segment that was put back in the place of its [stand-in](super::lost_markers). Replicas that have copied the
//! log meanwhile have the stand-in's abort markers, and comparing the ends of the logs does not show that.
//!
//! The file `restored` has the offset of the first such marker, so that the log can tell its followers whenever it leads.

use std::ops::Range;
use std::sync::atomic::Ordering;

use super::Log;
use super::listing::{Listing, RESTORED};
use super::lost_markers::is_stand_in_marker;
use crate::checkpoint::{read_sealed, write_sealed};
use crate::errors::{ReadError, StorageError};
use crate::record_batch::Batches;

impl Log {
    /// An offset at which this log once had a stand-in marker, and has its own batch again.
    pub fn restored_offset(&self) -> Option<i64> {
        Some(self.restored_offset.load(Ordering::Relaxed))
            .filter(|it| *it >= self.log_start_offset())
    }

    /// Whether the batch at `offset` is a stand-in marker. May wait for the disk.
    ///
    /// # Errors
    /// When the log is closed or cannot be read. A damaged or deleted batch is no marker.
    pub fn has_stand_in_at(&self, offset: i64) -> Result<bool, StorageError> {
        let records = match self.read(offset, 1, offset + 1, true) {
            Ok(read) => read.records,
            Err(ReadError::Storage(error)) => return Err(error),
            Err(_) => return Ok(false),
        };
        let mut batches = Batches::new(&records).map_while(Result::ok);
        Ok(batches.any(|(header, batch)| is_stand_in_marker(&header, batch)))
    }

    /// Reads the file while the log is opened. Writes it first if a stand-in of `listing` lies within `replaced_by`, the
    /// offsets of the log's own segments.
    pub(super) fn load_restored_offset(
        &self,
        listing: &Listing,
        replaced_by: &[Range<i64>],
    ) -> Result<(), StorageError> {
        let is_replaced = |offset: &i64| replaced_by.iter().any(|it| it.contains(offset));
        let stand_ins = listing.placeholders.range(self.log_start_offset() + 1..);
        let (dir, mut offset) = (self.dir(), stand_ins.copied().find(is_replaced));
        if let Some(offset) = offset {
            tracing::warn!(
                topic_partition = %self.topic_partition, offset,
                "a lost segment is back. Replicas that have copied this log meanwhile lack its records, and copy the log \
                 again once this broker is the leader"
            );
            write_sealed(&dir, RESTORED, &offset.to_string())?;
        } else if listing.has_restored {
            offset = read_sealed(&dir.join(RESTORED), |line| line.parse().ok())?;
        }
        self.restored_offset
            .store(offset.unwrap_or(-1), Ordering::Relaxed);
        Ok(())
    }
}
