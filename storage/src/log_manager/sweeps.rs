//! The periodic work on all logs (retention, flushes, removal of deleted files), and the clean shutdown.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;

use super::LogManager;
use crate::checkpoint::{CleanShutdownMark, SyncedPath, SyncedSegments};
use crate::errors::StorageError;
use crate::log::{Log, limit_truncated_files, on_flushing_threads, sweep_journal};
use crate::log_dir::LogDir;
use crate::mapped_file::recall_deleted;
use crate::types::{CLUSTER_METADATA_TOPIC, TopicPartition};

impl LogManager {
    /// Deletes the segments that retention makes due in all logs, and forgets producers after
    /// `producer.id.expiration.ms`. Returns the partitions that lost segments. Errors are only logged.
    pub fn run_retention(&self, now_ms: i64) -> Vec<TopicPartition> {
        let mut moved = Vec::new();
        let expiration_ms = self.settings.load().producer_id_expiration_ms;
        for log in self.logs() {
            log.expire_producers(now_ms, expiration_ms);
            match log.enforce_retention(now_ms) {
                Ok(true) => moved.push(log.topic_partition().clone()),
                Ok(false) | Err(StorageError::Closed(_) | StorageError::Offline { .. }) => {}
                Err(error) => {
                    tracing::error!(
                        topic_partition = %log.topic_partition(), %error,
                        "failed to apply retention to the log"
                    );
                }
            }
            log.note_use();
        }
        moved
    }

    /// How many directories there are, with that of the metadata log.
    pub fn dir_count(&self) -> usize {
        self.dirs.len()
    }

    /// Syncs the logs that were copied, restored or moved into a [directory](Self::dir_count) while no broker ran. Its
    /// first acknowledgement has to wait for that, so call it right after [`Self::load_logs`]. An error is only logged.
    pub fn sync_copied_logs(&self, dir: usize) {
        if let Some(log_dir) = self.dirs.get(dir) {
            match log_dir.sync_copied_logs() {
                Ok(()) => log_dir.list_as_synced(|| self.logs_where(|log| log.lies_in(log_dir))),
                Err(error) => tracing::error!(%error, "flush failed"),
            }
        }
    }

    /// Flushes logs whose `flush.ms` is over and segments that were rolled, builds damaged indexes again, and
    /// closes idle files. Syncs the log directory if partitions were created or deleted, and
    /// keeps the journal up to date. Takes logs offline whose files were removed from outside.
    ///
    /// Each [directory](Self::dir_count) has a call of its own, by its number, so that a slow disk holds up no other.
    pub fn run_flush(&self, dir: usize, now_ms: i64) {
        let Some(log_dir) = self.dirs.get(dir) else {
            return;
        };
        let mut logs = self.logs_in_use();
        logs.retain(|log| log.lies_in(log_dir));
        self.look_for_losses(log_dir, &logs);
        if log_dir.check_not_gone().is_err() {
            return;
        }
        self.release_space_if_short(log_dir);
        self.sync_copied_logs(dir);
        if let Err(error) = log_dir.sync_if_changed() {
            tracing::error!(log_dir = %log_dir.path().display(), error = %error.into_source(), "flush failed");
        }
        self.flush_metadata_of_new_logs(log_dir);
        // For all logs before the first flush, which may take long.
        logs.iter().for_each(|log| log.sweep_upkeep(now_ms));
        logs.iter().for_each(|log| log.start_idle_writeback());
        let flush_offset = |log: &Log| log.offset_due_on_disk(now_ms);
        on_flushing_threads(&logs, flush_offset, |log| match log.sweep(now_ms) {
            Ok(()) => log.become_idle_if_done(),
            Err(error) => {
                tracing::error!(topic_partition = %log.topic_partition(), %error, "flush failed");
            }
        });
        sweep_journal(log_dir, &logs, now_ms);
    }

    /// Flushes the metadata log if it lies in `log_dir`, and logs were created since. A start deletes a log that this
    /// broker has lost meanwhile only if its own copy of the metadata knows that log.
    fn flush_metadata_of_new_logs(&self, log_dir: &LogDir) {
        let metadata = self.get(&TopicPartition::new(CLUSTER_METADATA_TOPIC, 0));
        if let Some(log) = metadata.filter(|log| log.lies_in(log_dir))
            && self.has_new_logs.swap(false, Ordering::AcqRel)
            && let Err(error) = log.flush()
        {
            tracing::error!(topic_partition = %log.topic_partition(), %error, "flush failed");
            self.has_new_logs.store(true, Ordering::Release);
        }
    }

    /// Removes deleted segments and partition directories whose `file.delete.delay.ms` is over; all of them if their
    /// disk is full, and connections are then asked to give up unsent records of deleted segments. Also removes the
    /// `.truncated` files, in which followers keep truncated batches, that are too old or too many. Tries again to
    /// delete or set aside the logs for which that has failed.
    pub fn delete_renamed(&self, now_ms: i64) {
        self.retry_removals();
        let mut with_files = self.logs_in_use();
        with_files.retain(|log| log.has_truncated_files());
        for log_dir in &self.dirs {
            if log_dir.is_full() {
                recall_deleted(log_dir.path());
            }
            log_dir.unlink_deleted(now_ms);
            let mut logs = with_files.clone();
            logs.retain(|log| log.lies_in(log_dir));
            limit_truncated_files(log_dir, &logs, now_ms);
        }
        self.look_at_space();
    }

    /// Shuts down cleanly: flushes and closes all logs, writes snapshots and checkpoints, and last the clean-shutdown
    /// markers with `broker_epoch`. A directory in which something failed gets no marker, so the next start recovers
    /// its logs.
    ///
    /// # Errors
    /// The first failure; the rest has been done.
    pub fn close(&self, broker_epoch: i64) -> Result<(), StorageError> {
        self.look_for_lost_dirs();
        self.retry_removals();
        (0..self.dirs.len()).for_each(|dir| self.sync_copied_logs(dir));
        let (failed_dirs, errors): (Vec<_>, Vec<_>) = close_all(&self.logs()).into_iter().unzip();
        let mut first_error = errors.into_iter().next();
        if let Err(error) = self.write_checkpoints_of(&self.logs()) {
            first_error.get_or_insert(error);
            return first_error.map_or(Ok(()), Err);
        }
        let is_any_offline = !self.offline_partitions().is_empty();
        for log_dir in &self.dirs {
            let path = log_dir.path();
            if let Err(error) = log_dir.check_not_gone() {
                first_error.get_or_insert(error);
                continue;
            }
            let removed = log_dir.journal.remove(log_dir);
            // An offline log was not flushed, so it must be recovered when it comes back.
            if is_any_offline || failed_dirs.iter().any(|failed| failed == path) {
                continue;
            }
            let mark = CleanShutdownMark { broker_epoch };
            if let Err(error) = removed.and_then(|()| mark.write(path)) {
                first_error.get_or_insert(error);
            }
            self.write_synced_segments(log_dir);
        }
        first_error.map_or(Ok(()), Err)
    }

    /// Lists what is on disk in `log_dir`, whose logs are closed, so that the next start can tell it from a copy.
    fn write_synced_segments(&self, log_dir: &LogDir) {
        let (logs, mut synced) = (self.logs_where(|log| log.lies_in(log_dir)), Vec::new());
        if log_dir.has_synced_copies() {
            synced.extend(log_dir.lasting_entries(&logs));
            synced.extend(logs.iter().map(|log| SyncedPath::Folder(log.dir())));
            let segments = logs.iter().filter_map(|log| log.synced_active_segment());
            synced.extend(segments.map(SyncedPath::Segment));
        }
        SyncedSegments::default().write_with(log_dir.path(), synced);
    }
}

/// Closes `logs`, on several threads if many need a flush. Returns the errors, each with its log directory.
fn close_all(logs: &[Arc<Log>]) -> Vec<(PathBuf, StorageError)> {
    let failures = Mutex::new(Vec::new());
    let flush_offset = |log: &Log| log.log_end_offset() + i64::from(log.has_unsynced_topic_id());
    on_flushing_threads(logs, flush_offset, |log| {
        if let Err(error) = log.close() {
            tracing::error!(topic_partition = %log.topic_partition(), %error, "cannot close the log");
            failures.lock().push((log.log_dir(), error));
        }
    });
    failures.into_inner()
}
