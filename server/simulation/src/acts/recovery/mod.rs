//! The last act of some seeds: the quorum's metadata is lost, and `recover-metadata` rebuilds it from what is left.
//!
//! That takes the metadata back, so the usual invariants are off. But no acknowledged record is lost, even if the copy
//! has a broker in sync that has fallen behind since, and every node serves again.

mod tool;

use std::thread::sleep;
use std::time::Duration;

use fastrand::Rng;

use super::eventually;
use super::images::Images;
use super::witness::Witness;
use crate::cluster::Cluster;
use crate::plan::{METADATA_LOG, VotersBy};
use crate::story::announce;

/// Begins with a cluster that was whole and has been stopped.
pub(crate) fn play(cluster: &Cluster, rng: &mut Rng) {
    let mut replicas = Vec::from_iter(cluster.plan.brokers());
    rng.shuffle(&mut replicas);
    replicas.truncate(3);
    let images = Images::default();
    cluster.nodes.iter().for_each(|node| images.start(node));
    eventually("all nodes start", || {
        images.are_whole(cluster).then_some(())
    });
    let mut witness = Witness::create(cluster, &replicas);
    witness.write();
    eventually("all nodes have the topic", || {
        images.are_whole(cluster).then_some(())
    });
    let backups = Vec::from_iter(cluster.nodes.iter().map(|node| node.disk.backup()));

    // The best copy that is left is the keeper's. That of a straggler is from when it was still in the ISR.
    let voters = cluster.voters();
    let straggler = replicas
        .iter()
        .find(|id| voters.len() > 2 || !voters.contains(id));
    let straggler = straggler.copied().filter(|_| rng.u8(..3) != 0);
    let keeper = straggler.unwrap_or(cluster.nodes[rng.usize(..cluster.nodes.len())].plan.id);
    if let Some(id) = straggler {
        if rng.u8(..4) == 0 {
            cluster.node(id).kill();
        } else {
            cluster.node(id).stop();
        }
    }
    witness.write();
    if rng.u8(..4) != 0 {
        cluster.stop();
    }
    cluster.nodes.iter().for_each(|node| node.kill());

    let name = if straggler.is_some() {
        "recovery from a stale copy"
    } else {
        "recovery"
    };
    announce(name, format_args!("node {keeper} has the best copy"));
    // One broker may lose its records too, since the acknowledged ones are on two.
    let mut has_lost_records = false;
    for (node, backup) in cluster.nodes.iter().zip(&backups) {
        match rng.u8(..4) {
            _ if Some(node.plan.id) == straggler => node.disk.restore(backup, METADATA_LOG),
            _ if node.plan.id == keeper => {}
            0 if !node.plan.is_broker || !has_lost_records => {
                has_lost_records |= node.plan.is_broker;
                node.disk.empty("");
            }
            1 => node.disk.restore(backup, METADATA_LOG),
            _ => node.disk.empty(METADATA_LOG),
        }
    }
    tool::recover_metadata(cluster, keeper);

    let controllers = cluster
        .nodes
        .iter()
        .filter(|node| node.setup().is_controller);
    let controllers = controllers.map(|node| node.plan.id).collect();
    cluster.quorum.found(controllers, VotersBy::List, rng);
    let mut nodes = cluster.nodes.clone();
    rng.shuffle(&mut nodes);
    nodes.sort_by_key(|node| node.plan.id != keeper);
    let images = Images::default();
    for node in &nodes {
        images.start(node);
        sleep(Duration::from_millis(rng.u64(..3000)));
    }
    witness.check();
    eventually("all nodes serve after the recovery", || {
        // A partition whose only complete replica was emptied waits for an operator.
        (images.are_whole(cluster) || (has_lost_records && images.are_equal(cluster))).then_some(())
    });
    witness.check();
    nodes.iter().for_each(|node| node.kill());
}
