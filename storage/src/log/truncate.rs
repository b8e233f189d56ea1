//! Cutting off the end of a log, or all of it.
//!
//! The checkpoints are lowered first. Then segments go from the newest to the oldest, and the last one that stays is
//! shortened in place, so that a crash at any point leaves a prefix of the log. All of that is on disk before the next
//! append. An error in this second part takes the log offline, because its files are no longer what it has in memory.
//!
//! For example, a log has the segments 0, 100 and 200, and a batch holds offsets 148 to 152. `truncate_to(150)` lowers
//! the checkpoints to 148, deletes segment 200, and shortens segment 100 to the start of that batch, since batches are
//! removed whole. The log then ends at 148, and producer state is rebuilt up to there.
//!
//! Damage before the offset stays, also if the log then ends in it: a replica that is in sync must not lose offsets that
//! are committed, and a repair brings their records back.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::defects::undecided::Undecided;
use super::evicted_producers::load_evicted_files;
use super::listing::{LOST_SUFFIX, Listing, remove};
use super::producer_recovery::recover_producers;
use super::producers::Replay;
use super::recovery::{OnDisk, Trust, recover_segment};
use super::recovery_mark::RECOVERY_MARK;
use super::roll_clock::RollClock;
use super::{Log, Rewrites, Writer};
use crate::checkpoint::LEADER_EPOCH_CHECKPOINT;
use crate::errors::{ReadError, StorageError};
use crate::mapped_file::check_spare_descriptors;
use crate::segment::check::{DamagedBytes, Fault};
use crate::segment::list::SegmentList;
use crate::segment::{IndexBuilder, LOG_FIRST, Segment, file_name};

/// Added to a file that is not in place yet; the next start removes it.
const TEMPORARY_SUFFIX: &str = ".tmp";

impl Log {
    /// Removes every batch with an offset at or above `offset`, so the log may end below `offset` afterwards. Slices
    /// that were read before stay valid. Leader epochs that begin at `offset` or later are removed even when no batch
    /// is.
    ///
    /// # Errors
    /// When a file cannot be written; the log has all its records, or is truncated, or is offline.
    pub fn truncate_to(&self, offset: i64) -> Result<(), StorageError> {
        self.cut(offset, None)
    }

    /// As [`Log::truncate_to`], but the batches are kept for a while in `.truncated` files.
    ///
    /// # Errors
    /// Those of [`Log::truncate_to`].
    pub fn set_aside_from(&self, offset: i64, now_ms: i64) -> Result<(), StorageError> {
        self.cut(offset, Some(now_ms))
    }

    /// As [`Log::truncate_fully_and_start_at`], but the batches are kept for a while in `.truncated` files.
    ///
    /// # Errors
    /// Those of [`Log::truncate_to`].
    pub fn set_aside_all_and_start_at(&self, offset: i64, now_ms: i64) -> Result<(), StorageError> {
        self.begin_anew(offset, Some(now_ms))
    }

    /// Truncates the log to `offset`, or empties it if `offset` is below the log start. With `kept_at_ms`, the removed
    /// batches are [kept](super::truncated) in files named after that time; the functions below pass it on.
    fn cut(&self, offset: i64, kept_at_ms: Option<i64>) -> Result<(), StorageError> {
        let mut rewrites = self.rewriting.lock();
        let mut writer = self.writer.lock();
        self.check_open()?;
        let log_end_offset = self.log_end_offset();
        if offset < self.log_start_offset() {
            drop((writer, rewrites));
            return self.begin_anew(offset, kept_at_ms);
        }
        if offset < log_end_offset {
            if offset < self.high_watermark() {
                tracing::warn!(
                    topic_partition = %self.topic_partition, offset, high_watermark = self.high_watermark(),
                    "truncating below the high watermark"
                );
            } else {
                tracing::info!(topic_partition = %self.topic_partition, offset, log_end_offset, "truncating");
            }
            rewrites.truncations += 1;
            self.forget_mark(&mut rewrites, &mut writer);
            self.truncate_segments(&mut rewrites, &mut writer, offset, kept_at_ms)
                .inspect_err(|_| self.fail_if_unreadable())?;
        }
        let mut epochs = self.epochs.write();
        // Batches are cut off whole, so the log may end before the offset.
        epochs.truncate_from_end(offset.min(self.log_end_offset()));
        self.on_shortened.call();
        epochs.flush()?;
        drop((epochs, writer));
        if offset < log_end_offset && self.active_segment()?.has_damage() {
            // Only the recovery point can tell a start where a log ends that ends in damage.
            self.checkpoint_flushed_below(self.log_end_offset())?;
            self.defects.damage.forget(&self.mended()?);
            self.list_recovered_damage()?;
        }
        Ok(())
    }

    /// Removes the batches that reach `offset`: lowers the checkpoints, then shortens the log. The caller holds the
    /// rewriting and the writer lock, and truncates the leader epochs afterwards.
    fn truncate_segments(
        &self,
        rewrites: &mut Rewrites,
        writer: &mut Writer,
        offset: i64,
        kept_at_ms: Option<i64>,
    ) -> Result<(), StorageError> {
        debug_assert!(
            self.rewriting.is_locked() && offset < self.log_end_offset(),
            "a truncation lacks the rewriting lock, or has nothing to remove"
        );
        let segments = self.segments.load_full();
        let (last, end, new_end) = self.find_cut(&segments, offset)?;
        last.write_pending()?;
        // The segment keeps its inode, so an old recovery mark could be taken as valid for the batches that replace
        // these.
        remove(&self.location().dir.join(RECOVERY_MARK))?;
        self.lower_checkpoints(new_end)?;
        self.remove_start_file_beyond(new_end)?;
        // This segment becomes the active one, so all of it counts as dirty for compaction again.
        self.location()
            .log_dir
            .cleaner_offsets
            .lower(&self.topic_partition, last.base_offset())?;
        if let Some(now_ms) = kept_at_ms.filter(|_| end < last.size()) {
            self.keep_tail(last, end, new_end, now_ms)?;
        }
        // The shortened segment gets new descriptors, which would not report a failed writeback of earlier writes.
        self.on_writeback(last.finish_writeback())?;
        self.check_writeback()?;
        check_spare_descriptors(&self.location().dir)?;
        let old_start = self.log_start_offset();
        self.replace_tail(rewrites, writer, last, end, new_end, kept_at_ms)
            .and_then(|()| self.trim_gaps())
            .inspect_err(|error| self.set_failed(error.clone()))?;
        (self.defects.holes).forget(&self.dir(), |hole| hole.start >= new_end);
        self.forget_placeholder(new_end)?;
        if new_end < old_start {
            self.checkpoint_log_start_offset()?;
        }
        Ok(())
    }

    /// The segment that will be the last, and the position and the offset at which it will end.
    ///
    /// That is behind the last batch that stays, in whichever segment: only batches take a follower or a consumer
    /// to the end of a log, so it must not end in a gap that compaction has left.
    fn find_cut<'a>(
        &self,
        segments: &'a SegmentList,
        offset: i64,
    ) -> Result<(&'a Arc<Segment>, u32, i64), StorageError> {
        let candidates = segments.as_slice().iter().enumerate();
        let mut cut: Option<(&Arc<Segment>, u32, i64)> = None;
        for (index, segment) in candidates.take(segments.index_for(offset) + 1).rev() {
            let point = self.truncation_point(segments, index, offset);
            let (position, end_offset) = point.map_err(|error| self.storage_error(error))?;
            if cut.is_none_or(|(_, _, later_end)| end_offset < later_end) {
                cut = Some((segment, position, end_offset));
            }
            if position > 0 || end_offset <= self.log_start_offset() {
                break;
            }
        }
        cut.ok_or_else(|| StorageError::corrupt(&*self.location().dir, "no segment"))
    }

    /// Where the segment at `index` would end if truncated to `offset`: the position, and the offset behind the last
    /// batch that stays, which is the base offset if none does.
    fn truncation_point(
        &self,
        segments: &SegmentList,
        index: usize,
        offset: i64,
    ) -> Result<(u32, i64), ReadError> {
        // A wrong index entry could begin the walk with the batch that reaches `offset`, and hide the end of the one before.
        let mut from = offset;
        loop {
            let (point, first_offset) = self.walk_checked(segments, index, from, |batches| {
                let start = batches.position();
                let first_offset = batches.peek().map(|first| first.base_offset);
                let mut point = (start, batches.next_offset());
                while let Some(batch) = batches.next() {
                    point = match batch {
                        Ok(batch) if batch.header.last_offset() >= offset => break,
                        Ok(batch) => (batch.end_position(), batch.header.next_offset()),
                        Err(fault) => {
                            let damaged = batches.pass(&fault);
                            if stays(&damaged, &fault, offset) {
                                (damaged.positions.end, damaged.offsets.end.min(offset))
                            } else if damaged.offsets.is_empty() {
                                continue;
                            } else {
                                break;
                            }
                        }
                    };
                }
                Ok((
                    point,
                    first_offset.filter(|_| start > 0 && point.0 == start),
                ))
            })?;
            match first_offset {
                Some(first_offset) => from = first_offset.min(from - 1),
                None => return Ok(point),
            }
        }
    }

    /// Makes the first `size` bytes of `last`, which end at offset `new_end`, the active segment. Removes all later
    /// segments, rebuilds producer state, and forces the result to disk.
    fn replace_tail(
        &self,
        rewrites: &mut Rewrites,
        writer: &mut Writer,
        last: &Arc<Segment>,
        size: u32,
        new_end: i64,
        kept_at_ms: Option<i64>,
    ) -> Result<(), StorageError> {
        let config = self.config.load_full();
        let mut list = self.segments.load().as_slice().to_vec();
        let dropped =
            list.split_off(list.partition_point(|kept| kept.base_offset() <= last.base_offset()));
        self.cut_off(&dropped, kept_at_ms)?;
        // The later segments must be durably gone first, or a power cut could leave them behind a gap.
        if !dropped.is_empty() {
            self.sync_dir()?;
        }
        let mut active = last.prefix(&self.location().dir, size, new_end, &config)?;
        // Damage among the batches that stay is for readers to find.
        let (leave, interval) = (&mut |_: &mut _, _: &_| Ok(()), config.index_interval_bytes);
        let known = (Trust::Headers, OnDisk::until(new_end));
        let tail = recover_segment(&mut active, known, leave, interval, true)?;
        let active = Arc::new(active);
        writer.index_builder = tail.index_builder;
        writer.roll_clock = RollClock::of_old_segment(0);
        writer.tail_is_dirty = false;
        list.pop();
        list.push(Arc::clone(&active));
        // The list first, then the ends: a reader that sees an end also sees that its list is old.
        self.segments.store(Arc::new(SegmentList::new(list)));
        self.log_end_offset.store(new_end, Ordering::Release);
        self.syncs.on_truncated(new_end);
        self.high_watermark.fetch_min(new_end, Ordering::AcqRel);
        // The batch that held the log start offset may have been removed. If it is fetched again, it comes back whole.
        self.log_start_offset.fetch_min(new_end, Ordering::AcqRel);
        // A map that `active` makes meanwhile ends at its size, and so has none of the bytes that go.
        active.take_over_from(last)?;
        self.reload_producers(rewrites, writer, new_end)?;
        // Without a sync, a power cut could bring the removed batches back among later ones.
        self.sync(&active)?;
        self.sync_dir()
    }

    /// Takes the files of `segments`, the last ones of the log, out of it, the newest first. With `kept_at_ms` their
    /// batches are kept as `.truncated` files.
    fn cut_off(
        &self,
        segments: &[Arc<Segment>],
        kept_at_ms: Option<i64>,
    ) -> Result<(), StorageError> {
        let delay_ms = self.config.load().file_delete_delay_ms;
        for segment in segments.iter().rev() {
            if let Some(now_ms) = kept_at_ms {
                self.keep_segment(segment, now_ms)?;
            }
            self.discard([segment], delay_ms)?;
        }
        Ok(())
    }

    /// Rebuilds producer state for a log that was repaired, or truncated to `end_offset`.
    pub(super) fn reload_producers(
        &self,
        rewrites: &mut Rewrites,
        writer: &mut Writer,
        end_offset: i64,
    ) -> Result<(), StorageError> {
        let mut replay = Replay {
            dir: &self.location().dir,
            may_have_snapshots: true,
            latest_snapshot: end_offset,
            mark: None,
            log_start_offset: self.log_start_offset(),
            end_offset,
            log_end_offset: end_offset,
            high_watermark: self.high_watermark(),
            now_ms: highwater_host::clock::now_ms(),
            epoch_at: &|offset| self.epoch_to_check(offset),
        };
        let segments = self.segments.load_full();
        if !writer.producers.evicted_files().is_empty() {
            load_evicted_files(&mut writer.producers, &mut replay, &segments)?;
        }
        let producers = &mut writer.producers;
        let undecided = if self.defects.undecided.load().is_some() {
            // Each abort behind the damage was indexed without it.
            self.forget_txn_checksums(rewrites);
            let mut listing = Listing::default();
            listing.has_undecided = true;
            recover_producers(producers, &segments, &listing, replay, None)?
        } else {
            let skipped = Self::rebuild_producers(producers, &segments, &replay, |_, _| {})?;
            let undecided = Undecided::after(&skipped, end_offset);
            (undecided.iter()).try_for_each(|it| it.write(replay.dir))?;
            undecided
        };
        self.defects.undecided.store(undecided.map(Arc::new));
        self.on_producers_rebuilt(&mut writer.producers);
        Ok(())
    }

    /// Drops everything and begins anew at `offset`, as a follower does whose leader no longer has what follows.
    ///
    /// # Errors
    /// Those of [`Log::truncate_to`].
    pub fn truncate_fully_and_start_at(&self, offset: i64) -> Result<(), StorageError> {
        self.begin_anew(offset, None)
    }

    /// Replaces the whole log by an empty one that starts and ends at `offset`. With `kept_at_ms` the old batches are
    /// kept as `.truncated` files.
    fn begin_anew(&self, offset: i64, kept_at_ms: Option<i64>) -> Result<(), StorageError> {
        let begin_at =
            |offset| self.begin_anew_locked(&mut self.rewriting.lock(), offset, kept_at_ms);
        let begun = begin_at(offset);
        let end = self.log_end_offset();
        let is_full = begun.as_ref().is_err_and(StorageError::is_storage_full);
        if !is_full || offset <= end || kept_at_ms.is_some() {
            return begun;
        }
        // Each step frees space for the next. The first needs no new file, and the second lowers no checkpoint.
        let log_dir = &self.location().log_dir;
        log_dir.note_shortage();
        self.delete_segments(&self.config.load_full(), 0, 0, |_, end_offset| {
            end_offset < end
        })?;
        log_dir.unlink_deleted(i64::MAX);
        self.flush_owed_epochs();
        begin_at(end)?;
        log_dir.unlink_deleted(i64::MAX);
        begin_at(offset)
    }

    /// As [`Log::begin_anew`], for a caller that holds the rewriting lock.
    pub(super) fn begin_anew_locked(
        &self,
        rewrites: &mut Rewrites,
        offset: i64,
        kept_at_ms: Option<i64>,
    ) -> Result<(), StorageError> {
        let mut writer = self.writer.lock();
        self.check_open()?;
        tracing::info!(
            topic_partition = %self.topic_partition, offset,
            "truncating the whole log: dropping all segments"
        );
        check_spare_descriptors(&self.location().dir)?;
        if offset < self.log_end_offset() {
            self.void_evidence_for_loss()?;
        }
        rewrites.truncations += 1;
        self.forget_mark(rewrites, &mut writer);
        let new = if offset == self.log_end_offset() && kept_at_ms.is_none() {
            self.discard_all_before_end(&mut writer)?
        } else {
            self.replace_all_segments(offset, kept_at_ms)?
        };
        (self.defects.holes).forget(&self.dir(), |_| true);
        // The next start removes the file.
        self.defects.undecided.store(None);
        self.segments.store(Arc::new(SegmentList::new(vec![new])));
        self.log_end_offset.store(offset, Ordering::Release);
        self.log_start_offset.store(offset, Ordering::Release);
        self.high_watermark.store(offset, Ordering::Release);
        self.syncs.on_replaced(offset);
        writer.index_builder = IndexBuilder::new();
        writer.roll_clock = RollClock::of_old_segment(0);
        writer.tail_is_dirty = false;
        writer.producers.clear(offset);
        writer.producers.set_evicted_files([]);
        self.on_producers_rebuilt(&mut writer.producers);
        self.on_shortened.call();
        self.trim_gaps()
            .inspect_err(|error| self.set_failed(error.clone()))?;
        {
            let mut epochs = self.epochs.write();
            epochs.clear();
            epochs.flush()?;
        }
        self.forget_placeholder(offset)?;
        // The name of the only segment tells the start, unless the checkpoint has a higher one.
        let checkpoint = &self.location().log_dir.log_start_offsets;
        checkpoint.lower(&self.topic_partition, offset)
    }

    /// Removes the `.lost` file at `end_offset`, if there is one. The log ends there now, so an empty segment at that
    /// offset is no longer a placeholder for lost ones.
    fn forget_placeholder(&self, end_offset: i64) -> Result<(), StorageError> {
        let dir = &self.location().dir;
        let mark = dir.join(file_name(end_offset, LOST_SUFFIX));
        if !mark.exists() {
            return Ok(());
        }
        remove(&mark).and_then(|()| self.sync_dir())
    }

    /// Rolls an empty segment at the log end, deletes all others, and returns the new one. The others go from the
    /// oldest on, so that no crash moves the log end back: the replica may be in sync, and an election relies on that
    /// offset.
    fn discard_all_before_end(&self, writer: &mut Writer) -> Result<Arc<Segment>, StorageError> {
        let config = self.config.load_full();
        let active = self.roll_for_deletion(writer, &config, 0, self.size_in_bytes())?;
        self.remove_failed_append(writer, &active)?;
        let discard = || {
            self.remove_snapshots(|_| true);
            self.remove_evicted_files()?;
            self.remove_epoch_checkpoint()?;
            self.sync_dir()?;
            let segments = self.segments.load_full();
            let old = segments.as_slice().iter();
            let old = old.filter(|old| !Arc::ptr_eq(old, &active));
            self.discard(old, config.file_delete_delay_ms)?;
            self.sync_dir()
        };
        discard().inspect_err(|error| self.set_failed(error.clone()))?;
        Ok(active)
    }

    /// Removes `leader-epoch-checkpoint` before the log start moves up. After a crash the old file would make it look
    /// as if segments had been [lost](super::holes). Without it, a start finds the epochs in the batches that are left.
    fn remove_epoch_checkpoint(&self) -> Result<(), StorageError> {
        remove(&self.location().dir.join(LEADER_EPOCH_CHECKPOINT))
    }

    /// Puts an empty segment that begins at `offset` in the place of all files.
    fn replace_all_segments(
        &self,
        offset: i64,
        kept_at_ms: Option<i64>,
    ) -> Result<Arc<Segment>, StorageError> {
        let config = self.config.load_full();
        let location = self.location();
        (location.log_dir).create_segment(&location.dir, offset, TEMPORARY_SUFFIX, &config)?;
        self.location()
            .log_dir
            .cleaner_offsets
            .remove(&self.topic_partition)?;
        // Whichever old segments a crash leaves, they do not end before the recovery point.
        self.lower_checkpoints(offset.min(self.log_start_offset()))?;
        self.remove_start_file_beyond(offset)?;
        let replace = || {
            self.cut_off(self.segments.load_full().as_slice(), kept_at_ms)?;
            self.remove_snapshots(|_| true);
            self.remove_evicted_files()?;
            self.remove_epoch_checkpoint()?;
            self.sync_dir()?;
            Segment::rename_files(
                &self.location().dir,
                offset,
                LOG_FIRST,
                TEMPORARY_SUFFIX,
                "",
            )?;
            self.sync_dir()?;
            Segment::open(&self.location().dir, offset, &config)
        };
        let new = replace().inspect_err(|error| self.set_failed(error.clone()))?;
        Ok(Arc::new(new))
    }
}

/// Whether the `damaged` bytes, which begin with `fault`, stay in a log that is truncated to `offset`. If they reach beyond
/// it, they go if their batches have their checksums, since those that are to be removed could pass for sound afterwards.
fn stays(damaged: &DamagedBytes, fault: &Fault, offset: i64) -> bool {
    damaged.hides_records()
        && damaged.offsets.start < offset
        && (damaged.offsets.end <= offset || matches!(fault, Fault::Batch(_)))
}
