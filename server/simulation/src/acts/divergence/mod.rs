//! An act before the load: a leader appends batches that no follower gets, and is deposed. Its log is truncated, grows
//! again, and is recovered after a crash. Then it leads again, and has to know the producers as the log has them.
//!
//! The load seldom shows a stale producer snapshot or recovery mark, because each producer's next batch corrects its state.

mod producers;

use std::sync::Arc;
use std::thread::sleep;
use std::time::Duration;

use fastrand::Rng;
use kafka_protocol::messages::ElectLeadersRequest;
use simulation_machine::network::LinkFault;

use self::producers::Producers;
use super::eventually;
use super::requests::{self, config};
use crate::cluster::Cluster;
use crate::exposure::Loss;
use crate::node::Node;
use crate::plan::{ip, one_of};
use crate::story::announce;

const TOPIC: &str = "diverging";
const ROUNDS: usize = 3;
/// Longer than the shipped `log.flush.offset.checkpoint.interval.ms`.
const UNTIL_CHECKPOINT: Duration = Duration::from_secs(62);

/// Begins and ends with a whole cluster.
pub(crate) fn play(cluster: &Cluster, rng: &mut Rng) {
    let mut brokers = Vec::from_iter(cluster.plan.brokers());
    rng.shuffle(&mut brokers);
    brokers.sort_by_key(|id| !cluster.can_spare(&[*id]));
    if !cluster.can_spare(&brokers[..1]) {
        return;
    }
    let node = cluster.node(brokers[0]);
    let is_flushed = rng.bool();
    let mut configs = vec![
        config("min.insync.replicas", "2"),
        config(
            "internal.segment.bytes",
            one_of(rng, &["500", "2000", "16000"]),
        ),
    ];
    configs.extend(is_flushed.then(|| config("flush.messages", "1")));
    let topic = requests::topic_on(&brokers[..3]).with_configs(configs);
    let topic_id = requests::create_topic(cluster, TOPIC, topic);
    cluster.wait_until_whole();
    let mut producers = Producers::new(cluster, topic_id);
    for _ in 0..ROUNDS {
        producers.write(rng.usize(1..6), rng);
        let lost_batches = rng.usize(1..8);
        announce(
            "diverging log",
            format_args!("node {} loses {lost_batches} batches", node.plan.id),
        );
        diverge(cluster, node, &mut producers, lost_batches, rng);
        // The log ends near its old end, where a snapshot or a mark of the removed batches would be.
        producers.write(lost_batches - 1 + rng.usize(..3), rng);
        if rng.u8(..4) != 0 {
            // Recovery trusts only the snapshots below the stored recovery point.
            if is_flushed {
                sleep(UNTIL_CHECKPOINT);
            }
            crash(cluster, node, rng);
        }
        eventually("the preferred replica leads again", || {
            let request = ElectLeadersRequest::default().with_topic_partitions(None);
            requests::ask_broker(cluster, &request);
            leader(cluster).filter(|id| *id == node.plan.id)
        });
        producers.check_retries();
    }
    requests::delete_topic(cluster, TOPIC);
    cluster.wait_until_whole();
}

fn leader(cluster: &Cluster) -> Option<i32> {
    Some(cluster.observer.image()?.partition(TOPIC, 0)?.leader?.0)
}

/// Returns when `node`, which leads now, has replaced its last batches by one of another leader.
fn diverge(
    cluster: &Cluster,
    node: &Arc<Node>,
    producers: &mut Producers<'_>,
    lost_batches: usize,
    rng: &mut Rng,
) {
    let id = node.plan.id;
    let mut links = cluster.plan.links();
    links.retain(|&(from, to)| from == ip(id) || to == ip(id));
    cluster.exposure.while_hindered(&[id], || {
        cluster.network.with_link_fault(&links, LinkFault::Cut, || {
            producers.write_uncommitted(id, lost_batches, rng);
            // Time for a flush or a recovery mark.
            sleep(Duration::from_millis(rng.u64(..2000)));
            match rng.u8(..4) {
                0 => node.kill(),
                1 | 2 => node.stop(),
                _ => {}
            }
            eventually("another replica leads", || {
                leader(cluster).filter(|leader| *leader != id)
            });
            producers.write(1, rng);
        });
    });
    if node.process().is_none() {
        node.start();
    }
    cluster.wait_until_whole();
}

fn crash(cluster: &Cluster, node: &Arc<Node>, rng: &mut Rng) {
    let (id, loses_power) = (node.plan.id, rng.u8(..3) == 0);
    announce(
        "crash after a truncation",
        format_args!("node {id}, power cut: {loses_power}"),
    );
    node.kill();
    if loses_power {
        cluster.exposure.on_loss(id, Loss::Unsynced);
        node.disk.cut_power();
        cluster.observer.on_data_loss(id);
    }
    node.start();
    cluster.wait_until_whole();
}
