//! CreatePartitions: more partitions for topics that exist.

use highwater_controller::authorizer::Resource;
use highwater_diagnosis::About;
use highwater_error_code::ErrorCode;
use highwater_network::RequestContext;
use highwater_replication::cluster::ClusterError;
use highwater_replication::cluster::create_partitions::{MorePartitions, create_partitions};
use kafka_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use kafka_protocol::messages::create_partitions_response::CreatePartitionsTopicResult;
use kafka_protocol::messages::{CreatePartitionsRequest, CreatePartitionsResponse};
use kafka_protocol::protocol::StrBytes;

use super::authorization::take_denied;
use super::mutation_quota;
use crate::api::coordinator_answer::text;
use crate::api::metadata_change::{submit_within, unless_validating, until_hosted};
use crate::api::refusal::{Refusable, Refusal, outcome_for};
use crate::node::ClusterPart;

/// From this version on THROTTLING_QUOTA_EXCEEDED is known to clients.
const QUOTA_REFUSALS_FROM: i16 = 3;

pub(super) async fn handle(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &CreatePartitionsRequest,
) -> Result<CreatePartitionsResponse, Refusal> {
    let mut topics: Vec<MorePartitions> = request.topics.iter().map(more_partitions).collect();
    let denied = take_denied(
        &part.authorizer,
        &mut topics,
        |topic| topic.name.clone(),
        |topic| {
            let checked = part.authorizer.check(ctx, Resource::Topic(&topic.name));
            Some((topic.name.clone(), checked.err()?))
        },
    );
    let validate_only = request.validate_only;
    let mut admit = mutation_quota::admitter(ctx, QUOTA_REFUSALS_FROM);
    let submitted = submit_within(part, ctx, request.timeout_ms, move |image| {
        let decided = create_partitions(image, &topics, &mut admit);
        unless_validating(validate_only, decided)
    });
    let results = submitted.await?;
    let names = results.iter().map(|(name, _)| &**name);
    until_hosted(part, ctx, request.timeout_ms, names.collect()).await;
    let errors = results
        .iter()
        .filter_map(|(_, result)| result.as_ref().err());
    let throttle_ms = mutation_quota::throttle(ctx, QUOTA_REFUSALS_FROM, errors);
    let denied = denied
        .into_iter()
        .map(|(name, error)| (name, Some(Refusal::from(error))));
    let decided = results.into_iter().map(|(name, result)| {
        let refusal = result.err().map(|error| match error {
            // Kafka sends no text here.
            ClusterError::UnknownTopicOrPartition(_) => Refusal::from(error.error_code()),
            error => error.into(),
        });
        (name, refusal)
    });
    let results = denied
        .chain(decided)
        .map(|(name, refusal)| result(&name, outcome_for(ctx, || About::topic(&name), refusal)));
    Ok(CreatePartitionsResponse::default()
        .with_throttle_time_ms(throttle_ms)
        .with_results(results.collect()))
}

fn more_partitions(topic: &CreatePartitionsTopic) -> MorePartitions {
    let assignments = topic.assignments.as_ref().map(|assignments| {
        assignments
            .iter()
            .map(|assignment| assignment.broker_ids.iter().map(|id| id.0).collect())
            .collect()
    });
    MorePartitions {
        name: topic.name.to_string(),
        count: topic.count,
        assignments,
    }
}

/// The result of one topic, with its error code and message.
fn result(name: &str, (code, message): (i16, Option<StrBytes>)) -> CreatePartitionsTopicResult {
    CreatePartitionsTopicResult::default()
        .with_name(text(name).into())
        .with_error_code(code)
        .with_error_message(message)
}

impl Refusable for CreatePartitionsRequest {
    fn refused(&self, refusal: &Refusal, _version: i16) -> CreatePartitionsResponse {
        let topics = self.topics.iter();
        let results = topics.map(|topic| result(&topic.name, refusal.fields()));
        CreatePartitionsResponse::default().with_results(results.collect())
    }

    fn entries(&self) -> usize {
        self.topics.len()
    }
}
