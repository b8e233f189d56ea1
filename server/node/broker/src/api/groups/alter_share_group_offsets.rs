//! AlterShareGroupOffsets (key 91): partitions of a share group without members begin anew, at given offsets.

use std::collections::BTreeMap;

use highwater_controller::authorizer::Resource;
use highwater_coordinator::share::UNKNOWN_OFFSET;
use highwater_groups::GroupType;
use highwater_groups::TopicIdPartition;
use highwater_groups::state::Refusal;
use highwater_network::RequestContext;
use highwater_wire::{Reply, ResponseBody};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::alter_share_group_offsets_response::{
    AlterShareGroupOffsetsResponsePartition, AlterShareGroupOffsetsResponseTopic,
};
use kafka_protocol::messages::{AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse};
use uuid::Uuid;

use super::access::admit;
use super::sender::log_offsets;
use super::share_results::{code_and_message, refusal};
use crate::api::coordinator_answer::{owned, reply};
use crate::node::GroupsPart;

/// Partitions that do not exist are refused one by one. Of a partition that is named twice, the last offset counts.
pub(super) fn handle(
    part: &GroupsPart,
    ctx: &RequestContext,
    request: AlterShareGroupOffsetsRequest,
) -> Reply {
    let group_id = owned(&request.group_id);
    if let Err(error) = admit(part, ctx, GroupType::Share, &request.group_id) {
        return refuse(ctx, &group_id, error.into()).into();
    }
    let image = part.controller.image();
    let mut start_offsets = BTreeMap::<TopicIdPartition, _>::new();
    let topics = request.topics.into_iter().map(|topic| {
        let allowed = (part.authorizer).check(ctx, Resource::Topic(&topic.topic_name));
        let known = image.topic(&topic.topic_name).filter(|_| allowed.is_ok());
        let topic_id = known.map_or(Uuid::nil(), |known| known.id.0);
        let partitions = topic.partitions.iter().map(|asked| {
            let index = asked.partition_index;
            let refused = if let Err(error) = allowed {
                Some(error.into())
            } else if known.and_then(|known| known.partition(index)).is_none() {
                Some(ResponseError::UnknownTopicOrPartition.into())
            } else if asked.start_offset < UNKNOWN_OFFSET {
                Some(Refusal {
                    error: ResponseError::InvalidRequest,
                    message: Some("The start offset is below -1.".to_owned()),
                })
            } else {
                start_offsets.insert((topic_id, index), asked.start_offset);
                None
            };
            partition(ctx, &group_id, &topic.topic_name, index, refused)
        });
        AlterShareGroupOffsetsResponseTopic::default()
            .with_partitions(partitions.collect())
            .with_topic_name(topic.topic_name)
            .with_topic_id(topic_id)
    });
    let mut topics = Vec::from_iter(topics);
    let answer = (part.groups).alter_share_offsets(&group_id, start_offsets.clone());
    reply(ctx, answer, move |ctx, results| {
        let results = match results {
            Ok(results) => results,
            Err(refusal) => return refuse(ctx, &group_id, refusal),
        };
        for topic in &mut topics {
            for each in (topic.partitions.iter_mut()).filter(|each| each.error_code == 0) {
                let index = each.partition_index;
                if let Some(Err(failure)) = results.get(&(topic.topic_id, index)) {
                    *each = partition(
                        ctx,
                        &group_id,
                        &topic.topic_name,
                        index,
                        Some(refusal(failure.clone())),
                    );
                }
            }
        }
        let set = topics.iter().flat_map(|topic| {
            let done = topic.partitions.iter().filter(|it| it.error_code == 0);
            done.filter_map(|it| {
                let offset = start_offsets.get(&(topic.topic_id, it.partition_index))?;
                Some(format!(
                    "{}-{}={offset}",
                    *topic.topic_name, it.partition_index
                ))
            })
        });
        log_offsets(ctx, "set", &group_id, set);
        ctx.encode(&AlterShareGroupOffsetsResponse::default().with_responses(topics))
    })
}

fn partition(
    ctx: &RequestContext,
    group_id: &str,
    topic: &str,
    index: i32,
    refusal: Option<Refusal>,
) -> AlterShareGroupOffsetsResponsePartition {
    let (code, message) = code_and_message(ctx, group_id, Some(topic), refusal);
    AlterShareGroupOffsetsResponsePartition::default()
        .with_partition_index(index)
        .with_error_code(code)
        .with_error_message(message)
}

fn refuse(ctx: &RequestContext, group_id: &str, refusal: Refusal) -> ResponseBody {
    let (code, message) = code_and_message(ctx, group_id, None, Some(refusal));
    let response = AlterShareGroupOffsetsResponse::default().with_error_code(code);
    ctx.encode(&response.with_error_message(message))
}
