//! The calls of the control API. Each call validates its arguments, makes its change, and waits for the change to take
//! effect.

mod brokers;
mod explain;
mod groups;
mod partitions;
mod records;
mod schemas;
mod upkeep;

use std::sync::Arc;

pub use brokers::Peer;
use highwater_controller::replication_defaults;
use highwater_replication::cluster::{
    ClusterImage, PartitionImage, ReplicationDefaults, TopicImage, TopicRules,
};
use highwater_storage::{BrokerId, TopicPartition};
pub use partitions::Coordinated;
pub(crate) use upkeep::Upkeep;

use self::partitions::leader_of;
use crate::cluster::{Cluster, until};
use crate::error::{CallError, Result};
use crate::plan::CONTROLLER;

impl Cluster {
    pub(crate) fn check_broker(&self, field: &str, id: i32) -> Result {
        if self.broker_ids().contains(&id) {
            return Ok(());
        }
        let reason = format!(
            "there is no broker {id}; the ids are 1 to {}",
            self.plan.brokers
        );
        Err(CallError::invalid(field, reason))
    }

    /// Whether a partition that had a leader `before` lacks one only until its live replicas have told the controller
    /// their log ends.
    fn is_unclean_election_due(&self, before: &ClusterImage, image: &ClusterImage) -> bool {
        let Ok(controller) = self.controller() else {
            return false;
        };
        let defaults = replication_defaults(&controller.broker.config.current());
        let is_due = |topic: &TopicImage, index, partition: &PartitionImage| {
            let rules = TopicRules::of(image, topic, &defaults);
            let name = TopicPartition::new(Arc::clone(&topic.name), index);
            let can_report = |id: &BrokerId| {
                let log = self
                    .serving(id.0)
                    .ok()
                    .and_then(|node| node.broker.replicas.logs().get(&name));
                log.is_some_and(|log| log.failure().is_none())
                    && !self.network.links().is_obstructed(id.0, CONTROLLER)
            };
            let mut live = partition.replicas.iter().filter(|id| image.is_active(**id));
            rules.unclean_leader_election
                && live.clone().any(|id| !rules.is_observer(*id))
                && live.all(can_report)
        };
        image.topics().any(|topic| {
            (0..).zip(&topic.partitions).any(|(index, partition)| {
                let old = before.partition(&topic.name, index);
                partition.leader.is_none()
                    && old.is_some_and(|old| old.leader.is_some())
                    && is_due(topic, index, partition)
            })
        })
    }

    /// Waits until the leaders that were elected since `before` serve all their records. A new leader begins with the
    /// high watermark that it had as a follower, so a consumer would find the end of the partition too early.
    async fn until_taken_over(&self, before: &ClusterImage) -> Result {
        let lacking = "the controller has not held an unclean election";
        self.until_decided(lacking, |image| {
            !self.is_unclean_election_due(before, image)
        })
        .await?;
        let image = self.image()?;
        for topic in image.topics() {
            for (index, partition) in (0..).zip(&topic.partitions) {
                let is_new = before
                    .partition(&topic.name, index)
                    .is_some_and(|old| old.leader != partition.leader);
                if is_new
                    && partition
                        .leader
                        .is_some_and(|id| self.reachable().iter().any(|node| node.id == id.0))
                {
                    let name = TopicPartition::new(Arc::clone(&topic.name), index);
                    match self.until_committed_everywhere(&name, partition).await {
                        // Another call has stopped the new leader too.
                        Err(CallError::Conflict(_)) => {}
                        waited => waited?,
                    }
                }
            }
        }
        Ok(())
    }

    /// Waits until the high watermark of each replica in the ISR has reached the leader's current log end offset. If a
    /// fault prevents the leader from committing that far, waits only for the leader's high watermark.
    async fn until_committed_everywhere(
        &self,
        name: &TopicPartition,
        partition: &PartitionImage,
    ) -> Result {
        let leader = leader_of(partition, &name.topic, name.partition)?;
        self.serving(leader)?;
        let log = |id: i32| self.serving(id).ok()?.broker.replicas.logs().get(name);
        let is_following = |id: &BrokerId| {
            self.serving(id.0).is_ok() && !self.network.links().is_obstructed(id.0, leader)
        };
        let log_end_offset = log(leader).map_or(0, |log| log.log_end_offset());
        // The target offset is recomputed at each poll, since another call may inject such a fault in the meantime.
        let committed = || {
            let image = self.image().ok()?;
            let (log, now) = (log(leader)?, image.partition(&name.topic, name.partition)?);
            let rules = TopicRules {
                min_insync_replicas: log.config().min_insync_replicas as usize,
                ..TopicRules::of(
                    &image,
                    image.topic(&name.topic)?,
                    &ReplicationDefaults::default(),
                )
            };
            let can_commit = now.leader == partition.leader
                && !rules.is_under_min_isr(now)
                && now.isr.iter().all(is_following);
            Some(if can_commit {
                log_end_offset
            } else {
                log_end_offset.min(log.high_watermark())
            })
        };
        let has_caught_up = |id: &BrokerId| {
            let image = self.image();
            let is_in_sync = image.is_ok_and(|image| {
                image
                    .partition(&name.topic, name.partition)
                    .is_some_and(|it| it.isr.contains(id))
            });
            !is_in_sync
                || !is_following(id)
                || log(id.0).is_none_or(|log| Some(log.high_watermark()) >= committed())
        };
        until("not all replicas have committed the records", || {
            partition.isr.iter().all(has_caught_up)
        })
        .await
    }
}

fn topic_of<'a>(image: &'a ClusterImage, name: &str) -> Result<&'a Arc<TopicImage>> {
    let unknown = || CallError::invalid("topic", format!("there is no topic '{name}'"));
    image.topic(name).ok_or_else(unknown)
}

fn partition_of<'a>(
    image: &'a ClusterImage,
    name: &str,
    index: i32,
) -> Result<&'a Arc<PartitionImage>> {
    let unknown = || CallError::invalid("partition", format!("'{name}' has no partition {index}"));
    topic_of(image, name)?.partition(index).ok_or_else(unknown)
}
