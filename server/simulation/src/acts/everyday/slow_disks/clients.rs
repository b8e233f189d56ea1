//! What applications may expect while disks are slow.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use fastrand::Rng;
use futures_util::future::join_all;
use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::slow_disks::HUNG;
use highwater_storage::BrokerId;
use simulation_machine::now_ms;
use tokio::time::{sleep, timeout};

use crate::acts::client::{Client, Topic, Work};
use crate::acts::{TIMEOUT_MS, requests};
use crate::admin::on_machine;
use crate::cluster::Cluster;
use crate::plan::CLIENTS;
use crate::story::{self, Kind};

/// Each is also a group and a transactional id. The last letters spread those over the coordinators.
const TOPICS: [&str; 3] = ["slow0", "slow1", "slow2"];
/// With the time that each may take without a slow disk, on the slowest network. A transaction needs several syncs.
const WORK: [(Work, u64); 3] = [
    (Work::Write { acks: -1 }, 400),
    (Work::Commit, 400),
    (Work::Transact, 1200),
];
const INTERVAL: Duration = Duration::from_millis(1500);
const RETRY_BACKOFF: Duration = Duration::from_millis(200);

/// Clients that write, commit and run transactions in each of three partitions.
pub(super) struct Clients<'a> {
    cluster: &'a Cluster,
    topics: [Topic; 3],
}

impl<'a> Clients<'a> {
    /// Creates a partition for each of three brokers to lead, of which `slow` is one if it is a broker. Also has the
    /// internal topics created.
    pub(super) fn new(cluster: &'a Cluster, slow: i32, rng: &mut Rng) -> Self {
        let mut brokers = Vec::from_iter(cluster.plan.brokers());
        rng.shuffle(&mut brokers);
        brokers.sort_by_key(|id| *id != slow);
        brokers.truncate(3);
        let topics = TOPICS.map(|name| {
            let id = requests::create_topic(cluster, name, requests::topic_on(&brokers));
            brokers.rotate_left(1);
            Topic { name, id }
        });
        let clients = Self { cluster, topics };
        clients.work_during(now_ms() + TIMEOUT_MS, rng, || ());
        cluster.wait_until_whole();
        clients
    }

    /// Keeps the clients working while `event` runs. All their work has to be fast from `fast_from_ms` on.
    pub(super) fn work_during(&self, fast_from_ms: u64, rng: &mut Rng, event: impl FnOnce()) {
        let (is_over, brokers) = (
            &AtomicBool::new(false),
            &Vec::from_iter(self.cluster.plan.brokers()),
        );
        let mut rng = rng.fork();
        thread::scope(|scope| {
            scope.spawn(move || {
                let all = (self.topics.iter()).flat_map(|topic| WORK.map(|work| (*topic, work)));
                let clients = all.map(|(topic, (work, fast_ms))| {
                    let client = Client::new(topic, work, brokers, rng.fork());
                    keep_working(client, fast_from_ms, fast_ms, is_over)
                });
                on_machine(&self.cluster.network, CLIENTS, join_all(clients));
            });
            event();
            is_over.store(true, Ordering::Relaxed);
        });
    }

    /// Waits until `slow` is in sync again wherever the death of one of the `killed` has left no other two replicas.
    pub(super) fn check_rejoins(&self, slow: i32, killed: &[i32], sync_ms: u64, limit_ms: u64) {
        // A disk that was fenced as hung comes back only for the minimum, below which there are eligible replicas.
        let is_hung = Duration::from_millis(sync_ms) >= HUNG;
        let is_missed = |image: &ClusterImage, name| {
            let partition = image.partition(name, 0).expect("the topic stays");
            let dead = (partition.replicas.iter()).filter(|id| killed.contains(&id.0));
            let slow = BrokerId(slow);
            dead.count() == 1
                && partition.replicas.contains(&slow)
                && !partition.isr.contains(&slow)
                && !(is_hung && partition.eligible_leader_replicas.is_empty())
        };
        let end_ms = now_ms() + limit_ms;
        let topics = || TOPICS.into_iter().chain(["__transaction_state"]);
        while let Some(name) = topics().find(|name| is_missed(&image(self.cluster), *name)) {
            if now_ms() > end_ms {
                story::fail(
                    "a slow replica rejoins when it is needed",
                    format_args!("broker {slow} in {name}, not within {limit_ms} ms"),
                );
            }
            thread::sleep(RETRY_BACKOFF);
        }
    }
}

async fn keep_working(mut client: Client, fast_from_ms: u64, fast_ms: u64, is_over: &AtomicBool) {
    let name = format!("{:?} of {}", client.work, client.topic.name);
    loop {
        let began_ms = now_ms();
        let limit_ms = fast_from_ms.saturating_sub(began_ms) + fast_ms;
        let retries = async {
            while let Err(failure) = client.attempt().await {
                tracing::info!("{name} at {}: {failure:?}", client.broker);
                sleep(RETRY_BACKOFF).await;
            }
        };
        if (timeout(Duration::from_millis(limit_ms), retries).await).is_err() {
            story::fail(
                "writes go on beside a slow disk",
                format_args!("{name} at {} takes over {limit_ms} ms", client.broker),
            );
        }
        if let took_ms = now_ms() - began_ms
            && took_ms > fast_ms
        {
            tracing::info!("{name} has taken {took_ms} ms");
        }
        story::count(Kind::Operation, "request beside slow disks");
        if is_over.load(Ordering::Relaxed) {
            return;
        }
        sleep(INTERVAL).await;
    }
}

fn image(cluster: &Cluster) -> Arc<ClusterImage> {
    cluster.observer.image().expect("the nodes run")
}

/// Runs `event`, and fails the seed if any partition changes its leader or ISR meanwhile.
pub(super) fn check_partitions_stay(cluster: &Cluster, event: impl FnOnce()) {
    let state = |image: &ClusterImage| {
        let mut state = BTreeMap::new();
        for topic in image.topics() {
            for (index, partition) in topic.partitions.iter().enumerate() {
                let roles = format!("leader {:?}, ISR {:?}", partition.leader, partition.isr);
                state.insert(format!("{}-{index}", topic.name), roles);
            }
        }
        state
    };
    let first = image(cluster);
    let before = state(&first);
    event();
    cluster.observer.has_image_since(first.offset(), |image| {
        if let Some((name, now)) = (state(image).iter()).find(|(name, now)| before[*name] != **now)
        {
            story::fail(
                "slow disks make nothing come and go",
                format_args!("{name} went from {} to {now}", before[name]),
            );
        }
        false
    });
}

/// Runs `event`, and fails the seed if a broker is fenced meanwhile. The `slow` one may be, once: a disk is taken to hang
/// until its first syncs have ended.
pub(super) fn check_brokers_stay(cluster: &Cluster, slow: Option<i32>, event: impl FnOnce()) {
    let offset = image(cluster).offset();
    event();
    let (was_fenced, fencings) = (Cell::new(false), Cell::new(0));
    cluster.observer.has_image_since(offset, |image| {
        let mut fenced = image.brokers().values().filter(|broker| broker.fenced);
        let is_fenced = fenced.clone().next().is_some();
        fencings.set(fencings.get() + u32::from(!was_fenced.replace(is_fenced) && is_fenced));
        if let Some(broker) = fenced.find(|broker| Some(broker.id.0) != slow || fencings.get() > 1)
        {
            story::fail(
                "slow disks make nothing come and go",
                format_args!(
                    "broker {} is fenced at offset {}",
                    broker.id.0,
                    image.offset()
                ),
            );
        }
        false
    });
}
