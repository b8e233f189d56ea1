//! Deleting old segments: by time, by size, and below the log's start.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::{Mutex, MutexGuard};

use super::Log;
use crate::errors::StorageError;
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::log_config::LogConfig;
use crate::segment::Segment;
use crate::segment::list::SegmentList;

/// See [`Log::on_shortened`].
#[derive(Default)]
pub(super) struct OnShortened(Mutex<Option<Box<dyn Fn() + Send>>>);

impl OnShortened {
    pub(super) fn call(&self) {
        self.0.lock().iter().for_each(|callback| callback());
    }
}

impl fmt::Debug for OnShortened {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OnShortened")
    }
}

impl Log {
    /// Has `callback`, in place of an earlier one, called whenever the log's start has moved or its end was cut off.
    /// It may run under the log's locks.
    #[doc(hidden)]
    pub fn on_shortened(&self, callback: impl Fn() + Send + 'static) {
        *self.on_shortened.0.lock() = Some(Box::new(callback));
    }

    /// Moves the log's start up (DeleteRecords). On disk when it returns. Gives the log's start; an offset below it
    /// changes nothing.
    ///
    /// # Errors
    /// [`StorageError::OffsetOutOfRange`] above the high watermark. When the disk says no, records below
    /// `offset` are not served any more but may be again after a crash.
    pub fn increment_log_start_offset(&self, offset: i64) -> Result<i64, StorageError> {
        let start = self.begin_incrementing_log_start_offset(offset)?;
        let saved = self.checkpoint_log_start_offset();
        if let Err(error) = &saved {
            self.location().log_dir.note_error(error);
        }
        if self.location().log_dir.is_full() {
            // Room is wanted now: for the checkpoint, and for whoever deleted the records to make some.
            let config = self.config.load_full();
            self.delete_segments(&config, 0, 0, |_, end_offset| end_offset <= start)?;
            self.location().log_dir.unlink_deleted(i64::MAX);
            self.checkpoint_log_start_offset()?;
        } else {
            saved?;
        }
        Ok(start)
    }

    /// The part of [`Log::increment_log_start_offset`] before the checkpoint is written. If it is done for many logs
    /// first, they share one write.
    ///
    /// # Errors
    /// [`StorageError::OffsetOutOfRange`] above the high watermark.
    #[doc(hidden)]
    pub fn begin_incrementing_log_start_offset(&self, offset: i64) -> Result<i64, StorageError> {
        self.follow_log_start_offset(offset)?;
        let start = self.log_start_offset();
        self.save_last_deleted_epoch();
        self.note_log_start_offset(&self.location().log_dir.log_start_offsets)?;
        Ok(start)
    }

    /// Moves the log's start up, as a follower does after its leader. The disk hears of it with the next
    /// checkpoints; after a crash before that, the leader tells again. An offset below the start changes nothing.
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
            tracing::info!(topic_partition = %self.topic_partition, offset, "moved the log start");
        }
        Ok(())
    }

    /// Deletes what the settings say. Whether the log's start has moved.
    ///
    /// # Errors
    /// When a segment's files cannot be renamed.
    #[doc(hidden)]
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
                    if segment.size() > 0 && !is_expired(segment, now_ms, config.retention_ms) {
                        break;
                    }
                }
                self.fail_if_unreadable();
                deleted += self.delete_segments(&config, now_ms, delay_ms, |segment, _| {
                    is_expired(segment, now_ms, config.retention_ms)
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

    /// Deletes segments from the oldest on while `goes`, given a segment and its end offset, holds and all of the
    /// segment is below the high watermark. An empty segment holds back no later one. If that is all of them, a new one is begun first.
    fn delete_segments(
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
            self.roll(&mut writer, config, now_ms)?;
            // The new segment's name is all that will tell where the log ends.
            MutexGuard::unlocked(&mut writer, || self.sync_dir())?;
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
        self.log_start_offset.fetch_max(new_start, Ordering::AcqRel);
        self.segments
            .store(Arc::new(SegmentList::new(kept.to_vec())));
        // A follower may have taken a new leader's lower high watermark meanwhile.
        self.high_watermark.fetch_max(new_start, Ordering::AcqRel);
        writer.producers.on_log_start_offset_incremented(new_start);
        self.publish_unstable_offset(&writer.producers, self.high_watermark());
        drop(writer);
        self.on_shortened.call();
        self.epochs.write().truncate_from_start(new_start);
        self.flush_epochs_or_warn();
        tracing::info!(
            topic_partition = %self.topic_partition, segments = count, log_start_offset = new_start,
            "deleted segments"
        );
        if let Err(error) = self.discard(gone, delay_ms) {
            // The rest stays too, so that the next start finds a log without a hole, and deletes them again.
            tracing::error!(topic_partition = %self.topic_partition, %error, "cannot remove a segment");
        }
        // The snapshot at the new start stays: a replay begins there.
        self.remove_snapshots(|offset| offset < new_start);
        // The checkpoint does not keep a log start that is the first segment's base offset.
        self.sync_dir()?;
        // Only now: until here a power cut could bring back segments that were never flushed.
        self.recovery_point.fetch_max(new_start, Ordering::AcqRel);
        Ok(count)
    }

    /// To be called before the log start is checkpointed. If a power cut can take the records before it, only the
    /// leader epoch checkpoint will tell in which epoch the log ends.
    pub(crate) fn save_last_deleted_epoch(&self) {
        if self.recovery_point() < self.log_start_offset() {
            let _rewriting = self.rewriting.lock();
            if self.check_open().is_ok() && self.epochs.read().is_flush_due() {
                self.flush_epochs_or_warn();
            }
        }
    }

    /// Tries again what [`Self::flush_epochs_or_warn`] could not do.
    pub(super) fn flush_owed_epochs(&self) {
        if self.owes_epochs.load(Ordering::Acquire) {
            self.flush_epochs_or_warn();
        }
    }

    /// While the file keeps entries that are too old, a start would take the deleted records for [lost](super::holes).
    fn flush_epochs_or_warn(&self) {
        if let Err(error) = LeaderEpochCache::flush_shared(&self.epochs) {
            tracing::warn!(topic_partition = %self.topic_partition, %error, "cannot write the leader epoch checkpoint");
        }
        let is_owed = self.epochs.read().is_flush_due();
        self.owes_epochs.store(is_owed, Ordering::Release);
        self.note_use();
    }

    /// Renames the files of segments, in this order and up to the first error, to be unlinked after `delay_ms`.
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
/// keep the log for ever; the file's own time counts then.
fn is_expired(segment: &Segment, now_ms: i64, retention_ms: i64) -> bool {
    let newest = match segment.max_timestamp() {
        Ok(Some(max)) if (0..=now_ms).contains(&max.timestamp) => Some(max.timestamp),
        Ok(_) => segment.modified_ms(),
        Err(error) => {
            tracing::warn!(segment = %segment.path().display(), %error, "cannot tell the age of a segment");
            None
        }
    };
    newest.is_some_and(|newest| now_ms.saturating_sub(newest) > retention_ms)
}
