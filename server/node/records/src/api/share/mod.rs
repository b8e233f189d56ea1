//! ShareFetch and ShareAcknowledge (KIP-932): the checks and the parts of the response that both have.

mod acknowledgements;
mod acquiring;
pub mod share_acknowledge;
pub mod share_fetch;

use std::sync::Arc;

use futures_util::FutureExt;
use highwater_controller::authorizer::Resource;
use highwater_coordinator::share::{Failure, TopicIdPartition};
use highwater_diagnosis::About;
use highwater_error_code::ErrorCode;
use highwater_network::RequestContext;
use highwater_replication::runtime::partition::Partition;
use highwater_wire::{Reply, ResponseBody};
use kafka_protocol::ResponseError;
use kafka_protocol::protocol::StrBytes;

use super::current_leader::{CurrentLeaders, means_another_leader};
use super::partitions;
use crate::share::SharePart;

const MAX_MEMBER_ID_CHARS: usize = 36;

/// Checks a request as a whole: share groups are enabled, the client may use the group, and the member id is valid.
/// Returns the ids of the group and the member.
fn admit<'a>(
    part: &SharePart,
    ctx: &RequestContext,
    group_id: Option<&'a str>,
    member_id: Option<&'a str>,
) -> Result<(&'a str, &'a str), Failure> {
    let records = &part.context.records;
    if records.controller.publisher().peek().share_version() == 0 {
        let cause = "Share groups are turned off: the feature share.version is 0.";
        return Err(Failure::new(ResponseError::UnsupportedVersion, cause));
    }
    let group_id = group_id.ok_or_else(|| invalid("The group id is null."))?;
    let authorizer = &records.authorizer;
    authorizer
        .check(ctx, Resource::Group(group_id))
        .map_err(bare)?;
    let is_valid = |id: &&str| (1..=MAX_MEMBER_ID_CHARS).contains(&id.encode_utf16().count());
    let member_id = member_id.filter(is_valid);
    Ok((
        group_id,
        member_id.ok_or_else(|| invalid("The member id must have 1 to 36 characters."))?,
    ))
}

/// The partition, if the client may read it and this broker leads it.
fn check_partition(
    part: &SharePart,
    ctx: &RequestContext,
    (topic_id, index): TopicIdPartition,
) -> Result<Arc<Partition>, Failure> {
    let records = &part.context.records;
    if records.authorizer.is_enabled() {
        partitions::check_topic_id(records, ctx, topic_id).map_err(bare)?;
    }
    let partition = partitions::by_id(records, topic_id, index).map_err(bare)?;
    partition
        .check_leader(None)
        .map_err(|error| bare(error.error_code()))?;
    Ok(partition)
}

/// An `INVALID_REQUEST` failure with the message `cause`.
fn invalid(cause: &str) -> Failure {
    Failure::new(ResponseError::InvalidRequest, cause)
}

/// A failure without a message.
fn bare(error: ResponseError) -> Failure {
    Failure::new(error, "")
}

/// The error code and message that a response carries for `failure`, or for success if it is `None`. An error is
/// counted in the metrics.
fn report(ctx: &RequestContext, failure: Option<Failure>) -> (i16, Option<StrBytes>) {
    let Some(Failure { error, message, .. }) = failure else {
        return (0, None);
    };
    ctx.refuse(error, About::default(), &message);
    let message = Some(message).filter(|message| !message.is_empty());
    (error.code(), message.map(StrBytes::from_string))
}

/// Puts partitions, in ascending order, into the response of either API, with the leaders that their errors point to.
/// `NodeEndpoint` is the one that the caller has imported.
macro_rules! put_partitions {
    ($part:expr, $ctx:expr, $partitions:expr => $response:ident, $topic:ident) => {
        let mut leaders =
            $crate::api::current_leader::CurrentLeaders::new(&$part.context.records, $ctx);
        for (id @ (topic_id, index), mut data) in $partitions {
            let leader = &mut data.current_leader;
            (leader.leader_id, leader.leader_epoch) =
                super::leader_hint(&mut leaders, id, data.error_code);
            data.partition_index = index;
            match $response.responses.last_mut() {
                Some(topic) if topic.topic_id == topic_id => topic.partitions.push(data),
                _ => $response.responses.push($topic {
                    topic_id,
                    partitions: vec![data],
                }),
            }
        }
        let nodes = leaders.into_nodes().map(|node| NodeEndpoint {
            node_id: node.id.0,
            host: node.host,
            port: node.port,
            rack: node.rack,
        });
        $response.node_endpoints = nodes.collect();
    };
}
use put_partitions;

/// The leader id and epoch that a response carries beside `error_code`: the current ones if the error points to another
/// leader, -1 if this broker knows none, and zero otherwise.
fn leader_hint(
    leaders: &mut CurrentLeaders<'_>,
    (topic_id, index): TopicIdPartition,
    error_code: i16,
) -> (i32, i32) {
    if !means_another_leader(error_code) {
        return (0, 0);
    }
    let found = leaders.of("", topic_id, index);
    found.map_or((-1, -1), |leader| (leader.leader_id, leader.leader_epoch))
}

/// Polls `answer` once, and parks the request only if it is not ready then.
fn reply(answer: impl Future<Output = ResponseBody> + Send + 'static) -> Reply {
    let mut answer = answer.boxed();
    match (&mut answer).now_or_never() {
        Some(body) => Reply::Ready(body),
        None => Reply::Parked(answer),
    }
}
