//! A leader's responses in a replica's terms.

use std::collections::{BTreeMap, VecDeque};

use highwater_replication::runtime::leader_endpoint::{
    FetchResponse, FetchedPartition, FetchedRecords, LeaderEndpointError, ReplicaOffset,
    TopicIdPartition,
};
use highwater_replication::state::follower::LeaderError;
use highwater_replication::state::removals::LeaderRemovals;
use highwater_replication::state::truncation::EpochEnd;
use highwater_storage::tags::{COVERED_TAG, FLUSH_TAG, REMOVALS_TAG, decode_offset};
use highwater_storage::{LeaderEpoch, TopicId};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::{self, ListOffsetsResponse, OffsetForLeaderEpochResponse};

use super::questions::{Answer, Question};

/// No offset, or no epoch.
const NONE: i64 = -1;

/// A refusal by its code; `None` for no error.
fn refusal(error_code: i16) -> Option<LeaderError> {
    if error_code == 0 {
        return None;
    }
    Some(match ResponseError::try_from_code(error_code) {
        Some(ResponseError::OffsetOutOfRange) => LeaderError::OffsetOutOfRange,
        Some(ResponseError::FencedLeaderEpoch) => LeaderError::FencedLeaderEpoch,
        Some(ResponseError::UnknownLeaderEpoch) => LeaderError::UnknownLeaderEpoch,
        Some(ResponseError::NotLeaderOrFollower) => LeaderError::NotLeaderOrFollower,
        Some(ResponseError::UnknownTopicOrPartition) => LeaderError::UnknownTopicOrPartition,
        Some(ResponseError::UnknownTopicId) => LeaderError::UnknownTopicId,
        Some(ResponseError::InconsistentTopicId) => LeaderError::InconsistentTopicId,
        _ => LeaderError::Other(error_code),
    })
}

/// What is wrong with the request as a whole.
fn check(error_code: i16) -> Result<(), LeaderEndpointError> {
    match ResponseError::try_from_code(error_code) {
        None if error_code == 0 => Ok(()),
        Some(
            error @ (ResponseError::FetchSessionIdNotFound
            | ResponseError::InvalidFetchSessionEpoch
            | ResponseError::FetchSessionTopicIdError),
        ) => Err(LeaderEndpointError::Session(error.to_string())),
        _ => Err(LeaderEndpointError::Refused(error_code)),
    }
}

/// Whether the leader does not take this node for a broker. It says so of every partition that it could look up.
pub(super) fn is_unauthorized(response: &messages::FetchResponse) -> bool {
    let mut partitions = response.responses.iter().flat_map(|it| &it.partitions);
    response.error_code == ResponseError::ClusterAuthorizationFailed.code()
        || partitions.any(|it| it.error_code == ResponseError::TopicAuthorizationFailed.code())
}

/// What the leader says about the tombstones and markers that it has removed. Its records are of no use if that cannot
/// be read.
fn removals(partition: &PartitionData) -> Result<Option<LeaderRemovals>, LeaderEndpointError> {
    let corrupt = || LeaderEndpointError::Refused(ResponseError::CorruptMessage.code());
    let value = partition.unknown_tagged_fields.get(&REMOVALS_TAG);
    value
        .map(|it| LeaderRemovals::decode(it).ok_or_else(corrupt))
        .transpose()
}

pub(super) fn fetch(
    response: messages::FetchResponse,
) -> Result<FetchResponse, LeaderEndpointError> {
    check(response.error_code)?;
    let topics = response.responses.into_iter();
    let partitions = topics.flat_map(|topic| {
        let topic_id = TopicId(topic.topic_id);
        let partitions = topic.partitions.into_iter();
        partitions.map(move |partition| {
            let removals = removals(&partition)?;
            Ok(FetchedPartition {
                topic_id,
                partition: partition.partition_index,
                answer: fetched(partition, removals),
            })
        })
    });
    Ok(FetchResponse {
        session_id: response.session_id,
        partitions: partitions.collect::<Result<_, _>>()?,
    })
}

fn fetched(
    partition: PartitionData,
    removals: Option<LeaderRemovals>,
) -> Result<FetchedRecords, LeaderError> {
    if let Some(error) = refusal(partition.error_code) {
        return Err(error);
    }
    let diverging = partition.diverging_epoch;
    let diverges = diverging.end_offset != NONE;
    Ok(FetchedRecords {
        high_watermark: partition.high_watermark,
        log_start_offset: partition.log_start_offset,
        diverging_epoch: diverges.then_some(EpochEnd {
            epoch: LeaderEpoch(diverging.epoch),
            end_offset: diverging.end_offset,
        }),
        records: partition.records.unwrap_or_default(),
        removals,
        // If the offset cannot be read, everything is synced.
        flush_offset: (partition.unknown_tagged_fields.get(&FLUSH_TAG))
            .map(|value| decode_offset(value).unwrap_or(i64::MAX)),
        covers_acks_all: partition.unknown_tagged_fields.contains_key(&COVERED_TAG),
    })
}

/// A response that leaves out what was asked for.
fn left_out(partition: &TopicIdPartition) -> LeaderEndpointError {
    LeaderEndpointError::Disconnected(format!(
        "the leader's response has no entry for {}",
        partition.topic_partition
    ))
}

/// The answers to `questions`, from a response's entries with their topics and partitions. Several questions about one
/// partition are answered in their order.
fn answers<'a, Q, A>(
    questions: &'a [Question<Q>],
    entries: impl Iterator<Item = ((&'a str, i32), Result<A, LeaderError>)>,
) -> Vec<Answer<A>> {
    let mut by_partition: BTreeMap<_, VecDeque<_>> = BTreeMap::new();
    for (key, answer) in entries {
        by_partition.entry(key).or_default().push_back(answer);
    }
    let answers = questions.iter().map(|Question { partition, .. }| {
        let asked = &partition.topic_partition;
        let answers = by_partition.get_mut(&(&*asked.topic, asked.partition));
        let answer = answers.and_then(VecDeque::pop_front);
        answer.ok_or_else(|| left_out(partition))
    });
    answers.collect()
}

pub(super) fn list_offsets(
    response: &ListOffsetsResponse,
    questions: &[Question<ReplicaOffset>],
) -> Vec<Answer<i64>> {
    let entries = response.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|entry| {
            let answer = refusal(entry.error_code).map_or(Ok(entry.offset), Err);
            ((topic.name.as_str(), entry.partition_index), answer)
        })
    });
    answers(questions, entries)
}

pub(super) fn epoch_ends(
    response: &OffsetForLeaderEpochResponse,
    questions: &[Question<LeaderEpoch>],
) -> Vec<Answer<Option<EpochEnd>>> {
    let entries = response.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|entry| {
            let is_known = entry.end_offset != NONE && i64::from(entry.leader_epoch) != NONE;
            let end = is_known.then_some(EpochEnd {
                epoch: LeaderEpoch(entry.leader_epoch),
                end_offset: entry.end_offset,
            });
            let answer = refusal(entry.error_code).map_or(Ok(end), Err);
            ((topic.topic.as_str(), entry.partition), answer)
        })
    });
    answers(questions, entries)
}
