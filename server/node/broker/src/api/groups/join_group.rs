//! JoinGroup (key 11): a member joins its group and waits until everybody has.

use std::collections::HashSet;

use bytes::Bytes;
use highwater_controller::authorizer::Resource;
use highwater_diagnosis::text::clip;
use highwater_groups::GroupCoordinator;
use highwater_groups::runtime::Answer;
use highwater_groups::state::{JoinReply, JoinRequest, MemberProtocol, Refusal};
use highwater_network::RequestContext;
use highwater_wire::{Reply, ResponseBody};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::join_group_response::JoinGroupResponseMember;
use kafka_protocol::messages::{JoinGroupRequest, JoinGroupResponse};
use kafka_protocol::protocol::StrBytes;

use super::sender::{Sender, note_new_member};
use crate::api::coordinator_answer::{owned, owned_option, reply, text, text_option};
use crate::node::GroupsPart;

/// From this version on a new dynamic member is first sent its id (KIP-394).
const REQUIRES_KNOWN_MEMBER_ID: i16 = 4;
/// From this version on the protocol's name may be null.
const NULLABLE_PROTOCOL: i16 = 7;
/// From this version on a leader can be asked to skip the assignment (KIP-814).
const SKIPS_ASSIGNMENT: i16 = 9;

const MAX_NAMED_ASSIGNORS: usize = 8;

/// Joins a group. The reply is parked until the join phase of the rebalance ends.
pub(super) fn handle(part: &GroupsPart, ctx: &RequestContext, request: JoinGroupRequest) -> Reply {
    let sender = Sender::new(&request.group_id, request.group_instance_id.as_ref()).joining(true);
    if let Err(error) = part
        .authorizer
        .check(ctx, Resource::Group(&request.group_id))
    {
        return respond(ctx, &sender, JoinReply::error(error, ""), None).into();
    }
    // What the request has brought counts as part of the group.
    ctx.session.parks(0);
    let join = join_request(ctx, &request);
    if join.member_id.is_empty() {
        note_new_member(part, ctx, &join.group_id, &join.new_member_id);
    }
    let answer = part.groups.join(join);
    let reason = match &answer {
        Answer::Ready(joined) => joined.error.and_then(|error| reason(part, &request, error)),
        Answer::Parked(_) => None,
    };
    reply(ctx, answer, move |ctx, joined| {
        respond(ctx, &sender, joined, reason)
    })
}

/// Why a join is refused. The response has no field for it.
fn reason(part: &GroupsPart, request: &JoinGroupRequest, error: ResponseError) -> Option<String> {
    let config = part.groups.config();
    match error {
        ResponseError::InvalidSessionTimeout => Some(format!(
            "its session.timeout.ms is {}, and the broker allows {} to {}",
            request.session_timeout_ms,
            config.min_session_timeout_ms,
            config.max_session_timeout_ms
        )),
        ResponseError::InconsistentGroupProtocol => {
            let offered = request.protocols.iter().take(MAX_NAMED_ASSIGNORS);
            Some(format!(
                "it offers the assignors [{}] of type {}, but {}",
                Vec::from_iter(offered.map(|it| clip(&it.name))).join(", "),
                clip(&request.protocol_type),
                part.groups.accepted_protocols(&request.group_id)?
            ))
        }
        _ => None,
    }
}

fn join_request(ctx: &RequestContext, request: &JoinGroupRequest) -> JoinRequest {
    let client_id = ctx.client_id.as_deref().unwrap_or_default();
    let instance_id = owned_option(request.group_instance_id.as_ref());
    let mut names = HashSet::new();
    let protocols = request
        .protocols
        .iter()
        .filter(|protocol| names.insert(&protocol.name));
    let reason = request
        .reason
        .as_deref()
        .filter(|reason| !reason.is_empty());
    JoinRequest {
        group_id: owned(&request.group_id),
        member_id: owned(&request.member_id),
        new_member_id: GroupCoordinator::new_member_id(instance_id.as_deref().unwrap_or(client_id)),
        instance_id,
        protocol_type: owned(&request.protocol_type),
        protocols: protocols
            .map(|protocol| MemberProtocol {
                name: owned(&protocol.name),
                metadata: Bytes::copy_from_slice(&protocol.metadata),
            })
            .collect(),
        session_timeout_ms: request.session_timeout_ms,
        rebalance_timeout_ms: match request.rebalance_timeout_ms {
            // Version 0 has none.
            timeout_ms if timeout_ms < 0 => request.session_timeout_ms,
            timeout_ms => timeout_ms,
        },
        client_id: owned(client_id),
        client_host: ctx.client_host().into(),
        requires_known_member_id: ctx.api_version >= REQUIRES_KNOWN_MEMBER_ID,
        supports_skipping_assignment: ctx.api_version >= SKIPS_ASSIGNMENT,
        reason: owned(reason.unwrap_or("not provided")),
    }
}

fn respond(
    ctx: &RequestContext,
    sender: &Sender,
    reply: JoinReply,
    message: Option<String>,
) -> ResponseBody {
    let refusal = reply.error.map(|error| Refusal { error, message });
    let members = reply.members.into_iter().map(|member| {
        JoinGroupResponseMember::default()
            .with_member_id(text(&member.member_id))
            .with_group_instance_id(text_option(member.instance_id.as_ref()))
            .with_metadata(member.metadata)
    });
    let mut protocol_name = text_option(reply.protocol_name.as_ref());
    if ctx.api_version < NULLABLE_PROTOCOL {
        protocol_name.get_or_insert(StrBytes::default());
    }
    let response = JoinGroupResponse::default()
        .with_error_code(refusal.map_or(0, |refusal| sender.refuse(ctx, &refusal)))
        .with_generation_id(reply.generation)
        .with_protocol_type(text_option(reply.protocol_type.as_ref()))
        .with_protocol_name(protocol_name)
        .with_leader(text(&reply.leader))
        .with_skip_assignment(reply.skip_assignment)
        .with_member_id(text(&reply.member_id))
        .with_members(members.collect());
    ctx.encode(&response)
}
