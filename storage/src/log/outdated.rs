//! The outdated log: what a follower had before it began to copy its leader's log anew. It may become the last copy, so
//! it stays until the new one has replaced it, and is restored if the replica has to lead before that.
//!
//! Its segments, their indexes and the files of producer state have the suffix `.outdated`, and the file `outdated-log`
//! describes it. That file is named `outdated-log.begun` while the others are renamed, in either direction.
//!
//! | a start finds | and |
//! |---|---|
//! | `outdated-log.begun` | [renames the files back](restore) |
//! | `outdated-log` and all its segments | has an outdated log |
//! | anything else | keeps the segments for a while as [truncated records](super::truncated) |

mod restore;

use std::path::Path;
use std::sync::Arc;

use highwater_host::fs;

use super::Log;
use super::evicted_producers::evicted_paths;
use super::listing::{
    Listing, OUTDATED_LOG, OUTDATED_LOG_BEGUN, OUTDATED_LOG_SUFFIX, OUTDATED_SUFFIX, remove,
};
use super::truncated::limit_truncated_files;
use crate::checkpoint::{read_sealed, write_sealed};
use crate::errors::StorageError;
use crate::mapped_file::check_spare_descriptors;
use crate::producer_state::snapshot_file::list_snapshots;
use crate::segment::{DELETED_SUFFIX, LOG_FIRST, LOG_SUFFIX, Segment, file_name};
use crate::types::LeaderEpoch;

/// The contents of `outdated-log`: a line with the four offsets, one with the epochs, and one with the segments.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OutdatedLog {
    /// The new copy replaces it on reaching this offset, which is committed.
    pub replacement_offset: i64,
    start_offset: i64,
    pub end_offset: i64,
    removed_end: i64,
    /// With their start offsets, in ascending order.
    pub epochs: Vec<(LeaderEpoch, i64)>,
    base_offsets: Vec<i64>,
}

impl OutdatedLog {
    /// `None` if the file is absent or damaged.
    pub(super) fn read(path: &Path) -> Result<Option<Self>, StorageError> {
        read_sealed(path, Self::parse)
    }

    fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        let mut numbers = || -> Option<Vec<i64>> {
            let words = lines.next()?.split_whitespace();
            words.map(|word| word.parse().ok()).collect()
        };
        let [replacement_offset, start_offset, end_offset, removed_end] =
            numbers()?.try_into().ok()?;
        let epoch = |pair: &[i64]| Some((LeaderEpoch(pair[0].try_into().ok()?), *pair.get(1)?));
        Some(Self {
            replacement_offset,
            start_offset,
            end_offset,
            removed_end,
            epochs: numbers()?.chunks(2).map(epoch).collect::<Option<_>>()?,
            base_offsets: numbers().filter(|offsets| !offsets.is_empty())?,
        })
    }

    fn write(&self, dir: &Path, name: &str) -> Result<(), StorageError> {
        let line =
            |numbers: &[i64]| Vec::from_iter(numbers.iter().map(i64::to_string)).join(" ") + "\n";
        let offsets = [
            self.replacement_offset,
            self.start_offset,
            self.end_offset,
            self.removed_end,
        ];
        let epochs = self
            .epochs
            .iter()
            .flat_map(|(epoch, start)| [epoch.0.into(), *start]);
        let text = line(&offsets) + &line(&Vec::from_iter(epochs)) + &line(&self.base_offsets);
        write_sealed(dir, name, &text)
    }
}

fn rename(from: &Path, to: &Path) -> Result<(), StorageError> {
    fs::rename(from, to).map_err(|error| StorageError::io("rename", from, error))
}

impl Log {
    /// What this replica had before [`Log::begin_new_copy`], as long as the new copy has not replaced it.
    pub fn outdated_log(&self) -> Option<Arc<OutdatedLog>> {
        self.outdated.load_full().filter(|old| {
            self.log_end_offset() < old.replacement_offset
                && self.log_start_offset() < old.end_offset
        })
    }

    /// Whether the files of an outdated log are there, be it replaced or not.
    pub fn has_outdated_files(&self) -> bool {
        self.outdated.load().is_some()
    }

    /// Empties the log and starts it at `offset`. Its records become the outdated log until the new copy reaches
    /// `replacement_offset`. If there is an outdated log already, that one stays, and the unfinished copy is dropped. Nothing
    /// may be appended meanwhile.
    ///
    /// # Errors
    /// When a file cannot be written; the log is as it was, or offline.
    pub fn begin_new_copy(&self, offset: i64, replacement_offset: i64) -> Result<(), StorageError> {
        self.delete_outdated_log_if_replaced()?;
        self.flush()?;
        let mut rewrites = self.rewriting.lock();
        self.check_open()?;
        check_spare_descriptors(&self.location().dir)?;
        let dropped = self.segments.load_full();
        if offset >= self.log_end_offset() {
            // All its records are deleted.
            self.begin_anew_locked(&mut rewrites, offset, None)?;
        } else {
            match self.outdated.load_full() {
                Some(old) => {
                    _ = self
                        .update_outdated_log(&old, replacement_offset.max(old.replacement_offset))?
                }
                None => self.outdate_segments(replacement_offset)?,
            }
            self.begin_anew_locked(&mut rewrites, offset, None)
                .inspect_err(|error| self.set_failed(error.clone()))?;
        }
        // The copy may need their space before `file.delete.delay.ms` is over.
        dropped.as_slice().iter().try_for_each(|segment| {
            let name = file_name(segment.base_offset(), LOG_SUFFIX) + DELETED_SUFFIX;
            remove(&self.location().dir.join(name))
        })
    }

    /// Keeps the [outdated log](Self::outdated_log), if there is one, until the new copy reaches `offset`.
    ///
    /// # Errors
    /// When its description cannot be written.
    pub fn keep_outdated_log_until(&self, offset: i64) -> Result<(), StorageError> {
        let _rewriting = self.rewriting.lock();
        self.check_open()?;
        if let Some(old) = self.outdated_log() {
            self.update_outdated_log(&old, offset)?;
        }
        Ok(())
    }

    /// Gives the files of segments and producer state the suffix `.outdated`. The caller holds the rewriting lock.
    fn outdate_segments(&self, replacement_offset: i64) -> Result<(), StorageError> {
        let (dir, segments) = (&self.location().dir, self.segments.load_full());
        if segments.size_in_bytes() == 0 {
            return Ok(());
        }
        let segments = segments.as_slice();
        let end_offset = self.log_end_offset();
        let epochs = self.epochs.read().entries().to_vec();
        let epochs = epochs.iter().filter(|it| it.start_offset < end_offset);
        let old = OutdatedLog {
            replacement_offset,
            start_offset: self.log_start_offset(),
            end_offset,
            removed_end: self.removals().removed_end.min(end_offset),
            epochs: epochs
                .map(|it| (LeaderEpoch(it.epoch), it.start_offset))
                .collect(),
            base_offsets: segments.iter().map(|it| it.base_offset()).collect(),
        };
        // With this snapshot a restore replays no batch.
        self.take_snapshot(&mut self.writer.lock(), end_offset, true)?;
        let mut of_producers = evicted_paths(dir)?;
        of_producers.extend(list_snapshots(dir)?.into_iter().map(|(_, path)| path));
        // A restore opens the files anew, and would not learn of a failed writeback. A flush does not cover the indexes
        // below the recovery point.
        for segment in segments {
            segment.write_pending()?;
            self.on_writeback(segment.finish_writeback())?;
        }
        let rename_all = || {
            old.write(dir, OUTDATED_LOG_BEGUN)?;
            for segment in segments.iter().rev() {
                segment.retire();
                Segment::rename_files(dir, segment.base_offset(), LOG_FIRST, "", OUTDATED_SUFFIX)?;
            }
            for path in &of_producers {
                let mut to = path.clone().into_os_string();
                to.push(OUTDATED_SUFFIX);
                rename(path, to.as_ref())?;
            }
            self.sync_dir()?;
            rename(&dir.join(OUTDATED_LOG_BEGUN), &dir.join(OUTDATED_LOG))?;
            self.sync_dir()
        };
        rename_all().inspect_err(|error| {
            let names = [OUTDATED_LOG_BEGUN, OUTDATED_LOG];
            if names.iter().any(|name| dir.join(name).exists()) {
                self.set_failed(error.clone());
            }
        })?;
        self.outdated.store(Some(Arc::new(old)));
        Ok(())
    }

    /// Durably gives `old` the present log start, before the unfinished copy that has it goes: deleted records must not
    /// come back. The caller holds the rewriting lock.
    fn update_outdated_log(
        &self,
        old: &OutdatedLog,
        replacement_offset: i64,
    ) -> Result<Arc<OutdatedLog>, StorageError> {
        let new = Arc::new(OutdatedLog {
            replacement_offset,
            start_offset: old.start_offset.max(self.log_start_offset()),
            ..old.clone()
        });
        if *new != *old {
            new.write(&self.location().dir, OUTDATED_LOG)?;
            self.outdated.store(Some(Arc::clone(&new)));
        }
        Ok(new)
    }

    /// Deletes the outdated log if the new copy has replaced it.
    pub(super) fn delete_outdated_log_if_replaced(&self) -> Result<(), StorageError> {
        let is_replaced = || self.has_outdated_files() && self.outdated_log().is_none();
        if !is_replaced() {
            return Ok(());
        }
        let _rewriting = self.rewriting.lock();
        if is_replaced() && self.check_open().is_ok() {
            self.delete_outdated_log_locked()?;
        }
        Ok(())
    }

    /// Deletes the outdated log, whether the new copy has replaced it or only needs its space. That is free when this
    /// returns.
    ///
    /// # Errors
    /// When the copy cannot be flushed, or a file cannot be removed.
    pub fn delete_outdated_log(&self) -> Result<(), StorageError> {
        let _rewriting = self.rewriting.lock();
        self.check_open()?;
        if self.has_outdated_files() {
            self.delete_outdated_log_locked()?;
        }
        Ok(())
    }

    fn delete_outdated_log_locked(&self) -> Result<(), StorageError> {
        if self.outdated_log().is_some() {
            tracing::warn!(
                topic_partition = %self.topic_partition, copied_to = self.log_end_offset(),
                "the disk is nearly full, so the outdated log is given up before the new copy is complete; an \
                 unclean election of this replica would lose the keys that it has not copied yet"
            );
        } else {
            self.flush()?;
            tracing::info!(
                topic_partition = %self.topic_partition,
                "deleted the outdated log, which the new copy of the leader's log has replaced"
            );
        }
        self.end_outdated_log(None)
    }

    /// Keeps the outdated log only as truncated records from now on, as far as their share of the disk allows.
    ///
    /// # Errors
    /// When a file cannot be renamed.
    pub fn set_aside_outdated_log(&self, now_ms: i64) -> Result<(), StorageError> {
        let rewriting = self.rewriting.lock();
        self.check_open()?;
        if self.has_outdated_files() {
            self.end_outdated_log(Some(now_ms))?;
            drop(rewriting);
            // The copy may need their space before the next sweep.
            limit_truncated_files(&self.location().log_dir, &[self], now_ms);
        }
        Ok(())
    }

    /// Removes the description and then all `.outdated` files. With `kept_at_ms` the segments become `.truncated`
    /// files. The caller holds the rewriting lock, or is still opening the log.
    fn end_outdated_log(&self, kept_at_ms: Option<i64>) -> Result<(), StorageError> {
        let dir = &self.location().dir;
        let listing = Listing::of(dir)?;
        remove(&dir.join(OUTDATED_LOG))?;
        self.outdated.store(None);
        let end_all = || {
            self.sync_dir()?;
            if let Some(now_ms) = kept_at_ms {
                for base_offset in &listing.outdated_logs {
                    self.keep_as_truncated(*base_offset, now_ms)?;
                }
            }
            for name in &listing.outdated_files {
                remove(&dir.join(name))?;
            }
            self.sync_dir()
        };
        // A file that stayed would count as a part of the next outdated log.
        end_all().inspect_err(|error| self.set_failed(error.clone()))
    }

    fn keep_as_truncated(&self, base_offset: i64, now_ms: i64) -> Result<(), StorageError> {
        let name = file_name(base_offset, OUTDATED_LOG_SUFFIX);
        let path = self.location().dir.join(name);
        let found = (path.metadata()).map_err(|error| StorageError::io("read", &path, error))?;
        let bytes = u32::try_from(found.len()).unwrap_or(u32::MAX);
        let (file, to) = self.unused_truncated_file(base_offset, bytes, now_ms);
        rename(&path, &to)?;
        self.on_kept(file);
        Ok(())
    }

    /// Finds the outdated log in `listing`, while the log is opened.
    pub(super) fn load_outdated_log(
        &self,
        listing: &Listing,
        now_ms: i64,
    ) -> Result<(), StorageError> {
        if listing.outdated_files.is_empty() {
            return Ok(());
        }
        let found = OutdatedLog::read(&self.location().dir.join(OUTDATED_LOG))?;
        match found.filter(|old| old.base_offsets.iter().eq(&listing.outdated_logs)) {
            Some(old) => self.outdated.store(Some(Arc::new(old))),
            None => self.end_outdated_log(Some(now_ms))?,
        }
        Ok(())
    }
}
