//! The offset from which a copy of a compacted log is a whole table.
//!
//! Compaction removes a record because a later one has its key. A copy that ends between the two lacks the key, so it
//! is no state that the partition ever had. The cleaner's checkpoint does not tell where that ends: it covers neither a
//! pass that is under way or was interrupted, nor what the log was copied from.
//!
//! The file `whole-from` has the offset. It is on disk before the log lacks a record because of one at or beyond it. A
//! log that is opened without the file may have been compacted up to its end.

use std::path::Path;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicI64};

use crate::checkpoint::{read_sealed, write_sealed};
use crate::errors::StorageError;
use crate::log::listing::{Listing, WHOLE_FROM};

/// The file and its offset. The caller of a method that changes it holds the log's rewriting lock.
#[derive(Debug, Default)]
pub(in crate::log) struct WholeFromFile {
    offset: AtomicI64,
    /// Whether compaction is known to have run. The offset may only be assumed.
    was_compacted: AtomicBool,
}

impl WholeFromFile {
    /// Takes the `offset` that a start has read or assumed.
    pub(in crate::log) fn load(&self, offset: i64) {
        self.offset.store(offset, SeqCst);
    }

    pub(in crate::log) fn offset(&self) -> i64 {
        self.offset.load(SeqCst)
    }

    pub(in crate::log) fn was_compacted(&self) -> bool {
        self.was_compacted.load(SeqCst)
    }

    pub(in crate::log) fn on_compacted(&self) {
        self.was_compacted.store(true, SeqCst);
    }

    /// Durably raises the offset, before the log lacks a record because of one below `offset`.
    pub(in crate::log) fn raise(&self, dir: &Path, offset: i64) -> Result<(), StorageError> {
        if offset > 0 {
            self.on_compacted();
        }
        if offset > self.offset() {
            write_sealed(dir, WHOLE_FROM, &offset.to_string())?;
            self.offset.store(offset, SeqCst);
        }
        Ok(())
    }

    /// The file keeps the higher offset, which only makes followers keep an outdated log for longer.
    pub(in crate::log) fn lower(&self, offset: i64) {
        self.offset.fetch_min(offset, SeqCst);
    }
}

/// The offset in the file of `dir`; `None` if that is absent or damaged.
pub(in crate::log) fn read_whole_from(
    dir: &Path,
    listing: &Listing,
) -> Result<Option<i64>, StorageError> {
    if !listing.has_whole_from {
        return Ok(None);
    }
    read_sealed(&dir.join(WHOLE_FROM), |line| line.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_below_an_assumed_offset_counts_as_compaction_and_writes_nothing() {
        let (dir, file) = (tempfile::tempdir().unwrap(), WholeFromFile::default());
        let stored = || read_whole_from(dir.path(), &Listing::of(dir.path()).unwrap()).unwrap();
        file.load(10);
        assert!(!file.was_compacted());
        file.raise(dir.path(), 5).unwrap();
        assert_eq!(
            (file.was_compacted(), file.offset(), stored()),
            (true, 10, None)
        );
        file.raise(dir.path(), 20).unwrap();
        file.lower(15);
        assert_eq!((file.offset(), stored()), (15, Some(20)));
    }
}
