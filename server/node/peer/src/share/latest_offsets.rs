//! Asks the leaders of partitions for their high watermarks, from which the lag of a share group is counted.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use highwater_config::BrokerConfig;
use highwater_error_code::ErrorCode;
use highwater_host::clock;
use highwater_metadata::MetadataPublisher;
use highwater_replication::cluster::ClusterImage;
use highwater_replication::runtime::partition::{PartitionView, RoleView};
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_storage::{BrokerId, Log, TopicId, TopicPartition};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::{ListOffsetsRequest, ListOffsetsResponse};
use kafka_protocol::protocol::StrBytes;
use tokio::time::timeout_at;
use uuid::Uuid;

use crate::links::{Call, Links};

/// How long the leaders may take, which are all asked at once.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The replica id of a consumer.
const CONSUMER: i32 = -1;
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

    async fn ask(
        &self,
        image: &ClusterImage,
        topic_id: Uuid,
        index: i32,
    ) -> Result<i64, ResponseError> {
        use ResponseError::*;
        let topic = image.topic_by_id(TopicId(topic_id));
        let topic = topic.ok_or(UnknownTopicOrPartition)?;
        let partition = topic.partition(index).ok_or(UnknownTopicOrPartition)?;
        let leader = partition.leader.and_then(|leader| image.broker(leader));
        let leader = leader.ok_or(LeaderNotAvailable)?;
        if leader.id == self.own_id {
            let hosted = self.replicas.partition(&topic.name, index);
            let hosted = hosted.map_err(|error| error.error_code())?;
            return end_for_consumers(&hosted.view(), hosted.log()).ok_or(OffsetNotAvailable);
        }
        let call = LatestCall(TopicPartition::new(Arc::clone(&topic.name), index));
        let answered = self.links.call(leader, call).await;
        answered.unwrap_or(Err(NetworkException))
    }
}

/// One partition, as part of a ListOffsets request.
struct LatestCall(TopicPartition);

impl Call for LatestCall {
    type Request = ListOffsetsRequest;
    type Key = TopicPartition;
    type Outcome = Result<i64, ResponseError>;

    const VERSIONS: RangeInclusive<i16> = 5..=9;
    const NAME: &str = "ListOffsets";

    fn key(&self) -> TopicPartition {
        self.0.clone()
    }

    fn joins(&self, _: &Self) -> bool {
        true
    }

    fn request(calls: &[Self]) -> ListOffsetsRequest {
        let mut topics = BTreeMap::<&str, BTreeSet<i32>>::new();
        for Self(TopicPartition { topic, partition }) in calls {
            topics.entry(topic).or_default().insert(*partition);
        }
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
