//! A producer that has nothing to do with the event, and fails the seed if it has to wait.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use fastrand::Rng;
use futures_util::future::join_all;
use highwater_wire::client::{Client, ClientConfig};
use simulation_machine::now_ms;
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use crate::acts::requests::{self, TIMEOUT_MS, config};
use crate::admin::on_machine;
use crate::cluster::Cluster;
use crate::plan::{CLIENT_PORT, CLIENTS, ip};
use crate::story::{self, Kind};

/// With one partition each, since the partitions of a topic begin with the same number of replicas.
pub(super) const TOPICS: [&str; 4] = ["bystander0", "bystander1", "bystander2", "bystander3"];
/// The longest that a write may take, with its retries, in a partition that has no replica on the event's node.
const MAX_PAUSE_MS: u64 = 3000;
/// The same in a partition that has one.
const MAX_FAIL_OVER_MS: u64 = 30_000;
/// Between two writes to a partition.
pub(super) const INTERVAL: Duration = Duration::from_secs(1);
const RETRY_BACKOFF: Duration = Duration::from_millis(300);
/// A write has a record for each. A leader whose heartbeats go unanswered refuses only the first, and a follower that
/// is stuck holds up only the second.
const ACKS: [i16; 2] = [1, -1];
const RECORD_BYTES: usize = 100;
const LARGE_RECORD_BYTES: usize = 500_000;

/// The broker that a partition's writer has a connection to.
type Connection = Option<(i32, Client)>;

pub(super) struct Bystander<'a> {
    cluster: &'a Cluster,
    /// The node that the event takes out of service.
    struck: Option<i32>,
    topic_ids: Vec<Uuid>,
    /// The replicas of each partition, the first leader first. A broker that is struck leads the first partition.
    pub(super) partitions: Vec<Vec<i32>>,
}

impl<'a> Bystander<'a> {
    /// Creates a partition for each of three brokers to lead, and one that is not on the struck node.
    pub(super) fn new(cluster: &'a Cluster, struck: Option<i32>, rng: &mut Rng) -> Self {
        let mut brokers = Vec::from_iter(cluster.plan.brokers());
        rng.shuffle(&mut brokers);
        brokers.sort_by_key(|id| Some(*id) != struck);
        let [a, b, c] = *brokers.first_chunk().expect("a plan has three brokers");
        let partitions = vec![vec![a, b, c], vec![b, c, a], vec![c, a, b], vec![b, c]];
        Self::on(cluster, struck, partitions, "2", rng)
    }

    /// Creates partitions with these replicas.
    pub(super) fn on(
        cluster: &'a Cluster,
        struck: Option<i32>,
        partitions: Vec<Vec<i32>>,
        min_isr: &'static str,
        rng: &mut Rng,
    ) -> Self {
        let mut configs = vec![config("min.insync.replicas", min_isr)];
        configs.extend((rng.u8(..3) == 0).then(|| config("flush.messages", "1")));
        let create = |(name, replicas): (_, &Vec<i32>)| {
            let topic = requests::topic_on(replicas).with_configs(configs.clone());
            requests::create_topic(cluster, name, topic)
        };
        let topic_ids = TOPICS.into_iter().zip(&partitions).map(create).collect();
        cluster.wait_until_whole();
        Self {
            cluster,
            struck,
            topic_ids,
            partitions,
        }
    }

    /// Writes to each partition while `event` runs, and once more after it.
    pub(super) fn writes_during(&self, event: impl FnOnce()) {
        let is_over = &AtomicBool::new(false);
        let keep_writing = async |index| {
            let (mut connection, mut longest_ms, mut is_last) = (None, 0, false);
            while !is_last {
                sleep(INTERVAL).await;
                is_last = is_over.load(Ordering::Relaxed);
                let took_ms = self.write(index, RECORD_BYTES, &mut connection).await;
                longest_ms = longest_ms.max(took_ms);
            }
            tracing::info!("the longest write to bystander{index} has taken {longest_ms} ms");
        };
        thread::scope(|scope| {
            scope.spawn(|| {
                let writers = (0..self.partitions.len()).map(&keep_writing);
                on_machine(&self.cluster.network, CLIENTS, join_all(writers));
            });
            thread::sleep(2 * INTERVAL);
            event();
            is_over.store(true, Ordering::Relaxed);
        });
    }

    /// Appends about so many bytes to the first partition.
    pub(super) fn append(&self, bytes: usize) {
        on_machine(&self.cluster.network, CLIENTS, async {
            let mut connection = None;
            for _ in 0..bytes / LARGE_RECORD_BYTES / ACKS.len() {
                self.write(0, LARGE_RECORD_BYTES, &mut connection).await;
            }
        });
    }

    /// The leader of a partition by the newest metadata of any node.
    pub(super) fn leader(&self, index: usize) -> Option<i32> {
        let image = self.cluster.observer.image()?;
        Some(image.partition(TOPICS[index], 0)?.leader?.0)
    }

    /// Retries until the records are acknowledged, and returns how long that has taken.
    async fn write(&self, index: usize, bytes: usize, connection: &mut Connection) -> u64 {
        let is_touched = (self.struck).is_some_and(|id| self.partitions[index].contains(&id));
        let (invariant, limit_ms) = if is_touched {
            ("a fail-over ends", MAX_FAIL_OVER_MS)
        } else {
            ("a bystander does not pause", MAX_PAUSE_MS)
        };
        let began_ms = now_ms();
        let retries = async {
            for acks in ACKS {
                while let Err(reason) = self.attempt(index, bytes, acks, connection).await {
                    tracing::info!(acks, "a write to bystander{index} fails: {reason}");
                    *connection = None;
                    sleep(RETRY_BACKOFF).await;
                }
            }
        };
        if timeout(Duration::from_millis(limit_ms), retries)
            .await
            .is_err()
        {
            let replicas = &self.partitions[index];
            story::fail(
                invariant,
                format_args!("bystander{index} on {replicas:?} takes no write for {limit_ms} ms"),
            );
        }
        story::count(Kind::Operation, "produce as a bystander");
        now_ms() - began_ms
    }

    async fn attempt(
        &self,
        index: usize,
        bytes: usize,
        acks: i16,
        connection: &mut Connection,
    ) -> anyhow::Result<()> {
        let Some(leader) = self.leader(index) else {
            anyhow::bail!("it has no leader");
        };
        connection.take_if(|(broker, _)| *broker != leader);
        let (_, client) = connection.get_or_insert_with(|| {
            let config = Arc::new(ClientConfig::named(TOPICS[index]));
            let client = Client::new(ip(leader).to_string(), CLIENT_PORT, config);
            (leader, client)
        });
        let request = requests::produce(self.topic_ids[index], bytes, acks);
        let patience = Duration::from_millis(TIMEOUT_MS as u64) + RETRY_BACKOFF;
        let response = timeout(patience, client.call(&request)).await??;
        let error_code = response.responses[0].partition_responses[0].error_code;
        anyhow::ensure!(error_code == 0, "error {error_code} at {leader}");
        Ok(())
    }
}
