//! AlterPartitionReassignments (KIP-455): replicas move to other brokers, or a move is cancelled.

use highwater_controller::ElectionInputs;
use highwater_diagnosis::About;
use highwater_error_code::ErrorCode;
use highwater_network::RequestContext;
use highwater_replication::cluster::ClusterError;
use highwater_replication::cluster::reassign::{Reassignment, alter_partition_reassignments};
use kafka_protocol::messages::alter_partition_reassignments_response::{
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use kafka_protocol::messages::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse,
};
use kafka_protocol::protocol::StrBytes;

use crate::api::metadata_change::submit_within;
use crate::api::refusal::{Refusable, Refusal, outcome, outcome_for};
use crate::node::ClusterPart;

pub(super) async fn handle(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &AlterPartitionReassignmentsRequest,
) -> Result<AlterPartitionReassignmentsResponse, Refusal> {
    let reassignments = Vec::from_iter(request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|partition| Reassignment {
            topic: topic.name.to_string(),
            partition: partition.partition_index,
            replicas: partition
                .replicas
                .as_ref()
                .map(|ids| ids.iter().map(|id| id.0).collect()),
        })
    }));
    let may_change = request.allow_replication_factor_change;
    let inputs = ElectionInputs::new(&part.controller, &part.broker_sessions, &part.config);
    let submitted = submit_within(part, ctx, request.timeout_ms, move |image| {
        inputs.decide(image, |context| {
            alter_partition_reassignments(context, &reassignments, may_change)
        })
    });
    let response = AlterPartitionReassignmentsResponse::default()
        .with_allow_replication_factor_change(may_change);
    let mut results = match submitted.await {
        Ok(results) => results.into_iter(),
        Err(error) => {
            let (code, message) = outcome(ctx, Some(error));
            return Ok(response.with_error_code(code).with_error_message(message));
        }
    };
    let topics = topics(request, |topic| {
        let refusal = results
            .next()
            .and_then(Result::err)
            .map(|error| match error {
                // Kafka leaves a text out that says no more than the code.
                ClusterError::NoReassignmentInProgress => Refusal::from(error.error_code()),
                error => error.into(),
            });
        outcome_for(ctx, || About::topic(topic), refusal)
    });
    Ok(response.with_error_message(None).with_responses(topics))
}

/// Answers each partition of the request, in its order, with the next error code and message.
fn topics(
    request: &AlterPartitionReassignmentsRequest,
    mut next: impl FnMut(&str) -> (i16, Option<StrBytes>),
) -> Vec<ReassignableTopicResponse> {
    let topics = request.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|partition| {
            let (code, message) = next(&topic.name);
            ReassignablePartitionResponse::default()
                .with_partition_index(partition.partition_index)
                .with_error_code(code)
                .with_error_message(message)
        });
        ReassignableTopicResponse::default()
            .with_name(topic.name.clone())
            .with_partitions(partitions.collect())
    });
    topics.collect()
}

impl Refusable for AlterPartitionReassignmentsRequest {
    fn refused(&self, refusal: &Refusal, _version: i16) -> AlterPartitionReassignmentsResponse {
        AlterPartitionReassignmentsResponse::default()
            .with_error_code(refusal.code())
            .with_error_message(None)
            .with_responses(topics(self, |_| (refusal.code(), None)))
    }
}
