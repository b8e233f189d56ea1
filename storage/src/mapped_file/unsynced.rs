//! What was written to a file and may not have reached the disk.
//!
//! The system writes it later, and may fail then. Linux marks such pages as clean, so that they show the bytes only
//! until they leave the cache. It reports the error once to each descriptor, and forgets it some time after the last
//! one was closed. Two rules follow:
//!
//! 1. The descriptor that was written through stays open until all writes have ended and it was asked for the error.
//! 2. One caller asks at a time, and an error is kept for all later ones, whom the system would tell that all is well.
//!
//! At most half of the process's descriptors stay open in this way. A write to a further file waits for its own
//! writeback, and never for another file, whose disk may be slower.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::Arc;

use highwater_host::{aside, fs, system};
use parking_lot::Mutex;

use super::open_files::{Counted, UNSYNCED_FILES, unsynced_count, with_room};
use super::{MappedFile, SyncError};

/// Whether unsynced writes hold more than half of the process's descriptors.
fn are_too_many_unsynced() -> bool {
    unsynced_count() > system::descriptor_limit() / 2
}

/// A file's writes whose outcome is not known, and the first error that the kernel has reported for it.
#[derive(Debug, Default)]
pub(super) struct Unsynced {
    /// Held for moments only.
    writes: Mutex<Writes>,
    /// The first writeback or sync error. The lock is held while the kernel is asked for one.
    failure: Mutex<Option<io::Error>>,
}

/// The descriptor that unsynced writes went through, and a count that shows whether more came during a sync.
#[derive(Debug, Default)]
struct Writes {
    file: Option<Counted<File>>,
    count: u64,
}

impl Writes {
    /// The descriptor that is kept open because writes through it may not have reached the disk, if there is one.
    fn file(&self) -> Option<Arc<File>> {
        self.file.as_ref().map(|file| Arc::clone(&file.0))
    }
}

impl MappedFile {
    /// Records a write through `file`, and keeps that descriptor open until the write's outcome is known. If too many
    /// are open, it waits for the writeback instead. Call it after each write, even a failed one. `file` must be open
    /// for reading too.
    pub(crate) fn note_written(&self, file: Arc<File>) -> io::Result<()> {
        let mut writes = self.unsynced.writes.lock();
        let is_new = writes.file.is_none();
        writes
            .file
            .get_or_insert_with(|| Counted::new(file, &UNSYNCED_FILES));
        writes.count += 1;
        drop(writes);
        if is_new && are_too_many_unsynced() {
            aside::run(|| self.finish_writeback())?;
        }
        Ok(())
    }

    /// The descriptor that is kept open, if there are writes whose outcome is not known.
    pub(crate) fn unsynced_file(&self) -> Option<Arc<File>> {
        self.unsynced.writes.lock().file()
    }

    /// Drops the descriptor with unsynced writes without checking them, for a file whose contents no longer matter.
    pub(crate) fn forget_writes(&self) {
        self.unsynced.writes.lock().file = None;
    }

    /// Writes `bytes` to the file `temporary` and renames that over this file, which may be mapped. `before_rename` is
    /// called between the two, to take a guard that keeps readers out. That guard is returned with the result.
    pub(crate) fn replace<G>(
        &self,
        temporary: &Path,
        bytes: &[u8],
        before_rename: impl FnOnce() -> G,
    ) -> (G, io::Result<()>) {
        let write = || {
            let mut options = File::options();
            options.read(true).write(true).create(true).truncate(true);
            let file = with_room(|| fs::open_with(temporary, &options))?;
            let file = Counted::new(Arc::new(file), &UNSYNCED_FILES);
            fs::write_all(&file.0, bytes)?;
            if are_too_many_unsynced() {
                fs::finish_writeback(&file.0).map(|()| None)
            } else {
                Ok(Some(file))
            }
        };
        let written = write();
        let guard = before_rename();
        let replaced = written.and_then(|file| {
            fs::rename(temporary, self.path())?;
            let mut writes = self.unsynced.writes.lock();
            writes.file = file;
            writes.count += 1;
            drop(writes);
            self.close();
            Ok(())
        });
        (guard, replaced)
    }

    /// Forces the file's data to disk. Syncs nothing if the file was deleted or replaced and has no descriptor left:
    /// the segment that has replaced it syncs the bytes that stay.
    pub(crate) fn sync(&self) -> Result<(), SyncError> {
        let file = match self.unsynced_file().map_or_else(|| self.file(), Ok) {
            Err(_) if self.retirement.has_successor() => None,
            file => Some(file?),
        };
        self.ask(file, fs::sync_data, true)
            .map_err(SyncError::Failed)
    }

    /// Waits for the kernel's writeback of all that was written, and fails if a write was lost. This is no fsync: a
    /// power cut may still undo the writes.
    pub(crate) fn finish_writeback(&self) -> io::Result<()> {
        self.ask(None, fs::finish_writeback, true)
    }

    /// Fails if a writeback has failed by now.
    pub(crate) fn check_writeback(&self) -> io::Result<()> {
        self.ask(None, fs::check_writeback, false)
    }

    /// Runs `call`, a sync or a check of writeback, on the descriptor with unsynced writes, or else on `other`. Returns
    /// the first error that any such call has had. With `ends_writes` that descriptor is closed afterwards, unless more
    /// was written meanwhile.
    fn ask(
        &self,
        other: Option<Arc<File>>,
        call: fn(&File) -> io::Result<()>,
        ends_writes: bool,
    ) -> io::Result<()> {
        let mut failure = self.unsynced.failure.lock();
        let (file, count) = {
            let writes = self.unsynced.writes.lock();
            (writes.file(), writes.count)
        };
        if let Some(error) = file.or(other).and_then(|file| call(&file).err()) {
            failure.get_or_insert(error);
        }
        let mut writes = self.unsynced.writes.lock();
        if ends_writes && writes.count == count {
            writes.file = None;
        }
        match &*failure {
            None => Ok(()),
            Some(error) => Err(error.raw_os_error().map_or_else(
                || io::Error::new(error.kind(), error.to_string()),
                io::Error::from_raw_os_error,
            )),
        }
    }

    /// Drops the file's pages from position `from` on out of the page cache. Later reads then show what the disk has,
    /// and not pages whose writeback failed in an earlier process. Only for a file without readers.
    pub(crate) fn read_from_disk_again(&self, from: u64) -> io::Result<()> {
        self.close();
        let file = match self.file() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            file => file?,
        };
        if let Err(error) = fs::finish_writeback(&file) {
            tracing::warn!(
                file = %self.path().display(), %error,
                "a write made before the last restart did not reach the disk"
            );
        }
        fs::drop_cache(&file, from)
    }
}
