//! Bringing the checkpoints of the log directories up to date with their logs.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::sync::Arc;

use super::{LogDir, LogManager};
use crate::checkpoint::{OLD_LOG_START_BACKUP, OffsetCheckpoint};
use crate::errors::StorageError;
use crate::log::Log;
use crate::types::{CLUSTER_METADATA_TOPIC, TopicPartition};

/// Gives the offset that a checkpoint stores for a log, or `None` for no entry.
type OffsetOf = fn(&Log) -> Option<i64>;

const RECOVERY_POINT: OffsetOf = |log| Some(log.for_checkpoint(log.recovery_point()));
const HIGH_WATERMARK: OffsetOf = |log| Some(log.for_checkpoint(log.high_watermark()));
const LOG_START: OffsetOf = Log::log_start_for_checkpoint;

impl LogManager {
    /// Writes recovery points, high watermarks and log starts.
    ///
    /// # Errors
    /// When one cannot be written; the others have been tried.
    pub fn write_checkpoints(&self) -> Result<(), StorageError> {
        self.look_for_lost_dirs();
        let due = |name| self.in_use.remove_if_idle(name, || self.find(name));
        self.write_checkpoints_of(&Vec::from_iter(self.in_use.names().iter().filter_map(due)))
    }

    /// Updates the entries of `logs` in the recovery point, high watermark and log start checkpoints of every
    /// directory, and writes the files that changed. After an error it still tries the others.
    pub(super) fn write_checkpoints_of(&self, logs: &[Arc<Log>]) -> Result<(), StorageError> {
        logs.iter().for_each(|log| log.save_last_deleted_epoch());
        let mut result = Ok(());
        for log_dir in self.dirs.iter().filter(|dir| dir.check_not_gone().is_ok()) {
            for (checkpoint, offset_of) in [
                (&log_dir.recovery_points, RECOVERY_POINT),
                (&log_dir.high_watermarks, HIGH_WATERMARK),
                (&log_dir.log_start_offsets, LOG_START),
            ] {
                if let Err(error) = self.write_checkpoint(log_dir, checkpoint, logs, offset_of) {
                    log_dir.note_error(&error);
                    result = Err(error);
                }
            }
        }
        logs.iter().for_each(|log| log.update_start_file());
        result
    }

    /// Puts the offsets of those `logs` that are in `log_dir` into `checkpoint`, and writes it. If `logs` are all logs,
    /// as after a start or a retention check, it also removes the entries of logs that are gone.
    fn write_checkpoint(
        &self,
        log_dir: &LogDir,
        checkpoint: &OffsetCheckpoint,
        logs: &[Arc<Log>],
        offset_of: OffsetOf,
    ) -> Result<(), StorageError> {
        for log in logs.iter().filter(|log| log.lies_in(log_dir)) {
            // Read under the lock, so that what a truncation, a move or a deletion has just written is not undone.
            let mut next_write = checkpoint.next_write();
            let current = self.find(log.topic_partition());
            if let Some(log) = current.filter(|log| log.lies_in(log_dir)) {
                next_write.put(log.topic_partition(), offset_of(&log));
            }
        }
        if logs.len() >= self.logs.read().len() {
            let mut kept = BTreeSet::from_iter(self.offline.lock().keys().cloned());
            // A log that was moved away by hand and could not be opened has yet to adopt its cleaner offset.
            kept.retain(|log| log_dir.cleaner_offsets.get(log).is_some());
            let mut next_write = checkpoint.next_write();
            kept.extend(self.futures_in(log_dir));
            next_write.remove_if(|log| !kept.contains(log) && self.is_gone(log_dir, log));
        }
        checkpoint.save_all()
    }

    /// Whether the partition has neither an open log nor a directory in `log_dir`. A log that could not be opened is
    /// not gone: it needs its checkpoint entries when it comes back.
    pub(super) fn is_gone(&self, log_dir: &LogDir, topic_partition: &TopicPartition) -> bool {
        let open = self.find(topic_partition);
        if open.is_some_and(|log| log.lies_in(log_dir)) {
            return false;
        }
        let dir = log_dir.path().join(topic_partition.to_string());
        dir.symlink_metadata()
            .is_err_and(|error| error.kind() == ErrorKind::NotFound)
    }

    /// Gives a log that was moved to `log_dir` by hand the cleaner offset that has stayed in its old log directory.
    /// Nothing else explains the gaps that Apache Kafka's compaction has left. The recovery point stays behind, since
    /// it does not say that the moved files are on disk.
    pub(super) fn adopt_cleaner_offset(
        &self,
        log_dir: &LogDir,
        topic_partition: &TopicPartition,
    ) -> Result<(), StorageError> {
        let knows_log = |dir: &LogDir| dir.recovery_points.get(topic_partition).is_some();
        if knows_log(log_dir) {
            return Ok(());
        }
        let left_behind = self.dirs.iter().filter_map(|old| {
            let offset = old.cleaner_offsets.get(topic_partition)?;
            (knows_log(old.as_ref()) && self.is_gone(old, topic_partition)).then_some(offset)
        });
        if let Some(offset) = left_behind.min() {
            log_dir.cleaner_offsets.set(topic_partition, offset)?;
            self.forget_cleaner_offsets_left_behind(topic_partition);
        }
        Ok(())
    }

    /// Removes the partition's cleaner offset from the log directories that no longer have its log, so that no later
    /// start [adopts](Self::adopt_cleaner_offset) it for other records. Errors are only logged.
    pub(super) fn forget_cleaner_offsets_left_behind(&self, topic_partition: &TopicPartition) {
        for log_dir in &self.dirs {
            // An offset without a recovery point is never adopted, and not worth waiting for a disk that may hang.
            if log_dir.cleaner_offsets.get(topic_partition).is_none()
                || log_dir.recovery_points.get(topic_partition).is_none()
            {
                continue;
            }
            let _call = log_dir.calls.begin();
            if self.is_gone(log_dir, topic_partition)
                && let Err(error) = log_dir.cleaner_offsets.remove(topic_partition)
            {
                tracing::warn!(%topic_partition, %error, "cannot write the cleaner checkpoint");
                log_dir.note_error(&error);
            }
        }
    }

    /// Writes the recovery point checkpoint of each directory that had none, after the logs were opened. Without that
    /// file, a start would take a gap that a power cut left for an old one.
    pub(super) fn write_missing_recovery_points(&self) {
        let logs = self.logs_where(|log| *log.topic_partition().topic != *CLUSTER_METADATA_TOPIC);
        for log_dir in &self.dirs {
            let checkpoint = &log_dir.recovery_points;
            if !checkpoint.was_found()
                && let Err(error) =
                    self.write_checkpoint(log_dir, checkpoint, &logs, RECOVERY_POINT)
            {
                tracing::warn!(%error, "cannot create the recovery point checkpoint file");
                log_dir.note_error(&error);
            }
        }
    }

    /// Stores the start offsets of the logs just opened wherever they are missing: in a log's own directory, or in the
    /// checkpoint.
    pub(super) fn write_missing_log_starts(&self) {
        let logs = self.logs_where(|log| *log.topic_partition().topic != *CLUSTER_METADATA_TOPIC);
        logs.iter().for_each(|log| log.update_start_file());
        for log_dir in &self.dirs {
            let has_logs = logs.iter().any(|log| log.lies_in(log_dir));
            if let Err(error) = complete_log_start_checkpoint(log_dir, has_logs) {
                tracing::warn!(%error, "cannot write the log start offset checkpoint");
                log_dir.note_error(&error);
            }
        }
    }

    /// Rewrites the high watermark checkpoints that lie beyond the end of one of the `logs` just opened. Such a log has
    /// lost its tail, and after another crash the old value would commit whatever records got those offsets.
    pub(super) fn lower_high_watermark_checkpoints(&self, logs: &[Arc<Log>]) {
        for log_dir in &self.dirs {
            let checkpoint = &log_dir.high_watermarks;
            if logs
                .iter()
                .any(|log| checkpoint.get(log.topic_partition()) > Some(log.log_end_offset()))
                && let Err(error) = self.write_checkpoint(log_dir, checkpoint, logs, HIGH_WATERMARK)
            {
                tracing::error!(%error, "cannot write the high watermark checkpoint, removing it");
                log_dir.note_error(&error);
                if let Err(error) = checkpoint.clear() {
                    tracing::error!(%error, "the high watermark checkpoint stays too high until it is next written");
                }
            }
        }
    }
}

fn complete_log_start_checkpoint(log_dir: &LogDir, has_logs: bool) -> Result<(), StorageError> {
    let backup = log_dir.path().join(OLD_LOG_START_BACKUP);
    let has_backup = backup.exists();
    if has_logs || has_backup {
        log_dir.log_start_offsets.create_if_absent()?;
        log_dir.log_start_offsets.save_all()?;
    }
    if has_backup {
        highwater_host::fs::remove_file(&backup)
            .map_err(|error| StorageError::io("remove", &backup, error))?;
    }
    Ok(())
}
