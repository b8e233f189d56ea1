//! The requests about share groups.

use std::collections::{BTreeMap, BTreeSet};

use highwater_cluster::topic_name::SHARE_GROUP_STATE_TOPIC;
use highwater_cluster_client::admin::{
    Cluster, KafkaError, NodeInfo, TopicPartition, offset_parts, requests,
};
use highwater_cluster_client::outage;
use highwater_tool_basics::error::warn_and_fail;
use highwater_wire::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use highwater_wire::messages::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse,
};
use highwater_wire::strings::{group_id, topic_name};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use kafka_protocol::messages::share_group_describe_response::DescribedGroup;
use kafka_protocol::messages::{DeleteShareGroupOffsetsRequest, ShareGroupDescribeRequest};

use crate::group_admin::{self, Offsets};

/// A share group's progress in a partition. Unknown values are negative.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Progress {
    pub(super) start_offset: i64,
    pub(super) leader_epoch: i32,
    pub(super) lag: i64,
}

/// A group and its coordinator.
///
/// # Errors
/// When the request fails or the share group does not exist.
pub(super) async fn describe(
    cluster: &Cluster,
    id: &str,
) -> Result<(DescribedGroup, NodeInfo), KafkaError> {
    // Each command on a share group's offsets begins here.
    outage::note_topic(SHARE_GROUP_STATE_TOPIC);
    let request = ShareGroupDescribeRequest::default().with_group_ids(vec![group_id(id)]);
    group_admin::describe(
        cluster,
        "describeShareGroups",
        id,
        &request,
        |response| response.groups,
        |group| (group.error_code, group.error_message.as_deref()),
    )
    .await
}

/// The partitions in which a group has state. One that cannot be described is left out, with a warning.
pub(super) async fn progress(
    cluster: &Cluster,
    id: &str,
) -> Result<BTreeMap<TopicPartition, Progress>, KafkaError> {
    let request = DescribeShareGroupOffsetsRequest {
        groups: vec![DescribeShareGroupOffsetsRequestGroup {
            group_id: group_id(id).0,
            topics: None,
        }],
    };
    let code = |response: &DescribeShareGroupOffsetsResponse| {
        let missing = ResponseError::UnknownServerError.code();
        response
            .groups
            .first()
            .map_or(missing, |group| group.error_code)
    };
    let response = cluster
        .call_coordinator("describeShareGroupOffsets", id, &request, code)
        .await?;
    let group = response.groups.first();
    let group = group.ok_or(ResponseError::UnknownServerError)?;
    KafkaError::check(group.error_code, group.error_message.as_deref())?;
    let mut all = BTreeMap::new();
    for topic in &group.topics {
        for found in &topic.partitions {
            let partition = TopicPartition::new(topic.topic_name.as_str(), found.partition_index);
            if let Err(error) = KafkaError::check(found.error_code, found.error_message.as_deref())
            {
                warn_and_fail(&format!("WARN Skipping the offset of {partition}: {error}"));
                continue;
            }
            let progress = Progress {
                start_offset: found.start_offset,
                leader_epoch: found.leader_epoch,
                lag: found.lag,
            };
            all.insert(partition, progress);
        }
    }
    Ok(all)
}

/// Sets start offsets.
///
/// # Errors
/// The first error from the coordinator, with a list of all partitions that failed.
pub(crate) async fn alter(
    cluster: &Cluster,
    id: &str,
    offsets: &Offsets,
) -> Result<(), KafkaError> {
    let request = requests::alter_share_offsets(id, offset_parts(offsets));
    let response = cluster
        .call_coordinator("alterShareGroupOffsets", id, &request, |it| it.error_code)
        .await?;
    let mut first = KafkaError::check(response.error_code, response.error_message.as_deref()).err();
    let mut refused = BTreeSet::from_iter(offsets.keys().filter(|_| first.is_some()).cloned());
    for topic in &response.responses {
        for found in topic.partitions.iter().filter(|it| it.error_code != 0) {
            first.get_or_insert(KafkaError::new(
                found.error_code,
                found.error_message.as_deref(),
            ));
            refused.insert(TopicPartition::new(
                topic.topic_name.as_str(),
                found.partition_index,
            ));
        }
    }
    first.map_or(Ok(()), |mut error| {
        let refused = Vec::from_iter(refused.iter().map(ToString::to_string)).join(", ");
        error.message +=
            &format!(" Failed altering group offsets for the following partitions: [{refused}]");
        Err(error)
    })
}

/// Deletes the group's offsets for these topics, and returns the errors of single topics.
pub(super) async fn delete_offsets(
    cluster: &Cluster,
    id: &str,
    topics: &BTreeSet<&str>,
) -> Result<BTreeMap<String, KafkaError>, KafkaError> {
    let topic = |name: &&str| {
        DeleteShareGroupOffsetsRequestTopic::default().with_topic_name(topic_name(name))
    };
    let request = DeleteShareGroupOffsetsRequest::default()
        .with_group_id(group_id(id))
        .with_topics(topics.iter().map(topic).collect());
    let response = cluster
        .call_coordinator("deleteShareGroupOffsets", id, &request, |it| it.error_code)
        .await?;
    KafkaError::check(response.error_code, response.error_message.as_deref())?;
    let refusals = topics.iter().filter_map(|&name| {
        let mut answers = response.responses.iter();
        let error = match answers.find(|topic| topic.topic_name.as_str() == name) {
            Some(topic) => {
                KafkaError::check(topic.error_code, topic.error_message.as_deref()).err()?
            }
            None => KafkaError::of_client(
                "IllegalArgumentException",
                format!(
                    "Offset deletion result for topic \"{name}\" was not included in the response"
                ),
            ),
        };
        Some((name.to_owned(), error))
    });
    Ok(refusals.collect())
}
