//! Requests to the leaders of partitions: writing, reading, and finding offsets.

use bytes::Bytes;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{FetchRequest, ProduceRequest};

use super::per_topic;
use crate::messages::ListOffsetsRequest;
use crate::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use crate::strings::topic_name;

/// The timestamp by which ListOffsets asks for the offset after the last record.
pub const LATEST: i64 = -1;
/// The timestamp by which ListOffsets asks for the log start offset.
pub const EARLIEST: i64 = -2;
/// The newest version in which [`fetch`] can be sent. Later ones have the ids of topics in place of their names.
pub const FETCH_BY_NAME: i16 = 12;
/// The replica id of a client that is no broker.
const CONSUMER: i32 = -1;

/// Writes one batch to each of some partitions of a topic.
pub fn produce(
    topic: &str,
    batches: impl IntoIterator<Item = (i32, Bytes)>,
    acks: i16,
    timeout_ms: i32,
) -> ProduceRequest {
    let partitions = batches.into_iter().map(|(index, batch)| {
        PartitionProduceData::default()
            .with_index(index)
            .with_records(Some(batch))
    });
    let topic = TopicProduceData::default()
        .with_name(topic_name(topic))
        .with_partition_data(partitions.collect());
    ProduceRequest::default()
        .with_acks(acks)
        .with_timeout_ms(timeout_ms)
        .with_topic_data(vec![topic])
}

/// A consumer's fetch of each partition from its offset on. It has no session, does not wait, and reads uncommitted records.
pub fn fetch<'a>(
    offsets: impl IntoIterator<Item = (&'a str, i32, i64)>,
    partition_max_bytes: i32,
) -> FetchRequest {
    let partitions = offsets.into_iter().map(|(topic, index, offset)| {
        let partition = FetchPartition::default()
            .with_partition(index)
            .with_fetch_offset(offset)
            .with_partition_max_bytes(partition_max_bytes);
        (topic, partition)
    });
    FetchRequest::default().with_topics(per_topic(partitions, |name, partitions| {
        FetchTopic::default()
            .with_topic(name)
            .with_partitions(partitions)
    }))
}

/// Asks as a consumer for the first offset at or after `timestamp`, or for [`EARLIEST`] or [`LATEST`].
pub fn list_offsets<'a>(
    partitions: impl IntoIterator<Item = (&'a str, i32)>,
    timestamp: i64,
) -> ListOffsetsRequest {
    let partitions = partitions.into_iter().map(|(topic, partition_index)| {
        let partition = ListOffsetsPartition {
            partition_index,
            current_leader_epoch: -1,
            timestamp,
            waiting: None,
        };
        (topic, partition)
    });
    ListOffsetsRequest {
        replica_id: CONSUMER,
        topics: per_topic(partitions, |name, partitions| ListOffsetsTopic {
            name: name.0,
            partitions,
        }),
        ..ListOffsetsRequest::default()
    }
}
