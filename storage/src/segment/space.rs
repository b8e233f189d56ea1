//! Reserving disk space for a segment, and starting the writeback of its bytes.
//!
//! An append that has to find a block waits whenever the file system is busy writing back the same file. So blocks are
//! reserved ahead of the appends, and writeback follows them closely instead of coming in bursts.

use std::io;
use std::sync::atomic::Ordering;

use highwater_host::fs;

use super::Segment;
use crate::errors::StorageError;

impl Segment {
    /// Reserves space on disk for `bytes` more behind the published end. A file system that cannot is no error.
    pub(crate) fn reserve_space(&self, bytes: u64) -> Result<(), StorageError> {
        self.log
            .reserve(u64::from(self.size()) + bytes)
            .map_err(|error| StorageError::io("reserve space for", self.path(), error))
    }

    /// The bytes of disk space that are preallocated behind the segment's end, which [`Self::release_space`] would
    /// free.
    pub(crate) fn reserved_bytes(&self) -> u32 {
        self.reserved_until
            .load(Ordering::Relaxed)
            .saturating_sub(self.size())
    }

    /// Preallocates disk space for the `.log` file up to position `end`, without changing its length. An append
    /// meanwhile has to wait for the file system, and moves off the network thread for that.
    pub(crate) fn reserve_until(&self, end: u32) -> io::Result<()> {
        let start = self.reserved_until.load(Ordering::Relaxed).max(self.size());
        if start >= end {
            return Ok(());
        }
        let file = self.log.file()?;
        self.is_reserving.store(true, Ordering::Relaxed);
        let result = fs::reserve_ahead(&file, start.into()..end.into());
        self.is_reserving.store(false, Ordering::Relaxed);
        // A failed call may still have reserved a part.
        if !matches!(&result, Err(error) if error.kind() == io::ErrorKind::Unsupported) {
            self.reserved_until.store(end, Ordering::Relaxed);
        }
        result
    }

    /// Looks for disk space that a crashed process has left reserved behind the file's end, so that it can be released.
    pub(crate) fn find_reserved_space(&self) {
        match fs::reserved_bytes(&self.path()) {
            Ok(bytes) => {
                let end = u32::try_from(u64::from(self.size()) + bytes).unwrap_or(u32::MAX);
                self.reserved_until.store(end, Ordering::Relaxed);
            }
            Err(error) => {
                tracing::warn!(
                    segment = %self.path().display(), %error,
                    "cannot check a segment for preallocated disk space"
                )
            }
        }
    }

    /// Releases the reserved space behind the end. It truncates the file, so it must not run during an append.
    pub(crate) fn release_space(&self) {
        if self.reserved_bytes() == 0 || self.log.is_retired() {
            return;
        }
        self.use_briefly(|| {
            // The modification time is restored, since retention uses it where records have no usable timestamp.
            let modified = fs::modified(self.path());
            if let Err(error) = self.truncate_unpublished() {
                tracing::warn!(%error, "cannot release a segment's preallocated disk space");
                return;
            }
            self.reserved_until.store(0, Ordering::Relaxed);
            if let Err(error) = modified.and_then(|time| fs::set_modified(&*self.log.file()?, time))
            {
                tracing::debug!(
                    segment = %self.path().display(), %error,
                    "cannot preserve the modification time of a segment"
                );
            }
        });
    }

    /// The bytes that this process has appended and whose writeback has not been started.
    pub(crate) fn bytes_before_writeback(&self) -> u32 {
        let started = self.written_back_until.load(Ordering::Relaxed);
        self.size().saturating_sub(started.max(self.appended_from))
    }

    /// Starts the writeback of each completed piece of `piece_bytes` that has not had one; 0 turns that off. Waits
    /// while the disk's queue is full. The piece being filled is left out, since an append may have to wait for a page
    /// under writeback.
    pub(crate) fn start_writeback(&self, piece_bytes: u32) {
        let end = self.size().checked_div(piece_bytes).unwrap_or(0) * piece_bytes;
        let start = self.written_back_until.fetch_max(end, Ordering::Relaxed);
        let write = || fs::start_writeback(&*self.log.file()?, start.into()..end.into());
        if start < end
            && let Err(error) = write()
        {
            // The system writes it later, and a flush reports what it cannot write.
            tracing::debug!(segment = %self.path().display(), %error, "cannot start writeback");
        }
    }

    /// An id of the `.log` file that changes with a reboot, a new mount or a copy; see [`fs::cache_id`].
    pub(crate) fn cache_id(&self) -> Option<&str> {
        let file = self.log.file().ok()?;
        self.cache_id
            .get_or_init(|| fs::cache_id(&file).map(Box::from))
            .as_deref()
    }
}
