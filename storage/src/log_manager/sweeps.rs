//! What the server has done from time to time, and at the end.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::checkpoint::{CleanShutdownMark, OffsetCheckpoint};
use crate::errors::StorageError;
use crate::log::{Log, limit_truncated_files};
use crate::types::{CLUSTER_METADATA_TOPIC, TopicPartition};

use super::{LogDir, LogManager};

/// A log with new records takes several fsyncs to close, and a disk serves many of them at once.
const MAX_CLOSING_THREADS: usize = 32;
const UNFLUSHED_LOGS_PER_THREAD: usize = 8;

impl LogManager {
    /// Deletes what retention says, and forgets idle producers. Gives the logs whose start moved.
    pub fn run_retention(&self, now_ms: i64) -> Vec<TopicPartition> {
        let mut moved = Vec::new();
        let expiration_ms = self.settings.load().producer_id_expiration_ms;
        for log in self.logs() {
            log.expire_producers(now_ms, expiration_ms);
            match log.enforce_retention(now_ms) {
                Ok(true) => moved.push(log.topic_partition().clone()),
                Ok(false) | Err(StorageError::Closed(_) | StorageError::Offline { .. }) => {}
                Err(error) => {
                    tracing::error!(topic_partition = %log.topic_partition(), %error, "retention failed");
                }
            }
        }
        moved
    }

    /// Flushes logs whose `flush.ms` is over and segments that were rolled, builds damaged indexes again, and
    /// closes idle files. Syncs the log directories in which partitions were created or deleted.
    pub fn run_flush(&self, now_ms: i64) {
        for log_dir in &self.dirs {
            self.release_space_if_short(log_dir);
            if let Err(error) = log_dir.sync_if_changed() {
                tracing::error!(log_dir = %log_dir.path().display(), error = %error.into_source(), "flush failed");
            }
        }
        let logs = self.logs();
        // For all logs before the first flush, which may take long.
        logs.iter().for_each(|log| log.sweep_upkeep(now_ms));
        logs.iter().for_each(|log| log.start_idle_writeback());
        for log in logs {
            if let Err(error) = log.sweep(now_ms) {
                tracing::error!(topic_partition = %log.topic_partition(), %error, "flush failed");
            }
        }
    }

    /// Writes recovery points, high watermarks and log starts.
    ///
    /// # Errors
    /// When one cannot be written; the others have been tried.
    pub fn write_checkpoints(&self) -> Result<(), StorageError> {
        for log in self.logs() {
            log.save_last_deleted_epoch();
        }
        let mut result = Ok(());
        for log_dir in &self.dirs {
            for written in [
                self.write_checkpoint(log_dir, &log_dir.recovery_points, |log| {
                    Some(log.recovery_point())
                }),
                self.write_checkpoint(log_dir, &log_dir.high_watermarks, |log| {
                    Some(log.high_watermark())
                }),
                self.write_checkpoint(log_dir, &log_dir.log_start_offsets, |log| {
                    log.has_start_inside_segment()
                        .then(|| log.log_start_offset())
                }),
            ] {
                if let Err(error) = written {
                    log_dir.note_error(&error);
                    result = Err(error);
                }
            }
        }
        result
    }

    /// Logs and offsets are read under the checkpoint's lock, so that what a truncation or a deletion has just
    /// written is not overwritten by an older value.
    fn write_checkpoint(
        &self,
        log_dir: &LogDir,
        checkpoint: &OffsetCheckpoint,
        offset_of: fn(&Log) -> Option<i64>,
    ) -> Result<(), StorageError> {
        checkpoint.change(|offsets| {
            let futures = self.futures_in(log_dir);
            let mut current = BTreeMap::new();
            for log in self.logs() {
                if std::ptr::eq(&*log.location().log_dir, log_dir) {
                    offsets.remove(log.topic_partition());
                    current.extend(
                        offset_of(&log).map(|offset| (log.topic_partition().clone(), offset)),
                    );
                }
            }
            // A log that could not be opened needs its entry when it comes back.
            offsets.retain(|topic_partition, _| {
                let dir = log_dir.path().join(topic_partition.to_string());
                let is_gone = dir
                    .symlink_metadata()
                    .is_err_and(|error| error.kind() == ErrorKind::NotFound);
                !is_gone || futures.contains(topic_partition)
            });
            offsets.append(&mut current);
        })
    }

    /// After logs were opened: without any recovery points, a start takes a gap that a power cut left for an old one.
    pub(super) fn write_missing_recovery_points(&self) {
        for log_dir in &self.dirs {
            let checkpoint = &log_dir.recovery_points;
            let of_topic = |log: &Log| {
                let is_topic = *log.topic_partition().topic != *CLUSTER_METADATA_TOPIC;
                is_topic.then(|| log.recovery_point())
            };
            if !checkpoint.exists()
                && let Err(error) = self.write_checkpoint(log_dir, checkpoint, of_topic)
            {
                tracing::warn!(%error, "cannot write the first recovery points");
                log_dir.note_error(&error);
            }
        }
    }

    /// After logs were opened: a high watermark beyond the end of a log that lost its tail would, after another
    /// crash, commit whatever gets those offsets next.
    pub(super) fn lower_high_watermark_checkpoints(&self) {
        let logs = self.logs();
        for log_dir in &self.dirs {
            let checkpoint = &log_dir.high_watermarks;
            if logs
                .iter()
                .any(|log| checkpoint.get(log.topic_partition()) > Some(log.log_end_offset()))
                && let Err(error) =
                    self.write_checkpoint(log_dir, checkpoint, |log| Some(log.high_watermark()))
            {
                tracing::error!(%error, "cannot write the high watermark checkpoint, removing it");
                log_dir.note_error(&error);
                if let Err(error) = checkpoint.clear() {
                    tracing::error!(%error, "the high watermark checkpoint stays too high until it is next written");
                }
            }
        }
    }

    /// Removes files and directories whose `file.delete.delay.ms` is over; all of them if a disk was found full. Also
    /// the records that followers have set aside, where they are too old or too many.
    pub fn delete_renamed(&self, now_ms: i64) {
        for log_dir in &self.dirs {
            log_dir.unlink_deleted(now_ms);
            let mut logs = self.logs();
            logs.retain(|log| Arc::ptr_eq(&log.location().log_dir, log_dir));
            limit_truncated_files(log_dir, &logs, now_ms);
        }
    }

    /// The end of a clean stop: flushes everything, writes snapshots and checkpoints, and the clean-shutdown mark
    /// last. A directory in which something failed gets no mark, so the next start looks closely.
    ///
    /// # Errors
    /// The first failure; the rest has been done.
    pub fn close(&self, broker_epoch: i64) -> Result<(), StorageError> {
        let (failed_dirs, errors): (Vec<_>, Vec<_>) = close_all(&self.logs()).into_iter().unzip();
        let mut first_error = errors.into_iter().next();
        if let Err(error) = self.write_checkpoints() {
            first_error.get_or_insert(error);
            return first_error.map_or(Ok(()), Err);
        }
        let is_any_offline = !self.offline_partitions().is_empty();
        for log_dir in &self.dirs {
            let path = log_dir.path();
            // An offline log was not looked after: it must be recovered when it comes back.
            if is_any_offline || failed_dirs.iter().any(|failed| failed == path) {
                continue;
            }
            if let Err(error) = (CleanShutdownMark { broker_epoch }).write(path) {
                first_error.get_or_insert(error);
            }
        }
        first_error.map_or(Ok(()), Err)
    }
}

/// Returns the errors, each with its log directory.
fn close_all(logs: &[Arc<Log>]) -> Vec<(PathBuf, StorageError)> {
    let (rest, failures) = (Mutex::new(logs.iter()), Mutex::new(Vec::new()));
    let work = || {
        for log in std::iter::from_fn(|| rest.lock().next()) {
            if let Err(error) = log.close() {
                tracing::error!(topic_partition = %log.topic_partition(), %error, "cannot close the log");
                failures.lock().push((log.log_dir(), error));
            }
        }
    };
    let unflushed = logs
        .iter()
        .filter(|log| log.recovery_point() < log.log_end_offset());
    let threads = (unflushed.count() / UNFLUSHED_LOGS_PER_THREAD).min(MAX_CLOSING_THREADS);
    std::thread::scope(|scope| {
        for _ in 1..threads {
            let work = highwater_host::inherit(work);
            if let Err(error) = std::thread::Builder::new().spawn_scoped(scope, work) {
                tracing::warn!(%error, "closing the logs with fewer threads");
                break;
            }
        }
        work();
    });
    failures.into_inner()
}
