//! Readers wait without an error while a batch is being repaired.

use create_topics_request::{CreatableReplicaAssignment, CreatableTopic};
use fetch_request::{FetchPartition, FetchTopic};
use highwater_storage::record_batch::RecordBatchBuilder;
use highwater_wire::messages::{ShareFetchRequest, share_fetch_request};
use kafka_protocol::ResponseError;
use list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use produce_request::{PartitionProduceData, TopicProduceData};
use uuid::Uuid;

use super::*;
use crate::support::brokers::Brokers;

const AN_HOUR_MS: i32 = 3_600_000;
/// More than a network thread checks by itself.
const VALUE_BYTES: usize = 100_000;

/// Two stopped brokers with the topic `t`, which has one batch in each of two partitions. Broker 1 has led both. On the
/// `damaged` brokers, a bit of partition 0 has flipped.
fn with_damage(damaged: &[i32]) -> (Brokers, Uuid) {
    let brokers = Brokers::new(2);
    let (first, second) = (brokers.start(1), brokers.start(2));
    let replicas = CreatableReplicaAssignment::default().with_broker_ids(vec![1.into(), 2.into()]);
    let topic = CreatableTopic::default()
        .with_name(text("t").into())
        .with_num_partitions(-1)
        .with_replication_factor(-1)
        .with_assignments(vec![replicas.clone(), replicas.with_partition_index(1)]);
    let request = CreateTopicsRequest::default().with_timeout_ms(PATIENCE_MS);
    let (request, mut client) = (request.with_topics(vec![topic]), first.connect());
    let mut topic_id = Uuid::nil();
    until("the topic is created", || {
        topic_id = client.call(&request, 7).topics[0].topic_id;
        !topic_id.is_nil()
    });
    let mut batch = RecordBatchBuilder::new();
    batch.append(
        highwater_host::clock::now_ms(),
        None,
        Some(&[7; VALUE_BYTES]),
    );
    let data = PartitionProduceData::default().with_records(Some(batch.build().unwrap()));
    for index in 0..2 {
        let topic = TopicProduceData::default().with_name(text("t").into());
        let request = ProduceRequest::default()
            .with_acks(-1)
            .with_timeout_ms(PATIENCE_MS)
            .with_topic_data(vec![
                topic.with_partition_data(vec![data.clone().with_index(index)]),
            ]);
        until("the batch is written", || {
            client.call(&request, 9).responses[0].partition_responses[0].error_code == 0
        });
    }
    second.stop();
    first.stop();
    for id in damaged {
        let path = brokers.dir(*id).join("t-0/00000000000000000000.log");
        let mut bytes = std::fs::read(&path).unwrap();
        bytes[VALUE_BYTES / 2] ^= 1;
        std::fs::write(path, bytes).unwrap();
    }
    (brokers, topic_id)
}

fn fetch(partitions: &[i32], max_wait_ms: i32) -> FetchRequest {
    let partition = FetchPartition::default().with_partition_max_bytes(1 << 20);
    let partitions = partitions
        .iter()
        .map(|it| partition.clone().with_partition(*it));
    let topic = FetchTopic::default().with_topic(text("t").into());
    FetchRequest::default()
        .with_min_bytes(1)
        .with_max_wait_ms(max_wait_ms)
        .with_topics(vec![topic.with_partitions(partitions.collect())])
}

/// The error code, the high watermark and whether there are records, for each partition.
fn outcomes(response: &FetchResponse) -> Vec<(i16, i64, bool)> {
    let partitions = response.responses[0].partitions.iter();
    let has_records = |records: &Option<bytes::Bytes>| records.iter().any(|it| !it.is_empty());
    Vec::from_iter(
        partitions.map(|it| (it.error_code, it.high_watermark, has_records(&it.records))),
    )
}

/// Starts broker 1 alone, and returns once it leads.
fn start_leader(brokers: &Brokers) -> Node {
    let alone = [
        ("offsets.topic.replication.factor", "1"),
        ("transaction.state.log.replication.factor", "1"),
        ("transaction.state.log.min.isr", "1"),
        ("share.coordinator.state.topic.replication.factor", "1"),
        ("share.coordinator.state.topic.min.isr", "1"),
        ("min.insync.replicas", "1"),
    ];
    let leader = brokers.start_with(1, &alone);
    let mut at_end = fetch(&[0, 1], 0);
    (at_end.topics[0].partitions.iter_mut()).for_each(|it| it.fetch_offset = 1);
    until("both partitions are served", || {
        outcomes(&leader.connect().call(&at_end, 12)) == [(0, 1, false); 2]
    });
    leader
}

#[test]
fn a_fetch_waits_for_a_repair_and_its_other_partitions_go_on() {
    let (brokers, _) = with_damage(&[1]);
    let leader = start_leader(&brokers);
    let (mut waiting, mut other) = (leader.connect(), leader.connect());
    waiting.send(&fetch(&[0], AN_HOUR_MS), 12);
    assert_eq!(outcomes(&other.call(&fetch(&[0], 1), 12)), [(0, 1, false)]);
    let both = other.call(&fetch(&[0, 1], AN_HOUR_MS), 12);
    assert_eq!(outcomes(&both), [(0, 1, false), (0, 1, true)]);
    other.send(&fetch(&[0], AN_HOUR_MS), 12);
    let _follower = brokers.start(2);
    for client in [&mut waiting, &mut other] {
        assert_eq!(
            outcomes(&client.receive::<FetchRequest>(12)),
            [(0, 1, true)]
        );
    }
}

#[test]
fn a_waiting_fetch_learns_that_no_replica_has_a_copy() {
    let (brokers, _) = with_damage(&[1, 2]);
    let leader = start_leader(&brokers);
    let mut waiting = leader.connect();
    waiting.send(&fetch(&[0], AN_HOUR_MS), 12);
    let _follower = brokers.start(2);
    let corrupt = (ResponseError::CorruptMessage.code(), -1, false);
    assert_eq!(outcomes(&waiting.receive::<FetchRequest>(12)), [corrupt]);
}

#[test]
fn a_search_by_time_waits_for_a_repair() {
    let (brokers, _) = with_damage(&[1]);
    let leader = start_leader(&brokers);
    let topic = ListOffsetsTopic::default()
        .with_name(text("t").into())
        .with_partitions(vec![ListOffsetsPartition::default().with_timestamp(1)]);
    let search =
        (ListOffsetsRequest::default().with_replica_id((-1).into())).with_topics(vec![topic]);
    let mut client = leader.connect();
    let mut found = |search: &ListOffsetsRequest| {
        let partition = client
            .call(search, 10)
            .topics
            .remove(0)
            .partitions
            .remove(0);
        (partition.error_code, partition.offset)
    };
    let not_available = (ResponseError::OffsetNotAvailable.code(), -1);
    assert_eq!(found(&search.clone().with_timeout_ms(1)), not_available);
    let _follower = brokers.start(2);
    until("the search has its answer", || {
        let answer = found(&search);
        assert!([not_available, (0, 0)].contains(&answer), "{answer:?}");
        answer == (0, 0)
    });
}

#[test]
fn a_share_fetch_waits_for_a_repair() {
    const GROUP: i8 = 32;
    let (brokers, topic_id) = with_damage(&[1]);
    let leader = start_leader(&brokers).with_coordinators();
    leader.configure(GROUP, "g", &[("share.auto.offset.reset", "earliest")]);
    let mut client = leader.connect();
    let mut heartbeat = ShareGroupHeartbeatRequest::default()
        .with_group_id(text("g").into())
        .with_member_id(text("m"))
        .with_subscribed_topic_names(Some(vec![text("t").into()]));
    until("the partitions are assigned", || {
        let response = client.call(&heartbeat, 1);
        assert_eq!(response.error_code, 0);
        heartbeat.member_epoch = response.member_epoch;
        (response.assignment).is_some_and(|it| !it.topic_partitions.is_empty())
    });
    let partitions = [0, 1].map(|partition_index| share_fetch_request::FetchPartition {
        partition_index,
        ..Default::default()
    });
    let mut request = ShareFetchRequest {
        group_id: Some(text("g")),
        member_id: Some(text("m")),
        max_wait_ms: AN_HOUR_MS,
        max_records: 500,
        topics: vec![share_fetch_request::FetchTopic {
            topic_id,
            partitions: partitions.into(),
        }],
        ..Default::default()
    };
    let acquired = |client: &mut Client| {
        let response = client.receive::<ShareFetchRequest>(1);
        let mut partitions = response.responses.iter().flat_map(|it| &it.partitions);
        assert!(
            partitions.clone().all(|it| it.error_code == 0),
            "{response:?}"
        );
        let served = partitions.find(|it| !it.acquired_records.is_empty());
        served.map(|it| it.partition_index)
    };
    client.send(&request, 1);
    assert_eq!(acquired(&mut client), Some(1));
    request.share_session_epoch += 1;
    client.send(&request, 1);
    let _follower = brokers.start(2);
    assert_eq!(acquired(&mut client), Some(0));
}
