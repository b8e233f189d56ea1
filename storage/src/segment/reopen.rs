//! Opens a segment again after its files were moved or renamed, and loads its sparse indexes.

use std::path::Path;
use std::sync::Arc;

use super::Segment;
use crate::errors::{StorageError, is_transient};
use crate::log_config::LogConfig;

impl Segment {
    /// The same segment with its files in `dir`. Opens none of them.
    pub(crate) fn reopen_in(&self, dir: &Arc<Path>, config: &LogConfig) -> Self {
        let new = Self::new(dir, self.base_offset, "", self.size(), config);
        new.set_max_timestamp(*self.max_timestamp.lock());
        new.txn_index.assume_same_as(&self.txn_index);
        if self.has_bad_blocks() {
            new.log.note_bad_blocks();
        }
        Self {
            has_damage: self.has_damage().into(),
            ..new
        }
    }

    /// Opens the sparse indexes, and fails only if the process lacks descriptors or memory for that. Recovery calls it
    /// first, so that it does not take such a shortage for damage.
    pub(crate) fn open_indexes(&self) -> Result<(), StorageError> {
        let opened = [
            self.offset_index.lookup(i64::MAX).map(drop),
            self.time_index.last().map(drop),
        ];
        let transient = opened
            .into_iter()
            .filter_map(Result::err)
            .find(is_transient);
        transient.map_or(Ok(()), |error| {
            Err(StorageError::io("read the indexes of", self.path(), error))
        })
    }

    /// Reads and checks the sparse indexes now rather than at their first use.
    pub(crate) fn load_indexes(&self) {
        let load = || {
            self.offset_index
                .lookup(i64::MAX)
                .and(self.time_index.last())
        };
        if let Err(error) = self.use_briefly(load) {
            self.note_index_error(&error);
        }
    }
}
