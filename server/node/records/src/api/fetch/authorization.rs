//! Which partitions of a fetch its client may not read. A session's are judged anew at every fetch.

use highwater_authorizer::{Purpose, Resource};
use highwater_network::RequestContext;
use kafka_protocol::ResponseError;

use crate::api::partitions::check_topic_id;
use crate::fetch_session::{FetchTarget, TopicRef};
use crate::part::RecordsPart;

/// The errors of refused targets, by their places.
#[derive(Debug, Default)]
pub(super) struct Denials(Vec<Option<ResponseError>>);

impl Denials {
    /// A replica needs one right for all targets, a consumer one for each topic.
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
            let checked = authorizer.require(ctx, Purpose::AsReplica, Resource::Cluster);
            if checked.is_err() {
                denials.resize(targets.len(), Some(ResponseError::TopicAuthorizationFailed));
            }
            return Self(denials);
        }
        let mut place = 0;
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
                denials.resize(place, None);
                denials.resize(place + of_topic.len(), Some(error));
            }
            place += of_topic.len();
        }
        Self(denials)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn get(&self, place: usize) -> Option<ResponseError> {
        self.0.get(place).copied().flatten()
    }
}
