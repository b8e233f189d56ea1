//! An act between the creation of the clients' topics and their first records: the topics become old ones, whose offsets
//! are near a power of two.

use std::sync::Arc;

use fastrand::Rng;
use highwater_host::clock::now_ms;
use highwater_replication::cluster::ClusterImage;
use highwater_storage::record_batch::RecordBatchBuilder;
use highwater_storage::{LeaderEpoch, LogConfig, LogManager, LogManagerSettings};
use rustix::io::Errno;
use simulation_machine::Machine;
use simulation_machine::network::Interface;

use super::eventually;
use crate::cluster::Cluster;
use crate::node::Node;
use crate::plan::{ip, one_of};
use crate::story::{self, announce};

/// The clients pass the first two within seconds. Of the last, they have more than a day's worth left.
const LIMITS: [i64; 4] = [1 << 31, 1 << 32, 1 << 32, i64::MAX - 100_000_000];

/// Begins and ends with a whole cluster.
pub(crate) fn play(cluster: &Cluster, rng: &mut Rng) {
    cluster.wait_until_whole();
    let offset = one_of(rng, &LIMITS) - rng.i64(0..30);
    announce(
        "large offsets",
        format_args!("the topics begin at {offset}"),
    );
    let image = cluster.observer.image().expect("the cluster is whole");
    cluster.stop();
    for node in cluster.nodes.iter().filter(|node| node.plan.is_broker) {
        if let Err(error) = advance_logs(cluster, node, &image, offset) {
            story::fail("offsets can be large", format_args!("{error:#}"));
        }
        node.disk.release();
        node.disk.sync_everything();
    }
    // One broker meets a passing error as it opens these logs, and has to try them again.
    let hindered = cluster.node(one_of(rng, &Vec::from_iter(cluster.plan.brokers())));
    let refusal = (format!("{:020}.log", offset - 1), Errno::NOSPC);
    hindered.disk.refuse_opens(Some(refusal));
    cluster.nodes.iter().for_each(Node::start);
    eventually("a broker starts with logs that do not open", || {
        cluster.observer.is_up(hindered.plan.id).then_some(())
    });
    hindered.disk.refuse_opens(None);
    cluster.wait_until_whole();
}

/// Leaves each empty log of a stopped node as if its records below `offset - 1` had been deleted. In a compacted topic
/// they have been compacted away instead, down to the header of the last batch, which ends before `offset`.
fn advance_logs(
    cluster: &Cluster,
    node: &Node,
    image: &ClusterImage,
    offset: i64,
) -> anyhow::Result<()> {
    let _entered = highwater_host::enter(Arc::new(Machine {
        disk: node.disk.clone(),
        network: Interface::new(&cluster.network, ip(node.plan.machine)),
    }));
    let logs = LogManager::open(LogManagerSettings {
        log_dirs: node.log_dirs().collect(),
        ..LogManagerSettings::default()
    })?;
    let broker_epoch = logs.log_dirs()[0].previous_broker_epoch;
    drop(logs.load_logs(&|_| LogConfig::default(), now_ms()));
    let header = RecordBatchBuilder::new()
        .base_offset(offset - 1)
        .leader_epoch(0)
        .last_offset_delta(0)
        .max_timestamp(now_ms());
    let (header, epoch) = (header.build()?, LeaderEpoch(0));
    for log in logs.logs().iter().filter(|log| log.log_end_offset() == 0) {
        let configs = image.topic_configs(&log.topic_partition().topic);
        let policy = configs.and_then(|configs| configs.get("cleanup.policy"));
        if policy.is_some_and(|policy| policy.contains("compact")) {
            log.append_as_follower(&header, &[(epoch, 0)], epoch, now_ms())?;
            log.set_high_watermark(offset);
        } else {
            log.truncate_fully_and_start_at(offset - 1)?;
        }
    }
    Ok(logs.close(broker_epoch)?)
}
