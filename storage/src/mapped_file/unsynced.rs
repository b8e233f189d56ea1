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
use std::sync::atomic::{AtomicUsize, Ordering};

use highwater_host::{aside, fs, system};
use parking_lot::Mutex;

use super::open_files::{Counted, with_room};
use super::{MappedFile, SyncError};

static UNSYNCED_FILES: AtomicUsize = AtomicUsize::new(0);

/// How many descriptors are kept open for the sake of their writes.
pub(super) fn unsynced_count() -> usize {
    UNSYNCED_FILES.load(Ordering::Relaxed)
}

fn are_too_many_unsynced() -> bool {
    unsynced_count() > system::descriptor_limit() / 2
}

#[derive(Debug, Default)]
pub(super) struct Unsynced {
    /// Held for moments only.
    writes: Mutex<Writes>,
    /// Held while the system is asked.
    failure: Mutex<Option<io::Error>>,
}

#[derive(Debug, Default)]
struct Writes {
    file: Option<Counted<File>>,
    count: u64,
}

impl Writes {
    fn file(&self) -> Option<Arc<File>> {
        self.file.as_ref().map(|file| Arc::clone(&file.0))
    }
}

impl MappedFile {
    /// Keeps `file` open, or waits for its writeback if too many are. To be called after each write through it, also
    /// after one that has failed. It must be open for reading too.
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

    /// For a file whose contents no longer matter.
    pub(crate) fn forget_writes(&self) {
        self.unsynced.writes.lock().file = None;
    }

    /// Puts a new file with `bytes` in the place of this one, which may be mapped. `before_rename` returns a guard that
    /// keeps readers out, and gets it back with the result.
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

    /// Forces the data to disk. Of a retired file, what is kept is its successor's to sync.
    pub(crate) fn sync(&self) -> Result<(), SyncError> {
        let file = match self.unsynced_file().map_or_else(|| self.file(), Ok) {
            Err(_) if self.fate.has_successor() => None,
            file => Some(file?),
        };
        self.ask(file, fs::sync_data, true)
            .map_err(SyncError::Failed)
    }

    /// Waits until the disk has taken all that was written, which a power cut may still undo.
    pub(crate) fn finish_writeback(&self) -> io::Result<()> {
        self.ask(None, fs::finish_writeback, true)
    }

    /// Fails if a writeback has failed by now.
    pub(crate) fn check_writeback(&self) -> io::Result<()> {
        self.ask(None, fs::check_writeback, false)
    }

    /// Calls `call` with the descriptor that is kept open, or else with `other`. If it `ends_writes`, that descriptor
    /// is given up, unless more was written meanwhile.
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

    /// Makes reads from the position `from` on show what the disk has, rather than pages that it failed to take from an
    /// earlier process. Only while nobody reads.
    pub(crate) fn read_from_disk_again(&self, from: u64) -> io::Result<()> {
        self.close();
        let file = match self.file() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            file => file?,
        };
        if let Err(error) = fs::finish_writeback(&file) {
            tracing::warn!(file = %self.path().display(), %error, "the disk has failed to take a write of the last run");
        }
        fs::drop_cache(&file, from)
    }
}
