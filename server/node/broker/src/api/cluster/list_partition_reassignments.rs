//! ListPartitionReassignments (KIP-455): the moves of replicas that are going on.

use highwater_network::RequestContext;
use highwater_replication::cluster::reassign::list_partition_reassignments;
use kafka_protocol::messages::list_partition_reassignments_response::{
    OngoingPartitionReassignment, OngoingTopicReassignment,
};
use kafka_protocol::messages::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
};

use crate::api::cluster_nodes::broker_ids;
use crate::api::coordinator_answer::text;
use crate::api::metadata_change::active_epoch;
use crate::api::refusal::{Refusable, Refusal};
use crate::node::ClusterPart;

pub(super) async fn handle(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &ListPartitionReassignmentsRequest,
) -> Result<ListPartitionReassignmentsResponse, Refusal> {
    let response = ListPartitionReassignmentsResponse::default().with_error_message(None);
    if let Err(error) = active_epoch(&part.controller) {
        ctx.count_error(error);
        return Ok(response.with_error_code(error.code()));
    }
    let asked = request.topics.as_ref().map(|topics| {
        let topics = topics.iter();
        Vec::from_iter(
            topics.map(|topic| (topic.name.to_string(), topic.partition_indexes.clone())),
        )
    });
    let ongoing =
        list_partition_reassignments(&part.controller.committed().image(), asked.as_deref());
    let topics = ongoing.into_iter().map(|(name, _, partitions)| {
        let partitions = partitions.into_iter().map(|ongoing| {
            OngoingPartitionReassignment::default()
                .with_partition_index(ongoing.partition)
                .with_replicas(broker_ids(&ongoing.replicas))
                .with_adding_replicas(broker_ids(&ongoing.adding_replicas))
                .with_removing_replicas(broker_ids(&ongoing.removing_replicas))
        });
        OngoingTopicReassignment::default()
            .with_name(text(&name).into())
            .with_partitions(partitions.collect())
    });
    Ok(response.with_topics(topics.collect()))
}

impl Refusable for ListPartitionReassignmentsRequest {
    fn refused(&self, refusal: &Refusal, _version: i16) -> ListPartitionReassignmentsResponse {
        let topics = self.topics.iter().flatten().map(|topic| {
            let partitions = topic.partition_indexes.iter().map(|partition| {
                OngoingPartitionReassignment::default().with_partition_index(*partition)
            });
            OngoingTopicReassignment::default()
                .with_name(topic.name.clone())
                .with_partitions(partitions.collect())
        });
        ListPartitionReassignmentsResponse::default()
            .with_error_code(refusal.code())
            .with_error_message(None)
            .with_topics(topics.collect())
    }
}
