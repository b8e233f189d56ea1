//! The first act of some seeds: a single node with records grows into the planned cluster, and may be the last to start.

use std::thread::sleep;
use std::time::Duration;

use fastrand::Rng;

use super::witness::Witness;
use super::{ONE_HISTORY, eventually};
use crate::cluster::Cluster;
use crate::plan::one_of;
use crate::story::{self, announce};

/// Begins with no node running, and ends with all.
pub(crate) fn play(cluster: &Cluster, rng: &mut Rng) {
    let (old, new) = cluster.nodes.split_first().expect("a plan has nodes");
    let id = old.plan.id;
    cluster
        .quorum
        .found([id].into(), cluster.plan.voters_by, rng);
    old.start();
    eventually("the first node starts", || {
        cluster.observer.active_controller()
    });
    let mut witness = Witness::create(cluster, &[id]);
    witness.write();
    old.stop();
    let backup = old.disk.backup();

    let late_ms = one_of(rng, &[0, 3000, 30_000]);
    announce(
        "growth",
        format_args!("node {id} starts {late_ms} ms after the new nodes"),
    );
    let voters = cluster.plan.controllers().collect();
    cluster.quorum.change(voters).expect("no disk is lost");
    new.iter().for_each(|node| node.start());
    sleep(Duration::from_millis(late_ms));
    if let Some(other) = cluster.observer.active_controller() {
        story::fail(
            ONE_HISTORY,
            format_args!("empty nodes have founded a second cluster, led by node {other}"),
        );
    }
    old.start();
    cluster.wait_until_whole();

    if rng.u8(..3) == 0 {
        announce(
            "copy of a single node",
            format_args!("node {id} is restored to when it was the only voter"),
        );
        let _lost = cluster.quorum.lose_disk(id).expect("no other disk is lost");
        old.stop();
        old.disk.restore(&backup, "");
        cluster.observer.on_disk_replaced(id);
        old.start();
    }
    cluster.wait_until_whole();
    witness.check();
    witness.delete();
}
