//! Moving an open log to another log directory. It stays the same `Log`: appends wait for steps 2 and 3, reads do not.
//!
//! 1. The copy `TOPIC-N.ID-future` and its entries in the target's checkpoints are completed and forced to disk. No
//!    flush ends from here on, so what is appended meanwhile is copied without a sync.
//! 2. The log's directory is renamed to `TOPIC-N.ID-moved`. From here on a start finishes the move.
//! 3. The copy is renamed to `TOPIC-N`.
//!
//! At every moment exactly one directory counts. After a crash in step 1 it is the source's `TOPIC-N`, and the move
//! starts over. After a crash between steps 2 and 3, the start finds `-moved` and `-future` with the same id and does
//! step 3 itself.
//!
//! Because the open `Log` switches to the copy, leaders, fetchers and waiting requests need not know about the move.

use std::path::Path;
use std::sync::Arc;

use highwater_host::fs;
use parking_lot::RwLockUpgradableReadGuard;

use super::future::FutureLog;
use super::{Location, Log, Writer};
use crate::errors::StorageError;
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::log_dir::LogDir;
use crate::mapped_file::check_spare_descriptors;
use crate::segment::Segment;
use crate::segment::list::SegmentList;

/// A snapshot of what the log consists of between two appends, which the copy must match.
struct Extent {
    segments: Arc<SegmentList>,
    epochs: LeaderEpochCache,
    /// The log start offset, if it lies inside a segment and so needs a checkpoint entry.
    start_offset: Option<i64>,
    end_offset: i64,
    has_evidence: bool,
}

impl Extent {
    /// Whether nothing but appends to the active segment has happened since `earlier`.
    fn has_only_grown_since(&self, earlier: &Self) -> bool {
        Arc::ptr_eq(&self.segments, &earlier.segments)
            && self.epochs.entries() == earlier.epochs.entries()
            && self.start_offset == earlier.start_offset
            && self.has_evidence == earlier.has_evidence
    }
}

impl Log {
    /// Copies up to `max_bytes` of the log to `future`, and returns how many. Fewer than `max_bytes` means that the
    /// copy has caught up, and it is forced to disk then.
    pub(crate) fn copy_to(
        &self,
        future: &mut FutureLog,
        max_bytes: u64,
    ) -> Result<u64, StorageError> {
        self.check_open()?;
        let truncations = self.rewriting.lock().truncations;
        let copied = match future.extend(&self.segments.load_full(), max_bytes) {
            // A segment was replaced under the copy. Report a full step, so that the next one uses the new segments.
            Err(error) if error.is_retired() => max_bytes,
            copied => copied?,
        };
        if copied < max_bytes {
            future.sync(&self.location().dir, truncations)?;
        }
        Ok(copied)
    }

    /// Switches the log over to its copy `future` in the log directory `target`, and renames its old directory to
    /// `moved`. Returns `false`, without switching, if more than `max_bytes` would have to be copied first, or the log
    /// was truncated since the copy caught up.
    ///
    /// After an error the log is where it was, or it is offline.
    pub(crate) fn relocate(
        &self,
        future: &mut FutureLog,
        target: &Arc<LogDir>,
        moved: &Path,
        max_bytes: u64,
    ) -> Result<bool, StorageError> {
        let mut rewrites = self.rewriting.lock();
        self.check_open()?;
        if rewrites.truncations != future.truncations() {
            return Ok(false);
        }
        let (from, partition) = (self.location(), &self.topic_partition);
        target.sync_names()?;
        (target.journal).forget(target, std::slice::from_ref(partition))?;
        target
            .high_watermarks
            .set(partition, self.high_watermark())?;
        match from.log_dir.cleaner_offsets.get(partition) {
            Some(offset) => target.cleaner_offsets.set(partition, offset)?,
            None => target.cleaner_offsets.remove(partition)?,
        }

        let _flushing = self.flushing.lock();
        if future.missing_bytes(&self.segments.load()) > max_bytes {
            return Ok(false);
        }
        self.syncs.forget_synced_place();
        let mut synced = {
            let _writer = self.writer.lock();
            self.extent(&self.epochs.read())
        };
        self.sync_copy(future, target, &synced)?;

        let mut writer = self.writer.lock();
        let epochs = self.epochs.upgradable_read();
        self.check_open()?;
        let now = self.extent(&epochs);
        let segments = Arc::clone(&now.segments);
        if future.missing_bytes(&segments) > max_bytes {
            return Ok(false);
        }
        if now.has_only_grown_since(&synced) {
            let active = self.active_segment()?;
            active.write_pending()?;
            future.extend(&segments, u64::MAX)?;
            future.extend_indexes(&from.dir, &active)?;
        } else {
            self.sync_copy(future, target, &now)?;
            synced = now;
        }
        self.check_writeback()?;
        check_spare_descriptors(&from.dir)?;

        let to = Location {
            log_dir: Arc::clone(target),
            dir: target.path().join(partition.to_string()).into(),
        };
        segments.as_slice().iter().for_each(|old| old.retire());
        let renamed = self.rename_dirs(moved, future.dir(), &to);
        if renamed.is_ok() {
            RwLockUpgradableReadGuard::upgrade(epochs).on_moved(&to.dir);
            self.syncs.on_moved(synced.end_offset);
            writer.tail_is_dirty = false;
            self.location.store(Arc::new(to));
            target.on_new_folder();
            self.forget_mark(&mut rewrites, &mut writer);
        }
        // Also after a failed rename, because the old segments are retired either way.
        self.reopen_segments(&writer, renamed.is_ok().then_some(&*future));
        renamed.map(|()| true)
    }

    /// Captures the log's present segments, leader epochs and offsets: what a copy in another log directory must have
    /// before the log can move there. The caller holds the writer lock.
    fn extent(&self, epochs: &LeaderEpochCache) -> Extent {
        debug_assert!(self.writer.is_locked(), "an append could change the extent");
        Extent {
            segments: self.segments.load_full(),
            epochs: epochs.clone(),
            start_offset: self
                .has_start_inside_segment()
                .then(|| self.log_start_offset()),
            end_offset: self.log_end_offset(),
            has_evidence: self.syncs.evidence().state().is_stored,
        }
    }

    /// Brings `future`, the log's copy in the log directory `target`, up to at least the state `extent`, forces it to
    /// disk, and writes its recovery point and log start into the checkpoints of `target`.
    fn sync_copy(
        &self,
        future: &mut FutureLog,
        target: &LogDir,
        extent: &Extent,
    ) -> Result<(), StorageError> {
        let partition = &self.topic_partition;
        for segment in extent.segments.as_slice() {
            segment.write_pending()?;
        }
        future.extend(&extent.segments, u64::MAX)?;
        extent.epochs.write_copy(future.dir())?;
        future.sync(&self.location().dir, future.truncations())?;
        target.recovery_points.set(partition, extent.end_offset)?;
        target.log_start_offsets.create_if_absent()?;
        match extent.start_offset {
            Some(offset) => target.log_start_offsets.set(partition, offset),
            None => target.log_start_offsets.remove(partition),
        }
    }

    /// Renames the log's directory to `moved`, then `future` to the final name in `to`. If the second rename fails, the
    /// first is undone. Each rename is synced before the next step, since the two may be on different disks.
    fn rename_dirs(&self, moved: &Path, future: &Path, to: &Location) -> Result<(), StorageError> {
        let from = self.location();
        let fail = |error: &StorageError| self.set_failed(error.clone());
        let rename = |old: &Path, new: &Path| {
            fs::rename(old, new).map_err(|error| StorageError::io("rename", old, error))
        };
        rename(&from.dir, moved)?;
        from.log_dir.sync_names().inspect_err(fail)?;
        if let Err(error) = rename(future, &to.dir) {
            rename(moved, &from.dir)
                .and_then(|()| from.log_dir.sync_names())
                .inspect_err(fail)?;
            return Err(error);
        }
        to.log_dir.sync_names().inspect_err(fail)
    }

    /// After a move to another log directory, or a failed one, replaces the segments by new ones that open their files
    /// at the log's current location. These take over the descriptors with unsynced writes: those of the copy
    /// `moved_to`, or the old segments' own if the move failed.
    fn reopen_segments(&self, writer: &Writer, moved_to: Option<&FutureLog>) {
        let (location, config) = (self.location(), self.config());
        let reopen = |old: &Arc<Segment>| {
            let new = old.reopen_in(&location.dir, &config);
            let unsynced =
                moved_to.map_or_else(|| old.unsynced_files().collect(), FutureLog::unsynced_files);
            for (path, file) in &unsynced {
                new.adopt(path, file);
            }
            Arc::new(new)
        };
        let segments =
            SegmentList::new(self.segments.load().as_slice().iter().map(reopen).collect());
        if let Some(active) = segments.active().filter(|_| self.failure().is_none()) {
            active.set_max_timestamp(writer.index_builder.max_timestamp());
            // Loaded now, since the next append decides on a roll by how full the indexes are.
            active.load_indexes();
            self.segments.store(Arc::new(segments));
        }
    }
}
