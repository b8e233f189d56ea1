//! The disks of one, two or all nodes fill up, and never get space except by what the operator deletes.

mod coordinators;
mod topic;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{self, sleep};
use std::time::Duration;

use fastrand::Rng;
use futures_util::future::join;
use highwater_storage::log_manager::RESERVE_FILE;
use simulation_machine::now_ms;

use self::coordinators::Transaction;
use self::topic::Topic;
use crate::acts::{TIMEOUT_MS, eventually, requests};
use crate::admin::on_machine;
use crate::cluster::Cluster;
use crate::node::Node;
use crate::plan::{CLIENTS, METADATA_LOG, one_of};
use crate::settings::Settings;
use crate::story::{self, announce};

/// What fills the disks, and is deleted in the end.
const BULK: &str = "bulk";
/// Has few records, which all stay.
const KEPT: &str = "kept";
const DISK_BYTES: usize = 8 << 20;
/// By how much a disk differs from that, in the seeds with unequal disks.
const DISK_DIFFERENCE: usize = 2 << 20;
/// Of each partition of [`BULK`]. A broker has three, which together are larger than its disk.
const BULK_BYTES: usize = 4 << 20;
/// The same before another program fills the disk: they fit, and deleting them makes ample room.
const EARLY_BULK_BYTES: usize = 1_200_000;
/// How long the other program goes on, so that it also gets the space that brokers have preallocated and release.
const GREED_MS: u64 = 10_000;
/// Longer than a follower may lag.
const STANDSTILL: Duration = Duration::from_secs(35);
/// Of a partition during the standstill: one new leader, and two followers that leave the ISR.
const MAX_CHANGES: i32 = 3;
/// The longest pause of a partition while all nodes run. It is well below the time that a follower may lag.
const MAX_PAUSE_MS: u64 = 15_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Filler {
    Producers,
    OtherProgram,
}

/// What the operator does to [`BULK`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Remedy {
    DeleteTopic,
    DeleteRecords,
    LowerRetention,
}

/// What the clients may expect of a partition.
struct Promise {
    /// Whether it takes `acks=all`. It can always be read.
    takes_writes: bool,
    max_pause_ms: AtomicU64,
    is_over: AtomicBool,
}

struct Scene<'a> {
    cluster: &'a Cluster,
    filler: Filler,
    /// The nodes with small disks.
    small: Vec<&'a Arc<Node>>,
    bulk: Topic<'a>,
    kept: Topic<'a>,
    /// Of the producers that fill the disks.
    acks: i16,
}

/// Idle partitions, and five minutes of waiting for retention, would take most of a seed's processor time.
pub(super) fn settings() -> Settings {
    let settings = [
        ("offsets.topic.num.partitions", "2"),
        ("transaction.state.log.num.partitions", "1"),
        ("log.retention.check.interval.ms", "10000"),
    ];
    Vec::from(settings.map(|(key, value)| (key, value.to_owned())))
}

pub(super) fn play(cluster: &Cluster, filler: Filler, rng: &mut Rng) {
    let small = shrink_disks(cluster, rng);
    let segment_bytes = one_of(rng, &["1048576", "1073741824"]);
    let scene = Scene {
        cluster,
        filler,
        small,
        bulk: Topic::create(cluster, BULK, segment_bytes),
        kept: Topic::create(cluster, KEPT, segment_bytes),
        acks: one_of(rng, &[-1, -1, 1]),
    };
    cluster.wait_until_whole();
    // Otherwise the topic of the offsets is created on full disks.
    if filler == Filler::OtherProgram || rng.bool() {
        coordinators::join_and_commit(cluster, KEPT);
    }
    let transaction = (scene.has_coordinators()).then(|| Transaction::begin(cluster, &scene.kept));
    let promise = Promise {
        takes_writes: scene.small.len() == 1,
        max_pause_ms: AtomicU64::new(MAX_PAUSE_MS),
        is_over: AtomicBool::new(false),
    };
    thread::scope(|scope| {
        scope.spawn(|| {
            let load = join(scene.bulk.load(&promise), scene.kept.load(&promise));
            on_machine(&cluster.network, CLIENTS, load);
        });
        scene.fill();
        scene.stand_still();
        scene.check();
        if let Some(transaction) = transaction {
            transaction.commit(cluster, &scene.kept);
        }
        promise.max_pause_ms.store(TIMEOUT_MS, Ordering::Relaxed);
        for _ in 0..rng.u8(2..=3) {
            scene.restart(rng);
            scene.bulk.fill(BULK_BYTES, scene.acks);
            scene.check();
        }
        promise.is_over.store(true, Ordering::Relaxed);
    });
    let remedies = [
        Remedy::DeleteTopic,
        Remedy::DeleteRecords,
        Remedy::LowerRetention,
    ];
    scene.make_room(one_of(rng, &remedies));
    cluster.wait_until_whole();
    coordinators::join_and_commit(cluster, KEPT);
    scene.kept.read_back();
    if filler == Filler::OtherProgram {
        // No deletion frees the disk of a node that is only a controller.
        let controllers = scene.small.iter().filter(|node| !node.plan.is_broker);
        controllers.for_each(|node| node.allow_failure());
    }
}

/// Restarts the cluster with small disks in one broker, two brokers or all nodes, and returns those.
fn shrink_disks<'a>(cluster: &'a Cluster, rng: &mut Rng) -> Vec<&'a Arc<Node>> {
    let mut nodes = Vec::from_iter(&cluster.nodes);
    rng.shuffle(&mut nodes);
    nodes.sort_by_key(|node| !node.plan.is_broker);
    nodes.truncate([1, 2, usize::MAX][(cluster.plan.seed % 3) as usize]);
    cluster.stop();
    let difference = one_of(rng, &[0, DISK_DIFFERENCE]);
    for node in &nodes {
        let bytes = DISK_BYTES - difference + difference * rng.usize(..3);
        tracing::info!("node {} has a disk of {bytes} bytes", node.plan.id);
        node.disk.set_capacity(bytes);
    }
    cluster.nodes.iter().for_each(Node::start);
    cluster.wait_until_whole();
    nodes
}

impl Scene<'_> {
    /// Whether groups and transactions have to work on the full disks.
    fn has_coordinators(&self) -> bool {
        self.filler == Filler::Producers || self.small.len() == 1
    }

    fn fill(&self) {
        let ids = Vec::from_iter(self.small.iter().map(|node| node.plan.id));
        if self.filler == Filler::OtherProgram {
            self.bulk.fill(EARLY_BULK_BYTES, -1);
            announce("last byte taken", format_args!("nodes {ids:?}"));
            self.take_last_bytes();
        } else {
            announce(
                "disks filled",
                format_args!("nodes {ids:?}, acks={}", self.acks),
            );
        }
        self.bulk.fill(BULK_BYTES, self.acks);
        let free = self.small.iter().filter_map(|node| node.disk.free_bytes());
        let free = Vec::from_iter(free);
        tracing::info!("nodes {ids:?} have {free:?} bytes free");
        if free.iter().all(|bytes| *bytes > DISK_BYTES / 2) {
            story::fail(
                "a disk with room takes writes",
                format_args!("producers are refused, and nodes {ids:?} have {free:?} bytes free"),
            );
        }
    }

    /// The other program leaves a node alone once that has released the reserve of its metadata log. Without that
    /// space the node could neither start nor learn of a deletion.
    fn take_last_bytes(&self) {
        let end_ms = now_ms() + GREED_MS;
        let has_reserve = |node: &Node| {
            node.disk
                .root()
                .join(METADATA_LOG)
                .join(RESERVE_FILE)
                .exists()
        };
        let had_reserve = Vec::from_iter(self.small.iter().map(|node| has_reserve(node)));
        while now_ms() < end_ms {
            for (node, had_reserve) in self.small.iter().zip(&had_reserve) {
                if has_reserve(node) || !had_reserve {
                    node.disk.take_free_space();
                }
            }
            sleep(Duration::from_millis(100));
        }
    }

    /// Waits under load. Producers are refused if all disks are full, and no leader or ISR changes back and forth.
    fn stand_still(&self) {
        let epochs = || {
            let image = self.cluster.observer.image().expect("the cluster runs");
            let partitions = image.topics().flat_map(|topic| topic.partitions.iter());
            Vec::from_iter(partitions.map(|partition| partition.partition_epoch.0))
        };
        let before = epochs();
        sleep(STANDSTILL);
        let changes = epochs()
            .into_iter()
            .zip(before)
            .map(|(now, then)| now - then);
        if let Some(changes) = changes.max().filter(|most| *most > MAX_CHANGES) {
            story::fail(
                "leaders and ISRs do not flap",
                format_args!("a partition has changed {changes} times"),
            );
        }
        if self.small.len() >= self.cluster.plan.brokers().count() && self.kept.refusal().is_none()
        {
            story::fail(
                "full disks stop producers",
                format_args!("all partitions take writes"),
            );
        }
    }

    fn check(&self) {
        self.bulk.read_back();
        self.kept.read_back();
        if self.has_coordinators() {
            coordinators::join_and_commit(self.cluster, KEPT);
        }
    }

    /// Stops or kills one node or all, and waits until they have started again.
    fn restart(&self, rng: &mut Rng) {
        let all = Vec::from_iter(&self.cluster.nodes);
        let nodes = match rng.u8(..3) {
            0 => vec![one_of(rng, &self.small)],
            1 => vec![one_of(rng, &all)],
            _ => all,
        };
        let ids = Vec::from_iter(nodes.iter().map(|node| node.plan.id));
        announce("restart on full disks", format_args!("nodes {ids:?}"));
        if rng.bool() {
            nodes.iter().for_each(|node| node.kill());
        } else {
            // Without a free byte, a node cannot write its checkpoints, and says so by its exit status.
            for node in &nodes {
                if self.filler == Filler::OtherProgram && node.disk.free_bytes().is_some() {
                    node.allow_failure();
                }
            }
            match nodes[..] {
                [node] => node.stop(),
                _ => self.cluster.stop(),
            }
        }
        sleep(Duration::from_millis(rng.u64(..3000)));
        nodes.iter().for_each(|node| node.start());
        for id in ids {
            eventually(format_args!("node {id} starts on full disks"), || {
                self.cluster.observer.is_up(id).then_some(())
            });
        }
    }

    /// Returns when every partition of [`KEPT`] takes writes again.
    fn make_room(&self, remedy: Remedy) {
        announce("room made", format_args!("{remedy:?}"));
        let deadline_ms = now_ms() + TIMEOUT_MS;
        match remedy {
            Remedy::DeleteTopic => requests::delete_topic(self.cluster, BULK),
            Remedy::DeleteRecords => {}
            Remedy::LowerRetention => self.bulk.lower_retention(),
        }
        loop {
            // Again and again, since it reaches only to the high watermark, which rises when followers have room.
            if remedy == Remedy::DeleteRecords {
                self.bulk.delete_records();
            }
            let trouble = self.cluster.unhealthy();
            let Some(trouble) = trouble.or_else(|| self.kept.refusal()) else {
                return;
            };
            if now_ms() > deadline_ms {
                story::fail(
                    "a deletion makes room",
                    format_args!("after {remedy:?}: {trouble}"),
                );
            }
            sleep(Duration::from_secs(3));
        }
    }
}
