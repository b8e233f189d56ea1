//! Produce: appends record batches to partitions that this broker leads.
//!
//! Stage 1 appends everything, in the order of arrival; with `acks=all` and batches that are not
//! committed yet, stage 2 waits for them while the connection goes on. A transaction's first batch in a
//! partition is verified before stage 1, and holds back the connection's later requests until then.

mod admission;
mod authorization;
mod refusal;
mod transactional;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use highwater_host::clock;
use highwater_network::RequestContext;
use highwater_quotas::QuotaKind;
use highwater_replication::cluster::ClusterImage;
use highwater_replication::runtime::commit_wait::CommitWait;
use highwater_replication::runtime::partition::Appended;
use highwater_replication::state::commit::Acks;
use highwater_storage::{AppendOrigin, TopicId};
use highwater_wire::error_code::ErrorCode;
use highwater_wire::{CloseReason, DecodeError, Dispatched, Reply, ResponseBody, decode};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::produce_response::{
    BatchIndexAndErrorMessage, LeaderIdAndEpoch, NodeEndpoint, PartitionProduceResponse,
    TopicProduceResponse,
};
use kafka_protocol::messages::{ProduceRequest, ProduceResponse};
use kafka_protocol::protocol::StrBytes;
use tokio::time::Instant;

use self::admission::admit;
use self::authorization::{denials, names_forbidden_topic};
use self::refusal::{Checks, Refusal};
use super::current_leader::{CurrentLeaders, means_another_leader};
use super::pending::{EntryIndex, settle_each};
use crate::part::RecordsPart;

/// The first version whose clients know KAFKA_STORAGE_ERROR; earlier ones look for the leader again.
const STORAGE_ERROR_FROM: i16 = 4;
/// The first version that reports who leads instead (KIP-951).
const CURRENT_LEADER_FROM: i16 = 10;
/// The first version with an error message and the errors of single records (KIP-467).
const RECORD_ERRORS_FROM: i16 = 8;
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
    let image = part.controller.publisher().peek();
    let is_known = image.brokers().len() == 1
        || has_known_topic(&image, &request)
        || names_forbidden_topic(part, ctx, &request);
    let is_transactional = transactional::is_transactional(&request);
    if is_known && !is_transactional {
        let checks = denials(part, ctx, &request);
        return produce(part, ctx, request, checks).into();
    }
    let (part, ctx) = (Arc::clone(part), ctx.clone());
    Dispatched::Running(Box::pin(async move {
        if !is_known {
            let metadata = part.controller.publisher();
            let known = metadata.wait_for(|image| has_known_topic(image, &request));
            // Topics that are still unknown get their error below.
            let _ = tokio::time::timeout(METADATA_LAG, known).await;
        }
        let checks = match is_transactional {
            true => transactional::verify(&part, &ctx, &request).await,
            false => denials(&part, &ctx, &request),
        };
        produce(&part, &ctx, request, checks)
    }))
}

fn has_known_topic(image: &ClusterImage, request: &ProduceRequest) -> bool {
    request
        .topic_data
        .iter()
        .any(|topic| match topic.topic_id.is_nil() {
            true => image.topic(&topic.name).is_some(),
            false => image.topic_by_id(TopicId(topic.topic_id)).is_some(),
        })
}

fn produce(
    part: &Arc<RecordsPart>,
    ctx: &RequestContext,
    request: ProduceRequest,
    checks: Checks,
) -> Reply {
    let now_ms = clock::now_ms();
    let acks = Acks::from_wire(request.acks);
    // As in Kafka, a request without a response counts by its bytes alone.
    let (stopwatch, quotas) = match acks {
        Some(Acks::None) => (None, &[QuotaKind::Produce][..]),
        _ => (
            ctx.stopwatch(),
            &[QuotaKind::Produce, QuotaKind::Request][..],
        ),
    };
    let mut producing = Producing {
        part,
        ctx,
        checks,
        acks,
        now_ms,
        waits: Vec::new(),
    };
    let topics = request.topic_data.iter().enumerate();
    let responses = topics
        .map(|(index, topic)| producing.topic(index, topic))
        .collect();
    let waits = producing.waits;
    drop(stopwatch);
    let response = ProduceResponse::default()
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
    let timeout = Duration::from_millis(request.timeout_ms.max(0).unsigned_abs().into());
    let deadline = clock::now() + timeout;
    Reply::Parked(Box::pin(answer_when_committed(
        Arc::clone(part),
        ctx.clone(),
        response,
        waits,
        deadline,
    )))
}

async fn answer_when_committed(
    part: Arc<RecordsPart>,
    ctx: RequestContext,
    mut response: ProduceResponse,
    waits: Vec<(EntryIndex, CommitWait)>,
    deadline: Instant,
) -> ResponseBody {
    let committed = |wait: CommitWait| async move {
        let committed = wait.committed().await;
        (wait, committed)
    };
    settle_each(waits, deadline, committed, |entry_index, outcome| {
        let error = match outcome {
            Some((_, Ok(()))) => return,
            Some((wait, Err(error))) => {
                part.refusals.on_partition_error(
                    &error,
                    wait.topic_partition(),
                    &"a producer, after the append",
                    clock::now_ms(),
                );
                error.error_code()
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

struct Producing<'a> {
    part: &'a RecordsPart,
    ctx: &'a RequestContext,
    checks: Checks,
    acks: Option<Acks>,
    now_ms: i64,
    waits: Vec<(EntryIndex, CommitWait)>,
}

impl Producing<'_> {
    fn topic(&mut self, index: usize, topic: &TopicProduceData) -> TopicProduceResponse {
        let entries = topic.partition_data.iter().enumerate();
        let partition_responses = entries
            .map(|(entry, data)| {
                let entry_index = EntryIndex {
                    topic: index,
                    partition: entry,
                };
                self.partition(topic, data, entry_index)
            })
            .collect();
        TopicProduceResponse::default()
            .with_name(topic.name.clone())
            .with_topic_id(topic.topic_id)
            .with_partition_responses(partition_responses)
    }

    fn partition(
        &mut self,
        topic: &TopicProduceData,
        data: &PartitionProduceData,
        entry_index: EntryIndex,
    ) -> PartitionProduceResponse {
        let response = PartitionProduceResponse::default().with_index(data.index);
        match self.append(topic, data, entry_index) {
            Ok(Appended { info, commit }) => {
                if let Some(wait) = commit {
                    self.waits.push((entry_index, wait));
                }
                response
                    .with_base_offset(info.base_offset)
                    .with_log_append_time_ms(info.log_append_time_ms)
                    .with_log_start_offset(self.log_start_offset(info.log_start_offset))
            }
            Err(refusal) => self.refused(response, refusal),
        }
    }

    /// The field exists from v5 on.
    fn log_start_offset(&self, offset: i64) -> i64 {
        if self.ctx.api_version >= 5 {
            offset
        } else {
            -1
        }
    }

    fn refused(
        &self,
        response: PartitionProduceResponse,
        mut refusal: Refusal,
    ) -> PartitionProduceResponse {
        if refusal.error == ResponseError::KafkaStorageError
            && self.ctx.api_version < STORAGE_ERROR_FROM
        {
            refusal.error = ResponseError::NotLeaderOrFollower;
        }
        self.ctx.count_error(refusal.error);
        let response = response
            .with_error_code(refusal.error.code())
            .with_base_offset(-1)
            .with_log_start_offset(self.log_start_offset(refusal.log_start_offset));
        if self.ctx.api_version < RECORD_ERRORS_FROM {
            return response;
        }
        let record_errors = refusal.record_errors.into_iter().map(|record| {
            BatchIndexAndErrorMessage::default()
                .with_batch_index(record.batch_index)
                .with_batch_index_error_message(Some(StrBytes::from_string(record.message)))
        });
        response
            .with_error_message(refusal.message.map(StrBytes::from_string))
            .with_record_errors(record_errors.collect())
    }

    fn append(
        &mut self,
        topic: &TopicProduceData,
        data: &PartitionProduceData,
        entry_index: EntryIndex,
    ) -> Result<Appended, Refusal> {
        let check = self
            .checks
            .remove(&entry_index)
            .transpose()?
            .unwrap_or_default();
        let acks = self.acks.ok_or(ResponseError::InvalidRequiredAcks)?;
        let (partition, records) = admit(self.part, self.ctx, topic, data)?;
        let origin = AppendOrigin::Client;
        partition
            .append_transactional(None, records, acks, origin, check, self.now_ms)
            .map_err(|error| Refusal::of_append(self.part, &partition, error))
    }
}
