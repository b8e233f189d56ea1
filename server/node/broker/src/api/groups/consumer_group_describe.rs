//! ConsumerGroupDescribe (key 69): the epochs of consumer groups, and what their members own and shall own.

use highwater_controller::authorizer::Resource;
use highwater_groups::GroupType;
use highwater_groups::state::{
    ConsumerGroupDescription, ConsumerMemberDescription, DescribedPartitions, Refusal,
};
use highwater_network::{Draft, RequestContext};
use highwater_wire::java::sort_as_coordinator;
use highwater_wire::{Repeats, Reply};
use kafka_protocol::messages::consumer_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};
use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, TopicName,
};
use kafka_protocol::protocol::StrBytes;

use super::access::{require_served, require_topics};
use super::sender::group_code;
use crate::api::coordinator_answer::{error_message, text, text_option};
use crate::node::GroupsPart;

/// From this version on a member's protocol is reported (KIP-1099).
const MEMBER_TYPE: i16 = 1;
const CLASSIC_MEMBER: i8 = 0;
const CONSUMER_MEMBER: i8 = 1;
/// What a subscribed name counts besides its letters. Members share one list in the state, but not in a response.
pub(super) const NAME_BYTES: usize = 16;

/// Describes groups one by one. For a classic group the answer is GROUP_ID_NOT_FOUND, and clients ask DescribeGroups.
pub(super) fn handle(
    part: &GroupsPart,
    ctx: &RequestContext,
    request: ConsumerGroupDescribeRequest,
) -> Reply {
    let served = require_served(part, GroupType::Consumer);
    let (mut repeats, draft) = (Repeats::default(), Draft::new(ctx));
    let described = request.group_ids.into_iter().map(|group_id| {
        let admitted = served.and_then(|()| repeats.admit(group_id.0.clone()));
        let found = (admitted.map_err(Refusal::from)).and_then(|()| find(part, ctx, &group_id));
        let described = match found.and_then(|group| describe(ctx, draft.begin_entry(), group)) {
            Ok(group) if request.include_authorized_operations => {
                let operations = part.authorizer.operations(ctx, Resource::Group(&group_id));
                group.with_authorized_operations(operations)
            }
            Ok(group) => group,
            Err(refusal) => DescribedGroup::default()
                .with_error_code(group_code(ctx, &group_id, Some(refusal.error)))
                .with_error_message(refusal.message.map(error_message)),
        };
        described.with_group_id(group_id)
    });
    let response = ConsumerGroupDescribeResponse::default().with_groups(described.collect());
    ctx.encode(&response).into()
}

/// The group, if the client may know of it and of every topic that its members own or shall own.
fn find(
    part: &GroupsPart,
    ctx: &RequestContext,
    group_id: &str,
) -> Result<ConsumerGroupDescription, Refusal> {
    part.authorizer.check(ctx, Resource::Group(group_id))?;
    let group = part.groups.describe_consumer_group(group_id)?;
    let members = group.members.iter();
    let topics = members.flat_map(|member| member.assignment.iter().chain(&member.target));
    require_described_topics(part, ctx, topics)?;
    Ok(group)
}

pub(super) fn require_described_topics<'a>(
    part: &GroupsPart,
    ctx: &RequestContext,
    topics: impl Iterator<Item = &'a DescribedPartitions>,
) -> Result<(), Refusal> {
    let denial = "The group has described topic(s) that the client is not authorized to describe.";
    require_topics(part, ctx, topics.map(|each| &*each.topic), Some(denial))
}

fn describe(
    ctx: &RequestContext,
    draft: &Draft,
    mut group: ConsumerGroupDescription,
) -> Result<DescribedGroup, Refusal> {
    sort_as_coordinator(&mut group.members, |member| &member.member_id);
    let members = group.members.into_iter().map(|each| member(ctx, each));
    let members = draft.collect_by(members, |member| {
        draft.encoded_bytes(member) + NAME_BYTES * member.subscribed_topic_names.len()
    })?;
    Ok(DescribedGroup::default()
        .with_group_state(StrBytes::from_static_str(group.state.as_str()))
        .with_group_epoch(group.epoch)
        .with_assignment_epoch(group.assignment_epoch)
        .with_assignor_name(StrBytes::from_static_str(group.assignor))
        .with_members(members))
}

fn member(ctx: &RequestContext, member: ConsumerMemberDescription) -> Member {
    let subscription = &member.subscription;
    let topics = subscription.topics.iter();
    let described = Member::default()
        .with_member_id(text(&member.member_id))
        .with_instance_id(text_option(subscription.instance_id.as_ref()))
        .with_rack_id(text_option(subscription.rack_id.as_ref()))
        .with_member_epoch(member.epoch)
        .with_client_id(text(&subscription.client_id))
        .with_client_host(text(&subscription.client_host))
        .with_subscribed_topic_names(topics.map(|name| TopicName(text(name))).collect())
        .with_subscribed_topic_regex(Some(text(&subscription.regex)))
        .with_assignment(assignment(member.assignment))
        .with_target_assignment(assignment(member.target));
    match subscription.classic {
        _ if ctx.api_version < MEMBER_TYPE => described,
        Some(_) => described.with_member_type(CLASSIC_MEMBER),
        None => described.with_member_type(CONSUMER_MEMBER),
    }
}

fn assignment(topics: Vec<DescribedPartitions>) -> Assignment {
    let topics = topics.into_iter().map(|topic| {
        TopicPartitions::default()
            .with_topic_id(topic.topic_id)
            .with_topic_name(TopicName(text(&topic.topic)))
            .with_partitions(topic.partitions)
    });
    Assignment::default().with_topic_partitions(topics.collect())
}
