//! The copy of a log that grows in another log directory until the log [moves](super::relocate) there.
//!
//! The published bytes of a segment never change, and truncation and compaction create new segments. So a copy is
//! valid for as long as its very segment is in the log, and only has to be extended. Retention or compaction may remove
//! any file of the log meanwhile.
//!
//! This is Kafka's future replica, but it is copied as bytes and not as records. For example, the log has the segments
//! 0 and 100, and the copy has all of the first and 1 MiB of the second. If compaction now replaces segment 0, the next
//! step deletes that file of the copy and copies the new segment 0, and later steps continue segment 100 at 1 MiB.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use highwater_host::{fs, salvage};

use super::listing::{
    GAPS, OUTDATED_LOG, REMOVALS, RESTORED, UNDECIDED, WHOLE_FROM, is_temporary, remove,
};
use super::recovery_mark::RECOVERY_MARK;
use crate::checkpoint::LEADER_EPOCH_CHECKPOINT;
use crate::errors::{StorageError, if_found};
use crate::mapped_file::prefault;
use crate::record_batch::BatchHeader;
use crate::segment::list::SegmentList;
use crate::segment::{
    INDEX_SUFFIX, LOG_SUFFIX, Segment, TIME_INDEX_SUFFIX, TXN_INDEX_SUFFIX, base_offset_of,
    file_name,
};

/// What a `-future` directory holds so far.
#[derive(Debug)]
pub(crate) struct FutureLog {
    dir: PathBuf,
    segments: BTreeMap<i64, SegmentCopy>,
    /// Indexes, snapshots and the like, with their lengths when they were copied; `None` if outdated.
    other_files: BTreeMap<String, Option<u64>>,
    /// How often the log had been truncated at the last [`Self::sync`].
    truncations: u64,
    starts_writeback: bool,
    /// The files that were written and not written back, which must stay open so that no error is forgotten. Of the
    /// segments there is at most one.
    unsynced: BTreeMap<PathBuf, Arc<File>>,
}

#[derive(Debug)]
struct SegmentCopy {
    of: Weak<Segment>,
    size: u32,
    is_synced: bool,
    /// Position and offset after the last batch that is copied whole.
    next_batch: (u32, i64),
}

impl FutureLog {
    /// An empty copy of a log that is to move to another log directory (Kafka's future replica). `dir` must exist and
    /// be empty. With `starts_writeback`, each full step of copying starts the writeback of its bytes.
    pub(crate) fn new(dir: PathBuf, starts_writeback: bool) -> Self {
        Self {
            dir,
            segments: BTreeMap::new(),
            other_files: BTreeMap::new(),
            truncations: 0,
            starts_writeback,
            unsynced: BTreeMap::new(),
        }
    }

    /// The `-future` directory into which the log is being copied.
    pub(super) fn dir(&self) -> &Path {
        &self.dir
    }

    /// How often the source log had been truncated when this copy was last synced. A different count now means that the
    /// copied indexes and snapshots may be out of date.
    pub(super) fn truncations(&self) -> u64 {
        self.truncations
    }

    /// The bytes of `.log` files that have been copied so far.
    pub(crate) fn size_in_bytes(&self) -> u64 {
        self.segments
            .values()
            .map(|copy| u64::from(copy.size))
            .sum()
    }

    /// The offset after the last batch that is copied whole; `None` before the first segment is begun.
    pub(crate) fn end_offset(&self) -> Option<i64> {
        Some(self.segments.last_key_value()?.1.next_batch.1)
    }

    /// How many bytes of `segments` are not copied yet.
    pub(super) fn missing_bytes(&self, segments: &SegmentList) -> u64 {
        let valid = self.segments.values().filter(|copy| copy.is_in(segments));
        segments.size_in_bytes() - valid.map(|copy| u64::from(copy.size)).sum::<u64>()
    }

    /// Deletes the copies of segments that are no longer among `segments`, then copies up to `max_bytes` of what is
    /// missing. Returns the number of bytes copied.
    pub(super) fn extend(
        &mut self,
        segments: &SegmentList,
        max_bytes: u64,
    ) -> Result<u64, StorageError> {
        let outdated = self
            .segments
            .iter()
            .filter(|(_, copy)| !copy.is_in(segments));
        for base_offset in Vec::from_iter(outdated.map(|(base_offset, _)| *base_offset)) {
            let path = segment_path(&self.dir, base_offset);
            remove(&path)?;
            self.unsynced.remove(&path);
            self.segments.remove(&base_offset);
        }
        let mut copied = 0;
        for segment in segments.as_slice() {
            if copied == max_bytes {
                break;
            }
            let base_offset = segment.base_offset();
            if !self.segments.contains_key(&base_offset) {
                self.begin(segment)?;
            }
            if let Some(copy) = self.segments.get_mut(&base_offset)
                && copy.size < segment.size()
            {
                let bytes = u64::from(segment.size() - copy.size).min(max_bytes - copied);
                let path = segment_path(&self.dir, base_offset);
                let file = open_only(&mut self.unsynced, &path)?;
                segment.use_briefly(|| copy.extend(segment, &file, &path, bytes as u32))?;
                let end = u64::from(copy.size);
                // Only after a full step: a shorter one has caught up, and a sync follows it anyway.
                if self.starts_writeback
                    && bytes == max_bytes
                    && let Err(error) = fs::start_writeback(&file, end - bytes..end)
                {
                    tracing::debug!(copy = %path.display(), %error, "cannot start writeback");
                }
                copied += bytes;
                debug_assert!(copied <= max_bytes, "a step of a move copies too much");
            }
        }
        Ok(copied)
    }

    /// The descriptors with unsynced writes, by path. The log takes them over when it moves, so that no writeback error
    /// is lost.
    pub(super) fn unsynced_files(&self) -> Vec<(PathBuf, Arc<File>)> {
        Vec::from_iter(self.unsynced.clone())
    }

    /// Creates the empty file for the copy of `segment`.
    fn begin(&mut self, segment: &Arc<Segment>) -> Result<(), StorageError> {
        let base_offset = segment.base_offset();
        let path = segment_path(&self.dir, base_offset);
        fs::create(&path).map_err(|error| StorageError::io("create", &path, error))?;
        // Index files that were copied under this base offset may belong to a segment that this one has replaced.
        let its_files = file_name(base_offset, ".")..file_name(base_offset, "/");
        for (_, len) in self.other_files.range_mut(its_files) {
            *len = None;
        }
        // Loaded now, or the switch would have to read the indexes while appends wait.
        segment.load_indexes();
        let copy = SegmentCopy {
            of: Arc::downgrade(segment),
            size: 0,
            is_synced: false,
            next_batch: (0, base_offset),
        };
        self.segments.insert(base_offset, copy);
        Ok(())
    }

    /// Forces the copied segments to disk, and brings the copies of the other files in the log's directory `from` up to
    /// date, except for the leader epochs. `truncations` is the log's count of truncations; if it has changed, all
    /// those files are copied again.
    pub(super) fn sync(&mut self, from: &Path, truncations: u64) -> Result<(), StorageError> {
        if std::mem::replace(&mut self.truncations, truncations) != truncations {
            self.other_files.values_mut().for_each(|len| *len = None);
        }
        finish_writeback(&mut self.unsynced)?;
        for (base_offset, copy) in self.segments.iter_mut().filter(|(_, copy)| !copy.is_synced) {
            let path = segment_path(&self.dir, *base_offset);
            sync_segment(&segment_path(from, *base_offset), &path)
                .map_err(|error| StorageError::io("flush", &path, error))?;
            copy.is_synced = true;
        }
        let present = self.copy_other_files(from)?;
        for name in self
            .other_files
            .keys()
            .filter(|name| !present.contains(*name))
        {
            remove(&self.dir.join(name))?;
        }
        self.other_files.retain(|name, _| present.contains(name));
        fs::sync_dir(&self.dir).map_err(|error| StorageError::io("flush", &self.dir, error))
    }

    /// Appends to the copied indexes of `active` the entries that they have gained since [`Self::sync`], without
    /// forcing them to disk. The log's index files must not have been replaced meanwhile.
    pub(super) fn extend_indexes(
        &mut self,
        from: &Path,
        active: &Segment,
    ) -> Result<(), StorageError> {
        for suffix in [INDEX_SUFFIX, TIME_INDEX_SUFFIX, TXN_INDEX_SUFFIX] {
            let name = file_name(active.base_offset(), suffix);
            let (source, copy) = (from.join(&name), self.dir.join(&name));
            // Should the move go on, the next sync copies it anew.
            let known = self.other_files.insert(name, None).flatten();
            let file = copy_from_position(&source, &copy, known.unwrap_or(0))
                .map_err(|error| StorageError::io("copy to", &copy, error))?;
            self.unsynced
                .extend(file.map(|file| (copy, Arc::new(file))));
        }
        Ok(())
    }

    /// Copies the indexes, snapshots and other small files in `from` that are new or have changed their length. Returns
    /// the names of all such files, changed or not.
    fn copy_other_files(&mut self, from: &Path) -> Result<BTreeSet<String>, StorageError> {
        let failed = |error| StorageError::io("list", from, error);
        let mut present = BTreeSet::new();
        for entry in fs::read_dir(from).map_err(failed)? {
            let Ok(name) = entry.map_err(failed)?.file_name().into_string() else {
                continue;
            };
            if is_temporary(&name)
                || name == LEADER_EPOCH_CHECKPOINT
                || name == RECOVERY_MARK
                || base_offset_of(&name, LOG_SUFFIX).is_some()
            {
                continue;
            }
            // These may change and keep their length.
            let is_rewritten = [
                GAPS,
                REMOVALS,
                RESTORED,
                UNDECIDED,
                WHOLE_FROM,
                OUTDATED_LOG,
            ]
            .contains(&name.as_str());
            let known = self.other_files.get(&name).filter(|_| !is_rewritten);
            let known = known.copied().flatten();
            let (source, copy) = (from.join(&name), self.dir.join(&name));
            if let Some(len) = copy_if_changed(&source, &copy, known)
                .map_err(|error| StorageError::io("copy to", &copy, error))?
            {
                self.other_files.insert(name.clone(), Some(len));
                present.insert(name);
            }
        }
        Ok(present)
    }
}

impl SegmentCopy {
    /// Whether the segment that this is a copy of is still among `segments`.
    fn is_in(&self, segments: &SegmentList) -> bool {
        self.of.upgrade().is_some_and(|of| segments.contains(&of))
    }

    /// Copies the next `bytes` of `segment` into `file`, whose path is `path`.
    fn extend(
        &mut self,
        segment: &Segment,
        file: &File,
        path: &Path,
        bytes: u32,
    ) -> Result<(), StorageError> {
        debug_assert!(
            self.size + bytes <= segment.size(),
            "a move copies bytes that are not published"
        );
        let source = segment.slice(0, self.size + bytes)?;
        let new = &source[self.size as usize..];
        segment.load(self.size, self.size + bytes)?;
        prefault(new).map_err(|error| StorageError::io("read", segment.path(), error))?;
        fs::write_all_at(file, new, self.size.into())
            .map_err(|error| StorageError::io("write", path, error))?;
        // The batches are parsed only to report the copy's lag. Damaged bytes are copied as they are.
        while let rest = &source[self.next_batch.0 as usize..]
            && let Ok(header) = BatchHeader::parse(rest)
            && header.size_in_bytes() <= rest.len()
        {
            self.next_batch = (
                self.next_batch.0 + header.size_in_bytes() as u32,
                header.next_offset(),
            );
        }
        self.size += bytes;
        self.is_synced = false;
        segment.check_readable()
    }
}

/// The path of the `.log` file of the segment at `base_offset` in `dir`.
fn segment_path(dir: &Path, base_offset: i64) -> PathBuf {
    dir.join(file_name(base_offset, LOG_SUFFIX))
}

/// Opens a file of the copy for writing, and for reading too, since the log may take the descriptor over.
fn open_for_writing(path: &Path) -> io::Result<File> {
    fs::open_with(path, File::options().read(true).write(true))
}

/// Returns a descriptor for writing to `path`, and keeps it in `unsynced`. Before it opens a new one, it waits for the
/// writeback of the other `unsynced` files and closes them.
fn open_only(
    unsynced: &mut BTreeMap<PathBuf, Arc<File>>,
    path: &Path,
) -> Result<Arc<File>, StorageError> {
    if let Some(file) = unsynced.get(path) {
        return Ok(Arc::clone(file));
    }
    finish_writeback(unsynced)?;
    let file = open_for_writing(path).map_err(|error| StorageError::io("open", path, error))?;
    let file = unsynced.entry(path.to_owned()).or_insert(Arc::new(file));
    Ok(Arc::clone(file))
}

/// Waits for the kernel's writeback of each `unsynced` file, closes them and empties the map. Fails if a writeback has
/// failed.
fn finish_writeback(unsynced: &mut BTreeMap<PathBuf, Arc<File>>) -> Result<(), StorageError> {
    for (path, file) in std::mem::take(unsynced) {
        fs::finish_writeback(&file).map_err(|error| StorageError::io("write back", path, error))?;
    }
    Ok(())
}

/// Gives the segment file `copy` the modification time of `source`, and forces it to disk.
fn sync_segment(source: &Path, copy: &Path) -> io::Result<()> {
    let file = open_for_writing(copy)?;
    // Retention uses the modification time where records have no usable timestamp.
    if let Some(modified) = if_found(fs::modified(source))? {
        fs::set_modified(&file, modified)?;
    }
    fs::sync_all(&file)
}

/// Copies the bytes of `source` from `position` on to the same position in `copy`. Returns the copy's descriptor, or
/// `None` if `source` does not exist.
fn copy_from_position(source: &Path, copy: &Path, position: u64) -> io::Result<Option<File>> {
    let Some(mut from) = if_found(fs::open(source))? else {
        return Ok(None);
    };
    let mut to = fs::open_with(
        copy,
        File::options()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false),
    )?;
    from.seek(SeekFrom::Start(position))?;
    to.seek(SeekFrom::Start(position))?;
    salvage::copy(&from, &to, u64::MAX).map(|_| Some(to))
}

/// Copies `source` to `copy` and syncs it, unless `source` still has the `known` length. Returns the length of the
/// copy, or `None` if `source` does not exist.
fn copy_if_changed(source: &Path, copy: &Path, known: Option<u64>) -> io::Result<Option<u64>> {
    let found = if_found(source.metadata())?.filter(std::fs::Metadata::is_file);
    let len = match found.map(|found| found.len()) {
        Some(len) if Some(len) != known => len,
        unchanged_or_gone => return Ok(unchanged_or_gone),
    };
    let Some(from) = if_found(fs::open(source))? else {
        return Ok(None);
    };
    let to = fs::create(copy)?;
    let copied = salvage::copy(&from, &to, len)?;
    fs::sync_data(&to)?;
    Ok(Some(copied))
}
