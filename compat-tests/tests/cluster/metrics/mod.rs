//! `/metrics`: its values beside real traffic, and the alerts and the dashboard of `docker/monitoring` in Prometheus.

mod alerts;
mod clients;
mod cost;
pub(crate) mod page;
mod prometheus;
mod reassignments;
mod share;
mod streams;
mod unread;
mod values;

use std::collections::BTreeMap;

use compat_tests::cluster::{Cluster, ClusterOptions};
use compat_tests::groups::coordinator::{self, COMMIT_VERSION, HEARTBEAT_VERSION};
use compat_tests::process::{eventually, free_port};
use compat_tests::raw::code;
use kafka_protocol::messages::ConsumerGroupHeartbeatRequest;

/// Gives each of `nodes` an HTTP port, and returns the ports by node.
pub(crate) fn with_http(
    mut options: ClusterOptions,
    nodes: &[i32],
) -> (ClusterOptions, BTreeMap<i32, u16>) {
    let ports = BTreeMap::from_iter(nodes.iter().map(|id| (*id, free_port().unwrap())));
    for (id, port) in &ports {
        options = options.set_on(*id, "http.listeners", format!("127.0.0.1:{port}"));
    }
    (options, ports)
}

/// Has a member join a group of the consumer protocol, and returns its next heartbeat.
fn join(cluster: &Cluster, group: &str, topic: &str) -> ConsumerGroupHeartbeatRequest {
    eventually(Cluster::PATIENCE, "a member joins", || {
        let mut connection = coordinator::connect(cluster.address(1).unwrap(), group).ok()?;
        let joined = connection
            .call(
                HEARTBEAT_VERSION,
                &coordinator::join(group, "member", topic),
            )
            .unwrap();
        (joined.error_code == code::NONE)
            .then(|| coordinator::heartbeat(group, "member", joined.member_epoch))
    })
}

/// What [`commit`] takes for somebody who is no member.
fn outsider(group: &str) -> ConsumerGroupHeartbeatRequest {
    coordinator::heartbeat(group, "", -1)
}

/// Commits one offset for some partitions, as the member that would send `heartbeat`.
fn commit(
    cluster: &Cluster,
    heartbeat: &ConsumerGroupHeartbeatRequest,
    topic: &str,
    partitions: &[i32],
    offset: i64,
) {
    let request = coordinator::commit(heartbeat, topic, partitions, offset);
    eventually(Cluster::PATIENCE, "a commit", || {
        let mut connection =
            coordinator::connect(cluster.address(1).unwrap(), &heartbeat.group_id).ok()?;
        let reply = connection.call(COMMIT_VERSION, &request).unwrap();
        let mut results = reply.topics.iter().flat_map(|topic| &topic.partitions);
        results
            .all(|result| result.error_code == code::NONE)
            .then_some(())
    });
}
