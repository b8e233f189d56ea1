//! Everyday events on disks that are slow, nearly full or hung.

use std::thread::sleep;
use std::time::Duration;

use fastrand::Rng;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use simulation_machine::disk::Speed;
use simulation_machine::network::LinkFault;

use super::bystander::{Bystander, INTERVAL};
use super::pick;
use crate::acts::eventually;
use crate::acts::requests;
use crate::cluster::Cluster;
use crate::plan::{ip, one_of};
use crate::story::announce;

const WIDE_TOPIC: &str = "wide";
/// Longer than the watchdog's limit and a broker's session after it, so that a controller which gets stuck at any point
/// would stop the others.
const MIN_HANG: Duration = Duration::from_secs(35);
const SEGMENT_BYTES: usize = 3_000_000;

/// Making the logs takes each broker longer than its session.
pub(super) fn many_partitions(cluster: &Cluster, rng: &mut Rng) {
    let bystander = Bystander::new(cluster, None, rng);
    let partitions = rng.i32(200..300);
    let speed = Speed {
        call_ms: one_of(rng, &[15, 20]),
        bytes_per_ms: 20_000,
    };
    announce("many partitions", format_args!("{partitions}, {speed:?}"));
    for node in &cluster.nodes {
        node.disk.set_speed(Some(speed));
    }
    bystander.writes_during(|| {
        let topic = CreatableTopic::default()
            .with_num_partitions(partitions)
            .with_replication_factor(3);
        requests::create_topic(cluster, WIDE_TOPIC, topic);
        cluster.wait_until_whole();
        requests::delete_topic(cluster, WIDE_TOPIC);
        cluster.wait_until_whole();
    });
}

pub(super) fn hung(cluster: &Cluster, rng: &mut Rng) {
    let id = pick(cluster, rng, |_| true);
    let (node, bystander) = (cluster.node(id), Bystander::new(cluster, Some(id), rng));
    // One folder leaves a network thread to send heartbeats, so that only the watchdog notices. The folders of all the
    // bystander's partitions take every network thread, but spare the metadata log.
    let part = if node.plan.is_broker {
        one_of(rng, &["", "bystander0-0", "bystander"])
    } else {
        ""
    };
    node.allow_failure();
    cluster.exposure.while_hindered(&[id], || {
        bystander.writes_during(|| {
            announce("hung disk", format_args!("node {id}, paths with {part:?}"));
            node.disk.set_hung(Some(part.to_owned()));
            sleep(MIN_HANG);
        });
    });
    tracing::info!("the disk of node {id} answers again");
    node.disk.set_hung(None);
    node.stop();
    node.start();
}

/// The leader dies when only the follower that does not succeed it has its last record. With `min.insync.replicas=2`
/// the partition takes writes again only when that follower has cut the record off.
pub(super) fn truncation(cluster: &Cluster, rng: &mut Rng) {
    let leader = pick(cluster, rng, |node| node.plan.is_broker);
    let bystander = Bystander::new(cluster, Some(leader), rng);
    let (successor, follower) = (bystander.partitions[0][1], bystander.partitions[0][2]);
    bystander.append(SEGMENT_BYTES);
    let disk = &cluster.node(follower).disk;
    // A voter that needs a minute to store a vote is not healthy: its broker would not learn of a new controller.
    let is_nearly_full = rng.bool() || cluster.node(follower).plan.is_controller;
    let condition = if is_nearly_full {
        "has room for a tenth of its segment"
    } else {
        disk.set_speed(Some(Speed {
            call_ms: 5,
            bytes_per_ms: SEGMENT_BYTES as u64 / 60_000,
        }));
        "needs a minute to write its segment"
    };
    bystander.writes_during(|| {
        announce(
            "truncation of a large segment",
            format_args!("node {leader} dies, and node {follower} {condition}"),
        );
        let link = [(ip(leader), ip(successor))];
        cluster.network.with_link_fault(&link, LinkFault::Cut, || {
            sleep(2 * INTERVAL);
            cluster.node(leader).kill();
            eventually("another replica leads", || {
                // Again and again, since the broker makes room by releasing the space that it has reserved.
                if is_nearly_full {
                    disk.set_nearly_full(SEGMENT_BYTES / 10);
                }
                bystander.leader(0).filter(|id| *id != leader)
            });
        });
    });
    disk.clear_faults();
    cluster.node(leader).start();
}
