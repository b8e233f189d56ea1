//! The requests that the registry sends to the leader of `_schemas`, as the broker itself.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use highwater_broker::broker::{Broker, NoResponse, OwnClient, PartitionLeader, leader_of};
use highwater_cluster::{ClusterImage, ConfigResource};
use highwater_contents::fetched::replay::{
    BY_TOPIC_ID, Leader, Position, READ_COMMITTED, is_diverging,
};
use highwater_records::api::produce::conditional::CONFLICT;
use highwater_storage::TopicId;
use highwater_subjects::TOPIC;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::{CreateTopicsRequest, TopicName};

use crate::failure::{Failure, Result};

const DEFAULT_DELETE_RETENTION_MS: i64 = 86_400_000;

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
        Ok(leader_of(&image, TOPIC, 0))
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
        let response = response.map_err(Failure::retriable)?;
        let topic = response.topics.first().ok_or(NoResponse::Empty)?;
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
        metadata
            .wait_for(|image| leader_of(image, TOPIC, 0) != leader)
            .await;
    }

    /// The offset for `EARLIEST` or `LATEST`.
    pub(crate) async fn offset(&self, leader: Leader, timestamp: i64) -> Result<i64> {
        let partition = self
            .led_by(leader)
            .list_offset(timestamp, READ_COMMITTED)
            .await?;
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
        let partition = self.led_by(from.leader).fetch(request).await?;
        if is_diverging(&partition) {
            return Ok(None);
        }
        Failure::check(partition.error_code).map(|()| Some(partition))
    }

    /// Appends `batch` at a position and waits for its commit. Returns `false` if another writer came first.
    pub(crate) async fn append(&self, at: Position, batch: Bytes, turn: Duration) -> Result<bool> {
        let partition = self
            .led_by(at.leader)
            .append_at(at.offset, batch, turn)
            .await?;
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

    fn led_by(&self, leader: Leader) -> PartitionLeader<'_> {
        PartitionLeader {
            client: &self.client,
            topic: TOPIC,
            index: 0,
            leader,
        }
    }
}

impl From<NoResponse> for Failure {
    fn from(cause: NoResponse) -> Self {
        match cause {
            NoResponse::NoLeader => Self::retriable("it has no leader"),
            NoResponse::Replaced(_) => Self::retriable("its leader has changed"),
            NoResponse::Failed(broker, error) => {
                Self::Retriable(format!("broker {broker}, its leader: {error}"))
            }
            NoResponse::Empty => Self::retriable("a response was empty"),
        }
    }
}
