//! The directories that moves leave behind: after a restart, and until the controller knows the new place.

use std::collections::BTreeSet;

use highwater_host::fs;

use super::LogManager;
use super::folders::{MoveFolder, is_present};
use super::names::future_dir_name;
use crate::checkpoint::read_partition_metadata;
use crate::errors::StorageError;
use crate::log_dir::LogDir;
use crate::types::{TopicId, TopicPartition};

impl LogManager {
    /// Completes the moves that a crash interrupted between their two renames, and remembers the other `-future` and
    /// `-moved` directories that were `found`. Runs before any log is loaded.
    pub(super) fn recover_moves(&self, found: Vec<MoveFolder>) -> Result<(), StorageError> {
        if found.iter().any(|folder| !folder.is_future) {
            // A process that was killed may not have synced its renames.
            self.data_dirs()
                .iter()
                .try_for_each(|dir| dir.sync_names())?;
        }
        for folder in found {
            let MoveFolder {
                topic_partition,
                log_dir,
                path,
                is_future,
            } = &folder;
            let mut dirs = self.data_dirs().iter();
            let is_complete =
                *is_future && dirs.any(|dir| is_present(&folder.moved_from(dir).path));
            if is_complete && !self.lies_here(topic_partition) {
                tracing::info!(%topic_partition, "finishing an interrupted move of the log to another log directory");
                fs::rename(path, log_dir.path().join(topic_partition.to_string()))
                    .map_err(|error| StorageError::io("rename", path, error))?;
                log_dir.sync_names()?;
            } else {
                self.moves.folders.lock().push(folder);
            }
        }
        Ok(())
    }

    /// Starts the moves again that the last run did not finish, from their beginning: nobody knows how much of a copy
    /// reached the disk. To be called once, when the logs are loaded.
    pub fn resume_moves(&self) {
        let _changing = self.changing.lock();
        for folder in self.move_folders(|folder| folder.is_future) {
            let topic_partition = &folder.topic_partition;
            let Some(log) = self.get(topic_partition) else {
                continue;
            };
            let is_wanted =
                log.log_dir() != folder.log_dir.path() && !self.is_moving(topic_partition);
            let started = match future_dir_name(topic_partition) {
                Some(name) if is_wanted => self.start_move(log, &folder.log_dir, &name),
                _ => Ok(()),
            };
            if let Err(error) = started.and(self.discard_move_folder(&folder, 0)) {
                tracing::error!(%topic_partition, %error, "cannot resume the move of the log to another log directory");
            }
        }
    }

    /// Whether the partition's log is being moved to another log directory.
    pub(super) fn is_moving(&self, topic_partition: &TopicPartition) -> bool {
        self.moves.running.lock().contains_key(topic_partition)
    }

    /// The known `-future` and `-moved` directories for which `is_wanted` holds.
    fn move_folders(&self, is_wanted: impl Fn(&MoveFolder) -> bool) -> Vec<MoveFolder> {
        let folders = self.moves.folders.lock();
        folders
            .iter()
            .filter(|folder| is_wanted(folder))
            .cloned()
            .collect()
    }

    /// The partitions with a `-future` copy in `log_dir`, whose checkpoints may have entries for them already.
    pub(super) fn futures_in(&self, log_dir: &LogDir) -> BTreeSet<TopicPartition> {
        let futures =
            self.move_folders(|folder| folder.is_future && folder.log_dir.path() == log_dir.path());
        futures
            .into_iter()
            .map(|folder| folder.topic_partition)
            .collect()
    }

    /// Whether a move between log directories has left a `-moved` directory of the partition that may be of `topic_id`.
    /// Its log may then be in another log directory than the cluster metadata says.
    pub fn has_moved(&self, topic_partition: &TopicPartition, topic_id: TopicId) -> bool {
        let moved = self
            .move_folders(|folder| !folder.is_future && folder.topic_partition == *topic_partition);
        let mut paths = moved.into_iter().map(|folder| folder.path);
        paths.any(|path| !matches!(read_partition_metadata(&path), Ok(Some(id)) if id != topic_id))
    }

    /// Deletes the directories that finished or abandoned moves have left, for each partition whose log directory
    /// `is_settled` with the controller.
    pub fn clean_up_moves(&self, is_settled: &dyn Fn(&TopicPartition) -> bool) {
        if !self.leftovers_of(is_settled).is_empty() {
            let _changing = self.changing.lock();
            self.discard_leftovers(is_settled);
        }
    }

    /// The `-future` and `-moved` directories of the wanted partitions that no running move uses.
    fn leftovers_of(&self, is_wanted: &dyn Fn(&TopicPartition) -> bool) -> Vec<MoveFolder> {
        let mut idle = self
            .move_folders(|folder| !(folder.is_future && self.is_moving(&folder.topic_partition)));
        idle.retain(|folder| is_wanted(&folder.topic_partition));
        idle
    }

    /// Queues for deletion the `-future` and `-moved` directories that [ended moves have left](Self::leftovers_of) of
    /// the wanted partitions. Errors are only logged. The caller holds the `changing` lock.
    pub(super) fn discard_leftovers(&self, is_wanted: &dyn Fn(&TopicPartition) -> bool) {
        debug_assert!(
            self.changing.is_locked(),
            "a move could start while its directory is discarded"
        );
        for folder in self.leftovers_of(is_wanted) {
            let log = self.find(&folder.topic_partition);
            let delay_ms = log.map_or(0, |log| log.config().file_delete_delay_ms);
            if let Err(error) = self.discard_move_folder(&folder, delay_ms) {
                tracing::error!(%error, "cannot remove the files left over from moving a log between log directories");
            }
        }
    }
}
