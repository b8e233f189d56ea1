//! Whether a request for a consumer, a share or a Streams group may be served.

use highwater_controller::authorizer::Resource;
use highwater_groups::GroupType;
use highwater_groups::state::Refusal;
use highwater_network::RequestContext;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::TopicName;

use crate::node::GroupsPart;

/// Checks that the settings and the features of the cluster allow groups of this type.
pub(super) fn require_served(
    part: &GroupsPart,
    group_type: GroupType,
) -> Result<(), ResponseError> {
    let is_served = match group_type {
        GroupType::Classic => true,
        GroupType::Consumer => part.groups.serves_consumer_protocol(),
        GroupType::Share => part.groups.serves_share_groups(),
        GroupType::Streams => part.groups.serves_streams_groups(),
    };
    (is_served.then_some(())).ok_or(ResponseError::UnsupportedVersion)
}

/// Checks that groups of this type are served, and that the client has its request's right on this one.
pub(super) fn admit(
    part: &GroupsPart,
    ctx: &RequestContext,
    group_type: GroupType,
    group_id: &str,
) -> Result<(), ResponseError> {
    require_served(part, group_type)?;
    part.authorizer.check(ctx, Resource::Group(group_id))
}

/// As [`admit`], and also checks the topics that a heartbeat subscribes to, if it names any.
pub(super) fn admit_subscriber(
    part: &GroupsPart,
    ctx: &RequestContext,
    group_type: GroupType,
    group_id: &str,
    topics: Option<&[TopicName]>,
) -> Result<(), Refusal> {
    admit(part, ctx, group_type, group_id)?;
    let names = topics.into_iter().flatten().map(|name| name.as_str());
    require_topics(part, ctx, names, None)
}

/// Checks that the client has its request's right on each topic. A denial has `message`, and does not name the topic.
pub(super) fn require_topics<'a>(
    part: &GroupsPart,
    ctx: &RequestContext,
    mut topics: impl Iterator<Item = &'a str>,
    message: Option<&str>,
) -> Result<(), Refusal> {
    let checked = topics.try_for_each(|topic| part.authorizer.check(ctx, Resource::Topic(topic)));
    checked.map_err(|error| Refusal {
        error,
        message: message.map(str::to_owned),
    })
}
