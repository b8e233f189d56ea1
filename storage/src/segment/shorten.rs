//! A segment that a truncation ends earlier. A shorter one takes over its files.

use std::path::Path;
use std::sync::Arc;

use super::Segment;
use crate::errors::StorageError;
use crate::log_config::LogConfig;

impl Segment {
    /// The segment of the first `size` bytes, which end at `end_offset`. It takes over the indexes, without the entries
    /// of later batches. The file of batches stays whole until [`Self::take_over_from`].
    pub(crate) fn prefix(
        &self,
        dir: &Arc<Path>,
        size: u32,
        end_offset: i64,
        config: &LogConfig,
    ) -> Result<Self, StorageError> {
        self.release_space();
        self.offset_index.retire();
        self.time_index.retire();
        let new = Self::new(dir, self.base_offset, "", size, config);
        (new.offset_index.keep_while(|entry| entry.position < size))
            .and_then(|()| new.time_index.keep_while(|entry| entry.offset < end_offset))
            .and_then(|()| new.txn_index.keep_below(end_offset))
            .map_err(|error| StorageError::io("cut the indexes of", self.path(), error))?;
        Ok(new)
    }

    /// Shortens the file of batches to this [prefix](Self::prefix) of `old`, which must have left the log: readers
    /// that still hold `old` and none of its bytes are sent back there.
    pub(crate) fn take_over_from(&self, old: &Self) -> Result<(), StorageError> {
        old.log.retire_unmapped();
        self.log
            .shorten(self.size().into())
            .map_err(|error| StorageError::io("truncate", self.path(), error))
    }
}
