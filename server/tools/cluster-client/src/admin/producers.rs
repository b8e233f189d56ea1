//! Describing the producers of a partition, and aborting a hanging transaction in it (KIP-664).

use std::fmt;

use highwater_wire::strings::topic_name;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_producers_request::TopicRequest;
use kafka_protocol::messages::describe_producers_response::ProducerState;
use kafka_protocol::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic,
};
use kafka_protocol::messages::{DescribeProducersRequest, ProducerId, WriteTxnMarkersRequest};

use super::cluster::Cluster;
use super::error::KafkaError;
use super::topic_partition::{Results, TopicPartition, by_topic};

/// An open transaction in one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AbortSpec {
    pub partition: TopicPartition,
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// Must be at least the coordinator epoch of the producer's last transaction marker.
    pub coordinator_epoch: i32,
}

impl fmt::Display for AbortSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "AbortTransactionSpec(topicPartition={}, producerId={}, producerEpoch={}, coordinatorEpoch={})",
            self.partition, self.producer_id, self.producer_epoch, self.coordinator_epoch
        )
    }
}

impl Cluster {
    /// Describes the producers of these partitions, with retries. Asks `broker` if given, and otherwise each
    /// partition's leader.
    ///
    /// # Errors
    /// When no node responds. An error of a single partition is returned in that partition's result.
    pub async fn describe_producers(
        &self,
        partitions: &[TopicPartition],
        broker: Option<i32>,
    ) -> Result<Results<Vec<ProducerState>>, KafkaError> {
        const CALL: &str = "describeProducers";
        let ask = async |node: i32, partitions: &[TopicPartition]| {
            let topics = by_topic(partitions).into_iter().map(|(topic, indexes)| {
                TopicRequest::default()
                    .with_name(topic_name(topic))
                    .with_partition_indexes(indexes)
            });
            let request = DescribeProducersRequest::default().with_topics(topics.collect());
            let mut results = Results::new();
            for topic in self.try_node(node, &request).await?.topics {
                for found in topic.partitions {
                    let checked =
                        KafkaError::check(found.error_code, found.error_message.as_deref());
                    let partition = TopicPartition::new(topic.name.as_str(), found.partition_index);
                    results.insert(partition, checked.map(|()| found.active_producers));
                }
            }
            Ok::<_, KafkaError>(results)
        };
        match broker {
            Some(broker) => {
                self.retry(CALL, async || ask(broker, partitions).await)
                    .await
            }
            None => {
                self.ask_leaders(CALL, partitions.iter().cloned(), ask)
                    .await
            }
        }
    }

    /// Asks the partition's leader to write an abort marker, bypassing the transaction coordinator. Retries on
    /// retriable errors.
    ///
    /// # Errors
    /// When the leader rejects the request or does not respond.
    pub async fn abort_transaction(&self, spec: &AbortSpec) -> Result<(), KafkaError> {
        let topic = WritableTxnMarkerTopic::default()
            .with_name(topic_name(&spec.partition.topic))
            .with_partition_indexes(vec![spec.partition.partition]);
        let marker = WritableTxnMarker::default()
            .with_producer_id(ProducerId(spec.producer_id))
            .with_producer_epoch(spec.producer_epoch)
            .with_coordinator_epoch(spec.coordinator_epoch)
            .with_transaction_result(false)
            .with_topics(vec![topic]);
        let request = WriteTxnMarkersRequest::default().with_markers(vec![marker]);
        let results = self.ask_leaders(
            "abortTransaction",
            [spec.partition.clone()],
            async |leader, _| {
                let response = self.try_node(leader, &request).await?;
                let topics = response.markers.iter().flat_map(|marker| &marker.topics);
                let answer = topics.flat_map(|topic| &topic.partitions).next();
                let missing = ResponseError::UnknownServerError.code();
                let result = KafkaError::check(answer.map_or(missing, |it| it.error_code), None);
                Ok(Results::from([(spec.partition.clone(), result)]))
            },
        );
        results.await?.into_values().collect()
    }
}
