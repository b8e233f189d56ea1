//! What the quorum owes while disks are slow.

use std::thread::{self, sleep};
use std::time::Duration;

use fastrand::Rng;
use simulation_machine::now_ms;

use crate::acts::eventually;
use crate::admin::{change_metadata, set_max_connections, with_controller};
use crate::cluster::Cluster;
use crate::story::{self, Kind};

/// A probe is due within a second, a disk has to be slow for five, and an election takes up to two.
const GIVE_WAY_MS: u64 = 8000;
/// A change without a slow disk, on the slowest network.
const FAST_MS: u64 = 400;
const INTERVAL: Duration = Duration::from_millis(500);

/// The active controller and its epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Leadership {
    pub(super) id: i32,
    epoch: i32,
}

impl Leadership {
    pub(super) fn of(cluster: &Cluster) -> Self {
        eventually("a controller is active", || Self::find(cluster))
    }

    fn find(cluster: &Cluster) -> Option<Self> {
        Some(Self {
            id: cluster.observer.active_controller()?,
            epoch: cluster.observer.image()?.epoch(),
        })
    }

    pub(super) fn check_stays(self, cluster: &Cluster) {
        let now = Self::find(cluster);
        if now != Some(self) {
            story::fail(
                "the active controller stays",
                format_args!("{self:?} has become {now:?}"),
            );
        }
    }
}

/// Waits until a controller other than `slow` is active. With `is_busy`, the slow one is kept writing meanwhile.
pub(super) fn check_leader_gives_way(cluster: &Cluster, slow: i32, sync_ms: u64, is_busy: bool) {
    let began_ms = now_ms();
    let is_replaced = || (cluster.observer.active_controller()).is_some_and(|id| id != slow);
    thread::scope(|scope| {
        scope.spawn(|| {
            while is_busy && !is_replaced() {
                change_metadata(&cluster.network, slow, i32::MAX / 2);
                sleep(INTERVAL);
            }
        });
        while !is_replaced() {
            if now_ms() > began_ms + GIVE_WAY_MS + sync_ms {
                story::fail(
                    "a slow controller gives way",
                    format_args!("node {slow} is not replaced"),
                );
            }
            sleep(Duration::from_millis(50));
        }
        tracing::info!(
            "a sound controller is active after {} ms",
            now_ms() - began_ms
        );
    });
}

/// Changes the metadata again and again until `end_ms`, with no election and no wait for a slow disk.
pub(super) fn check_changes_are_fast(cluster: &Cluster, end_ms: u64) {
    let leadership = Leadership::of(cluster);
    while now_ms() < end_ms {
        change_within(cluster, FAST_MS);
        leadership.check_stays(cluster);
        sleep(2 * INTERVAL);
    }
}

/// Kills sound voters until there is no majority without `slow`, if that is a voter. Returns them.
pub(super) fn check_slow_voter_counts(
    cluster: &Cluster,
    slow: i32,
    sync_ms: u64,
    rng: &mut Rng,
) -> Vec<i32> {
    let mut killed = cluster.voters();
    if !killed.contains(&slow) {
        return Vec::new();
    }
    let spare = (killed.len() - 1) / 2;
    killed.retain(|id| *id != slow);
    rng.shuffle(&mut killed);
    killed.truncate(spare);
    tracing::info!("the sound voters {killed:?} die");
    killed.iter().for_each(|id| cluster.node(*id).kill());
    change_within(cluster, failover_ms(sync_ms));
    killed
}

/// How long an election and a change may take if they need slow disks. On each of two disks in turn, those are the syncs
/// of a vote, the two entries that begin an epoch, one that fences a dead broker, and the change.
pub(super) fn failover_ms(sync_ms: u64) -> u64 {
    15_000 + 12 * sync_ms
}

/// Has the active controller commit a change, or fails the seed.
pub(super) fn change_within(cluster: &Cluster, limit_ms: u64) {
    let began_ms = now_ms();
    let request = set_max_connections(1_000_000 + began_ms as i32);
    loop {
        let Some(left_ms) = (began_ms + limit_ms).checked_sub(now_ms()) else {
            story::fail(
                "the metadata changes beside slow disks",
                format_args!("no change within {limit_ms} ms"),
            );
        };
        let response = cluster.observer.active_controller().and_then(|id| {
            with_controller(&cluster.network, id, left_ms, async |controller| {
                controller.call(&request).await
            })
        });
        if response.is_some_and(|response| response.responses[0].error_code == 0) {
            tracing::info!("a change has taken {} ms", now_ms() - began_ms);
            return story::count(Kind::Operation, "metadata change beside slow disks");
        }
        sleep(INTERVAL);
    }
}
