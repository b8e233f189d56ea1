//! Which log directory holds each replica, and what the controller is told about it (KIP-858).
//!
//! A broker with several log directories reports the directory of each replica. Any broker reports
//! a replica as lost when it cannot be used, so that the controller elects another leader: its log
//! has failed or could not be opened. When the replica can be used again, the broker reports its
//! directory. A replica on a full disk is not lost: the heartbeats report such disks.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Weak};

use highwater_host::task;
use highwater_storage::{StorageError, TopicId, TopicPartition};
use tokio::sync::mpsc;
use uuid::Uuid;

use super::ReplicaManager;
use super::hosted::Replica;
use crate::cluster::assign_dirs::DirectoryAssignment;
use crate::cluster::directories::{
    LOST_DIRECTORY, ReplicaLocation, is_unassigned, wanted_directory,
};
use crate::cluster::image::PartitionImage;
use crate::cluster::topic_name::is_internal;
use crate::runtime::partition::Partition;
use crate::state::missing_log::{Cause, Role, Verdict, decide};

/// Ends the cause in the message of a missing log.
pub(super) const BEFORE_ADVICE: &str = ", and no other replica has all records for certain.";

impl ReplicaManager {
    /// Sets the ids of the log directories, by their paths. Only the first call has an effect.
    pub fn set_directory_ids(&self, ids: BTreeMap<PathBuf, Uuid>) {
        // The directories do not change while the broker runs.
        let _ = self.directory_ids.set(ids);
    }

    /// The ids of the log directories that are cordoned (KIP-1066).
    pub fn cordoned_directory_ids(&self) -> Vec<Uuid> {
        let ids = self.directory_ids.get().into_iter().flatten();
        let cordoned = ids.filter(|(path, _)| self.logs.is_cordoned(path));
        cordoned.map(|(_, id)| *id).collect()
    }

    /// The AssignReplicasToDirs entries that the controller needs: one for each replica whose log
    /// directory, or loss, the metadata does not show yet. Call it again after each
    /// [`places_changed`](crate::runtime::context::ReplicaContext::places_changed).
    pub fn wanted_assignments(&self) -> Vec<DirectoryAssignment> {
        let Some(ids) = self.directory_ids.get() else {
            return Vec::new();
        };
        let image = Arc::clone(&self.context.image());
        let hosted = self.hosted.load();
        let mut wanted = Vec::new();
        for topic in hosted.by_id.values() {
            let Some(described) = image.topic_by_id(topic.id) else {
                continue;
            };
            for (index, replica) in (0..).zip(&topic.replicas) {
                let Some(partition) = described.partition(index) else {
                    continue;
                };
                let place = match replica {
                    Replica::Elsewhere => continue,
                    Replica::Offline { .. } => None,
                    Replica::Online(online) => directory_to_report(online, ids),
                };
                let place = ReplicaLocation {
                    lies_in: place,
                    is_only_directory: ids.len() == 1,
                };
                let directory = wanted_directory(partition, self.local_broker(), place);
                // A replica that moved to a missing directory is reported lost even if it is the
                // only one: while the metadata names a directory that is here, no election can help
                // it.
                let is_moved_away =
                    place.lies_in.is_none() && self.moved_away.lock().contains(&(topic.id, index));
                let directory = directory.or(is_moved_away.then_some(LOST_DIRECTORY));
                wanted.extend(directory.map(|directory| DirectoryAssignment {
                    directory,
                    topic_id: topic.id,
                    partition: index,
                }));
            }
        }
        wanted
    }

    /// Whether the controller needs no report about the directory of this broker's `replica` of
    /// `partition`: the metadata names the right one, or the broker has only one.
    pub(super) fn is_directory_known(&self, partition: &PartitionImage, replica: &Replica) -> bool {
        let known = partition.directory_of(self.local_broker());
        self.directory_ids.get().is_none_or(|ids| {
            let need_not = ids.len() == 1 && is_unassigned(known);
            need_not
                || match replica {
                    // The log may have moved again while the controller was told of an earlier
                    // directory.
                    Replica::Online(online) => ids.get(&online.log().log_dir()) == Some(&known),
                    Replica::Elsewhere | Replica::Offline { .. } => {
                        ids.len() == 1 && ids.values().any(|id| *id == known)
                    }
                }
        })
    }

    /// Checks that a replica without a log on this broker may begin with an empty one.
    ///
    /// # Errors
    /// When [`decide`] keeps the replica offline. The error tells the operator why.
    pub(super) fn check_may_create(
        &self,
        topic_id: TopicId,
        topic_partition: &TopicPartition,
        partition: &PartitionImage,
    ) -> Result<(), StorageError> {
        let key = (topic_id, topic_partition.partition);
        let offline = |reason: &str| StorageError::Offline {
            topic_partition: topic_partition.clone(),
            reason: reason.to_owned(),
        };
        let known = partition.directory_of(self.local_broker());
        let cause = self.cause_of_missing_log(topic_id, topic_partition, known);
        match decide(cause, self.role_in(partition)) {
            Verdict::Create => {}
            Verdict::Copy => {
                tracing::info!(%topic_partition, "the log is missing, copying it from the leader");
            }
            Verdict::BeginAnew => {
                tracing::warn!(%topic_partition, "the partition begins anew, empty: the records that it had are lost");
            }
            Verdict::WaitForDirectory => {
                let has_moved = self.moved_away.lock().contains(&key);
                let unusable = self.logs.may_be_unusable(topic_partition);
                return Err(unusable.filter(|_| !has_moved).unwrap_or_else(|| {
                    offline("the log was moved to a log directory that is not available")
                }));
            }
            Verdict::WaitForLeader => {
                return Err(offline(
                    "the log is missing, and so far no other replica has all records for certain; it will be copied \
                     once another replica is the leader",
                ));
            }
            Verdict::WaitForOperator => {
                let reason = match known {
                    _ if cause == Cause::Removed => {
                        "the partition's directory was removed".to_owned()
                    }
                    LOST_DIRECTORY => {
                        "the log was lost, or was in a log directory that failed".to_owned()
                    }
                    id => format!(
                        "the log was in the log directory with the id {}, which is not available",
                        TopicId(id)
                    ),
                };
                let TopicPartition { topic, partition } = topic_partition;
                let consequence = if is_internal(topic) {
                    ". Until then, the groups or transactions that it stores have no coordinator. With \
                     --all-topic-partitions, one election covers all partitions without a leader, of every topic"
                } else {
                    ""
                };
                return Err(offline(&format!(
                    "{reason}{BEFORE_ADVICE} Restore the log and restart the \
                     broker, or continue without it by an unclean election: highwater leader-election \
                     --bootstrap-server HOST:PORT --election-type unclean --topic {topic} --partition {partition}\
                     {consequence}"
                )));
            }
        }
        self.missing.lock().remove(&key);
        Ok(())
    }

    /// Finds out why a replica has no log here: it is new, its folder was removed, its log
    /// directory is gone, or the log may be in a directory that cannot be used. `known` is the id
    /// of its log directory in the metadata. The cause is remembered, since the metadata may soon
    /// name another directory.
    fn cause_of_missing_log(
        &self,
        topic_id: TopicId,
        topic_partition: &TopicPartition,
        known: Uuid,
    ) -> Cause {
        let key = (topic_id, topic_partition.partition);
        let ids = self.directory_ids.get();
        let is_directory_gone =
            !is_unassigned(known) && ids.is_some_and(|ids| ids.values().all(|id| *id != known));
        if !is_directory_gone
            && !is_unassigned(known)
            && self.logs.has_moved(topic_partition, topic_id)
        {
            self.moved_away.lock().insert(key);
            return Cause::MayBeElsewhere;
        }
        self.moved_away.lock().remove(&key);
        if is_directory_gone {
            self.missing.lock().insert(key);
            match self.logs.may_be_unusable(topic_partition) {
                Some(_) => Cause::MayBeElsewhere,
                None => Cause::DirectoryGone,
            }
        } else if self.missing.lock().contains(&key) {
            Cause::Removed
        } else {
            Cause::New
        }
    }

    /// Classifies this broker's replica of `partition`, whose log is missing: the only replica, the
    /// leader, a follower or, without a leader, electable or not. That decides whether an empty log
    /// in its place could lose records.
    fn role_in(&self, partition: &PartitionImage) -> Role {
        let own = self.local_broker();
        if partition.replicas.len() == 1 {
            return Role::Only;
        }
        let electable = [
            &partition.isr,
            &partition.eligible_leader_replicas,
            &partition.last_known_elr,
        ];
        match partition.leader {
            Some(leader) if leader == own => Role::Leader,
            Some(_) => Role::Follower,
            None if electable.iter().any(|ids| ids.contains(&own)) => Role::Electable,
            None => Role::Behind,
        }
    }

    /// Subscribes to failures of logs, and returns the task that takes each failed replica offline.
    pub(super) fn watch_log_failures(self: &Arc<Self>) -> impl Future<Output = ()> + use<> {
        let (sender, mut failed) = mpsc::unbounded_channel();
        self.logs.watch_failures(Arc::new(move |topic_partition| {
            // The receiver is gone once this broker stops.
            let _ = sender.send(topic_partition.clone());
        }));
        let replicas: Weak<Self> = Arc::downgrade(self);
        async move {
            while let Some(topic_partition) = failed.recv().await {
                let Some(replicas) = replicas.upgrade() else {
                    return;
                };
                let done =
                    task::spawn_blocking(move || replicas.take_offline_if_failed(&topic_partition));
                if let Err(error) = done.await {
                    tracing::error!(%error, "cannot take a replica offline after its log failed");
                }
            }
        }
    }

    /// Takes a replica offline if its log has failed, so that the controller is asked for another
    /// leader.
    fn take_offline_if_failed(&self, topic_partition: &TopicPartition) {
        let _changes = self.changes.lock();
        let partition = {
            let hosted = self.hosted.load();
            let topic = hosted.by_name.get(&topic_partition.topic);
            topic.and_then(|topic| topic.hosted(topic_partition.partition))
        };
        if let Some(partition) = partition.filter(|partition| partition.log().failure().is_some()) {
            self.take_offline(&partition);
        }
    }

    /// Stops a replica with a failed log from leading and following, and has it reported to the
    /// controller as lost. The caller holds the `changes` lock.
    pub(super) fn take_offline(&self, partition: &Partition) {
        debug_assert!(self.changes.is_locked(), "the changes lock is held");
        self.unfollow(partition.topic_id(), partition.topic_partition().partition);
        partition.resign();
        self.failed
            .add(partition.topic_id(), partition.topic_partition().partition);
        self.context.on_places_changed();
    }
}

/// The id of the log directory to report for an open replica. `None` reports it as lost, since its
/// log has failed.
fn directory_to_report(partition: &Partition, ids: &BTreeMap<PathBuf, Uuid>) -> Option<Uuid> {
    let log = partition.log();
    let id = ids.get(&log.log_dir()).copied();
    id.filter(|_| log.failure().is_none())
}
