//! Consumer groups over the wire of a whole broker: every version of every API, a group's life, restarts, and topics
//! that are deleted and made again.

mod unreadable_records;

use std::path::Path;

use crate::client::{Client, PATIENCE_MS, text};
use crate::node::Node;
use bytes::{BufMut, Bytes};
use highwater_broker::api::api;
use highwater_network::ListenerKind;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::offset_delete_request::{
    OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use kafka_protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::*;
use kafka_protocol::protocol::{Request, StrBytes};
use test_kit::wait::{PATIENCE, eventually, until};

fn start_in(dir: &Path) -> Node {
    let settings = [
        ("group.initial.rebalance.delay.ms", "0"),
        ("offsets.topic.num.partitions", "3"),
        ("offsets.topic.replication.factor", "1"),
    ];
    Node::start_in(dir, &settings)
}

/// The last version in which a request names its topics, if it has any.
fn last_by_name<R: Request>() -> i16 {
    match ApiKey::try_from(R::KEY) {
        Ok(ApiKey::OffsetCommit | ApiKey::OffsetFetch) => 9,
        _ => R::VERSIONS.max,
    }
}

impl Client {
    fn latest<R: Request>(&mut self, request: &R) -> R::Response {
        self.call(request, last_by_name::<R>())
    }

    fn create_topic(&mut self, name: &str) {
        let topic = CreatableTopic::default()
            .with_name(TopicName(text(name)))
            .with_num_partitions(2)
            .with_replication_factor(1);
        let request = CreateTopicsRequest::default()
            .with_timeout_ms(PATIENCE_MS)
            .with_topics(vec![topic]);
        assert_eq!(self.latest(&request).topics[0].error_code, 0);
    }

    fn delete_topic(&mut self, name: &str) {
        let topic = DeleteTopicState::default().with_name(Some(TopicName(text(name))));
        let request = DeleteTopicsRequest::default()
            .with_timeout_ms(PATIENCE_MS)
            .with_topics(vec![topic]);
        assert_eq!(self.latest(&request).responses[0].error_code, 0);
    }

    fn find_coordinator(&mut self) {
        let request = FindCoordinatorRequest::default().with_coordinator_keys(vec![text("g")]);
        assert_eq!(self.latest(&request).coordinators[0].error_code, 0);
    }

    /// Joins and syncs as the only member; gives its id.
    fn join_alone(&mut self, group: &str) -> StrBytes {
        let request = join(group, "");
        let first = self.latest(&request);
        assert_eq!(first.error_code, ResponseError::MemberIdRequired.code());
        let joined = self.latest(&request.with_member_id(first.member_id));
        assert_eq!((joined.error_code, joined.generation_id), (0, 1));
        assert_eq!(joined.leader, joined.member_id);
        assert_eq!(joined.members.len(), 1);
        let assignment = SyncGroupRequestAssignment::default()
            .with_member_id(joined.member_id.clone())
            .with_assignment(Bytes::from_static(b"mine"));
        let sync = SyncGroupRequest::default()
            .with_group_id(group_id(group))
            .with_generation_id(1)
            .with_member_id(joined.member_id.clone())
            .with_protocol_type(Some(text("consumer")))
            .with_protocol_name(Some(text("range")))
            .with_assignments(vec![assignment]);
        let synced = self.latest(&sync);
        assert_eq!((synced.error_code, &*synced.assignment), (0, &b"mine"[..]));
        joined.member_id
    }

    fn committed(&mut self, group: &str) -> i64 {
        let topic = OffsetFetchRequestTopics::default()
            .with_name(TopicName(text("t")))
            .with_partition_indexes(vec![0]);
        let group = OffsetFetchRequestGroup::default()
            .with_group_id(group_id(group))
            .with_topics(Some(vec![topic]));
        let request = OffsetFetchRequest::default().with_groups(vec![group]);
        self.latest(&request).groups[0].topics[0].partitions[0].committed_offset
    }
}

fn group_id(name: &str) -> GroupId {
    GroupId(text(name))
}

fn join(group: &str, member_id: &str) -> JoinGroupRequest {
    let protocol = JoinGroupRequestProtocol::default()
        .with_name(text("range"))
        .with_metadata(Bytes::from_static(&[0, 0, 0, 0, 0, 1, 0, 1, b't']));
    JoinGroupRequest::default()
        .with_group_id(group_id(group))
        .with_session_timeout_ms(600_000)
        .with_rebalance_timeout_ms(600_000)
        .with_member_id(text(member_id))
        .with_protocol_type(text("consumer"))
        .with_protocols(vec![protocol])
}

fn commit(group: &str, member_id: &str, generation: i32, offset: i64) -> OffsetCommitRequest {
    let partition = OffsetCommitRequestPartition::default()
        .with_committed_offset(offset)
        .with_committed_metadata(Some(text("m")));
    let topic = OffsetCommitRequestTopic::default()
        .with_name(TopicName(text("t")))
        .with_partitions(vec![partition]);
    OffsetCommitRequest::default()
        .with_group_id(group_id(group))
        .with_generation_id_or_member_epoch(generation)
        .with_member_id(text(member_id))
        .with_topics(vec![topic])
}

fn commit_error(response: &OffsetCommitResponse) -> i16 {
    response.topics[0].partitions[0].error_code
}

/// Sends `request` at each of its versions and looks at the answers.
fn at_every_version<R: Request>(
    client: &mut Client,
    request: impl Fn(i16) -> R,
    check: impl Fn(i16, R::Response),
) {
    let served = api(ListenerKind::Broker, R::KEY).unwrap();
    assert!(served.min_version <= R::VERSIONS.min && served.max_version >= R::VERSIONS.max);
    for version in R::VERSIONS.min..=last_by_name::<R>() {
        let response = client.call(&request(version), version);
        check(version, response);
    }
}

#[test]
fn every_version_of_every_group_api_is_answered() {
    let dir = tempfile::tempdir().unwrap();
    let node = start_in(dir.path());
    let client = &mut node.connect();
    client.create_topic("t");
    at_every_version(
        client,
        |version| match version {
            0..4 => FindCoordinatorRequest::default().with_key(text("g")),
            _ => FindCoordinatorRequest::default().with_coordinator_keys(vec![text("g")]),
        },
        |version, response| {
            let node = match version {
                0..4 => (response.error_code, response.node_id),
                _ => (
                    response.coordinators[0].error_code,
                    response.coordinators[0].node_id,
                ),
            };
            assert_eq!(node, (0, BrokerId(1)));
        },
    );
    at_every_version(
        client,
        |version| {
            let request = join(&format!("join-{version}"), "");
            match version {
                0 => request.with_rebalance_timeout_ms(-1),
                5.. => request.with_group_instance_id(Some(text("i"))),
                _ => request,
            }
        },
        |version, response| match version {
            4 => assert_eq!(response.error_code, ResponseError::MemberIdRequired.code()),
            _ => assert_eq!((response.error_code, response.generation_id), (0, 1)),
        },
    );
    let unknown = ResponseError::UnknownMemberId.code();
    let sync = |version| {
        let request = SyncGroupRequest::default().with_group_id(group_id("join-1"));
        match version {
            5.. => request
                .with_protocol_type(Some(text("consumer")))
                .with_protocol_name(Some(text("range"))),
            _ => request,
        }
    };
    at_every_version(client, sync, |_, response| {
        assert_eq!(response.error_code, unknown)
    });
    at_every_version(
        client,
        |_| HeartbeatRequest::default().with_group_id(group_id("join-1")),
        |_, response| assert_eq!(response.error_code, unknown),
    );
    let leave = |version| {
        let request = LeaveGroupRequest::default().with_group_id(group_id("join-1"));
        match version {
            3.. => request.with_members(vec![MemberIdentity::default().with_member_id(text("x"))]),
            _ => request.with_member_id(text("x")),
        }
    };
    at_every_version(client, leave, |version, response| match version {
        3.. => assert_eq!(response.members[0].error_code, unknown),
        _ => assert_eq!(response.error_code, unknown),
    });
}

#[test]
fn every_version_of_every_api_of_offsets_and_groups_is_answered() {
    let dir = tempfile::tempdir().unwrap();
    let node = start_in(dir.path());
    let client = &mut node.connect();
    client.create_topic("t");
    client.find_coordinator();
    at_every_version(
        client,
        |version| commit("simple", "", -1, i64::from(version)),
        |_, response| assert_eq!(commit_error(&response), 0),
    );
    let last = i64::from(last_by_name::<OffsetCommitRequest>());
    let fetch = |version| {
        if version >= 8 {
            let groups = ["simple", "unknown"].map(|name| {
                OffsetFetchRequestGroup::default()
                    .with_group_id(group_id(name))
                    .with_topics(None)
            });
            return OffsetFetchRequest::default().with_groups(groups.into());
        }
        let topic = OffsetFetchRequestTopic::default()
            .with_name(TopicName(text("t")))
            .with_partition_indexes(vec![0, 7]);
        OffsetFetchRequest::default()
            .with_group_id(group_id("simple"))
            .with_topics(Some(vec![topic]))
    };
    at_every_version(client, fetch, |version, response| {
        if version >= 8 {
            let partition = &response.groups[0].topics[0].partitions[0];
            assert_eq!(partition.committed_offset, last);
            assert!(response.groups[1].topics.is_empty());
        } else {
            let offsets = response.topics[0]
                .partitions
                .iter()
                .map(|p| p.committed_offset);
            assert_eq!(offsets.collect::<Vec<_>>(), [last, -1]);
        }
    });
    at_every_version(
        client,
        |_| ListGroupsRequest::default(),
        |version, response| {
            let group = &response.groups[0];
            let state = if version >= 4 { "Empty" } else { "" };
            let group_type = if version >= 5 { "classic" } else { "" };
            assert_eq!(
                (&*group.group_id.0, &*group.group_state, &*group.group_type),
                ("simple", state, group_type)
            );
        },
    );
    let names = || vec![group_id("simple"), group_id("unknown")];
    at_every_version(
        client,
        |_| DescribeGroupsRequest::default().with_groups(names()),
        |version, response| {
            assert_eq!(&*response.groups[0].group_state, "Empty");
            let unknown = &response.groups[1];
            let error = if version >= 6 {
                ResponseError::GroupIdNotFound.code()
            } else {
                0
            };
            assert_eq!((&*unknown.group_state, unknown.error_code), ("Dead", error));
        },
    );
    let partition = |index| OffsetDeleteRequestPartition::default().with_partition_index(index);
    let topic = OffsetDeleteRequestTopic::default()
        .with_name(TopicName(text("t")))
        .with_partitions(vec![partition(0), partition(9)]);
    let delete = OffsetDeleteRequest::default()
        .with_group_id(group_id("simple"))
        .with_topics(vec![topic]);
    at_every_version(
        client,
        |_| delete.clone(),
        |_, response| {
            let partitions = response.topics[0].partitions.iter();
            let results: Vec<_> = partitions
                .map(|p| (p.partition_index, p.error_code))
                .collect();
            assert_eq!(
                results,
                [(9, ResponseError::UnknownTopicOrPartition.code()), (0, 0)]
            );
        },
    );
    at_every_version(
        client,
        |_| DeleteGroupsRequest::default().with_groups_names(names()),
        |version, response| {
            let unknown = ResponseError::GroupIdNotFound.code();
            let first = if version == 0 { 0 } else { unknown };
            let errors: Vec<_> = response.results.iter().map(|r| r.error_code).collect();
            assert_eq!(errors, [first, unknown]);
        },
    );
}

#[test]
fn a_group_lives_through_a_restart_of_its_broker() {
    let dir = tempfile::tempdir().unwrap();
    let node = start_in(dir.path());
    let mut client = node.connect();
    client.create_topic("t");
    client.find_coordinator();
    let member_id = client.join_alone("g");
    assert_eq!(
        commit_error(&client.latest(&commit("g", &member_id, 1, 41))),
        0
    );
    node.stop();

    let node = start_in(dir.path());
    let mut client = node.connect();
    let heartbeat = HeartbeatRequest::default()
        .with_group_id(group_id("g"))
        .with_generation_id(1)
        .with_member_id(member_id.clone());
    assert_eq!(client.latest(&heartbeat).error_code, 0);
    // While the groups are loaded a heartbeat is let pass, other requests are asked to come again.
    let loading = ResponseError::CoordinatorLoadInProgress.code();
    let answer = eventually(PATIENCE, "the groups are loaded", || {
        let response = client.latest(&commit("g", &member_id, 1, 42));
        Some(commit_error(&response)).filter(|error| *error != loading)
    });
    assert_eq!(answer, 0);
    assert_eq!(client.committed("g"), 42);
    let stale = client.latest(&commit("g", &member_id, 2, 43));
    assert_eq!(
        commit_error(&stale),
        ResponseError::IllegalGeneration.code()
    );
    let describe = DescribeGroupsRequest::default().with_groups(vec![group_id("g")]);
    let described = client.latest(&describe);
    assert_eq!(&*described.groups[0].group_state, "Stable");
    assert_eq!(&*described.groups[0].members[0].member_assignment, b"mine");
    node.stop();
}

#[test]
fn a_parked_join_is_answered_while_its_connection_goes_on() {
    let dir = tempfile::tempdir().unwrap();
    let node = start_in(dir.path());
    let (mut first, mut second) = (node.connect(), node.connect());
    first.find_coordinator();
    let member_id = first.join_alone("g");
    second.send(&join("g", ""), 3);
    // Its rebalance is seen by the first member, which joins again.
    let heartbeat = HeartbeatRequest::default()
        .with_group_id(group_id("g"))
        .with_generation_id(1)
        .with_member_id(member_id.clone());
    until("the rebalance has begun", || {
        first.latest(&heartbeat).error_code == ResponseError::RebalanceInProgress.code()
    });
    let joined = first.latest(&join("g", &member_id));
    let other = second.receive::<JoinGroupRequest>(3);
    assert_eq!((joined.generation_id, other.generation_id), (2, 2));
    assert_eq!(joined.members.len(), 2);
    assert!(other.members.is_empty());
    node.stop();
}

#[test]
fn stopping_answers_a_parked_join() {
    let dir = tempfile::tempdir().unwrap();
    let node = start_in(dir.path());
    let (mut first, mut second) = (node.connect(), node.connect());
    first.find_coordinator();
    let member_id = first.join_alone("g");
    second.send(&join("g", ""), 3);
    let heartbeat = HeartbeatRequest::default()
        .with_group_id(group_id("g"))
        .with_generation_id(1)
        .with_member_id(member_id);
    until("the rebalance has begun", || {
        first.latest(&heartbeat).error_code == ResponseError::RebalanceInProgress.code()
    });
    node.stop();
    let response = second.receive::<JoinGroupRequest>(3);
    assert_eq!(response.error_code, ResponseError::NotCoordinator.code());
}

#[test]
fn a_topic_that_is_made_again_has_no_committed_offsets() {
    let dir = tempfile::tempdir().unwrap();
    let node = start_in(dir.path());
    let mut client = node.connect();
    client.create_topic("t");
    client.find_coordinator();
    assert_eq!(commit_error(&client.latest(&commit("g", "", -1, 7))), 0);
    assert_eq!(client.committed("g"), 7);
    let old_id = node.broker().image().topic("t").unwrap().id;
    client.delete_topic("t");
    client.create_topic("t");
    assert_eq!(client.committed("g"), -1);
    // A late commit for the old topic, by its id (version 10).
    let mut body = vec![2, b'g'];
    body.put_i32(-1);
    body.put_slice(&[1, 0, 2]);
    body.put_slice(old_id.0.as_bytes());
    body.put_slice(&[2, 0, 0, 0, 0]);
    body.put_i64(9);
    body.put_i32(-1);
    body.put_slice(&[1, 0, 0, 0]);
    let header = client.header(OffsetCommitRequest::KEY, 10, true);
    client.send_frame(&[&header[..], &body].concat());
    let response = client.receive::<OffsetCommitRequest>(10);
    assert_eq!(response.topics[0].topic_id, old_id.0);
    assert_eq!(
        commit_error(&response),
        ResponseError::UnknownTopicId.code()
    );
    assert_eq!(client.committed("g"), -1);
    node.stop();
}

#[test]
fn offsets_by_topic_id_are_served() {
    for key in [ApiKey::OffsetCommit as i16, ApiKey::OffsetFetch as i16] {
        assert_eq!(api(ListenerKind::Broker, key).unwrap().max_version, 10);
    }
}
