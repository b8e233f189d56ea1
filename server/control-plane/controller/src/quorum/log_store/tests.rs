//! What tests can see of the log, and do to it.

use super::LogStore;

impl LogStore {
    /// How much of the file is on disk for sure.
    pub(in crate::quorum) fn synced(&self) -> u64 {
        self.inner.lock().file.synced()
    }

    /// Index of the first entry that is not purged.
    pub(in crate::quorum) fn first_index(&self) -> Option<u64> {
        Some(self.inner.lock().contents.slots.front()?.log_id.index)
    }

    /// Does something while another thread seems to write.
    pub(in crate::quorum) fn while_it_is_written<R>(&self, act: impl FnOnce() -> R) -> R {
        let _inner = self.inner.lock();
        act()
    }

    /// Has every write from now on fail.
    pub(in crate::quorum) fn fail_writes(&self) {
        self.inner.lock().file.fail_writes();
    }
}
