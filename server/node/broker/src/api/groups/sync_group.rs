//! SyncGroup (key 14): the leader brings the assignment, every member fetches its part.

use bytes::Bytes;
use highwater_controller::authorizer::Resource;
use highwater_groups::state::{SyncReply, SyncRequest};
use highwater_network::RequestContext;
use highwater_wire::{Reply, ResponseBody};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{SyncGroupRequest, SyncGroupResponse};

use super::sender::{Sender, note_member};
use crate::api::coordinator_answer::{owned, owned_option, reply, text_option};
use crate::node::GroupsPart;

/// From this version on a member must name the protocol that it was sent (KIP-559).
const NAMES_PROTOCOL: i16 = 5;

/// Sends a member its assignment. The reply is parked until the leader has brought it.
pub(super) fn handle(part: &GroupsPart, ctx: &RequestContext, request: SyncGroupRequest) -> Reply {
    let sender = Sender::new(&request.group_id, request.group_instance_id.as_ref());
    let names_protocol = request.protocol_type.is_some() && request.protocol_name.is_some();
    if ctx.api_version >= NAMES_PROTOCOL && !names_protocol {
        let error = ResponseError::InconsistentGroupProtocol;
        return respond(ctx, &sender, SyncReply::error(error)).into();
    }
    if let Err(error) = part
        .authorizer
        .check(ctx, Resource::Group(&request.group_id))
    {
        return respond(ctx, &sender, SyncReply::error(error)).into();
    }
    let assignments = request.assignments.iter().map(|assigned| {
        let assignment = Bytes::copy_from_slice(&assigned.assignment);
        (owned(&assigned.member_id), assignment)
    });
    let request = SyncRequest {
        group_id: owned(&request.group_id),
        generation: request.generation_id,
        member_id: owned(&request.member_id),
        instance_id: owned_option(request.group_instance_id.as_ref()),
        protocol_type: owned_option(request.protocol_type.as_ref()),
        protocol_name: owned_option(request.protocol_name.as_ref()),
        assignments: assignments.collect(),
    };
    note_member(ctx, &request.group_id);
    // What the request has brought counts as part of the group.
    ctx.session.parks(0);
    let answer = part.groups.sync(request);
    reply(ctx, answer, move |ctx, answer| {
        respond(ctx, &sender, answer)
    })
}

fn respond(ctx: &RequestContext, sender: &Sender, reply: SyncReply) -> ResponseBody {
    let response = SyncGroupResponse::default()
        .with_error_code(sender.code(ctx, reply.error))
        .with_protocol_type(text_option(reply.protocol_type.as_ref()))
        .with_protocol_name(text_option(reply.protocol_name.as_ref()))
        .with_assignment(reply.assignment);
    ctx.encode(&response)
}
