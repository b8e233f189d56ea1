//! ConsumerGroupHeartbeat (key 68): all that a member of a consumer group says and is told (KIP-848).

use std::sync::Arc;

use highwater_controller::authorizer::{Purpose, Resource};
use highwater_groups::GroupType;
use highwater_groups::MemberId;
use highwater_groups::state::{ConsumerHeartbeat, HeartbeatReply, Refusal, VisibleTopics};
use highwater_host::random;
use highwater_network::RequestContext;
use highwater_storage::TopicId;
use highwater_wire::{Reply, ResponseBody};
use kafka_protocol::messages::consumer_group_heartbeat_response::{Assignment, TopicPartitions};
use kafka_protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};

use super::access::admit_subscriber;
use super::sender::{Sender, note_heartbeat};
use crate::api::coordinator_answer::{error_message, owned, owned_option, reply, text};
use crate::node::GroupsPart;

/// From this version on the client makes its member id (KIP-1082).
const CLIENT_MEMBER_ID: i16 = 1;

/// The reply is parked until the records that it rests on are committed.
pub(super) fn handle(
    part: &GroupsPart,
    ctx: &RequestContext,
    request: ConsumerGroupHeartbeatRequest,
) -> Reply {
    let sender = Sender::new(&request.group_id, request.instance_id.as_ref())
        .joining(request.member_epoch == 0);
    let topics = request.subscribed_topic_names.as_deref();
    let allowed = admit_subscriber(part, ctx, GroupType::Consumer, &request.group_id, topics);
    if let Err(refusal) = allowed {
        return respond(ctx, &sender, Err(refusal)).into();
    }
    let heartbeat = heartbeat(part, ctx, request);
    note_heartbeat(part, ctx, &heartbeat);
    let answer = part.groups.consumer_heartbeat(heartbeat);
    reply(ctx, answer, move |ctx, answer| {
        respond(ctx, &sender, answer)
    })
}

fn visible_topics(part: &GroupsPart, ctx: &RequestContext) -> VisibleTopics {
    if !part.authorizer.is_enabled() {
        return VisibleTopics::default();
    }
    let (authorizer, mut ctx) = (part.authorizer.clone(), ctx.clone());
    // It would keep the buffer of the request.
    ctx.client_id = None;
    VisibleTopics::only(move |topic| {
        authorizer.permits(&ctx, Purpose::Entry, Resource::Topic(topic))
    })
}

fn heartbeat(
    part: &GroupsPart,
    ctx: &RequestContext,
    request: ConsumerGroupHeartbeatRequest,
) -> ConsumerHeartbeat {
    let topics = request.subscribed_topic_names.as_ref();
    let owned_partitions = request.topic_partitions.as_ref().map(|topics| {
        let each = topics.iter().flat_map(|topic| {
            let indexes = topic.partitions.iter();
            indexes.map(|index| (topic.topic_id, *index))
        });
        each.collect()
    });
    ConsumerHeartbeat {
        group_id: owned(&request.group_id),
        member_id: member_id(ctx, &request),
        may_omit_member_id: ctx.api_version < CLIENT_MEMBER_ID,
        epoch: request.member_epoch,
        instance_id: owned_option(request.instance_id.as_ref()),
        rack_id: owned_option(request.rack_id.as_ref()),
        rebalance_timeout_ms: Some(request.rebalance_timeout_ms).filter(|ms| *ms != -1),
        topics: topics.map(|names| Arc::new(names.iter().map(|name| owned(name)).collect())),
        regex: owned_option(request.subscribed_topic_regex.as_ref()),
        regex_error: None,
        visible_topics: visible_topics(part, ctx),
        assignor: owned_option(request.server_assignor.as_ref()),
        owned: owned_partitions,
        owns_topics: request
            .topic_partitions
            .is_some_and(|topics| !topics.is_empty()),
        client_id: owned(ctx.client_id.as_deref().unwrap_or_default()),
        client_host: ctx.client_host().into(),
    }
}

/// In version 0 a member may join without an id, and gets one in Kafka's spelling of a UUID.
fn member_id(ctx: &RequestContext, request: &ConsumerGroupHeartbeatRequest) -> MemberId {
    let may_be_made = ctx.api_version < CLIENT_MEMBER_ID && request.member_epoch == 0;
    if may_be_made && request.member_id.is_empty() {
        return TopicId(random::uuid()).to_string().into();
    }
    owned(&request.member_id)
}

fn respond(
    ctx: &RequestContext,
    sender: &Sender,
    answer: Result<HeartbeatReply, Refusal>,
) -> ResponseBody {
    let response = ConsumerGroupHeartbeatResponse::default();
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
