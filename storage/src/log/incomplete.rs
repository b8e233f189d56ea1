//! The empty file `incomplete` in a partition's directory: the log may have lost records at its end that were synced.
//!
//! The controller must not take such a log for the longest one. The start that finds the loss also removes the evidence,
//! so the file tells the later ones, until the partition has a leader again.

use std::path::Path;
use std::sync::atomic::Ordering;

use super::Log;
use super::listing::{INCOMPLETE, remove};
use crate::checkpoint::{Durability, write_atomically};
use crate::errors::StorageError;

pub(super) fn mark_as_incomplete(dir: &Path) -> Result<(), StorageError> {
    write_atomically(dir, INCOMPLETE, &[], Durability::Synced)
}

impl Log {
    /// Whether the log may have lost synced records at its end since its partition last had a leader.
    pub fn is_incomplete(&self) -> bool {
        self.is_incomplete.load(Ordering::Acquire)
    }

    /// Notes that the partition has a leader, whose log counts from now on. An error is only logged.
    pub fn on_leader_elected(&self) {
        if self.is_incomplete.swap(false, Ordering::AcqRel)
            && let Err(error) = remove(&self.location().dir.join(INCOMPLETE))
        {
            tracing::warn!(%error, "the log will count as incomplete after the next start too");
        }
    }
}
