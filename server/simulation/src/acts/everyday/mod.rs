//! What some seeds play in place of load and faults: one event of a cluster's ordinary life, with the shipped
//! settings, mostly beside a bystander whose writes have to go on.

mod bystander;
mod catch_up;
mod disks;
mod failover;
mod full_disks;
mod reassignment;
mod slow_disks;

use std::fmt;
use std::thread::sleep;
use std::time::Duration;

use clap::ValueEnum;
use fastrand::Rng;
use simulation_machine::network::LinkFault;

use self::bystander::Bystander;
use self::full_disks::Filler;
use crate::cluster::Cluster;
use crate::node::Node;
use crate::plan::one_of;
use crate::settings::{DEFAULT_MIN_INSYNC_REPLICAS, OFFSETS_PARTITIONS, Settings};
use crate::story::announce;

/// One of so many seeds has an event. It shares no factor with the periods of the seeds' clients and settings.
const PERIOD: u64 = 11;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Event {
    /// A node restarts while all links take up to 100 ms
    Distance,
    /// A topic of hundreds of partitions is created and deleted on slow disks
    ManyPartitions,
    /// The disk of a node hangs, as a whole or in one folder
    HungDisk,
    /// A node catches up with 2 MB of metadata over a slow link
    CatchUp,
    /// The same, by a snapshot
    CatchUpBySnapshot,
    /// After a fail-over, a follower with a slow or nearly full disk cuts the end off a large segment
    Truncation,
    /// Partitions with fewer replicas than min.insync.replicas move to other brokers
    Reassignment,
    /// A leader dies while librdkafka and other clients ask for metadata
    Failover,
    /// Producers fill the disks of one, two or all nodes, until the operator deletes something
    FullDisks,
    /// The same, but another program takes the last byte
    LastByte,
    /// A firewall blocks some connections between the nodes, and stays
    LastingFault,
    /// The syncs of one node take 0.5, 6 or 20 s
    SlowDisk,
    /// The syncs of all nodes are slow, or one stalls once
    EqualDisks,
}

impl Event {
    pub(crate) fn of_seed(seed: u64) -> Option<Self> {
        let turns = Self::value_variants();
        (seed % PERIOD == PERIOD - 1).then(|| turns[(seed / PERIOD) as usize % turns.len()])
    }

    /// Those of the nodes' settings that differ from the shipped ones.
    pub(crate) fn settings(self) -> Settings {
        match self {
            Self::CatchUpBySnapshot => vec![(
                "metadata.log.max.record.bytes.between.snapshots",
                catch_up::MISSED_BYTES.to_string(),
            )],
            // The nearly full disk of this event would be below the floor, and stop the bystander.
            Self::Truncation => vec![("log.dir.min.free.bytes", "0".to_owned())],
            Self::FullDisks | Self::LastByte => full_disks::settings(),
            Self::SlowDisk | Self::EqualDisks => slow_disks::settings(),
            Self::LastingFault => vec![
                (
                    "offsets.topic.num.partitions",
                    OFFSETS_PARTITIONS.to_string(),
                ),
                (
                    "min.insync.replicas",
                    DEFAULT_MIN_INSYNC_REPLICAS.to_string(),
                ),
            ],
            _ => Vec::new(),
        }
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.to_possible_value().expect("no event is skipped");
        f.write_str(value.get_name())
    }
}

/// Begins and ends with a cluster that is whole.
pub(crate) fn play(cluster: &Cluster, event: Event, rng: &mut Rng) {
    match event {
        Event::Distance => distance(cluster, rng),
        Event::ManyPartitions => disks::many_partitions(cluster, rng),
        Event::HungDisk => disks::hung(cluster, rng),
        Event::CatchUp => catch_up::by_entries(cluster, rng),
        Event::CatchUpBySnapshot => catch_up::by_snapshot(cluster, rng),
        Event::Truncation => disks::truncation(cluster, rng),
        Event::Reassignment => reassignment::below_min_isr(cluster, rng),
        Event::Failover => failover::tell_librdkafka(cluster, rng),
        Event::FullDisks => full_disks::play(cluster, Filler::Producers, rng),
        Event::LastByte => full_disks::play(cluster, Filler::OtherProgram, rng),
        Event::LastingFault => super::lasting::play(cluster, rng),
        Event::SlowDisk => slow_disks::one(cluster, rng),
        Event::EqualDisks => slow_disks::equal(cluster, rng),
    }
    cluster.wait_until_whole();
}

/// One of the nodes that `fit`; in a third of the seeds the active controller, if it does.
fn pick(cluster: &Cluster, rng: &mut Rng, fits: impl Fn(&Node) -> bool) -> i32 {
    let nodes = cluster.nodes.iter().filter(|node| fits(node));
    let ids = Vec::from_iter(nodes.map(|node| node.plan.id));
    let active = cluster.observer.active_controller();
    let favoured = active.filter(|id| ids.contains(id) && rng.u8(..3) == 0);
    favoured.unwrap_or_else(|| one_of(rng, &ids))
}

fn distance(cluster: &Cluster, rng: &mut Rng) {
    let node = cluster.node(pick(cluster, rng, |_| true));
    let fault = LinkFault::Slow {
        delay_ms: one_of(rng, &[50, 100, 100]),
        bytes_per_ms: 1000,
    };
    let bystander = Bystander::new(cluster, Some(node.plan.id), rng);
    announce(
        "restart at a distance",
        format_args!("node {}, {fault:?}", node.plan.id),
    );
    let links = cluster.plan.links();
    cluster.network.with_link_fault(&links, fault, || {
        bystander.writes_during(|| {
            if rng.bool() {
                node.stop()
            } else {
                node.kill()
            }
            sleep(Duration::from_millis(rng.u64(..3000)));
            node.start();
            cluster.wait_until_whole();
        });
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_event_has_its_turn_within_143_seeds() {
        assert_eq!(
            Vec::from_iter((0..143).filter_map(Event::of_seed)),
            Event::value_variants()
        );
    }
}
