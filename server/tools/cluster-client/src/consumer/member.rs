//! Membership of a group in the consumer protocol (KIP-848): the coordinator assigns, and heartbeats carry everything.
//!
//! Every heartbeat carries all fields, so every response contains the assignment, and a lost response does no harm.

use std::collections::BTreeMap;
use std::time::Duration;

use highwater_host::random;
use highwater_storage::TopicId;
use highwater_wire::strings::{group_id, text, topic_name};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use kafka_protocol::messages::consumer_group_heartbeat_response::Assignment;
use kafka_protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use kafka_protocol::protocol::StrBytes;
use tokio::time::Instant;
use uuid::Uuid;

use super::config::ConsumerConfig;
use super::group::millis;
use crate::admin::{Cluster, Committer, KafkaError, TopicPartition};

/// The epoch with which a member joins.
pub(super) const JOINING: i32 = 0;
/// The epoch with which a member leaves.
pub(super) const LEAVING: i32 = -1;
/// The errors which mean that the coordinator has removed this member from the group.
pub(super) const FENCED: [ResponseError; 2] = [
    ResponseError::UnknownMemberId,
    ResponseError::FencedMemberEpoch,
];

/// Partitions, each with the id of its topic.
pub(super) type Partitions = BTreeMap<TopicPartition, Uuid>;

pub(super) struct Member {
    /// A separate client, so that heartbeats do not queue behind fetches.
    cluster: Cluster,
    group: String,
    id: String,
    assignor: Option<String>,
    rebalance_timeout: Duration,
    retry_backoff: Duration,
    epoch: i32,
    topics: Vec<String>,
    owned: Partitions,
    next_heartbeat: Instant,
}

/// What a heartbeat asks of the consumer.
pub(super) enum Change {
    /// The consumer must switch to exactly these partitions, and then call [`Member::acknowledge`].
    Assigned(Partitions),
    /// The member was fenced, so its partitions may already belong to another member.
    Lost,
}

impl Member {
    pub(super) fn new(cluster: Cluster, group: &str, config: &ConsumerConfig) -> Self {
        Member {
            cluster,
            group: group.to_owned(),
            id: TopicId(random::uuid()).to_string(),
            assignor: config.remote_assignor.clone(),
            rebalance_timeout: config.max_poll_interval,
            retry_backoff: config.retry_backoff,
            epoch: JOINING,
            topics: Vec::new(),
            owned: Partitions::new(),
            next_heartbeat: Instant::now(),
        }
    }

    pub(super) fn committer(&self) -> Committer {
        Committer {
            group: self.group.clone(),
            member_id: self.id.clone(),
            generation: self.epoch,
        }
    }

    pub(super) fn next_heartbeat(&self) -> Instant {
        self.next_heartbeat
    }

    pub(super) fn subscribe(&mut self, topics: Vec<String>) {
        if topics != self.topics {
            self.topics = topics;
            self.next_heartbeat = Instant::now();
        }
    }

    /// Whether this member owns a partition that is not in `assigned`.
    pub(super) fn loses_any(&self, assigned: &Partitions) -> bool {
        self.owned
            .iter()
            .any(|(partition, id)| assigned.get(partition) != Some(id))
    }

    /// Accepts an assignment. Returns the partitions that the member keeps from its previous assignment.
    pub(super) fn acknowledge(&mut self, assigned: Partitions) -> Partitions {
        let mut kept = std::mem::replace(&mut self.owned, assigned);
        kept.retain(|partition, id| self.owned.get(partition) == Some(id));
        self.next_heartbeat = Instant::now();
        kept
    }

    /// Sends a heartbeat if one is due. Until a change is acknowledged, each call sends a heartbeat and reports the
    /// change again.
    ///
    /// # Errors
    /// When the coordinator returns a non-retriable error.
    pub(super) async fn beat(&mut self) -> Result<Option<Change>, KafkaError> {
        if Instant::now() < self.next_heartbeat {
            return Ok(None);
        }
        match self.try_beat().await {
            Err(error) if error.is_any(&FENCED) => {
                self.epoch = JOINING;
                self.owned.clear();
                self.next_heartbeat = Instant::now() + self.retry_backoff;
                Ok(Some(Change::Lost))
            }
            Err(error) if error.is_retriable => {
                self.next_heartbeat = Instant::now() + self.retry_backoff;
                Ok(None)
            }
            Err(error) if error.is_unsupported() => Err(KafkaError::with_text(
                ResponseError::UnsupportedVersion,
                "The cluster does not support the consumer group protocol. Set group.protocol=classic, \
                 or raise the feature group.version to 1.",
            )),
            result => result,
        }
    }

    async fn try_beat(&mut self) -> Result<Option<Change>, KafkaError> {
        let mut by_id: BTreeMap<Uuid, Vec<i32>> = BTreeMap::new();
        for (partition, id) in &self.owned {
            by_id.entry(*id).or_default().push(partition.partition);
        }
        let owned = by_id.into_iter().map(|(id, partitions)| {
            TopicPartitions::default()
                .with_topic_id(id)
                .with_partitions(partitions)
        });
        let topics = self.topics.iter().map(|topic| topic_name(topic));
        let request = self
            .request(self.epoch)
            .with_rebalance_timeout_ms(millis(self.rebalance_timeout))
            .with_server_assignor(self.assignor.clone().map(StrBytes::from_string))
            .with_subscribed_topic_names(Some(topics.collect()))
            .with_topic_partitions(Some(owned.collect()));
        let response = self.send(&request).await?;
        self.epoch = response.member_epoch;
        if let Some(assignment) = &response.assignment {
            let assigned = self.with_names(assignment).await?;
            if assigned != self.owned {
                return Ok(Some(Change::Assigned(assigned)));
            }
        }
        let interval = response.heartbeat_interval_ms.max(1).unsigned_abs().into();
        self.next_heartbeat = Instant::now() + Duration::from_millis(interval);
        Ok(None)
    }

    /// Resolves the topic ids of `assignment` to names. Topics with an unknown id are omitted until the next heartbeat.
    async fn with_names(&self, assignment: &Assignment) -> Result<Partitions, KafkaError> {
        let owned = self.owned.iter();
        let mut names: BTreeMap<_, _> = owned
            .map(|(partition, id)| (*id, partition.topic.clone()))
            .collect();
        let assigned = &assignment.topic_partitions;
        if assigned
            .iter()
            .any(|topic| !names.contains_key(&topic.topic_id))
        {
            let topics: Vec<_> = self.topics.iter().map(String::as_str).collect();
            let found = self
                .cluster
                .metadata(Some(&topics))
                .await?
                .topics
                .into_iter();
            names.extend(
                found.filter_map(|topic| Some((topic.topic_id, topic.name?.0.to_string()))),
            );
        }
        let mut partitions = Partitions::new();
        for topic in assigned {
            if let Some(name) = names.get(&topic.topic_id) {
                let indexes = topic.partitions.iter();
                partitions.extend(
                    indexes
                        .map(|index| (TopicPartition::new(name.as_str(), *index), topic.topic_id)),
                );
            }
        }
        Ok(partitions)
    }

    fn request(&self, epoch: i32) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest::default()
            .with_group_id(group_id(&self.group))
            .with_member_id(text(&self.id))
            .with_member_epoch(epoch)
    }

    async fn send(
        &self,
        request: &ConsumerGroupHeartbeatRequest,
    ) -> Result<ConsumerGroupHeartbeatResponse, KafkaError> {
        let response = self.cluster.try_group(&self.group, request).await?;
        KafkaError::check(response.error_code, response.error_message.as_deref())?;
        Ok(response)
    }

    /// Leaves the group.
    ///
    /// # Errors
    /// When the coordinator does not answer. It then removes the member after the session timeout.
    pub(super) async fn leave(&self) -> Result<(), KafkaError> {
        if self.epoch == JOINING {
            return Ok(());
        }
        match self.send(&self.request(LEAVING)).await {
            Err(error) if !error.is_any(&FENCED) => Err(error),
            _ => Ok(()),
        }
    }
}
