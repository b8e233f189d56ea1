//! The requests of [`crate::requests`] for the consumer protocol (KIP-848).

use kafka_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupHeartbeatRequest, RequestKind,
};

use crate::requests::{Subject, Variant};
use crate::support::{group_id, s, topic_name};

pub(crate) fn heartbeat(version: i16, on: &Subject) -> Vec<Variant> {
    let join = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(group_id(&format!("{}-v{version}", on.group)))
        .with_member_id(s("member"))
        .with_rack_id(Some(s("rack")))
        .with_rebalance_timeout_ms(10_000)
        .with_subscribed_topic_names(Some(vec![topic_name(&on.topic)]))
        .with_server_assignor(Some(s("range")))
        .with_topic_partitions(Some(Vec::new()));
    let owned = TopicPartitions::default()
        .with_topic_id(on.topic_id)
        .with_partitions(vec![0, 1]);
    let next = join
        .clone()
        .with_member_epoch(2)
        .with_topic_partitions(Some(vec![owned]));
    let mut out = vec![
        ("first of its group", join.clone()),
        ("acknowledges", next.clone()),
        ("epoch above", next.clone().with_member_epoch(77)),
        ("unknown member", next.clone().with_member_id(s("nobody"))),
        (
            "unknown group",
            next.with_group_id(group_id("no-such-group")),
        ),
        ("empty group id", join.clone().with_group_id(group_id(""))),
    ];
    if version >= 1 {
        out.push((
            "invalid regex",
            join.with_subscribed_topic_regex(Some(s("(a|[b-d]"))),
        ));
    }
    let variant = |(name, request)| (name, RequestKind::ConsumerGroupHeartbeat(request));
    out.into_iter().map(variant).collect()
}

pub(crate) fn describe(on: &Subject) -> Vec<Variant> {
    let request = |groups: &[&str]| {
        RequestKind::ConsumerGroupDescribe(
            ConsumerGroupDescribeRequest::default()
                .with_group_ids(groups.iter().map(|group| group_id(group)).collect())
                .with_include_authorized_operations(true),
        )
    };
    vec![
        ("with a member", request(&[&format!("{}-v1", on.group)])),
        (
            "classic and unknown",
            request(&[&on.group, "no-such-group"]),
        ),
        ("none", request(&[])),
    ]
}
