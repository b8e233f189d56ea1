//! Builds the response to a fetch from its evaluation.

use bytes::Bytes;
use highwater_diagnosis::About;
use highwater_host::random;
use highwater_network::RequestContext;
use highwater_replication::runtime::read::{PartitionRead, ReadIsolation};
use highwater_storage::tags::{COVERED_TAG, FLUSH_TAG, REMOVALS_TAG, encode_offset};
use highwater_wire::ResponseBody;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::fetch_response::{
    AbortedTransaction, EpochEndOffset, FetchableTopicResponse, LeaderIdAndEpoch, NodeEndpoint,
    PartitionData,
};
use kafka_protocol::messages::{FetchResponse, ProducerId, TopicName};
use kafka_protocol::protocol::StrBytes;

use super::evaluate::{Entry, Evaluation};
use super::splice::{FLEXIBLE_FROM, Inserted, LOG_START_OFFSET_FROM, encode_spliced};
use crate::api::current_leader::{CurrentLeaders, means_another_leader};
use crate::api::partitions::about_id;
use crate::fetch_session::TopicRef;
use crate::fetch_session::context::SessionAnswer;
use crate::part::RecordsPart;

/// The first version with sessions.
const SESSIONS_FROM: i16 = 7;

/// The first version that names the current leader, with its address, beside an error (KIP-951).
const CURRENT_LEADER_FROM: i16 = 16;
/// The first version whose clients know KAFKA_STORAGE_ERROR; earlier ones look for the leader again.
const STORAGE_ERROR_FROM: i16 = 6;

/// Encodes the response with those entries of `evaluation` that the session's `answer` says to send, and with its
/// partitions that are at their ends.
pub(super) fn encode(
    part: &RecordsPart,
    ctx: &RequestContext,
    isolation: ReadIsolation,
    evaluation: Evaluation,
    answer: &SessionAnswer,
    throttle_ms: i32,
) -> ResponseBody {
    debug_assert_eq!(
        evaluation.entries.len(),
        answer.send.len(),
        "the session decides on every entry"
    );
    let mut response = FetchResponse::default().with_throttle_time_ms(throttle_ms);
    if ctx.api_version >= SESSIONS_FROM {
        response.session_id = answer.session_id;
    }
    let (mut stretches, mut inserted) = (evaluation.at_end.stretches().peekable(), Vec::new());
    let mut entries = evaluation.entries.into_iter().zip(&answer.send);
    for position in 0.. {
        while let Some(stretch) = stretches.next_if(|next| next.entries_before == position) {
            let before = (topic_of(&mut response.responses, stretch.topic).partitions).len();
            inserted.push(Inserted {
                topic: response.responses.len() - 1,
                before,
                partitions: stretch.partitions,
                lists_aborted: isolation == ReadIsolation::LastStable,
            });
        }
        match entries.next() {
            Some((entry, true)) => {
                let topic = topic_of(&mut response.responses, &entry.key.topic);
                topic.partitions.push(partition_data(part, ctx, entry));
            }
            Some((_, false)) => {}
            None => break,
        }
    }
    if ctx.api_version >= CURRENT_LEADER_FROM {
        name_leaders(part, ctx, &mut response);
    }
    let mut writer = ctx.response_writer::<FetchResponse>();
    if let Err(error) = encode_spliced(response, &inserted, ctx.api_version, &mut writer) {
        tracing::error!(%error, api_version = ctx.api_version, "fetch response cannot be encoded");
        return ResponseBody::unencodable();
    }
    writer.finish()
}

/// Adds the current leader to each partition whose error points to another leader, and those leaders' addresses to
/// `response` (KIP-951).
fn name_leaders(part: &RecordsPart, ctx: &RequestContext, response: &mut FetchResponse) {
    let mut leaders = CurrentLeaders::new(part, ctx);
    for topic in &mut response.responses {
        let failed = topic
            .partitions
            .iter_mut()
            .filter(|entry| means_another_leader(entry.error_code));
        for entry in failed {
            if let Some(leader) = leaders.of(&topic.topic, topic.topic_id, entry.partition_index) {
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

/// The entry of `responses` to add a partition of `topic` to: the last one if it is for that topic, or else a new one.
fn topic_of<'a>(
    responses: &'a mut Vec<FetchableTopicResponse>,
    topic: &TopicRef,
) -> &'a mut FetchableTopicResponse {
    let same = responses.last().is_some_and(|last| match topic {
        TopicRef::Name(name) => **last.topic == **name,
        TopicRef::Id(id) => last.topic_id == *id,
    });
    if !same {
        responses.push(match topic {
            TopicRef::Name(name) => FetchableTopicResponse::default()
                .with_topic(TopicName(StrBytes::from_string(name.to_string()))),
            TopicRef::Id(id) => FetchableTopicResponse::default().with_topic_id(*id),
        });
    }
    let last = responses.len() - 1;
    &mut responses[last]
}

/// Converts `entry` to its part of the response: records and offsets, or an error that the request's version knows.
fn partition_data(part: &RecordsPart, ctx: &RequestContext, entry: Entry) -> PartitionData {
    let data = PartitionData::default().with_partition_index(entry.key.partition);
    match entry.outcome {
        Ok(read) => {
            let removals = (read.removals).map(|it| (REMOVALS_TAG, it.encode().into()));
            let flush = (read.flush_offset).map(|it| (FLUSH_TAG, encode_offset(it)));
            let covered = (read.covers_acks_all).then(|| (COVERED_TAG, Default::default()));
            let mut data = filled(ctx, data, read);
            if ctx.api_version >= FLEXIBLE_FROM {
                (data.unknown_tagged_fields)
                    .extend(removals.into_iter().chain(flush).chain(covered));
            }
            data
        }
        Err(failure) => {
            let error = match failure.error {
                ResponseError::KafkaStorageError if ctx.api_version < STORAGE_ERROR_FROM => {
                    ResponseError::NotLeaderOrFollower
                }
                error => error,
            };
            let about = match &entry.key.topic {
                TopicRef::Name(name) => About::topic(name),
                TopicRef::Id(id) => about_id(part, *id),
            };
            ctx.refuse(error, about, "");
            // As in Apache Kafka, the aborted transactions are an empty list for these errors, and null for the others.
            let unknown = matches!(
                error,
                ResponseError::UnknownTopicOrPartition
                    | ResponseError::UnknownTopicId
                    | ResponseError::InconsistentTopicId
                    | ResponseError::TopicAuthorizationFailed
            );
            data.with_error_code(error.code())
                .with_aborted_transactions(unknown.then(Vec::new))
                .with_high_watermark(-1)
                .with_last_stable_offset(-1)
                .with_records(Some(Bytes::new()))
        }
    }
}

/// `data` with the records, offsets and aborted transactions of a successful `read`.
fn filled(ctx: &RequestContext, data: PartitionData, read: PartitionRead) -> PartitionData {
    let aborted = read.aborted_transactions.map(|aborted| {
        let entry = |aborted: highwater_storage::AbortedTxn| {
            AbortedTransaction::default()
                .with_producer_id(ProducerId(aborted.producer_id))
                .with_first_offset(aborted.first_offset)
        };
        aborted.into_iter().map(entry).collect()
    });
    let mut data = data
        .with_high_watermark(read.high_watermark)
        .with_last_stable_offset(read.last_stable_offset)
        .with_aborted_transactions(aborted)
        .with_records(Some(
            read.records.map_or_else(Bytes::new, |read| read.records),
        ));
    if ctx.api_version >= LOG_START_OFFSET_FROM {
        data.log_start_offset = read.log_start_offset;
    }
    if let Some(replica) = read.preferred_read_replica {
        data.preferred_read_replica = replica.0.into();
    }
    if let Some((epoch, end_offset)) = read.diverging_epoch {
        data.diverging_epoch = EpochEndOffset::default()
            .with_epoch(epoch.0)
            .with_end_offset(end_offset);
    }
    data
}

/// A random candidate for a session id. The cache asks again if it is zero or taken.
pub(super) fn random_session_id() -> i32 {
    let [a, b, c, d, ..] = *random::uuid().as_bytes();
    i32::from_be_bytes([a & 0x7f, b, c, d])
}
