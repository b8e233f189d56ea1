//! The offset from which a copy of a compacted log is a whole table.
//!
//! Compaction removes a record because a later one has its key. A copy that ends between the two lacks the key, so it
//! is no state that the partition ever had. The cleaner's checkpoint does not tell where that ends: it covers neither a
//! pass that is under way or was interrupted, nor what the log was copied from.
//!
//! The file `whole-from` has the offset. It is on disk before the log lacks a record because of one at or beyond it. A
//! log that is opened without the file may have been compacted up to its end.

use std::path::Path;
use std::sync::atomic::Ordering;

use super::Log;
use super::listing::{Listing, WHOLE_FROM};
use crate::checkpoint::{read_sealed, write_sealed};
use crate::errors::StorageError;

impl Log {
    /// No record is missing because of one from this offset on, neither here nor in a log that this one was copied
    /// from. Beyond the log end while this log is an unfinished copy.
    pub fn whole_from(&self) -> i64 {
        self.whole_from.load(Ordering::SeqCst)
    }

    /// Whether compaction may have removed records, here or in a log that this one was copied from, whatever
    /// `cleanup.policy` is now.
    pub fn was_compacted(&self) -> bool {
        self.is_compacted() || self.may_have_gaps.load(Ordering::SeqCst)
    }

    /// Durably raises [`Log::whole_from`], before records are copied from a log that has this `offset`.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn raise_whole_from(&self, offset: i64) -> Result<(), StorageError> {
        let _rewriting = self.rewriting.lock();
        self.check_open()?;
        self.raise_whole_from_locked(offset)
    }

    /// As [`Log::raise_whole_from`], for a caller that holds the rewriting lock.
    pub(super) fn raise_whole_from_locked(&self, offset: i64) -> Result<(), StorageError> {
        if offset > 0 {
            self.may_have_gaps.store(true, Ordering::SeqCst);
        }
        if offset > self.whole_from() {
            write_sealed(&self.location().dir, WHOLE_FROM, &offset.to_string())?;
            self.whole_from.store(offset, Ordering::SeqCst);
        }
        Ok(())
    }

    /// Lowers [`Log::whole_from`] to the log end, for a replica that becomes the leader: what it has is the partition
    /// from now on. The file may keep the higher offset, which only makes followers keep an outdated log for longer.
    pub fn count_as_whole(&self) {
        if self.whole_from() > self.log_end_offset() {
            let _rewriting = self.rewriting.lock();
            self.whole_from
                .fetch_min(self.log_end_offset(), Ordering::SeqCst);
        }
    }

    /// Takes what the file has `stored`, while the log is opened and after its outdated log was found.
    pub(super) fn set_whole_from(&self, stored: Option<i64>) {
        let assumed = (self.outdated_log()).map_or(self.log_end_offset(), |old| old.needed_below);
        self.whole_from
            .store(stored.unwrap_or(assumed), Ordering::SeqCst);
    }
}

/// The offset in the file of `dir`; `None` if that is absent or damaged.
pub(super) fn read_whole_from(dir: &Path, listing: &Listing) -> Result<Option<i64>, StorageError> {
    if !listing.has_whole_from {
        return Ok(None);
    }
    read_sealed(&dir.join(WHOLE_FROM), |line| line.parse().ok())
}
