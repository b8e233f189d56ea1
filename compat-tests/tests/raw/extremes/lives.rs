//! Groups and transactions from their beginning to their end. An odd value that is stored meets all that follows it.
//!
//! Each life gives what its client has seen at the end, which is [`WENT_WELL`] if no value was odd.

use bytes::Bytes;
use compat_tests::raw::{Acknowledgement, ShareMember, ShareSession, TxnProducer};
use kafka_protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use kafka_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use kafka_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::read_share_group_state_request::ReadStateData;
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::write_share_group_state_request::{
    PartitionData, StateBatch, WriteStateData,
};
use kafka_protocol::messages::{
    AlterShareGroupOffsetsRequest, ConsumerGroupDescribeRequest, ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse, DescribeGroupsRequest, DescribeShareGroupOffsetsRequest,
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, OffsetCommitRequest,
    OffsetFetchRequest, ReadShareGroupStateRequest, SyncGroupRequest, WriteShareGroupStateRequest,
};
use kafka_protocol::protocol::StrBytes;

use super::client::Client;
use crate::support::{NOW_MS, group_id, s, topic_name};

/// It has two partitions.
pub(super) const TOPIC: &str = "t";
/// Its leader never answers, so a transaction with it stays prepared.
pub(super) const SILENT_TOPIC: &str = "silent";
/// The offset that each life commits for its group.
pub(super) const WENT_WELL: i64 = 17;

/// Gets a name for its group and its transactional id.
pub(super) type Life = fn(&mut Client, &str) -> Option<i64>;

pub(super) const LIVES: [Life; 7] = [
    classic_group,
    consumer_group,
    migrating_group,
    |client, name| transactions(client, name, 1),
    |client, name| transactions(client, name, 2),
    share_group,
    super::streams::streams_group,
];

/// A static member is left alone, and comes back.
fn classic_group(client: &mut Client, group: &str) -> Option<i64> {
    let id = client.call(0, 9, &join(group, &s(""))).member_id;
    let alone = client.call(0, 9, &join(group, &id));
    sync(client, 0, group, &alone);
    let newcomer = join(group, &s("")).with_group_instance_id(Some(s("static")));
    client.send(1, 9, &newcomer);
    // Another connection's join may take a moment to begin the rebalance.
    for _ in 0..client.polls() {
        if client
            .plain_call(0, 4, &heartbeat(group, &alone))
            .error_code
            != 0
        {
            break;
        }
    }
    let leader = client.call(0, 9, &join(group, &id));
    let follower = client.receive::<JoinGroupRequest>(1, 9);
    sync(client, 0, group, &leader);
    sync(client, 1, group, &follower);
    client.call(1, 4, &heartbeat(group, &follower));
    commit(client, 4, group, &id, leader.generation_id);
    leave(client, 0, group, &id);
    client.call(1, 4, &heartbeat(group, &follower));
    let describe = DescribeGroupsRequest::default().with_groups(vec![group_id(group)]);
    client.plain_call(0, 5, &describe);
    let back = client.call(1, 9, &newcomer);
    leave(client, 1, group, &back.member_id);
    committed(client, group)
}

/// A partition changes hands, and a static member goes away for a while.
fn consumer_group(client: &mut Client, group: &str) -> Option<i64> {
    let first = client.call(0, 1, &joining(group, "a"));
    let by_pattern = joining(group, "b")
        .with_instance_id(Some(s("static")))
        .with_subscribed_topic_regex(Some(s("t.?")))
        .with_server_assignor(Some(s("range")));
    let second = client.call(1, 1, &by_pattern);
    let revoking = client.call(0, 1, &owning(group, "a", &first));
    let settled = client.call(0, 1, &owning(group, "a", &revoking));
    commit(client, 9, group, &s("a"), settled.member_epoch);
    client.plain_call(1, 1, &owning(group, "b", &second));
    client.call(1, 1, &by_pattern.with_member_epoch(-2));
    let describe = ConsumerGroupDescribeRequest::default().with_group_ids(vec![group_id(group)]);
    client.plain_call(0, 1, &describe);
    client.plain_call(0, 1, &joining(group, "a").with_member_epoch(-1));
    committed(client, group)
}

/// A classic group becomes a consumer group, and a classic one again.
fn migrating_group(client: &mut Client, group: &str) -> Option<i64> {
    let alone = client.call(0, 3, &join(group, &s("")));
    sync(client, 0, group, &alone);
    client.call(1, 1, &joining(group, "b"));
    client.call(0, 4, &heartbeat(group, &alone));
    let again = client.call(0, 9, &join(group, &alone.member_id));
    sync(client, 0, group, &again);
    commit(client, 9, group, &again.member_id, again.generation_id);
    leave(client, 1, group, &s("b"));
    client.plain_call(0, 4, &heartbeat(group, &again));
    committed(client, group)
}

/// One transaction commits, one is fenced, and one stays prepared.
fn transactions(client: &mut Client, name: &str, protocol: i16) -> Option<i64> {
    let mut producer = TxnProducer::new(name);
    let started = client.call(0, 5, &producer.init());
    (producer.producer_id, producer.epoch) = (started.producer_id, started.producer_epoch);
    if protocol == 1 {
        client.call(0, 3, &producer.add_partitions(3, TOPIC, &[0]));
        client.call(0, 4, &producer.add_offsets(name));
    }
    client.call(0, 10 + protocol, &producer.produce(TOPIC, 0, 0, *NOW_MS));
    let offset = producer.commit_offset(name, TOPIC, 0, WENT_WELL);
    client.call(0, 3 + protocol, &offset);
    let ended = client.call(0, 3 + protocol, &producer.end(true));
    producer.epoch = producer.epoch.max(ended.producer_epoch);
    client.call(0, 5, &producer.add_partitions(5, TOPIC, &[1]));
    client.call(0, 5, &producer.init());
    let started = client.plain_call(0, 5, &TxnProducer::new(name).init());
    producer.epoch = started.producer_epoch;
    client.plain_call(0, 3, &producer.add_partitions(3, SILENT_TOPIC, &[0]));
    client.call(0, 3 + protocol, &producer.end(protocol == 1));
    client.plain_call(0, 0, &producer.describe());
    committed(client, name)
}

/// Records that the transactions have written are acquired and acknowledged in every way, and the stored state is
/// changed under the next member.
fn share_group(client: &mut Client, group: &str) -> Option<i64> {
    let partition = (client.topic_id(), 0);
    let alter = |offset| {
        let partition = AlterShareGroupOffsetsRequestPartition::default().with_start_offset(offset);
        let topic = AlterShareGroupOffsetsRequestTopic::default()
            .with_topic_name(topic_name(TOPIC))
            .with_partitions(vec![partition]);
        AlterShareGroupOffsetsRequest::default()
            .with_group_id(group_id(group))
            .with_topics(vec![topic])
    };
    client.call(0, 0, &alter(0));
    let mut member = ShareMember::new(group, "a", &[TOPIC]);
    client.call(0, 1, &member.request());
    let mut session = ShareSession::new(group, "a");
    let of = |first, kind| Acknowledgement::new(partition, first, first, kind);
    client.call(0, 1, &session.fetch_request(&[partition], &[]));
    session.epoch = 1;
    let some = [
        of(0, Acknowledgement::RELEASE),
        of(2, Acknowledgement::REJECT),
    ];
    client.call(0, 1, &session.acknowledge_request(&some));
    session.epoch = 2;
    client.call(
        0,
        1,
        &session.fetch_request(&[], &[of(1, Acknowledgement::GAP)]),
    );
    let mut read = ReadShareGroupStateRequest::default().with_group_id(s(group));
    read.topics = vec![
        ReadStateData::default()
            .with_topic_id(partition.0)
            .with_partitions(vec![Default::default()]),
    ];
    let stored = client.plain_call(0, 0, &read).results.pop();
    let stored = stored
        .and_then(|mut topic| topic.partitions.pop())
        .unwrap_or_default();
    let range = StateBatch::default()
        .with_first_offset(1)
        .with_last_offset(3)
        .with_delivery_count(2);
    let written = PartitionData::default()
        .with_state_epoch(stored.state_epoch)
        .with_state_batches(vec![range]);
    let written = WriteStateData::default()
        .with_topic_id(partition.0)
        .with_partitions(vec![written]);
    client.call(
        0,
        0,
        &WriteShareGroupStateRequest::default()
            .with_group_id(s(group))
            .with_topics(vec![written]),
    );
    session.epoch = -1;
    client.plain_call(0, 1, &session.acknowledge_request(&[]));
    client.plain_call(
        1,
        1,
        &ShareSession::new(group, "b").fetch_request(&[partition], &[]),
    );
    member.epoch = -1;
    client.plain_call(0, 1, &member.request());
    client.plain_call(0, 0, &alter(WENT_WELL));
    let all = DescribeShareGroupOffsetsRequestGroup::default()
        .with_group_id(group_id(group))
        .with_topics(None);
    let described = client.plain_call(
        0,
        0,
        &DescribeShareGroupOffsetsRequest::default().with_groups(vec![all]),
    );
    let partitions = &described.groups.first()?.topics.first()?.partitions;
    Some(
        partitions
            .iter()
            .find(|found| found.partition_index == 0)?
            .start_offset,
    )
}

fn join(group: &str, member_id: &StrBytes) -> JoinGroupRequest {
    // A subscription to `TOPIC` in version 0.
    let metadata = Bytes::from_static(b"\0\0\0\0\0\x01\0\x01t\xff\xff\xff\xff");
    let protocol = JoinGroupRequestProtocol::default()
        .with_name(s("range"))
        .with_metadata(metadata);
    JoinGroupRequest::default()
        .with_group_id(group_id(group))
        .with_member_id(member_id.clone())
        .with_session_timeout_ms(300_000)
        .with_rebalance_timeout_ms(300_000)
        .with_protocol_type(s("consumer"))
        .with_protocols(vec![protocol])
}

fn sync(client: &mut Client, member: usize, group: &str, joined: &JoinGroupResponse) {
    let nothing = Bytes::from_static(b"\0\0\0\0\0\0\xff\xff\xff\xff");
    let assignments = joined.members.iter().map(|member| {
        SyncGroupRequestAssignment::default()
            .with_member_id(member.member_id.clone())
            .with_assignment(nothing.clone())
    });
    let request = SyncGroupRequest::default()
        .with_group_id(group_id(group))
        .with_member_id(joined.member_id.clone())
        .with_generation_id(joined.generation_id)
        .with_assignments(assignments.collect());
    client.call(member, 4, &request);
}

fn heartbeat(group: &str, joined: &JoinGroupResponse) -> HeartbeatRequest {
    HeartbeatRequest::default()
        .with_group_id(group_id(group))
        .with_member_id(joined.member_id.clone())
        .with_generation_id(joined.generation_id)
}

fn leave(client: &mut Client, member: usize, group: &str, member_id: &StrBytes) {
    let identity = MemberIdentity::default().with_member_id(member_id.clone());
    let request = LeaveGroupRequest::default()
        .with_group_id(group_id(group))
        .with_members(vec![identity]);
    client.call(member, 5, &request);
}

pub(super) fn joining(group: &str, member_id: &str) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest::default()
        .with_group_id(group_id(group))
        .with_member_id(s(member_id))
        .with_rebalance_timeout_ms(300_000)
        .with_subscribed_topic_names(Some(vec![topic_name(TOPIC)]))
        .with_topic_partitions(Some(Vec::new()))
}

fn owning(
    group: &str,
    member_id: &str,
    told: &ConsumerGroupHeartbeatResponse,
) -> ConsumerGroupHeartbeatRequest {
    let assigned = told.assignment.iter().flat_map(|all| &all.topic_partitions);
    let owned = assigned.map(|topic| {
        TopicPartitions::default()
            .with_topic_id(topic.topic_id)
            .with_partitions(topic.partitions.clone())
    });
    joining(group, member_id)
        .with_member_epoch(told.member_epoch)
        .with_topic_partitions(Some(owned.collect()))
}

pub(super) fn commit_request(group: &str, partition: i32) -> OffsetCommitRequest {
    let partition = OffsetCommitRequestPartition::default()
        .with_partition_index(partition)
        .with_committed_offset(WENT_WELL);
    let topic = OffsetCommitRequestTopic::default()
        .with_name(topic_name(TOPIC))
        .with_partitions(vec![partition]);
    OffsetCommitRequest::default()
        .with_group_id(group_id(group))
        .with_topics(vec![topic])
}

pub(super) fn commit(
    client: &mut Client,
    version: i16,
    group: &str,
    member_id: &StrBytes,
    epoch: i32,
) {
    let request = commit_request(group, 0)
        .with_member_id(member_id.clone())
        .with_generation_id_or_member_epoch(epoch);
    client.call(0, version, &request);
}

pub(super) fn committed(client: &mut Client, group: &str) -> Option<i64> {
    let group = OffsetFetchRequestGroup::default()
        .with_group_id(group_id(group))
        .with_topics(None);
    let request = OffsetFetchRequest::default().with_groups(vec![group]);
    let response = client.plain_call(0, 9, &request);
    Some(response.groups.first()?.topics.first()?.partitions[0].committed_offset)
}
