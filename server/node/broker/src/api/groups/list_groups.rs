//! ListGroups (key 16): the groups that this broker coordinates.

use std::collections::BTreeSet;

use highwater_controller::authorizer::{Purpose, Resource};
use highwater_groups::runtime;
use highwater_network::{Draft, RequestContext};
use highwater_wire::Reply;
use highwater_wire::java::sort_as_coordinator;
use kafka_protocol::messages::list_groups_response::ListedGroup;
use kafka_protocol::messages::{GroupId, ListGroupsRequest, ListGroupsResponse};
use kafka_protocol::protocol::StrBytes;

use crate::api::coordinator_answer::{code, text};
use crate::node::GroupsPart;

/// From this version on a group's state is reported (KIP-518).
const STATES: i16 = 4;
/// From this version on a group's type is reported (KIP-848).
const TYPES: i16 = 5;

/// Lists groups, by state and type if the request says so. Upper and lower case do not matter.
pub(super) fn handle(part: &GroupsPart, ctx: &RequestContext, request: ListGroupsRequest) -> Reply {
    let [mut states, types] = [&request.states_filter, &request.types_filter].map(|filter| {
        BTreeSet::from_iter(filter.iter().map(|name| name.trim().to_ascii_lowercase()))
    });
    // Apache Kafka's filter knows this state only by that name.
    if states.remove("not_ready") {
        states.insert("notready".to_owned());
    }
    let passes = |filter: &BTreeSet<String>, value: &str| {
        filter.is_empty() || filter.contains(&value.to_ascii_lowercase())
    };
    let draft = Draft::whole(ctx);
    let listed = part.groups.list().and_then(|mut groups| {
        sort_as_coordinator(&mut groups, |group| &group.group_id);
        let groups = groups
            .into_iter()
            .filter(|group| passes(&states, group.state))
            .filter(|group| passes(&types, group.group_type.as_str()))
            .filter(|group| {
                part.authorizer
                    .permits(ctx, Purpose::See, Resource::Group(&group.group_id))
            });
        draft.collect(groups.map(|group| listed(ctx, &group)))
    });
    let response =
        ListGroupsResponse::default().with_error_code(code(ctx, listed.as_ref().err().copied()));
    let response = response.with_groups(listed.unwrap_or_default());
    ctx.encode(&response).into()
}

fn listed(ctx: &RequestContext, group: &runtime::ListedGroup) -> ListedGroup {
    let mut listed = ListedGroup::default()
        .with_group_id(GroupId(text(&group.group_id)))
        .with_protocol_type(text(&group.protocol_type));
    if ctx.api_version >= STATES {
        listed.group_state = StrBytes::from_static_str(group.state);
    }
    if ctx.api_version >= TYPES {
        listed.group_type = StrBytes::from_static_str(group.group_type.as_str());
    }
    listed
}
