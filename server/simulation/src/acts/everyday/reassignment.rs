//! The everyday event in which partitions with fewer replicas than `min.insync.replicas` move to other brokers.

use std::thread::sleep;

use fastrand::Rng;
use kafka_protocol::messages::BrokerId;

use super::bystander::{Bystander, INTERVAL, TOPICS};
use super::pick;
use crate::acts::{eventually, requests};
use crate::admin::reassign;
use crate::cluster::Cluster;
use crate::plan::one_of;
use crate::story::announce;

/// Each target has a broker that is stopped, so that the moves outlast the pause that the bystander tolerates. Some get
/// another target, or their old replicas back, before that broker starts.
pub(super) fn below_min_isr(cluster: &Cluster, rng: &mut Rng) {
    let stopped = pick(cluster, rng, |node| node.plan.is_broker);
    let running = Vec::from_iter(cluster.plan.brokers().filter(|id| *id != stopped));
    let some_running = |count, rng: &mut Rng| {
        let mut brokers = running.clone();
        rng.shuffle(&mut brokers);
        brokers.truncate(count);
        brokers
    };
    let draw_target = |rng: &mut Rng| {
        let mut target = some_running(rng.usize(..3), rng);
        target.insert(rng.usize(..=target.len()), stopped);
        target
    };
    let partitions = [1, 1, 1, 2].map(|replicas| some_running(replicas, rng));
    let min_isr = one_of(rng, &["2", "3"]);
    let bystander = Bystander::on(cluster, None, partitions.into(), min_isr, rng);
    cluster.node(stopped).stop();
    bystander.writes_during(|| {
        for topic in TOPICS {
            move_to(cluster, topic, &draw_target(rng));
        }
        sleep(5 * INTERVAL);
        for (topic, original) in TOPICS.into_iter().zip(&bystander.partitions) {
            match rng.u8(..4) {
                0 => move_to(cluster, topic, original),
                1 => move_to(cluster, topic, &draw_target(rng)),
                _ => {}
            }
        }
        sleep(5 * INTERVAL);
        cluster.node(stopped).start();
        cluster.wait_until_whole();
    });
}

/// Returns when the controller has accepted the reassignment.
fn move_to(cluster: &Cluster, topic: &str, target: &[i32]) {
    announce(
        "move below the minimum ISR",
        format_args!("{topic} to {target:?}"),
    );
    let target = Vec::from_iter(target.iter().copied().map(BrokerId));
    eventually("a reassignment is accepted", || {
        let response = requests::ask_broker(cluster, &reassign(topic, 0, &target))?;
        (response.responses.first()?.partitions.first()?.error_code == 0).then_some(())
    });
}
