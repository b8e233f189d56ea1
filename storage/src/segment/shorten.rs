//! Truncating a segment that has readers: a new, shorter `Segment` takes over its files.

use std::path::Path;
use std::sync::Arc;

use super::Segment;
use crate::errors::StorageError;
use crate::log_config::LogConfig;

impl Segment {
    /// A new segment for the first `size` bytes of this one, which end at `end_offset`. It takes over the index files,
    /// and cuts the entries of later batches from them. The `.log` file stays whole until [`Self::take_over_from`].
    pub(crate) fn prefix(
        &self,
        dir: &Arc<Path>,
        size: u32,
        end_offset: i64,
        config: &LogConfig,
    ) -> Result<Self, StorageError> {
        debug_assert!(size <= self.size(), "a prefix is longer than its segment");
        self.release_space();
        self.offset_index.retire();
        self.time_index.retire();
        let new = Self::new(dir, self.base_offset, "", size, config);
        (new.offset_index.keep_while(|entry| entry.position < size))
            .and_then(|()| new.time_index.keep_while(|entry| entry.offset < end_offset))
            .and_then(|()| new.txn_index.take_over_below(&self.txn_index, end_offset))
            .map_err(|error| StorageError::io("truncate the indexes of", self.path(), error))?;
        Ok(new)
    }

    /// Shortens the `.log` file to the size of this segment, a [prefix](Self::prefix) of `old`. `old` must have left
    /// the log's list: readers that hold it but none of its bytes get an error that makes them load the list again.
    pub(crate) fn take_over_from(&self, old: &Self) -> Result<(), StorageError> {
        debug_assert!(
            self.base_offset == old.base_offset && self.size() <= old.size(),
            "a segment takes over from one of which it is no prefix"
        );
        old.log.retire_unmapped();
        self.log
            .shorten(self.size().into())
            .map_err(|error| StorageError::io("truncate", self.path(), error))
    }
}
