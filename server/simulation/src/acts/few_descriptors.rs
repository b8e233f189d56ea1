//! The first act of some seeds: more partitions are written to than there are file descriptors.
//!
//! All nodes share the limit and the bookkeeping of one real process. So the act comes before any node has ended: the
//! bookkeeping would still have that node's descriptors, and close them a second time.

use std::collections::BTreeSet;
use std::thread::sleep;
use std::time::Duration;

use fastrand::Rng;
use highwater_storage::record_batch::RecordBatchBuilder;
use kafka_protocol::messages::ProduceRequest;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::protocol::Request;
use rustix::io::Errno;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use uuid::Uuid;

use super::eventually;
use super::requests::{create_topic, delete_topic};
use crate::admin::with_node;
use crate::cluster::Cluster;
use crate::plan::{CLIENT_PORT, one_of};
use crate::story::{self, announce};

const NAME: &str = "crowd";
const LIMIT: usize = 160;
/// With three replicas each.
const PARTITIONS: i32 = 48;
/// Calls that are under way keep descriptors which the logs have given up.
const IN_CALLS: usize = 8;
const TIMEOUT_MS: i32 = 5000;

/// Begins and ends with a whole cluster.
pub(crate) fn play(cluster: &Cluster, rng: &mut Rng) {
    let brokers = Vec::from_iter(cluster.plan.brokers());
    let hindered = cluster.node(one_of(rng, &brokers));
    announce(
        "few descriptors",
        format_args!(
            "{LIMIT}, and none for some new logs on node {}",
            hindered.plan.id
        ),
    );
    let usual = getrlimit(Resource::Nofile);
    let current = Some(LIMIT as u64);
    setrlimit(Resource::Nofile, Rlimit { current, ..usual }).expect("a limit can be lowered");

    let refusal = (format!("{NAME}-{}", rng.i32(1..4)), Errno::MFILE);
    hindered.disk.refuse_opens(Some(refusal));
    let topic = CreatableTopic::default()
        .with_num_partitions(PARTITIONS)
        .with_replication_factor(3);
    let topic_id = create_topic(cluster, NAME, topic);
    sleep(Duration::from_secs(3));
    hindered.disk.refuse_opens(None);
    cluster.wait_until_whole();
    for _ in 0..2 {
        write_everywhere(cluster, &brokers, topic_id);
    }

    setrlimit(Resource::Nofile, usual).expect("a limit can be raised again");
    delete_topic(cluster, NAME);
    cluster.wait_until_whole();
}

fn write_everywhere(cluster: &Cluster, brokers: &[i32], topic_id: Uuid) {
    let mut builder = RecordBatchBuilder::new();
    builder.append(highwater_host::clock::now_ms(), None, Some(b"v"));
    let batch = builder.build().expect("one record fits into a batch");
    let data = PartitionProduceData::default().with_records(Some(batch));
    let mut left = BTreeSet::from_iter(0..PARTITIONS);
    eventually("every partition takes a write", || {
        for broker in brokers {
            let partitions = left.iter().map(|index| data.clone().with_index(*index));
            let topic = TopicProduceData::default()
                .with_topic_id(topic_id)
                .with_partition_data(partitions.collect());
            let request = ProduceRequest::default()
                .with_acks(-1)
                .with_timeout_ms(TIMEOUT_MS)
                .with_topic_data(vec![topic]);
            let topics = ask(cluster, *broker, &request).into_iter();
            let topics = topics.flat_map(|response| response.responses);
            for answer in topics.flat_map(|topic| topic.partition_responses) {
                if answer.error_code == 0 {
                    left.remove(&answer.index);
                }
            }
            check_descriptors();
        }
        left.is_empty().then_some(())
    });
}

fn check_descriptors() {
    let count = std::fs::read_dir("/proc/self/fd").map_or(LIMIT, |open| {
        let paths = open.filter_map(|entry| std::fs::read_link(entry.ok()?.path()).ok());
        let is_of_topic = |path: &std::path::PathBuf| path.to_string_lossy().contains(NAME);
        paths.filter(is_of_topic).count()
    });
    if count > LIMIT / 4 * 3 + IN_CALLS {
        story::fail(
            "logs leave descriptors to others",
            format_args!("they have {count} of {LIMIT}"),
        );
    }
}

fn ask<R: Request>(cluster: &Cluster, broker: i32, request: &R) -> Option<R::Response> {
    let (network, timeout_ms) = (&cluster.network, 2 * TIMEOUT_MS as u64);
    with_node(network, broker, CLIENT_PORT, timeout_ms, async |broker| {
        broker.call(request).await
    })
}
