//! The outdated log: what a follower had before it began to copy its leader's log anew. It may become the last copy, so
//! it stays until the new one has replaced it, and is restored if the replica has to lead before that.
//!
//! Its segments are `<base offset>.log.outdated`, and the file `outdated-log` describes it. That file is named
//! `outdated-log.begun` while the segments are renamed.
//!
//! | a start finds | and |
//! |---|---|
//! | `outdated-log.begun` | renames the segments back |
//! | `outdated-log` and all its segments | has an outdated log |
//! | anything else | keeps the segments for a while as [truncated records](super::truncated) |

use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use highwater_host::fs;

use super::Log;
use super::listing::{Listing, OUTDATED_LOG, OUTDATED_LOG_BEGUN, OUTDATED_SUFFIX, remove};
use crate::checkpoint::{Durability, read_text, write_atomically};
use crate::errors::{AppendError, StorageError, if_found};
use crate::mapped_file::check_spare_descriptors;
use crate::record_batch::{BATCH_HEADER_BYTES, BatchHeader};
use crate::segment::{DELETED_SUFFIX, LOG_SUFFIX, file_name};
use crate::types::LeaderEpoch;

/// A restore reads about so much at a time.
const RESTORE_BYTES: usize = 1 << 20;

/// The contents of `outdated-log`: a line with the four offsets, one with the epochs, and one with the segments.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutdatedLog {
    /// The new copy replaces it on reaching this offset, which is committed.
    pub needed_below: i64,
    start_offset: i64,
    pub end_offset: i64,
    removed_below: i64,
    /// With their start offsets, in ascending order.
    pub epochs: Vec<(LeaderEpoch, i64)>,
    base_offsets: Vec<i64>,
}

impl OutdatedLog {
    fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        let mut numbers = || -> Option<Vec<i64>> {
            let words = lines.next()?.split_whitespace();
            words.map(|word| word.parse().ok()).collect()
        };
        let [needed_below, start_offset, end_offset, removed_below] = numbers()?.try_into().ok()?;
        let epoch = |pair: &[i64]| Some((LeaderEpoch(pair[0].try_into().ok()?), *pair.get(1)?));
        Some(Self {
            needed_below,
            start_offset,
            end_offset,
            removed_below,
            epochs: numbers()?.chunks(2).map(epoch).collect::<Option<_>>()?,
            base_offsets: numbers().filter(|offsets| !offsets.is_empty())?,
        })
    }

    fn write(&self, dir: &Path, name: &str) -> Result<(), StorageError> {
        let line =
            |numbers: &[i64]| Vec::from_iter(numbers.iter().map(i64::to_string)).join(" ") + "\n";
        let offsets = [
            self.needed_below,
            self.start_offset,
            self.end_offset,
            self.removed_below,
        ];
        let epochs = self
            .epochs
            .iter()
            .flat_map(|(epoch, start)| [epoch.0.into(), *start]);
        let text = line(&offsets) + &line(&Vec::from_iter(epochs)) + &line(&self.base_offsets);
        write_atomically(dir, name, text.as_bytes(), Durability::Synced)
    }
}

fn segment_path(dir: &Path, base_offset: i64) -> PathBuf {
    dir.join(file_name(base_offset, OUTDATED_SUFFIX))
}

fn rename(from: &Path, to: &Path) -> Result<(), StorageError> {
    fs::rename(from, to).map_err(|error| StorageError::io("rename", from, error))
}

/// Lists `dir`, after giving the log its segments back if a crash came while they were being renamed.
pub(super) fn list_after_undoing_renames(dir: &Path) -> Result<Listing, StorageError> {
    let listing = Listing::of(dir)?;
    if !listing.has_begun_outdating {
        return Ok(listing);
    }
    let sync = || fs::sync_dir(dir).map_err(|error| StorageError::io("flush", dir, error));
    for base_offset in listing.outdated_logs.difference(&listing.logs) {
        let log = dir.join(file_name(*base_offset, LOG_SUFFIX));
        rename(&segment_path(dir, *base_offset), &log)?;
    }
    sync()?;
    remove(&dir.join(OUTDATED_LOG_BEGUN))?;
    sync()?;
    Listing::of(dir)
}

impl Log {
    /// What this replica had before [`Log::begin_new_copy`], as long as the new copy has not replaced it.
    #[doc(hidden)]
    pub fn outdated_log(&self) -> Option<Arc<OutdatedLog>> {
        self.outdated.load_full().filter(|old| {
            self.log_end_offset() < old.needed_below && self.log_start_offset() < old.end_offset
        })
    }

    /// Empties the log and starts it at `offset`. Its records become the outdated log until the new copy reaches
    /// `needed_below`. If there is an outdated log already, that one stays, and the unfinished copy is dropped. Nothing
    /// may be appended meanwhile.
    ///
    /// # Errors
    /// When a file cannot be written; the log is as it was, or offline.
    #[doc(hidden)]
    pub fn begin_new_copy(&self, offset: i64, needed_below: i64) -> Result<(), StorageError> {
        self.delete_outdated_log_if_replaced()?;
        self.flush()?;
        let mut rewrites = self.rewriting.lock();
        self.check_open()?;
        check_spare_descriptors(&self.location().dir)?;
        if offset >= self.log_end_offset() {
            // All its records are deleted.
            return self.begin_anew_locked(&mut rewrites, offset, None);
        }
        if let Some(old) = self.outdated.load_full() {
            self.update_outdated_log(&old, needed_below.max(old.needed_below))?;
        } else {
            self.outdate_segments(needed_below)?;
        }
        self.begin_anew_locked(&mut rewrites, offset, None)
            .inspect_err(|error| self.set_failed(error.clone()))
    }

    /// Keeps the [outdated log](Self::outdated_log), if there is one, until the new copy reaches `offset`.
    ///
    /// # Errors
    /// When its description cannot be written.
    #[doc(hidden)]
    pub fn keep_outdated_log_until(&self, offset: i64) -> Result<(), StorageError> {
        let _rewriting = self.rewriting.lock();
        self.check_open()?;
        if let Some(old) = self.outdated_log() {
            self.update_outdated_log(&old, offset)?;
        }
        Ok(())
    }

    /// Renames the segments' `.log` files to those of the outdated log. The caller holds the rewriting lock.
    fn outdate_segments(&self, needed_below: i64) -> Result<(), StorageError> {
        let (dir, segments) = (&self.location().dir, self.segments.load_full());
        if segments.size_in_bytes() == 0 {
            return Ok(());
        }
        let segments = segments.as_slice();
        let end_offset = self.log_end_offset();
        let epochs = self.epochs.read().entries().to_vec();
        let epochs = epochs.iter().filter(|it| it.start_offset < end_offset);
        let old = OutdatedLog {
            needed_below,
            start_offset: self.log_start_offset(),
            end_offset,
            removed_below: self.removals().below.min(end_offset),
            epochs: epochs
                .map(|it| (LeaderEpoch(it.epoch), it.start_offset))
                .collect(),
            base_offsets: segments.iter().map(|it| it.base_offset()).collect(),
        };
        old.write(dir, OUTDATED_LOG_BEGUN)?;
        let rename_all = || {
            for segment in segments.iter().rev() {
                segment.retire();
                rename(&segment.path(), &segment_path(dir, segment.base_offset()))?;
            }
            self.sync_dir()?;
            rename(&dir.join(OUTDATED_LOG_BEGUN), &dir.join(OUTDATED_LOG))?;
            self.sync_dir()
        };
        rename_all().inspect_err(|error| self.set_failed(error.clone()))?;
        self.outdated.store(Some(Arc::new(old)));
        Ok(())
    }

    /// Durably gives `old` the present log start, before the unfinished copy that has it goes: deleted records must not
    /// come back. The caller holds the rewriting lock.
    fn update_outdated_log(
        &self,
        old: &OutdatedLog,
        needed_below: i64,
    ) -> Result<Arc<OutdatedLog>, StorageError> {
        let new = Arc::new(OutdatedLog {
            needed_below,
            start_offset: old.start_offset.max(self.log_start_offset()),
            ..old.clone()
        });
        new.write(&self.location().dir, OUTDATED_LOG)?;
        self.outdated.store(Some(Arc::clone(&new)));
        Ok(new)
    }

    /// Puts the [outdated log](Self::outdated_log), if there is one, in the place of the unfinished copy, which is kept
    /// as truncated records. Its batches are appended anew, which rebuilds all that is derived from them, and can be
    /// repeated after a crash. Nothing else may be appended meanwhile.
    ///
    /// # Errors
    /// When a file cannot be read or written. The outdated log stays then.
    #[doc(hidden)]
    pub fn restore_outdated_log(&self, now_ms: i64) -> Result<(), StorageError> {
        let Some(old) = self.outdated_log() else {
            return Ok(());
        };
        tracing::warn!(
            topic_partition = %self.topic_partition, copied_to = self.log_end_offset(), end_offset = old.end_offset,
            "elected before its new copy of the log was complete; restoring the log that this replica had before"
        );
        let old = {
            let mut rewrites = self.rewriting.lock();
            self.check_open()?;
            // Until the restore is complete, no offset that it reaches may count as that of a finished copy.
            let old = self.update_outdated_log(&old, old.needed_below.max(old.end_offset + 1))?;
            self.begin_anew_locked(&mut rewrites, old.base_offsets[0], Some(now_ms))?;
            old
        };
        self.set_removals(old.removed_below, None)?;
        for base_offset in &old.base_offsets {
            let path = segment_path(&self.location().dir, *base_offset);
            self.append_file(&path, &old, now_ms)?;
        }
        self.flush()?;
        self.set_high_watermark(old.end_offset);
        self.increment_log_start_offset(old.start_offset)?;
        let _rewriting = self.rewriting.lock();
        self.delete_outdated_log()
    }

    /// Appends all batches of the segment file at `path`, which belongs to `old`.
    fn append_file(&self, path: &Path, old: &OutdatedLog, now_ms: i64) -> Result<(), StorageError> {
        let failed = |error| StorageError::io("read", path, error);
        let file = fs::open(path).map_err(failed)?;
        let (size, mut position) = (file.metadata().map_err(failed)?.len(), 0);
        let epochs = &old.epochs;
        // An append that failed, as on a full disk, may have left bytes behind the log's end.
        while position < size && self.log_end_offset() < old.end_offset {
            let read = |length: usize| {
                let mut bytes = vec![0; length.min((size - position) as usize)];
                fs::read_exact_at(&file, &mut bytes, position).map_err(failed)?;
                Ok::<_, StorageError>(Bytes::from(bytes))
            };
            let first = BatchHeader::parse(&read(BATCH_HEADER_BYTES)?)
                .map_err(|error| StorageError::corrupt(path, error.to_string()))?;
            let batches = read(first.size_in_bytes().max(RESTORE_BYTES))?;
            let ahead = &epochs[epochs.partition_point(|(_, at)| *at < self.log_end_offset())..];
            let any_epoch = LeaderEpoch(i32::MAX);
            position += match self.append_unflushed_as_follower(&batches, ahead, any_epoch, now_ms)
            {
                Ok(appended) if appended.size_bytes > 0 => appended.size_bytes as u64,
                Ok(_) => return Err(StorageError::corrupt(path, "its last batch is cut off")),
                Err(AppendError::Storage(error)) => return Err(error),
                Err(error) => return Err(StorageError::corrupt(path, error.to_string())),
            };
        }
        Ok(())
    }

    /// Deletes the outdated log once the new copy has replaced it and is on disk.
    pub(super) fn delete_outdated_log_if_replaced(&self) -> Result<(), StorageError> {
        let is_replaced = || self.outdated.load().is_some() && self.outdated_log().is_none();
        if !is_replaced() {
            return Ok(());
        }
        let _rewriting = self.rewriting.lock();
        if is_replaced() && self.check_open().is_ok() {
            self.flush()?;
            self.delete_outdated_log()?;
            tracing::info!(
                topic_partition = %self.topic_partition,
                "deleted the outdated log, which the new copy of the leader's log has replaced"
            );
        }
        Ok(())
    }

    /// The caller holds the rewriting lock.
    fn delete_outdated_log(&self) -> Result<(), StorageError> {
        let (Some(old), location) = (self.outdated.load_full(), self.location()) else {
            return Ok(());
        };
        self.check_open()?;
        for base_offset in &old.base_offsets {
            let path = segment_path(&location.dir, *base_offset);
            let name = file_name(*base_offset, OUTDATED_SUFFIX) + DELETED_SUFFIX;
            let deleted = location.dir.join(name);
            let renamed = if_found(fs::rename(&path, &deleted));
            if renamed
                .map_err(|error| StorageError::io("rename", path, error))?
                .is_some()
            {
                location.log_dir.unlink_later(vec![deleted], 0);
            }
        }
        self.forget_outdated_log()
    }

    /// Keeps the outdated log only as truncated records from now on, so that it is never restored.
    ///
    /// # Errors
    /// When a file cannot be renamed.
    #[doc(hidden)]
    pub fn set_aside_outdated_log(&self, now_ms: i64) -> Result<(), StorageError> {
        let _rewriting = self.rewriting.lock();
        self.check_open()?;
        (self.outdated.load_full()).map_or(Ok(()), |old| {
            self.keep_as_truncated(&old.base_offsets, now_ms)
        })
    }

    fn keep_as_truncated(&self, base_offsets: &[i64], now_ms: i64) -> Result<(), StorageError> {
        for base_offset in base_offsets {
            let path = segment_path(&self.location().dir, *base_offset);
            let found = if_found(path.metadata());
            if let Some(found) = found.map_err(|error| StorageError::io("read", &path, error))? {
                let bytes = u32::try_from(found.len()).unwrap_or(u32::MAX);
                let (file, to) = self.unused_truncated_file(*base_offset, bytes, now_ms);
                rename(&path, &to)?;
                self.on_kept(file);
            }
        }
        self.forget_outdated_log()
    }

    fn forget_outdated_log(&self) -> Result<(), StorageError> {
        remove(&self.location().dir.join(OUTDATED_LOG))?;
        self.sync_dir()?;
        self.outdated.store(None);
        Ok(())
    }

    /// Finds the outdated log in `listing`, while the log is opened.
    pub(super) fn load_outdated_log(
        &self,
        listing: &Listing,
        now_ms: i64,
    ) -> Result<(), StorageError> {
        if listing.outdated_logs.is_empty() {
            return Ok(());
        }
        let base_offsets = Vec::from_iter(listing.outdated_logs.iter().copied());
        let found = match read_text(&self.location().dir.join(OUTDATED_LOG)) {
            Err(StorageError::Corrupt { .. }) => None,
            text => text?.as_deref().and_then(OutdatedLog::parse),
        };
        match found.filter(|old| old.base_offsets == base_offsets) {
            Some(old) => self.outdated.store(Some(Arc::new(old))),
            None => self.keep_as_truncated(&base_offsets, now_ms)?,
        }
        Ok(())
    }
}
