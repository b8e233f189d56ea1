//! The empty file `synced` in a partition's directory: no crash or power cut has cost this log a record that its replica
//! had acknowledged for `acks=all`. With it, a replica that has crashed can still be elected.
//!
//! # Invariants
//!
//! - The file is durably gone before the log takes a batch that may need a sync and gets none, and before it drops
//!   records that it has to copy again. A start removes it if records are missing, and before it cuts off anything but
//!   a torn end.
//! - It is written only after a sync of all such batches, and only while the replica is in the ISR. So a log that
//!   replaces a lost one has none until it has caught up.
//! - Its absence claims nothing, so its creation may fail or be undone by a power cut.
//!
//! Apache Kafka and earlier releases leave the file alone. The controller knows which of those has run last, and does not
//! believe the file then.

use std::path::Path;

use highwater_host::{aside, fs};
use parking_lot::Mutex;

use crate::errors::StorageError;
use crate::log::listing::{SYNCED, remove};

/// When a log may have the file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SyncEvidence {
    /// The log end offset since which each `acks=all` batch is *covered*: synced, or owed a sync. So are all batches
    /// before it. `None` while one may be neither.
    covered_at: Option<i64>,
    pub is_in_isr: bool,
    /// Whether the file may be on the disk.
    pub is_stored: bool,
}

impl SyncEvidence {
    pub fn at_start(is_stored: bool) -> Self {
        Self {
            is_stored,
            ..Self::default()
        }
    }

    pub fn is_covered(self) -> bool {
        self.covered_at.is_some()
    }

    /// Notes that the whole log, which ends at `end_offset`, is owed a sync.
    pub fn on_covered(&mut self, end_offset: i64) {
        self.covered_at.get_or_insert(end_offset);
    }

    /// Notes that the log is about to take a batch that is not covered. A stored file has to go first.
    pub fn on_uncovered(&mut self) {
        self.covered_at = None;
    }

    /// Whether only a sync is missing for the file to be written.
    pub fn is_due(self) -> bool {
        !self.is_stored && self.is_in_isr && self.is_covered()
    }

    /// Whether a log that ends at `end_offset`, and is on disk below `synced_offset`, gets the file now.
    pub fn may_be_stored(self, synced_offset: i64, end_offset: i64) -> bool {
        let is_synced = |covered_at: i64| synced_offset >= covered_at.min(end_offset);
        self.is_due() && self.covered_at.is_some_and(is_synced)
    }
}

/// The file, and when it may exist. The caller of a method that changes it holds the log's writer lock.
#[derive(Debug)]
pub(in crate::log) struct EvidenceFile {
    /// Held for moments only, and no other lock is taken meanwhile.
    state: Mutex<SyncEvidence>,
}

impl EvidenceFile {
    pub(super) fn new(is_stored: bool) -> Self {
        let state = Mutex::new(SyncEvidence::at_start(is_stored));
        Self { state }
    }

    pub(in crate::log) fn state(&self) -> SyncEvidence {
        *self.state.lock()
    }

    pub(in crate::log) fn set_in_isr(&self, is_in_isr: bool) {
        self.state.lock().is_in_isr = is_in_isr;
    }

    /// See [`SyncEvidence::on_covered`].
    pub(in crate::log) fn on_covered(&self, end_offset: i64) {
        self.state.lock().on_covered(end_offset);
    }

    /// See [`SyncEvidence::on_uncovered`].
    pub(in crate::log) fn on_uncovered(&self) {
        self.state.lock().on_uncovered();
    }

    /// Creates the file in `dir`. After a failure it is not due until [`Self::set_in_isr`] is called again.
    pub(in crate::log) fn store(&self, dir: &Path) -> std::io::Result<()> {
        let created = fs::create(dir.join(SYNCED)).map(drop);
        let mut state = self.state.lock();
        state.is_stored = created.is_ok();
        state.is_in_isr &= created.is_ok();
        created
    }

    /// Removes the file from `dir`. It counts as stored until `sync_dir` has made that durable.
    pub(in crate::log) fn remove(
        &self,
        dir: &Path,
        sync_dir: impl FnOnce() -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        aside::run(|| remove(&dir.join(SYNCED)).and_then(|()| sync_dir()))?;
        self.state.lock().is_stored = false;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn due() -> EvidenceFile {
        let file = EvidenceFile::new(false);
        file.set_in_isr(true);
        file.on_covered(10);
        file
    }

    #[test]
    fn the_file_waits_for_a_sync_of_all_that_was_not_covered() {
        let may_be_stored = |synced, end| due().state().may_be_stored(synced, end);
        assert!(!may_be_stored(9, 20) && may_be_stored(10, 20));
        assert!(may_be_stored(5, 5), "a truncation has removed the rest");
    }

    #[test]
    fn a_file_that_cannot_be_created_is_not_tried_again_at_once() {
        let (dir, file) = (tempfile::tempdir().unwrap(), due());
        assert!(file.store(&dir.path().join("absent")).is_err());
        assert!(!file.state().is_stored && !file.state().is_due());
    }

    #[test]
    fn a_removal_counts_only_when_it_is_durable() {
        let (dir, file) = (tempfile::tempdir().unwrap(), due());
        let dir = dir.path();
        file.store(dir).unwrap();
        let failed = || Err(StorageError::io("flush", dir, std::io::Error::other("")));
        assert!(file.remove(dir, failed).is_err() && file.state().is_stored);
        file.remove(dir, || Ok(())).unwrap();
        assert!(!file.state().is_stored && !dir.join(SYNCED).exists());
    }
}
