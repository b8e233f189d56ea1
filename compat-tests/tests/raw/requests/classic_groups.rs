//! The requests of [`crate::requests`] for classic groups and committed offsets.

use bytes::Bytes;
use kafka_protocol::messages::{
    FindCoordinatorRequest, JoinGroupRequest, LeaveGroupRequest, ListGroupsRequest,
    OffsetCommitRequest, OffsetFetchRequest, RequestKind, SyncGroupRequest,
};

use super::{Subject, UNKNOWN, Variant};
use crate::support::{ANY_PARTITION, group_id, s, topic_name};

pub(super) fn offset_commit(version: i16, on: &Subject) -> Vec<Variant> {
    use kafka_protocol::messages::offset_commit_request::{
        OffsetCommitRequestPartition, OffsetCommitRequestTopic,
    };
    let request = |group: &str, name: &str, partition: i32, note: &str, generation: i32| {
        let part = OffsetCommitRequestPartition::default()
            .with_partition_index(partition)
            .with_committed_offset(i64::from(version))
            .with_committed_metadata(Some(s(note)));
        let topic = OffsetCommitRequestTopic::default()
            .with_name(topic_name(name))
            .with_partitions(vec![part]);
        let request = OffsetCommitRequest::default()
            .with_group_id(group_id(group))
            .with_generation_id_or_member_epoch(generation)
            .with_topics(vec![topic]);
        RequestKind::OffsetCommit(request)
    };
    vec![
        ("simple", request(&on.group, &on.topic, 0, "note", -1)),
        ("unknown topic", request(&on.group, UNKNOWN, 0, "", -1)),
        (
            "unknown partition",
            request(&on.group, &on.topic, 99, "", -1),
        ),
        (
            "long metadata",
            request(&on.group, &on.topic, 0, &"x".repeat(4097), -1),
        ),
        (
            "unknown group with generation",
            request("no-such-group", &on.topic, 0, "", 3),
        ),
        ("empty group id", request("", &on.topic, 0, "", -1)),
    ]
}

pub(super) fn offset_fetch(version: i16, on: &Subject) -> Vec<Variant> {
    use kafka_protocol::messages::offset_fetch_request::{
        OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
    };
    let request = |group: &str, names: Option<Vec<&str>>| {
        if version >= 8 {
            let topics = names.map(|names| {
                let topics = names.into_iter().map(|name| {
                    OffsetFetchRequestTopics::default()
                        .with_name(topic_name(name))
                        .with_partition_indexes(vec![0, 1])
                });
                topics.collect()
            });
            let group = OffsetFetchRequestGroup::default()
                .with_group_id(group_id(group))
                .with_topics(topics);
            return RequestKind::OffsetFetch(
                OffsetFetchRequest::default().with_groups(vec![group]),
            );
        }
        let topics = names.map(|names| {
            let topics = names.into_iter().map(|name| {
                OffsetFetchRequestTopic::default()
                    .with_name(topic_name(name))
                    .with_partition_indexes(vec![0, 1])
            });
            topics.collect()
        });
        RequestKind::OffsetFetch(
            OffsetFetchRequest::default()
                .with_group_id(group_id(group))
                .with_topics(topics),
        )
    };
    let mut out = vec![
        (
            "committed and not",
            request(&on.group, Some(vec![&on.topic])),
        ),
        ("unknown topic", request(&on.group, Some(vec![UNKNOWN]))),
        (
            "unknown group",
            request("no-such-group", Some(vec![&on.topic])),
        ),
        ("no topics", request(&on.group, Some(vec![]))),
    ];
    if version >= 2 {
        out.push(("all topics", request(&on.group, None)));
        out.push((
            "all topics of an unknown group",
            request("no-such-group", None),
        ));
    }
    out
}

pub(super) fn find_coordinator(version: i16, on: &Subject) -> Vec<Variant> {
    let request = |keys: Vec<&str>, kind: i8| {
        let request = FindCoordinatorRequest::default().with_key_type(kind);
        RequestKind::FindCoordinator(if version >= 4 {
            request.with_coordinator_keys(keys.into_iter().map(s).collect())
        } else {
            request.with_key(s(keys[0]))
        })
    };
    let mut out = vec![("a group", request(vec![&on.group], 0))];
    if version >= 1 {
        out.push(("a transactional id", request(vec![&on.producer.id], 1)));
        out.push(("no such type", request(vec![&on.group], 5)));
    }
    if version >= 4 {
        out.push(("two groups", request(vec![&on.group, "another"], 0)));
        out.push(("empty key", request(vec![""], 0)));
    }
    if version >= 6 {
        let key = format!("{}:{ANY_PARTITION}", on.group);
        out.push(("a share partition", request(vec![&key], 2)));
    }
    out
}

pub(super) fn join_group(version: i16) -> Vec<Variant> {
    use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
    let request = |group: &str, member: &str, session_timeout_ms: i32, protocols: Vec<&str>| {
        let protocols = protocols.into_iter().map(|name| {
            JoinGroupRequestProtocol::default()
                .with_name(s(name))
                .with_metadata(Bytes::from_static(b"metadata"))
        });
        let request = JoinGroupRequest::default()
            .with_group_id(group_id(group))
            .with_member_id(s(member))
            .with_session_timeout_ms(session_timeout_ms)
            .with_rebalance_timeout_ms(if version >= 1 { 10_000 } else { -1 })
            .with_protocol_type(s("consumer"))
            .with_protocols(protocols.collect());
        RequestKind::JoinGroup(request)
    };
    let own = format!("join-v{version}");
    vec![
        (
            "first of its group",
            request(&own, "", 30_000, vec!["range"]),
        ),
        (
            "unknown member",
            request("no-such-group", "nobody", 30_000, vec!["range"]),
        ),
        (
            "short session",
            request("no-such-group", "", 1, vec!["range"]),
        ),
        (
            "long session",
            request("no-such-group", "", i32::MAX, vec!["range"]),
        ),
        ("no protocols", request("no-such-group", "", 30_000, vec![])),
        ("empty group id", request("", "", 30_000, vec!["range"])),
    ]
}

pub(super) fn leave_group(version: i16, on: &Subject) -> Vec<Variant> {
    use kafka_protocol::messages::leave_group_request::MemberIdentity;
    let request = |group: &str| {
        let request = LeaveGroupRequest::default().with_group_id(group_id(group));
        RequestKind::LeaveGroup(if version >= 3 {
            request.with_members(vec![
                MemberIdentity::default().with_member_id(s("nobody")),
                MemberIdentity::default()
                    .with_member_id(s(""))
                    .with_group_instance_id(Some(s("no-instance"))),
            ])
        } else {
            request.with_member_id(s("nobody"))
        })
    };
    vec![
        ("unknown group", request("no-such-group")),
        ("group of commits", request(&on.group)),
        ("empty group id", request("")),
    ]
}

pub(super) fn sync_group(version: i16) -> Vec<Variant> {
    let request = |group: &str, kind: Option<&str>| {
        let mut request = SyncGroupRequest::default()
            .with_group_id(group_id(group))
            .with_generation_id(1)
            .with_member_id(s("nobody"));
        if version >= 5 {
            request.protocol_type = kind.map(s);
            request.protocol_name = kind.map(|_| s("range"));
        }
        RequestKind::SyncGroup(request)
    };
    let mut out = vec![
        ("unknown group", request("no-such-group", Some("consumer"))),
        ("empty group id", request("", Some("consumer"))),
    ];
    if version >= 5 {
        out.push(("no protocol", request("no-such-group", None)));
    }
    out
}

pub(super) fn list_groups(version: i16) -> Vec<Variant> {
    let mut out = vec![("all", RequestKind::ListGroups(ListGroupsRequest::default()))];
    if version >= 4 {
        let empty = ListGroupsRequest::default().with_states_filter(vec![s("Empty"), s("stable")]);
        out.push(("by state", RequestKind::ListGroups(empty)));
        let none = ListGroupsRequest::default().with_states_filter(vec![s("NoSuchState")]);
        out.push(("by no such state", RequestKind::ListGroups(none)));
    }
    if version >= 5 {
        let classic = ListGroupsRequest::default().with_types_filter(vec![s("Classic")]);
        out.push(("by type", RequestKind::ListGroups(classic)));
        let none = ListGroupsRequest::default().with_types_filter(vec![s("NoSuchType")]);
        out.push(("by no such type", RequestKind::ListGroups(none)));
    }
    out
}
