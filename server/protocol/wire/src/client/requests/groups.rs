//! Requests that set where a group reads on. Each of their `offsets` is a topic, a partition and the offset in it.

use kafka_protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::{AlterShareGroupOffsetsRequest, OffsetCommitRequest};

use super::per_topic;
use crate::strings::group_id;

/// A commit without a member id and a generation, which the coordinator refuses while the group has members.
pub fn commit_offsets<'a>(
    group: &str,
    offsets: impl IntoIterator<Item = (&'a str, i32, i64)>,
) -> OffsetCommitRequest {
    let partitions = offsets.into_iter().map(|(topic, index, offset)| {
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(index)
            .with_committed_offset(offset);
        (topic, partition)
    });
    let topics = per_topic(partitions, |name, partitions| {
        OffsetCommitRequestTopic::default()
            .with_name(name)
            .with_partitions(partitions)
    });
    OffsetCommitRequest::default()
        .with_group_id(group_id(group))
        .with_topics(topics)
}

/// Sets the start offsets of a share group.
pub fn alter_share_offsets<'a>(
    group: &str,
    offsets: impl IntoIterator<Item = (&'a str, i32, i64)>,
) -> AlterShareGroupOffsetsRequest {
    let partitions = offsets.into_iter().map(|(topic, index, offset)| {
        let partition = AlterShareGroupOffsetsRequestPartition::default()
            .with_partition_index(index)
            .with_start_offset(offset);
        (topic, partition)
    });
    let topics = per_topic(partitions, |name, partitions| {
        AlterShareGroupOffsetsRequestTopic::default()
            .with_topic_name(name)
            .with_partitions(partitions)
    });
    AlterShareGroupOffsetsRequest::default()
        .with_group_id(group_id(group))
        .with_topics(topics)
}
