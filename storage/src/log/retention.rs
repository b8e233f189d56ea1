//! Deletes old segments: by `retention.ms`, by `retention.bytes`, and below the log start offset.
//!
//! # Invariants
//!
//! - Only whole segments are deleted, from the oldest on, and only those entirely below the high watermark.
//! - A log keeps at least one segment: if all are due, a new empty one is rolled first. If the disk is too full for
//!   that, the last one stays until the next check.
//! - Files are renamed to `.deleted` at once, and unlinked after `file.delete.delay.ms`, or sooner on a full disk.
//!
//! # Example
//!
//! A log has the segments 0, 100 and 200, and its high watermark is 150. Even if all three have expired, only segment 0
//! is deleted, and the log start offset becomes 100. DeleteRecords up to 120 then moves the log start offset to 120 and
//! deletes no file: segment 100 still has records that can be read.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::MutexGuard;

use super::sync_state::Unsynced;
use super::{Log, Writer};
use crate::errors::StorageError;
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::log_config::LogConfig;
use crate::segment::Segment;
use crate::segment::list::SegmentList;

impl Log {
    /// Registers `callback` to be called whenever the log start offset has moved or the log was truncated. It replaces
    /// any earlier callback, and may run under the log's locks.
    pub fn on_shortened(&self, callback: impl Fn() + Send + 'static) {
        self.on_shortened.set(callback);
    }

    /// Raises the log start offset to `offset` (DeleteRecords), durably, and returns the resulting log start offset. An
    /// `offset` below the current start changes nothing.
    ///
    /// # Errors
    /// [`StorageError::OffsetOutOfRange`] above the high watermark. If the checkpoint cannot be written, the records
    /// below `offset` are no longer served, but may be again after a crash.
    pub fn increment_log_start_offset(&self, offset: i64) -> Result<i64, StorageError> {
        let start = self.begin_incrementing_log_start_offset(offset)?;
        let saved = self.checkpoint_log_start_offset();
        if let Err(error) = &saved {
            self.location().log_dir.note_error(error);
        }
        if self.location().log_dir.is_full() {
            // On a full disk the segments are unlinked at once: the checkpoint needs the space, and the records were
            // probably deleted to free some.
            let config = self.config.load_full();
            self.delete_segments(&config, 0, 0, |_, end_offset| end_offset <= start)?;
            self.location().log_dir.unlink_deleted(i64::MAX);
            self.checkpoint_log_start_offset()?;
        } else {
            saved?;
        }
        self.update_start_file();
        Ok(start)
    }

    /// Raises the log start offset to `offset` in memory, queues it for the next write of the checkpoint, and returns
    /// the resulting log start. This is the first half of [`Log::increment_log_start_offset`]: done for many logs
    /// first, it lets them share one write.
    ///
    /// # Errors
    /// [`StorageError::OffsetOutOfRange`] above the high watermark.
    pub fn begin_incrementing_log_start_offset(&self, offset: i64) -> Result<i64, StorageError> {
        self.follow_log_start_offset(offset)?;
        let start = self.log_start_offset();
        self.save_last_deleted_epoch();
        self.note_log_start_offset(&self.location().log_dir.log_start_offsets)?;
        Ok(start)
    }

    /// Raises the log start offset to `offset` in memory, as a follower does after its leader. The next
    /// checkpoint stores it. An `offset` below the current start changes nothing.
    ///
    /// # Errors
    /// [`StorageError::OffsetOutOfRange`] above the high watermark.
    pub fn follow_log_start_offset(&self, offset: i64) -> Result<(), StorageError> {
        let mut writer = highwater_host::aside::lock(&self.writer);
        self.check_open()?;
        let high_watermark = self.high_watermark();
        if offset > high_watermark {
            return Err(StorageError::OffsetOutOfRange {
                topic_partition: self.topic_partition.clone(),
                offset,
                lowest: self.log_start_offset(),
                highest: high_watermark,
            });
        }
        if offset > self.log_start_offset() {
            self.log_start_offset.store(offset, Ordering::Release);
            self.note_use();
            writer.producers.on_log_start_offset_incremented(offset);
            self.publish_unstable_offset(&writer.producers, high_watermark);
            self.epochs.write().truncate_from_start(offset);
            self.on_shortened.call();
            tracing::info!(topic_partition = %self.topic_partition, offset, "advanced the log start offset");
        }
        Ok(())
    }

    /// Deletes the segments below the log start offset, and those that `retention.ms` and `retention.bytes` make due.
    /// Returns whether any was deleted.
    ///
    /// # Errors
    /// When a segment's files cannot be renamed.
    pub fn enforce_retention(&self, now_ms: i64) -> Result<bool, StorageError> {
        self.check_open()?;
        let config = self.config.load_full();
        let delay_ms = config.file_delete_delay_ms;
        let log_start_offset = self.log_start_offset();
        let mut deleted = self.delete_segments(&config, now_ms, delay_ms, |_, end_offset| {
            end_offset <= log_start_offset
        })?;
        if config.cleanup_policy.delete {
            if config.retention_ms >= 0 {
                // The first look at a segment's age may wait for the disk, so it is taken without the writer lock.
                for segment in self.segments.load_full().as_slice() {
                    if segment.size() > 0 && !is_expired(segment, now_ms, &config) {
                        break;
                    }
                }
                self.fail_if_unreadable();
                deleted += self.delete_segments(&config, now_ms, delay_ms, |segment, _| {
                    is_expired(segment, now_ms, &config)
                })?;
            }
            if config.retention_bytes >= 0 {
                let mut excess = self
                    .size_in_bytes()
                    .saturating_sub(config.retention_bytes as u64);
                deleted += self.delete_segments(&config, now_ms, delay_ms, |segment, _| {
                    let size = u64::from(segment.size());
                    let goes = size > 0 && excess >= size;
                    excess = excess.saturating_sub(size);
                    goes
                })?;
            }
        }
        Ok(deleted > 0)
    }

    /// Whether the next retention check would delete the oldest records for their age, if the log had this `config`.
    pub fn would_expire(&self, config: &LogConfig, now_ms: i64) -> bool {
        let segments = self.segments.load_full();
        let oldest = segments
            .as_slice()
            .iter()
            .find(|segment| segment.size() > 0);
        config.cleanup_policy.delete
            && config.retention_ms >= 0
            && oldest.is_some_and(|it| is_expired(it, now_ms, config))
    }

    /// Deletes segments from the oldest on, while `goes(segment, its end offset)` holds and the segment lies entirely
    /// below the high watermark. Returns how many were deleted. An empty segment holds back no later one. If all
    /// segments go, a new one is rolled first. The files are unlinked after `delay_ms`.
    pub(super) fn delete_segments(
        &self,
        config: &LogConfig,
        now_ms: i64,
        delay_ms: i64,
        mut goes: impl FnMut(&Segment, i64) -> bool,
    ) -> Result<usize, StorageError> {
        let _rewriting = self.rewriting.lock();
        let mut writer = self.writer.lock();
        self.check_open()?;
        let segments = self.segments.load_full();
        let log_end_offset = self.log_end_offset();
        let high_watermark = self.high_watermark();
        let all = segments.as_slice();
        let mut count = 0;
        for (index, segment) in all.iter().enumerate() {
            let end_offset = segments.end_offset_of(index, log_end_offset);
            let is_empty = segment.size() == 0;
            if end_offset > high_watermark || (is_empty && index + 1 == all.len()) {
                break;
            } else if goes(segment, end_offset) {
                count = index + 1;
            } else if !is_empty {
                break;
            }
        }
        if count == 0 {
            return Ok(0);
        }
        if count == all.len() {
            // Earlier segments can go without a new one, and make room for it.
            let held_bytes = if count == 1 { self.size_in_bytes() } else { 0 };
            match self.roll_for_deletion(&mut writer, config, now_ms, held_bytes) {
                // The new segment's name is all that will tell where the log ends.
                Ok(_) => MutexGuard::unlocked(&mut writer, || self.sync_dir())?,
                Err(error) if error.is_storage_full() && count > 1 => {
                    tracing::warn!(topic_partition = %self.topic_partition, %error, "cannot delete the last segment yet");
                    count -= 1;
                }
                Err(error) => return Err(error),
            }
        }
        let segments = self.segments.load_full();
        let (gone, kept) = segments.as_slice().split_at(count);
        let new_start = kept
            .first()
            .map_or(log_end_offset, |first| first.base_offset());
        assert!(
            new_start <= high_watermark,
            "retention deletes records that are not committed"
        );
        let had_failed = self.syncs.set_unsynced(Unsynced::Deletion, true);
        self.log_start_offset.fetch_max(new_start, Ordering::AcqRel);
        self.segments
            .store(Arc::new(SegmentList::new(kept.to_vec())));
        // A follower may have taken a new leader's lower high watermark meanwhile.
        self.high_watermark.fetch_max(new_start, Ordering::AcqRel);
        writer.producers.on_log_start_offset_incremented(new_start);
        self.publish_unstable_offset(&writer.producers, self.high_watermark());
        drop(writer);
        self.on_shortened.call();
        // A full disk needs the deletion all the same.
        if let Err(error) = self.save_producers_of(gone, new_start) {
            tracing::warn!(topic_partition = %self.topic_partition, %error, "cannot save the producers of deleted segments");
        }
        self.epochs.write().truncate_from_start(new_start);
        self.flush_epochs_or_warn();
        tracing::info!(
            topic_partition = %self.topic_partition, segments = count, log_start_offset = new_start,
            "deleted segments"
        );
        let discarded = self.discard(gone, delay_ms);
        if let Err(error) = &discarded {
            // The later segments stay on disk too, so the next start finds a log without a hole, and deletes them
            // again.
            tracing::error!(topic_partition = %self.topic_partition, %error, "cannot remove a segment");
        }
        // The snapshot at the new start stays: a replay begins there.
        self.remove_snapshots(|offset| offset < new_start);
        // The deletion must be durable, since only the first segment's name records this log start offset.
        self.sync_dir()?;
        (self.syncs).set_unsynced(Unsynced::Deletion, had_failed || discarded.is_err());
        // Only now: until here a power cut could bring back segments that were never flushed.
        self.syncs.on_flushed(new_start);
        Ok(count)
    }

    /// Begins a new segment so that all present ones can be deleted. On a full disk it does without `preallocate`, and
    /// may take the reserve for the `held_bytes` that cannot be freed otherwise.
    pub(super) fn roll_for_deletion(
        &self,
        writer: &mut Writer,
        config: &LogConfig,
        now_ms: i64,
        held_bytes: u64,
    ) -> Result<Arc<Segment>, StorageError> {
        let log_dir = &self.location().log_dir;
        let mut rolled = self.roll(writer, config, now_ms);
        if rolled.as_ref().is_err_and(StorageError::is_storage_full) {
            if log_dir.release_reserve(held_bytes)? {
                tracing::warn!(topic_partition = %self.topic_partition, "the disk is full, using the reserved space to delete a segment");
            }
            let unreserved = LogConfig {
                preallocate: false,
                ..config.clone()
            };
            rolled = self.roll(writer, &unreserved, now_ms);
        }
        rolled.inspect_err(|error| log_dir.note_error(error))
    }

    /// Flushes the leader epochs if the log start offset is beyond the recovery point. Call it before the log start is
    /// checkpointed: a power cut could take all remaining batches, and then only that file tells in which epoch the log
    /// ends.
    pub(crate) fn save_last_deleted_epoch(&self) {
        if self.recovery_point() < self.log_start_offset() {
            let _rewriting = self.rewriting.lock();
            if self.check_open().is_ok() && self.epochs.read().is_flush_due() {
                self.flush_epochs_or_warn();
            }
        }
    }

    /// Writes `leader-epoch-checkpoint` if an earlier [`Self::flush_epochs_or_warn`] has failed.
    pub(super) fn flush_owed_epochs(&self) {
        if self.syncs.is_unsynced(Unsynced::Epochs) {
            self.flush_epochs_or_warn();
        }
    }

    /// Flushes the leader epochs; after an error, sweeps try again. While the file begins before a log start that has
    /// moved, a start would take the deleted records for [lost](super::holes).
    pub(super) fn flush_epochs_or_warn(&self) {
        if let Err(error) = LeaderEpochCache::flush_shared(&self.epochs) {
            tracing::warn!(topic_partition = %self.topic_partition, %error, "cannot write the leader epoch checkpoint");
        }
        let is_owed = self.epochs.read().is_flush_due();
        self.syncs.set_unsynced(Unsynced::Epochs, is_owed);
        self.note_use();
    }

    /// Renames the files of `segments` to `.deleted`, in this order and up to the first error, and queues them to be
    /// unlinked after `delay_ms`.
    pub(super) fn discard<'a>(
        &self,
        segments: impl IntoIterator<Item = &'a Arc<Segment>>,
        delay_ms: i64,
    ) -> Result<(), StorageError> {
        for segment in segments {
            self.location()
                .log_dir
                .unlink_later(segment.rename_to_deleted()?, delay_ms);
        }
        Ok(())
    }
}

/// Whether a segment is older than `retention.ms`. A timestamp in the future says nothing about age, and would
/// keep the log for ever; the file's own time counts then. It counts too if damage may hide younger batches, and as the
/// arrival of the last record where [age counts from that](LogConfig::ages_from_arrival).
fn is_expired(segment: &Segment, now_ms: i64, config: &LogConfig) -> bool {
    let newest = match segment.max_timestamp() {
        Ok(Some(max)) if (0..=now_ms).contains(&max.timestamp) => {
            if segment.has_damage() || config.ages_from_arrival {
                segment.modified_ms().map(|ms| ms.max(max.timestamp))
            } else {
                Some(max.timestamp)
            }
        }
        Ok(_) => segment.modified_ms(),
        Err(error) => {
            tracing::warn!(segment = %segment.path().display(), %error, "cannot determine the age of a segment");
            None
        }
    };
    newest.is_some_and(|newest| now_ms.saturating_sub(newest) > config.retention_ms)
}
