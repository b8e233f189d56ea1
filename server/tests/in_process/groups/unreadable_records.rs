//! Records in the topics of the three coordinators that are damaged, or of a later release.

use highwater_storage::record_batch::RecordBatchBuilder;
use kafka_protocol::protocol::Encodable;

use super::*;

const OFFSETS: &str = "__consumer_offsets";
const TRANSACTIONS: &str = "__transaction_state";
const SHARE_STATE: &str = "__share_group_state";
/// The key of a record whose type no release has.
const UNKNOWN_TYPE: &[u8] = b"\x7f\x00";

fn start(dir: &Path, prune_interval_ms: &str) -> Node {
    let entries = [
        ("offsets.retention.check.interval.ms", "10"),
        ("offsets.topic.num.partitions", "1"),
        ("transaction.state.log.num.partitions", "1"),
        ("share.coordinator.state.topic.num.partitions", "1"),
        (
            "share.coordinator.state.topic.prune.interval.ms",
            prune_interval_ms,
        ),
    ];
    Node::start_in(dir, &entries)
}

impl Node {
    /// Appends a record to the first partition of an internal topic, under the client id that may.
    fn append_as_admin(&self, topic: &str, key: &[u8], value: &[u8]) {
        use produce_request::{PartitionProduceData, TopicProduceData};
        let mut batch = RecordBatchBuilder::new();
        batch.append(highwater_host::clock::now_ms(), Some(key), Some(value));
        let data = PartitionProduceData::default().with_records(Some(batch.build().unwrap()));
        let topic = TopicProduceData::default().with_name(text(topic).into());
        let request = (ProduceRequest::default().with_acks(1))
            .with_topic_data(vec![topic.with_partition_data(vec![data])]);
        let header = RequestHeader::default()
            .with_request_api_version(9)
            .with_correlation_id(1)
            .with_client_id(Some(text("__admin_client")));
        let mut frame = Vec::new();
        header.encode(&mut frame, 2).unwrap();
        request.encode(&mut frame, 9).unwrap();
        until("the record is written", || {
            let mut client = self.connect();
            client.send_frame(&frame);
            let response = client.receive::<ProduceRequest>(9);
            response.responses[0].partition_responses[0].error_code == 0
        });
    }
}

impl Client {
    fn create_topic_of_coordinator(&mut self, key_type: i8, key: &str) {
        let find = FindCoordinatorRequest::default().with_key_type(key_type);
        let find = find.with_coordinator_keys(vec![text(key)]);
        until("the coordinator is found", || {
            self.call(&find, 6).coordinators[0].error_code == 0
        });
    }

    /// The error of the coordinator with this topic, or `None` if it answers.
    fn coordinator_error(&mut self, topic: &str) -> Option<i16> {
        if topic == OFFSETS {
            let describe = DescribeGroupsRequest::default().with_groups(vec![group_id("g")]);
            let error_code = self.call(&describe, 5).groups[0].error_code;
            return (error_code != 0).then_some(error_code);
        }
        let ids = vec![text("x").into()];
        let describe = DescribeTransactionsRequest::default().with_transactional_ids(ids);
        let error_code = self.call(&describe, 0).transaction_states[0].error_code;
        (error_code != ResponseError::TransactionalIdNotFound.code()).then_some(error_code)
    }

    fn is_served(&mut self, topic: &str) -> bool {
        self.coordinator_error(topic).is_none()
    }
}

#[test]
fn a_coordinator_passes_over_an_unknown_type_of_record_but_not_over_one_that_it_cannot_read() {
    let offset_key = b"\0\x01\0\x01g\0\x01t\0\0\0\0";
    let cases: [(_, _, &[u8], &[u8], _); 4] = [
        (
            OFFSETS,
            TRANSACTIONS,
            offset_key,
            b"\0\x09 a later version",
            false,
        ),
        (OFFSETS, TRANSACTIONS, b"\0\x02\0\x01g", b"\0\x03", false),
        (
            TRANSACTIONS,
            OFFSETS,
            b"\0\0\0\x01x",
            b"\0\x01 cut off",
            false,
        ),
        (OFFSETS, TRANSACTIONS, UNKNOWN_TYPE, b"a bit flips", true),
    ];
    for (topic, other, key, value, is_flipped) in cases {
        let dir = tempfile::tempdir().unwrap();
        let node = start(dir.path(), "300000");
        let client = &mut node.connect();
        client.create_topic_of_coordinator(0, "g");
        client.create_topic_of_coordinator(1, "x");
        node.append_as_admin(topic, key, value);
        node.append_as_admin(other, UNKNOWN_TYPE, b"");
        node.stop();
        if is_flipped {
            let path = dir.path().join(format!("{topic}-0/{:020}.log", 0));
            let mut bytes = std::fs::read(&path).unwrap();
            *bytes.iter_mut().nth_back(2).unwrap() ^= 1;
            std::fs::write(path, bytes).unwrap();
        }

        let node = start(dir.path(), "300000");
        let client = &mut node.connect();
        until("the other coordinator is loaded", || {
            client.is_served(other)
        });
        // After a later change of the metadata both have begun to load, so NOT_COORDINATOR means that loading has failed.
        client.create_topic("later");
        until("the coordinator gives up", || {
            let error = client.coordinator_error(topic);
            assert!(error.is_some(), "{topic} {value:?}");
            error == Some(ResponseError::NotCoordinator.code())
        });
        node.stop();
    }
}

#[test]
fn a_record_in_another_format_affects_only_its_own_group_or_transactional_id() {
    let dir = tempfile::tempdir().unwrap();
    let node = start(dir.path(), "300000");
    let client = &mut node.connect();
    client.create_topic("t");
    client.create_topic_of_coordinator(0, "g");
    client.create_topic_of_coordinator(1, "x");
    // The epoch of a share group as Kafka 4.0 wrote it, and an unreadable member of the consumer group `g`.
    node.append_as_admin(OFFSETS, b"\0\x0b\0\x01s", b"\0\0\0\0\0\x01\0");
    node.append_as_admin(OFFSETS, b"\0\x05\0\x01g\0\x01m", b"\0\0\x09");
    // Offset 7 of `t-0`, committed in 1970.
    let long_ago = [
        &b"\0\0"[..],
        &7_i64.to_be_bytes(),
        b"\0\0",
        &1_i64.to_be_bytes(),
    ]
    .concat();
    for key in [
        b"\0\x01\0\x01g\0\x01t\0\0\0\0",
        b"\0\x01\0\x01h\0\x01t\0\0\0\0",
    ] {
        node.append_as_admin(OFFSETS, key, &long_ago);
    }
    node.append_as_admin(TRANSACTIONS, b"\0\0\0\x01y", b"\0\x09 a later version");
    node.stop();

    let node = start(dir.path(), "300000");
    let client = &mut node.connect();
    until("both coordinators are loaded", || {
        client.is_served(OFFSETS) && client.is_served(TRANSACTIONS)
    });
    until("the offset has expired", || client.committed("h") == -1);
    assert_eq!(client.committed("g"), 7);
    let mut init = |id| {
        let request = InitProducerIdRequest::default().with_transaction_timeout_ms(60_000);
        client
            .call(&request.with_transactional_id(Some(text(id).into())), 2)
            .error_code
    };
    until("the producer has an id", || init("x") == 0);
    assert_eq!(init("y"), ResponseError::CoordinatorNotAvailable.code());
    node.stop();
}

#[test]
fn share_state_is_pruned_only_up_to_a_record_of_an_unknown_type() {
    use initialize_share_group_state_request::{InitializeStateData, PartitionData};
    use list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
    const EARLIEST: i64 = -2;

    let dir = tempfile::tempdir().unwrap();
    let node = start(dir.path(), "300000");
    let client = &mut node.connect();
    client.create_topic("t");
    client.create_topic_of_coordinator(2, "g:AAAAAAAAAAAAAAAAAAAAAQ:0");
    let topics = client
        .call(&MetadataRequest::default().with_topics(None), 12)
        .topics;
    let topic = topics.iter().find(|topic| !topic.is_internal).unwrap();
    let state = InitializeStateData::default()
        .with_topic_id(topic.topic_id)
        .with_partitions(vec![PartitionData::default()]);
    let initialize = InitializeShareGroupStateRequest::default()
        .with_group_id(text("g"))
        .with_topics(vec![state]);
    let mut write_snapshot = || {
        until("the snapshot is written", || {
            client.call(&initialize, 0).results[0].partitions[0].error_code == 0
        })
    };
    write_snapshot();
    node.append_as_admin(SHARE_STATE, UNKNOWN_TYPE, b"");
    write_snapshot();
    node.stop();

    let node = start(dir.path(), "10");
    let client = &mut node.connect();
    let topic = ListOffsetsTopic::default()
        .with_name(text(SHARE_STATE).into())
        .with_partitions(vec![
            ListOffsetsPartition::default().with_timestamp(EARLIEST),
        ]);
    let list =
        (ListOffsetsRequest::default().with_replica_id(BrokerId(-1))).with_topics(vec![topic]);
    let mut start_offset = || client.call(&list, 7).topics[0].partitions[0].offset;
    until("the state is pruned", || start_offset() > 0);
    assert_eq!(start_offset(), 1);
    node.stop();
}
