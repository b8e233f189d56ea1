//! Carries out what the metadata says about a topic: creates and deletes logs, and gives replicas
//! their roles.

use std::collections::BTreeSet;
use std::slice;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use highwater_storage::{LogConfig, StorageError, TopicId, TopicPartition};
use tokio::time::Instant;

use super::ReplicaManager;
use super::backlog::is_over;
use super::hosted::{HostedTopic, Replica};
use crate::cluster::image::{ClusterImage, PartitionImage, TopicImage};
use crate::cluster::topic_name::is_internal;
use crate::runtime::error::PartitionError;
use crate::runtime::partition::{FetcherChange, Leadership, Partition};

impl ReplicaManager {
    /// Removes a deleted topic, and stops its replicas on this broker. Returns the logs to delete.
    pub(super) fn give_up_topic(&self, topic: &TopicImage) -> Vec<TopicPartition> {
        self.leaderless.on_deleted(topic.id);
        self.backlog
            .send_if_modified(|backlog| backlog.roles.remove(&topic.name).is_some());
        let before = self.hosted.rcu(|all| all.without(&topic.name, topic.id));
        let gone = before.by_id.get(&topic.id);
        let replicas = (0..).zip(gone.iter().flat_map(|gone| &gone.replicas));
        replicas
            .filter_map(|(index, replica)| self.give_up(topic, index, replica))
            .collect()
    }

    /// Stops a replica that this broker no longer hosts. Returns its log for deletion, even one
    /// that could not be opened.
    fn give_up(&self, topic: &TopicImage, index: i32, replica: &Replica) -> Option<TopicPartition> {
        self.missing.lock().remove(&(topic.id, index));
        self.moved_away.lock().remove(&(topic.id, index));
        match replica {
            Replica::Elsewhere => None,
            Replica::Online(partition) => {
                self.unfollow(topic.id, index);
                partition.resign();
                Some(partition.topic_partition().clone())
            }
            Replica::Offline { .. } => {
                let topic_partition = TopicPartition::new(Arc::clone(&topic.name), index);
                self.logs
                    .lies_here(&topic_partition)
                    .then_some(topic_partition)
            }
        }
    }

    /// Brings `partitions` of `topic` in line with `image`: new replicas get a log, all get their
    /// role, and those that were reassigned away are deleted. Logs that cannot be opened or deleted
    /// before `deadline` go to the backlog.
    pub(super) fn host(
        &self,
        image: &ClusterImage,
        topic: &TopicImage,
        partitions: &BTreeSet<i32>,
        now_ms: i64,
        deadline: Option<Instant>,
    ) {
        debug_assert!(self.changes.is_locked(), "the changes lock is held");
        let known = self.hosted.load().by_id.get(&topic.id).cloned();
        // The replicas are copied only if one of them comes or goes, and not for each new leader or ISR.
        let mut hosted = known.unwrap_or_else(|| {
            Arc::new(HostedTopic {
                name: Arc::clone(&topic.name),
                id: topic.id,
                replicas: Vec::new(),
            })
        });
        if hosted.replicas.len() != topic.partitions.len() {
            let replicas = &mut Arc::make_mut(&mut hosted).replicas;
            replicas.resize(topic.partitions.len(), Replica::Elsewhere);
        }
        let settings = self.topic_settings(image, &topic.name);
        // Internal topics never go to the backlog: a coordinator needs its partition as soon as the
        // metadata makes this broker the leader.
        let may_wait = !is_internal(&topic.name);
        let (mut is_directory_unknown, mut has_offline) = (false, false);
        let (mut given_up, mut later) = (Vec::new(), BTreeSet::new());
        for index in partitions {
            let (Some(partition), Ok(at)) = (topic.partition(*index), usize::try_from(*index))
            else {
                continue;
            };
            let mut slot = hosted.replicas[at].clone();
            if !partition.replicas.contains(&self.local_broker()) {
                let gone = std::mem::replace(&mut slot, Replica::Elsewhere);
                given_up.extend(self.give_up(topic, *index, &gone));
            } else if may_wait && !matches!(slot, Replica::Online(_)) && is_over(deadline) {
                later.insert(*index);
            } else {
                is_directory_unknown |= !self.is_directory_known(partition, &slot);
                self.take_role(topic, *index, &mut slot, partition, &settings, now_ms);
                forget_lost_followers(image, partition, &slot);
            }
            let is_same = matches!(
                (&hosted.replicas[at], &slot),
                (Replica::Online(_), Replica::Online(_)) | (Replica::Elsewhere, Replica::Elsewhere)
            );
            has_offline |= matches!(slot, Replica::Offline { .. });
            if !is_same {
                Arc::make_mut(&mut hosted).replicas[at] = slot;
            }
        }
        self.delete_logs(&given_up, now_ms, deadline);
        self.hosted.rcu(|all| all.with(&hosted));
        self.may_reopen.fetch_or(has_offline, Ordering::SeqCst);
        let done = partitions.difference(&later).copied();
        self.leaderless.on_hosted(self.local_broker(), topic, done);
        self.backlog.send_modify(|backlog| {
            let earlier = backlog.roles.remove(&topic.name).unwrap_or_default();
            later.extend(earlier.difference(partitions));
            if !later.is_empty() {
                backlog.roles.insert(Arc::clone(&topic.name), later);
            }
        });
        if is_directory_unknown {
            self.context.on_places_changed();
        }
    }

    /// Makes the replica in `slot` leader or follower as `metadata` says, and opens its log first
    /// if need be. If either fails, `slot` becomes offline.
    fn take_role(
        &self,
        topic: &TopicImage,
        index: i32,
        slot: &mut Replica,
        metadata: &PartitionImage,
        settings: &LogConfig,
        now_ms: i64,
    ) {
        if metadata.leader == Some(self.local_broker()) {
            // The fetcher lets go of the partition before it leads.
            self.unfollow(topic.id, index);
        }
        let opened = match slot {
            Replica::Online(online) if online.log().failure().is_some() => return,
            Replica::Online(online) => Ok(Arc::clone(online)),
            Replica::Elsewhere | Replica::Offline { .. } => {
                self.open(topic, index, settings, now_ms)
            }
        };
        let outcome = opened.and_then(|partition| {
            let change = partition.become_as(metadata.into())?;
            Ok((partition, change))
        });
        match outcome {
            Ok((partition, change)) => {
                self.on_fetcher_change(&partition, change);
                *slot = Replica::Online(partition);
            }
            Err(error) => {
                tracing::error!(topic = %topic.name, partition = index, %error, "partition is offline");
                self.unfollow(topic.id, index);
                let may_open_later = matches!(&error, PartitionError::Storage(error) if error.is_shortage())
                    || self
                        .logs
                        .is_removal_pending(&TopicPartition::new(Arc::clone(&topic.name), index));
                *slot = Replica::Offline {
                    reason: error.to_string().into(),
                    may_open_later,
                };
                self.context.on_places_changed();
            }
        }
    }

    /// Opens the log of a replica, or creates it if it may begin empty, and wraps it in a
    /// [`Partition`] without a role.
    fn open(
        &self,
        topic: &TopicImage,
        index: i32,
        settings: &LogConfig,
        now_ms: i64,
    ) -> Result<Arc<Partition>, PartitionError> {
        let topic_partition = TopicPartition {
            topic: Arc::clone(&topic.name),
            partition: index,
        };
        self.delete_predecessor(&topic_partition, now_ms);
        let new = topic
            .partition(index)
            .filter(|_| !self.logs.lies_here(&topic_partition));
        if let Some(partition) = new {
            self.check_may_create(topic.id, &topic_partition, partition)?;
        }
        let create = || {
            let config = settings.clone();
            self.logs
                .get_or_create(&topic_partition, Some(topic.id), config, now_ms)
        };
        let log = match create() {
            // The log belongs to an earlier topic of this name, whose deletion this broker has not
            // seen.
            Err(StorageError::InconsistentTopicId { .. }) => {
                let mut failures =
                    (self.logs).set_aside_all(slice::from_ref(&topic_partition), now_ms);
                if let Some(error) = failures.remove(&topic_partition) {
                    return Err(error.into());
                }
                create()?
            }
            other => other?,
        };
        match new {
            Some(partition) if partition.replicas.len() > 1 => self.created.notify_one(),
            Some(_) => {}
            // The broker's defaults may have changed while the log was recovered.
            None => log.set_config(settings.clone()),
        }
        if let Some(partition) = new.filter(|_| settings.highwater_flush_acks_all) {
            // Now, so that the first sync of the directory covers it.
            log.set_in_isr(partition.isr.contains(&self.local_broker()));
            log.cover_all();
            log.store_evidence();
            self.new_logs.add(&log);
        }
        let context = Arc::clone(&self.context);
        let partition = Partition::new(topic_partition, topic.id, context, log, settings);
        Ok(Arc::new(partition))
    }

    /// Starts, restarts or stops the fetching of `partition` after a change of its role.
    fn on_fetcher_change(&self, partition: &Arc<Partition>, change: FetcherChange) {
        match change {
            FetcherChange::None => {}
            FetcherChange::Restart {
                leader: Some(leader),
                leader_epoch,
            } => {
                if let Some(fetchers) = self.fetchers.get() {
                    fetchers.follow(Arc::clone(partition), leader, leader_epoch);
                }
            }
            FetcherChange::Restart { leader: None, .. } => {
                let index = partition.topic_partition().partition;
                self.unfollow(partition.topic_id(), index);
            }
        }
    }

    /// Stops fetching the partition from its leader. Does nothing before the fetchers are started.
    pub(super) fn unfollow(&self, topic_id: TopicId, partition: i32) {
        if let Some(fetchers) = self.fetchers.get() {
            fetchers.unfollow(topic_id, partition);
        }
    }

    /// Marks the log of a follower as failed after a write `error`. The replica is offline until
    /// the next start.
    pub(super) fn on_log_failure(&self, partition: &Arc<Partition>, error: StorageError) {
        let _changes = self.changes.lock();
        partition.log().set_failed(error);
        self.take_offline(partition);
    }
}

/// Stops a leader's high watermark from waiting for followers whose logs have failed. They were
/// caught up a moment ago, but will fetch no more.
fn forget_lost_followers(image: &ClusterImage, metadata: &PartitionImage, replica: &Replica) {
    if let Replica::Online(partition) = replica
        && partition.leads_followers()
    {
        let outside = metadata
            .replicas
            .iter()
            .filter(|id| !metadata.isr.contains(id));
        for lost in outside.filter(|id| !image.has_online_directory(**id, metadata)) {
            partition.forget_follower(*lost);
        }
    }
}

impl From<&PartitionImage> for Leadership {
    fn from(image: &PartitionImage) -> Self {
        Self {
            leader: image.leader,
            leader_epoch: image.leader_epoch,
            partition_epoch: image.partition_epoch,
            replicas: image.replicas.clone(),
            isr: image.isr.clone(),
            uncounted: image.uncounted_replicas().to_vec(),
        }
    }
}
