//! The requests of [`crate::requests`] for share groups (KIP-932). None depends on what a broker does after its answer
//! to another; [`crate::share_groups`] has those.

use compat_tests::raw::{Acknowledgement, ShareMember, ShareSession};
use kafka_protocol::messages::*;
use uuid::Uuid;

use crate::requests::{Subject, UNKNOWN, UNKNOWN_ID, Variant};
use crate::support::{group_id, s, topic_name};

/// None for an API that is not theirs.
pub(crate) fn variants(key: ApiKey, on: &Subject) -> Option<Vec<Variant>> {
    let topics = [(&*on.topic, on.topic_id), (UNKNOWN, UNKNOWN_ID)];
    let own = |purpose: &str| format!("{}-{purpose}", on.group);
    let about = |group: &str| about(key, group, &topics);
    let variants = match key {
        ApiKey::ShareGroupHeartbeat => {
            // No topic of its own gets state, which would change its epoch at some later time.
            let join = ShareMember::new(&own("sharing"), "member", &[UNKNOWN]).request();
            let next = join.clone().with_subscribed_topic_names(None);
            vec![
                (
                    "first of its group",
                    join.clone().with_rack_id(Some(s("rack"))).into(),
                ),
                ("epoch above", next.clone().with_member_epoch(77).into()),
                (
                    "unknown member",
                    next.with_member_epoch(1).with_member_id(s("nobody")).into(),
                ),
                (
                    "a classic group",
                    join.clone().with_group_id(group_id(&on.group)).into(),
                ),
                ("empty group id", join.with_group_id(group_id("")).into()),
            ]
        }
        ApiKey::ShareGroupDescribe => vec![
            ("with a member", about(&own("sharing"))?),
            ("a classic group", about(&on.group)?),
            ("unknown group", about("no-such-group")?),
        ],
        ApiKey::ShareFetch => vec![("opens", about(&own("sharing"))?)],
        ApiKey::ShareAcknowledge => vec![
            ("closes", about(&own("sharing"))?),
            ("no session", about("no-such-group")?),
        ],
        ApiKey::AlterShareGroupOffsets
        | ApiKey::DeleteShareGroupOffsets
        | ApiKey::DescribeShareGroupOffsets => vec![
            ("known and unknown", about(&own("altered"))?),
            ("with a member", about(&own("sharing"))?),
            ("a classic group", about(&on.group)?),
        ],
        _ => vec![("known and unknown", about(&own("stored"))?)],
    };
    Some(variants)
}

/// A request about a group and the first partition of each topic.
pub(crate) fn about(key: ApiKey, group: &str, topics: &[(&str, Uuid)]) -> Option<RequestKind> {
    /// The request of an API of the share coordinator.
    macro_rules! of_state {
        ($module:ident, $request:ident, $topic:ident) => {{
            let topics = topics.iter().map(|(_, id)| {
                $module::$topic::default()
                    .with_topic_id(*id)
                    .with_partitions(vec![Default::default()])
            });
            $request::default()
                .with_group_id(s(group))
                .with_topics(topics.collect())
                .into()
        }};
    }
    let names = topics.iter().map(|(name, _)| topic_name(name));
    let partitions = Vec::from_iter(topics.iter().map(|(_, id)| (*id, 0)));
    let mut session = ShareSession::new(group, "member");
    Some(match key {
        ApiKey::ShareGroupHeartbeat => {
            let join = ShareMember::new(group, "member", &[]).request();
            join.with_subscribed_topic_names(Some(names.collect()))
                .into()
        }
        ApiKey::ShareGroupDescribe => ShareGroupDescribeRequest::default()
            .with_group_ids(vec![group_id(group)])
            .with_include_authorized_operations(true)
            .into(),
        ApiKey::ShareFetch => {
            (session.max_wait_ms, session.max_records) = (0, 0);
            session.fetch_request(&partitions, &[]).into()
        }
        ApiKey::ShareAcknowledge => {
            session.epoch = -1;
            let accept = |partition| Acknowledgement::new(partition, 0, 1, Acknowledgement::ACCEPT);
            session
                .acknowledge_request(&Vec::from_iter(partitions.into_iter().map(accept)))
                .into()
        }
        ApiKey::InitializeShareGroupState => of_state!(
            initialize_share_group_state_request,
            InitializeShareGroupStateRequest,
            InitializeStateData
        ),
        ApiKey::ReadShareGroupState => of_state!(
            read_share_group_state_request,
            ReadShareGroupStateRequest,
            ReadStateData
        ),
        ApiKey::WriteShareGroupState => of_state!(
            write_share_group_state_request,
            WriteShareGroupStateRequest,
            WriteStateData
        ),
        ApiKey::ReadShareGroupStateSummary => of_state!(
            read_share_group_state_summary_request,
            ReadShareGroupStateSummaryRequest,
            ReadStateSummaryData
        ),
        ApiKey::DeleteShareGroupState => of_state!(
            delete_share_group_state_request,
            DeleteShareGroupStateRequest,
            DeleteStateData
        ),
        ApiKey::DescribeShareGroupOffsets => {
            use describe_share_group_offsets_request::*;
            let topics = names.map(|name| {
                DescribeShareGroupOffsetsRequestTopic::default()
                    .with_topic_name(name)
                    .with_partitions(vec![0])
            });
            let group = DescribeShareGroupOffsetsRequestGroup::default()
                .with_group_id(group_id(group))
                .with_topics(Some(topics.collect()));
            DescribeShareGroupOffsetsRequest::default()
                .with_groups(vec![group])
                .into()
        }
        ApiKey::AlterShareGroupOffsets => {
            let topics = names.map(|name| {
                alter_share_group_offsets_request::AlterShareGroupOffsetsRequestTopic::default()
                    .with_topic_name(name)
                    .with_partitions(vec![Default::default()])
            });
            AlterShareGroupOffsetsRequest::default()
                .with_group_id(group_id(group))
                .with_topics(topics.collect())
                .into()
        }
        ApiKey::DeleteShareGroupOffsets => {
            let topics = names.map(|name| {
                delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic::default()
                    .with_topic_name(name)
            });
            DeleteShareGroupOffsetsRequest::default()
                .with_group_id(group_id(group))
                .with_topics(topics.collect())
                .into()
        }
        _ => return None,
    })
}
