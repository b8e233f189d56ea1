//! OffsetForLeaderEpoch: where a leader epoch ends, for consumers that look for truncation
//! (KIP-320) and for followers. A broker that reports a share group's lag asks for all epochs of a log, in a tagged
//! field.

use std::collections::HashSet;

use highwater_controller::authorizer::Resource;
use highwater_coordinator::share::LogEpochs;
use highwater_diagnosis::About;
use highwater_error_code::ErrorCode;
use highwater_host::clock;
use highwater_network::RequestContext;
use highwater_peer::share::epochs_of_leader;
use highwater_storage::LeaderEpoch;
use highwater_storage::tags::LOG_EPOCHS_TAG;
use highwater_wire::Reply;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::offset_for_leader_epoch_request::OffsetForLeaderPartition;
use kafka_protocol::messages::offset_for_leader_epoch_response::{
    EpochEndOffset, OffsetForLeaderTopicResult,
};
use kafka_protocol::messages::{OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse};

use super::partitions::{self, leader_epoch};
use crate::part::RecordsPart;

/// The epoch and offset in the answer for an epoch that the log does not have.
const UNDEFINED: i32 = -1;

pub fn handle(
    part: &RecordsPart,
    ctx: &RequestContext,
    request: OffsetForLeaderEpochRequest,
) -> Reply {
    // A consumer checks its position with a new leader before it adds the partition to its fetches.
    let partitions = request.topics.iter().flat_map(|topic| &topic.partitions);
    (ctx.session.early_answers()).on_positions_sought(partitions.map(|asked| asked.partition));
    let wants_epochs = request.unknown_tagged_fields.contains_key(&LOG_EPOCHS_TAG);
    let mut listed = HashSet::new();
    let topics = request.topics.into_iter().map(|topic| {
        let allowed = part.authorizer.check(ctx, Resource::Topic(&topic.topic));
        let partitions = topic.partitions.iter().map(|asked| {
            let answer = EpochEndOffset::default()
                .with_partition(asked.partition)
                .with_leader_epoch(UNDEFINED)
                .with_end_offset(UNDEFINED.into());
            let found = allowed.and_then(|()| {
                let mut found = answer.clone();
                if let Some((epoch, end_offset)) = look_up(part, &topic.topic, asked)? {
                    (found.leader_epoch, found.end_offset) = (epoch.0, end_offset);
                }
                // Once for each partition, so that a request cannot multiply the epochs.
                if wants_epochs && listed.insert((topic.topic.clone(), asked.partition)) {
                    let field = all_epochs(part, &topic.topic, asked.partition)?.encode();
                    found = found.with_unknown_tagged_field(LOG_EPOCHS_TAG, field.into());
                }
                Ok(found)
            });
            found.unwrap_or_else(|error| {
                ctx.refuse(error, About::topic(&topic.topic), "");
                answer.with_error_code(error.code())
            })
        });
        OffsetForLeaderTopicResult::default()
            .with_partitions(partitions.collect())
            .with_topic(topic.topic)
    });
    let response = OffsetForLeaderEpochResponse::default().with_topics(topics.collect());
    Reply::Ready(ctx.encode(&response))
}

/// The epochs of the log of a partition that this broker leads.
fn all_epochs(part: &RecordsPart, topic: &str, index: i32) -> Result<LogEpochs, ResponseError> {
    let partition = partitions::by_name(part, topic, index)?;
    epochs_of_leader(&partition, partition.leader_epoch()).ok_or(ResponseError::NotLeaderOrFollower)
}

/// The largest epoch up to the asked one that the partition's log has, and the offset at which it ends; `None` if there
/// is none.
fn look_up(
    part: &RecordsPart,
    topic: &str,
    asked: &OffsetForLeaderPartition,
) -> Result<Option<(LeaderEpoch, i64)>, ResponseError> {
    let partition = partitions::by_name(part, topic, asked.partition)?;
    let current = leader_epoch(asked.current_leader_epoch);
    let found = partition.end_offset_for_epoch(LeaderEpoch(asked.leader_epoch), current);
    found.map_err(|error| {
        let topic_partition = partition.topic_partition();
        let now_ms = clock::now_ms();
        let who = "who asks for the end of an epoch";
        part.refusals
            .on_partition_error(&error, topic_partition, &who, now_ms);
        error.error_code()
    })
}
