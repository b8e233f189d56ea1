//! ShareAcknowledge: a member accepts, releases, rejects or renews records without fetching, or closes its session.

use std::sync::Arc;

use highwater_coordinator::share::{FINAL_EPOCH, Failure, TopicIdPartition};
use highwater_network::RequestContext;
use highwater_wire::Reply;
use highwater_wire::messages::share_acknowledge_response::{
    NodeEndpoint, PartitionData, ShareAcknowledgeTopicResponse,
};
use highwater_wire::messages::{ShareAcknowledgeRequest, ShareAcknowledgeResponse};

use super::acknowledgements::{PendingAcks, take_acknowledgements};
use super::{admit, bare, put_partitions, reply, report};
use crate::share::SharePart;

/// Handles a ShareAcknowledge request. It applies the member's acknowledgements, closes the share session if the
/// request is its last, and answers once they are stored.
pub fn handle(
    part: &Arc<SharePart>,
    ctx: &RequestContext,
    mut request: ShareAcknowledgeRequest,
) -> Reply {
    let epoch = request.share_session_epoch;
    let ids = admit(
        part,
        ctx,
        request.group_id.as_deref(),
        request.member_id.as_deref(),
    );
    let member = ids.and_then(|ids| {
        part.registry
            .lock()
            .sessions
            .go_on(ids, epoch)
            .map_err(bare)
    });
    let member = match member {
        Ok(member) => member,
        Err(failure) => {
            let (error_code, error_message) = report(ctx, Some(failure));
            return Reply::Ready(ctx.encode(&ShareAcknowledgeResponse {
                error_code,
                error_message,
                ..Default::default()
            }));
        }
    };
    let settings = part.context.settings(&member.group_id);
    let all = take_acknowledgements!(request);
    let begun = PendingAcks::begin(part, ctx, (&member, &settings), all, request.is_renew_ack);
    if epoch == FINAL_EPOCH {
        part.close_session(&member);
    }
    let (part, ctx) = (Arc::clone(part), ctx.clone());
    reply(async move {
        let mut response = answer(&part, &ctx, begun.outcomes(&part).await);
        response.acquisition_lock_timeout_ms = settings.limits.lock_duration_ms as i32;
        ctx.encode(&response)
    })
}

/// Builds the response from the outcome of each partition's acknowledgements.
fn answer(
    part: &SharePart,
    ctx: &RequestContext,
    outcomes: Vec<(TopicIdPartition, Option<Failure>)>,
) -> ShareAcknowledgeResponse {
    let mut response = ShareAcknowledgeResponse::default();
    let partitions = outcomes.into_iter().map(|(id, failure)| {
        let mut data = PartitionData::default();
        (data.error_code, data.error_message) = report(ctx, failure);
        (id, data)
    });
    put_partitions!(part, ctx, partitions => response, ShareAcknowledgeTopicResponse);
    response
}
