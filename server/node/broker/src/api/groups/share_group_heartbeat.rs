//! ShareGroupHeartbeat (key 76): all that a member of a share group says and is told (KIP-932).

use std::sync::Arc;

use highwater_groups::GroupType;
use highwater_groups::state::{ConsumerHeartbeat, HeartbeatReply, Refusal};
use highwater_network::RequestContext;
use highwater_wire::{Reply, ResponseBody};
use kafka_protocol::messages::share_group_heartbeat_response::{Assignment, TopicPartitions};
use kafka_protocol::messages::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};

use super::access::admit_subscriber;
use super::sender::{Sender, note_heartbeat};
use crate::api::coordinator_answer::{error_message, owned, owned_option, reply, text};
use crate::node::GroupsPart;

/// The reply is parked until the records that it rests on are committed.
pub(super) fn handle(
    part: &GroupsPart,
    ctx: &RequestContext,
    request: ShareGroupHeartbeatRequest,
) -> Reply {
    let sender = Sender::new(&request.group_id, None).joining(request.member_epoch == 0);
    let topics = request.subscribed_topic_names.as_deref();
    let allowed = admit_subscriber(part, ctx, GroupType::Share, &request.group_id, topics);
    if let Err(refusal) = allowed {
        return respond(ctx, &sender, Err(refusal)).into();
    }
    let heartbeat = ConsumerHeartbeat {
        group_id: owned(&request.group_id),
        member_id: owned(&request.member_id),
        epoch: request.member_epoch,
        rack_id: owned_option(request.rack_id.as_ref()),
        topics: topics.map(|names| Arc::new(names.iter().map(|name| owned(name)).collect())),
        client_id: owned(ctx.client_id.as_deref().unwrap_or_default()),
        client_host: ctx.client_host().into(),
        ..ConsumerHeartbeat::default()
    };
    note_heartbeat(part, ctx, &heartbeat);
    reply(
        ctx,
        part.groups.share_heartbeat(&heartbeat),
        move |ctx, answer| respond(ctx, &sender, answer),
    )
}

fn respond(
    ctx: &RequestContext,
    sender: &Sender,
    answer: Result<HeartbeatReply, Refusal>,
) -> ResponseBody {
    let response = ShareGroupHeartbeatResponse::default();
    ctx.encode(&match answer {
        Ok(reply) => response
            .with_member_id(Some(text(&reply.member_id)))
            .with_member_epoch(reply.epoch)
            .with_heartbeat_interval_ms(reply.heartbeat_interval_ms)
            .with_assignment(reply.assignment.map(assignment)),
        Err(refusal) => response
            .with_error_code(sender.refuse(ctx, &refusal))
            .with_error_message(refusal.message.map(error_message)),
    })
}

fn assignment(topics: Vec<(uuid::Uuid, Vec<i32>)>) -> Assignment {
    let topics = topics.into_iter().map(|(topic_id, partitions)| {
        TopicPartitions::default()
            .with_topic_id(topic_id)
            .with_partitions(partitions)
    });
    Assignment::default().with_topic_partitions(topics.collect())
}
