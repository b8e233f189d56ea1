//! Deleting logs and setting them aside.
//!
//! A directory that could not be taken away stays *pending*, and is tried again until that succeeds. Meanwhile it is
//! nobody's log, and no log of its name is opened or created. So a new topic neither adopts it nor goes in its place.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::slice;
use std::sync::Arc;

use super::LogManager;
use super::folders::{is_present, rename_away};
use super::names::Removal;
use crate::checkpoint::read_partition_metadata;
use crate::errors::StorageError;
use crate::log_dir::LogDir;
use crate::types::{TopicId, TopicPartition};

/// The error of each partition that could not be deleted or set aside.
type Failures = BTreeMap<TopicPartition, StorageError>;

/// The directory of a log that has ended, and what is to become of it.
#[derive(Debug, Clone)]
pub(super) struct PendingRemoval {
    log_dir: Arc<LogDir>,
    dir: PathBuf,
    topic_id: Option<TopicId>,
    removal: Removal,
}

impl PendingRemoval {
    /// Takes the directory away, unless it is gone or holds another topic by now.
    fn retry(&self, topic_partition: &TopicPartition) -> Result<(), StorageError> {
        if is_present(&self.dir) {
            match read_partition_metadata(&self.dir) {
                Ok(Some(found)) if Some(found) != self.topic_id => {
                    tracing::warn!(dir = %self.dir.display(), "leaving a directory that now belongs to another topic");
                    return Ok(());
                }
                Ok(_) | Err(StorageError::Corrupt { .. }) => {}
                Err(error) => return Err(error),
            }
            rename_away(&self.log_dir, &self.dir, topic_partition, self.removal, 0)?;
            let keeps_files = self.removal == Removal::Stray;
            tracing::info!(%topic_partition, keeps_files, "removed the partition's log from this broker");
        }
        self.log_dir
            .forget_or_warn(slice::from_ref(topic_partition));
        Ok(())
    }
}

impl LogManager {
    /// Ends the logs and renames their directories away; the files go in [`LogManager::delete_renamed`]. Works for
    /// offline partitions too, and writes every checkpoint only once.
    ///
    /// Returns an error for each partition that is not here, or whose directory cannot be renamed.
    /// [`LogManager::delete_renamed`] then tries again, and until that succeeds no log of this name can be created.
    #[must_use]
    pub fn delete_all(&self, partitions: &[TopicPartition], now_ms: i64) -> Failures {
        self.take_away(partitions, now_ms, Removal::Deleted)
    }

    /// Closes the logs and renames their directories to `….<unique>-stray`, as Apache Kafka does with a log that
    /// belongs to no partition of this broker. Nothing is ever deleted there.
    ///
    /// Returns the errors that [`LogManager::delete_all`] does.
    #[must_use]
    pub fn set_aside_all(&self, partitions: &[TopicPartition], now_ms: i64) -> Failures {
        self.take_away(partitions, now_ms, Removal::Stray)
    }

    /// Closes the logs of `partitions`, renames their directories to `-delete` or `-stray` as `removal` says, and drops
    /// their checkpoint entries. Returns the errors by partition.
    fn take_away(&self, partitions: &[TopicPartition], now_ms: i64, removal: Removal) -> Failures {
        let mut failures = Failures::new();
        if partitions.is_empty() {
            return failures;
        }
        let _changing = self.changing.lock();
        let open = partitions
            .iter()
            .filter_map(|partition| self.find(partition));
        let open_dirs: BTreeMap<_, _> = open.map(|log| (log.dir(), log.topic_id())).collect();
        let mut delays_ms = BTreeMap::new();
        for partition in partitions {
            if self.is_removal_pending(partition) {
                if let Err(error) = self.retry_removal(partition) {
                    failures.insert(partition.clone(), error);
                }
            } else if let Some(delay_ms) = self.end_log(partition) {
                delays_ms.insert(partition, delay_ms);
            } else {
                failures.insert(
                    partition.clone(),
                    StorageError::UnknownPartition(partition.clone()),
                );
            }
        }
        // Before any rename: a recovery point without a directory tells the next start that the log is lost.
        for log_dir in &self.dirs {
            let _call = log_dir.calls.begin();
            // On a full disk the deletion must go on. This is tried again below, and reported there.
            if let Err(error) = log_dir.recovery_points.remove_all(partitions) {
                log_dir.note_error(&error);
            }
        }
        self.discard_leftovers(&|partition| delays_ms.contains_key(partition));
        for log_dir in &self.dirs {
            let mut gone = Vec::new();
            for (&topic_partition, &delay_ms) in &delays_ms {
                let dir = log_dir.path().join(topic_partition.to_string());
                if is_present(&dir)
                    && (open_dirs.contains_key(&dir)
                        || self.check_own_dir(topic_partition, &dir).is_ok())
                {
                    if let Err(error) =
                        rename_away(log_dir, &dir, topic_partition, removal, delay_ms)
                    {
                        failures.insert(topic_partition.clone(), error);
                        // Without an id, a retry spares any directory that has one.
                        let stored_id = || read_partition_metadata(&dir).ok().flatten();
                        let topic_id = open_dirs.get(&dir).copied().unwrap_or_else(stored_id);
                        let log_dir = Arc::clone(log_dir);
                        let mut pending = self.pending_removals.lock();
                        let of_partition = pending.entry(topic_partition.clone()).or_default();
                        of_partition.push(PendingRemoval {
                            log_dir,
                            dir,
                            topic_id,
                            removal,
                        });
                        continue;
                    }
                    let keeps_files = matches!(removal, Removal::Stray);
                    tracing::info!(
                        %topic_partition, now_ms, keeps_files,
                        "removed the partition's log from this broker"
                    );
                }
                gone.push(topic_partition.clone());
            }
            if log_dir.is_full() {
                log_dir.unlink_deleted(now_ms);
            }
            log_dir.forget_or_warn(&gone);
            // If a power cut undid the renames, the next start might not know that these logs were deleted.
            let _call = log_dir.calls.begin();
            if let Err(error) = log_dir.sync_if_changed() {
                tracing::error!(log_dir = %log_dir.path().display(), error = %error.into_source(), "flush failed");
            }
        }
        failures
    }

    /// Whether a directory of this name has yet to be deleted or set aside, because that has failed so far.
    pub fn is_removal_pending(&self, topic_partition: &TopicPartition) -> bool {
        self.pending_removals.lock().contains_key(topic_partition)
    }

    /// Takes away the partition's pending directories, if it has any. The caller holds the `changing` lock.
    pub(super) fn retry_removal(
        &self,
        topic_partition: &TopicPartition,
    ) -> Result<(), StorageError> {
        debug_assert!(
            self.changing.is_locked(),
            "a new log could take the directory's name"
        );
        let pending = self.pending_removals.lock().get(topic_partition).cloned();
        for removal in pending.iter().flatten() {
            removal.retry(topic_partition)?;
        }
        self.pending_removals.lock().remove(topic_partition);
        Ok(())
    }

    /// Tries again to take away all pending directories. Errors are only logged.
    pub(super) fn retry_removals(&self) {
        let pending = Vec::from_iter(self.pending_removals.lock().keys().cloned());
        let errors = Vec::from_iter(pending.iter().filter_map(|topic_partition| {
            let _changing = self.changing.lock();
            self.retry_removal(topic_partition).err()
        }));
        if let Some(error) = errors.first() {
            tracing::error!(logs = errors.len(), %error, "cannot delete logs or set them aside, trying again later");
        }
    }

    /// Takes a log out of the manager and closes it without a flush. Returns the delay before its files may be removed,
    /// or `None` if there is no such log.
    fn end_log(&self, topic_partition: &TopicPartition) -> Option<i64> {
        let log = self.logs.write().remove(topic_partition);
        self.moves.running.lock().remove(topic_partition);
        let was_offline = self.offline.lock().remove(topic_partition).is_some();
        let Some(log) = log else {
            return (was_offline || self.lies_here(topic_partition)).then_some(0);
        };
        log.abandon();
        Some(log.config().file_delete_delay_ms)
    }
}
