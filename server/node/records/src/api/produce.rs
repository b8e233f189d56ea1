//! Produce: appends record batches to partitions that this broker leads.
//!
//! Stage 1 appends everything, in the order of arrival; where batches are not committed
//! or flushed yet as `acks` demands, stage 2 waits for them while the connection goes on. A transaction's first batch in a
//! partition is verified before stage 1, and holds back the connection's later requests until then. So does a batch
//! that is expensive to inflate, while it is validated on another thread.

mod admission;
mod appending;
mod authorization;
mod refusal;
mod retries;
mod together;
mod transactional;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use highwater_error_code::ErrorCode;
use highwater_host::clock;
use highwater_network::RequestContext;
use highwater_quotas::QuotaKind;
use highwater_replication::cluster::ClusterImage;
use highwater_replication::state::commit::Acks;
use highwater_storage::TopicId;
use highwater_wire::{CloseReason, DecodeError, Dispatched, Reply, ResponseBody, decode};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::produce_response::{LeaderIdAndEpoch, NodeEndpoint};
use kafka_protocol::messages::{ProduceRequest, ProduceResponse};
use kafka_protocol::protocol::StrBytes;
use tokio::time::Instant;

use self::appending::{Appending, Expensive, Wait};
use self::authorization::{denials, names_forbidden_topic};
#[doc(hidden)]
pub use self::together::Together;
use super::current_leader::{CurrentLeaders, means_another_leader};
use super::pending::{EntryIndex, settle_each};
use crate::part::RecordsPart;

/// The first version that reports who leads instead (KIP-951).
const CURRENT_LEADER_FROM: i16 = 10;
/// The memory of a parked response for each of its topics and partitions, without texts.
const PARKED_ENTRY_BYTES: usize = 256;
/// How far this broker's metadata may be behind that of the broker from which the client learned of a new topic.
const METADATA_LAG: Duration = Duration::from_millis(100);

/// Decodes and handles the body of a Produce request.
///
/// # Errors
/// When it does not parse.
pub fn decode_and_handle(
    part: &Arc<RecordsPart>,
    ctx: &RequestContext,
    body: Bytes,
) -> Result<Dispatched, DecodeError> {
    if let Some(allowance) = &ctx.allowance {
        allowance.record(QuotaKind::Produce, request_bytes(ctx, &body) as f64);
    }
    Ok(handle(part, ctx, decode(ctx.api_version, body)?))
}

/// The size of a request with its header.
fn request_bytes(ctx: &RequestContext, body: &Bytes) -> usize {
    const FIXED_HEADER_BYTES: usize = 10;
    FIXED_HEADER_BYTES + ctx.client_id.as_ref().map_or(0, |id| id.len()) + body.len()
}

/// Handles a Produce request. One for topics that this broker of a cluster has not heard of waits for them briefly.
fn handle(part: &Arc<RecordsPart>, ctx: &RequestContext, request: ProduceRequest) -> Dispatched {
    let is_known = is_known(part, ctx, &request);
    if !is_known || transactional::is_transactional(&request) {
        return handle_later(part, ctx, request, is_known);
    }
    let mut appending = Appending::new(&request, denials(part, ctx, &request));
    match appending.go_on(part, ctx, &request) {
        None => reply(part, ctx, request.timeout_ms, appending).into(),
        Some(expensive) => finish_later(part, ctx, request, appending, expensive),
    }
}

/// Handles a request that has to wait for its topics or for its transaction's coordinator before anything is appended.
fn handle_later(
    part: &Arc<RecordsPart>,
    ctx: &RequestContext,
    request: ProduceRequest,
    is_known: bool,
) -> Dispatched {
    let (part, ctx) = (Arc::clone(part), ctx.clone());
    Dispatched::Running(Box::pin(async move {
        ctx.session.parks(running_bytes(&request, 0));
        if !is_known {
            let metadata = part.controller.publisher();
            let known = metadata.wait_for(|image| has_known_topic(image, &request));
            // Topics that are still unknown get their error below.
            let _ = tokio::time::timeout(METADATA_LAG, known).await;
        }
        let checks = if transactional::is_transactional(&request) {
            transactional::verify(&part, &ctx, &request).await
        } else {
            denials(&part, &ctx, &request)
        };
        let mut appending = Appending::new(&request, checks);
        let expensive = appending.go_on(&part, &ctx, &request);
        finish(&part, &ctx, &request, appending, expensive).await
    }))
}

/// Whether the request has no reason to wait for the metadata.
fn is_known(part: &RecordsPart, ctx: &RequestContext, request: &ProduceRequest) -> bool {
    let image = part.controller.publisher().peek();
    image.brokers().len() == 1
        || has_known_topic(&image, request)
        || names_forbidden_topic(part, ctx, request)
}

fn finish_later(
    part: &Arc<RecordsPart>,
    ctx: &RequestContext,
    request: ProduceRequest,
    appending: Appending,
    expensive: Expensive,
) -> Dispatched {
    let (part, ctx) = (Arc::clone(part), ctx.clone());
    Dispatched::Running(Box::pin(async move {
        finish(&part, &ctx, &request, appending, Some(expensive)).await
    }))
}

/// Appends the rest of a request. Each expensive batch waits for its own turn, so that a request with many keeps no
/// other producer waiting for long.
async fn finish(
    part: &Arc<RecordsPart>,
    ctx: &RequestContext,
    request: &ProduceRequest,
    mut appending: Appending,
    mut next: Option<Expensive>,
) -> Reply {
    while let Some(expensive) = next {
        ctx.session
            .parks(running_bytes(request, appending.record_errors));
        expensive.partition().until_free().await;
        let jobs = if expensive.is_extreme() {
            &part.inflating_extreme
        } else {
            &part.inflating
        };
        let context = ctx.clone();
        let validating = jobs.run(move || {
            let _stopwatch = context.stopwatch();
            expensive.validate()
        });
        match validating.await {
            Ok(validated) => appending.resume_with(validated),
            Err(error) => {
                tracing::error!(%error, "validating a batch failed");
                return Reply::Close(CloseReason::Internal);
            }
        }
        next = appending.go_on(part, ctx, request);
    }
    reply(part, ctx, request.timeout_ms, appending)
}

/// The memory of a request and its unfinished response, without the records.
fn running_bytes(request: &ProduceRequest, record_errors: usize) -> usize {
    let topics = request.topic_data.iter();
    let entries: usize = topics.map(|topic| 1 + topic.partition_data.len()).sum();
    (2 * entries + record_errors) * PARKED_ENTRY_BYTES
}

fn has_known_topic(image: &ClusterImage, request: &ProduceRequest) -> bool {
    request.topic_data.iter().any(|topic| {
        if topic.topic_id.is_nil() {
            image.topic(&topic.name).is_some()
        } else {
            image.topic_by_id(TopicId(topic.topic_id)).is_some()
        }
    })
}

/// The reply when every entry is appended or refused.
fn reply(
    part: &Arc<RecordsPart>,
    ctx: &RequestContext,
    timeout_ms: i32,
    appending: Appending,
) -> Reply {
    let Appending {
        acks,
        responses,
        waits,
        ..
    } = appending;
    // As in Kafka, a request without a response counts by its bytes alone.
    let quotas = match acks {
        Some(Acks::None) => &[QuotaKind::Produce][..],
        _ => &[QuotaKind::Produce, QuotaKind::Request][..],
    };
    let mut response = ProduceResponse::default()
        .with_responses(responses)
        .with_throttle_time_ms(ctx.throttle(quotas));
    if acks == Some(Acks::None) {
        let failed = response
            .responses
            .iter()
            .flat_map(|topic| &topic.partition_responses);
        return match failed
            .map(|partition| partition.error_code)
            .find(|code| *code != 0)
        {
            None => Reply::Nothing,
            // There is no answer to carry the error: closing makes the client look again.
            Some(_) => Reply::Close(CloseReason::FailedWithoutResponse),
        };
    }
    if waits.is_empty() {
        return Reply::Ready(encode(part, ctx, response));
    }
    ctx.session.parks(detach(&mut response));
    // As in Kafka, the timeout is for followers. It does not cut short the wait of `acks=1` for the leader's flush.
    let timeout_ms = if acks == Some(Acks::All) {
        timeout_ms
    } else {
        i32::MAX
    };
    let timeout = Duration::from_millis(timeout_ms.max(0).unsigned_abs().into());
    let deadline = clock::now() + timeout;
    Reply::Parked(Box::pin(answer_when_committed(
        Arc::clone(part),
        ctx.clone(),
        response,
        waits,
        deadline,
    )))
}

/// Copies the names of a response that has to wait, each of which would keep the request's records alive. Returns the
/// memory of the response.
fn detach(response: &mut ProduceResponse) -> usize {
    let mut bytes = 0;
    for topic in &mut response.responses {
        topic.name.0 = StrBytes::from_string(topic.name.as_str().to_owned());
        let partitions = topic.partition_responses.iter();
        let entries: usize = partitions.map(|each| 1 + each.record_errors.len()).sum();
        bytes += topic.name.len() + (1 + entries) * PARKED_ENTRY_BYTES;
    }
    bytes
}

async fn answer_when_committed(
    part: Arc<RecordsPart>,
    ctx: RequestContext,
    mut response: ProduceResponse,
    waits: Vec<(EntryIndex, Wait)>,
    deadline: Instant,
) -> ResponseBody {
    let committed = |(wait, sequenced): Wait| async move {
        let committed = wait.committed().await;
        (wait, sequenced, committed)
    };
    settle_each(waits, deadline, committed, |entry_index, outcome| {
        let error = match outcome {
            Some((.., Ok(()))) => return,
            Some((wait, sequenced, Err(error))) => {
                part.refusals.on_partition_error(
                    &error,
                    wait.topic_partition(),
                    &"a producer, after the append",
                    clock::now_ms(),
                );
                // The batch may be truncated, and this broker lead again, before the next one is read.
                let (topics, error) = (&response.responses, error.error_code());
                retries::on_refused(&ctx.session, topics, entry_index, sequenced, error);
                error
            }
            None => ResponseError::RequestTimedOut,
        };
        ctx.count_error(error);
        // What was appended stays appended, and the answer reports where.
        let entry =
            &mut response.responses[entry_index.topic].partition_responses[entry_index.partition];
        entry.error_code = error.code();
    })
    .await;
    encode(&part, &ctx, response)
}

/// Encodes a response. A client at the wrong broker learns where the leader is (KIP-951).
fn encode(part: &RecordsPart, ctx: &RequestContext, mut response: ProduceResponse) -> ResponseBody {
    let mut entries = response
        .responses
        .iter()
        .flat_map(|topic| &topic.partition_responses);
    if ctx.api_version >= CURRENT_LEADER_FROM
        && entries.any(|entry| means_another_leader(entry.error_code))
    {
        name_leaders(part, ctx, &mut response);
    }
    ctx.encode(&response)
}

fn name_leaders(part: &RecordsPart, ctx: &RequestContext, response: &mut ProduceResponse) {
    let mut leaders = CurrentLeaders::new(part, ctx);
    for topic in &mut response.responses {
        let failed = topic
            .partition_responses
            .iter_mut()
            .filter(|entry| means_another_leader(entry.error_code));
        for entry in failed {
            if let Some(leader) = leaders.of(&topic.name, topic.topic_id, entry.index) {
                entry.current_leader = LeaderIdAndEpoch::default()
                    .with_leader_id(leader.leader_id.into())
                    .with_leader_epoch(leader.leader_epoch);
            }
        }
    }
    let nodes = leaders.into_nodes().map(|node| {
        NodeEndpoint::default()
            .with_node_id(node.id)
            .with_host(node.host)
            .with_port(node.port)
            .with_rack(node.rack)
    });
    response.node_endpoints = nodes.collect();
}
