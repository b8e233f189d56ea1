//! Which entries of a request its client may not write.

use highwater_authorizer::{Purpose, Resource};
use highwater_network::RequestContext;
use kafka_protocol::messages::ProduceRequest;

use super::admission::TOPIC_IDS_FROM;
use super::refusal::Checks;
use crate::api::partitions::check_topic_id;
use crate::api::pending::EntryIndex;
use crate::part::RecordsPart;

/// A refusal for each of them.
pub(super) fn denials(
    part: &RecordsPart,
    ctx: &RequestContext,
    request: &ProduceRequest,
) -> Checks {
    let mut denials = Checks::new();
    if !part.authorizer.is_enabled() {
        return denials;
    }
    for (topic, data) in request.topic_data.iter().enumerate() {
        let checked = if ctx.api_version >= TOPIC_IDS_FROM {
            check_topic_id(part, ctx, data.topic_id)
        } else {
            part.authorizer.check(ctx, Resource::Topic(&data.name))
        };
        if let Err(error) = checked {
            let entries = 0..data.partition_data.len();
            denials.extend(
                entries.map(|partition| (EntryIndex { topic, partition }, Err(error.into()))),
            );
        }
    }
    denials
}

/// Such a request must not wait for unknown topics: the time would tell whether the forbidden one exists.
pub(super) fn names_forbidden_topic(
    part: &RecordsPart,
    ctx: &RequestContext,
    request: &ProduceRequest,
) -> bool {
    let permits = |name| (part.authorizer).permits(ctx, Purpose::Entry, Resource::Topic(name));
    ctx.api_version < TOPIC_IDS_FROM && request.topic_data.iter().any(|topic| !permits(&topic.name))
}
