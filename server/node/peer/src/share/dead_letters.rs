//! Writes what a share group has given up to its dead-letter topic (KIP-1191).
//!
//! No right of a consumer is asked for, so the topic must have the right prefix and must have agreed by its setting.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use highwater_config::DynamicConfig;
use highwater_controller::metadata::MetadataPublisher;
use highwater_error_code::ErrorCode;
use highwater_host::{clock, task};
use highwater_replication::cluster::image::DEAD_LETTER_TOPIC_KEY;
use highwater_replication::cluster::{BrokerRegistration, ClusterImage};
use highwater_replication::runtime::partition::AppendOptions;
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_replication::runtime::topic_settings::topic_settings;
use highwater_replication::state::commit::Acks;
use highwater_storage::TopicPartition;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{ProduceRequest, ProduceResponse};
use kafka_protocol::protocol::StrBytes;
use tokio::time::timeout;

use super::dead_letter_batch::{DeadLetter, DeadLetterSource, first_batch};
use crate::auto_topics::{AutoTopicCreation, AutoTopicError};
use crate::links::{Call, Links};

/// How long one call may take, with the creation of the topic.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Letters are gathered up to so many bytes, even if the topic takes larger batches.
const MAX_BATCH_BYTES: usize = 1 << 20;
/// What a dead-letter topic is made with, as in Kafka.
const TOPIC_SETTINGS: &[(&str, &str)] = &[
    (DEAD_LETTER_TOPIC_KEY, "true"),
    ("message.timestamp.type", "CreateTime"),
];

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct DeadLetterError {
    /// Whether the cause passes by itself. Otherwise an operator has to act.
    pub is_transient: bool,
    /// So many letters from the front are committed. Later ones may be too.
    pub written: usize,
    /// The cause, for a person.
    pub message: String,
}

impl DeadLetterError {
    fn transient(message: String) -> Self {
        Self {
            is_transient: true,
            ..Self::lasting(message)
        }
    }

    fn lasting(message: String) -> Self {
        Self {
            is_transient: false,
            written: 0,
            message,
        }
    }

    fn of_produce(partition: &TopicPartition, error: ResponseError) -> Self {
        let hint = match error {
            ResponseError::TopicAuthorizationFailed => {
                " The inter-broker principal needs the Write permission on the topic."
            }
            _ => "",
        };
        Self {
            is_transient: error.is_retriable(),
            ..Self::lasting(format!(
                "cannot write dead-letter records to {partition}: {error}{hint}"
            ))
        }
    }
}

/// Produces dead letters with `acks=all`, to this broker or to another.
pub struct DeadLetterWriter {
    config: Arc<DynamicConfig>,
    metadata: Arc<MetadataPublisher>,
    replicas: Arc<ReplicaManager>,
    auto_topics: AutoTopicCreation,
    links: Links<ProduceCall>,
}

impl DeadLetterWriter {
    /// A writer that appends to `replicas` where this broker is the leader.
    pub fn new(
        config: Arc<DynamicConfig>,
        metadata: Arc<MetadataPublisher>,
        replicas: Arc<ReplicaManager>,
        auto_topics: AutoTopicCreation,
    ) -> Self {
        Self {
            links: Links::new(&config.current(), "dead-letters"),
            config,
            metadata,
            replicas,
            auto_topics,
        }
    }

    /// Makes one attempt to write `letters` to `topic`, in their order. One whose copy is too large for the topic goes
    /// without its key and value.
    ///
    /// # Errors
    /// When the topic may not be used or does not take a letter, or after 10 s.
    pub async fn write(
        &self,
        topic: &str,
        source: DeadLetterSource<'_>,
        letters: &[DeadLetter],
    ) -> Result<(), DeadLetterError> {
        let mut written = 0;
        let result = timeout(
            TIMEOUT,
            self.try_write(topic, source, letters, &mut written),
        )
        .await;
        let result = result.unwrap_or_else(|_| {
            let message =
                format!("writing dead-letter records to {topic} timed out after {TIMEOUT:?}");
            Err(DeadLetterError::transient(message))
        });
        result.map_err(|error| DeadLetterError { written, ..error })
    }

    /// `max.message.bytes` of the topic, or of the one that would be made.
    pub fn max_letter_bytes(&self, topic: &str) -> usize {
        let defaults = &self.config.current().topic_defaults;
        topic_settings(&self.metadata.image(), topic, defaults).max_message_bytes
    }

    async fn try_write(
        &self,
        topic: &str,
        source: DeadLetterSource<'_>,
        letters: &[DeadLetter],
        written: &mut usize,
    ) -> Result<(), DeadLetterError> {
        let image = self.image_with(topic).await?;
        let partitions = image.topic(topic).map_or(1, |it| it.partitions.len());
        let partition = TopicPartition::new(topic, source.partition % partitions.max(1) as i32);
        let leader = image.partition(topic, partition.partition);
        let leader = leader.and_then(|it| image.broker(it.leader?));
        let leader = leader
            .ok_or_else(|| DeadLetterError::transient(format!("{partition} has no leader")))?;
        let log = topic_settings(&image, topic, &self.config.current().topic_defaults);
        let mut max_bytes = MAX_BATCH_BYTES.min(log.max_message_bytes);
        let mut bare = None;
        while let Some(first) = letters.get(*written) {
            let mut next = match &bare {
                Some(bare) => std::slice::from_ref(bare),
                None => &letters[*written..],
            };
            if log.cleanup_policy.compact {
                next = next.split(|it| it.key.is_none()).next().unwrap_or(next);
            }
            if next.is_empty() {
                let offset = first.offset;
                let cause = format!(
                    "{topic} is compacted, and the dead letter of offset {offset} has no key"
                );
                return Err(DeadLetterError::lasting(cause));
            }
            let batch = first_batch(source, next, max_bytes, clock::now_ms());
            let (count, bytes) = (batch.records_count(), batch.uncompressed_size_in_bytes());
            // The topic's own codec might make it fit, but no request could carry every size.
            let produced = match batch.build() {
                Ok(batch) if bytes <= log.max_message_bytes => {
                    self.produce(leader, &partition, batch).await
                }
                _ => Err(ResponseError::MessageTooLarge),
            };
            // The leader may have another default than this broker, or a codec that makes the batch larger.
            let is_too_large = matches!(
                produced,
                Err(ResponseError::MessageTooLarge | ResponseError::RecordListTooLarge)
            );
            match produced {
                Ok(()) => (*written, bare) = (*written + count, None),
                Err(_) if is_too_large && count > 1 => max_bytes = bytes / 2,
                Err(_) if is_too_large && next[0].has_copy() => {
                    let (offset, group) = (first.offset, source.group_id);
                    tracing::warn!(
                        group,
                        topic,
                        offset,
                        bytes,
                        "a dead-letter record is too large; writing it without the original key and value"
                    );
                    bare = Some(DeadLetter {
                        key: None,
                        value: None,
                        ..*first
                    });
                }
                Err(error) => return Err(DeadLetterError::of_produce(&partition, error)),
            }
        }
        Ok(())
    }

    /// Metadata that has the topic, if dead letters may go there.
    async fn image_with(&self, topic: &str) -> Result<Arc<ClusterImage>, DeadLetterError> {
        let current = self.config.current();
        let config = &current.share;
        let checked = config.dead_letters.check_topic(topic);
        checked.map_err(DeadLetterError::lasting)?;
        if self.metadata.image().topic(topic).is_none() {
            if !config.dead_letters.creates_topics {
                return Err(DeadLetterError::lasting(format!(
                    "{topic} does not exist, and errors.deadletterqueue.auto.create.topics.enable is false"
                )));
            }
            let made = self.auto_topics.ensure_with(topic, TOPIC_SETTINGS).await;
            made.map_err(|error| DeadLetterError {
                is_transient: matches!(error, AutoTopicError::Channel(_)),
                ..DeadLetterError::lasting(format!("{topic} cannot be created: {error}"))
            })?;
        }
        let image = self.metadata.image();
        if image.topic(topic).is_none() {
            let message = format!("{topic} is being created");
            return Err(DeadLetterError::transient(message));
        }
        if !topic_settings(&image, topic, &current.topic_defaults)
            .errors_deadletterqueue_group_enable
        {
            let message = format!("{topic} does not have {DEAD_LETTER_TOPIC_KEY}=true");
            return Err(DeadLetterError::lasting(message));
        }
        Ok(image)
    }

    async fn produce(
        &self,
        leader: &BrokerRegistration,
        partition: &TopicPartition,
        batch: Bytes,
    ) -> Result<(), ResponseError> {
        if leader.id.0 != self.config.current().node_id {
            let call = ProduceCall(partition.clone(), batch);
            let answered = self.links.call(leader, call).await;
            return answered.unwrap_or(Err(ResponseError::NetworkException));
        }
        let hosted = (self.replicas).partition(&partition.topic, partition.partition);
        let hosted = hosted.map_err(|error| error.error_code())?;
        // The topic may have the batch compressed.
        let appended = task::spawn_blocking(move || {
            hosted.append_as_leader(&batch, AppendOptions::new(Acks::All), clock::now_ms())
        });
        let appended = appended.await.or(Err(ResponseError::UnknownServerError))?;
        match appended.map_err(|error| error.error_code())?.commit {
            Some(commit) => commit.committed().await.map_err(|error| error.error_code()),
            None => Ok(()),
        }
    }
}

/// One batch, as part of a Produce request.
struct ProduceCall(TopicPartition, Bytes);

impl Call for ProduceCall {
    type Request = ProduceRequest;
    type Key = TopicPartition;
    type Outcome = Result<(), ResponseError>;

    const VERSIONS: RangeInclusive<i16> = 8..=12;
    const NAME: &str = "dead letters";

    fn key(&self) -> TopicPartition {
        self.0.clone()
    }

    /// A request for each partition: batches of many might exceed the largest request.
    fn scope(&self) -> Option<Arc<str>> {
        Some(self.0.to_string().into())
    }

    fn request(calls: &[Self]) -> ProduceRequest {
        let topics = calls.iter().map(|Self(partition, batch)| {
            let data = PartitionProduceData::default()
                .with_index(partition.partition)
                .with_records(Some(batch.clone()));
            TopicProduceData::default()
                .with_name(StrBytes::from_string(partition.topic.to_string()).into())
                .with_partition_data(vec![data])
        });
        ProduceRequest::default()
            .with_transactional_id(None)
            .with_acks(-1)
            .with_timeout_ms(TIMEOUT.as_millis() as i32)
            .with_topic_data(topics.collect())
    }

    fn outcomes(calls: &[Self], response: &ProduceResponse) -> Vec<Self::Outcome> {
        let mut codes = BTreeMap::new();
        for topic in &response.responses {
            let partitions = topic.partition_responses.iter();
            codes.extend(partitions.map(|it| ((topic.name.as_str(), it.index), it.error_code)));
        }
        let outcomes = calls.iter().map(|Self(partition, _)| {
            let code = codes.get(&(&*partition.topic, partition.partition));
            let code = code.ok_or(ResponseError::UnknownServerError)?;
            ResponseError::try_from_code(*code).map_or(Ok(()), Err)
        });
        outcomes.collect()
    }
}
