//! The checks of a produce entry that come before its batch is validated.

use std::sync::Arc;

use bytes::Bytes;
use highwater_host::clock;
use highwater_network::RequestContext;
use highwater_replication::cluster::topic_name;
use highwater_replication::runtime::partition::Partition;
use highwater_storage::record_batch::{BatchHeader, Compression};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};

use super::refusal::Refusal;
use super::retries::Sequenced;
use crate::api::partitions;
use crate::part::RecordsPart;

/// The first version that accepts zstd (KIP-110).
const ZSTD_FROM: i16 = 7;
/// The first version that names topics by id.
pub(super) const TOPIC_IDS_FROM: i16 = 13;
/// The client id with which Kafka's own tools may write to internal topics.
const ADMIN_CLIENT_ID: &str = "__admin_client";

/// Looks up the partition of an entry, and returns it with the entry's records. Refuses an unknown partition, an
/// internal topic, empty records, zstd before v7, and a new producer while the memory for producer state is used up.
pub(super) fn admit<'a>(
    part: &RecordsPart,
    ctx: &RequestContext,
    topic: &TopicProduceData,
    data: &'a PartitionProduceData,
) -> Result<(Arc<Partition>, &'a Bytes), Refusal> {
    let partition = find(part, ctx, topic, data.index)?;
    let internal = topic_name::is_internal(&partition.topic_partition().topic);
    if internal && ctx.client_id.as_deref() != Some(ADMIN_CLIENT_ID) {
        return Err(ResponseError::InvalidTopicException.into());
    }
    let records = data.records.as_ref().filter(|records| !records.is_empty());
    let records = records.ok_or(ResponseError::InvalidRecord)?;
    if ctx.api_version < ZSTD_FROM
        && let Ok(header) = BatchHeader::parse(records)
        && header.compression().ok() == Some(Compression::Zstd)
    {
        return Err(ResponseError::UnsupportedCompressionType.into());
    }
    if part.producer_memory.is_short_after(0)
        && let Some(Sequenced { producer_id, .. }) = Sequenced::of(records)
        && partition.check_leader(None).is_ok()
        && !partition.log().knows_producer(producer_id, clock::now_ms())
        && let Err(message) = part.producer_memory.admit()
    {
        // Every client retries this error, and idle producers expire in the meantime.
        return Err(Refusal {
            message: Some(message),
            ..ResponseError::NotEnoughReplicas.into()
        });
    }
    Ok((partition, records))
}

fn find(
    part: &RecordsPart,
    ctx: &RequestContext,
    topic: &TopicProduceData,
    index: i32,
) -> Result<Arc<Partition>, ResponseError> {
    if ctx.api_version >= TOPIC_IDS_FROM {
        partitions::by_id(part, topic.topic_id, index)
    } else {
        partitions::by_name(part, &topic.name, index)
    }
}
