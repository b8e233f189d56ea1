//! The last act of some seeds: a majority of the controllers forgets committed metadata and goes on without it.
//!
//! That is beyond what the quorum covers, so the usual invariants are off, and any node may refuse to go on. But two
//! histories never mix, and a node that has the first one keeps its logs.

use std::path::PathBuf;
use std::sync::Arc;
use std::thread::sleep;
use std::time::Duration;

use fastrand::Rng;
use highwater_replication::cluster::ClusterImage;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::{CreateTopicsRequest, TopicName};

use super::ONE_HISTORY;
use super::images::Images;
use crate::admin::{change_metadata, with_controller};
use crate::cluster::Cluster;
use crate::node::Node;
use crate::story::{self, announce};

/// Enough to elect a controller and to register with it.
const SETTLING: Duration = Duration::from_secs(5);
/// How long a new cluster waits for a voter that is away.
const ALL_VOTERS_WAIT: Duration = Duration::from_secs(20);

/// Begins with a cluster that was whole and has been stopped.
pub(crate) fn play(cluster: &Cluster, rng: &mut Rng) {
    let mut nodes = cluster.nodes.clone();
    rng.shuffle(&mut nodes);
    let voters = cluster.quorum.voters();
    nodes.sort_by_key(|node| !voters.contains(&node.plan.id));
    let (forgetful, intact) = nodes.split_at(voters.len() / 2 + 1);
    // Disks are emptied in a new cluster, so that both histories have about the same epochs and length.
    let is_emptied = rng.bool();
    if is_emptied {
        nodes.iter().for_each(|node| node.disk.empty(""));
        cluster
            .quorum
            .found(voters, cluster.quorum.voters_by(), rng);
    }
    let backups: Vec<_> = forgetful.iter().map(|node| node.disk.backup()).collect();
    let first = Images::default();
    nodes.iter().for_each(|node| first.start(node));
    sleep(SETTLING);
    create_topic(cluster, "lost", 3);
    sleep(SETTLING / 4);
    cluster.stop();
    for (node, backup) in forgetful.iter().zip(&backups) {
        node.disk.restore(backup, "");
    }
    let name = if is_emptied {
        "emptied quorum"
    } else {
        "older quorum"
    };
    let ids = Vec::from_iter(forgetful.iter().map(|node| node.plan.id));
    announce(name, format_args!("nodes {ids:?}"));

    let logs: Vec<_> = intact
        .iter()
        .filter_map(|node| Some(logs_of(node, &*first.of_node(node.plan.id)?)))
        .flatten()
        .collect();
    let images = Images::default();
    let start = |node: &Arc<Node>| {
        images.start(node);
        node.allow_failure();
    };
    forgetful.iter().for_each(start);
    if rng.u8(..4) != 0 {
        if is_emptied && intact.iter().any(|node| node.roles().is_controller) {
            sleep(ALL_VOTERS_WAIT);
        }
        sleep(SETTLING);
        create_topic(cluster, "early", 1);
        // The second history may be the longer one.
        let changes = rng.i32(0..100);
        for node in forgetful {
            change_metadata(&cluster.network, node.plan.id, changes);
        }
    }
    intact.iter().for_each(start);
    sleep(SETTLING);
    create_topic(cluster, "late", 1);
    sleep(SETTLING / 2);

    images.check_agreement();
    if let Some(gone) = logs.iter().find(|log| !log.is_dir()) {
        story::fail(
            ONE_HISTORY,
            format_args!("{} was set aside or deleted", gone.display()),
        );
    }
    nodes.iter().for_each(|node| node.kill());
}

/// Asks every controller, since any or none may be active.
fn create_topic(cluster: &Cluster, name: &'static str, replicas: i16) {
    let topic = CreatableTopic::default()
        .with_name(TopicName(name.into()))
        .with_num_partitions(1)
        .with_replication_factor(replicas);
    let request = CreateTopicsRequest::default().with_topics(vec![topic]);
    for id in cluster.voters() {
        with_controller(&cluster.network, id, 1000, async |controller| {
            let error_code = controller.call(&request).await?.topics[0].error_code;
            tracing::info!(
                error_code,
                "controller {id} is asked to create topic {name}"
            );
            Ok(())
        });
    }
}

/// The folders of the replicas that `image` assigns to the node.
fn logs_of(node: &Node, image: &ClusterImage) -> Vec<PathBuf> {
    let mut logs = Vec::new();
    for topic in image.topics() {
        for (index, state) in topic.partitions.iter().enumerate() {
            if state.replicas.iter().any(|id| id.0 == node.plan.id) {
                logs.extend(
                    node.log_dirs()
                        .map(|dir| dir.join(format!("{}-{index}", topic.name))),
                );
            }
        }
    }
    logs.retain(|log| log.is_dir());
    logs
}
