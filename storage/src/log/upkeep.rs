//! Upkeep: the background work for a log that is appended to. The log is correct without any of it.
//!
//! - Reserving disk space ahead of appends, and starting writeback right behind them, so that appends do not wait for
//!   the disk.
//! - Writing [recovery marks](super::recovery_mark), so that a start after a killed process has little to verify.
//! - Flushing the active segment now and then, so that a start after a power cut has little to verify.
//!
//! An append only puts its log into one of the [queues](crate::upkeep) of its directory, each time the active segment
//! has grown by a step.

use std::io::ErrorKind;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use highwater_host::{clock, fs};
use parking_lot::MutexGuard;

use super::listing::remove;
use super::recovery_mark::{RECOVERY_MARK, RecoveryMark};
use super::{Log, Rewrites, Writer};
use crate::errors::StorageError;
use crate::log_dir::LogDir;
use crate::producer_state::snapshot_file;
use crate::record_batch::BatchId;
use crate::segment::Segment;
use crate::types::CLUSTER_METADATA_TOPIC;
use crate::upkeep::{
    DiskState, RESPONSIVE_WITHIN, UpkeepSettings, affordable, is_disk_behind, space_to_reserve,
    step_bytes,
};

/// A sweep asks for a recovery mark once the log has grown by the usual distance between marks divided by this.
const SWEEP_DIVISOR: u32 = 16;
/// A sweep flushes the active segment each time the log has grown by this many distances between marks.
const MARKS_PER_FLUSH: u64 = 64;
/// A recovery mark copies all producers while appends wait, so each this many producers add one distance between marks.
const PRODUCERS_PER_STEP: u64 = 256;
/// A log releases its reserved space when that exceeds this many times what it has lately appended.
const IDLE_FACTOR: u64 = 32;

type PreparedMark = (RecoveryMark, Vec<Arc<Segment>>);

impl Log {
    /// The settings of upkeep, the background work for appends (reserving space, early writeback, recovery marks), or
    /// `None` if the log gets none. The metadata log gets none: the quorum relies on the space that is
    /// [reserved](Log::reserve_space) there, which upkeep would release.
    fn upkeep_settings(&self, log_dir: &LogDir) -> Option<UpkeepSettings> {
        let settings = log_dir.upkeep.settings.get().copied();
        settings.filter(|_| *self.topic_partition.topic != *CLUSTER_METADATA_TOPIC)
    }

    /// The bytes that were appended since the log was opened.
    fn appended_bytes(&self) -> u64 {
        self.appended_bytes.load(Ordering::Relaxed)
    }

    /// Counts an append that grew the active segment from `old_size` to `size`, and queues the log for the background
    /// work that this makes due. The caller holds the writer lock.
    pub(super) fn ask_for_upkeep(&self, old_size: u32, size: u32) {
        debug_assert!(
            self.writer.is_locked(),
            "an append is counted without the writer lock"
        );
        self.note_use();
        let before = self.appended_bytes();
        self.appended_bytes
            .store(before + u64::from(size - old_size), Ordering::Relaxed);
        let location = self.location.load();
        let Some(settings) = self.upkeep_settings(&location.log_dir) else {
            return;
        };
        location
            .log_dir
            .upkeep
            .bursts
            .on_appended((size - old_size).into());
        let has_passed = |step| old_size.checked_div(step) != size.checked_div(step);
        let has_rolled = old_size == 0 && before > 0;
        if has_rolled || has_passed(step_bytes(&settings)) {
            location.log_dir.upkeep.steps.push(&self.topic_partition);
        }
        if has_passed(settings.writeback_bytes) {
            location
                .log_dir
                .upkeep
                .writeback
                .push(&self.topic_partition);
        }
    }

    /// Asks the kernel to write the unflushed segments to disk, in whole pieces of `log.writeback.bytes`, so that a
    /// later flush has little to wait for. This is no sync.
    pub(crate) fn start_writeback(&self) {
        let piece_bytes = self.location().log_dir.upkeep.writeback_bytes();
        let segments = self.segments.load_full();
        for segment in &segments.as_slice()[segments.index_for(self.recovery_point())..] {
            segment.start_writeback(piece_bytes);
        }
    }

    /// Runs `work` with the rewriting lock and the active segment. Skips it if the log is closed or the lock is taken:
    /// other logs must not wait for that, and the next step or sweep comes soon.
    fn try_upkeep(&self, work: impl FnOnce(&mut Rewrites, &Arc<Segment>)) {
        if let Some(mut rewrites) = self.rewriting.try_lock()
            && self.check_open().is_ok()
            && let Ok(active) = self.active_segment()
        {
            work(&mut rewrites, &active);
        }
    }

    /// Does one round of background work for a busy log: reserves disk space ahead of appends, writes pending index
    /// entries, and, if due, queues the log for a recovery mark, which shortens recovery after a killed process.
    pub(crate) fn upkeep_step(&self) {
        self.try_upkeep(|rewrites, active| {
            let log_dir = &self.location().log_dir;
            let Some(settings) = self.upkeep_settings(log_dir) else {
                return;
            };
            if !is_disk_behind(&settings, active.bytes_before_writeback())
                || log_dir.upkeep.bursts.pauses_writeback()
            {
                self.reserve_ahead(rewrites, active, DiskState::Unknown);
            }
            if let Err(error) = active.write_pending() {
                tracing::warn!(%error, "cannot write index entries, trying again later");
            }
            // Half the distance, since steps are unevenly spaced and a mark would otherwise often come a whole step
            // late.
            self.mark_if_due(rewrites, settings.recovery_mark_bytes.div_ceil(2));
        });
    }

    /// The periodic part of a log's background work: releases the reserved disk space of rolled segments and of a log
    /// that has slowed down. Also queues a log that grows too slowly to ask itself for a recovery mark, which shortens
    /// recovery after a killed process.
    pub(crate) fn sweep_upkeep(&self, now_ms: i64) {
        self.try_upkeep(|rewrites, active| {
            if let Some(settings) = self.upkeep_settings(&self.location().log_dir) {
                self.mark_if_due(
                    rewrites,
                    settings.recovery_mark_bytes.div_ceil(SWEEP_DIVISOR),
                );
            }
            rewrites.pace.on_time(now_ms, self.appended_bytes());
            let recent = rewrites.pace.recent_bytes(self.appended_bytes());
            self.release_space(recent * IDLE_FACTOR < u64::from(active.reserved_bytes()));
        });
    }

    /// Reserves more disk space behind the end of `active` if that is due, up to `segment.bytes`. Does nothing if the
    /// disk is short of space or cannot reserve.
    fn reserve_ahead(&self, rewrites: &Rewrites, active: &Arc<Segment>, disk: DiskState) {
        let log_dir = &self.location().log_dir;
        let recent = rewrites.pace.recent_bytes(self.appended_bytes());
        let due = |settings| space_to_reserve(&settings, recent, active.reserved_bytes(), disk);
        let Some(bytes) = self.upkeep_settings(log_dir).and_then(due) else {
            return;
        };
        let (upkeep, size) = (&log_dir.upkeep, active.size());
        let end = size
            .saturating_add(bytes)
            .min(self.config.load().segment_bytes);
        let more = end
            .saturating_sub(size)
            .saturating_sub(active.reserved_bytes());
        if more == 0 || upkeep.is_reserving_unsupported.load(Ordering::Relaxed) || log_dir.is_full()
        {
            return;
        }
        let granted = affordable(more, log_dir.space().1, upkeep.reserved_bytes(), disk);
        if granted == 0 {
            return;
        }
        let reserved = active.reserve_until(end - (more - granted));
        upkeep.on_reserved(active);
        match reserved {
            Ok(()) => {}
            Err(error) if error.kind() == ErrorKind::Unsupported => {
                upkeep
                    .is_reserving_unsupported
                    .store(true, Ordering::Relaxed);
            }
            Err(error) => {
                let error = StorageError::io("reserve space for", active.path(), error);
                tracing::warn!(%error, "appending without reserved space");
                if error.is_storage_full() {
                    log_dir.note_shortage();
                }
            }
        }
    }

    /// Releases the reserved space of all segments, for a disk that is nearly full.
    pub(crate) fn release_all_space(&self) {
        self.try_upkeep(|_, _| self.release_space(true));
    }

    /// Releases the reserved space of the rolled segments, and optionally of the active one. The caller holds the
    /// rewriting lock, without which a truncation could make a rolled segment the active one.
    fn release_space(&self, also_of_active: bool) {
        debug_assert!(
            self.rewriting.is_locked(),
            "space is released without the rewriting lock"
        );
        let segments = self.segments.load_full();
        let Some((active, rolled)) = segments.as_slice().split_last() else {
            return;
        };
        rolled.iter().for_each(|segment| segment.release_space());
        if also_of_active && active.reserved_bytes() > 0 && !self.config.load().preallocate {
            let _writer = self.writer.lock();
            active.release_space();
        }
    }

    /// Queues the log for a new recovery mark, the file that says how far a start may skip verification, if `distance`
    /// bytes are not covered by one. A log with many producers waits longer, since the mark holds their state. A
    /// `distance` of 0 turns marks off.
    fn mark_if_due(&self, rewrites: &Rewrites, distance: u32) {
        let steps = 1 + rewrites.marked_producers / PRODUCERS_PER_STEP;
        let appended = self.appended_bytes() - rewrites.appended_at_mark;
        if distance > 0 && rewrites.unmarked_bytes + appended >= u64::from(distance) * steps {
            let upkeep = &self.location().log_dir.upkeep;
            upkeep.marks.push(&self.topic_partition);
        }
    }

    /// Writes the `recovery-mark` file for the present log end, once all before it is written back, so that a start
    /// after a killed process verifies only what follows. An error is only logged.
    pub(crate) fn mark(&self) {
        // The files are closed again at once: after a crash, thousands of idle logs may be due together.
        let written = self
            .active_segment()
            .and_then(|active| active.use_briefly(|| self.write_mark()));
        self.note_use();
        if let Err(error) = written {
            tracing::warn!(%error, "cannot write the recovery mark; a start after a crash will check more");
        }
    }

    /// Writes the `recovery-mark` file, which says how far a start may skip verifying the log. It first waits, without
    /// a lock, for the writeback of the segments that the mark covers, and writes nothing if they have changed
    /// meanwhile. That wait also shows whether this is a good moment to reserve space.
    fn write_mark(&self) -> Result<(), StorageError> {
        let mut rewrites = self.rewriting.lock();
        let Some((mark, segments)) = self.prepare_mark(&mut rewrites)? else {
            return Ok(());
        };
        let (truncations, began) = (rewrites.truncations, clock::now());
        MutexGuard::unlocked(&mut rewrites, || {
            self.on_writeback(
                segments
                    .iter()
                    .try_for_each(|segment| segment.finish_writeback()),
            )
        })?;
        let current = self.segments.load_full();
        if self.check_open().is_err()
            || rewrites.truncations != truncations
            || !segments.iter().all(|segment| current.contains(segment))
        {
            return Ok(());
        }
        // If a flush has already written everything, a short wait says nothing about the disk.
        if self.synced_offset() < mark.offset() && began.elapsed() < RESPONSIVE_WITHIN {
            self.reserve_ahead(&rewrites, &self.active_segment()?, DiskState::Responsive);
        }
        let dir = &self.location().dir;
        let written = mark.write(dir);
        self.syncs.on_marked();
        if self.failure().is_some() {
            self.syncs.remove_mark(&self.location().dir);
        }
        written.map_err(|error| StorageError::io("write", dir.join(RECOVERY_MARK), error))
    }

    /// Builds a recovery mark, which lets a start skip verifying the log up to its present end, and writes the pending
    /// index entries. Returns it with the unflushed segments whose writeback must end before it is stored, or `None` if
    /// no mark is possible.
    fn prepare_mark(&self, rewrites: &mut Rewrites) -> Result<Option<PreparedMark>, StorageError> {
        (rewrites.unmarked_bytes, rewrites.appended_at_mark) = (0, self.appended_bytes());
        if self.check_open().is_err() || self.active_segment()?.cache_id().is_none() {
            return Ok(None);
        }
        let writer = self.writer.lock();
        if !self.may_store_producers(&writer) {
            return Ok(None);
        }
        let (producers, end_offset) = (writer.producers.snapshot(), self.log_end_offset());
        let (segments, last_batch) = (self.segments.load_full(), writer.last_batch);
        drop(writer);
        rewrites.marked_producers = producers.entries.len() as u64;
        let marked = &segments.as_slice()[segments.index_for(end_offset - 1)];
        let last_batch = last_batch.or_else(|| marked.last_before(end_offset).ok()?);
        let last_batch = last_batch.as_ref().map(BatchId::of);
        let Some(last_batch) = last_batch.filter(|last| last.next_offset == end_offset) else {
            return Ok(None);
        };
        let unflushed =
            &segments.as_slice()[segments.index_for(self.recovery_point().min(end_offset - 1))..];
        for segment in unflushed {
            // Unlike a flush, a mark cannot do without entries that find no space.
            (segment.offset_index.write_pending())
                .and_then(|()| segment.time_index.write_pending())
                .and_then(|()| segment.txn_index.write_pending())
                .map_err(|error| StorageError::io("write the indexes of", segment.path(), error))?;
        }
        let mark = RecoveryMark::new(marked, last_batch, producers);
        Ok(mark.map(|mark| (mark, unflushed.to_vec())))
    }

    /// Removes the `recovery-mark` file, which lets a start skip verifying batches, since a truncation or a move makes
    /// it invalid. The whole log then counts as not covered, so that a new one is soon written. The checksums of the
    /// transaction indexes go too.
    pub(super) fn forget_mark(&self, rewrites: &mut Rewrites, writer: &mut Writer) {
        self.syncs.remove_mark(&self.location().dir);
        self.forget_txn_checksums(rewrites);
        rewrites.unmarked_bytes = self.size_in_bytes();
        writer.last_batch = None;
        self.note_use();
    }

    /// Flushes the log and takes a producer snapshot at the flushed offset, if it has grown by [`MARKS_PER_FLUSH`]
    /// times `recovery_mark_bytes` since the last time. That bounds what a start after a power cut has to read.
    pub(super) fn advance_recovery_point(&self) -> Result<(), StorageError> {
        let log_dir = &self.location().log_dir;
        let settings = self.upkeep_settings(log_dir);
        let distance = settings.map_or(0, |settings| u64::from(settings.recovery_mark_bytes))
            * MARKS_PER_FLUSH;
        let mut due = None;
        self.try_upkeep(|rewrites, _| {
            if distance > 0 && self.appended_bytes() - rewrites.appended_at_snapshot >= distance {
                // A burst postpones the flush, but never twice in a row: bursts may come as regularly as sweeps.
                rewrites.is_flush_put_off =
                    !rewrites.is_flush_put_off && log_dir.upkeep.bursts.pauses_writeback();
                if rewrites.is_flush_put_off {
                    return;
                }
                rewrites.appended_at_snapshot = self.appended_bytes();
                let writer = self.writer.lock();
                due = Some((
                    rewrites.truncations,
                    self.log_end_offset(),
                    (self.may_store_producers(&writer)).then(|| writer.producers.snapshot()),
                ));
            }
        });
        let Some((truncations, offset, snapshot)) = due else {
            return Ok(());
        };
        self.flush_below(offset)?;
        let Some(snapshot) = snapshot else {
            return Ok(());
        };
        {
            let _flushing = self.flushing.lock();
            if self.check_open().is_err() {
                return Ok(());
            }
            // A start from this snapshot takes a missing transaction index for an empty one.
            self.sync_dir()?;
        }
        let Ok(rewrites) = self.lock_unless_truncated(truncations) else {
            return Ok(());
        };
        // A roll at this offset would write the same file, so the lock is kept while the log still ends there.
        let writer = self.writer.lock();
        let writer = (self.log_end_offset() == offset).then_some(writer);
        if self.active_segment()?.base_offset() >= offset {
            return Ok(());
        }
        let path = snapshot_file::write_snapshot(&self.location().dir, offset, &snapshot, false)?;
        drop(writer);
        self.remove_outdated_snapshots()?;
        let file = fs::open(&path);
        drop(rewrites);
        file.and_then(|file| fs::sync_all(&file))
            .map_err(|error| StorageError::io("flush", &path, error))
    }

    /// Removes the producer snapshots that are older than the one a start would use, the newest at or below the
    /// checkpointed recovery point. Those at a segment's base offset stay.
    fn remove_outdated_snapshots(&self) -> Result<(), StorageError> {
        let location = self.location();
        let checkpoint = location.log_dir.recovery_points.get(&self.topic_partition);
        let mut snapshots = snapshot_file::list_snapshots(&location.dir)?;
        snapshots.retain(|(offset, _)| Some(*offset) <= checkpoint);
        snapshots.pop();
        let segments = self.segments.load_full();
        snapshots.retain(|(offset, _)| {
            segments.as_slice()[segments.index_for(*offset)].base_offset() != *offset
        });
        snapshots.iter().try_for_each(|(_, path)| remove(path))
    }
}
