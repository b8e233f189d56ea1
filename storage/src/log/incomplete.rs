//! The empty file `incomplete` in a partition's directory: the log may have lost records at its end that were synced.
//!
//! The controller must not take such a log for the longest one. The start that finds the loss also removes the evidence,
//! so the file tells the later ones, until the partition has a leader again.

use std::sync::atomic::Ordering;

use highwater_host::aside;

use super::Log;
use super::listing::{INCOMPLETE, Listing, remove};
use super::open::OpenLog;
use crate::checkpoint::{Durability, write_atomically};
use crate::errors::StorageError;

impl OpenLog {
    pub(super) fn mark_as_incomplete(&self, listing: &mut Listing) -> Result<(), StorageError> {
        if !listing.is_incomplete && !self.is_metadata() {
            write_atomically(&self.dir, INCOMPLETE, &[], Durability::Synced)?;
            listing.is_incomplete = true;
        }
        Ok(())
    }
}

impl Log {
    /// Whether the log may have lost synced records at its end since its partition last had a leader.
    pub fn is_incomplete(&self) -> bool {
        self.is_incomplete.load(Ordering::Acquire)
    }

    /// Notes that the partition has a leader, whose log counts from now on. An error is only logged.
    pub fn on_leader_elected(&self) {
        self.believe_last_epoch();
        if self.is_incomplete.swap(false, Ordering::AcqRel)
            && let Err(error) = aside::run(|| remove(&self.location().dir.join(INCOMPLETE)))
        {
            tracing::warn!(%error, "the log will count as incomplete after the next start too");
        }
    }
}
