//! Noticing that a log's files were removed from outside while it is open.
//!
//! Writes and syncs through the descriptor of an unlinked file succeed, so the log would go on acknowledging records
//! that no file holds. Each sweep and each roll therefore checks the name of the active segment. An append does not.

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::sync::atomic::Ordering;

use super::Log;
use crate::errors::{ReadError, StorageError};
use crate::segment::Segment;

impl Log {
    /// Has the next sweep check all segments if a read has failed because a file is absent.
    pub(super) fn note_if_absent(&self, error: &ReadError) {
        if matches!(error, ReadError::Storage(error) if error.is_absence()) {
            self.misses_file.store(true, Ordering::Relaxed);
            self.note_use();
        }
    }

    /// Takes the log offline if the file of its active segment is gone, or another has taken its place. The same holds
    /// for the other segments once a read has missed one.
    pub(crate) fn fail_if_gone(&self) {
        let misses_file = self.misses_file.swap(false, Ordering::Relaxed);
        let check = || {
            self.check_open()?;
            if misses_file {
                let segments = self.segments.load_full();
                (segments.as_slice().iter()).try_for_each(|segment| check_named(segment))
            } else {
                check_named(&*self.active_segment()?)
            }
        };
        if check().is_ok() {
            return;
        }
        // A truncation, a move or a deletion takes the file away too, and holds this lock meanwhile.
        let _rewriting = self.rewriting.lock();
        match check() {
            Ok(()) | Err(StorageError::Closed(_) | StorageError::Offline { .. }) => {}
            Err(error) if error.is_absence() => self.set_failed(error),
            Err(error) => {
                tracing::warn!(%error, "cannot check that the log's files are still there")
            }
        }
    }

    /// Fails, and takes the log offline, if the file of `active` is gone. A new segment would hide that.
    pub(super) fn check_before_roll(&self, active: &Segment) -> Result<(), StorageError> {
        check_named(active).inspect_err(|error| {
            // The log retires a segment before it takes the file away itself.
            if error.is_absence() && !active.is_retired() {
                self.set_failed(error.clone());
            }
        })
    }
}

/// Fails unless the segment's path leads to a file, and to the one that is open, if any.
fn check_named(segment: &Segment) -> Result<(), StorageError> {
    let path = segment.path();
    let check = || {
        let named = path.metadata()?;
        let open = segment
            .descriptor()
            .map(|file| file.metadata())
            .transpose()?;
        if open.is_some_and(|open| (open.dev(), open.ino()) != (named.dev(), named.ino())) {
            return Err(io::Error::new(
                io::ErrorKind::NotFound,
                "another file has taken its place",
            ));
        }
        Ok(())
    };
    check().map_err(|error| StorageError::io("find the segment", &path, error))
}
