//! A late act of some seeds: a copy of a node's volume is started on another machine while that node runs.

use std::sync::Arc;
use std::thread::sleep;
use std::time::Duration;

use fastrand::Rng;
use highwater_replication::cluster::ClusterImage;
use highwater_storage::BrokerId;

use super::ONE_HISTORY;
use crate::admin::change_metadata;
use crate::cluster::Cluster;
use crate::plan::VotersBy;
use crate::quorum::Setup;
use crate::story::{self, announce};

/// Longer than a broker's session, and than the silence after which a voter is replaced.
const RUN_TIME: Duration = Duration::from_secs(12);
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Begins and ends with a cluster that is whole.
pub(crate) fn play(cluster: &Cluster, rng: &mut Rng) {
    let mut nodes = Vec::from_iter(&cluster.nodes);
    // The copy of the only voter cannot tell itself from that voter on a new machine.
    nodes.retain(|node| cluster.voters() != [node.plan.id]);
    rng.shuffle(&mut nodes);
    // Few plans have a node that is only a broker.
    if rng.bool() {
        nodes.sort_by_key(|node| node.roles().is_controller);
    }
    let (original, id) = (nodes[0], nodes[0].plan.id);
    let copy = Arc::new(original.second_machine(original.plan.is_broker));
    let machine = copy.plan.machine;
    copy.disk.restore(&original.disk.backup(), "");
    let is_alone = rng.bool();
    if is_alone {
        copy.set_up(Setup {
            is_controller: true,
            voters_by: VotersBy::List,
            controllers: [id].into(),
            format: None,
        });
    }
    announce(
        if is_alone {
            "clone as the only voter"
        } else {
            "clone"
        },
        format_args!("node {machine} is a copy of node {id}"),
    );
    let registrations = |image: Arc<ClusterImage>| {
        let epoch = image.broker(BrokerId(id)).map(|broker| broker.epoch);
        (
            epoch,
            image.controllers().get(&id).map(|it| it.end_points.clone()),
        )
    };
    let before = cluster.observer.image().map(registrations);
    copy.start();
    copy.allow_failure();
    for _ in 0..RUN_TIME.as_millis() / LOOK_EVERY.as_millis() {
        sleep(LOOK_EVERY);
        let after = cluster.observer.image().map(registrations);
        if after != before {
            story::fail(
                "a copy displaces no node",
                format_args!("the registrations of node {id} went from {before:?} to {after:?}"),
            );
        }
    }
    if change_metadata(&cluster.network, machine, 1) > 0 {
        story::fail(
            ONE_HISTORY,
            format_args!("the copy of node {id} changes the metadata"),
        );
    }
    // The original has to follow the quorum, and the quorum to go on, also while the copy runs.
    if let Some(active) = cluster.observer.active_controller() {
        change_metadata(&cluster.network, active, 1);
    }
    cluster.wait_until_whole();
    copy.kill();
    copy.disk.empty("");
    cluster.wait_until_whole();
}
