//! Resolves the topic and partition of a request to the partition that this broker hosts.

use std::sync::Arc;

use highwater_controller::authorizer::Resource;
use highwater_diagnosis::About;
use highwater_error_code::ErrorCode;
use highwater_network::RequestContext;
use highwater_replication::runtime::error::PartitionError;
use highwater_replication::runtime::partition::Partition;
use highwater_storage::{LeaderEpoch, TopicId};
use kafka_protocol::ResponseError;
use uuid::Uuid;

use crate::part::RecordsPart;

/// The leader epoch in a field of a request; `None` for a negative value, by which a client says that it knows none.
pub(super) fn leader_epoch(wire: i32) -> Option<LeaderEpoch> {
    (wire >= 0).then_some(LeaderEpoch(wire))
}

/// Finds a partition by its topic's name.
///
/// # Errors
/// `UNKNOWN_TOPIC_OR_PARTITION` when the metadata does not have it, `NOT_LEADER_OR_FOLLOWER` when
/// another broker hosts it, `KAFKA_STORAGE_ERROR` when its log is offline.
pub(super) fn by_name(
    part: &RecordsPart,
    topic: &str,
    index: i32,
) -> Result<Arc<Partition>, ResponseError> {
    part.replicas
        .partition(topic, index)
        .map_err(|error| match error {
            PartitionError::NotHosted
                if part.controller.image().partition(topic, index).is_none() =>
            {
                ResponseError::UnknownTopicOrPartition
            }
            PartitionError::NotHosted => ResponseError::NotLeaderOrFollower,
            other => other.error_code(),
        })
}

/// Finds a partition by its topic's id.
///
/// # Errors
/// `UNKNOWN_TOPIC_ID` when no topic has this id; else as [`by_name`].
pub(super) fn by_id(
    part: &RecordsPart,
    id: Uuid,
    index: i32,
) -> Result<Arc<Partition>, ResponseError> {
    part.replicas
        .partition_by_id(TopicId(id), index)
        .or_else(|_| {
            let image = part.controller.image();
            let topic = image
                .topic_by_id(TopicId(id))
                .ok_or(ResponseError::UnknownTopicId)?;
            let partition = by_name(part, &topic.name, index)?;
            // The replicas are updated before the image, so the name may already belong to a new topic.
            let is_the_topic = partition.topic_id() == TopicId(id);
            is_the_topic
                .then_some(partition)
                .ok_or(ResponseError::UnknownTopicId)
        })
}

/// Checks the client's permission for the topic with this `id`.
///
/// # Errors
/// The authorizer's refusal, or `UNKNOWN_TOPIC_ID` if the metadata lacks the topic. That holds even if it is hosted
/// already, since ACLs go by name.
pub(super) fn check_topic_id(
    part: &RecordsPart,
    ctx: &RequestContext,
    id: Uuid,
) -> Result<(), ResponseError> {
    let image = part.controller.publisher().peek();
    let topic = image.topic_by_id(TopicId(id));
    let topic = topic.ok_or(ResponseError::UnknownTopicId)?;
    part.authorizer.check(ctx, Resource::Topic(&topic.name))
}

/// The topic with this id, for the log of a refusal.
pub(super) fn about_id(part: &RecordsPart, topic_id: Uuid) -> About {
    let image = part.controller.publisher().peek();
    let known = image.topic_by_id(TopicId(topic_id));
    known.map_or_else(About::default, |known| About::topic(&known.name))
}
