//! Cutting off the end of a log, or all of it.
//!
//! What needs space is written first, under temporary names, and the checkpoints are lowered. Then segments go from
//! the newest to the oldest, so that a crash at any point leaves a prefix of the log. An error in this second part
//! takes the log offline, because its files are no longer what it has in memory.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use highwater_host::fs;

use super::listing::{LOST_SUFFIX, remove};
use super::producers::Replay;
use super::roll_clock::RollClock;
use super::{Log, Writer};
use crate::checkpoint::LEADER_EPOCH_CHECKPOINT;
use crate::errors::{ReadError, StorageError};
use crate::file_mode::options_in;
use crate::index::AbortedTxn;
use crate::mapped_file::check_spare_descriptors;
use crate::segment::list::SegmentList;
use crate::segment::{IndexBuilder, LOG_FIRST, LOG_SUFFIX, Segment, file_name};

/// Added to a file that is not in place yet; the next start removes it.
const TEMPORARY_SUFFIX: &str = ".tmp";

impl Log {
    /// Drops every batch that reaches `offset` or beyond. Slices that were read before stay good: the kept part
    /// of a segment goes to a new file. Epochs that begin at `offset` or later are dropped even when no batch is.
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
    #[doc(hidden)]
    pub fn set_aside_from(&self, offset: i64, now_ms: i64) -> Result<(), StorageError> {
        self.cut(offset, Some(now_ms))
    }

    /// As [`Log::truncate_fully_and_start_at`], but the batches are kept for a while in `.truncated` files.
    ///
    /// # Errors
    /// Those of [`Log::truncate_to`].
    #[doc(hidden)]
    pub fn set_aside_all_and_start_at(&self, offset: i64, now_ms: i64) -> Result<(), StorageError> {
        self.begin_anew(offset, Some(now_ms))
    }

    /// With `kept_at_ms`, here and below, what is cut off is [kept](super::truncated) under that time.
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
            self.truncate_segments(&mut writer, offset, kept_at_ms)
                .inspect_err(|_| self.fail_if_unreadable())?;
        }
        let mut epochs = self.epochs.write();
        // Batches are cut off whole, so the log may end before the offset.
        epochs.truncate_from_end(offset.min(self.log_end_offset()));
        epochs.flush()
    }

    fn truncate_segments(
        &self,
        writer: &mut Writer,
        offset: i64,
        kept_at_ms: Option<i64>,
    ) -> Result<(), StorageError> {
        let segments = self.segments.load_full();
        let (last, end, new_end) = self.find_cut(&segments, offset)?;
        let size = last.size();
        last.write_pending()?;
        self.lower_checkpoints(new_end)?;
        // This segment becomes the active one, and all of that counts as dirty.
        self.location()
            .log_dir
            .cleaner_offsets
            .lower(&self.topic_partition, last.base_offset())?;
        let copy = (end < size)
            .then(|| self.copy_prefix(last, end))
            .transpose()?;
        // After the copy that the truncation cannot do without, since space may be short.
        if let Some(now_ms) = kept_at_ms.filter(|_| end < size) {
            self.keep_tail(last, end, new_end, now_ms)?;
        }
        self.check_writeback()?;
        check_spare_descriptors(&self.location().dir)?;
        let old_start = self.log_start_offset();
        self.replace_tail(writer, last, copy, new_end, kept_at_ms)
            .inspect_err(|error| self.set_failed(error.clone()))?;
        self.forget_holes(|hole| hole.start >= new_end);
        self.forget_stand_in(new_end)?;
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
        let candidates = segments.as_slice().iter().take(segments.floor(offset) + 1);
        let mut cut: Option<(&Arc<Segment>, u32, i64)> = None;
        for segment in candidates.rev() {
            let (position, end_offset) = match truncation_point(segment, offset) {
                Ok(point) => point,
                Err(ReadError::Storage(error)) => return Err(error),
                Err(error) if cut.is_some() => {
                    tracing::warn!(%error, "cannot tell where the segment before a truncation ends");
                    break;
                }
                Err(error) => return Err(StorageError::corrupt(segment.path(), error.to_string())),
            };
            if cut.is_none_or(|(_, _, later_end)| end_offset < later_end) {
                cut = Some((segment, position, end_offset));
            }
            if position > 0 || end_offset <= self.log_start_offset() {
                break;
            }
        }
        cut.ok_or_else(|| StorageError::corrupt(&*self.location().dir, "no segment"))
    }

    /// Copies the segment's first `end` bytes to a temporary file.
    fn copy_prefix(&self, segment: &Segment, end: u32) -> Result<PathBuf, StorageError> {
        let name = file_name(segment.base_offset(), LOG_SUFFIX);
        let temporary = self
            .location()
            .dir
            .join(format!("{name}{TEMPORARY_SUFFIX}"));
        let copy = || -> io::Result<()> {
            let mut options = options_in(&self.location().dir);
            let to = fs::open_with(&temporary, options.create(true).truncate(true))?;
            let copied = fs::copy(&fs::open(segment.path())?, &to, u64::from(end))?;
            if copied != u64::from(end) {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            // Some of it may be below the recovery point.
            fs::sync_data(&to)
        };
        copy().map_err(|error| {
            let _ = fs::remove_file(&temporary);
            StorageError::io("truncate", segment.path(), error)
        })?;
        Ok(temporary)
    }

    /// Makes `last`, or the shorter `copy` of it, the active segment, which ends at `new_end`.
    fn replace_tail(
        &self,
        writer: &mut Writer,
        last: &Arc<Segment>,
        copy: Option<PathBuf>,
        new_end: i64,
        kept_at_ms: Option<i64>,
    ) -> Result<(), StorageError> {
        let config = self.config.load_full();
        let mut list = self.segments.load().as_slice().to_vec();
        let dropped =
            list.split_off(list.partition_point(|kept| kept.base_offset() <= last.base_offset()));
        self.cut_off(&dropped, kept_at_ms)?;
        let active = match copy {
            Some(copy) => {
                if !dropped.is_empty() {
                    self.sync_dir()?;
                }
                Arc::new(self.replace_segment(last, &copy, new_end)?)
            }
            None => {
                // An older copy of the segment may have been laid beside a later index.
                if let (txns, true) = aborted_below(last, new_end)? {
                    replace_aborted(last, &txns)?;
                }
                Arc::clone(last)
            }
        };
        writer.index_builder = active.rebuild_indexes(config.index_interval_bytes, true)?;
        writer.roll_clock = RollClock::of_old_segment(0);
        writer.tail_is_dirty = false;
        list.pop();
        list.push(Arc::clone(&active));
        // The list first, then the ends: a reader that sees an end also sees that its list is old.
        self.segments.store(Arc::new(SegmentList::new(list)));
        self.log_end_offset.store(new_end, Ordering::Release);
        self.high_watermark.fetch_min(new_end, Ordering::AcqRel);
        // The batch that held the start may be gone; it comes back whole, if at all.
        self.log_start_offset.fetch_min(new_end, Ordering::AcqRel);
        self.reload_producers(writer, new_end)?;
        // The indexes are new files, and recovery trusts them below the recovery point.
        if active.base_offset() < self.recovery_point() {
            self.sync(&active)?;
        }
        self.sync_dir()
    }

    /// Takes the files of the last `segments` out of the log, the newest first.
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

    /// Gives `copy`, which ends at `end_offset`, the name of `old`.
    fn replace_segment(
        &self,
        old: &Segment,
        copy: &Path,
        end_offset: i64,
    ) -> Result<Segment, StorageError> {
        let (txns, _) = aborted_below(old, end_offset)?;
        old.check_writeback()?;
        old.retire();
        fs::rename(copy, old.path())
            .map_err(|error| StorageError::io("truncate", old.path(), error))?;
        let new = Segment::open(&self.location().dir, old.base_offset(), &self.config.load())?;
        replace_aborted(&new, &txns)?;
        Ok(new)
    }

    fn reload_producers(&self, writer: &mut Writer, end_offset: i64) -> Result<(), StorageError> {
        let now_ms = writer.unflushed_since_ms.unwrap_or(0);
        let replay = Replay {
            dir: &self.location().dir,
            may_have_snapshots: true,
            latest_snapshot: end_offset,
            mark: None,
            log_start_offset: self.log_start_offset(),
            end_offset,
            // Nobody expires here; the next sweep sees to that.
            now_ms,
            expiration_ms: i64::MAX,
        };
        let segments = self.segments.load_full();
        Self::rebuild_producers(&mut writer.producers, &segments, &replay, |_, _| {})?;
        self.on_producers_rebuilt(&mut writer.producers);
        Ok(())
    }

    /// Drops everything and begins anew at `offset`, as a follower does whose leader no longer has what follows.
    ///
    /// # Errors
    /// As [`Log::truncate_to`].
    pub fn truncate_fully_and_start_at(&self, offset: i64) -> Result<(), StorageError> {
        self.begin_anew(offset, None)
    }

    fn begin_anew(&self, offset: i64, kept_at_ms: Option<i64>) -> Result<(), StorageError> {
        let mut rewrites = self.rewriting.lock();
        let mut writer = self.writer.lock();
        self.check_open()?;
        tracing::info!(topic_partition = %self.topic_partition, offset, "dropping all segments");
        check_spare_descriptors(&self.location().dir)?;
        rewrites.truncations += 1;
        self.forget_mark(&mut rewrites, &mut writer);
        let new = if offset == self.log_end_offset() && kept_at_ms.is_none() {
            self.discard_all_before_end(&mut writer)?
        } else {
            self.replace_all_segments(offset, kept_at_ms)?
        };
        self.forget_holes(|_| true);
        self.segments.store(Arc::new(SegmentList::new(vec![new])));
        self.log_end_offset.store(offset, Ordering::Release);
        self.log_start_offset.store(offset, Ordering::Release);
        self.high_watermark.store(offset, Ordering::Release);
        self.recovery_point.store(offset, Ordering::Release);
        self.synced_offset.store(offset, Ordering::SeqCst);
        writer.index_builder = IndexBuilder::new();
        writer.roll_clock = RollClock::of_old_segment(0);
        writer.tail_is_dirty = false;
        writer.producers.clear(offset);
        self.on_producers_rebuilt(&mut writer.producers);
        {
            let mut epochs = self.epochs.write();
            epochs.clear();
            epochs.flush()?;
        }
        self.forget_stand_in(offset)?;
        self.checkpoint_log_start_offset()
    }

    /// The log ends at `end_offset` now, so an empty segment there stands in for no lost ones any more.
    fn forget_stand_in(&self, end_offset: i64) -> Result<(), StorageError> {
        let dir = &self.location().dir;
        let mark = dir.join(file_name(end_offset, LOST_SUFFIX));
        if !mark.exists() {
            return Ok(());
        }
        remove(&mark).and_then(|()| self.sync_dir())
    }

    /// Leaves one empty segment at the log's end. It comes first and the others go from the oldest on, so that no
    /// crash moves the end back: the replica may be in sync, and whoever elects it counts on that offset.
    fn discard_all_before_end(&self, writer: &mut Writer) -> Result<Arc<Segment>, StorageError> {
        let config = self.config.load_full();
        let active = self.roll(writer, &config, 0)?;
        self.settle_tail(writer, &active)?;
        let discard = || {
            self.remove_snapshots(|_| true);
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

    /// Before the log start moves up: after a crash the old file would make it look as if segments had been
    /// [lost](super::holes). A start finds the epochs of the batches that are left.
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
        Segment::create_with_suffix(&self.location().dir, offset, TEMPORARY_SUFFIX, &config)?;
        self.location()
            .log_dir
            .cleaner_offsets
            .remove(&self.topic_partition)?;
        // Whichever old segments a crash leaves, they do not end before the recovery point.
        self.lower_checkpoints(offset.min(self.log_start_offset()))?;
        let replace = || {
            self.cut_off(self.segments.load_full().as_slice(), kept_at_ms)?;
            self.remove_snapshots(|_| true);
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

/// The transactions in the index of `segment` that were aborted before `end_offset`, and whether it has others.
fn aborted_below(
    segment: &Segment,
    end_offset: i64,
) -> Result<(Vec<AbortedTxn>, bool), StorageError> {
    let index = &segment.txn_index;
    let all = index
        .entries()
        .map_err(|error| StorageError::io("read", index.path(), error))?;
    let kept = Vec::from_iter(
        all.iter()
            .copied()
            .filter(|txn| txn.last_offset < end_offset),
    );
    let has_others = kept.len() < all.len();
    Ok((kept, has_others))
}

fn replace_aborted(segment: &Segment, txns: &[AbortedTxn]) -> Result<(), StorageError> {
    let index = &segment.txn_index;
    index
        .replace(txns)
        .map_err(|error| StorageError::io("write", index.path(), error))
}

/// The position and the offset at which the segment ends without the batches that reach `offset`.
fn truncation_point(segment: &Segment, offset: i64) -> Result<(u32, i64), ReadError> {
    let (position, first_dropped) = match segment.find(offset, segment.size())? {
        Some(found) => (found.position, found.header.base_offset),
        None => (segment.size(), offset),
    };
    let last_kept = segment.last_before(first_dropped)?;
    segment.check_readable()?;
    Ok((
        position,
        last_kept.map_or(segment.base_offset(), |last| last.next_offset()),
    ))
}
