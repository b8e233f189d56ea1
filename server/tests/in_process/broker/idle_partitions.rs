//! A fetch without a session is answered for the partitions in which it is at the end as if it had read them, and is
//! woken by each of them.

use highwater_storage::record_batch::RecordBatchBuilder;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};

use super::*;

/// More than fit into one group of watches.
const PARTITIONS: i32 = 70;
const AN_HOUR_MS: i32 = 3_600_000;

fn node_with_topics(settings: &[(&str, &str)]) -> Node {
    let node = Node::start(settings);
    let topics = [("t", PARTITIONS), ("u", 2)].map(|(name, partitions)| {
        create_topics_request::CreatableTopic::default()
            .with_name(text(name).into())
            .with_num_partitions(partitions)
            .with_replication_factor(1)
    });
    let request = CreateTopicsRequest::default().with_timeout_ms(PATIENCE_MS);
    let response = node.connect().call(&request.with_topics(topics.into()), 7);
    assert!(response.topics.iter().all(|topic| topic.error_code == 0));
    node
}

fn append(node: &Node, index: i32) {
    let mut batch = RecordBatchBuilder::new();
    batch.append(highwater_host::clock::now_ms(), None, Some(b"v"));
    let data = produce_request::PartitionProduceData::default()
        .with_index(index)
        .with_records(Some(batch.build().unwrap()));
    let data = produce_request::TopicProduceData::default()
        .with_name(text("t").into())
        .with_partition_data(vec![data]);
    let request = ProduceRequest::default().with_acks(1);
    let response = node.connect().call(&request.with_topic_data(vec![data]), 9);
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
}

fn at(index: i32, offset: i64) -> FetchPartition {
    FetchPartition::default()
        .with_partition(index)
        .with_fetch_offset(offset)
        .with_partition_max_bytes(1000)
}

fn of_topic(name: &str, partitions: impl IntoIterator<Item = FetchPartition>) -> FetchTopic {
    FetchTopic::default()
        .with_topic(text(name).into())
        .with_partitions(partitions.into_iter().collect())
}

/// Sends a fetch of all partitions of `t` from `offsets`, and returns once it waits for the first and the last.
fn park(node: &Node, consumer: &mut Client, offsets: &[i64]) {
    let partitions = (0..).zip(offsets).map(|(index, offset)| at(index, *offset));
    let request = FetchRequest::default()
        .with_min_bytes(1)
        .with_max_wait_ms(AN_HOUR_MS)
        .with_isolation_level(1)
        .with_topics(vec![of_topic("t", partitions)]);
    consumer.send(&request, 12);
    for index in [0, PARTITIONS - 1] {
        let partition = node.broker().replicas.partition("t", index).unwrap();
        until("the fetch waits", || {
            partition.high_watermark_watch().waiting() == 1
        });
    }
}

#[test]
fn the_response_is_that_of_a_fetch_which_reads_every_partition() {
    let node = node_with_topics(&[]);
    [1, 2, 2, 6, 7]
        .into_iter()
        .for_each(|index| append(&node, index));
    let mixed = [
        at(9, 0),
        at(1, 0),
        at(2, 2),
        at(0, 0).with_current_leader_epoch(0),
        at(3, 1),
        at(4, 0).with_current_leader_epoch(1),
        at(5, 0),
        at(PARTITIONS, 0),
        at(6, 1),
    ];
    let topics = vec![
        of_topic("u", [at(1, 0)]),
        of_topic("t", mixed),
        of_topic("unknown", [at(0, 0)]),
        of_topic("u", [at(0, 0)]),
    ];
    let mut consumer = node.connect();
    let traffic = node.broker().replicas.partition("t", 0).unwrap();
    let mut answer = |request: &FetchRequest, version| {
        let before = traffic.traffic().fetches.get();
        let responses = consumer.call(request, version).responses;
        (responses, traffic.traffic().fetches.get() - before)
    };
    for (version, isolation_level) in (9..=12).flat_map(|version| [(version, 0), (version, 1)]) {
        let mut request = FetchRequest::default()
            .with_isolation_level(isolation_level)
            .with_topics(topics.clone());
        if version >= 12 {
            let epochs = [(7, 1, 0), (8, 0, 1)];
            let named = epochs
                .map(|(index, offset, epoch)| at(index, offset).with_last_fetched_epoch(epoch));
            request.topics[1].partitions.extend(named);
        }
        let without_session = answer(&request, version);
        // The fetch that opens a session skips nothing.
        assert_eq!(
            without_session,
            answer(&request.with_session_epoch(0), version)
        );
        let errors = without_session.0[1]
            .partitions
            .iter()
            .map(|data| data.error_code);
        assert_eq!(Vec::from_iter(errors.take(9)), [0, 0, 0, 0, 1, 75, 0, 3, 0]);
    }
}

#[test]
fn a_record_in_any_partition_ends_the_wait_and_all_high_watermarks_are_reported() {
    let node = node_with_topics(&[]);
    let (mut consumer, mut offsets) = (node.connect(), [0; PARTITIONS as usize]);
    for index in 0..PARTITIONS {
        park(&node, &mut consumer, &offsets);
        append(&node, index);
        offsets[index as usize] = 1;
        let response = consumer.receive::<FetchRequest>(12);
        let partitions = &response.responses[0].partitions;
        let ends = Vec::from_iter(partitions.iter().map(|data| data.high_watermark));
        assert_eq!(ends, offsets);
        assert_ne!(partitions[index as usize].records.as_deref(), Some(&[][..]));
    }
}

#[test]
fn the_deletion_of_the_topic_ends_the_wait() {
    let node = node_with_topics(&[]);
    let mut consumer = node.connect();
    park(&node, &mut consumer, &[0; PARTITIONS as usize]);
    let request = DeleteTopicsRequest::default()
        .with_topic_names(vec![text("t").into()])
        .with_timeout_ms(PATIENCE_MS);
    assert_eq!(node.connect().call(&request, 5).responses[0].error_code, 0);
    let response = consumer.receive::<FetchRequest>(12);
    let gone = [
        ResponseError::NotLeaderOrFollower,
        ResponseError::UnknownTopicOrPartition,
    ];
    let mut errors = response.responses[0]
        .partitions
        .iter()
        .map(|data| data.error_code);
    assert!(errors.any(|code| gone.iter().any(|error| error.code() == code)));
}

#[test]
fn a_consumer_without_the_right_to_read_learns_no_offsets() {
    let node = node_with_topics(&[
        (
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        ),
        ("allow.everyone.if.no.acl.found", "true"),
    ]);
    // Allows another user to read the literal topic.
    let acl = create_acls_request::AclCreation::default()
        .with_resource_type(2)
        .with_resource_name(text("t"))
        .with_resource_pattern_type(3)
        .with_principal(text("User:other"))
        .with_host(text("*"))
        .with_operation(3)
        .with_permission_type(3);
    let mut consumer = node.connect();
    let created = consumer.call(&CreateAclsRequest::default().with_creations(vec![acl]), 3);
    assert_eq!(created.results[0].error_code, 0);
    let partitions = (0..PARTITIONS).map(|index| at(index, 0));
    let request = FetchRequest::default().with_topics(vec![of_topic("t", partitions)]);
    until("every partition is denied", || {
        let response = consumer.call(&request, 12);
        let denied = (ResponseError::TopicAuthorizationFailed.code(), -1);
        (response.responses[0].partitions.iter())
            .all(|data| (data.error_code, data.high_watermark) == denied)
    });
}
