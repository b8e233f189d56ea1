//! ShareAcknowledge: a member accepts, releases, rejects or renews records without fetching, or closes its session.

use std::sync::Arc;

use highwater_network::RequestContext;
use highwater_share::{FINAL_EPOCH, Failure, TopicIdPartition};
use highwater_wire::Reply;
use highwater_wire::messages::share_acknowledge_response::{
    LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareAcknowledgeTopicResponse,
};
use highwater_wire::messages::{ShareAcknowledgeRequest, ShareAcknowledgeResponse};

use super::acknowledgements::{Begun, take_acknowledgements};
use super::{Redirections, admit, bare, reply, report};
use crate::share::SharePart;

/// Handles a ShareAcknowledge request.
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
    let settings = part.settings(&member.group_id);
    let all = take_acknowledgements!(request);
    let begun = Begun::begin(part, ctx, (&member, &settings), all, request.is_renew_ack);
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

fn answer(
    part: &SharePart,
    ctx: &RequestContext,
    outcomes: Vec<(TopicIdPartition, Option<Failure>)>,
) -> ShareAcknowledgeResponse {
    let mut response = ShareAcknowledgeResponse::default();
    let mut redirections = Redirections::new(part, ctx);
    for (id @ (topic_id, partition_index), failure) in outcomes {
        let (error_code, error_message) = report(ctx, failure);
        let (leader_id, leader_epoch) = redirections.of(id, error_code);
        let partition = PartitionData {
            partition_index,
            error_code,
            error_message,
            current_leader: LeaderIdAndEpoch {
                leader_id,
                leader_epoch,
            },
        };
        match response.responses.last_mut() {
            Some(topic) if topic.topic_id == topic_id => topic.partitions.push(partition),
            _ => response.responses.push(ShareAcknowledgeTopicResponse {
                topic_id,
                partitions: vec![partition],
            }),
        }
    }
    let nodes = redirections.into_nodes().map(|node| NodeEndpoint {
        node_id: node.id.0,
        host: node.host,
        port: node.port,
        rack: node.rack,
    });
    response.node_endpoints = nodes.collect();
    response
}
