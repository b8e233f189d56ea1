//! A client that costs next to nothing: it sends one encoded request again and again.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::ops::Range;
use std::time::UNIX_EPOCH;

use bytes::Bytes;
use highwater_storage::record_batch::{Compression, RecordBatchBuilder};
use kafka_protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{
    BrokerId, CreateTopicsRequest, FetchRequest, ProduceRequest, TopicName,
};
use kafka_protocol::protocol::{Request, StrBytes};
use test_kit::wait::until_ok;

use crate::client::{Client, PATIENCE_MS, decode, encode, read_frame, with_length};

/// A connection, a request, and the first reply to it; both frames with their length.
pub(crate) struct Exchange {
    stream: TcpStream,
    pub(crate) request: Vec<u8>,
    pub(crate) reply: Vec<u8>,
    received: Vec<u8>,
    /// So many bytes at the start, the error code among them, are the same in every reply.
    constant_bytes: usize,
    /// The position in `request` of an idempotent batch, whose sequence has to advance.
    idempotent_batch: Option<Range<usize>>,
}

impl Exchange {
    pub(crate) fn open(address: &str, request: Vec<u8>) -> Self {
        let mut stream = Client::to(address).stream;
        stream.set_nodelay(true).unwrap();
        stream.write_all(&request).unwrap();
        let reply = with_length(&read_frame(&mut stream));
        Self {
            stream,
            request,
            received: reply.clone(),
            reply,
            constant_bytes: 4,
            idempotent_batch: None,
        }
    }

    pub(crate) fn repeat(&mut self) {
        if let Some(batch) = self.idempotent_batch.clone() {
            advance_sequence(&mut self.request[batch]);
        }
        self.stream.write_all(&self.request).unwrap();
        self.stream.read_exact(&mut self.received).unwrap();
        assert_eq!(
            self.received[..self.constant_bytes],
            self.reply[..self.constant_bytes]
        );
    }
}

/// Turns `batch` into its producer's next one. The broker would not append the same batch twice.
fn advance_sequence(batch: &mut [u8]) {
    let (crc, base_sequence, records_count) = (17..21, 53..57, 57..61);
    let read = |field: Range<usize>| i32::from_be_bytes(batch[field].try_into().unwrap());
    let next = read(base_sequence.clone()) + read(records_count);
    batch[base_sequence].copy_from_slice(&next.to_be_bytes());
    let checksum = crc32c::crc32c(&batch[crc.end..]);
    batch[crc].copy_from_slice(&checksum.to_be_bytes());
}

/// Asks until the reply is good: a new cluster or partition takes a moment.
fn until_good<R: Request>(
    address: &str,
    version: i16,
    request: &R,
    is_good: impl Fn(&R::Response) -> bool,
) -> Exchange
where
    R::Response: std::fmt::Debug,
{
    let frame = with_length(&encode(request, version, 0));
    until_ok("a good reply", || {
        let exchange = Exchange::open(address, frame.clone());
        let reply = decode::<R>(Bytes::copy_from_slice(&exchange.reply[4..]), version);
        is_good(&reply).then_some(exchange).ok_or(reply)
    })
}

fn name(topic: &'static str) -> TopicName {
    TopicName(StrBytes::from_static_str(topic))
}

/// Broker 1 leads all partitions.
pub(crate) fn create_topic(
    address: &str,
    topic: &'static str,
    partitions: i32,
    replicas: i32,
    is_synced: bool,
) {
    let setting = CreatableTopicConfig::default()
        .with_name("highwater.flush.acks.all".into())
        .with_value(Some(is_synced.to_string().into()));
    let assignment = CreatableReplicaAssignment::default()
        .with_broker_ids((1..=replicas).map(BrokerId).collect());
    let assignments = (0..partitions).map(|index| assignment.clone().with_partition_index(index));
    let topic = CreatableTopic::default()
        .with_configs(vec![setting])
        .with_name(name(topic))
        .with_num_partitions(-1)
        .with_replication_factor(-1)
        .with_assignments(assignments.collect());
    let request = CreateTopicsRequest::default().with_topics(vec![topic]);
    until_good(address, 7, &request, |reply| {
        reply.topics[0].error_code == 0
    });
}

/// A batch of 16 records with `bytes` in all, acks=all.
pub(crate) fn produce(address: &str, topic: &'static str, bytes: usize) -> Exchange {
    let now_ms = UNIX_EPOCH.elapsed().unwrap().as_millis() as i64;
    let mut batch = RecordBatchBuilder::new();
    for _ in 0..16 {
        batch.append(now_ms, None, Some(&vec![7; bytes / 16]));
    }
    produce_batch(address, topic, batch.build().unwrap())
}

/// A batch as a client with default settings fills it: idempotent, with `bytes` of JSON records of 100 bytes each.
pub(crate) fn produce_json(
    address: &str,
    topic: &'static str,
    bytes: usize,
    codec: Compression,
) -> Exchange {
    let now_ms = UNIX_EPOCH.elapsed().unwrap().as_millis() as i64;
    let producer_id = codec.id().into();
    let mut batch = RecordBatchBuilder::new()
        .compression(codec)
        .producer(producer_id, 0, 0);
    while batch.uncompressed_size_in_bytes() < bytes {
        let user = batch.records_count() as u64;
        let session = user.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let value = format!(
            r#"{{"time":{now_ms},"user":"{user:07}","event":"click","amount":19.99,"session":"{session:016x}"}}"#
        );
        batch.append(now_ms, None, Some(value.as_bytes()));
    }
    let batch = batch.build().unwrap();
    let exchange = produce_batch(address, topic, batch.clone());
    // The tags of the partition, the topic and the request follow the batch.
    let end = exchange.request.len() - 3;
    Exchange {
        idempotent_batch: Some(end - batch.len()..end),
        ..exchange
    }
}

fn produce_batch(address: &str, topic: &'static str, batch: Bytes) -> Exchange {
    let partition = PartitionProduceData::default().with_records(Some(batch));
    let data = TopicProduceData::default()
        .with_name(name(topic))
        .with_partition_data(vec![partition]);
    let request = ProduceRequest::default()
        .with_acks(-1)
        .with_timeout_ms(PATIENCE_MS)
        .with_topic_data(vec![data]);
    Exchange {
        // Length, correlation id, tags, array, name, array, index, error.
        constant_bytes: 4 + 4 + 1 + 1 + (1 + topic.len()) + 1 + 4 + 2,
        ..until_good(address, 9, &request, |reply| {
            reply.responses[0].partition_responses[0].error_code == 0
        })
    }
}

/// The first batch. A reply with an error would have another length.
pub(crate) fn fetch(address: &str, topic: &'static str, bytes: usize) -> Exchange {
    let partition = FetchPartition::default().with_partition_max_bytes(bytes as i32);
    let topic = FetchTopic::default()
        .with_topic(name(topic))
        .with_partitions(vec![partition]);
    let request = FetchRequest::default().with_topics(vec![topic]);
    until_good(address, 12, &request, |reply| {
        let records = reply.responses[0].partitions[0].records.as_ref();
        records.is_some_and(|records| records.len() >= bytes)
    })
}

/// A fetch as librdkafka sends it, without a session, for empty `partitions`. It is parked, and answered at its deadline.
pub(crate) fn idle_fetch(address: &str, topic: &'static str, partitions: Range<i32>) -> Exchange {
    let partitions = partitions.map(|index| {
        FetchPartition::default()
            .with_partition(index)
            .with_partition_max_bytes(1 << 20)
    });
    let topic = FetchTopic::default()
        .with_topic(name(topic))
        .with_partitions(partitions.collect());
    let request = FetchRequest::default()
        .with_isolation_level(1)
        .with_min_bytes(1)
        .with_max_wait_ms(1)
        .with_topics(vec![topic]);
    until_good(address, 12, &request, |reply| {
        let mut partitions = reply.responses[0].partitions.iter();
        partitions.all(|partition| partition.error_code == 0)
    })
}
