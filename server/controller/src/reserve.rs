//! Disk space that is set aside for a full disk. Deleting a topic, and starting the broker to do so, both write to the
//! metadata log, and must still work then.
//!
//! A file of random bytes holds the space. When a write that may use the reserve finds the disk full, the file is removed and
//! the write is retried. The node creates the file again when there is space.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use highwater_host::clock::{self, Instant};
use highwater_host::fs;
use highwater_storage::StorageError;
pub(super) use highwater_storage::log_manager::RESERVE_BYTES;
use highwater_storage::log_manager::RESERVE_FILE as FILE_NAME;

use crate::metadata::MetadataError;

/// The reserve is made only where more than this is free.
pub(super) const AMPLE_BYTES: u64 = 4 * RESERVE_BYTES as u64;

/// A shared flag that says whether the disk takes writes, for threads that must not wait for I/O.
#[derive(Debug, Clone)]
pub(super) struct Writability(Arc<AtomicBool>);

impl Writability {
    /// Whether the metadata disk was last found to take writes. Does no I/O.
    pub(super) fn get(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Records, for all threads that share this flag, whether the metadata disk takes writes.
    pub(super) fn set(&self, has_room: bool) {
        self.0.store(has_room, Ordering::Relaxed);
    }
}

/// The file that holds the reserved space.
#[derive(Debug)]
pub struct Reserve {
    path: PathBuf,
    is_held: bool,
    /// The file has zeros, as earlier releases wrote it, which take no space on a file system that compresses.
    is_compressible: bool,
    room: Writability,
}

impl Reserve {
    /// The pause before the file is created or tried again, so that the start or the deletion that needs the space can
    /// finish first.
    pub const PAUSE: Duration = Duration::from_secs(1);
    /// How often a file that exists is looked for.
    const CHECK_INTERVAL: Duration = Duration::from_secs(10);

    /// The reserve in `metadata_dir`: a file that sets space aside for a full disk. This finds an existing file, but
    /// creates none: [`Self::hold`] does.
    pub fn new(metadata_dir: &Path) -> Self {
        let path = metadata_dir.join(FILE_NAME);
        let is_held = path
            .metadata()
            .is_ok_and(|file| file.len() >= RESERVE_BYTES as u64);
        let mut head = [1; 16];
        let read = fs::open(&path).and_then(|file| fs::read_exact_at(&file, &mut head, 0));
        let is_compressible = read.is_ok() && head == [0; 16];
        let room = Writability(Arc::new(AtomicBool::new(true)));
        Self {
            path,
            is_held,
            is_compressible,
            room,
        }
    }

    /// A handle on the shared flag that says whether the metadata disk takes writes. It is cleared when a write finds
    /// the disk full.
    pub(super) fn room(&self) -> Writability {
        self.room.clone()
    }

    /// Runs `write`. If the disk is full and the reserve is held, deletes the reserve file and runs `write` once more.
    ///
    /// # Errors
    /// Those of `write`, or of deleting the file.
    pub fn write_when_full<T>(
        &mut self,
        mut write: impl FnMut() -> Result<T, MetadataError>,
    ) -> Result<T, MetadataError> {
        let written = write();
        if written.as_ref().is_err_and(MetadataError::is_storage_full) {
            self.room.set(false);
        }
        match written {
            Err(error) if self.is_held && error.is_storage_full() => {
                tracing::warn!(%error, "the disk is full, using the space reserved for the metadata log");
                self.release()?;
                write()
            }
            result => result,
        }
    }

    /// Whether the reserve file exists, and deleting it would make space on any full disk.
    pub(super) fn is_held(&self) -> bool {
        self.is_held && !self.is_compressible
    }

    /// Deletes the reserve file, which frees its space.
    fn release(&mut self) -> Result<(), MetadataError> {
        self.is_held = false;
        match fs::remove_file(&self.path) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                Err(StorageError::io("remove", &self.path, error).into())
            }
            _ => Ok(()),
        }
    }

    /// Whether more than [`AMPLE_BYTES`] are free. The reserve must not take the last space away from the partitions.
    fn has_free_space(&self) -> bool {
        let dir = self.path.parent().unwrap_or(&self.path);
        fs::writable_space(dir).is_ok_and(|space| space.usable_bytes > AMPLE_BYTES)
    }

    /// Calls [`hold`](Self::hold), and returns when to do that again.
    pub fn keep(&mut self) -> Instant {
        self.hold();
        clock::now()
            + if self.is_held() {
                Self::CHECK_INTERVAL
            } else {
                Self::PAUSE
            }
    }

    /// Creates the reserve file if it is missing and the disk has ample space. A failure is only logged, as the caller
    /// tries again later.
    pub fn hold(&mut self) {
        // The deletion of a segment may have taken it.
        self.is_held &= self.path.exists();
        if self.is_held() || !self.has_free_space() {
            return;
        }
        let written = fs::create(&self.path).and_then(|file| fs::occupy(&file, RESERVE_BYTES));
        (self.is_held, self.is_compressible) = (written.is_ok(), false);
        if let Err(error) = written {
            tracing::debug!(%error, "cannot reserve spare disk space for the metadata log");
            // A partial file would use up the last space without counting as a reserve.
            let _ = fs::remove_file(&self.path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn full() -> MetadataError {
        StorageError::io("append to", "x", ErrorKind::StorageFull).into()
    }

    fn other() -> MetadataError {
        StorageError::io("append to", "x", ErrorKind::PermissionDenied).into()
    }

    #[test]
    fn a_full_disk_costs_the_reserve_and_the_write_is_done_again() {
        let dir = tempfile::tempdir().expect("a directory");
        let mut reserve = Reserve::new(dir.path());
        reserve.hold();
        let file = dir.path().join(FILE_NAME);
        assert_eq!(
            file.metadata().expect("the file").len(),
            RESERVE_BYTES as u64
        );
        let mut tries = 0;
        let written = reserve.write_when_full(|| {
            tries += 1;
            if file.exists() {
                Err(full())
            } else {
                Ok(tries)
            }
        });
        assert_eq!(written.expect("written"), 2);
        // Used up: the next full disk is an error at once.
        let mut tries = 0;
        let failed = reserve.write_when_full(|| -> Result<(), _> {
            tries += 1;
            Err(full())
        });
        assert!(failed.is_err());
        assert_eq!(tries, 1);
        reserve.hold();
        assert!(Reserve::new(dir.path()).is_held);
    }

    #[test]
    fn the_reserve_cannot_be_compressed_even_if_an_earlier_release_has_made_it() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join(FILE_NAME);
        std::fs::write(&file, vec![0; RESERVE_BYTES]).expect("written");
        let mut reserve = Reserve::new(dir.path());
        assert!(reserve.is_held && !reserve.is_held());
        reserve.hold();
        let bytes = std::fs::read(&file).expect("read");
        let words = std::collections::BTreeSet::from_iter(bytes.chunks(8));
        assert_eq!(words.len(), RESERVE_BYTES / 8);
    }

    #[test]
    fn a_reserve_that_a_deletion_has_taken_is_created_again() {
        let dir = tempfile::tempdir().expect("a directory");
        let mut reserve = Reserve::new(dir.path());
        reserve.hold();
        std::fs::remove_file(dir.path().join(FILE_NAME)).expect("removed");
        reserve.hold();
        assert!(dir.path().join(FILE_NAME).exists());
    }

    #[test]
    fn other_errors_leave_the_reserve() {
        let dir = tempfile::tempdir().expect("a directory");
        let mut reserve = Reserve::new(dir.path());
        reserve.hold();
        let failed = reserve.write_when_full(|| -> Result<(), _> { Err(other()) });
        assert!(failed.is_err());
        assert!(dir.path().join(FILE_NAME).exists());
    }
}
