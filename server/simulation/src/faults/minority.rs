//! One node stays broken, and the others have to serve without it.

use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use highwater_replication::cluster::ClusterImage;
use highwater_storage::record_batch::RecordBatchBuilder;
use highwater_wire::client::{Client, ClientConfig};
use kafka_protocol::messages::create_partitions_request::{
    CreatePartitionsAssignment, CreatePartitionsTopic,
};
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{
    BrokerId, CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest, ProduceRequest,
    TopicName,
};
use kafka_protocol::protocol::Request;
use simulation_machine::network::LinkFault;
use simulation_machine::now_ms;

use super::network::{both_ways, others, with_link_fault};
use super::stage::{Stage, announce, wait};
use crate::admin::{on_own_machine, set_max_connections, with_shipped_cleanup};
use crate::cluster::Cluster;
use crate::plan::{CLIENT_PORT, ip, one_of};
use crate::settings::Timing;
use crate::story;

const INVARIANT: &str = "a majority serves";
/// With three replicas and `min.insync.replicas=2`. The clients do not know it.
const TOPIC: &str = "canary";
/// The first rounds may still fit into the space that the broken node has left.
const ROUNDS: i32 = 4;
const RECORD_BYTES: usize = 1500;
/// For the election of a controller, and for retries.
const MARGIN_MS: u64 = 15_000;
const REQUEST_TIMEOUT_MS: i32 = 3000;
const RETRY_MS: u64 = 1000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Break {
    FullDisk,
    FailedDisk,
    /// Only where the logs of topics are.
    HungDisk,
    Frozen,
    CutOff,
}

/// Breaks a node of a whole cluster, and repairs it only when the others have served. No other fault may run.
pub(super) fn stays_broken(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let cluster = stage.cluster;
    cluster.wait_until_whole();
    let voters = cluster.voters();
    let is_spare = |id| voters.len() >= 3 || !voters.contains(&id);
    let active = cluster
        .observer
        .active_controller()
        .filter(|id| is_spare(*id) && rng.bool());
    let node = stage.claim(rng, |node| {
        is_spare(node.id) && active.is_none_or(|id| id == node.id)
    })?;
    let id = node.plan.id;
    let how = one_of(
        rng,
        &[
            Break::FullDisk,
            Break::FullDisk,
            Break::FailedDisk,
            Break::HungDisk,
            Break::Frozen,
            Break::CutOff,
        ],
    );
    let mut canary = Canary::new(cluster, id);
    canary.create();
    cluster.wait_until_whole();
    announce("broken minority", format_args!("node {id}, {how:?}"));
    let timing = Timing::of_seed();
    // A follower that lives but cannot append leaves the ISR by its lag.
    let lag_ms = match how {
        Break::FullDisk | Break::FailedDisk | Break::HungDisk => timing.replica_lag_ms * 3 / 2,
        Break::Frozen | Break::CutOff => 0,
    };
    let mut serve = || canary.serve(timing.session_ms + lag_ms + MARGIN_MS);
    match how {
        Break::FullDisk => {
            stage.cluster.exposure.on_short_of_space(node.plan.id);
            node.disk.set_full(true);
            serve();
            node.disk.set_full(false);
        }
        Break::FailedDisk => {
            node.allow_failure();
            node.disk.set_failed(true);
            serve();
            node.kill();
            node.disk.clear_faults();
            node.start();
        }
        Break::HungDisk => {
            // The folder of the partition that is added meanwhile.
            let index = cluster.plan.brokers().count();
            node.disk.set_hung(Some(format!("{TOPIC}-{index}")));
            cluster.exposure.while_hindered(&[id], serve);
            node.disk.set_hung(None);
        }
        Break::Frozen => {
            let process = node.process().expect("the cluster is whole");
            process.pause();
            cluster.exposure.while_hindered(&[id], serve);
            process.resume();
        }
        Break::CutOff => {
            let links = both_ways(id, &others(stage, id));
            with_link_fault(stage, &links, LinkFault::Cut, serve);
        }
    }
    tracing::info!("node {id} is repaired");
    canary.delete();
    Some(())
}

/// A client that asks only the nodes which are not broken, except where one of those leads.
struct Canary<'a> {
    cluster: &'a Cluster,
    broken: i32,
    /// Since when it waits, and for how long it may.
    since_ms: u64,
    within_ms: u64,
}

impl<'a> Canary<'a> {
    fn new(cluster: &'a Cluster, broken: i32) -> Self {
        Self {
            cluster,
            broken,
            since_ms: now_ms(),
            within_ms: MARGIN_MS,
        }
    }

    fn create(&self) {
        let topic = CreatableTopic::default()
            .with_name(TopicName(TOPIC.into()))
            .with_num_partitions(self.cluster.plan.brokers().count() as i32)
            .with_replication_factor(3)
            .with_configs(with_shipped_cleanup([]));
        let request = CreateTopicsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(REQUEST_TIMEOUT_MS);
        self.repeat("a topic is created", &request, |image| {
            image.topic(TOPIC).is_some()
        });
    }

    fn delete(&mut self) {
        self.since_ms = now_ms();
        let topic = DeleteTopicState::default().with_name(Some(TopicName(TOPIC.into())));
        let request = DeleteTopicsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(REQUEST_TIMEOUT_MS);
        self.repeat("a topic is deleted", &request, |image| {
            image.topic(TOPIC).is_none()
        });
    }

    /// Each round of changes and writes has to be done within this time.
    fn serve(&mut self, within_ms: u64) {
        self.within_ms = within_ms;
        let mut partitions = self.cluster.plan.brokers().count() as i32;
        for round in 0..ROUNDS {
            self.since_ms = now_ms();
            let change = set_max_connections(2_000_000 + round);
            for _ in 0..ROUNDS {
                self.until("the metadata changes", |_| {
                    let response = self.call_any(&change);
                    response.is_some_and(|response| response.responses[0].error_code == 0)
                });
            }
            if round == 1 {
                partitions += 1;
                self.add_partition(partitions);
            }
            let mut waiting = Vec::from_iter(0..partitions);
            self.until("each partition takes a write with acks=all", |image| {
                waiting.retain(|index| self.write(image, *index) != Some(0));
                tracing::info!("partitions {waiting:?} of {TOPIC} have taken no write");
                waiting.is_empty()
            });
        }
    }

    /// Its preferred leader is the broken node, if that is a broker.
    fn add_partition(&self, count: i32) {
        let mut replicas = Vec::from_iter(self.cluster.plan.brokers().map(BrokerId));
        replicas.sort_by_key(|id| id.0 != self.broken);
        replicas.truncate(3);
        let assignment = CreatePartitionsAssignment::default().with_broker_ids(replicas);
        let topic = CreatePartitionsTopic::default()
            .with_name(TopicName(TOPIC.into()))
            .with_count(count)
            .with_assignments(Some(vec![assignment]));
        let request = CreatePartitionsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(REQUEST_TIMEOUT_MS);
        self.repeat("a partition is added", &request, |image| {
            image.partition(TOPIC, count - 1).is_some()
        });
    }

    fn repeat<R: Request>(&self, goal: &str, request: &R, is_done: impl Fn(&ClusterImage) -> bool) {
        self.until(goal, |image| {
            if !is_done(image) {
                self.call_any(request);
            }
            is_done(image)
        });
    }

    /// Returns the error code.
    fn write(&self, image: &ClusterImage, index: i32) -> Option<i16> {
        let topic = image.topic(TOPIC)?;
        let mut batch = RecordBatchBuilder::new();
        batch.append(
            highwater_host::clock::now_ms(),
            None,
            Some(&[1; RECORD_BYTES]),
        );
        let partition = PartitionProduceData::default()
            .with_index(index)
            .with_records(Some(batch.build().expect("a small batch")));
        let data = TopicProduceData::default()
            .with_topic_id(topic.id.0)
            .with_partition_data(vec![partition]);
        let request = ProduceRequest::default()
            .with_acks(-1)
            .with_timeout_ms(REQUEST_TIMEOUT_MS)
            .with_topic_data(vec![data]);
        let response = self.call(topic.partition(index)?.leader?.0, &request)?;
        Some(response.responses[0].partition_responses[0].error_code)
    }

    fn until(&self, goal: &str, mut attempt: impl FnMut(&ClusterImage) -> bool) {
        while !self
            .cluster
            .observer
            .image()
            .is_some_and(|image| attempt(&image))
        {
            if now_ms() > self.since_ms + self.within_ms {
                let (broken, within_ms) = (self.broken, self.within_ms);
                story::fail(
                    INVARIANT,
                    format_args!(
                        "without node {broken}, it takes over {within_ms} ms until {goal}"
                    ),
                );
            }
            wait(RETRY_MS);
        }
    }

    fn call_any<R: Request>(&self, request: &R) -> Option<R::Response> {
        self.call(
            self.cluster.plan.brokers().find(|id| *id != self.broken)?,
            request,
        )
    }

    fn call<R: Request>(&self, broker: i32, request: &R) -> Option<R::Response> {
        let config = Arc::new(ClientConfig::named(TOPIC));
        let timeout = Duration::from_millis(REQUEST_TIMEOUT_MS as u64 + 500);
        on_own_machine(&self.cluster.network, async {
            let client = Client::new(ip(broker).to_string(), CLIENT_PORT, config);
            tokio::time::timeout(timeout, client.call(request))
                .await
                .ok()?
                .ok()
        })
    }
}
