//! When a log counts as [incomplete](super::defects::LostEnd).

use super::Log;
use super::listing::{INCOMPLETE, Listing};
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
        self.defects.lost_end.is_possible()
    }

    /// Notes that the partition has a leader, whose log counts from now on. An error is only logged.
    pub fn on_leader_elected(&self) {
        self.believe_last_epoch();
        self.defects.lost_end.forget(&self.location().dir);
    }
}
