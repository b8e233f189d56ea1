//! Gives a log its [outdated segments](super) back by renaming their files, which copies no records.
//!
//! 1. The unfinished copy is set aside, and the small files that describe the old segments are written. A crash here
//!    leaves the outdated log beside an empty copy.
//! 2. `outdated-log` is renamed to `outdated-log.begun`. From here on a start completes the restore.
//! 3. The segments get their names back, the checkpoints get their offsets, and `outdated-log.begun` is removed.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use highwater_host::fs;

use super::{OutdatedLog, rename};
use crate::checkpoint::{Durability, write_leader_epochs};
use crate::errors::StorageError;
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::log::epoch_check::EpochCheck;
use crate::log::evicted_producers::load_evicted_files;
use crate::log::holes::{extents, gaps_between};
use crate::log::listing::{
    Listing, OUTDATED_LOG, OUTDATED_LOG_BEGUN, OUTDATED_SUFFIX, remove, sync_dir,
};
use crate::log::open::OpenLog;
use crate::log::producer_recovery::recover_producers;
use crate::log::producers::Replay;
use crate::log::recovery::{OnDisk, SegmentEnd, Trust, rebuild_missing_indexes, recover_segment};
use crate::log::trailing_bytes::TrailingBytes;
use crate::log::{Log, Rewrites};
use crate::segment::list::SegmentList;
use crate::segment::{Segment, TXN_INDEX_SUFFIX, file_name};

/// Durably takes the suffix `.outdated` off the files in `dir`, and lists the result.
fn rename_back(dir: &Path) -> Result<Listing, StorageError> {
    for name in Listing::of(dir)?.outdated_files {
        let to = dir.join(name.trim_end_matches(OUTDATED_SUFFIX));
        if !to.exists() {
            rename(&dir.join(name), &to)?;
        }
    }
    // Releases before 0.1.21 kept no indexes. An empty transaction index counts as lost, so no crash while the others
    // are rebuilt can make a segment look as if it had no aborts.
    let listing = Listing::of(dir)?;
    for base_offset in listing.lost_txn_indexes.difference(&listing.txn_indexes) {
        let path = dir.join(file_name(*base_offset, TXN_INDEX_SUFFIX));
        fs::create(&path).map_err(|error| StorageError::io("create", &path, error))?;
    }
    sync_dir(dir)?;
    Listing::of(dir)
}

fn end_renames(dir: &Path) -> Result<(), StorageError> {
    remove(&dir.join(OUTDATED_LOG_BEGUN))?;
    sync_dir(dir)
}

impl OpenLog {
    /// Lists the log's directory, after giving the log its segments back if a crash came while they were being renamed,
    /// in either direction.
    pub(in crate::log) fn list_after_renaming_back(&mut self) -> Result<Listing, StorageError> {
        let listing = Listing::of(&self.dir)?;
        if !listing.has_begun_outdating {
            return Ok(listing);
        }
        let listing = rename_back(&self.dir)?;
        if let Some(old) = OutdatedLog::read(&self.dir.join(OUTDATED_LOG_BEGUN))? {
            let (log_dir, name) = (&self.log_dir, &self.topic_partition);
            // Recovery would take a gap of compaction beyond the recovery point for lost records.
            if self.recovery_point < old.end_offset {
                log_dir.recovery_points.set(name, old.end_offset)?;
                self.recovery_point = old.end_offset;
            }
            if self.log_start_offset.unwrap_or(old.base_offsets[0]) < old.start_offset {
                log_dir.log_start_offsets.set(name, old.start_offset)?;
                self.log_start_offset = Some(old.start_offset);
            }
            // The process that crashed may have replaced a checkpoint without syncing its name.
            log_dir.sync_names()?;
        }
        end_renames(&self.dir)?;
        Ok(listing)
    }
}

impl Log {
    /// Puts the [outdated log](Self::outdated_log), if there is one, in the place of the unfinished copy, which is kept
    /// as truncated records. Nothing may be appended meanwhile.
    ///
    /// # Errors
    /// When a file cannot be read or written. The outdated log stays then, or the log is offline and has its old
    /// segments at the next start.
    pub fn restore_outdated_log(&self, now_ms: i64) -> Result<(), StorageError> {
        if self.outdated_log().is_none() {
            return Ok(());
        }
        let mut rewrites = self.rewriting.lock();
        self.check_open()?;
        let Some(old) = self.outdated_log() else {
            return Ok(());
        };
        tracing::warn!(
            topic_partition = %self.topic_partition, copied_to = self.log_end_offset(), end_offset = old.end_offset,
            "elected before its new copy of the log was complete; restoring the log that this replica had before"
        );
        let old = self.update_outdated_log(&old, old.replacement_offset.max(old.end_offset))?;
        self.begin_anew_locked(&mut rewrites, old.base_offsets[0], Some(now_ms))?;
        self.describe_old_segments(&old)?;
        self.take_old_segments(&mut rewrites, &old, now_ms)
            .inspect_err(|error| self.set_failed(error.clone()))
    }

    /// Writes the removals, gaps and leader epochs of `old`, none of which does harm to the empty log.
    fn describe_old_segments(&self, old: &OutdatedLog) -> Result<(), StorageError> {
        let dir = &self.location().dir;
        (self.history.removals).set(dir, old.removed_end, None, self.log_end_offset())?;
        // An outdated log has no hole, so whatever one of its segments lacks is a gap of compaction. The list is
        // narrowed to the real gaps once the segments are open.
        let ranges = old.base_offsets.windows(2).map(|pair| pair[0]..pair[1]);
        self.history.gaps.replace(dir, ranges.collect())?;
        let epochs = Vec::from_iter(old.epochs.iter().map(|(epoch, start)| (epoch.0, *start)));
        write_leader_epochs(dir, &epochs, Durability::Synced)
    }

    /// Replaces the empty segment by those of `old`. After an error the files are not what the log has in memory.
    fn take_old_segments(
        &self,
        rewrites: &mut Rewrites,
        old: &OutdatedLog,
        now_ms: i64,
    ) -> Result<(), StorageError> {
        let dir = &self.location().dir;
        for path in self.active_segment()?.rename_to_deleted()? {
            remove(&path)?;
        }
        self.sync_dir()?;
        rename(&dir.join(OUTDATED_LOG), &dir.join(OUTDATED_LOG_BEGUN))?;
        self.sync_dir()?;
        let listing = rename_back(dir)?;
        let (segments, tail) = self.open_old_segments(&listing, old)?;
        let extents = extents(&segments, tail.next_offset);
        self.load_old_segments(segments, tail, &listing, old, now_ms)?;
        // Any wider range would let a segment that is lost later pass for a gap of compaction.
        let gaps = gaps_between(&extents).map(|(_, gap)| gap);
        self.history.gaps.replace(dir, gaps.collect())?;
        self.outdated.store(None);
        self.forget_mark(rewrites, &mut self.writer.lock());
        self.checkpoint_flushed_below(self.log_end_offset())?;
        self.checkpoint_log_start_offset()?;
        end_renames(dir)
    }

    /// Makes the `segments` of `old`, which are in `listing` under their usual names, those of this log.
    fn load_old_segments(
        &self,
        segments: Vec<Segment>,
        tail: SegmentEnd,
        listing: &Listing,
        old: &OutdatedLog,
        now_ms: i64,
    ) -> Result<(), StorageError> {
        let dir = &self.location().dir;
        let segments = SegmentList::new(segments.into_iter().map(Arc::new).collect());
        let end_offset = tail.next_offset;
        let start_offset = old.start_offset.min(end_offset);
        let mut epochs = LeaderEpochCache::open(dir)?;
        let check = EpochCheck {
            topic_partition: &self.topic_partition,
            segments: &segments,
            start_offset,
            end_offset,
            written_end: end_offset,
        };
        check.run(&mut epochs)?;
        let mut replay = Replay {
            dir,
            may_have_snapshots: true,
            latest_snapshot: end_offset,
            mark: None,
            log_start_offset: start_offset,
            end_offset,
            log_end_offset: end_offset,
            high_watermark: end_offset,
            now_ms,
            epoch_at: &|offset| epochs.epoch_to_check(offset),
            // The next retention check forgets expired producers.
        };
        let mut writer = self.writer.lock();
        load_evicted_files(&mut writer.producers, &mut replay, &segments)?;
        let undecided = recover_producers(&mut writer.producers, &segments, listing, replay, None)?;
        self.defects.undecided.store(undecided.map(Arc::new));
        writer.index_builder = tail.index_builder;
        *self.epochs.write() = epochs;
        self.log_end_offset.store(end_offset, Ordering::Release);
        self.segments.store(Arc::new(segments));
        self.syncs.on_replaced(end_offset);
        self.high_watermark.store(end_offset, Ordering::Release);
        self.log_start_offset.store(start_offset, Ordering::Release);
        self.on_producers_rebuilt(&mut writer.producers);
        self.read_error().map_or(Ok(()), Err)
    }

    /// Opens the segments of `old`, and finds the end of the last one.
    fn open_old_segments(
        &self,
        listing: &Listing,
        old: &OutdatedLog,
    ) -> Result<(Vec<Segment>, SegmentEnd), StorageError> {
        let (dir, config) = (&self.location().dir, self.config.load_full());
        let interval = config.index_interval_bytes;
        let mut segments = Vec::new();
        for base_offset in &old.base_offsets {
            let segment = Segment::open(dir, *base_offset, &config)?;
            if !listing.txn_indexes.contains(base_offset) {
                segment.txn_index.assume_empty();
            }
            segments.push(segment);
        }
        let Some((active, rolled)) = segments.split_last_mut() else {
            return Err(StorageError::corrupt(dir, "no segment"));
        };
        rebuild_missing_indexes(rolled, listing, interval)?;
        // An append that failed, as on a full disk, may have left bytes behind the log's end.
        let mut cut = |segment: &mut Segment, damage: &TrailingBytes| {
            if damage.offset >= old.end_offset {
                segment.truncate_to(damage.position, true)
            } else {
                damage.keep_remainder(segment)
            }
        };
        let known = (Trust::Headers, OnDisk::until(old.end_offset));
        let tail = recover_segment(active, known, &mut cut, interval, true)?;
        active.write_pending()?;
        self.sync(active)?;
        Ok((segments, tail))
    }
}
