//! DescribeGroups (key 15): the members of groups and what they own.

use highwater_controller::authorizer::Resource;
use highwater_groups::GroupCoordinator;
use highwater_groups::state::{GroupDescription, MemberDescription};
use highwater_network::{Draft, RequestContext};
use highwater_wire::{Repeats, Reply};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use kafka_protocol::messages::{DescribeGroupsRequest, DescribeGroupsResponse, GroupId};
use kafka_protocol::protocol::StrBytes;

use super::sender::group_code;
use crate::api::coordinator_answer::{code, error_message, text, text_option};
use crate::node::GroupsPart;

/// From this version on the operations that the client may do are reported on request (KIP-430).
const AUTHORIZED_OPERATIONS: i16 = 3;
/// From this version on an unknown group is an error with a text (KIP-1043).
const UNKNOWN_GROUP: i16 = 6;
/// The state of a group that does not exist.
const DEAD: &str = "Dead";

pub(super) fn handle(
    part: &GroupsPart,
    ctx: &RequestContext,
    request: DescribeGroupsRequest,
) -> Reply {
    let reports_operations =
        request.include_authorized_operations && ctx.api_version >= AUTHORIZED_OPERATIONS;
    let (mut repeats, draft) = (Repeats::default(), Draft::new(ctx));
    let described = request.groups.into_iter().map(|group_id| {
        let resource = Resource::Group(&group_id);
        let allowed = part.authorizer.check(ctx, resource);
        let allowed = allowed.and_then(|()| repeats.admit(group_id.0.clone()));
        let found = allowed.and_then(|()| part.groups.describe(&group_id));
        let described = found.and_then(|group| {
            group
                .map(|group| describe(draft.begin_entry(), group))
                .transpose()
        });
        let mut described = match described {
            Ok(Some(described)) => described,
            Ok(None) => unknown(&part.groups, ctx, &group_id),
            Err(error) => {
                DescribedGroup::default().with_error_code(group_code(ctx, &group_id, Some(error)))
            }
        };
        if reports_operations && described.error_code == 0 {
            described.authorized_operations = part.authorizer.operations(ctx, resource);
        }
        described.with_group_id(group_id)
    });
    let response = DescribeGroupsResponse::default().with_groups(described.collect());
    ctx.encode(&response).into()
}

fn unknown(groups: &GroupCoordinator, ctx: &RequestContext, group_id: &GroupId) -> DescribedGroup {
    let described = DescribedGroup::default().with_group_state(StrBytes::from_static_str(DEAD));
    if ctx.api_version < UNKNOWN_GROUP {
        return described;
    }
    let message = match groups.group_type(group_id) {
        Ok(Some(_)) => format!("Group {} is not a classic group.", group_id.as_str()),
        Ok(None) | Err(_) => format!("Group {} not found.", group_id.as_str()),
    };
    described
        .with_error_code(code(ctx, Some(ResponseError::GroupIdNotFound)))
        .with_error_message(Some(error_message(message)))
}

fn describe(draft: &Draft, group: GroupDescription) -> Result<DescribedGroup, ResponseError> {
    draft.add(group.protocol_type.len() + group.protocol.len())?;
    let members = draft.collect(group.members.into_iter().map(member))?;
    Ok(DescribedGroup::default()
        .with_group_state(StrBytes::from_static_str(group.state.as_str()))
        .with_protocol_type(text(&group.protocol_type))
        .with_protocol_data(text(&group.protocol))
        .with_members(members))
}

fn member(member: MemberDescription) -> DescribedGroupMember {
    DescribedGroupMember::default()
        .with_member_id(text(&member.member_id))
        .with_group_instance_id(text_option(member.instance_id.as_ref()))
        .with_client_id(text(&member.client_id))
        .with_client_host(text(&member.client_host))
        .with_member_metadata(member.metadata)
        .with_member_assignment(member.assignment)
}
