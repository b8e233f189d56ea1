//! One segment of a log: a `.log` file of batches, with its offset, time and transaction index.
//!
//! An *offset* numbers a record in the partition; a *position* is a byte in the `.log` file.
//!
//! # Invariants
//!
//! - No batch has an offset below the segment's base offset, which is in the names of its files.
//! - Readers look only at the first [`Segment::size`] bytes, which are *published*. An append writes behind them and
//!   raises the size afterwards. The size is at most `i32::MAX`.
//! - The size of a `Segment` that readers can reach never shrinks. Truncation and compaction *retire* it, and put a new
//!   `Segment` in its place.
//! - Sparse index entries are hints. A lookup checks the batch that an entry points at, and scans from the segment's
//!   start if it is wrong.
//!
//! # Example
//!
//! ```text
//! 00000000000000000100.log     position   0         3000      6000      9000
//!                              offsets    100-109   110-119   120-129   130-139
//! 00000000000000000100.index                                  129 at 6000
//! ```
//!
//! To find offset 135, the index gives position 6,000, and a walk over the batch headers from there ends at 9,000. For
//! offset 115 the index has no entry, so the walk begins at position 0.

pub(crate) mod check;
pub(crate) mod device;
mod file_names;
mod index_builder;
pub(crate) mod list;
mod max_timestamp;
mod read_ahead;
mod recently_checked;
mod reopen;
pub(crate) mod scan;
mod shorten;
mod space;
mod writeback;

use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::UNIX_EPOCH;

use bytes::Bytes;
pub(crate) use file_names::{
    CLEANED_SUFFIX, DELETED_SUFFIX, INDEX_SUFFIX, LOG_FIRST, LOG_LAST, LOG_SUFFIX, SWAP_SUFFIX,
    TIME_INDEX_SUFFIX, TXN_INDEX_SUFFIX, base_offset_of, file_name,
};
use highwater_host::read_errors::unreadable;
use highwater_host::{fs, salvage};
pub(crate) use index_builder::IndexBuilder;
use parking_lot::Mutex;

use crate::errors::{StorageError, if_found, is_out_of_space, is_transient};
use crate::index::{OffsetIndex, TimeEntry, TimeIndex, TransactionIndex};
use crate::log_config::LogConfig;
use crate::mapped_file::{FileMap, MappedFile, SyncError, unless_full};

/// One segment. Appends go through the log's writer lock; reads need no lock.
#[derive(Debug)]
pub(crate) struct Segment {
    base_offset: i64,
    log: MappedFile,
    /// The published bytes, at which readers may look.
    size: AtomicU32,
    /// The size when the segment was opened: the bytes from here on were appended by this process.
    appended_from: u32,
    map_capacity: u64,
    /// The position up to which disk space may be reserved. Changed under the log's rewriting lock.
    reserved_until: AtomicU32,
    /// The position up to which writeback was started.
    written_back_until: AtomicU32,
    /// Whether a job is loading what a consumer will ask for next.
    is_reading_ahead: AtomicBool,
    pub(crate) recently_checked: recently_checked::RecentlyChecked,
    /// Whether space is being reserved. The file system holds the file's lock meanwhile, and may be waiting for the disk.
    is_reserving: AtomicBool,
    /// The [reads from the device](device) that are under way, which hold that lock too.
    direct_reads: AtomicU32,
    cache_id: OnceLock<Option<Box<str>>>,
    pub(crate) offset_index: OffsetIndex,
    pub(crate) time_index: TimeIndex,
    pub(crate) txn_index: TransactionIndex,
    /// The largest timestamp, once known. Kept up to date by appends.
    max_timestamp: Mutex<Option<TimeEntry>>,
    /// Set by every use; the sweep over idle files clears it.
    was_used: AtomicBool,
    /// A look-up found that an index does not fit the log.
    needs_repair: AtomicBool,
    /// A walk from the start has met bytes that are no batch, so `max_timestamp` may lack the batches behind them.
    has_damage: AtomicBool,
}

impl Segment {
    /// A segment of `size` bytes whose file names end in `suffix`. Touches no file.
    fn new(dir: &Arc<Path>, base_offset: i64, suffix: &str, size: u32, config: &LogConfig) -> Self {
        let name = |kind: &str| format!("{}{suffix}", file_name(base_offset, kind));
        let index_bytes = config.segment_index_bytes;
        let dir = || Arc::clone(dir);
        Self {
            base_offset,
            log: MappedFile::new(dir(), name(LOG_SUFFIX)),
            size: AtomicU32::new(size),
            appended_from: size,
            map_capacity: u64::from(config.segment_bytes),
            reserved_until: AtomicU32::new(0),
            written_back_until: AtomicU32::new(0),
            is_reading_ahead: AtomicBool::new(false),
            recently_checked: Default::default(),
            is_reserving: AtomicBool::new(false),
            direct_reads: AtomicU32::new(0),
            cache_id: OnceLock::new(),
            offset_index: OffsetIndex::new(dir(), name(INDEX_SUFFIX), base_offset, index_bytes),
            time_index: TimeIndex::new(dir(), name(TIME_INDEX_SUFFIX), base_offset, index_bytes),
            txn_index: TransactionIndex::new(dir(), name(TXN_INDEX_SUFFIX), base_offset),
            max_timestamp: Mutex::new(None),
            was_used: AtomicBool::new(false),
            needs_repair: AtomicBool::new(false),
            has_damage: AtomicBool::new(false),
        }
    }

    /// Creates the empty files of a new segment in `dir`, with names that end in `suffix`, replacing any with the same
    /// names. With `preallocate` it reserves `segment.bytes` of disk space.
    pub(crate) fn create_with_suffix(
        dir: &Arc<Path>,
        base_offset: i64,
        suffix: &str,
        config: &LogConfig,
    ) -> Result<Self, StorageError> {
        let segment = Self::new(dir, base_offset, suffix, 0, config);
        let create = || -> io::Result<()> {
            segment.log.create()?;
            segment.offset_index.create()?;
            segment.time_index.create()?;
            segment.txn_index.create()
        };
        let failed = |action, error| {
            // The file must go, since the previous segment may grow past this base offset. If it stays, the next start
            // removes it.
            segment.log.close();
            let _ = fs::remove_file(segment.path());
            StorageError::io(action, segment.path(), error)
        };
        create().map_err(|error| failed("create", error))?;
        if config.preallocate {
            let reserved = segment.log.reserve(u64::from(config.segment_bytes));
            reserved.map_err(|error| failed("reserve space for", error))?;
            segment
                .reserved_until
                .store(config.segment_bytes, Ordering::Relaxed);
        }
        Ok(segment)
    }

    /// As [`Self::create_with_suffix`], but ignores `preallocate`: for a segment that is not created by a roll.
    pub(crate) fn create_unreserved(
        dir: &Arc<Path>,
        base_offset: i64,
        suffix: &str,
        config: &LogConfig,
    ) -> Result<Self, StorageError> {
        let config = LogConfig {
            preallocate: false,
            ..config.clone()
        };
        Self::create_with_suffix(dir, base_offset, suffix, &config)
    }

    /// Opens a segment whose files exist. Reads only the length of its `.log` file, and verifies nothing.
    pub(crate) fn open(
        dir: &Arc<Path>,
        base_offset: i64,
        config: &LogConfig,
    ) -> Result<Self, StorageError> {
        let segment = Self::new(dir, base_offset, "", 0, config);
        let len = segment
            .log
            .file_len()
            .map_err(|error| StorageError::io("open", segment.path(), error))?;
        let size = u32::try_from(len)
            .ok()
            .filter(|size| i32::try_from(*size).is_ok())
            .ok_or_else(|| {
                StorageError::corrupt(
                    segment.path(),
                    format!("a size of {len} bytes is too large for a segment"),
                )
            })?;
        Ok(Self {
            size: AtomicU32::new(size),
            appended_from: size,
            ..segment
        })
    }

    pub(crate) fn base_offset(&self) -> i64 {
        self.base_offset
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.log.path()
    }

    /// The bytes of the `.log` file that readers may see (the published ones), which is also the position of the next
    /// append.
    pub(crate) fn size(&self) -> u32 {
        self.size.load(Ordering::Acquire)
    }

    /// Makes the bytes up to `size` visible to readers. The log end offset must have been raised first.
    pub(crate) fn publish_size(&self, size: u32) {
        debug_assert!(size >= self.size(), "published bytes are taken back");
        self.size.store(size, Ordering::Release);
    }

    /// Writes `parts` at the end of the segment's batches. Readers do not see them until `publish_size` is called.
    pub(crate) fn write_at_end(&self, parts: &mut [IoSlice<'_>]) -> Result<(), StorageError> {
        self.note_use();
        // A write behind the end of a shortened file would fill the gap with zeros.
        self.check_readable()?;
        let mut write = || self.log.write_at(u64::from(self.size()), parts);
        let is_locked = self.is_reserving.load(Ordering::Relaxed)
            || self.direct_reads.load(Ordering::Relaxed) > 0;
        let written = if is_locked {
            highwater_host::aside::run(write)
        } else {
            write()
        };
        written.map_err(|error| StorageError::io("append to", self.path(), error))
    }

    /// Whether the last block cannot be read, which is tried before the first append and after any bad block. An append
    /// would have to overwrite the records there, although the error may pass.
    pub(crate) fn ends_in_bad_block(&self) -> bool {
        let size = self.size();
        let fails =
            || (self.log.file()).is_ok_and(|it| salvage::fails_to_read(&it, (size - 1).into()));
        size > 0
            && (size == self.appended_from || self.log.has_bad_blocks())
            && highwater_host::aside::run(fails)
    }

    /// Writes `batches` over the bytes at `position`: damaged ones, which no reader was given, or the same ones.
    pub(crate) fn overwrite(&self, position: u32, batches: &[u8]) -> Result<(), StorageError> {
        self.note_use();
        let written = (self.log).write_at(position.into(), &mut [IoSlice::new(batches)]);
        // Indexes that were built around the damage lack its timestamps.
        if self.has_damage() {
            self.rebuild_indexes_later();
        }
        written.map_err(|error| StorageError::io("repair", self.path(), error))
    }

    /// Cuts the `.log` file back to the size that readers see, to remove what a failed append may have left behind it.
    pub(crate) fn truncate_unpublished(&self) -> Result<(), StorageError> {
        self.check_readable()?;
        self.log
            .set_len(u64::from(self.size()))
            .map_err(|error| StorageError::io("cut", self.path(), error))
    }

    /// Truncates the `.log` file to `size`. Only for a segment without readers, as during recovery. Without `sync`, the
    /// caller must know that a flush of the segment is still to come.
    pub(crate) fn truncate_to(&mut self, size: u32, sync: bool) -> Result<(), StorageError> {
        debug_assert!(size <= self.size(), "a truncation extends a segment");
        self.check_readable()?;
        self.log.close();
        self.log
            .set_len(u64::from(size))
            .map_err(|error| StorageError::io("cut", self.path(), error))?;
        // Otherwise a power cut could bring the tail back when later segments follow it.
        if sync {
            self.log
                .sync()
                .map_err(|error| StorageError::io("flush", self.path(), error.into_source()))?;
        }
        *self.reserved_until.get_mut() = 0;
        self.size = AtomicU32::new(size);
        self.appended_from = self.appended_from.min(size);
        *self.max_timestamp.get_mut() = None;
        *self.has_damage.get_mut() = false;
        Ok(())
    }

    /// Marks the segment as used, so that the next sweep leaves its files open.
    fn note_use(&self) {
        // A load before the store, since all readers of the segment share this cache line.
        if !self.was_used.load(Ordering::Relaxed) {
            self.was_used.store(true, Ordering::Relaxed);
        }
    }

    /// A memory map of the `.log` file that covers its first `end` bytes. `end` must not exceed the segment's size.
    pub(crate) fn map(&self, end: u32) -> Result<Arc<FileMap>, StorageError> {
        self.note_use();
        // Only a growing segment is mapped at its full capacity, since addresses far apart cost page tables of their
        // own.
        let capacity = match self.size() {
            size if size == self.appended_from => u64::from(size),
            _ => self.map_capacity,
        };
        self.log
            .map(u64::from(end), capacity)
            .map_err(|error| StorageError::io("map", self.path(), error))
    }

    /// The bytes from `position` to `end` as a slice of the map.
    pub(crate) fn slice(&self, position: u32, end: u32) -> Result<Bytes, StorageError> {
        let slice = self.map(end)?.slice(position as usize..end as usize);
        self.check_readable()?;
        Ok(slice)
    }

    /// A copy of `len` published bytes from `position` on. It is read without a map, which a follower has no other use
    /// for.
    pub(crate) fn copy(&self, position: u32, len: u32) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; len as usize];
        fs::read_exact_at(&*self.log.file()?, &mut bytes, position.into())?;
        Ok(bytes)
    }

    /// Fails if read errors have spread in the segment, or its file was shortened from outside; its maps show zeros then.
    /// Call it after reading from a map and before drawing conclusions from the bytes. A bad block shows as damage.
    pub(crate) fn check_readable(&self) -> Result<(), StorageError> {
        self.log
            .check_len(u64::from(self.size()))
            .map_err(|error| StorageError::io("open", self.path(), error))?;
        self.read_error().map_or(Ok(()), Err)
    }

    /// See [`MappedFile::has_bad_blocks`].
    pub(crate) fn has_bad_blocks(&self) -> bool {
        self.log.has_bad_blocks()
    }

    /// The error of one of the files that has failed as a whole, if any.
    pub(crate) fn read_error(&self) -> Option<StorageError> {
        let file = self
            .mapped_files()
            .into_iter()
            .find(|file| file.is_unreadable())?;
        Some(StorageError::io("read", file.path(), unreadable()))
    }

    /// The position that the offset index gives for `offset`, without checking the batch there. 0 if there is no entry
    /// below `end`.
    pub(crate) fn indexed_position(&self, offset: i64, end: u32) -> u32 {
        match self.offset_index.lookup(offset) {
            Ok(Some(entry)) if entry.position < end => entry.position,
            _ => 0,
        }
    }

    /// The modification time of the `.log` file, in ms since 1970.
    pub(crate) fn modified_ms(&self) -> Option<i64> {
        let modified = fs::modified(self.path()).ok()?;
        let since = modified.duration_since(UNIX_EPOCH).ok()?;
        i64::try_from(since.as_millis()).ok()
    }

    /// Whether a walk has met damage, behind which there may be batches whose timestamps are not known.
    pub(crate) fn has_damage(&self) -> bool {
        self.has_damage.load(Ordering::Relaxed)
    }

    pub(crate) fn set_has_damage(&self, has_damage: bool) {
        self.has_damage.store(has_damage, Ordering::Relaxed);
    }

    /// Records that an index does not match the batches, so that the next sweep rebuilds the sparse indexes.
    pub(crate) fn note_damage(&self, reason: &str) {
        if !self.needs_repair.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                segment = %self.path().display(), reason,
                "index does not fit its log, so the index will be rebuilt"
            );
        }
    }

    /// Has the next sweep rebuild the sparse indexes.
    pub(crate) fn rebuild_indexes_later(&self) {
        self.needs_repair.store(true, Ordering::Relaxed);
    }

    /// Records an index's read error as damage, unless the process merely lacks descriptors or memory.
    pub(crate) fn note_index_error(&self, error: &io::Error) {
        if !is_transient(error) {
            self.note_damage(&error.to_string());
        }
    }

    /// Whether the indexes need a rebuild. Clears the flag.
    pub(crate) fn take_needs_repair(&self) -> bool {
        self.needs_repair.swap(false, Ordering::Relaxed)
    }

    /// Forces the `.log` file to disk, without the indexes.
    pub(crate) fn sync_batches(&self) -> Result<(), SyncError> {
        self.log.sync()
    }

    /// Forces the `.log` file and the indexes to disk. A sparse index that finds no space is no error.
    pub(crate) fn sync(&self) -> Result<(), SyncError> {
        self.log.sync()?;
        unless_full(self.offset_index.sync())?;
        unless_full(self.time_index.sync())?;
        self.txn_index.sync()
    }

    /// Writes index entries that are still in memory.
    pub(crate) fn write_pending(&self) -> Result<(), StorageError> {
        without_space(self.offset_index.write_pending())
            .and_then(|()| without_space(self.time_index.write_pending()))
            .and_then(|()| self.txn_index.write_pending())
            .map_err(|error| StorageError::io("write the indexes of", self.path(), error))
    }

    /// The segment's four files: batches, offset index, time index and transaction index.
    pub(crate) fn mapped_files(&self) -> [&MappedFile; 4] {
        [
            &self.log,
            self.offset_index.file(),
            self.time_index.file(),
            self.txn_index.file(),
        ]
    }

    /// Whether there may be a descriptor or a map to close.
    pub(crate) fn has_open_files(&self) -> bool {
        self.mapped_files().into_iter().any(MappedFile::is_open)
    }

    /// Closes descriptors and maps unless they were used since the last call.
    pub(crate) fn close_if_idle(&self) {
        if !self.was_used.swap(false, Ordering::Relaxed) && self.has_open_files() {
            self.close();
        }
    }

    /// Runs `look`, then closes the segment's descriptors if the `.log` file had none open before. Retention, or one
    /// request, may visit more segments between two sweeps than the process has descriptors.
    pub(crate) fn use_briefly<T>(&self, look: impl FnOnce() -> T) -> T {
        let was_in_use = self.log.has_descriptor();
        let result = look();
        if !was_in_use {
            self.mapped_files()
                .into_iter()
                .for_each(MappedFile::close_descriptor);
        }
        result
    }

    /// For a log that is deleted or set aside: releases reserved disk space and closes the files for good, since their
    /// paths may soon belong to a new partition of the same name.
    pub(crate) fn abandon(&self) {
        self.release_space();
        self.close();
        self.mapped_files()
            .into_iter()
            .for_each(MappedFile::abandon);
    }

    /// Closes maps and descriptors, but for those that wait for [`Self::finish_writeback`] or a sync. Slices in flight
    /// stay good.
    pub(crate) fn close(&self) {
        self.log.close();
        for result in [self.offset_index.close(), self.time_index.close()] {
            if let Err(error) = result {
                tracing::warn!(segment = %self.path().display(), %error, "cannot write index entries");
            }
        }
        self.txn_index.close();
    }

    /// Detaches the segment from its paths, before its files are deleted or replaced. Readers that still hold it
    /// continue with what is mapped now, or get an error that [says so](StorageError::is_retired).
    pub(crate) fn retire(&self) {
        self.release_space();
        self.log.retire(|| Ok(self.size().into()));
        self.offset_index.retire();
        self.time_index.retire();
        self.txn_index.retire();
    }

    /// Whether the segment is [detached from its paths](Self::retire).
    pub(crate) fn is_retired(&self) -> bool {
        self.log.is_retired()
    }

    /// Gives the `.log` file the modification time of that of `other`, which it replaces, so that retention sees the
    /// same age.
    pub(crate) fn copy_modified_time(&self, other: &Self) -> io::Result<()> {
        let modified = fs::modified(other.path())?;
        let file = fs::open_with(self.path(), std::fs::File::options().write(true))?;
        fs::set_modified(&file, modified)
    }

    /// Renames the files of the segment at `base_offset` from the extra suffix `from` to the extra suffix `to`, such as
    /// from `.cleaned` to `.swap`, in the given `order`. Absent files are skipped.
    pub(crate) fn rename_files(
        dir: &Path,
        base_offset: i64,
        order: [&str; 4],
        from: &str,
        to: &str,
    ) -> Result<(), StorageError> {
        for kind in order {
            let name = file_name(base_offset, kind);
            let old = dir.join(format!("{name}{from}"));
            if_found(fs::rename(&old, dir.join(format!("{name}{to}"))))
                .map_err(|error| StorageError::io("rename", &old, error))?;
        }
        Ok(())
    }

    /// The paths of the segment's files that exist.
    fn files(&self) -> Vec<PathBuf> {
        self.mapped_files()
            .into_iter()
            .map(MappedFile::path)
            .filter(|path| path.exists())
            .collect()
    }

    /// Retires the segment, renames its files to `.deleted` and returns their new paths. The `.log` file goes first, so
    /// that a crash in between leaves only indexes, which the next start removes. A file that the disk is too full
    /// to rename is unlinked at once.
    pub(crate) fn rename_to_deleted(&self) -> Result<Vec<PathBuf>, StorageError> {
        self.retire();
        let mut renamed = Vec::new();
        for path in self.files() {
            let mut to = path.clone().into_os_string();
            to.push(DELETED_SUFFIX);
            match fs::rename(&path, &to) {
                Ok(()) => renamed.push(PathBuf::from(to)),
                Err(error) if is_out_of_space(&error) => {
                    fs::remove_file(&path)
                        .map_err(|error| StorageError::io("remove", &path, error))?;
                }
                Err(error) => return Err(StorageError::io("rename", &path, error)),
            }
        }
        Ok(renamed)
    }
}

/// Ignores a full disk in the `result` of writing a sparse index. The index may lack entries, and that must not keep
/// the log from being flushed.
fn without_space(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if is_out_of_space(&error) => Ok(()),
        other => other,
    }
}
