//! LeaveGroup (key 13): members go, one by itself or several at an administrator's request.

use highwater_controller::authorizer::Resource;
use highwater_groups::state::{CommitOutcome, LeavingMember};
use highwater_network::RequestContext;
use highwater_wire::{Reply, ResponseBody};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::leave_group_response::MemberResponse;
use kafka_protocol::messages::{LeaveGroupRequest, LeaveGroupResponse};

use super::sender::Sender;
use crate::api::coordinator_answer::{owned, owned_option, reply};
use crate::node::GroupsPart;

/// From this version on a request names any number of members (KIP-345).
const BATCH: i16 = 3;

/// Removes members from a group.
pub(super) fn handle(part: &GroupsPart, ctx: &RequestContext, request: LeaveGroupRequest) -> Reply {
    let sender = Sender::new(&request.group_id, None);
    if let Err(error) = part
        .authorizer
        .check(ctx, Resource::Group(&request.group_id))
    {
        return respond(ctx, &sender, Vec::new(), Err(error)).into();
    }
    let members = if ctx.api_version >= BATCH {
        request.members
    } else {
        vec![MemberIdentity::default().with_member_id(request.member_id)]
    };
    let leaving: Vec<_> = members.iter().map(leaving_member).collect();
    let left = part.groups.leave(&request.group_id, &leaving);
    reply(ctx, left, move |ctx, left| {
        respond(ctx, &sender, members, left)
    })
}

fn respond(
    ctx: &RequestContext,
    sender: &Sender,
    members: Vec<MemberIdentity>,
    left: CommitOutcome,
) -> ResponseBody {
    let response = match left {
        Err(error) => LeaveGroupResponse::default().with_error_code(sender.code(ctx, Some(error))),
        Ok(results) if ctx.api_version >= BATCH => {
            let members = members.into_iter().zip(results);
            let members =
                members.map(|(member, result)| member_response(ctx, sender, member, result));
            LeaveGroupResponse::default().with_members(members.collect())
        }
        Ok(results) => {
            let error = results.into_iter().find_map(Result::err);
            LeaveGroupResponse::default().with_error_code(sender.code(ctx, error))
        }
    };
    ctx.encode(&response)
}

fn leaving_member(member: &MemberIdentity) -> LeavingMember {
    LeavingMember {
        member_id: owned(&member.member_id),
        instance_id: owned_option(member.group_instance_id.as_ref()),
        reason: owned(member.reason.as_deref().unwrap_or("not provided")),
    }
}

fn member_response(
    ctx: &RequestContext,
    sender: &Sender,
    member: MemberIdentity,
    result: Result<(), ResponseError>,
) -> MemberResponse {
    MemberResponse::default()
        .with_member_id(member.member_id)
        .with_group_instance_id(member.group_instance_id)
        .with_error_code(sender.code(ctx, result.err()))
}
