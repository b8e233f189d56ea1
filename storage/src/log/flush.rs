//! Flushing a log, the periodic sweep over its files, and closing it.
//!
//! A flush below offset N forces to disk the segments with offsets from the recovery point up to N, their indexes, the
//! directory entries of new files, and the leader epochs. Only then does the recovery point move. For example, with
//! segments at 0, 100 and 200 and the recovery point at 150, `flush_below(200)` syncs segment 100 and the directory,
//! and moves the recovery point to 200. Appends go on meanwhile.
//!
//! A directory is synced with the next flush, not when a file is created in it. A file's name must be as durable as its
//! flushed records, but no append and no topic creation should wait for that.
//!
//! The *sweep* is the periodic pass over the logs that flushes them and closes unused files.

use std::path::Path;
use std::sync::atomic::Ordering;

use highwater_host::fs;

use super::sync_state::Unsynced;
use super::{Log, Writer};
use crate::checkpoint::{
    Durability, PARTITION_METADATA, read_partition_metadata, write_partition_metadata,
};
use crate::errors::StorageError;
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::log_config::LogConfig;
use crate::mapped_file::{SyncError, unless_absent};
use crate::segment::Segment;
use crate::types::CLUSTER_METADATA_TOPIC;

impl Log {
    /// Forces everything to disk and moves the recovery point to the log's end.
    ///
    /// # Errors
    /// When a file cannot be written or synced; the recovery point has not moved then. If the sync itself failed, the
    /// log is offline from then on; see [`Log::failure`].
    pub fn flush(&self) -> Result<(), StorageError> {
        self.flush_below(self.log_end_offset())
    }

    /// Forces everything below `offset` to disk. Callers that wait for each other share the work.
    pub(crate) fn flush_below(&self, offset: i64) -> Result<(), StorageError> {
        if self.recovery_point() >= offset {
            return Ok(());
        }
        let _flushing = self.flushing.lock();
        self.flush_locked(offset)
    }

    /// Does the work of [`Log::flush_below`]. The caller holds the flushing lock.
    pub(super) fn flush_locked(&self, offset: i64) -> Result<(), StorageError> {
        debug_assert!(
            self.flushing.is_locked(),
            "a flush runs without the flushing lock"
        );
        self.check_online()?;
        let recovery_point = self.recovery_point();
        if recovery_point >= offset {
            return Ok(());
        }
        let (segments, to) = {
            let mut writer = self.writer.lock();
            let segments = self.segments.load_full();
            let log_end_offset = self.log_end_offset();
            let active_base = segments.active().map_or(0, |active| active.base_offset());
            // If the active segment is synced, the flush covers all that was appended to it so far.
            let to = if offset > active_base {
                (writer.unflushed_since_ms, writer.unflushed_records) = (None, 0);
                log_end_offset
            } else {
                offset
            };
            (segments, to)
        };
        let from = self.syncs.first_unsynced_offset();
        let flushed: Vec<_> = segments.as_slice()[segments.index_for(from)..]
            .iter()
            .filter(|segment| segment.base_offset() < to)
            .collect();
        for segment in &flushed {
            segment.write_pending()?;
            self.sync(segment)?;
        }
        let newest = segments.as_slice().get(segments.index_for(to));
        // A transaction index is created later than its segment, with its first entry.
        let has_new_index = flushed
            .iter()
            .any(|segment| segment.txn_index.may_begin_from(recovery_point));
        if has_new_index
            || newest.is_some_and(|newest| !self.syncs.is_name_synced(newest.base_offset()))
        {
            self.sync_dir()?;
        }
        LeaderEpochCache::flush_shared(&self.epochs)?;
        // After a truncation meanwhile, other records may have these offsets, and the recovery point must stay. A
        // truncation shows in that a flushed segment is no longer in the list.
        let _writer = self.writer.lock();
        let current = self.segments.load();
        if flushed.into_iter().all(|segment| current.contains(segment)) {
            let to = to.min(self.log_end_offset());
            self.syncs.on_flushed(to);
            self.note_use();
        }
        Ok(())
    }

    /// How many offsets are not known to be on disk.
    pub(super) fn unflushed_offsets(&self) -> i64 {
        self.log_end_offset() - self.synced_offset()
    }

    /// Counts the unflushed records of a log that was just opened towards `flush.messages` and `flush.ms`, and flushes
    /// if that is due. A killed process may have left them in the page cache only, and they will be read, and
    /// acknowledged to a producer that retries.
    pub(super) fn flush_recovered_if_due(&self, now_ms: i64) -> Result<(), StorageError> {
        let unflushed = self.unflushed_offsets();
        let mut writer = self.writer.lock();
        writer.unflushed_records = unflushed;
        writer.unflushed_since_ms = (unflushed > 0).then_some(now_ms);
        if unflushed < self.config.load().flush_messages {
            return Ok(());
        }
        // If the flush fails and the log stays online, nobody may acknowledge these batches before another one.
        self.syncs.owe_up_to(self.log_end_offset());
        drop(writer);
        self.flush()
    }

    /// Forces `partition.metadata` to disk, once. Records without their topic id could be taken for those of a later
    /// topic with the same name.
    fn sync_topic_id(&self) -> Result<(), StorageError> {
        if !self.syncs.is_unsynced(Unsynced::TopicId) {
            return Ok(());
        }
        let Some(topic_id) = self.topic_id() else {
            return Ok(());
        };
        let dir = &self.location().dir;
        let path = dir.join(PARTITION_METADATA);
        let sync = || fs::sync_data(&fs::open(&path)?).map_err(SyncError::Failed);
        self.on_synced(&path, unless_absent(sync()))?;
        // The file was closed unsynced, so the kernel may have forgotten a failed writeback. It has dropped the page
        // then too, and reading the file shows the loss.
        match read_partition_metadata(dir) {
            Err(StorageError::Corrupt { .. }) => {
                write_partition_metadata(dir, topic_id, Durability::Synced)?;
            }
            read => drop(read?),
        }
        self.syncs.set_unsynced(Unsynced::TopicId, false);
        Ok(())
    }

    /// Whether this run has written `partition.metadata`, and no flush has followed.
    pub(crate) fn has_unsynced_topic_id(&self) -> bool {
        self.syncs.is_unsynced(Unsynced::NewTopicId) && self.syncs.is_unsynced(Unsynced::TopicId)
    }

    /// Cuts off the bytes that a failed append has left in `active`, if any, and syncs the cut. It cannot be left for
    /// later: a segment without new records gets no flush, and recovery cuts only the last segment.
    pub(super) fn remove_failed_append(
        &self,
        writer: &mut Writer,
        active: &Segment,
    ) -> Result<(), StorageError> {
        if writer.tail_is_dirty {
            active.truncate_unpublished()?;
            self.sync(active)?;
            writer.tail_is_dirty = false;
        }
        Ok(())
    }

    /// Forces a segment to disk.
    pub(super) fn sync(&self, segment: &Segment) -> Result<(), StorageError> {
        self.on_synced(
            &segment.path(),
            self.location().log_dir.disk().sync(segment),
        )
    }

    /// Forces the partition's directory to disk, so that created, renamed and deleted files stay so after a power cut.
    /// For a new partition it also syncs `partition.metadata` and the parent directory.
    pub(super) fn sync_dir(&self) -> Result<(), StorageError> {
        self.sync_topic_id()?;
        self.on_synced(
            &self.location().dir,
            self.location()
                .log_dir
                .disk()
                .sync_dir(&self.location().dir),
        )?;
        self.on_synced(
            self.location().log_dir.path(),
            self.location().log_dir.sync_if_changed(),
        )
    }

    /// Handles the `result` of a sync of `path`. If the sync itself failed, the log goes offline: nobody knows what is
    /// on disk, and a later success would not tell. The next start then verifies everything from the recovery point on.
    pub(super) fn on_synced(
        &self,
        path: &Path,
        result: Result<(), SyncError>,
    ) -> Result<(), StorageError> {
        let failed = |error| StorageError::io("flush", path, error);
        let error = match result {
            Ok(()) => return Ok(()),
            Err(SyncError::NotTried(error)) => {
                let error = failed(error);
                tracing::error!(topic_partition = %self.topic_partition, %error, "flush failed, trying again later");
                error
            }
            Err(SyncError::Failed(error)) => {
                let error = failed(error);
                tracing::error!(
                    topic_partition = %self.topic_partition, %error,
                    "flush failed; records that were not yet on disk may be lost"
                );
                self.set_failed(error.clone());
                error
            }
        };
        self.location().log_dir.note_failed_write(&error);
        Err(error)
    }

    /// Takes the log offline if `answer`, the outcome of a writeback, is an error. The kernel reports such an error
    /// only once, so no later flush would.
    pub(super) fn on_writeback(
        &self,
        answer: Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        answer.inspect_err(|error| {
            self.set_failed(error.clone());
            self.location().log_dir.note_failed_write(error);
        })
    }

    /// Fails if the disk is known to have lost a write to this log. Call it after copying bytes and before the copy
    /// replaces them: lost bytes may have been read as zeros.
    pub(super) fn check_writeback(&self) -> Result<(), StorageError> {
        let segments = self.segments.load_full();
        let mut segments = segments.as_slice().iter();
        self.on_writeback(segments.try_for_each(|segment| segment.check_writeback()))
    }

    /// Starts the kernel's writeback of the segments that were not used since the last periodic flush (the sweep),
    /// which the next one waits for before it closes their files. Calling it for all logs first lets the disk work on
    /// many at once.
    pub(crate) fn start_idle_writeback(&self) {
        let segments = self.segments.load_full();
        let idle = segments
            .as_slice()
            .iter()
            .filter(|segment| segment.is_idle());
        idle.for_each(|segment| segment.start_all_writeback());
    }

    /// Checks all segments for writeback errors, and closes the descriptors through which idle segments were written.
    fn sweep_writeback(&self) -> Result<(), StorageError> {
        let mut result = Ok(());
        for segment in self.segments.load_full().as_slice() {
            // Closing writes the pending index entries, whose descriptors would otherwise stay for another sweep.
            result = result.and(if segment.is_idle() && segment.has_open_files() {
                segment.finish_and_close()
            } else if segment.is_idle() {
                segment.finish_writeback()
            } else {
                segment.check_writeback()
            });
        }
        // A log that is offline has reported its error.
        if self.check_open().is_err() {
            return Ok(());
        }
        self.on_writeback(result)
    }

    /// The offset below which the periodic flush must force the log to disk: the log end offset once `flush.ms` is
    /// over, and otherwise [`Self::offset_always_due`].
    pub(crate) fn offset_due_on_disk(&self, now_ms: i64) -> i64 {
        let flush_ms = self.config.load().flush_ms;
        let has_waited = |since| now_ms.saturating_sub(since) >= flush_ms;
        if flush_ms != i64::MAX
            && self
                .writer
                .lock()
                .unflushed_since_ms
                .is_some_and(has_waited)
        {
            return self.log_end_offset();
        }
        self.offset_always_due()
    }

    /// The offset below which the periodic flush forces the log to disk whatever `flush.ms` says: all rolled segments.
    pub(super) fn offset_always_due(&self) -> i64 {
        let segments = self.segments.load();
        segments.active().map_or(0, |active| active.base_offset())
    }

    /// The periodic maintenance of one log: flushes rolled segments and what `flush.ms` makes due, rebuilds damaged
    /// indexes, and closes the files that were not used since the last call.
    pub(crate) fn sweep(&self, now_ms: i64) -> Result<(), StorageError> {
        self.fail_if_unreadable();
        self.sweep_bad_blocks();
        let written_back = self.sweep_writeback();
        if self.check_open().is_err() {
            self.close_idle_files();
            return written_back;
        }
        self.flush_owed_epochs();
        let config = self.config.load_full();
        let result = self.flush_below(self.offset_due_on_disk(now_ms));
        let result = result.and_then(|()| self.advance_recovery_point());
        let result = result.and_then(|()| self.delete_outdated_log_if_replaced());
        let result = result.and_then(|()| self.sweep_evicted());
        let result = result.and(self.sweep_gaps());
        let repaired = self.repair_indexes(&config);
        self.sweep_txn_checksums();
        self.close_idle_files();
        result.and(repaired)
    }

    /// Rebuilds the indexes of each segment in which a lookup has found one damaged. If the batches are damaged instead,
    /// the sparse indexes have the only true timestamps, and stay until the repair.
    fn repair_indexes(&self, config: &LogConfig) -> Result<(), StorageError> {
        for segment in self.segments.load_full().as_slice() {
            if !segment.take_needs_repair() && !segment.txn_index.is_damaged() {
                continue;
            }
            if self.has_damaged_batches(segment)? {
                continue;
            }
            let _rewriting = self.rewriting.lock();
            let mut writer = self.writer.lock();
            // If the segment has left the log, the names of its index files may belong to another segment by now.
            if self.check_open().is_err() || !self.segments.load().contains(segment) {
                continue;
            }
            let is_active = self.active_segment()?.base_offset() == segment.base_offset();
            let rebuild = || {
                if segment.txn_index.is_damaged() {
                    self.rebuild_txn_index(segment)?;
                }
                segment.rebuild_indexes(config.index_interval_bytes, is_active)
            };
            if is_active {
                writer.index_builder = rebuild()?;
            } else {
                drop(writer);
                rebuild()?;
                // Closed at once, since there may be more segments to repair than descriptors.
                self.on_writeback(segment.finish_and_close())?;
            }
            tracing::info!(segment = %segment.path().display(), "rebuilt the segment's indexes");
        }
        Ok(())
    }

    /// Whether a segment may have an open descriptor or map.
    #[cfg(test)]
    pub(super) fn has_open_files(&self) -> bool {
        let segments = self.segments.load();
        segments
            .as_slice()
            .iter()
            .any(|segment| segment.has_open_files())
    }

    /// Closes the descriptors and maps of the segments that were not used since the last sweep.
    fn close_idle_files(&self) {
        // Without the writer lock: unmapping a whole segment takes milliseconds.
        if let Some(_rewriting) = self.rewriting.try_lock() {
            for segment in self.segments.load().as_slice() {
                segment.close_if_idle();
            }
        }
    }

    /// A clean stop of this log: nothing can be appended or read afterwards, and everything is on disk. The
    /// snapshot of the producers is synced too: Apache Kafka takes a clean log without one for a log without producers.
    pub(crate) fn close(&self) -> Result<(), StorageError> {
        if self.is_closed.swap(true, Ordering::AcqRel) {
            return Ok(());
        }
        let mut rewrites = self.rewriting.lock();
        self.fail_if_unreadable();
        self.check_online().inspect_err(|_| self.close_files())?;
        {
            let mut writer = self.writer.lock();
            let active = self.active_segment()?;
            self.remove_failed_append(&mut writer, &active)?;
            if let Some(max) = writer.index_builder.max_timestamp() {
                active.time_index.maybe_append(max);
            }
            active.write_pending()?;
            self.segments
                .load()
                .as_slice()
                .iter()
                .for_each(|segment| segment.release_space());
            self.take_snapshot(&mut writer, self.log_end_offset(), true)?;
        }
        self.flush()?;
        // A transaction index is created later than its segment, so its name may be unsynced, and a clean start does
        // not rebuild it.
        if self
            .active_segment()?
            .txn_index
            .entries()
            .is_ok_and(|entries| !entries.is_empty())
        {
            self.sync_dir()?;
        }
        self.flush_owed_epochs();
        self.write_txn_checksums(&mut rewrites.txn_checksums);
        self.update_start_file_locked();
        self.syncs.remove_mark(&self.location().dir);
        // Apache Kafka does not start with an empty `partition.metadata`, nor with an empty `quorum-state`.
        if *self.topic_partition.topic == *CLUSTER_METADATA_TOPIC {
            self.sync_folder()?;
        } else if self.has_unsynced_topic_id() {
            self.sync_topic_id()?;
        }
        self.close_files();
        // Closing the files wrote the index entries that came after the last flush.
        let segments = self.segments.load_full();
        let mut segments = segments.as_slice().iter();
        self.on_writeback(segments.try_for_each(|segment| segment.finish_writeback()))
    }

    /// Closes the log without flushing anything, because its directory is about to be deleted or set aside.
    pub(crate) fn abandon(&self) {
        self.is_closed.store(true, Ordering::Release);
        // Waits for any append, flush or replacement of segments that is under way.
        let _rewriting = self.rewriting.lock();
        let _flushing = self.flushing.lock();
        let _writer = self.writer.lock();
        for segment in self.segments.load().as_slice() {
            segment.abandon();
        }
    }

    /// Puts index entries into their files, as the page cache has them when a process is killed.
    #[cfg(test)]
    pub(super) fn close_files_for_test(&self) {
        self.close_files();
    }

    /// Closes the descriptors and maps of all segments, after writing their pending index entries.
    fn close_files(&self) {
        for segment in self.segments.load().as_slice() {
            segment.close();
        }
    }
}
