//! Brokers as clients see them: where they are reached over the listener that the client came in on, and which
//! replicas of a partition are offline.

use std::collections::HashSet;

use highwater_controller::ControllerHandle;
use highwater_network::RequestContext;
use highwater_records::advertised::{Node, node};
use highwater_replication::cluster::{ClusterImage, PartitionImage};
use highwater_storage::BrokerId;
use kafka_protocol::messages;

/// The brokers that a client of `ctx`'s listener can reach, fenced ones only if asked for.
pub(super) fn nodes(
    controller: &ControllerHandle,
    ctx: &RequestContext,
    image: &ClusterImage,
    with_fenced: bool,
) -> Vec<Node> {
    let brokers = image
        .brokers()
        .values()
        .filter(|registration| with_fenced || !registration.fenced);
    brokers
        .filter_map(|registration| node(controller, ctx, registration))
        .collect()
}

/// The brokers that a client can reach and that are not fenced, as a set for look-ups.
pub(super) fn reachable(nodes: &[Node]) -> HashSet<BrokerId> {
    nodes
        .iter()
        .filter(|node| !node.is_fenced)
        .map(|node| BrokerId(node.id.0))
        .collect()
}

/// Replicas whose broker is gone or fenced, or whose log directory has failed.
pub(super) fn offline_replicas(
    image: &ClusterImage,
    partition: &PartitionImage,
) -> Vec<messages::BrokerId> {
    let is_online = |id: &BrokerId| {
        image
            .broker(*id)
            .is_some_and(|registration| !registration.fenced)
            && image.has_online_directory(*id, partition)
    };
    partition
        .replicas
        .iter()
        .filter(|id| !is_online(id))
        .map(|id| id.0.into())
        .collect()
}

/// Broker ids as the protocol has them.
pub(super) fn broker_ids(ids: &[BrokerId]) -> Vec<messages::BrokerId> {
    ids.iter().map(|id| id.0.into()).collect()
}
