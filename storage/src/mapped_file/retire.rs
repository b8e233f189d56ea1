//! Retiring a file: it is deleted, or its path is given to another file, while readers may still hold it.
//!
//! Slices that were handed out stay good by themselves. For readers that come later the file is mapped beforehand, but
//! only so many files are: one deletion or move may retire more than a process can map. Readers of the others get
//! [`Retired`], and begin again with the log's new segments.
#![deny(unsafe_code)]

use std::io;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use super::open_files::Counted;
use super::{FileMap, MappedFile};
use crate::errors::Retired;

const MAX_KEPT_MAPS: usize = 768;
static KEPT_MAPS: AtomicUsize = AtomicUsize::new(0);

/// Whether a file is retired, and the map that is kept for its last readers.
#[derive(Debug, Default)]
pub(super) struct Retirement {
    is_retired: AtomicBool,
    /// The whole log has gone, so there is no successor.
    is_abandoned: AtomicBool,
    kept_map: OnceLock<Counted<FileMap>>,
}

impl Retirement {
    /// Fails if the path must no longer be opened: with [`Retired`] if the file was deleted or replaced, so that the
    /// reader retries with the log's new segments, or with `NotFound` if the whole log is gone.
    pub(super) fn check_path(&self) -> io::Result<()> {
        if !self.is_retired.load(Ordering::SeqCst) {
            Ok(())
        } else if self.is_abandoned.load(Ordering::SeqCst) {
            Err(io::ErrorKind::NotFound.into())
        } else {
            Err(io::Error::new(io::ErrorKind::Interrupted, Retired))
        }
    }

    /// Whether the file was deleted or replaced while its log lives on, as after compaction or a truncation. `false` if
    /// it is still in use, or the whole log was deleted.
    pub(super) fn has_successor(&self) -> bool {
        self.is_retired.load(Ordering::SeqCst) && !self.is_abandoned.load(Ordering::SeqCst)
    }

    /// The memory map that was made for late readers just before the file was deleted or replaced. `None` if the file
    /// is still in use, or no such map could be made.
    pub(super) fn kept_map(&self) -> Option<Arc<FileMap>> {
        self.kept_map.get().map(|map| Arc::clone(&map.0))
    }
}

impl MappedFile {
    /// Whether the file is marked as deleted or replaced, so that its path, which may name another file by now, must
    /// not be opened any more.
    pub(crate) fn is_retired(&self) -> bool {
        self.retirement.is_retired.load(Ordering::SeqCst)
    }

    /// Stops the file's path from being opened again, before the file is deleted or replaced. Unless the process has
    /// too many such maps, it first maps the readable bytes, whose length `end` gives, for readers that come late.
    pub(crate) fn retire(&self, end: impl FnOnce() -> io::Result<u64>) {
        let was_open = self.has_descriptor();
        if KEPT_MAPS.load(Ordering::Relaxed) < MAX_KEPT_MAPS {
            match end().and_then(|end| self.map(end, end)) {
                Ok(map) => _ = self.retirement.kept_map.set(Counted::new(map, &KEPT_MAPS)),
                Err(error) => {
                    tracing::debug!(
                        file = %self.path().display(), %error,
                        "cannot memory-map a deleted or replaced file for its remaining readers"
                    );
                }
            }
        }
        if !was_open {
            self.close();
        }
        self.retirement.is_retired.store(true, Ordering::SeqCst);
    }

    /// Closes the file and stops its path from being opened again. Unlike [`Self::retire`] it keeps no map for late
    /// readers: those that have none yet get [`Retired`], and retry with the log's new segments.
    pub(crate) fn retire_unmapped(&self) {
        self.retirement.is_retired.store(true, Ordering::SeqCst);
        self.close();
    }

    /// For a log that is deleted or set aside: makes sure that the path is never opened again, and no longer checks
    /// whether unsynced writes reach the disk.
    pub(crate) fn abandon(&self) {
        self.retirement.is_abandoned.store(true, Ordering::SeqCst);
        self.retirement.is_retired.store(true, Ordering::SeqCst);
        self.forget_writes();
    }
}
