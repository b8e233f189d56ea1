//! An act before the load: one broker leads all partitions of a topic that is written without a pause, in batches of
//! mixed sizes, and read with tight limits. Each reader has to get each partition in its turn.
//!
//! No fault runs meanwhile, so any error fails the seed. The readers are slower than the writer, since a partition
//! starves only while others have data at every fetch.

mod consumer;
mod follower;
mod share;

use std::cell::Cell;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use fastrand::Rng;
use futures_util::future::join_all;
use highwater_replication::runtime::partition::Partition;
use highwater_storage::TopicId;
use highwater_storage::record_batch::RecordBatchBuilder;
use highwater_wire::client::{Client, ClientConfig};
use kafka_protocol::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{BrokerId, ProduceRequest};
use kafka_protocol::protocol::Message;
use simulation_machine::network::LinkFault;
use tokio::time::sleep;
use uuid::Uuid;

use self::consumer::Consumer;
use self::share::ShareConsumer;
use super::eventually;
use super::requests::{TIMEOUT_MS, create_topic, delete_topic};
use crate::admin::on_own_machine;
use crate::cluster::Cluster;
use crate::history::Turns;
use crate::plan::{CLIENT_PORT, ip, one_of};
use crate::story::{self, Kind};
use crate::verdict::Verdict;

const TOPIC: &str = "busy";
const KEEPS_MOVING: &str = "busy partitions are read";
const WRITES: u32 = 70;
const WRITE_INTERVAL: Duration = Duration::from_millis(40);
/// Between the leader and its followers, in each direction, so that a fetch takes longer than [`WRITE_INTERVAL`].
const DISTANCE: LinkFault = LinkFault::Slow {
    delay_ms: 20,
    bytes_per_ms: 1000,
};

/// What is written to a partition: one of these values, at one in so many writes.
type Traffic = (&'static [usize], u32);
/// It fits into every limit but the one of a single byte.
const SMALL: Traffic = (&[10], 1);
/// It exceeds most limits, and then passes only as the first batch of a response.
const LARGE: Traffic = (&[3000], 8);
const TRAFFIC: &[Traffic] = &[SMALL, LARGE, (&[200, 500], 2), (&[10, 10, 400, 1500], 3)];

/// The topic, and what its writer and its readers have in common.
struct Busy<'a> {
    cluster: &'a Cluster,
    topic_id: Uuid,
    leader: i32,
    partitions: usize,
    is_written: Cell<bool>,
}

/// Begins and ends with a whole cluster.
pub(crate) fn play(cluster: &Cluster, rng: &mut Rng) {
    let mut replicas = Vec::from_iter(cluster.plan.brokers());
    rng.shuffle(&mut replicas);
    replicas.truncate(3);
    let mut traffic = vec![SMALL, SMALL, LARGE];
    traffic.extend((0..rng.usize(..=2)).map(|_| one_of(rng, TRAFFIC)));
    rng.shuffle(&mut traffic);
    tracing::info!(
        "{TOPIC} on {replicas:?} gets values of (bytes, at one in so many writes) {traffic:?}"
    );
    let assignments = (0..traffic.len() as i32).map(|index| {
        CreatableReplicaAssignment::default()
            .with_partition_index(index)
            .with_broker_ids(replicas.iter().copied().map(BrokerId).collect())
    });
    let topic = CreatableTopic::default()
        .with_num_partitions(-1)
        .with_replication_factor(-1)
        .with_assignments(assignments.collect());
    let busy = Busy {
        cluster,
        topic_id: create_topic(cluster, TOPIC, topic),
        leader: replicas[0],
        partitions: traffic.len(),
        is_written: Cell::new(true),
    };
    cluster.wait_until_whole();
    // A follower that asks too early for a new partition leaves it out for `replica.fetch.backoff.ms`.
    on_own_machine(&cluster.network, async {
        let request = busy.produce(traffic.iter().map(|_| Some(1))).with_acks(1);
        let writer = busy.connect(busy.leader, "first-writer");
        succeed("the writer", writer.call(&request).await);
    });
    eventually("a new topic is replicated", || {
        (!busy.high_watermarks().contains(&0)).then_some(())
    });
    let followers = &replicas[1..];
    let both_ways = |id: &i32| [(ip(busy.leader), ip(*id)), (ip(*id), ip(busy.leader))];
    let links = Vec::from_iter(followers.iter().flat_map(both_ways));
    cluster.network.with_link_fault(&links, DISTANCE, || {
        on_own_machine(
            &cluster.network,
            Box::pin(busy.run(&traffic, followers, rng)),
        );
    });
    delete_topic(cluster, TOPIC);
    cluster.wait_until_whole();
}

impl Busy<'_> {
    async fn run(&self, traffic: &[Traffic], followers: &[i32], rng: &mut Rng) {
        let writer = self.connect(self.leader, "writer");
        let mut share_consumer = None;
        if self.cluster.plan.has_share_group() {
            share_consumer = Some(ShareConsumer::join(self, &writer, rng.fork()).await);
        }
        let consumers = [true, false].map(|in_session| Consumer::new(self, in_session, rng.fork()));
        tokio::join!(
            self.keep_writing(&writer, traffic, rng),
            join_all(consumers.map(Consumer::run)),
            join_all(share_consumer.map(ShareConsumer::run)),
            join_all(followers.iter().map(|id| follower::watch(self, *id))),
        );
    }

    async fn keep_writing(&self, writer: &Client, traffic: &[Traffic], rng: &mut Rng) {
        for _ in 0..WRITES {
            let size =
                |(sizes, period): &Traffic| (rng.u32(..*period) == 0).then(|| one_of(rng, sizes));
            self.write(writer, traffic.iter().map(size)).await;
            sleep(WRITE_INTERVAL).await;
        }
        self.is_written.set(false);
    }

    async fn write(&self, writer: &Client, sizes: impl Iterator<Item = Option<usize>>) {
        let (request, version) = (self.produce(sizes), ProduceRequest::VERSIONS.max);
        let sent = writer.send_unanswered_within(version..=version, |_| request);
        succeed("the writer", sent.await);
    }

    /// A request with `acks=0`, and a value of its size for each partition that has one.
    fn produce(&self, sizes: impl Iterator<Item = Option<usize>>) -> ProduceRequest {
        let partitions = (0..).zip(sizes).filter_map(|(index, size)| {
            let data = PartitionProduceData::default().with_index(index);
            Some(data.with_records(Some(batch(size?))))
        });
        let topic = TopicProduceData::default()
            .with_topic_id(self.topic_id)
            .with_partition_data(partitions.collect());
        ProduceRequest::default()
            .with_acks(0)
            .with_timeout_ms(TIMEOUT_MS)
            .with_topic_data(vec![topic])
    }

    fn connect(&self, broker: i32, name: &str) -> Client {
        let config = Arc::new(ClientConfig::named(format!("{TOPIC}-{name}")));
        Client::new(ip(broker).to_string(), CLIENT_PORT, config)
    }

    /// An offset of each of the replicas on `node` at this moment; 0 for one that is not there yet.
    fn offsets(&self, node: i32, offset: impl Fn(&Partition) -> i64) -> Vec<i64> {
        let replica = |index| (self.cluster.exposure).replica(node, TopicId(self.topic_id), index);
        let replicas = (0..self.partitions as i32).map(replica);
        replicas.map(|it| it.map_or(0, |it| offset(&it))).collect()
    }

    fn high_watermarks(&self) -> Vec<i64> {
        self.offsets(self.leader, |it| it.log().high_watermark())
    }

    /// Calls `fetch` for as long as the topic is written, and judges it. `fetch` moves the offsets that the reader
    /// wants next, which begin as `positions`, past what it gets.
    async fn keep_reading(
        &self,
        reader: &str,
        mut positions: Vec<i64>,
        mut fetch: impl AsyncFnMut(&mut [i64]),
    ) {
        let (mut turns, at_first) = (Turns::new(self.partitions), self.high_watermarks());
        while self.is_written.get() {
            sleep(WRITE_INTERVAL * 2).await;
            let readable = self.high_watermarks();
            let before = positions.clone();
            fetch(&mut positions).await;
            story::count(Kind::Operation, "fetch from busy partitions");
            tracing::debug!("{reader}: from {before:?} to {positions:?} of {readable:?}");
            let verdict = judge(&mut turns, &readable, (&before, &positions), 1);
            enforce(reader, verdict);
        }
        // While the high watermarks stand still, nothing is readable and so nothing is passed over.
        if self.high_watermarks() == at_first {
            story::fail(
                KEEPS_MOVING,
                format_args!("{reader} had nothing new to read"),
            );
        }
        report(reader, &turns);
    }
}

/// Judges `fetches` that have moved a reader from some offsets to others, sent when it could read up to `readable`.
fn judge(
    turns: &mut Turns,
    readable: &[i64],
    (from, to): (&[i64], &[i64]),
    fetches: u64,
) -> Verdict {
    for (index, readable) in readable.iter().enumerate() {
        if from[index] < *readable && from[index] == to[index] {
            turns.on_passed_over(index, fetches)?;
        } else {
            turns.on_served(index);
        }
    }
    Ok(())
}

fn enforce(reader: &str, verdict: Verdict) {
    if let Err(violation) = verdict.map_err(|violation| violation.at(reader)) {
        story::fail(violation.invariant, violation.message);
    }
}

fn report(reader: &str, turns: &Turns) {
    let longest = turns.longest();
    tracing::info!("{reader}: a partition of {TOPIC} has waited for {longest} fetches at most");
}

/// Fails the seed on an error.
fn succeed<T>(client: &str, outcome: Result<T, impl Display>) -> T {
    outcome.unwrap_or_else(|error| {
        story::fail(
            "no errors without faults",
            format_args!("{client} of {TOPIC}: {error}"),
        )
    })
}

fn check(error_code: i16) -> anyhow::Result<()> {
    anyhow::ensure!(error_code == 0, "error {error_code}");
    Ok(())
}

fn batch(value_bytes: usize) -> Bytes {
    let mut batch = RecordBatchBuilder::new();
    let value = vec![1; value_bytes];
    batch.append(highwater_host::clock::now_ms(), None, Some(&value));
    batch.build().expect("one record fits into a batch")
}
