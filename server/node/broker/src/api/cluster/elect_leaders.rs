//! ElectLeaders (KIP-183, KIP-460): elections of preferred or, where records may be lost, of any leaders.

use std::sync::Arc;
use std::time::Duration;

use highwater_controller::{ElectionInputs, replication_defaults};
use highwater_diagnosis::About;
use highwater_host::clock;
use highwater_network::RequestContext;
use highwater_replication::cluster::ReplicationDefaults;
use highwater_replication::cluster::elect_leaders::{ElectionType, TopicElections, elect_leaders};
use kafka_protocol::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};
use kafka_protocol::messages::{ElectLeadersRequest, ElectLeadersResponse};

use crate::api::coordinator_answer::text;
use crate::api::metadata_change::submit_within;
use crate::api::refusal::{Refusable, Refusal, outcome_for};
use crate::node::ClusterPart;

/// From this version on a response has an error of its own.
const ERROR_CODE_FROM: i16 = 1;
/// How long an unclean election waits for the log ends of live replicas: a new controller needs a round of heartbeats.
const REPORTS_TIMEOUT_MS: i32 = 5000;

pub(super) async fn handle(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &ElectLeadersRequest,
) -> Result<ElectLeadersResponse, Refusal> {
    let topics = elect(part, ctx, request).await?.into_iter();
    let results = topics.map(|topic| response_topic(part, ctx, topic));
    Ok(ElectLeadersResponse::default().with_replica_election_results(results.collect()))
}

async fn elect(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &ElectLeadersRequest,
) -> Result<Vec<TopicElections>, Refusal> {
    let election_type = ElectionType::from_id(request.election_type)?;
    let partitions = request.topic_partitions.as_ref().map(|topics| {
        let topics = topics.iter();
        let topics = topics.map(|topic| (topic.topic.to_string(), topic.partitions.clone()));
        topics.collect::<Vec<_>>()
    });
    let defaults = replication_defaults(&part.config.current());
    let mut timeout_ms = request.timeout_ms;
    if election_type == ElectionType::Unclean {
        let wait_ms = (timeout_ms / 2).clamp(0, REPORTS_TIMEOUT_MS);
        let wait = Duration::from_millis(wait_ms.unsigned_abs().into());
        let reported = until_reported(part, &defaults, partitions.as_deref());
        if tokio::time::timeout(wait, reported).await.is_err() {
            tracing::warn!(
                "an unclean election proceeds without knowing the log end offsets of some replicas"
            );
            timeout_ms -= wait_ms;
        }
    }
    let inputs = ElectionInputs::new(&part.controller, &part.broker_sessions, &part.config);
    let sessions = Arc::clone(&part.broker_sessions);
    let submitted = submit_within(part, ctx, timeout_ms, move |image| {
        inputs.decide(image, |context| {
            sessions.log_ends().with(image, |recovery| {
                elect_leaders(context, recovery, election_type, partitions.as_deref())
            })
        })
    });
    Ok(submitted.await?)
}

/// Waits until the live replicas of `partitions` have reported their log ends.
async fn until_reported(
    part: &ClusterPart,
    defaults: &ReplicationDefaults,
    partitions: Option<&[(String, Vec<i32>)]>,
) {
    let reports = part.broker_sessions.log_ends();
    let mut arrivals = reports.arrivals();
    let mut published = part.controller.committed().published_offset();
    while part.controller.is_active() {
        let image = part.controller.committed().image();
        if reports.with(&image, |known| {
            known.has_live_reports(&image, defaults, partitions)
        }) {
            return;
        }
        // Both senders live as long as `part`.
        tokio::select! {
            _ = arrivals.changed() => {}
            _ = published.changed() => {}
        }
    }
}

fn response_topic(
    part: &ClusterPart,
    ctx: &RequestContext,
    (name, partitions): TopicElections,
) -> ReplicaElectionResult {
    let results = partitions.into_iter().map(|(id, result)| {
        if let Err(error) = &result {
            let (what, who) = (format!("{name}-{id}"), "who asks for an election");
            part.refusals
                .on_cluster_error(error, &what, &who, clock::now_ms());
        }
        let (code, message) = outcome_for(ctx, || About::topic(&name), result.err());
        PartitionResult::default()
            .with_partition_id(id)
            .with_error_code(code)
            .with_error_message(message)
    });
    ReplicaElectionResult::default()
        .with_topic(text(&name).into())
        .with_partition_result(results.collect())
}

impl Refusable for ElectLeadersRequest {
    fn refused(&self, refusal: &Refusal, version: i16) -> ElectLeadersResponse {
        let topics = self.topic_partitions.iter().flatten().map(|topic| {
            let partitions = topic.partitions.iter().map(|partition| {
                PartitionResult::default()
                    .with_partition_id(*partition)
                    .with_error_code(refusal.code())
                    .with_error_message(refusal.message.clone())
            });
            ReplicaElectionResult::default()
                .with_topic(topic.topic.clone())
                .with_partition_result(partitions.collect())
        });
        let response =
            ElectLeadersResponse::default().with_replica_election_results(topics.collect());
        if version >= ERROR_CODE_FROM {
            response.with_error_code(refusal.code())
        } else {
            response
        }
    }
}
