//! The requests of [`crate::requests`] that find, write and read partitions.

use bytes::Bytes;
use kafka_protocol::messages::{
    BrokerId, ListOffsetsRequest, MetadataRequest, OffsetForLeaderEpochRequest, RequestKind,
};
use uuid::Uuid;

use super::{Subject, UNKNOWN, UNKNOWN_ID, Variant};
use crate::support::{batch, topic_name};

pub(super) fn produce(version: i16, on: &Subject) -> Vec<Variant> {
    use kafka_protocol::messages::ProduceRequest;
    use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
    let request = |name: &str, id: Uuid, partition: i32, records: Bytes, acks: i16| {
        let part = PartitionProduceData::default()
            .with_index(partition)
            .with_records(Some(records));
        let mut topic = TopicProduceData::default().with_partition_data(vec![part]);
        if version >= 13 {
            topic.topic_id = id;
        } else {
            topic.name = topic_name(name);
        }
        let request = ProduceRequest::default()
            .with_acks(acks)
            .with_timeout_ms(5000)
            .with_topic_data(vec![topic]);
        RequestKind::Produce(request)
    };
    let good = batch(2).at(on.timestamp, &[]).encode();
    let mut corrupt = good.to_vec();
    *corrupt.last_mut().expect("not empty") ^= 1;
    let two = [good.as_ref(), good.as_ref()].concat();
    vec![
        (
            "one batch",
            request(&on.topic, on.topic_id, 1, good.clone(), -1),
        ),
        (
            "acks 1",
            request(&on.topic, on.topic_id, 1, good.clone(), 1),
        ),
        (
            "unknown topic",
            request(UNKNOWN, UNKNOWN_ID, 0, good.clone(), -1),
        ),
        (
            "unknown partition",
            request(&on.topic, on.topic_id, 99, good.clone(), -1),
        ),
        (
            "flipped bit",
            request(&on.topic, on.topic_id, 1, corrupt.into(), -1),
        ),
        (
            "two batches",
            request(&on.topic, on.topic_id, 1, two.into(), -1),
        ),
        (
            "no batch",
            request(&on.topic, on.topic_id, 1, Bytes::new(), -1),
        ),
        ("acks 2", request(&on.topic, on.topic_id, 1, good, 2)),
        (
            "no topics",
            RequestKind::Produce(ProduceRequest::default().with_acks(1).with_timeout_ms(5000)),
        ),
    ]
}

pub(super) fn fetch(version: i16, on: &Subject) -> Vec<Variant> {
    use kafka_protocol::messages::FetchRequest;
    use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
    let request = |name: &str, id: Uuid, part: FetchPartition, epoch: i32| {
        let mut topic = FetchTopic::default().with_partitions(vec![part]);
        if version >= 13 {
            topic.topic_id = id;
        } else {
            topic.topic = topic_name(name);
        }
        let mut request = FetchRequest::default()
            .with_max_wait_ms(0)
            .with_min_bytes(1)
            .with_max_bytes(1 << 20)
            .with_topics(vec![topic]);
        request.session_epoch = if version >= 7 { epoch } else { -1 };
        RequestKind::Fetch(request)
    };
    let part = |index: i32, offset: i64| {
        FetchPartition::default()
            .with_partition(index)
            .with_fetch_offset(offset)
            .with_partition_max_bytes(1 << 20)
    };
    let mut out = vec![
        (
            "from the start",
            request(&on.topic, on.topic_id, part(0, 0), -1),
        ),
        (
            "from inside",
            request(&on.topic, on.topic_id, part(0, 4), -1),
        ),
        (
            "at the end",
            request(&on.topic, on.topic_id, part(0, 6), -1),
        ),
        (
            "past the end",
            request(&on.topic, on.topic_id, part(0, 99), -1),
        ),
        (
            "below the start",
            request(&on.topic, on.topic_id, part(0, -5), -1),
        ),
        (
            "unknown topic",
            request(UNKNOWN, UNKNOWN_ID, part(0, 0), -1),
        ),
        (
            "unknown partition",
            request(&on.topic, on.topic_id, part(99, 0), -1),
        ),
    ];
    if version >= 7 {
        out.push((
            "opens a session",
            request(&on.topic, on.topic_id, part(0, 0), 0),
        ));
        out.push((
            "continues no session",
            request(&on.topic, on.topic_id, part(0, 0), 7),
        ));
    }
    if version >= 9 {
        let fenced = part(0, 0).with_current_leader_epoch(77);
        out.push((
            "leader epoch above",
            request(&on.topic, on.topic_id, fenced, -1),
        ));
    }
    if version >= 12 {
        let above = part(0, 1).with_last_fetched_epoch(44);
        out.push((
            "fetched epoch above",
            request(&on.topic, on.topic_id, above, -1),
        ));
    }
    out
}

pub(super) fn list_offsets(version: i16, on: &Subject) -> Vec<Variant> {
    use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
    let request = |name: &str, partition: i32, timestamp: i64, epoch: i32| {
        let part = ListOffsetsPartition::default()
            .with_partition_index(partition)
            .with_timestamp(timestamp)
            .with_current_leader_epoch(epoch);
        let topic = ListOffsetsTopic::default()
            .with_name(topic_name(name))
            .with_partitions(vec![part]);
        let request = ListOffsetsRequest::default()
            .with_replica_id(BrokerId(-1))
            .with_topics(vec![topic]);
        RequestKind::ListOffsets(request)
    };
    let stamp = on.timestamp;
    let mut out = vec![
        ("latest", request(&on.topic, 0, -1, -1)),
        ("earliest", request(&on.topic, 0, -2, -1)),
        ("largest timestamp", request(&on.topic, 0, -3, -1)),
        ("earliest local", request(&on.topic, 0, -4, -1)),
        ("latest tiered", request(&on.topic, 0, -5, -1)),
        ("earliest to upload", request(&on.topic, 0, -6, -1)),
        ("no such special", request(&on.topic, 0, -7, -1)),
        ("a time that is there", request(&on.topic, 0, stamp, -1)),
        (
            "a time after all",
            request(&on.topic, 0, stamp + 10_000_000, -1),
        ),
        ("time 0", request(&on.topic, 0, 0, -1)),
        ("empty partition", request("compare-empty", 0, -1, -1)),
        (
            "largest timestamp of nothing",
            request("compare-empty", 0, -3, -1),
        ),
        ("unknown topic", request(UNKNOWN, 0, -1, -1)),
        ("unknown partition", request(&on.topic, 99, -1, -1)),
    ];
    if version >= 4 {
        out.push(("leader epoch above", request(&on.topic, 0, -1, 77)));
    }
    out
}

pub(super) fn metadata(version: i16, on: &Subject) -> Vec<Variant> {
    use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
    let named = |name: &str| MetadataRequestTopic::default().with_name(Some(topic_name(name)));
    let by_id = |id: Uuid| {
        MetadataRequestTopic::default()
            .with_topic_id(id)
            .with_name(None)
    };
    let request = |topics: Option<Vec<MetadataRequestTopic>>| {
        let request = MetadataRequest::default()
            .with_topics(topics)
            .with_allow_auto_topic_creation(version < 4)
            .with_include_topic_authorized_operations(version >= 8)
            .with_include_cluster_authorized_operations((8..=10).contains(&version));
        RequestKind::Metadata(request)
    };
    let mut out = vec![
        ("one topic", request(Some(vec![named(&on.topic)]))),
        ("invalid name", request(Some(vec![named("a/b")]))),
        ("empty list", request(Some(vec![]))),
    ];
    if version >= 1 {
        out.push(("all topics", request(None)));
    }
    if version >= 4 {
        out.push(("unknown topic", request(Some(vec![named(UNKNOWN)]))));
        out.push((
            "same topic twice",
            request(Some(vec![named(&on.topic), named(&on.topic)])),
        ));
    }
    if version >= 12 {
        out.push(("by id", request(Some(vec![by_id(on.topic_id)]))));
        out.push(("by unknown id", request(Some(vec![by_id(UNKNOWN_ID)]))));
    }
    out
}

pub(super) fn offset_for_leader_epoch(version: i16, on: &Subject) -> Vec<Variant> {
    use kafka_protocol::messages::offset_for_leader_epoch_request::{
        OffsetForLeaderPartition, OffsetForLeaderTopic,
    };
    let request = |name: &str, partition: i32, current: i32, epoch: i32| {
        let part = OffsetForLeaderPartition::default()
            .with_partition(partition)
            .with_current_leader_epoch(current)
            .with_leader_epoch(epoch);
        let topic = OffsetForLeaderTopic::default()
            .with_topic(topic_name(name))
            .with_partitions(vec![part]);
        let mut request = OffsetForLeaderEpochRequest::default().with_topics(vec![topic]);
        request.replica_id = BrokerId(if version >= 3 { -1 } else { -2 });
        RequestKind::OffsetForLeaderEpoch(request)
    };
    vec![
        ("known epoch", request(&on.topic, 0, -1, 0)),
        ("epoch above", request(&on.topic, 0, -1, 9)),
        ("no epoch", request(&on.topic, 0, -1, -1)),
        ("current epoch above", request(&on.topic, 0, 77, 0)),
        ("empty partition", request("compare-empty", 0, -1, 0)),
        ("unknown topic", request(UNKNOWN, 0, -1, 0)),
        ("unknown partition", request(&on.topic, 99, -1, 0)),
    ]
}
