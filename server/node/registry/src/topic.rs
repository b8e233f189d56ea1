//! The requests that the registry sends to the leader of `_schemas`, as the broker itself.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use highwater_broker::broker::{Broker, OwnClient};
use highwater_cluster::{ClusterImage, ConfigResource};
use highwater_fetched::replay::{BY_TOPIC_ID, Leader, Position, READ_COMMITTED, is_diverging};
use highwater_records::api::produce::conditional::{self, CONFLICT, Condition};
use highwater_storage::TopicId;
use highwater_subjects::TOPIC;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{CreateTopicsRequest, ListOffsetsRequest, TopicName};
use kafka_protocol::protocol::Request;

use crate::failure::{Failure, Result};

pub(crate) const LATEST: i64 = -1;
pub(crate) const EARLIEST: i64 = -2;

const LIST_OFFSETS_VERSION: i16 = 7;
const DEFAULT_DELETE_RETENTION_MS: i64 = 86_400_000;
const COMMIT_TIMEOUT_MS: i32 = 20_000;

fn leader_in(image: &ClusterImage) -> Option<Leader> {
    let topic = image.topic(TOPIC)?;
    let partition = topic.partition(0)?;
    Some(Leader {
        topic_id: topic.id,
        broker: partition.leader,
        epoch: partition.leader_epoch,
    })
}

/// A client of the topic. Responses on a connection come in order, so each user that may wait has a client of its own.
pub(crate) struct Topic {
    pub(crate) broker: Arc<Broker>,
    pub(crate) client: OwnClient,
}

impl Topic {
    pub(crate) fn new(broker: &Arc<Broker>) -> Self {
        Self {
            broker: Arc::clone(broker),
            client: OwnClient::new(broker, "schema-registry"),
        }
    }

    /// The current leader, or `None` if there is no such topic. Refuses a topic that would lose or reorder schemas.
    pub(crate) async fn leader(&self) -> Result<Option<Leader>> {
        let image = self.broker.image();
        let Some(topic) = image.topic(TOPIC) else {
            return self.confirm_absence().await.map(|()| None);
        };
        if let partitions @ 2.. = topic.partitions.len() {
            let cause = format!("it has {partitions} partitions, and must have one");
            return Err(Failure::unusable(cause));
        }
        let policy = self.setting(&image, "cleanup.policy");
        let policy = policy.as_deref().unwrap_or("delete");
        if policy != "compact" {
            return Err(Failure::unusable(format!(
                "it has cleanup.policy={policy}. Set cleanup.policy=compact, so that retention deletes no schemas"
            )));
        }
        Ok(leader_in(&image))
    }

    pub(crate) fn id(&self) -> Option<TopicId> {
        Some(self.broker.image().topic(TOPIC)?.id)
    }

    /// For how long compaction keeps a tombstone after it has removed the records before it.
    pub(crate) fn delete_retention_ms(&self) -> i64 {
        let text = self.setting(&self.broker.image(), "delete.retention.ms");
        text.map_or(DEFAULT_DELETE_RETENTION_MS, |it| it.parse().unwrap_or(0))
    }

    fn setting(&self, image: &ClusterImage, key: &str) -> Option<String> {
        let config = self.broker.config.current();
        let own = image.configs(&ConfigResource::topic(TOPIC));
        let text = own
            .and_then(|own| own.get(key))
            .or(config.topic_defaults.get(key))?;
        Some(text.trim().to_owned())
    }

    /// Asks the controller, because another broker may have written the first schema before this one hears of the topic.
    async fn confirm_absence(&self) -> Result<()> {
        let topic = CreatableTopic::default()
            .with_name(TopicName(TOPIC.into()))
            .with_num_partitions(1)
            .with_replication_factor(1);
        let request = CreateTopicsRequest::default()
            .with_topics(vec![topic])
            .with_validate_only(true);
        let response = self.broker.forwarding.call(&request).await;
        let topic = first(response.map_err(Failure::retriable)?.topics)?;
        let error = ResponseError::try_from_code(topic.error_code);
        if error.is_some_and(|it| it == ResponseError::TopicAlreadyExists || it.is_retriable()) {
            return Err(Failure::retriable("this broker's metadata is out of date"));
        }
        Ok(())
    }

    pub(crate) async fn create(&self) -> Result<()> {
        let created = self.broker.auto_topics.ensure(TOPIC).await;
        created.map_err(|error| Failure::Retriable(format!("it cannot be created: {error}")))
    }

    /// Completes when the metadata shows something other than `leader`.
    pub(crate) async fn until_replaced(&self, leader: Option<Leader>) {
        let metadata = self.broker.controller.publisher();
        metadata.wait_for(|image| leader_in(image) != leader).await;
    }

    /// The offset for [`EARLIEST`] or [`LATEST`]. Unlike the high watermark in a fetch response, the latest offset is
    /// never stale: a leader refuses it just after its election, and when it may have been replaced.
    pub(crate) async fn offset(&self, leader: Leader, timestamp: i64) -> Result<i64> {
        let partition = ListOffsetsPartition::default()
            .with_current_leader_epoch(leader.epoch.0)
            .with_timestamp(timestamp);
        let topic = ListOffsetsTopic::default()
            .with_name(TopicName(TOPIC.into()))
            .with_partitions(vec![partition]);
        let request = ListOffsetsRequest::default()
            .with_replica_id((-1).into())
            .with_isolation_level(READ_COMMITTED)
            .with_topics(vec![topic]);
        let response = self.call(leader, LIST_OFFSETS_VERSION, request).await?;
        let partition = first(first(response.topics)?.partitions)?;
        Failure::check(partition.error_code).map(|()| partition.offset)
    }

    /// Some committed batches from a position on, or `None` if the leader's log does not continue what was read.
    pub(crate) async fn fetch(
        &self,
        from: Position,
        wait: Duration,
    ) -> Result<Option<PartitionData>> {
        let request = from
            .fetch(TOPIC, BY_TOPIC_ID)
            .with_max_wait_ms(wait.as_millis() as i32);
        let response = self.call(from.leader, BY_TOPIC_ID, request).await?;
        Failure::check(response.error_code)?;
        let partition = first(first(response.responses)?.partitions)?;
        if is_diverging(&partition) {
            return Ok(None);
        }
        Failure::check(partition.error_code).map(|()| Some(partition))
    }

    /// Appends `batch` at a position and waits for its commit. Returns `false` if another writer came first.
    pub(crate) async fn append(&self, at: Position, batch: Bytes, turn: Duration) -> Result<bool> {
        let condition = Condition {
            offset: at.offset,
            leader_epoch: at.leader.epoch,
            writer: self.broker.controller.broker_id(),
            turn_ms: turn.as_millis().try_into().unwrap_or(u16::MAX),
        };
        let partition = PartitionProduceData::default().with_records(Some(batch));
        let topic = TopicProduceData::default()
            .with_topic_id(at.leader.topic_id.0)
            .with_partition_data(vec![partition]);
        let request = conditional::request(&condition)
            .with_timeout_ms(COMMIT_TIMEOUT_MS)
            .with_topic_data(vec![topic]);
        let response = self.call(at.leader, BY_TOPIC_ID, request).await?;
        let partition = first(first(response.responses)?.partition_responses)?;
        match partition.error_code {
            code if code == CONFLICT.code() => Ok(false),
            code if code == ResponseError::KafkaStorageError.code() => {
                let cause = partition.error_message.as_deref();
                let cause = cause.unwrap_or("its leader's disk is full or has failed");
                Err(Failure::Storage(cause.to_owned()))
            }
            code => Failure::check(code).map(|()| true),
        }
    }

    /// Sends a request once. It stops waiting for a leader that has been replaced, which may never answer.
    async fn call<R: Request>(&self, to: Leader, version: i16, request: R) -> Result<R::Response> {
        let broker = to.broker.ok_or(Failure::retriable("it has no leader"))?;
        let exchange = self.client.call(broker, version, request);
        tokio::select! {
            biased;
            answer = Box::pin(exchange) => answer.map_err(|error| Failure::Retriable(format!("broker {broker}, its leader: {error}"))),
            () = self.until_replaced(Some(to)) => Err(Failure::retriable("its leader has changed")),
        }
    }
}

fn first<T>(entries: Vec<T>) -> Result<T> {
    let entry = entries.into_iter().next();
    entry.ok_or_else(|| Failure::retriable("a response was empty"))
}
