//! FindCoordinator (key 10): which broker serves a group, a transactional id or a share partition.

use std::sync::Arc;

use futures_util::future::FutureExt;
use highwater_controller::authorizer::{Purpose, Resource, denial_text};
use highwater_coordinator::share::SharePartitionKey;
use highwater_coordinator::transactions::coordinator_of;
use highwater_diagnosis::{About, Address, What};
use highwater_groups::OFFSETS_TOPIC;
use highwater_network::RequestContext;
use highwater_records::advertised::Node;
use highwater_replication::cluster::topic_name::{
    SHARE_GROUP_STATE_TOPIC, TRANSACTION_STATE_TOPIC,
};
use highwater_storage::TopicId;
use highwater_wire::{Reply, ResponseBody};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::find_coordinator_response::Coordinator;
use kafka_protocol::messages::{BrokerId, FindCoordinatorRequest, FindCoordinatorResponse};
use kafka_protocol::protocol::StrBytes;

use crate::api::leaders::Leaders;
use crate::node::GroupsPart;

/// From this version on a request asks for any number of keys (KIP-699).
const BATCH: i16 = 4;
/// From this version on an error may have a text.
const ERROR_MESSAGE: i16 = 1;
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
const SHARE: i8 = 2;
/// From this version on a request may have that key type.
const SHARE_KEYS: i16 = 6;

/// Finds coordinators. The first question has their internal topic made, and waits a little for it.
pub(super) fn handle(
    part: &Arc<GroupsPart>,
    ctx: &RequestContext,
    request: FindCoordinatorRequest,
) -> Reply {
    let topic = match request.key_type {
        GROUP => OFFSETS_TOPIC,
        TRANSACTION => TRANSACTION_STATE_TOPIC,
        SHARE => SHARE_GROUP_STATE_TOPIC,
        _ => return respond(part, ctx, request).into(),
    };
    let keys = if ctx.api_version < BATCH {
        std::slice::from_ref(&request.key)
    } else {
        &request.coordinator_keys[..]
    };
    let mut resources = keys
        .iter()
        .filter_map(|key| resource(ctx, request.key_type, key));
    let has_keys = resources.any(|resource| part.authorizer.permits(ctx, Purpose::Entry, resource));
    if !has_keys || part.controller.image().topic(topic).is_some() {
        return respond(part, ctx, request).into();
    }
    let (part, ctx) = (Arc::clone(part), ctx.clone());
    let made = async move {
        part.stop
            .until_set(part.auto_topics.create_and_wait(&[topic]))
            .await;
        respond(&part, &ctx, request)
    };
    Reply::Parked(made.boxed())
}

fn respond(
    part: &GroupsPart,
    ctx: &RequestContext,
    request: FindCoordinatorRequest,
) -> ResponseBody {
    let find = |key: &StrBytes| {
        let found = find(part, ctx, request.key_type, key);
        record(ctx, request.key_type, key, &found);
        found
    };
    let response = if ctx.api_version >= BATCH {
        let found = request.coordinator_keys.iter().map(|key| {
            let coordinator = match find(key) {
                Ok(node) => Coordinator::default()
                    .with_node_id(node.id)
                    .with_host(node.host)
                    .with_port(node.port),
                Err(error) => {
                    let refused = Coordinator::default()
                        .with_node_id(BrokerId(-1))
                        .with_port(-1)
                        .with_error_code(error.code());
                    // Kafka has no text for a denial in these versions.
                    match denial_text(error) {
                        Some(_) => refused,
                        None => refused.with_error_message(Some(message(error))),
                    }
                }
            };
            coordinator.with_key(key.clone())
        });
        FindCoordinatorResponse::default().with_coordinators(found.collect())
    } else {
        single(ctx, find(&request.key))
    };
    ctx.encode(&response)
}

/// Counts an error, or records where the client is sent, so that it is noticed if it never arrives.
fn record(ctx: &RequestContext, key_type: i8, key: &str, found: &Result<Node, ResponseError>) {
    match (found, key_type) {
        (Ok(node), GROUP | TRANSACTION) => {
            let address = Address::new(&node.host, node.port);
            let detail = address.to_string();
            let what = What::Directed {
                broker: node.id.0,
                is_coordinator: true,
                listener: ctx.listener.name.clone(),
                address,
            };
            ctx.record(About::default(), what, &detail);
        }
        (Ok(_), _) => {}
        (Err(error), GROUP) => ctx.refuse(*error, About::group(key), ""),
        (Err(error), TRANSACTION) => ctx.refuse(*error, About::transactional_id(key), ""),
        (Err(error), _) => ctx.count_error(*error),
    }
}

/// The response of versions that ask for one key.
fn single(ctx: &RequestContext, found: Result<Node, ResponseError>) -> FindCoordinatorResponse {
    let has_message = ctx.api_version >= ERROR_MESSAGE;
    match found {
        Ok(node) => FindCoordinatorResponse::default()
            .with_error_message(has_message.then(|| StrBytes::from_static_str("NONE")))
            .with_node_id(node.id)
            .with_host(node.host)
            .with_port(node.port),
        Err(error) => FindCoordinatorResponse::default()
            .with_error_code(error.code())
            .with_error_message(has_message.then(|| message(error)))
            .with_node_id(BrokerId(-1))
            .with_port(-1),
    }
}

fn message(error: ResponseError) -> StrBytes {
    denial_text(error).unwrap_or(StrBytes::from_static_str(match error {
        ResponseError::InvalidRequest => "there is no coordinator for this key or key type",
        _ => "the coordinator is not available yet",
    }))
}

/// `None` for a key that is not valid.
fn resource<'a>(ctx: &RequestContext, key_type: i8, key: &'a str) -> Option<Resource<'a>> {
    match key_type {
        GROUP => Some(Resource::Group(key)),
        TRANSACTION => Some(Resource::TransactionalId(key)),
        SHARE if ctx.api_version >= SHARE_KEYS => share_partition(key).map(|_| Resource::Cluster),
        _ => None,
    }
}

/// Reads `group:topic id:partition`. The group's id may have colons itself.
fn share_partition(key: &str) -> Option<SharePartitionKey> {
    let mut parts = key.rsplitn(3, ':');
    Some(SharePartitionKey {
        partition: parts.next()?.parse().ok()?,
        topic_id: parts.next()?.parse::<TopicId>().ok()?.0,
        group_id: parts.next().filter(|id| !id.trim().is_empty())?.into(),
    })
}

fn find(
    part: &GroupsPart,
    ctx: &RequestContext,
    key_type: i8,
    key: &str,
) -> Result<Node, ResponseError> {
    let resource = resource(ctx, key_type, key).ok_or(ResponseError::InvalidRequest)?;
    part.authorizer.check(ctx, resource)?;
    let leaders = Leaders::new(&part.controller, &part.replicas);
    let leader = leaders.coordinator(|image| match key_type {
        GROUP => image
            .partition(OFFSETS_TOPIC, part.groups.partition_for(key))
            .and_then(|partition| partition.leader),
        SHARE => share_partition(key)
            .and_then(|key| highwater_coordinator::share_coordinator::coordinator_of(image, &key)),
        _ => coordinator_of(image, key),
    });
    let leader = leader.ok_or(ResponseError::CoordinatorNotAvailable)?;
    leaders
        .nodes(ctx)
        .into_iter()
        .find(|node| node.id.0 == leader.0)
        .ok_or(ResponseError::CoordinatorNotAvailable)
}
