//! Asks the leaders of partitions for their high watermarks and epochs, from which the lag of a share group is counted.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use highwater_config::BrokerConfig;
use highwater_controller::metadata::MetadataPublisher;
use highwater_coordinator::share::{
    LogEpochs, Persister, SharePartitionKey, StateSummary, UNKNOWN_OFFSET,
};
use highwater_error_code::ErrorCode;
use highwater_host::clock;
use highwater_replication::cluster::{BrokerRegistration, ClusterImage};
use highwater_replication::runtime::partition::{Partition, PartitionView, RoleView};
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_storage::{BrokerId, Log, TopicId, TopicPartition};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::{ListOffsetsRequest, ListOffsetsResponse};
use kafka_protocol::protocol::StrBytes;
use tokio::time::timeout_at;
use uuid::Uuid;

use super::leader_epochs::{EpochsCall, epochs_of_leader};
use crate::links::{Call, Links};

/// How long the leaders may take, which are all asked at once.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The replica id of a consumer.
pub(super) const CONSUMER: i32 = -1;
/// The timestamp that asks for the end.
const LATEST: i64 = -1;

/// Up to where consumers may read a partition, if this broker leads it. A new leader does not know that before its high
/// watermark has reached the start of its epoch (KIP-207).
pub fn end_for_consumers(view: &PartitionView, log: &Log) -> Option<i64> {
    match view.role {
        RoleView::Leader {
            epoch_start_offset, ..
        } => Some(log.high_watermark()).filter(|offset| *offset >= epoch_start_offset),
        RoleView::Follower | RoleView::None => None,
    }
}

/// Knows where partitions end, whichever broker leads them.
pub struct LatestOffsets {
    own_id: BrokerId,
    metadata: Arc<MetadataPublisher>,
    replicas: Arc<ReplicaManager>,
    links: Links<LatestCall>,
    epoch_links: Links<EpochsCall>,
}

/// Where a partition is led.
enum Leader<'a> {
    Here(Arc<Partition>),
    Elsewhere(&'a BrokerRegistration, TopicPartition),
}

impl LatestOffsets {
    /// A client that looks into `replicas` for the partitions that this broker leads.
    pub fn new(
        config: &BrokerConfig,
        metadata: Arc<MetadataPublisher>,
        replicas: Arc<ReplicaManager>,
    ) -> Self {
        Self {
            own_id: BrokerId(config.node_id),
            metadata,
            replicas,
            links: Links::new(config, "share-lag"),
            epoch_links: Links::new(config, "share-lag"),
        }
    }

    /// The high watermark of each partition, given by topic id and index. Each leader is asked once.
    pub async fn of(&self, partitions: &[(Uuid, i32)]) -> Vec<Result<i64, ResponseError>> {
        let (image, deadline) = (self.metadata.image(), clock::now() + TIMEOUT);
        let image = &*image;
        let asked = partitions.iter().map(|&(topic_id, index)| async move {
            let answered = timeout_at(deadline, self.ask(image, topic_id, index)).await;
            answered.unwrap_or(Err(ResponseError::RequestTimedOut))
        });
        join_all(Vec::from_iter(asked)).await
    }

    /// The summary of a share partition as its leader would load it. That differs from the `stored` one if the log has
    /// lost records since the group last fetched. Asks nobody unless there has been an election since then.
    pub async fn current_summary(
        &self,
        persister: &dyn Persister,
        key: &SharePartitionKey,
        stored: StateSummary,
    ) -> Result<StateSummary, ResponseError> {
        let image = self.metadata.image();
        let topic = image.topic_by_id(TopicId(key.topic_id));
        let partition = topic.and_then(|topic| topic.partition(key.partition));
        let has_had_election = partition.is_some_and(|it| it.leader_epoch.0 > stored.leader_epoch);
        if !has_had_election || stored.start_offset == UNKNOWN_OFFSET {
            return Ok(stored);
        }
        let answered = timeout_at(clock::now() + TIMEOUT, self.ask_epochs(&image, key)).await;
        let Some(epochs) = answered.unwrap_or(Err(ResponseError::RequestTimedOut))? else {
            return Ok(stored);
        };
        let summary = persister.summary(key, Some(epochs)).await;
        summary.map_err(|failure| failure.error)
    }

    async fn ask(
        &self,
        image: &ClusterImage,
        topic_id: Uuid,
        index: i32,
    ) -> Result<i64, ResponseError> {
        match self.leader(image, topic_id, index)? {
            Leader::Here(hosted) => end_for_consumers(&hosted.view(), hosted.log())
                .ok_or(ResponseError::OffsetNotAvailable),
            Leader::Elsewhere(leader, partition) => {
                let answered = self.links.call(leader, LatestCall(partition)).await;
                answered.unwrap_or(Err(ResponseError::NetworkException))
            }
        }
    }

    /// The epochs of the leader's log; `None` if the leader runs Apache Kafka.
    async fn ask_epochs(
        &self,
        image: &ClusterImage,
        key: &SharePartitionKey,
    ) -> Result<Option<LogEpochs>, ResponseError> {
        match self.leader(image, key.topic_id, key.partition)? {
            Leader::Here(hosted) => {
                let epochs = epochs_of_leader(&hosted, hosted.leader_epoch());
                epochs.map(Some).ok_or(ResponseError::NotLeaderOrFollower)
            }
            Leader::Elsewhere(leader, partition) => {
                let answered = self.epoch_links.call(leader, EpochsCall(partition)).await;
                answered.unwrap_or(Err(ResponseError::NetworkException))
            }
        }
    }

    fn leader<'a>(
        &self,
        image: &'a ClusterImage,
        topic_id: Uuid,
        index: i32,
    ) -> Result<Leader<'a>, ResponseError> {
        use ResponseError::*;
        let topic = image.topic_by_id(TopicId(topic_id));
        let topic = topic.ok_or(UnknownTopicOrPartition)?;
        let partition = topic.partition(index).ok_or(UnknownTopicOrPartition)?;
        let leader = partition.leader.and_then(|leader| image.broker(leader));
        let leader = leader.ok_or(LeaderNotAvailable)?;
        if leader.id == self.own_id {
            let hosted = self.replicas.partition(&topic.name, index);
            return hosted.map(Leader::Here).map_err(|error| error.error_code());
        }
        let partition = TopicPartition::new(Arc::clone(&topic.name), index);
        Ok(Leader::Elsewhere(leader, partition))
    }
}

/// The indexes of `partitions`, each once, by the name of their topic.
pub(super) fn by_topic<'a>(
    partitions: impl Iterator<Item = &'a TopicPartition>,
) -> BTreeMap<&'a str, BTreeSet<i32>> {
    let mut topics = BTreeMap::<&str, BTreeSet<i32>>::new();
    for TopicPartition { topic, partition } in partitions {
        topics.entry(topic).or_default().insert(*partition);
    }
    topics
}

/// One partition, as part of a ListOffsets request.
struct LatestCall(TopicPartition);

impl Call for LatestCall {
    type Request = ListOffsetsRequest;
    type Key = TopicPartition;
    type Outcome = Result<i64, ResponseError>;

    const VERSIONS: RangeInclusive<i16> = 5..=9;
    const NAME: &str = "ListOffsets";
    const IS_RETRIED: bool = false;

    fn key(&self) -> TopicPartition {
        self.0.clone()
    }

    fn joins(&self, _: &Self) -> bool {
        true
    }

    fn request(calls: &[Self]) -> ListOffsetsRequest {
        let topics = by_topic(calls.iter().map(|Self(asked)| asked));
        let topics = topics.into_iter().map(|(name, indexes)| {
            let partitions = indexes.into_iter().map(|index| {
                ListOffsetsPartition::default()
                    .with_partition_index(index)
                    .with_timestamp(LATEST)
            });
            ListOffsetsTopic::default()
                .with_name(StrBytes::from_string(name.to_owned()).into())
                .with_partitions(partitions.collect())
        });
        ListOffsetsRequest::default()
            .with_replica_id(CONSUMER.into())
            .with_topics(topics.collect())
    }

    fn outcomes(calls: &[Self], response: &ListOffsetsResponse) -> Vec<Self::Outcome> {
        let mut results = BTreeMap::new();
        for topic in &response.topics {
            let partitions = topic.partitions.iter();
            results.extend(partitions.map(|it| ((topic.name.as_str(), it.partition_index), it)));
        }
        let outcomes = calls.iter().map(|Self(asked)| {
            let result = results.get(&(&*asked.topic, asked.partition));
            let result = result.ok_or(ResponseError::UnknownServerError)?;
            ResponseError::try_from_code(result.error_code).map_or(Ok(result.offset), Err)
        });
        outcomes.collect()
    }
}
