//! The syncs of one disk, or of all, become slow and stay so. One slow disk has to cost no more than its node, and equal
//! disks must change nothing.

mod clients;
mod quorum;

use std::thread::sleep;
use std::time::Duration;

use fastrand::Rng;
use simulation_machine::now_ms;

use self::clients::{Clients, check_brokers_stay, check_partitions_stay};
use super::pick;
use crate::acts::TIMEOUT_MS;
use crate::cluster::Cluster;
use crate::settings::Settings;
use crate::story::announce;

const SYNC_TIMES_MS: [u64; 3] = [500, 6000, 20_000];
const STALL_MS: u64 = 2000;
/// For how long the cluster is watched once it has had the time to adapt, besides two syncs.
const WATCHED_MS: u64 = 15_000;

/// Idle partitions would take most of a seed's processor time.
pub(super) fn settings() -> Settings {
    let settings = [
        ("offsets.topic.num.partitions", "3"),
        ("transaction.state.log.num.partitions", "3"),
    ];
    Vec::from(settings.map(|(key, value)| (key, value.to_owned())))
}

/// The seed modulo 3 chooses the time of a sync. In even seeds the disk is that of the active controller.
pub(super) fn one(cluster: &Cluster, rng: &mut Rng) {
    let seed = cluster.plan.seed;
    let sync_ms = SYNC_TIMES_MS[(seed % 3) as usize];
    let id = match cluster.observer.active_controller() {
        Some(active) if seed.is_multiple_of(2) => active,
        _ => pick(cluster, rng, |_| true),
    };
    let (disk, clients) = (&cluster.node(id).disk, Clients::new(cluster, id, rng));
    announce("one slow disk", format_args!("node {id}, {sync_ms} ms"));
    disk.set_sync_time(sync_ms);
    let (adapted_ms, is_busy) = (now_ms() + 15_000 + 3 * sync_ms, rng.bool());
    let event = || {
        quorum::check_leader_gives_way(cluster, id, sync_ms, is_busy);
        quorum::check_changes_are_fast(cluster, adapted_ms);
        check_partitions_stay(cluster, || {
            quorum::check_changes_are_fast(cluster, adapted_ms + WATCHED_MS + 2 * sync_ms);
        });
    };
    check_brokers_stay(cluster, Some(id), || {
        clients.work_during(adapted_ms, rng, event)
    });
    let killed = quorum::check_slow_voter_counts(cluster, id, sync_ms, rng);
    clients.check_rejoins(id, &killed, sync_ms, quorum::failover_ms(sync_ms));
    tracing::info!("the disk of node {id} is fast again");
    disk.set_sync_time(0);
    sleep(Duration::from_millis(sync_ms));
    killed.into_iter().for_each(|id| cluster.node(id).start());
}

/// The seed modulo 3 chooses the time of a sync on all disks, or that the active controller's disk stalls once.
pub(super) fn equal(cluster: &Cluster, rng: &mut Rng) {
    let leadership = quorum::Leadership::of(cluster);
    let clients = Clients::new(cluster, leadership.id, rng);
    let set_all = |ms| (cluster.nodes.iter()).for_each(|node| node.disk.set_sync_time(ms));
    let sync_ms = [SYNC_TIMES_MS[0], SYNC_TIMES_MS[1], 0][(cluster.plan.seed % 3) as usize];
    let end_ms = now_ms() + 15_000 + 3 * sync_ms + WATCHED_MS;
    let event = || {
        announce("equal disks", format_args!("{sync_ms} ms"));
        set_all(sync_ms);
        if sync_ms == 0 {
            announce("one stall", format_args!("node {}", leadership.id));
            for file in ["quorum-log", "journal-"] {
                (cluster.node(leadership.id).disk).stall_next_access(file, STALL_MS);
            }
        }
        while now_ms() < end_ms {
            quorum::change_within(cluster, STALL_MS + 1000 + 6 * sync_ms);
            leadership.check_stays(cluster);
            sleep(Duration::from_secs(1));
        }
        tracing::info!("the disks are fast again");
        set_all(0);
    };
    check_brokers_stay(cluster, None, || {
        check_partitions_stay(cluster, || {
            clients.work_during(end_ms + TIMEOUT_MS, rng, event);
            sleep(Duration::from_millis(WATCHED_MS));
        });
    });
    leadership.check_stays(cluster);
    tracing::info!("the disks are slow again");
    set_all(sync_ms);
    cluster.node(leadership.id).kill();
    quorum::change_within(cluster, quorum::failover_ms(sync_ms));
    set_all(0);
    cluster.node(leadership.id).start();
}
