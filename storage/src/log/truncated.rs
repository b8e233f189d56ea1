//! The batches that a follower has cut off, kept as `<first offset>.log.<time in ms>.truncated` in the partition's
//! directory.
//!
//! A follower cannot tell whether they were committed: it is not told how its leader was elected, and after a crash its
//! high watermark lags. So it keeps all that it cuts. The broker never reads these files, and removes them when they
//! are too old or too many.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io::{ErrorKind, Seek as _, SeekFrom};
use std::ops::Deref;
use std::path::PathBuf;

use highwater_host::{fs, salvage};

use super::Log;
use super::listing::remove;
use super::truncated_file::TruncatedFile;
use crate::errors::StorageError;
use crate::file_mode::options_in;
use crate::log_dir::LogDir;
use crate::segment::Segment;

const MAX_AGE_MS: i64 = 7 * 24 * 3600 * 1000;
/// The `.truncated` files of a log directory take at most one part in this many of its disk, and no more than is free
/// there.
const DISK_DIVISOR: u64 = 10;
const MAX_FILES_PER_LOG: usize = 1000;

impl Log {
    /// Copies the batches of `segment` from `position` on into a `.truncated` file named after `offset`, below which
    /// none of them lies. On a full disk the truncation goes on without the copy. The caller holds the rewriting lock.
    pub(super) fn keep_tail(
        &self,
        segment: &Segment,
        position: u32,
        offset: i64,
        now_ms: i64,
    ) -> Result<(), StorageError> {
        let (file, path) = self.unused_truncated_file(offset, segment.size() - position, now_ms);
        let dir = &self.location().dir;
        let (total_bytes, usable_bytes) = self.location().log_dir.space();
        let copied = fs::open_with(&path, options_in(dir).create_new(true)).and_then(|to| {
            // Trying it would fill the disk under the other logs.
            if total_bytes > 0 && usable_bytes < file.bytes {
                return Err(ErrorKind::StorageFull.into());
            }
            let mut from = fs::open(segment.path())?;
            from.seek(SeekFrom::Start(position.into()))?;
            salvage::copy(&from, &to, file.bytes)?;
            fs::sync_data(&to)
        });
        let Err(error) = copied else {
            self.on_kept(file);
            return self.sync_dir();
        };
        remove(&path)?;
        self.go_on_if_full(
            offset,
            StorageError::io("keep truncated records in", &path, error),
        )
    }

    /// Handles the `error` of keeping the truncated batches from `offset` on. A full disk does not stop the truncation.
    fn go_on_if_full(&self, offset: i64, error: StorageError) -> Result<(), StorageError> {
        if !error.is_storage_full() {
            return Err(error);
        }
        tracing::error!(
            topic_partition = %self.topic_partition, offset, %error,
            "the disk is full, so the log is truncated without keeping a copy of the removed records"
        );
        Ok(())
    }

    /// Keeps a whole segment that leaves the log by renaming its `.log` file to a `.truncated` one, unless the
    /// disk is too full even for that. The caller holds the rewriting lock.
    pub(super) fn keep_segment(&self, segment: &Segment, now_ms: i64) -> Result<(), StorageError> {
        if segment.size() == 0 {
            return Ok(());
        }
        let (file, path) =
            self.unused_truncated_file(segment.base_offset(), segment.size(), now_ms);
        segment.use_briefly(|| self.sync(segment))?;
        segment.retire();
        if let Err(error) = fs::rename(segment.path(), &path) {
            let error = StorageError::io("rename", segment.path(), error);
            return self.go_on_if_full(segment.base_offset(), error);
        }
        self.on_kept(file);
        Ok(())
    }

    /// Chooses the name of a new `.truncated` file. If the name with `now_ms` is taken, it counts the time up.
    pub(super) fn unused_truncated_file(
        &self,
        offset: i64,
        bytes: u32,
        now_ms: i64,
    ) -> (TruncatedFile, PathBuf) {
        let mut file = TruncatedFile {
            offset,
            time_ms: now_ms,
            bytes: bytes.into(),
        };
        loop {
            let path = self.location().dir.join(file.name());
            if !path.exists() {
                return (file, path);
            }
            file.time_ms += 1;
        }
    }

    /// Whether the log's directory has `.truncated` files.
    pub(crate) fn has_truncated_files(&self) -> bool {
        !self.truncated.lock().is_empty()
    }

    /// Logs that a `.truncated` file was written, and adds it to the log's list.
    pub(super) fn on_kept(&self, file: TruncatedFile) {
        tracing::warn!(
            topic_partition = %self.topic_partition, first_offset = file.offset, bytes = file.bytes,
            kept_in = %self.location().dir.join(file.name()).display(),
            "records that are cut off are set aside: a copy of the truncated records is kept in a file"
        );
        self.truncated.lock().push(file);
        self.note_use();
    }

    /// Deletes a `.truncated` file, unless the rewriting lock is taken or the log is closed.
    fn remove_truncated_file(&self, file: TruncatedFile) {
        // A move may be copying the file. The next sweep tries again.
        let Some(_rewriting) = self.rewriting.try_lock() else {
            return;
        };
        let path = self.location().dir.join(file.name());
        match self.check_open().and_then(|()| remove(&path)) {
            Ok(()) => {
                tracing::info!(file = %path.display(), "removed the saved copy of truncated records");
                self.truncated.lock().retain(|other| *other != file);
            }
            Err(error) => {
                tracing::debug!(%error, "cannot remove the saved copy of truncated records")
            }
        }
    }
}

/// Deletes the `.truncated` files in `log_dir` that are too old, too many or too large together. `logs` are all logs of
/// that directory that have such files.
pub(crate) fn limit_truncated_files(
    log_dir: &LogDir,
    logs: &[impl Deref<Target = Log>],
    now_ms: i64,
) {
    let mut files = Vec::new();
    for (index, log) in logs.iter().enumerate() {
        files.extend(log.truncated.lock().iter().map(|file| (index, *file)));
    }
    if files.is_empty() {
        return;
    }
    files.sort_by_key(|(index, _)| logs[*index].topic_partition());
    for (index, file) in excess(files, log_dir.space(), now_ms) {
        logs[index].remove_truncated_file(file);
    }
}

/// Selects the `files` to delete, given the total and usable bytes of their disk. Each file comes with the index of its
/// log. The latest truncations stay, and of each the lowest offsets, which are the most likely to have been committed.
fn excess(
    mut files: Vec<(usize, TruncatedFile)>,
    (total_bytes, usable_bytes): (u64, u64),
    now_ms: i64,
) -> Vec<(usize, TruncatedFile)> {
    let taken: u64 = files.iter().map(|(_, file)| file.bytes).sum();
    let mut room = match total_bytes {
        // The file system does not say.
        0 => u64::MAX,
        _ => (total_bytes / DISK_DIVISOR).min(usable_bytes.midpoint(taken)),
    };
    let mut counts = BTreeMap::<usize, usize>::new();
    files.sort_by_key(|(_, file)| (Reverse(file.time_ms), file.offset));
    files.retain(|(log, file)| {
        let count = counts.entry(*log).or_default();
        let stays = now_ms.saturating_sub(file.time_ms) <= MAX_AGE_MS
            && file.bytes <= room
            && *count < MAX_FILES_PER_LOG;
        if stays {
            room -= file.bytes;
            *count += 1;
        }
        !stays
    });
    files
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(offset: i64, time_ms: i64) -> (usize, TruncatedFile) {
        let file = TruncatedFile {
            offset,
            time_ms,
            bytes: 10,
        };
        (0, file)
    }

    #[test]
    fn the_oldest_and_then_the_highest_offsets_go_first() {
        let gone = |space, now_ms| {
            let gone = excess(vec![file(1, 5), file(3, 9), file(2, 9)], space, now_ms);
            Vec::from_iter(gone.iter().map(|(_, file)| file.offset))
        };
        assert_eq!(gone((300, 30), 5 + MAX_AGE_MS), [0; 0]);
        assert_eq!(gone((300, 30), 6 + MAX_AGE_MS), [1]);
        assert_eq!(gone((299, 30), 9), [1]);
        assert_eq!(gone((300, 0), 9), [3, 1]);
        assert_eq!(gone((0, 0), 9), [0; 0]);
        let many = (0..=MAX_FILES_PER_LOG as i64).map(|time_ms| file(0, time_ms));
        assert_eq!(excess(many.collect(), (0, 0), 0), [file(0, 0)]);
    }
}
