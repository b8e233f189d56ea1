//! DescribeQuorum (KIP-642, KIP-836): who leads the controllers, and how far everybody who follows the metadata is.

use highwater_controller::{QuorumReplica, QuorumStatus};
use highwater_host::clock;
use highwater_network::RequestContext;
use highwater_replication::cluster::topic_name::CLUSTER_METADATA_TOPIC;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_quorum_response::{
    Listener, Node, PartitionData, ReplicaState, TopicData,
};
use kafka_protocol::messages::{DescribeQuorumRequest, DescribeQuorumResponse};

use crate::api::coordinator_answer::text;
use crate::api::refusal::{Refusal, refused_with};
use crate::node::ClusterPart;

/// From this version on nodes and directories are reported.
const NODES_FROM: i16 = 2;

pub(super) async fn handle(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &DescribeQuorumRequest,
) -> Result<DescribeQuorumResponse, Refusal> {
    let mut response = DescribeQuorumResponse::default();
    let is_metadata = matches!(&request.topics[..], [topic]
        if *topic.topic_name.0 == *CLUSTER_METADATA_TOPIC
            && matches!(&topic.partitions[..], [partition] if partition.partition_index == 0));
    let status = match (is_metadata, part.controller.is_active()) {
        (true, true) => Ok(part.controller.quorum_status(clock::now_ms())),
        (true, false) => Err(ResponseError::NotLeaderOrFollower),
        (false, _) => Err(ResponseError::UnknownTopicOrPartition),
    };
    if let Ok(status) = &status
        && ctx.api_version >= NODES_FROM
    {
        response.nodes = nodes(part, status);
    }
    let topics = request.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|asked| match &status {
            Ok(status) => partition(ctx, status),
            Err(error) => refused(ctx, asked.partition_index, *error),
        });
        TopicData::default()
            .with_topic_name(topic.topic_name.clone())
            .with_partitions(partitions.collect())
    });
    Ok(response.with_topics(topics.collect()))
}

fn refused(ctx: &RequestContext, partition: i32, error: ResponseError) -> PartitionData {
    ctx.count_error(error);
    PartitionData::default()
        .with_partition_index(partition)
        .with_error_code(error.code())
        .with_error_message(Some(error.to_string().into()))
}

fn partition(ctx: &RequestContext, status: &QuorumStatus) -> PartitionData {
    let replicas =
        |replicas: &[QuorumReplica]| replicas.iter().map(|one| replica_state(ctx, one)).collect();
    PartitionData::default()
        .with_partition_index(0)
        .with_leader_id(status.leader_id.unwrap_or(-1).into())
        .with_leader_epoch(status.leader_epoch)
        .with_high_watermark(status.high_watermark)
        .with_current_voters(replicas(&status.voters))
        .with_observers(replicas(&status.observers))
}

fn replica_state(ctx: &RequestContext, replica: &QuorumReplica) -> ReplicaState {
    let mut state = ReplicaState::default()
        .with_replica_id(replica.id.into())
        .with_log_end_offset(replica.log_end_offset)
        .with_last_fetch_timestamp(replica.last_fetch_timestamp_ms)
        .with_last_caught_up_timestamp(replica.last_caught_up_timestamp_ms);
    if ctx.api_version >= NODES_FROM {
        state.replica_directory_id = replica.directory_id;
    }
    state
}

/// The controllers with their listeners: as they registered, else as the configuration says.
fn nodes(part: &ClusterPart, status: &QuorumStatus) -> Vec<Node> {
    let image = part.controller.image();
    let listener = |name: &str, host: &str, port: u16| {
        Listener::default()
            .with_name(text(name))
            .with_host(text(host))
            .with_port(port)
    };
    let configured = part.controller.quorum().voters();
    let config = part.config.current();
    let listener_name = config.controller_listeners.first();
    let name = listener_name.map_or("CONTROLLER", |listener| listener.name.as_str());
    let voters = status.voters.iter().map(|voter| {
        let listeners = match image.controllers().get(&voter.id) {
            Some(registered) => registered
                .end_points
                .iter()
                .map(|end_point| listener(&end_point.name, &end_point.host, end_point.port))
                .collect(),
            None => configured
                .iter()
                .filter(|configured| configured.id == voter.id && configured.port != 0)
                .map(|configured| listener(name, &configured.host, configured.port))
                .collect(),
        };
        Node::default()
            .with_node_id(voter.id.into())
            .with_listeners(listeners)
    });
    voters.collect()
}

refused_with!(error_code and message: DescribeQuorumRequest);
