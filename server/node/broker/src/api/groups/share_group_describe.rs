//! ShareGroupDescribe (key 77): the epochs of share groups, and the partitions of their members.

use highwater_controller::authorizer::Resource;
use highwater_groups::GroupType;
use highwater_groups::state::{ConsumerGroupDescription, ConsumerMemberDescription, Refusal};
use highwater_network::{Draft, RequestContext};
use highwater_wire::java::sort_as_coordinator;
use highwater_wire::{Repeats, Reply};
use kafka_protocol::messages::share_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};
use kafka_protocol::messages::{ShareGroupDescribeRequest, ShareGroupDescribeResponse, TopicName};
use kafka_protocol::protocol::StrBytes;

use super::access::admit;
use super::consumer_group_describe::{NAME_BYTES, require_described_topics};
use super::sender::group_code;
use crate::api::coordinator_answer::{error_message, text, text_option};
use crate::node::GroupsPart;

pub(super) fn handle(
    part: &GroupsPart,
    ctx: &RequestContext,
    request: ShareGroupDescribeRequest,
) -> Reply {
    let (mut repeats, draft) = (Repeats::default(), Draft::new(ctx));
    let described = request.group_ids.into_iter().map(|group_id| {
        let admitted = admit(part, ctx, GroupType::Share, &group_id)
            .and_then(|()| repeats.admit(group_id.0.clone()));
        let found = (admitted.map_err(Refusal::from)).and_then(|()| find(part, ctx, &group_id));
        let described = match found.and_then(|group| describe(draft.begin_entry(), group)) {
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
    let response = ShareGroupDescribeResponse::default().with_groups(described.collect());
    ctx.encode(&response).into()
}

/// The group, if the client may know of every topic that its members have.
fn find(
    part: &GroupsPart,
    ctx: &RequestContext,
    group_id: &str,
) -> Result<ConsumerGroupDescription, Refusal> {
    let group = part.groups.describe_share_group(group_id)?;
    let topics = group.members.iter().flat_map(|member| &member.assignment);
    require_described_topics(part, ctx, topics)?;
    Ok(group)
}

fn describe(draft: &Draft, mut group: ConsumerGroupDescription) -> Result<DescribedGroup, Refusal> {
    sort_as_coordinator(&mut group.members, |member| &member.member_id);
    let members = draft.collect_by(group.members.into_iter().map(member), |member| {
        draft.encoded_bytes(member) + NAME_BYTES * member.subscribed_topic_names.len()
    })?;
    Ok(DescribedGroup::default()
        .with_group_state(StrBytes::from_static_str(group.state.as_str()))
        .with_group_epoch(group.epoch)
        .with_assignment_epoch(group.assignment_epoch)
        .with_assignor_name(StrBytes::from_static_str(group.assignor))
        .with_members(members))
}

fn member(member: ConsumerMemberDescription) -> Member {
    let subscription = &member.subscription;
    let names = subscription.topics.iter();
    let topics = member.assignment.into_iter().map(|topic| {
        TopicPartitions::default()
            .with_topic_id(topic.topic_id)
            .with_topic_name(TopicName(text(&topic.topic)))
            .with_partitions(topic.partitions)
    });
    Member::default()
        .with_member_id(text(&member.member_id))
        .with_rack_id(text_option(subscription.rack_id.as_ref()))
        .with_member_epoch(member.epoch)
        .with_client_id(text(&subscription.client_id))
        .with_client_host(text(&subscription.client_host))
        .with_subscribed_topic_names(names.map(|name| TopicName(text(name))).collect())
        .with_assignment(Assignment::default().with_topic_partitions(topics.collect()))
}
