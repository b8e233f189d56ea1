//! The syncs that `acks=all` and `flush.messages` ask for.
//!
//! An append only notes that a sync is owed. Another thread makes it while appends go on, and it covers every batch that
//! was appended before it began, so the more producers wait, the more each sync does. A small tail goes
//! [into the journal](super::journaling). Here a log syncs its own segments.
//!
//! Such a sync forces only the files of batches and their names to disk. Each index would cost as much again, and a start
//! rebuilds the indexes from the recovery point on. So the recovery point stays behind, and what the producers wait for
//! has an offset of its own.

use std::path::PathBuf;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use highwater_types::DiskState;
use parking_lot::MutexGuard;

use super::Log;
use crate::checkpoint::SyncedPath;
use crate::errors::StorageError;
use crate::journal::Place;

/// How often a flush that waits for another looks for a truncation.
const TRUNCATION_CHECK: Duration = Duration::from_millis(500);

impl Log {
    /// The offset below which the batches survive a power cut.
    pub fn synced_offset(&self) -> i64 {
        self.syncs.synced_offset()
    }

    /// The offset below which the batches must be on disk before they are committed.
    pub fn flush_owed_offset(&self) -> i64 {
        self.syncs.owed_offset()
    }

    /// Whether batches must be on disk that are not. Until they are, nothing above the
    /// [synced offset](Self::synced_offset) may be committed.
    pub fn is_flush_owed(&self) -> bool {
        // A truncation may have removed the batches for which it was owed.
        self.synced_offset() < self.flush_owed_offset().min(self.log_end_offset())
    }

    /// Records that those of the log's batches that lie below `offset` may have been written with `acks=all`. Does
    /// nothing if the log's settings do not ask for a sync of such batches.
    pub fn owe_flush_for_acks_all(&self, offset: i64) {
        if self.config.load().highwater_flush_acks_all {
            self.syncs.owe_up_to(offset.min(self.log_end_offset()));
        }
    }

    /// Notes that this replica has appended `bytes` of a backlog, which explain slow syncs of its disk for a while.
    pub fn note_backlog(&self, bytes: usize) {
        self.location().log_dir.note_backlog(bytes as u64);
    }

    /// Whether the [state](Self::disk_state) of this log's disk is slow. Takes no lock.
    pub fn is_disk_slow(&self) -> bool {
        self.location().log_dir.is_slow.load(SeqCst)
    }

    /// The state of this log's disk. Does not touch the disk.
    pub fn disk_state(&self) -> DiskState {
        self.location().log_dir.state()
    }

    /// Forces all batches to disk in their own segments, if [a flush is owed](Self::is_flush_owed). Appends go on
    /// meanwhile.
    ///
    /// # Errors
    /// Those of [`Log::flush`].
    pub fn flush_owed(&self) -> Result<(), StorageError> {
        self.sync_segments_if(Self::is_flush_owed)
    }

    /// Syncs the files of a log that is still empty, so that its first batches can go into the journal too.
    ///
    /// # Errors
    /// Those of [`Log::flush`].
    pub fn flush_if_empty(&self) -> Result<(), StorageError> {
        let flush = || self.sync_segments_if(|log| log.log_end_offset() == 0);
        self.active_segment()?.use_briefly(flush)
    }

    /// Takes the flushing lock for a flush that somebody waits for. The watchdog sees the wait for another flush, but
    /// not that for the writer lock: a truncation holds it over many syncs, and an append is watched anyway.
    pub(super) fn lock_for_awaited_flush(&self) -> MutexGuard<'_, ()> {
        let is_truncating = || self.rewriting.is_locked() && self.writer.is_locked();
        loop {
            drop(self.writer.lock());
            let _call = self.begin_call();
            // The other flush may come to wait for a truncation too.
            loop {
                match self.flushing.try_lock_for(TRUNCATION_CHECK) {
                    Some(flushing) => return flushing,
                    None if is_truncating() => break,
                    None => {}
                }
            }
        }
    }

    pub(super) fn sync_segments_if(&self, is_due: fn(&Self) -> bool) -> Result<(), StorageError> {
        self.location().log_dir.sync_copied_logs()?;
        let _flushing = self.lock_for_awaited_flush();
        if !is_due(self) {
            return Ok(());
        }
        self.check_open()?;
        let writer = self.writer.lock();
        let (segments, end_offset) = (self.segments.load_full(), self.log_end_offset());
        let (active, synced) = (self.active_segment()?, self.syncs.synced_place());
        let (last_batch, position) = (writer.last_batch, active.size());
        drop(writer);
        let last_batch = last_batch.filter(|_| position > 0);
        let end = last_batch.map(|last| Place::behind(&last, active.base_offset(), position));
        let end = end.or((end_offset == 0).then_some(Place::FIRST));
        let known = synced.place.map(|place| place.segment_base_offset);
        let from = self.syncs.first_unsynced_offset().max(known.unwrap_or(0));
        for segment in &segments.as_slice()[segments.index_for(from)..] {
            // The watchdog sees each sync by itself, since a slow disk is no hung one.
            let _call = self.begin_call();
            let log_dir = &self.location().log_dir;
            let sync = || log_dir.disk().sync_batches(segment);
            // Nobody waits for the sync of an empty log.
            let synced = match end_offset {
                0 => sync(),
                _ => log_dir.time_sync(sync),
            };
            self.on_synced(&segment.path(), synced)?;
        }
        if !self.syncs.is_name_synced(active.base_offset()) {
            let _call = self.begin_call();
            self.sync_dir()?;
        }
        self.confirm_epoch_before(end_offset);
        self.syncs.on_durable(synced.resets, end_offset, end);
        // The next sweep tells the journal.
        self.note_use();
        Ok(())
    }

    /// The file of the active segment of a log that was closed cleanly, if this node has synced that very file.
    pub(crate) fn synced_active_segment(&self) -> Option<PathBuf> {
        let active = self.active_segment().ok()?;
        (self.syncs.has_synced_active(active.base_offset())).then(|| active.path())
    }

    /// Lets the first batch of a log that was just opened go into the journal, if an earlier run has synced its active
    /// segment as it is now.
    pub(super) fn resume_synced_place(&self) {
        let (end_offset, log_dir) = (self.log_end_offset(), &self.location().log_dir);
        let is_flushed = self.recovery_point() == end_offset && self.topic_id().is_some();
        let active = (self.active_segment().ok()).filter(|active| {
            is_flushed
                && log_dir
                    .synced_segments
                    .contains(&SyncedPath::Segment(active.path()))
        });
        let Some(active) = active else {
            return;
        };
        // Readers report a damaged batch.
        let last = active.use_briefly(|| active.last_before(end_offset));
        let last = (last.ok().flatten()).filter(|last| last.next_offset() == end_offset);
        let place = last.map(|last| Place::behind(&last, active.base_offset(), active.size()));
        self.syncs
            .resume_at(place.or((end_offset == 0).then_some(Place::FIRST)));
    }
}
