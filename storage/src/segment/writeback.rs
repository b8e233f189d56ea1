//! Learning whether the disk has taken what was written to a segment's files. Until then
//! [their descriptors stay open](crate::mapped_file).

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use highwater_host::fs;

use super::{Segment, without_space};
use crate::errors::StorageError;
use crate::mapped_file::MappedFile;

impl Segment {
    /// Calls `ask` on each of the segment's four files, and returns the first error. A full disk is no error for a
    /// sparse index.
    fn ask_files(&self, ask: fn(&MappedFile) -> io::Result<()>) -> Result<(), StorageError> {
        let [log, offsets, times, txns] = self.mapped_files();
        let answers = [
            (log, ask(log)),
            (offsets, without_space(ask(offsets))),
            (times, without_space(ask(times))),
            (txns, ask(txns)),
        ];
        answers.into_iter().try_for_each(|(file, answer)| {
            answer.map_err(|error| StorageError::io("write back", file.path(), error))
        })
    }

    /// Waits until the disk has taken all writes to the segment's files, and fails if it has lost one.
    pub(crate) fn finish_writeback(&self) -> Result<(), StorageError> {
        self.ask_files(MappedFile::finish_writeback)
    }

    /// Fails if the writeback of one of the segment's files has failed by now. Does not wait for writes under way.
    pub(crate) fn check_writeback(&self) -> Result<(), StorageError> {
        self.ask_files(MappedFile::check_writeback)
    }

    /// Closes all maps and descriptors, and waits for the writeback of the files that were written to.
    pub(crate) fn finish_and_close(&self) -> Result<(), StorageError> {
        self.close();
        self.finish_writeback()
    }

    /// The descriptors that stay open because their writes may not have reached the disk, with the paths of their
    /// files.
    pub(crate) fn unsynced_files(&self) -> impl Iterator<Item = (PathBuf, Arc<File>)> {
        let files = self.mapped_files().into_iter();
        files.filter_map(|file| file.unsynced_file().map(|open| (file.path(), open)))
    }

    /// The descriptor through which the next append would write, if one is open.
    pub(crate) fn descriptor(&self) -> Option<Arc<File>> {
        self.log.cached_file().or_else(|| self.log.unsynced_file())
    }

    /// Takes over `file`, a descriptor with unsynced writes, if the file name in `path` is one of this segment's. The
    /// segment then reports a failure of those writes.
    pub(crate) fn adopt(&self, path: &Path, file: &Arc<File>) {
        for own in self.mapped_files() {
            if own.path().file_name() == path.file_name()
                && let Err(error) = own.note_written(Arc::clone(file))
            {
                // The file keeps the error, and the next sweep or flush takes the log offline.
                tracing::error!(
                    file = %own.path().display(), %error,
                    "writing a segment's data back to the disk failed"
                );
            }
        }
    }

    /// Whether nobody has used the segment since the last periodic flush, so that the next one may close its files.
    pub(crate) fn is_idle(&self) -> bool {
        !self.was_used.load(Ordering::Relaxed)
    }

    /// Whether the periodic flush has nothing to close or repair here: no file is open, and no index waits for a
    /// rebuild.
    pub(crate) fn needs_no_sweep(&self) -> bool {
        self.is_idle()
            && !self.has_open_files()
            && !self.needs_repair.load(Ordering::Relaxed)
            && !self.txn_index.is_damaged()
            && self.unsynced_files().next().is_none()
    }

    /// Starts the writeback of all that was written, so that [`Self::finish_writeback`] has little to wait for.
    pub(crate) fn start_all_writeback(&self) {
        for (path, file) in self.unsynced_files() {
            if let Err(error) = fs::start_writeback(&file, 0..u32::MAX.into()) {
                tracing::debug!(file = %path.display(), %error, "cannot start writeback");
            }
        }
    }

    /// Drops the indexes, and the batches from `offset` on, from the page cache, so that later reads show what the disk
    /// has. Only for a segment without readers.
    pub(crate) fn read_from_disk_again(&self, offset: i64) -> Result<(), StorageError> {
        if self.size() == 0 {
            return Ok(());
        }
        let position = self.indexed_position(offset, self.size());
        let starts = [position.into(), 0, 0, 0];
        for (file, from) in self.mapped_files().into_iter().zip(starts) {
            file.read_from_disk_again(from)
                .map_err(|error| StorageError::io("read", file.path(), error))?;
        }
        Ok(())
    }
}
