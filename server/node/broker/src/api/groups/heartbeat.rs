//! Heartbeat (key 12): a member reports that it is alive, and learns of rebalances.

use highwater_controller::authorizer::Resource;
use highwater_network::RequestContext;
use highwater_wire::Reply;
use kafka_protocol::messages::{HeartbeatRequest, HeartbeatResponse};

use super::sender::{Sender, note_member};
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
    note_member(ctx, &request.group_id);
    let code = beat.err().map_or(0, |error| {
        Sender::new(&request.group_id, request.group_instance_id.as_ref()).code(ctx, Some(error))
    });
    let response = HeartbeatResponse::default().with_error_code(code);
    ctx.encode(&response).into()
}
