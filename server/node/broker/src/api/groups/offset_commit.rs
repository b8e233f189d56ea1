//! OffsetCommit (key 8): a group, or a consumer by itself, says how far it has come.

use highwater_controller::authorizer::Resource;
use highwater_groups::shared_text;
use highwater_groups::state::{CommitRequest, OffsetToCommit};
use highwater_network::RequestContext;
use highwater_replication::cluster::TopicImage;
use highwater_wire::messages::offset_commit_request::OffsetCommitRequestPartition;
use highwater_wire::messages::offset_commit_response::{
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use highwater_wire::messages::{OffsetCommitRequest, OffsetCommitResponse};
use highwater_wire::{Reply, ResponseBody};

use super::commit_results::{Results, Topics, unknown_group_error};
use super::sender::{Sender, note_commit};
use crate::api::coordinator_answer::{owned, owned_option, reply};
use crate::node::GroupsPart;

/// From this version on an unknown group has an error of its own (KIP-848).
const UNKNOWN_GROUP: i16 = 9;
/// From this version on topics are named by id.
const TOPIC_IDS: i16 = 10;

/// Commits offsets. Partitions that do not exist are refused one by one; the rest are committed together.
pub(super) fn handle(
    part: &GroupsPart,
    ctx: &RequestContext,
    request: OffsetCommitRequest,
) -> Reply {
    let sender = Sender::new(&request.group_id, request.group_instance_id.as_ref());
    let mut results = Results::default();
    let mut offsets = Vec::new();
    let image = part.controller.image();
    let topics = Topics {
        image: &image,
        authorizer: &part.authorizer,
        ctx,
        allowed: part
            .authorizer
            .check(ctx, Resource::Group(&request.group_id)),
    };
    for topic in &request.topics {
        let topic_id = (ctx.api_version >= TOPIC_IDS).then_some(topic.topic_id);
        let found = topics.find(&topic.name, topic_id);
        for partition in &topic.partitions {
            let known = results.admit(&found, partition.partition_index);
            offsets.extend(known.map(|known| to_commit(known, partition)));
        }
    }
    if offsets.is_empty() {
        return respond(ctx, &sender, results).into();
    }
    let commit = CommitRequest {
        group_id: owned(&request.group_id),
        member_id: owned(&request.member_id),
        instance_id: owned_option(request.group_instance_id.as_ref()),
        generation: request.generation_id_or_member_epoch,
        retention_ms: Some(request.retention_time_ms).filter(|retention_ms| *retention_ms >= 0),
        unknown_group_error: unknown_group_error(ctx.api_version >= UNKNOWN_GROUP),
        offsets,
    };
    let answer = part.groups.commit_offsets(&commit);
    reply(ctx, answer, move |ctx, outcome| {
        note_commit(ctx, &commit, &outcome);
        results.add_outcome(&commit.offsets, outcome);
        respond(ctx, &sender, results)
    })
}

fn to_commit(topic: &TopicImage, partition: &OffsetCommitRequestPartition) -> OffsetToCommit {
    OffsetToCommit {
        topic: topic.name.clone(),
        topic_id: topic.id.0,
        partition: partition.partition_index,
        offset: partition.committed_offset,
        leader_epoch: partition.committed_leader_epoch,
        metadata: shared_text(partition.committed_metadata.as_deref().unwrap_or_default()),
    }
}

fn respond(ctx: &RequestContext, sender: &Sender, results: Results) -> ResponseBody {
    let topics = results.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.into_iter().map(|(partition, error)| {
            OffsetCommitResponsePartition::default()
                .with_partition_index(partition)
                .with_error_code(sender.code_of_topic(ctx, &topic.name, error))
        });
        let response = OffsetCommitResponseTopic::default().with_partitions(partitions.collect());
        if ctx.api_version >= TOPIC_IDS {
            response.with_topic_id(topic.topic_id)
        } else {
            response.with_name(topic.name)
        }
    });
    ctx.encode(&OffsetCommitResponse::default().with_topics(topics.collect()))
}
