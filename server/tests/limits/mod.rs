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
use std::time::{Duration, Instant};

use crate::client::{self, Client};
use bytes::Bytes;
use highwater::EmbeddedBroker;
use highwater::api::CloseReason;
use highwater_storage::record_batch::{Compression, RecordBatchBuilder};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::*;
use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;
/// Long enough never to matter; a hang must not last for ever.
const PATIENCE: Duration = Duration::from_secs(120);

/// A machine with so many bytes, so that no default depends on the one that runs the tests.
struct Memory(usize);

impl highwater_host::Host for Memory {
    fn memory_limit(&self) -> Option<u64> {
        Some(self.0 as u64)
    }
}

struct Node {
    broker: EmbeddedBroker,
}

impl Node {
    fn with(settings: &[(&str, &str)]) -> Self {
        Self::within(2048 * MIB, settings)
    }

    fn within(memory_bytes: usize, settings: &[(&str, &str)]) -> Self {
        Self::on(Arc::new(Memory(memory_bytes)), settings)
    }

    fn on(host: Arc<dyn highwater_host::Host>, settings: &[(&str, &str)]) -> Self {
        let _host = highwater_host::enter(host);
        let quick = [
            ("offsets.topic.num.partitions", "1"),
            ("transaction.state.log.num.partitions", "1"),
            ("share.coordinator.state.topic.num.partitions", "1"),
            ("group.initial.rebalance.delay.ms", "0"),
            ("group.streams.initial.rebalance.delay.ms", "0"),
        ];
        let broker = EmbeddedBroker::start_with(&[&quick, settings].concat()).unwrap();
        Node { broker }
    }

    fn connect(&self) -> Client {
        let client = Client::to(self.broker.listeners()[0].local_address);
        client.stream.set_nodelay(true).unwrap();
        client
    }

    /// Returns once the three coordinators have their topics, and that of groups is loaded.
    fn with_coordinators(self) -> Self {
        let mut client = self.connect();
        for (key_type, key) in [(0, "g"), (1, "g"), (2, "g:AAAAAAAAAAAAAAAAAAAAAQ:0")] {
            let find = FindCoordinatorRequest::default().with_key_type(key_type);
            let find = find.with_coordinator_keys(vec![text(key)]);
            until(|| client.call(&find, 6).coordinators[0].error_code == 0);
        }
        let describe = DescribeGroupsRequest::default().with_groups(vec![text("g").into()]);
        until(|| client.call(&describe, 5).groups[0].error_code == 0);
        self
    }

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
        until(|| {
            let response = client.call(&fetch(name, 0..partitions, 0), 12);
            let mut partitions = response.responses[0].partitions.iter();
            partitions.all(|partition| partition.error_code == 0)
        });
        created.topic_id
    }

    fn configure(&self, resource_type: i8, name: &str, settings: &[(&str, &str)]) {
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

    fn refused(&self, reason: CloseReason) -> u64 {
        self.broker.broker().network_metrics.refused(reason)
    }
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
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
        .with_timeout_ms(PATIENCE.as_millis() as i32)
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

/// Waits for what must come about by itself.
#[track_caller]
fn until(mut condition: impl FnMut() -> bool) {
    let start = Instant::now();
    while !condition() {
        assert!(start.elapsed() < PATIENCE, "waited in vain");
        std::thread::sleep(Duration::from_millis(10));
    }
}
