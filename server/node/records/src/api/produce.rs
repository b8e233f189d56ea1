//! Produce: appends record batches to partitions that this broker leads.
//!
//! An *entry* is one partition of a request, with its batch. Stage 1 checks and appends all entries (`appending`).
//! Stage 2 parks the response until the batches are committed or flushed as `acks` demands, while the connection goes
//! on to its next requests.
//!
//! Some requests must wait before or during stage 1, and hold back the connection's later requests meanwhile: for a
//! topic that this broker has not heard of yet, for the coordinator to verify a transaction's first batch in a
//! partition, for another thread to validate a batch that is expensive to decompress, or for followers to catch up on a
//! disk that is nearly full.
//!
//! # Invariants
//! - Each partition gets the batches of one connection in the order in which they were sent.
//! - Entries succeed or fail on their own, and an error in stage 2 does not undo the append.
//! - A parked response keeps no reference to the request's records.
//!
//! # Example
//! Broker 1 leads `orders-0` with the ISR {1, 2}, and its log ends at offset 50. A request with `acks=all` brings three
//! records, and stage 1 appends them as 50 to 52. When follower 2 fetches from 53, the high watermark reaches 53, and
//! stage 2 answers with base offset 50. If the request times out first, the answer is `REQUEST_TIMED_OUT`, but the
//! records stay in the log and may still be committed.

mod admission;
mod appending;
mod authorization;
pub mod conditional;
mod refusal;
mod retries;
pub mod together;
mod transactional;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use highwater_error_code::ErrorCode;
use highwater_host::clock;
use highwater_network::RequestContext;
use highwater_replication::cluster::ClusterImage;
use highwater_replication::state::commit::Acks;
use highwater_security::quotas::QuotaKind;
use highwater_storage::TopicId;
use highwater_wire::{CloseReason, DecodeError, Dispatched, Reply, ResponseBody, decode};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::produce_response::{LeaderIdAndEpoch, NodeEndpoint};
use kafka_protocol::messages::{ProduceRequest, ProduceResponse};
use kafka_protocol::protocol::StrBytes;
use tokio::time::Instant;

use self::appending::{Appending, Expensive, Wait};
use self::authorization::{denials, names_forbidden_topic};
use self::refusal::about_topic;
pub use self::refusal::limits_of;
use super::current_leader::{CurrentLeaders, means_another_leader};
use super::pending::{EntryIndex, deadline_after, settle_each};
use crate::part::RecordsPart;

/// The first version that names the current leader beside an error (KIP-951).
const CURRENT_LEADER_FROM: i16 = 10;
/// The memory of a parked response for each of its topics and partitions, without texts.
const PARKED_ENTRY_BYTES: usize = 256;
/// How long a request waits for an unknown topic. The client may have learned of the topic from a broker whose metadata
/// is slightly ahead of this one's.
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

/// Handles a Produce request. It is appended on this thread, unless it has to wait for its topics, for its
/// transaction's coordinator, or for the validation of an expensive batch.
fn handle(part: &Arc<RecordsPart>, ctx: &RequestContext, request: ProduceRequest) -> Dispatched {
    let is_known = is_known(part, ctx, &request);
    if !is_known || transactional::is_transactional(&request) {
        return handle_later(part, ctx, request, is_known);
    }
    let mut appending = Appending::new(&request, denials(part, ctx, &request));
    match appending.append_remaining(part, ctx, &request) {
        None => reply(part, ctx, request.timeout_ms, appending).into(),
        Some(expensive) => finish_later(part, ctx, request, appending, expensive),
    }
}

/// Returns a future that handles `request` from the start: it waits briefly for the topics unless `is_known`, verifies
/// any transactional batches, and then appends.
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
        let expensive = appending.append_remaining(&part, &ctx, &request);
        finish(&part, &ctx, &request, appending, expensive).await
    }))
}

/// Whether the request need not wait for newer metadata: this is the only broker, or the request names a known topic or
/// a forbidden one.
fn is_known(part: &RecordsPart, ctx: &RequestContext, request: &ProduceRequest) -> bool {
    let image = part.controller.publisher().peek();
    image.brokers().len() == 1
        || has_known_topic(&image, request)
        || names_forbidden_topic(part, ctx, request)
}

/// Returns a future that runs [`finish`] to append the rest of `request`. The appends have stopped at `expensive`, a
/// batch that cannot be validated and appended on the network thread without holding it up.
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

/// Appends the rest of `request` and returns the reply. `next` and every further batch that is expensive to decompress
/// are validated on a blocking thread. Each queues for that separately, so that a request with many keeps no other
/// producer waiting for long.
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
        expensive.partition().until_copied().await;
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
        next = appending.append_remaining(part, ctx, request);
    }
    reply(part, ctx, request.timeout_ms, appending)
}

/// An estimate of the memory of a request and its unfinished response, without the records.
fn running_bytes(request: &ProduceRequest, record_errors: usize) -> usize {
    let topics = request.topic_data.iter();
    let entries: usize = topics.map(|topic| 1 + topic.partition_data.len()).sum();
    (2 * entries + record_errors) * PARKED_ENTRY_BYTES
}

/// Whether `image` has at least one of the topics of `request`.
fn has_known_topic(image: &ClusterImage, request: &ProduceRequest) -> bool {
    request.topic_data.iter().any(|topic| {
        if topic.topic_id.is_nil() {
            image.topic(&topic.name).is_some()
        } else {
            image.topic_by_id(TopicId(topic.topic_id)).is_some()
        }
    })
}

/// The reply to a Produce request whose batches are all appended or rejected. For `acks=0` it is nothing, or a closed
/// connection if a batch failed. Otherwise it is the response, which is parked if a batch still has to be committed or
/// flushed.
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
            // There is no response to carry the error. A closed connection makes the client refresh its metadata.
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
    let deadline = deadline_after(timeout_ms);
    Reply::Parked(Box::pin(answer_when_committed(
        Arc::clone(part),
        ctx.clone(),
        response,
        waits,
        deadline,
    )))
}

/// Copies the topic names of a response that is about to be parked, since as slices they would keep the request's
/// records alive. Returns an estimate of the response's memory.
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

/// Completes a parked Produce response: waits until `deadline` for each batch in `waits` to be committed or flushed,
/// sets the errors of those that were not, and encodes `response`.
async fn answer_when_committed(
    part: Arc<RecordsPart>,
    ctx: RequestContext,
    mut response: ProduceResponse,
    waits: Vec<(EntryIndex, Wait)>,
    deadline: Instant,
) -> ResponseBody {
    let committed = |(wait, sequenced): Wait| async move {
        let committed = wait.committed_unless_cut_off().await;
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
                // Remember the refusal: this broker may truncate the batch, and lead again, before it reads the
                // producer's next one.
                let (topics, error) = (&response.responses, error.error_code());
                retries::on_refused(&ctx.session, topics, entry_index, sequenced, error);
                error
            }
            None => ResponseError::RequestTimedOut,
        };
        ctx.refuse(
            error,
            about_topic(&part, &response.responses[entry_index.topic]),
            "",
        );
        // The batch stays in the log, so the entry keeps its base offset beside the error.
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

/// Adds the current leader to each partition whose error points to another leader, and those leaders' addresses to
/// `response`.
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
