//! What tests can see of the log and do to it, and its writes on a full disk.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;

use super::*;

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

#[test]
fn a_write_that_is_refused_in_spite_of_allocated_space_uses_the_reserve() {
    struct FullWhileThereIs(PathBuf);
    impl highwater_host::Host for FullWhileThereIs {
        fn write_all_at(&self, file: &File, bytes: &[u8], position: u64) -> io::Result<()> {
            if self.0.exists() {
                return Err(io::ErrorKind::QuotaExceeded.into());
            }
            file.write_all_at(bytes, position)
        }
    }
    let dir = tempfile::tempdir().expect("a directory");
    let store = LogStore::open(&dir.path().join("quorum-log"), Durability::Always).expect("opened");
    let mut reserve = Reserve::new(dir.path());
    reserve.hold();
    let _full = highwater_host::enter(Arc::new(FullWhileThereIs(dir.path().join("reserve"))));
    let vote = || store.inner.lock().save_vote(vote_for_nobody(1));
    assert!(vote().is_err_and(|error| error.is_storage_full()));
    store.fall_back_on(Arc::new(Mutex::new(reserve)));
    vote().expect("written");
    assert_eq!(store.vote(), Some(vote_for_nobody(1)));
}
