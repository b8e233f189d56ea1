//! The copy of the log start offset that lies in the partition's own directory.
//!
//! DeleteRecords can leave records in a log's first segment. `log-start-offset-checkpoint` says that they are deleted,
//! but it can be damaged, and it stays behind when the partition's directory is moved. So such a log also has the empty
//! file `OFFSET.EPOCH.start`, and opens at the higher of the two offsets.
//!
//! A name needs no free block and cannot be half written. It is not synced for its own sake: the checkpoint makes a
//! deletion durable, with one write for many partitions.
//!
//! Apache Kafka and earlier releases ignore the file, and may truncate the log and fill it with other records. The
//! leader epoch in the name tells those from the deleted ones.

use std::borrow::Borrow;
use std::path::{Path, PathBuf};

use highwater_host::fs;

use super::Log;
use super::listing::{Listing, remove, sync_dir};
use super::open::OpenLog;
use crate::checkpoint::{START_SUFFIX, unrecorded_deletion};
use crate::errors::{ReadError, StorageError, if_found};
use crate::record_batch::BatchHeader;
use crate::segment::{Segment, base_offset_of, file_name};
use crate::types::CLUSTER_METADATA_TOPIC;

/// Says that the records below `offset` are deleted, and that the last of them is of `leader_epoch`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct StartFile {
    offset: i64,
    leader_epoch: i32,
}

impl StartFile {
    fn parse(name: &str) -> Option<Self> {
        let (offset, leader_epoch) = name.strip_suffix(START_SUFFIX)?.split_once('.')?;
        Some(Self {
            offset: base_offset_of(offset, "")?,
            leader_epoch: leader_epoch.parse().ok()?,
        })
    }

    /// Whether the records that `segments` have below the offset are those that were deleted.
    fn fits(self, segments: &[Segment]) -> Result<bool, StorageError> {
        Ok(match batch_before(segments, self.offset)? {
            // After an unclean election, the other records can also be of an earlier epoch.
            Some(batch) if batch.next_offset() >= self.offset => {
                batch.partition_leader_epoch == self.leader_epoch
            }
            // Compaction has removed the last one.
            Some(batch) => batch.partition_leader_epoch <= self.leader_epoch,
            None => true,
        })
    }

    fn path_in(self, dir: &Path) -> PathBuf {
        let suffix = format!(".{}{START_SUFFIX}", self.leader_epoch);
        dir.join(file_name(self.offset, &suffix))
    }
}

impl OpenLog {
    /// Raises the checkpoint's log start offset to what the partition's own files say. Returns the start file that fits
    /// `segments`, which end at `end_offset`, and removes any other.
    pub(super) fn recover_log_start(
        &mut self,
        listing: &Listing,
        segments: &[Segment],
        end_offset: i64,
    ) -> Result<Option<StartFile>, StorageError> {
        let mut kept = None;
        let highest_first = listing.start_files.iter().rev();
        for file in highest_first.filter_map(|name| StartFile::parse(name)) {
            if kept.is_none() && file.offset <= end_offset && file.fits(segments)? {
                kept = Some(file);
            } else {
                remove(&file.path_in(&self.dir))?;
                sync_dir(&self.dir)?;
            }
        }
        let own = kept.map(|file| file.offset);
        if end_offset > 0 && own.or(self.log_start_offset).is_none() {
            self.warn_if_log_start_stayed_behind();
        }
        let first_offset = segments.first().map(Segment::base_offset);
        if own > self.log_start_offset.max(first_offset) {
            tracing::info!(
                topic_partition = %self.topic_partition, log_start_offset = own, in_checkpoint = self.log_start_offset,
                "taking the log start offset from the partition's directory"
            );
            self.log_start_offset = own;
            let checkpoint = &self.log_dir.log_start_offsets;
            checkpoint.next_write().put(&self.topic_partition, own);
        }
        Ok(kept)
    }

    /// For a log that was moved here by hand before it had a start file.
    fn warn_if_log_start_stayed_behind(&self) {
        let recovery_point = self.log_dir.recovery_points.get(&self.topic_partition);
        let was_moved = self.was_clean && recovery_point.is_none() && !self.is_metadata();
        if was_moved && let Some(offset) = unrecorded_deletion(&self.dir) {
            tracing::warn!(
                topic_partition = %self.topic_partition, offset,
                "the log start offset is lost, or the leader epochs are wrong. If the records up to this offset were \
                 deleted, delete them again"
            );
        }
    }
}

/// The last batch of `segments` that begins below `offset`; `None` also if damage hides it.
fn batch_before(
    segments: &[impl Borrow<Segment>],
    offset: i64,
) -> Result<Option<BatchHeader>, StorageError> {
    let last_first = segments.iter().rev().map(Borrow::<Segment>::borrow);
    for segment in last_first.filter(|segment| segment.base_offset() < offset) {
        match segment.use_briefly(|| segment.last_before(offset)) {
            Ok(None) => {}
            Ok(batch) => return Ok(batch),
            Err(ReadError::Storage(error)) => return Err(error),
            Err(_) => break,
        }
    }
    Ok(None)
}

impl Log {
    /// Brings the start file up to date. After an error, which is logged, the next checkpoint tries again.
    pub(crate) fn update_start_file(&self) {
        let stored = self.start_file.lock().map(|file| file.offset);
        if stored != self.offset_for_start_file() {
            let _rewriting = self.rewriting.lock();
            if self.check_open().is_ok() {
                self.update_start_file_locked();
            }
        }
    }

    /// As [`Log::update_start_file`], for a caller that holds the rewriting lock.
    pub(super) fn update_start_file_locked(&self) {
        let wanted = self
            .offset_for_start_file()
            .map(|offset| self.start_file_at(offset));
        if let Err(error) = wanted
            .transpose()
            .and_then(|file| self.replace_start_file(file))
        {
            tracing::warn!(
                topic_partition = %self.topic_partition, %error,
                "cannot store the log start offset in the partition's directory"
            );
        }
    }

    fn start_file_at(&self, offset: i64) -> Result<StartFile, StorageError> {
        let last_deleted = self.epochs.read().epoch_before_start(offset);
        let leader_epoch = match last_deleted {
            Some(epoch) => epoch.0,
            // Apache Kafka's leader epochs begin at the log start.
            None => batch_before(self.segments.load_full().as_slice(), offset)?
                .map_or(-1, |batch| batch.partition_leader_epoch),
        };
        Ok(StartFile {
            offset,
            leader_epoch,
        })
    }

    /// Removes the start file before the log is truncated to an `end_offset` below it. The caller holds the rewriting
    /// lock, and syncs the directory before the next append.
    pub(super) fn remove_start_file_beyond(&self, end_offset: i64) -> Result<(), StorageError> {
        let kept = self
            .start_file
            .lock()
            .filter(|file| file.offset <= end_offset);
        self.replace_start_file(kept)
    }

    /// The metadata log needs no start file: its snapshots tell where it starts.
    fn offset_for_start_file(&self) -> Option<i64> {
        self.log_start_for_checkpoint()
            .filter(|_| *self.topic_partition.topic != *CLUSTER_METADATA_TOPIC)
    }

    fn replace_start_file(&self, new: Option<StartFile>) -> Result<(), StorageError> {
        let old = *self.start_file.lock();
        if old == new {
            return Ok(());
        }
        let dir = &self.location().dir;
        let old_path = old.map(|file| file.path_in(dir));
        if let Some(path) = new.map(|file| file.path_in(dir)) {
            let failed = |error| StorageError::io("create", &path, error);
            let renamed = old_path.map_or(Ok(None), |old| if_found(fs::rename(old, &path)));
            if renamed.map_err(failed)?.is_none() {
                fs::create(&path).map_err(failed)?;
            }
        } else if let Some(path) = old_path {
            remove(&path)?;
        }
        *self.start_file.lock() = new;
        Ok(())
    }
}
