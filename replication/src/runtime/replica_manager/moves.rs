//! Moves of replicas between the log directories of this broker.

use std::path::Path;

use highwater_storage::log_manager::{MoveError, MoveStep};
use highwater_storage::{StorageError, TopicPartition};

use super::ReplicaManager;
use crate::runtime::error::PartitionError;

impl ReplicaManager {
    /// Starts or cancels the move of a replica to `log_dir` on this broker (AlterReplicaLogDirs).
    /// Waits for the disk.
    ///
    /// # Errors
    /// Those of [`LogManager::move_log`](highwater_storage::LogManager::move_log), with a storage
    /// error for a replica that is offline.
    pub fn move_replica(
        &self,
        topic_partition: &TopicPartition,
        log_dir: &Path,
    ) -> Result<(), MoveError> {
        let result = self.logs.move_log(topic_partition, log_dir);
        self.move_started.notify_one();
        match (
            result,
            self.partition(&topic_partition.topic, topic_partition.partition),
        ) {
            (Err(MoveError::NoLog), Err(PartitionError::Offline(reason))) => {
                let topic_partition = topic_partition.clone();
                Err(StorageError::Offline {
                    topic_partition,
                    reason,
                }
                .into())
            }
            (result, _) => result,
        }
    }

    /// Waits until a replica may have begun to move to another log directory, which is work for
    /// [`run_moves`](Self::run_moves). Only one task may wait.
    pub async fn move_started(&self) {
        self.move_started.notified().await;
    }

    /// Copies replicas to their new log directories until no move is left or the moves are stopped.
    /// Blocks for as long.
    pub fn run_moves(&self) {
        loop {
            match self.logs.run_move() {
                MoveStep::Idle => return,
                MoveStep::Busy => {}
                MoveStep::Moved => {
                    self.context.on_places_changed();
                    self.clean_up_moves();
                }
            }
        }
    }

    /// Deletes the old directories of moved replicas once the metadata names the new ones. Until
    /// then, the old directory keeps a start without the new disk from creating an empty log.
    pub(super) fn clean_up_moves(&self) {
        self.logs.clean_up_moves(&|name| {
            let (image, own) = (self.context.image(), self.local_broker());
            let partition = image
                .topic(&name.topic)
                .and_then(|topic| topic.partition(name.partition));
            let Some(partition) = partition.filter(|partition| partition.replicas.contains(&own))
            else {
                return true;
            };
            let actual = self
                .logs
                .get(name)
                .and_then(|log| self.directory_ids.get()?.get(&log.log_dir()));
            actual == Some(&partition.directory_of(own))
        });
    }
}
