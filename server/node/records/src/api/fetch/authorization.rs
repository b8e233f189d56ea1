//! Which partitions of a fetch the client may not read. The partitions of a session are checked again in every fetch.

use highwater_controller::authorizer::{Purpose, Resource};
use highwater_network::RequestContext;
use kafka_protocol::ResponseError;

use crate::api::partitions::check_topic_id;
use crate::fetch_session::{FetchTarget, TopicRef};
use crate::part::RecordsPart;

/// The errors of the denied targets, by their positions in the fetch. Empty if nothing is denied.
#[derive(Debug, Default)]
pub(super) struct Denials(Vec<Option<ResponseError>>);

impl Denials {
    /// Checks the client's permission for each of `targets`. A replica needs one permission on the cluster for all of
    /// them, and a consumer one for each topic.
    pub(super) fn of(
        part: &RecordsPart,
        ctx: &RequestContext,
        is_replica: bool,
        targets: &[FetchTarget],
    ) -> Self {
        let (authorizer, mut denials) = (&part.authorizer, Vec::new());
        if !authorizer.is_enabled() {
            return Self(denials);
        }
        if is_replica {
            if !is_broker(part, ctx) {
                denials.resize(targets.len(), Some(ResponseError::TopicAuthorizationFailed));
            }
            return Self(denials);
        }
        let mut position = 0;
        let is_same = |a: &FetchTarget, b: &FetchTarget| {
            a.key.topic == b.key.topic && a.topic_name == b.topic_name
        };
        for of_topic in targets.chunk_by(is_same) {
            let checked = match (&of_topic[0].key.topic, &of_topic[0].topic_name) {
                (TopicRef::Name(name), _) | (TopicRef::Id(_), Some(name)) => {
                    authorizer.check(ctx, Resource::Topic(name))
                }
                (TopicRef::Id(id), None) => check_topic_id(part, ctx, *id),
            };
            if let Err(error) = checked {
                denials.resize(position, None);
                denials.resize(position + of_topic.len(), Some(error));
            }
            position += of_topic.len();
        }
        Self(denials)
    }

    /// Whether the client may read every partition of the fetch.
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The authorization error for the fetch's partition at `position`; `None` if the client may read it.
    pub(super) fn get(&self, position: usize) -> Option<ResponseError> {
        self.0.get(position).copied().flatten()
    }
}

/// Whether the client may fetch as a replica.
pub(super) fn is_broker(part: &RecordsPart, ctx: &RequestContext) -> bool {
    let checked = (part.authorizer).require(ctx, Purpose::AsReplica, Resource::Cluster);
    checked.is_ok()
}
