//! Heartbeat (key 12): a member reports that it is alive, and learns of rebalances.

use highwater_authorizer::Resource;
use highwater_network::RequestContext;
use highwater_wire::Reply;
use kafka_protocol::messages::{HeartbeatRequest, HeartbeatResponse};

use crate::api::coordinator_answer::code;
use crate::node::GroupsPart;

/// Restarts the member's session timeout.
pub(super) fn handle(part: &GroupsPart, ctx: &RequestContext, request: HeartbeatRequest) -> Reply {
    let instance_id = request.group_instance_id.as_deref();
    let generation = request.generation_id;
    let allowed = part
        .authorizer
        .check(ctx, Resource::Group(&request.group_id));
    let beat = allowed.and_then(|()| {
        part.groups.heartbeat(
            &request.group_id,
            &request.member_id,
            instance_id,
            generation,
        )
    });
    let response = HeartbeatResponse::default().with_error_code(code(ctx, beat.err()));
    ctx.encode(&response).into()
}
