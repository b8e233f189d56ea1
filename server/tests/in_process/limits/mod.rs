//! Both sides of each limit in `docs/limits.md`: abuse is refused, and the heaviest honest client is served.
//!
//! [`rows`] names the tests of each limit. Those that no other program has are here.

mod batches;
mod connections;
mod fetches;
mod groups;
mod http;
mod memory;
mod requests;
mod rows;
mod share;
mod streams;
mod transactions;

use std::sync::Arc;
use std::time::Duration;

use crate::client::{self, Client, PATIENCE_MS, text};
use crate::node::Node;
use bytes::Bytes;
use highwater_broker::api::CloseReason;
use highwater_storage::record_batch::{Compression, RecordBatchBuilder};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::*;
use kafka_protocol::protocol::StrBytes;
use test_kit::wait::until;
use uuid::Uuid;

const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;

/// A machine with so many bytes, so that no default depends on the one that runs the tests.
struct Memory(usize);

impl highwater_host::Host for Memory {
    fn memory_limit(&self) -> Option<u64> {
        Some(self.0 as u64)
    }
}

fn node_with(settings: &[(&str, &str)]) -> Node {
    node_within(2048 * MIB, settings)
}

fn node_within(memory_bytes: usize, settings: &[(&str, &str)]) -> Node {
    node_on(Arc::new(Memory(memory_bytes)), settings)
}

fn node_on(host: Arc<dyn highwater_host::Host>, settings: &[(&str, &str)]) -> Node {
    let _host = highwater_host::enter(host);
    let quick = [
        ("offsets.topic.num.partitions", "1"),
        ("transaction.state.log.num.partitions", "1"),
        ("share.coordinator.state.topic.num.partitions", "1"),
        ("group.initial.rebalance.delay.ms", "0"),
        ("group.streams.initial.rebalance.delay.ms", "0"),
    ];
    // Nothing may expire while a slow machine works on the largest requests.
    let patient = [
        "broker.session.timeout.ms",
        "group.consumer.session.timeout.ms",
        "group.consumer.max.session.timeout.ms",
        "group.share.session.timeout.ms",
        "group.share.max.session.timeout.ms",
        "group.share.record.lock.duration.ms",
        "group.share.max.record.lock.duration.ms",
        "group.streams.session.timeout.ms",
        "group.streams.max.session.timeout.ms",
    ]
    .map(|key| (key, "600000"));
    Node::start(&[&quick[..], &patient, settings].concat())
}

impl Node {
    /// Returns the topic's id once all of its partitions are served.
    fn create_topic(&self, name: &str, partitions: i32, settings: &[(&str, &str)]) -> Uuid {
        use create_topics_request::{CreatableTopic, CreatableTopicConfig};
        let settings = settings.iter().map(|(key, value)| {
            CreatableTopicConfig::default()
                .with_name(text(key))
                .with_value(Some(text(value)))
        });
        let topic = CreatableTopic::default()
            .with_name(text(name).into())
            .with_num_partitions(partitions)
            .with_replication_factor(1)
            .with_configs(settings.collect());
        let mut client = self.connect();
        let request = CreateTopicsRequest::default().with_topics(vec![topic]);
        let created = client.call(&request, 7).topics.remove(0);
        assert_eq!(created.error_code, 0, "{:?}", created.error_message);
        until("all partitions are served", || {
            let response = client.call(&fetch(name, 0..partitions, 0), 12);
            let mut partitions = response.responses[0].partitions.iter();
            partitions.all(|partition| partition.error_code == 0)
        });
        created.topic_id
    }

    pub(crate) fn configure(&self, resource_type: i8, name: &str, settings: &[(&str, &str)]) {
        use incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
        let settings = settings.iter().map(|(key, value)| {
            AlterableConfig::default()
                .with_name(text(key))
                .with_value(Some(text(value)))
        });
        let resource = AlterConfigsResource::default()
            .with_resource_type(resource_type)
            .with_resource_name(text(name))
            .with_configs(settings.collect());
        let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        assert_eq!(self.connect().call(&request, 1).responses[0].error_code, 0);
    }

    /// Appends a batch to the first partition, and returns the error code.
    fn append(&self, topic: &str, batch: &Bytes) -> i16 {
        let response = self.connect().call(&produce(topic, 0..1, batch), 9);
        response.responses[0].partition_responses[0].error_code
    }
}

fn letters(count: usize) -> StrBytes {
    StrBytes::from_string("x".repeat(count))
}

/// A batch of one record, whose value is so many zeros.
fn zeros(compression: Compression, bytes: usize) -> Bytes {
    let mut batch = RecordBatchBuilder::new().compression(compression);
    batch.append(1, Some(b"key"), Some(&vec![0; bytes]));
    batch.build().unwrap()
}

fn produce(topic: &str, partitions: std::ops::Range<i32>, batch: &Bytes) -> ProduceRequest {
    use produce_request::{PartitionProduceData, TopicProduceData};
    let data = PartitionProduceData::default().with_records(Some(batch.clone()));
    let partitions = partitions.map(|index| data.clone().with_index(index));
    let topic = TopicProduceData::default()
        .with_name(text(topic).into())
        .with_partition_data(partitions.collect());
    ProduceRequest::default()
        .with_acks(-1)
        .with_timeout_ms(PATIENCE_MS)
        .with_topic_data(vec![topic])
}

/// A fetch for version 12 that has no session and does not wait.
fn fetch(topic: &str, partitions: std::ops::Range<i32>, offset: i64) -> FetchRequest {
    use fetch_request::{FetchPartition, FetchTopic};
    let partition = FetchPartition::default()
        .with_fetch_offset(offset)
        .with_partition_max_bytes(i32::MAX);
    let partitions = partitions.map(|index| partition.clone().with_partition(index));
    let topic = FetchTopic::default()
        .with_topic(text(topic).into())
        .with_partitions(partitions.collect());
    FetchRequest::default().with_topics(vec![topic])
}

/// The batches of all partitions in a response.
fn fetched(response: &FetchResponse) -> Vec<u8> {
    assert_eq!(response.error_code, 0);
    let partitions = response.responses.iter().flat_map(|it| &it.partitions);
    let records = partitions.flat_map(|partition| {
        assert_eq!(partition.error_code, 0);
        partition.records.iter().flatten()
    });
    records.copied().collect()
}
