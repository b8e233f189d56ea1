//! The other side of the budgets: who is served at a limit, and that memory comes back.

use super::*;

pub(crate) fn commit(client: &mut Client, group: &str, partitions: i32) -> i16 {
    use offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
    let partition = |index| OffsetCommitRequestPartition::default().with_partition_index(index);
    let topic = OffsetCommitRequestTopic::default()
        .with_name(text(TOPIC).into())
        .with_partitions((0..partitions).map(partition).collect());
    let request = OffsetCommitRequest::default().with_group_id(text(group).into());
    client.call(&request.with_topics(vec![topic]), 8).topics[0].partitions[0].error_code
}

pub(crate) fn join(
    client: &mut Client,
    group: &str,
    member: &str,
) -> ConsumerGroupHeartbeatResponse {
    let request = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(text(group).into())
        .with_member_id(text(member))
        .with_rebalance_timeout_ms(60_000)
        .with_subscribed_topic_names(Some(vec![text(TOPIC).into()]))
        .with_topic_partitions(Some(Vec::new()));
    client.call(&request, 1)
}

#[test]
#[cfg_attr(debug_assertions, ignore = "needs --release")]
fn a_flood_of_groups_stops_no_known_one_and_its_memory_comes_back() {
    let _turn = take_turn();
    let half = MEMORY / 2..MEMORY / 8 * 5;
    flood_of_groups(
        &Metered::start(),
        half.clone(),
        "the node is short of memory",
    );
    flood_of_groups(
        &Metered::embedded(&[]),
        half.start..MEMORY / 4 * 3,
        "the node is short of memory",
    );
    let set = Metered::embedded(&[("coordinator.state.max.bytes", "16777216")]);
    flood_of_groups(
        &set,
        8 * MIB..12 * MIB,
        "coordinator.state.max.bytes=16777216",
    );
}

fn flood_of_groups(node: &Metered, admitted: std::ops::Range<usize>, cause: &str) {
    let mut client = node.connect();
    assert_eq!(commit(&mut client, "known", 1), 0);
    assert_eq!(join(&mut client, "consumers", "first").error_code, 0);
    let before = node.meter.in_use();
    let names = (0..).map(|index| format!("flood-{index}"));
    let flood = Vec::from_iter(names.take_while(|name| commit(&mut client, name, 1) == 0));
    let taken = node.meter.in_use() - before;
    assert!(admitted.contains(&taken), "{taken}");

    let refused = join(&mut client, &"new".repeat(10_000), "first");
    assert_eq!(refused.error_code, COORDINATOR_NOT_AVAILABLE);
    let message = refused.error_message.unwrap();
    assert!(
        message.contains("ConsumerGroupHeartbeat") && message.contains(cause),
        "{message}"
    );
    assert_eq!(commit(&mut client, "known", PARTITIONS), 0);
    assert_eq!(join(&mut client, "consumers", "second").error_code, 0);
    // This group has offsets and no member.
    assert_eq!(join(&mut client, "known", "first").error_code, 0);

    for names in flood.chunks(1000) {
        let names = names.iter().map(|name| text(name).into()).collect();
        client.call(&DeleteGroupsRequest::default().with_groups_names(names), 2);
    }
    until("the memory has come back", || {
        commit(&mut client, "new", 1) == 0 && node.meter.in_use() < before + taken / 20
    });
}

/// Names of three bytes are the shortest of which there are many, and their hashes are larger than they are.
#[test]
#[cfg_attr(debug_assertions, ignore = "needs --release")]
fn classic_groups_that_complete_together_stay_within_the_budget() {
    const TOPICS: u32 = 100_000;
    let _turn = take_turn();
    let node = Metered::start();
    let mut subscription = [&[0, 0][..], &TOPICS.to_be_bytes()].concat();
    for index in 0..TOPICS {
        subscription.extend([0, 3]);
        subscription.extend([0, 6, 12].map(|bit| b'0' + (index >> bit & 63) as u8));
    }
    let join = |group: usize, metadata: &[u8]| {
        let protocol = join_group_request::JoinGroupRequestProtocol::default()
            .with_name(text("p"))
            .with_metadata(metadata.to_vec().into());
        JoinGroupRequest::default()
            .with_group_id(text(&group.to_string()).into())
            .with_session_timeout_ms(600_000)
            .with_rebalance_timeout_ms(600_000)
            .with_protocol_type(text("consumer"))
            .with_protocols(vec![protocol])
    };
    let mut leader = node.connect();
    let firsts = Vec::from_iter((0..40).map(|group| {
        let request = join(group, &[0; 6]);
        let member_id = leader.call(&request, 3).member_id;
        request.with_member_id(member_id)
    }));
    let before = node.meter.in_use();
    // Each second member waits for its first to join again, unless it is refused.
    let mut seconds = Vec::new();
    for (group, first) in firsts.iter().enumerate() {
        let mut client = node.connect();
        client.send(&join(group, &subscription), 3);
        client.stream.set_nonblocking(true).unwrap();
        let describe = DescribeGroupsRequest::default().with_groups(vec![first.group_id.clone()]);
        until("the second member waits or is refused", || {
            client.stream.peek(&mut [0]).is_ok()
                || leader.call(&describe, 5).groups[0].members.len() == 2
        });
        client.stream.set_nonblocking(false).unwrap();
        seconds.push(client);
    }
    let mut joined = 0;
    for (first, second) in firsts.iter().zip(&mut seconds) {
        assert_eq!(leader.call(first, 3).error_code, 0);
        joined += usize::from(second.receive::<JoinGroupRequest>(3).error_code == 0);
    }
    let taken = node.meter.in_use() - before;
    assert!(
        joined >= 20 && taken < MEMORY / 5 * 4,
        "{joined} groups take {taken}"
    );
}

#[test]
#[cfg_attr(debug_assertions, ignore = "needs --release")]
fn a_flood_of_producers_stops_no_known_one_and_no_new_group() {
    let _turn = take_turn();
    assert!(flood_of_producers(&Metered::start(), "the node is short of memory") > 100_000);
    let set = Metered::embedded(&[("producer.state.max.bytes", "2560000")]);
    assert_eq!(
        flood_of_producers(&set, "producer.state.max.bytes=2560000"),
        6_464
    );
}

/// Returns how many pairs of a producer and a partition were admitted.
fn flood_of_producers(node: &Metered, cause: &str) -> i64 {
    use highwater_storage::record_batch::RecordBatchBuilder;
    use produce_request::{PartitionProduceData, TopicProduceData};

    let mut client = node.connect();
    let mut produce = |producer_id, sequence| {
        let mut batch = RecordBatchBuilder::new().producer(producer_id, 0, sequence);
        batch.append(highwater_host::clock::now_ms(), None, None);
        let data = PartitionProduceData::default().with_records(Some(batch.build().unwrap()));
        let topic = TopicProduceData::default()
            .with_name(text(TOPIC).into())
            .with_partition_data(
                (0..PARTITIONS)
                    .map(|index| data.clone().with_index(index))
                    .collect(),
            );
        let request = ProduceRequest::default()
            .with_acks(1)
            .with_topic_data(vec![topic]);
        client
            .call(&request, 9)
            .responses
            .remove(0)
            .partition_responses
            .remove(0)
    };
    let refused = (0..)
        .map(|id| (id, produce(id, 0)))
        .find(|(_, answer)| answer.error_code != 0);
    let (served, refused) = refused.unwrap();
    let message = refused.error_message.unwrap();
    assert!(message.contains(cause), "{message}");
    assert_eq!(produce(0, 1).error_code, 0);
    assert_eq!(commit(&mut node.connect(), "new", 1), 0);
    served * i64::from(PARTITIONS)
}

#[test]
#[cfg_attr(debug_assertions, ignore = "needs --release")]
fn a_flood_of_markers_is_written_and_stays_within_the_budget() {
    use write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};

    let _turn = take_turn();
    let node = Metered::start();
    let mut client = node.connect();
    let mut abort = |producer_id: i64| {
        let topic = WritableTxnMarkerTopic::default()
            .with_name(text(TOPIC).into())
            .with_partition_indexes((0..PARTITIONS).collect());
        let marker = WritableTxnMarker::default()
            .with_producer_id(producer_id.into())
            .with_topics(vec![topic]);
        let request = WriteTxnMarkersRequest::default().with_markers(vec![marker]);
        client.call(&request, 1).markers[0].topics[0].partitions[0].error_code
    };
    // There is room for some 1,900 producers in each partition.
    (0..3000).for_each(|id| assert_eq!(abort(id), 0));
    let counted = node.counted("producer.state.max.bytes");
    assert!(
        (1500..3000).contains(&(counted / 400 / PARTITIONS as usize)),
        "{counted}"
    );
    assert!(node.meter.in_use() < MEMORY / 8 * 5);
}

#[test]
#[cfg_attr(debug_assertions, ignore = "needs --release")]
fn a_full_cluster_takes_small_changes_and_new_topics_once_one_is_deleted() {
    use incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};

    let _turn = take_turn();
    let node = Metered::start();
    let mut client = node.connect();
    let create = |client: &mut Client, name: &str| create_topic(client, name, 2000);
    assert_eq!(create(&mut client, "a").error_code, 0);
    let refused = create(&mut client, "b");
    assert!(
        refused
            .error_message
            .unwrap()
            .contains("metadata.state.max.bytes")
    );
    let setting = AlterableConfig::default()
        .with_name(text("retention.ms"))
        .with_value(Some(text("1000")));
    let resource = AlterConfigsResource::default()
        .with_resource_type(2)
        .with_resource_name(text("a"));
    let request = IncrementalAlterConfigsRequest::default()
        .with_resources(vec![resource.with_configs(vec![setting])]);
    assert_eq!(client.call(&request, 1).responses[0].error_code, 0);
    let request = DeleteTopicsRequest::default().with_topic_names(vec![text("a").into()]);
    assert_eq!(
        client
            .call(&request.with_timeout_ms(PATIENCE_MS), 5)
            .responses[0]
            .error_code,
        0
    );
    assert_eq!(create(&mut client, "b").error_code, 0);
}

#[test]
#[cfg_attr(debug_assertions, ignore = "needs --release")]
fn share_offsets_without_room_are_refused_at_the_first_attempt_and_leave_no_group() {
    use initialize_share_group_state_request::{InitializeStateData, PartitionData};

    let _turn = take_turn();
    let node = Metered::within(16 * MIB);
    let mut client = node.connect();
    assert_eq!(changes::share_offset(&mut client, "known"), None);
    let partitions = (0..PARTITIONS).map(|index| PartitionData::default().with_partition(index));
    let topic = InitializeStateData::default()
        .with_topic_id(node.topic_id)
        .with_partitions(partitions.collect());
    let mut fill = InitializeShareGroupStateRequest::default().with_topics(vec![topic]);
    let mut names = (0..).map(|number| format!("group-{number}"));
    let refusal = names.find_map(|name| {
        fill.group_id = text(&format!("filler-{name}"));
        client.call(&fill, 0);
        changes::share_offset(&mut client, &name).map(|message| (name, message))
    });
    let (refused, message) = refusal.unwrap();
    // After retries it would begin with the coordinator being unavailable.
    assert!(
        message.starts_with("InitializeShareGroupState needs"),
        "{message}"
    );
    let groups = client.call(&ListGroupsRequest::default(), 5).groups;
    let is_listed = |name: &str| groups.iter().any(|it| it.group_id.as_str() == name);
    assert!(is_listed("known") && !is_listed(&refused));
    assert_eq!(changes::share_offset(&mut client, "known"), None);
}
