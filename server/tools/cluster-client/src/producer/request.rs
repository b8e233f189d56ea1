//! The requests of a producer and their responses.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use highwater_wire::client::requests;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{
    InitProducerIdRequest, ProduceRequest, ProduceResponse, ProducerId as WireId,
};

use super::batch::{Batch, ProducerId};
use crate::admin::{Cluster, KafkaError};

/// The Produce versions that identify topics by name. Later versions use topic ids.
pub(super) const VERSIONS: RangeInclusive<i16> = 3..=12;

pub(super) fn produce(
    topic: &str,
    acks: i16,
    timeout: Duration,
    batches: &[(i32, Batch)],
) -> ProduceRequest {
    let batches = batches.iter().map(|(index, batch)| (*index, batch.bytes()));
    let timeout_ms = i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX);
    requests::produce(topic, batches, acks, timeout_ms)
}

/// Fetches the leader of each partition, or `None` if it has no leader. The request may auto-create the topic. Does not
/// retry.
pub(super) async fn leaders(
    cluster: &Cluster,
    topic: &str,
) -> Result<BTreeMap<usize, Option<i32>>, KafkaError> {
    let request = requests::metadata(Some(&[topic])).with_allow_auto_topic_creation(true);
    let response = cluster.try_metadata(&request).await?;
    let found = response.topics.into_iter().next();
    let found = found.ok_or(ResponseError::UnknownTopicOrPartition)?;
    KafkaError::check(found.error_code, None).map_err(|error| error.about_topic(topic))?;
    let partitions = found.partitions.into_iter();
    let leaders = partitions.filter_map(|partition| {
        let index = usize::try_from(partition.partition_index).ok()?;
        let leader = partition.leader_id.0;
        Some((index, (leader >= 0).then_some(leader)))
    });
    Ok(leaders.collect())
}

/// Requests a producer id for an idempotent producer, without retries.
pub(super) async fn producer_id(cluster: &Cluster) -> Result<ProducerId, KafkaError> {
    let request = InitProducerIdRequest::default()
        .with_transactional_id(None)
        .with_transaction_timeout_ms(i32::MAX)
        .with_producer_id(WireId(-1))
        .with_producer_epoch(-1);
    let response = cluster.try_any(&request).await?;
    KafkaError::check(response.error_code, None)?;
    Ok((response.producer_id.0, response.producer_epoch))
}

/// The errors in a Produce response, by partition.
pub(super) fn errors(response: &ProduceResponse) -> BTreeMap<i32, KafkaError> {
    let topics = response.responses.iter();
    topics
        .flat_map(|topic| &topic.partition_responses)
        .filter_map(|partition| {
            let text = partition.error_message.as_deref();
            let error = KafkaError::check(partition.error_code, text).err()?;
            Some((partition.index, error))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::produce_response::{
        PartitionProduceResponse, TopicProduceResponse,
    };

    use super::*;

    #[test]
    fn only_partitions_with_an_error_are_reported() {
        let partition = |index, code| {
            PartitionProduceResponse::default()
                .with_index(index)
                .with_error_code(code)
        };
        let topic = TopicProduceResponse::default()
            .with_partition_responses(vec![partition(0, 0), partition(1, 6)]);
        let errors = errors(&ProduceResponse::default().with_responses(vec![topic]));
        let errors: Vec<_> = errors
            .iter()
            .map(|(index, error)| (*index, error.code))
            .collect();
        assert_eq!(errors, [(1, 6)]);
    }
}
