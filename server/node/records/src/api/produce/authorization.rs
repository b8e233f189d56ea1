//! Which entries of a produce request the client may not write.

use highwater_controller::authorizer::{Purpose, Resource};
use highwater_network::RequestContext;
use kafka_protocol::messages::ProduceRequest;

use super::admission::TOPIC_IDS_FROM;
use super::conditional::{authorize, condition_of};
use super::refusal::Checks;
use crate::api::partitions::check_topic_id;
use crate::api::pending::EntryIndex;
use crate::part::RecordsPart;

/// A refusal for each entry of `request` whose topic the client may not write to. Empty without an authorizer.
pub(super) fn denials(
    part: &RecordsPart,
    ctx: &RequestContext,
    request: &ProduceRequest,
) -> Checks {
    let mut denials = Checks::new();
    if !part.authorizer.is_enabled() {
        return denials;
    }
    let as_broker = condition_of(request).map_or(Ok(()), |_| authorize(&part.authorizer, ctx));
    for (topic, data) in request.topic_data.iter().enumerate() {
        let checked = if ctx.api_version >= TOPIC_IDS_FROM {
            check_topic_id(part, ctx, data.topic_id)
        } else {
            part.authorizer.check(ctx, Resource::Topic(&data.name))
        };
        if let Err(error) = as_broker.and(checked) {
            let entries = 0..data.partition_data.len();
            denials.extend(
                entries.map(|partition| (EntryIndex { topic, partition }, Err(error.into()))),
            );
        }
    }
    denials
}

/// Whether `request` names a topic, by name, that the client may not write to. Such a request must not wait for unknown
/// topics, because the delay would reveal whether the forbidden topic exists.
pub(super) fn names_forbidden_topic(
    part: &RecordsPart,
    ctx: &RequestContext,
    request: &ProduceRequest,
) -> bool {
    let permits = |name| (part.authorizer).permits(ctx, Purpose::Entry, Resource::Topic(name));
    ctx.api_version < TOPIC_IDS_FROM && request.topic_data.iter().any(|topic| !permits(&topic.name))
}
