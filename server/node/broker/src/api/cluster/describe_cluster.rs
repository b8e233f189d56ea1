//! DescribeCluster: the brokers, over the listener that the client came in on; on a controller's listener the
//! controllers (KIP-919). It also carries the report for `highwater doctor`.

use highwater_controller::authorizer::Resource;
use highwater_diagnosis::transport;
use highwater_network::{Draft, ListenerKind, RequestContext};
use highwater_replication::cluster::ClusterImage;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_cluster_response::DescribeClusterBroker;
use kafka_protocol::messages::{BrokerId, DescribeClusterRequest, DescribeClusterResponse};

use crate::api::cluster_nodes::nodes;
use crate::api::coordinator_answer::text;
use crate::api::refusal::{Refusal, refused_with};
use crate::diagnosis::Reporter;
use crate::diagnosis::replicas::most_listed;
use crate::node::ClusterPart;

/// From this version on the request names the type of endpoint that it wants.
const ENDPOINT_TYPE_FROM: i16 = 1;
/// From this version on brokers are reported with whether they are fenced.
const FENCED_FROM: i16 = 2;
const BROKER_ENDPOINT: i8 = 1;
const CONTROLLER_ENDPOINT: i8 = 2;
/// What the report of a busy broker takes. It is counted beforehand, which bounds how many are gathered at once.
const REPORT_BYTES: usize = 2 << 20;
/// What the outages of one topic take.
const OUTAGE_BYTES: usize = 2 << 10;
/// What the replicas of one partition take.
const PARTITION_BYTES: usize = 512;

pub(super) async fn handle(
    (part, reporter): (&ClusterPart, Reporter<'_>),
    ctx: &RequestContext,
    request: &DescribeClusterRequest,
) -> Result<DescribeClusterResponse, Refusal> {
    let own_type = match ctx.listener.kind {
        ListenerKind::Broker => BROKER_ENDPOINT,
        ListenerKind::Controller => CONTROLLER_ENDPOINT,
    };
    if ctx.api_version >= ENDPOINT_TYPE_FROM && request.endpoint_type != own_type {
        return Err(wrong_endpoint(own_type, request.endpoint_type));
    }
    let image = part.controller.image();
    let mut response = DescribeClusterResponse::default().with_cluster_id(text(image.cluster_id()));
    if ctx.api_version >= ENDPOINT_TYPE_FROM {
        response.endpoint_type = own_type;
    }
    match ctx.listener.kind {
        ListenerKind::Broker => {
            response.controller_id = BrokerId(part.controller.broker_id().0);
            response.brokers = brokers(part, ctx, &image, request.include_fenced_brokers);
        }
        ListenerKind::Controller => {
            let active = part.controller.quorum().leader_id();
            response.controller_id = BrokerId(active.unwrap_or(-1));
            response.brokers = controllers(part, ctx, &image);
        }
    }
    if request.include_cluster_authorized_operations {
        response.cluster_authorized_operations = part.authorizer.operations(ctx, Resource::Cluster);
    }
    if let Some(query) = transport::query_of(request) {
        let query = query
            .map_err(|error| Refusal::new(ResponseError::InvalidRequest, error.to_string()))?;
        let draft = Draft::whole(ctx);
        let topics = query.only_outages_of.as_ref();
        draft.add(topics.map_or(REPORT_BYTES, |topics| {
            REPORT_BYTES.min(topics.len() * OUTAGE_BYTES)
        }))?;
        if let Some(selection) = &query.replicas {
            draft.add(most_listed(&image, Some(selection)) * PARTITION_BYTES)?;
        }
        transport::attach(&reporter.report(ctx, &query).await, &mut response)
            .map_err(|error| Refusal::new(ResponseError::UnknownServerError, error.to_string()))?;
    }
    Ok(response)
}

refused_with!(error_code and message: DescribeClusterRequest);

fn brokers(
    part: &ClusterPart,
    ctx: &RequestContext,
    image: &ClusterImage,
    with_fenced: bool,
) -> Vec<DescribeClusterBroker> {
    let nodes = nodes(&part.controller, ctx, image, with_fenced).into_iter();
    let brokers = nodes.map(|node| {
        DescribeClusterBroker::default()
            .with_broker_id(node.id)
            .with_host(node.host)
            .with_port(node.port)
            .with_rack(node.rack)
            .with_is_fenced(node.is_fenced && ctx.api_version >= FENCED_FROM)
    });
    brokers.collect()
}

/// The controllers that are reached over a listener of this name: as they registered, else as the configuration says.
fn controllers(
    part: &ClusterPart,
    ctx: &RequestContext,
    image: &ClusterImage,
) -> Vec<DescribeClusterBroker> {
    let node = |id: i32, host: &str, port: u16| {
        DescribeClusterBroker::default()
            .with_broker_id(BrokerId(id))
            .with_host(text(host))
            .with_port(port.into())
            .with_rack(None)
    };
    let voters = part.controller.quorum().voters().into_iter();
    let controllers = voters.filter_map(|voter| match image.controllers().get(&voter.id) {
        Some(registered) => {
            let mut end_points = registered.end_points.iter();
            let end_point = end_points.find(|end_point| end_point.name == ctx.listener.name)?;
            Some(node(voter.id, &end_point.host, end_point.port))
        }
        None => (voter.port != 0).then(|| node(voter.id, &voter.host, voter.port)),
    });
    controllers.collect()
}

fn wrong_endpoint(own_type: i8, wanted: i8) -> Refusal {
    let name = |endpoint_type| match endpoint_type {
        BROKER_ENDPOINT => Some("BROKER"),
        CONTROLLER_ENDPOINT => Some("CONTROLLER"),
        _ => None,
    };
    match (name(own_type), name(wanted)) {
        (Some(own), Some(wanted)) => Refusal::new(
            ResponseError::MismatchedEndpointType,
            format!(
                "The request was sent to an endpoint of type {own}, but we wanted an endpoint of type {wanted}"
            ),
        ),
        _ => Refusal::new(
            ResponseError::UnsupportedEndpointType,
            format!("Unsupported endpoint type {wanted}"),
        ),
    }
}
