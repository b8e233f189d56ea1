//! The members of classic groups and consumer groups, and what has to fit into one batch.

use super::*;

const UNKNOWN_SERVER_ERROR: i16 = -1;

/// For version 3, in which a new member is taken at its first request.
fn join(group: &str, metadata_bytes: usize) -> JoinGroupRequest {
    let protocol = join_group_request::JoinGroupRequestProtocol::default()
        .with_name(text("p"))
        .with_metadata(vec![0; metadata_bytes].into());
    JoinGroupRequest::default()
        .with_group_id(text(group).into())
        .with_session_timeout_ms(600_000)
        .with_rebalance_timeout_ms(600_000)
        .with_protocol_type(text("test"))
        .with_protocols(vec![protocol])
}

/// A rebalance ends only when all have joined, so a join that waited for the others' memory would wait for ever.
#[test]
fn the_members_of_a_classic_group_all_join_however_small_the_budget_of_waiting_requests() {
    const MEMBERS: usize = 100;
    let node = node_with(&[("queued.max.waiting.bytes", "8192")]).with_coordinators();
    let request = join("g", 16 * KIB);
    let mut leader = node.connect();
    let leader_id = leader.call(&request, 3).member_id;
    let mut others = Vec::from_iter((1..MEMBERS).map(|_| node.connect()));
    for member in &mut others {
        member.send(&request, 3);
    }
    let describe = DescribeGroupsRequest::default().with_groups(vec![text("g").into()]);
    until("all members have joined", || {
        leader.call(&describe, 5).groups[0].members.len() == MEMBERS
    });
    let joined = leader.call(&request.with_member_id(leader_id), 3);
    assert_eq!((joined.error_code, joined.members.len()), (0, MEMBERS));
    for member in &mut others {
        let joined = member.receive::<JoinGroupRequest>(3);
        assert_eq!((joined.error_code, joined.generation_id), (0, 2));
    }
}

#[test]
fn a_full_consumer_group_takes_only_its_members() {
    let node = node_with(&[("group.consumer.max.size", "2")]).with_coordinators();
    let mut client = node.connect();
    let errors = ["a", "b", "c", "b"].map(|member| {
        let request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(text("g").into())
            .with_member_id(text(member))
            .with_rebalance_timeout_ms(600_000)
            .with_subscribed_topic_names(Some(vec![text("t").into()]))
            .with_topic_partitions(Some(Vec::new()));
        client.call(&request, 1).error_code
    });
    assert_eq!(errors, [0, 0, ResponseError::GroupMaxSizeReached.code(), 0]);
}

#[test]
fn a_commit_may_fill_one_batch() {
    use offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};

    let node = node_with(&[("message.max.bytes", "65536")]).with_coordinators();
    node.create_topic("t", 16, &[]);
    let commit = |partitions| {
        let offset = OffsetCommitRequestPartition::default();
        let offset = offset.with_committed_metadata(Some(letters(4096)));
        let offsets = (0..partitions).map(|index| offset.clone().with_partition_index(index));
        let topic = OffsetCommitRequestTopic::default()
            .with_name(text("t").into())
            .with_partitions(offsets.collect());
        let request = OffsetCommitRequest::default().with_group_id(text("g").into());
        let response = node.connect().call(&request.with_topics(vec![topic]), 8);
        Vec::from_iter(response.topics[0].partitions.iter().map(|it| it.error_code))
    };
    assert_eq!(commit(16), [UNKNOWN_SERVER_ERROR; 16]);
    assert_eq!(commit(15), [0; 15]);
}

#[test]
fn a_classic_group_may_fill_one_batch_and_a_join_8_mib() {
    let node = node_with(&[]).with_coordinators();
    let mut client = node.connect();
    for (group, bytes, error) in [("a", MIB - KIB, 0), ("b", MIB, UNKNOWN_SERVER_ERROR)] {
        let joined = client.call(&join(group, 0), 3);
        let assignment = sync_group_request::SyncGroupRequestAssignment::default()
            .with_member_id(joined.member_id.clone())
            .with_assignment(vec![0; bytes].into());
        let sync = SyncGroupRequest::default()
            .with_group_id(text(group).into())
            .with_generation_id(joined.generation_id)
            .with_member_id(joined.member_id)
            .with_assignments(vec![assignment]);
        assert_eq!(client.call(&sync, 3).error_code, error, "{bytes}");
    }
    let errors =
        [8 * MIB + 1, 8 * MIB - KIB].map(|bytes| client.call(&join("c", bytes), 3).error_code);
    assert_eq!(errors, [UNKNOWN_SERVER_ERROR, 0]);
}

/// With 32 MiB responses may take 4 MiB, and each group takes 0.75 MiB of that.
#[test]
fn offsets_that_do_not_fit_into_one_response_come_when_the_client_asks_again() {
    use offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
    use offset_fetch_request::OffsetFetchRequestGroup;

    let node = node_within(32 * MIB, &[]).with_coordinators();
    node.create_topic("t", 64, &[]);
    let mut client = node.connect();
    let offset =
        OffsetCommitRequestPartition::default().with_committed_metadata(Some(letters(4000)));
    let topic = OffsetCommitRequestTopic::default()
        .with_name(text("t").into())
        .with_partitions(
            (0..64)
                .map(|index| offset.clone().with_partition_index(index))
                .collect(),
        );
    let mut missing = Vec::from_iter((0..12).map(|id| GroupId(text(&id.to_string()))));
    for group in &missing {
        let request = OffsetCommitRequest::default().with_group_id(group.clone());
        let response = client.call(&request.with_topics(vec![topic.clone()]), 8);
        assert_eq!(response.topics[0].partitions[0].error_code, 0);
    }
    let mut served = Vec::new();
    while !missing.is_empty() {
        let all_of = |group| {
            OffsetFetchRequestGroup::default()
                .with_group_id(group)
                .with_topics(None)
        };
        let request =
            OffsetFetchRequest::default().with_groups(missing.drain(..).map(all_of).collect());
        let (whole, refused): (Vec<_>, Vec<_>) =
            (client.call(&request, 8).groups.into_iter()).partition(|group| group.error_code == 0);
        assert!(!whole.is_empty() && whole.iter().all(|it| it.topics[0].partitions.len() == 64));
        served.push(whole.len());
        for group in refused {
            assert_eq!(
                group.error_code,
                ResponseError::CoordinatorLoadInProgress.code()
            );
            missing.push(group.group_id);
        }
    }
    assert_eq!(served, [5, 5, 2]);
}

/// With 48 MiB its subscriptions may have 4 MiB.
#[test]
fn a_classic_group_may_be_as_large_as_can_be_described() {
    let node = node_within(48 * MIB, &[("message.max.bytes", "5000000")]).with_coordinators();
    let request = join("g", 1000 * KIB);
    let mut leader = node.connect();
    let leader_id = leader.call(&request, 3).member_id;
    let mut others = [(); 3].map(|()| node.connect());
    others.iter_mut().for_each(|other| other.send(&request, 3));
    let describe = DescribeGroupsRequest::default().with_groups(vec![text("g").into()]);
    until("four members have joined", || {
        leader.call(&describe, 5).groups[0].members.len() == 4
    });
    let refused = node.connect().call(&request, 3);
    assert_eq!(
        refused.error_code,
        ResponseError::GroupMaxSizeReached.code()
    );

    // Many small protocols, and then a single one of their size.
    let mut small = join("g", 50 * KIB);
    small.protocols = vec![small.protocols[0].clone(); 20];
    let mut swapping = node.connect();
    small.member_id = swapping.call(&small, 4).member_id;
    swapping.send(&small, 4);
    until("the fifth has joined", || {
        leader.call(&describe, 5).groups[0].members.len() == 5
    });
    let large = join("g", 990 * KIB).with_member_id(small.member_id);
    assert_eq!(
        node.connect().call(&large, 4).error_code,
        refused.error_code
    );

    let joined = leader.call(&request.with_member_id(leader_id), 3);
    let sync = SyncGroupRequest::default()
        .with_group_id(text("g").into())
        .with_generation_id(joined.generation_id)
        .with_member_id(joined.member_id);
    assert_eq!(leader.call(&sync, 3).error_code, 0);
    let members = leader.call(&describe, 5).groups.remove(0).members;
    let described = members.iter().map(|it| it.member_metadata.len());
    assert_eq!(described.sum::<usize>(), 4050 * KIB);
}
