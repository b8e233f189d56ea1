//! OffsetDelete (key 47): a group forgets how far it had come in topics that it no longer consumes.

use std::sync::Arc;

use highwater_controller::authorizer::Resource;
use highwater_groups::state::CommitOutcome;
use highwater_network::RequestContext;
use highwater_wire::{Reply, ResponseBody};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::offset_delete_response::{
    OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use kafka_protocol::messages::{OffsetDeleteRequest, OffsetDeleteResponse};
use uuid::Uuid;

use super::commit_results::Results;
use super::sender::{Sender, log_offsets};
use crate::api::coordinator_answer::{owned, reply};
use crate::node::GroupsPart;

/// Deletes committed offsets. Partitions that do not exist are refused one by one.
pub(super) fn handle(
    part: &GroupsPart,
    ctx: &RequestContext,
    request: OffsetDeleteRequest,
) -> Reply {
    let sender = Sender::new(&request.group_id, None);
    let mut results = Results::default();
    if let Err(error) = part
        .authorizer
        .check(ctx, Resource::Group(&request.group_id))
    {
        return respond(ctx, &sender, results, &[], Err(error)).into();
    }
    let mut partitions = Vec::new();
    let image = part.controller.image();
    for topic in &request.topics {
        let allowed = part.authorizer.check(ctx, Resource::Topic(&topic.name));
        let known = image.topic(&topic.name);
        for asked in &topic.partitions {
            let partition = asked.partition_index;
            if let Err(error) = allowed {
                results.push(&topic.name, Uuid::nil(), partition, Some(error));
            } else if known.is_some_and(|known| known.partition(partition).is_some()) {
                partitions.push((owned(&topic.name), partition));
            } else {
                let error = Some(ResponseError::UnknownTopicOrPartition);
                results.push(&topic.name, Uuid::nil(), partition, error);
            }
        }
    }
    let answer = part.groups.delete_offsets(&request.group_id, &partitions);
    let group_id = owned(&request.group_id);
    reply(ctx, answer, move |ctx, outcome| {
        let deleted = partitions
            .iter()
            .zip(outcome.iter().flatten())
            .filter(|(_, result)| result.is_ok());
        let deleted = deleted.map(|((topic, partition), _)| format!("{topic}-{partition}"));
        log_offsets(ctx, "deleted", &group_id, deleted);
        respond(ctx, &sender, results, &partitions, outcome)
    })
}

fn respond(
    ctx: &RequestContext,
    sender: &Sender,
    mut results: Results,
    partitions: &[(Arc<str>, i32)],
    outcome: CommitOutcome,
) -> ResponseBody {
    let outcome = match outcome {
        Ok(outcome) => outcome,
        Err(error) => {
            let response =
                OffsetDeleteResponse::default().with_error_code(sender.code(ctx, Some(error)));
            return ctx.encode(&response);
        }
    };
    for ((topic, partition), result) in partitions.iter().zip(outcome) {
        results.push(topic, Uuid::nil(), *partition, result.err());
    }
    let topics = results.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.into_iter().map(|(partition, error)| {
            OffsetDeleteResponsePartition::default()
                .with_partition_index(partition)
                .with_error_code(sender.code_of_topic(ctx, &topic.name, error))
        });
        OffsetDeleteResponseTopic::default()
            .with_partitions(partitions.collect())
            .with_name(topic.name)
    });
    ctx.encode(&OffsetDeleteResponse::default().with_topics(topics.collect()))
}
