//! Reserves disk space for an entry before it is proposed or acknowledged, since a committed entry cannot be refused.

#[cfg(test)]
pub(super) mod tests;

use std::sync::Arc;

use highwater_host::fs;
use highwater_storage::Log;
use parking_lot::Mutex;
use tokio::time::{sleep, sleep_until};

use super::log_store::LogStore;
use crate::metadata::MetadataError;
use crate::reserve::{AMPLE_BYTES, RESERVE_BYTES, Reserve, Writability};

/// Extra bytes reserved in the metadata log, so that not every entry needs a call to the file system.
const STEP_BYTES: u64 = 64 << 10;

/// The disk space of the two files that an entry goes to: the quorum log and the metadata log.
pub(super) struct DiskSpace {
    store: LogStore,
    log: Arc<Log>,
    reserve: Arc<Mutex<Reserve>>,
    room: Writability,
    #[cfg(test)]
    pub(super) full_disk: tests::FullDisk,
}

impl DiskSpace {
    pub(super) fn new(store: LogStore, log: Arc<Log>, reserve: Arc<Mutex<Reserve>>) -> Self {
        let room = reserve.lock().room();
        Self {
            store,
            log,
            reserve,
            room,
            #[cfg(test)]
            full_disk: tests::FullDisk::default(),
        }
    }

    /// Allocates disk space for an entry of `bytes` in the quorum log and the metadata log, so that writing it cannot
    /// find the disk full. If it is full now, `may_use_reserve` allows deleting the [`Reserve`] file, which holds space
    /// for emergencies. A failure makes `has_room` false.
    pub(super) fn reserve(&self, bytes: u64, may_use_reserve: bool) -> Result<(), MetadataError> {
        let take = || {
            #[cfg(test)]
            self.full_disk.refuse()?;
            Ok(self.log.reserve_space(bytes + STEP_BYTES)?)
        };
        let reserved = if may_use_reserve {
            (self.store.reserve_urgently(bytes))
                .and_then(|()| self.reserve.lock().write_when_full(take))
        } else {
            self.store.reserve(bytes).and_then(|()| take())
        };
        reserved.inspect_err(|_| self.room.set(false))
    }

    /// Whether the metadata disk counts as writable: it took the last write, and had more than the size of the
    /// emergency reserve free when it was last measured. Does no I/O.
    pub(super) fn has_room(&self) -> bool {
        self.room.get()
    }

    /// Updates [`Self::has_room`] from the file system's free space. A controller without room waits longer before it
    /// stands for election, and as the leader steps down if a majority of others can write. A disk that was full must
    /// have [`AMPLE_BYTES`] free to count as having room again, so that the state does not flap.
    pub(super) fn measure_room(&self) {
        let had_room = self.has_room();
        let needed = if had_room {
            RESERVE_BYTES as u64
        } else {
            AMPLE_BYTES
        };
        let has_space = fs::writable_space(self.log.dir()).is_ok_and(|it| it.usable_bytes > needed);
        if has_space != had_room {
            self.room.set(has_space && self.reserve(0, false).is_ok());
        }
    }

    /// Creates the [`Reserve`] file, which sets space aside for a full disk, whenever it is missing and the disk has
    /// ample space. Blocks on the disk, and never returns.
    pub(super) async fn keep_reserve(&self) {
        sleep(Reserve::PAUSE).await;
        loop {
            let due = self.reserve.lock().keep();
            sleep_until(due).await;
        }
    }
}
