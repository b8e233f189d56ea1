//! The requests that list and describe consumer groups.

use highwater_cluster_client::admin::{Cluster, KafkaError, NodeInfo, TopicPartition, flatten};
use highwater_cluster_client::consumer::decode_assignment;
use highwater_wire::strings::group_id;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::consumer_group_describe_response::Assignment;
use kafka_protocol::messages::{ConsumerGroupDescribeRequest, DescribeGroupsRequest};

use crate::group_admin::{self, GroupOptions};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Listed {
    pub(super) id: String,
    pub(super) type_: String,
    pub(super) state: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Description {
    pub(super) id: String,
    pub(super) state: String,
    pub(super) assignor: String,
    pub(super) coordinator: NodeInfo,
    pub(super) group_epoch: Option<i32>,
    pub(super) assignment_epoch: Option<i32>,
    pub(super) members: Vec<Member>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Member {
    pub(super) id: String,
    pub(super) instance_id: Option<String>,
    pub(super) client_id: String,
    pub(super) host: String,
    pub(super) assignment: Vec<TopicPartition>,
    pub(super) target_assignment: Vec<TopicPartition>,
    pub(super) epoch: Option<i32>,
    /// Whether the member uses the consumer group protocol (KIP-848), if that is known.
    pub(super) is_upgraded: Option<bool>,
}

/// Lists the consumer groups with these states and types. An empty filter matches all groups.
pub(super) async fn list(
    cluster: &Cluster,
    states: &[String],
    types: &[String],
) -> Result<Vec<Listed>, KafkaError> {
    let wanted = match types {
        [] => ["Classic", "Consumer"].map(str::to_owned).to_vec(),
        types => types.to_vec(),
    };
    let groups = crate::groups::list(cluster, states, &wanted, &[]).await?;
    let listed = groups.into_iter().filter_map(|group| {
        let type_ = match group.group_type.as_str() {
            "" => "Classic",
            known => wanted
                .iter()
                .find(|type_| type_.eq_ignore_ascii_case(known))?,
        };
        matches!(group.protocol_type.as_str(), "" | "consumer").then(|| Listed {
            id: group.group_id.to_string(),
            type_: type_.to_owned(),
            state: group.group_state.to_string(),
        })
    });
    Ok(listed.collect())
}

/// Describes a consumer group of either protocol.
///
/// # Errors
/// When the request fails or the group does not exist.
pub(super) async fn describe(cluster: &Cluster, id: &str) -> Result<Description, KafkaError> {
    match describe_new(cluster, id).await {
        Err(error) if error.is_unsupported() => describe_classic(cluster, id).await,
        Err(error) if error.is(ResponseError::GroupIdNotFound) => {
            match describe_classic(cluster, id).await {
                // For a share or Streams group, the first error is more useful: it says that this is not a consumer
                // group.
                Err(second) if second.is(ResponseError::GroupIdNotFound) => Err(error),
                result => result,
            }
        }
        result => result,
    }
}

async fn describe_new(cluster: &Cluster, id: &str) -> Result<Description, KafkaError> {
    let request = ConsumerGroupDescribeRequest::default().with_group_ids(vec![group_id(id)]);
    let (group, coordinator) = group_admin::describe(
        cluster,
        "describeConsumerGroups",
        id,
        &request,
        |response| response.groups,
        |group| (group.error_code, group.error_message.as_deref()),
    )
    .await?;
    let members = group.members.into_iter().map(|member| Member {
        id: member.member_id.to_string(),
        instance_id: member.instance_id.map(|id| id.to_string()),
        client_id: member.client_id.to_string(),
        host: member.client_host.to_string(),
        assignment: partitions(&member.assignment),
        target_assignment: partitions(&member.target_assignment),
        epoch: Some(member.member_epoch),
        is_upgraded: match member.member_type {
            0 => Some(false),
            1 => Some(true),
            _ => None,
        },
    });
    Ok(Description {
        id: id.to_owned(),
        state: group.group_state.to_string(),
        assignor: group.assignor_name.to_string(),
        group_epoch: Some(group.group_epoch),
        assignment_epoch: Some(group.assignment_epoch),
        members: members.collect(),
        coordinator,
    })
}

fn partitions(assignment: &Assignment) -> Vec<TopicPartition> {
    let topics = assignment.topic_partitions.iter();
    flatten(topics.map(|topic| (topic.topic_name.as_str(), &topic.partitions)))
}

async fn describe_classic(cluster: &Cluster, id: &str) -> Result<Description, KafkaError> {
    let request = DescribeGroupsRequest::default().with_groups(vec![group_id(id)]);
    let (group, coordinator) = group_admin::describe(
        cluster,
        "describeConsumerGroups",
        id,
        &request,
        |response| response.groups,
        |group| (group.error_code, group.error_message.as_deref()),
    )
    .await?;
    let protocol = group.protocol_type.as_str();
    if !protocol.is_empty() && protocol != "consumer" {
        let text = format!("GroupId {id} is not a consumer group ({protocol}).");
        return Err(KafkaError::of_client("IllegalArgumentException", text));
    }
    let members = group.members.into_iter().map(|member| Member {
        id: member.member_id.to_string(),
        instance_id: member.group_instance_id.map(|id| id.to_string()),
        client_id: member.client_id.to_string(),
        host: member.client_host.to_string(),
        // Bytes that do not parse are in the format of another client's assignor.
        assignment: decode_assignment(member.member_assignment).unwrap_or_default(),
        target_assignment: Vec::new(),
        epoch: None,
        is_upgraded: None,
    });
    Ok(Description {
        id: id.to_owned(),
        state: group.group_state.to_string(),
        assignor: group.protocol_data.to_string(),
        group_epoch: None,
        assignment_epoch: None,
        members: members.collect(),
        coordinator,
    })
}

/// The groups named by `--group`, or all groups with `--all-groups`.
pub(super) async fn wanted(
    options: &GroupOptions,
    cluster: &Cluster,
) -> Result<Vec<String>, KafkaError> {
    if !options.all_groups {
        return Ok(options.named_groups());
    }
    let listed = list(cluster, &[], &[]).await?;
    Ok(listed.into_iter().map(|group| group.id).collect())
}
