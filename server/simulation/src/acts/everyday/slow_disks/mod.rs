//! The syncs of one disk, or of all, become slow and stay so. One slow disk has to cost no more than its node, and equal
//! disks must change nothing.

mod quorum;

use std::thread::sleep;
use std::time::Duration;

use fastrand::Rng;
use simulation_machine::now_ms;

use super::pick;
use crate::cluster::Cluster;
use crate::story::announce;

const SYNC_TIMES_MS: [u64; 3] = [500, 6000, 20_000];
const STALL_MS: u64 = 2000;
/// For how long the cluster is watched once it has had the time to adapt.
const WATCHED_MS: u64 = 20_000;

/// The seed modulo 3 chooses the time of a sync. In even seeds the disk is that of the active controller.
pub(super) fn one(cluster: &Cluster, rng: &mut Rng) {
    let seed = cluster.plan.seed;
    let sync_ms = SYNC_TIMES_MS[(seed % 3) as usize];
    let id = match cluster.observer.active_controller() {
        Some(active) if seed.is_multiple_of(2) => active,
        _ => pick(cluster, rng, |_| true),
    };
    let disk = &cluster.node(id).disk;
    announce("one slow disk", format_args!("node {id}, {sync_ms} ms"));
    disk.set_sync_time(sync_ms);
    let adapted_ms = now_ms() + 15_000 + 3 * sync_ms;
    quorum::check_leader_gives_way(cluster, id, sync_ms, rng.bool());
    quorum::check_changes_are_fast(cluster, adapted_ms + WATCHED_MS);
    let killed = quorum::check_slow_voter_counts(cluster, id, sync_ms, rng);
    disk.set_sync_time(0);
    sleep(Duration::from_millis(sync_ms));
    killed.into_iter().for_each(|id| cluster.node(id).start());
}

/// The seed modulo 3 chooses the time of a sync on all disks, or that the active controller's disk stalls once.
pub(super) fn equal(cluster: &Cluster, _: &mut Rng) {
    let leadership = quorum::Leadership::of(cluster);
    let set_all = |ms| (cluster.nodes.iter()).for_each(|node| node.disk.set_sync_time(ms));
    let sync_ms = match cluster.plan.seed % 3 {
        2 => {
            announce("one stall", format_args!("node {}", leadership.id));
            let disk = &cluster.node(leadership.id).disk;
            disk.stall_next_access("quorum-log", STALL_MS);
            0
        }
        index => SYNC_TIMES_MS[index as usize],
    };
    announce("equal disks", format_args!("{sync_ms} ms"));
    set_all(sync_ms);
    let end_ms = now_ms() + 3 * sync_ms + WATCHED_MS;
    while now_ms() < end_ms {
        quorum::change_within(cluster, STALL_MS + 1000 + 6 * sync_ms);
        leadership.check_stays(cluster);
        sleep(Duration::from_secs(1));
    }
    cluster.node(leadership.id).kill();
    quorum::change_within(cluster, quorum::failover_ms(sync_ms));
    set_all(0);
    cluster.node(leadership.id).start();
}
