//! DeleteTopics: by name or, from version 6, by id.

use highwater_controller::authorizer::{Purpose, Resource};
use highwater_diagnosis::About;
use highwater_network::RequestContext;
use highwater_replication::cluster::ClusterError;
use highwater_replication::cluster::delete_topics::{TopicToDelete, delete_topics};
use highwater_storage::TopicId;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::delete_topics_response::DeletableTopicResult;
use kafka_protocol::messages::{DeleteTopicsRequest, DeleteTopicsResponse, TopicName};
use kafka_protocol::protocol::StrBytes;

use super::authorization::take_denied;
use super::mutation_quota;
use crate::api::metadata_change::{submit_within, until_hosted};
use crate::api::refusal::{Refusable, Refusal, outcome_for};
use crate::node::ClusterPart;

/// From this version on TOPIC_DELETION_DISABLED is known to clients.
const DELETION_DISABLED_FROM: i16 = 3;
/// From this version on THROTTLING_QUOTA_EXCEEDED is known to clients.
const QUOTA_REFUSALS_FROM: i16 = 5;

pub(super) async fn handle(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &DeleteTopicsRequest,
) -> Result<DeleteTopicsResponse, Refusal> {
    if !part.config.current().delete_topic_enable {
        let error = if ctx.api_version < DELETION_DISABLED_FROM {
            ResponseError::InvalidRequest
        } else {
            ResponseError::TopicDeletionDisabled
        };
        return Err(error.into());
    }
    let mut requested = topics_to_delete(request);
    let denied = take_denied(
        &part.authorizer,
        &mut requested,
        |topic| (topic.name.clone(), topic.id),
        |topic| denial(part, ctx, topic),
    );
    let mut admit = mutation_quota::admitter(ctx, QUOTA_REFUSALS_FROM);
    let submitted = submit_within(part, ctx, request.timeout_ms, move |image| {
        delete_topics(image, &requested, &mut admit)
    });
    let results = submitted.await?;
    let names = results.iter().filter_map(|topic| topic.name.as_deref());
    until_hosted(part, ctx, request.timeout_ms, names.collect()).await;
    let errors = results
        .iter()
        .filter_map(|topic| topic.result.as_ref().err());
    let throttle_ms = mutation_quota::throttle(ctx, QUOTA_REFUSALS_FROM, errors);
    let about = |name: Option<&str>| name.map(About::topic).unwrap_or_default();
    let decided = results.into_iter().map(|topic| {
        let outcome = outcome_for(ctx, || about(topic.name.as_deref()), topic.result.err());
        response_topic(topic.name, topic.id, outcome)
    });
    let denied = denied.into_iter().map(|(topic, error)| {
        let refusal = match error {
            ResponseError::UnknownTopicId => ClusterError::UnknownTopicId.into(),
            ResponseError::UnknownTopicOrPartition => ClusterError::unknown_topic().into(),
            _ => Refusal::denial(error),
        };
        let outcome = outcome_for(ctx, || about(topic.name.as_deref()), Some(refusal));
        response_topic(topic.name, topic.id, outcome)
    });
    Ok(DeleteTopicsResponse::default()
        .with_throttle_time_ms(throttle_ms)
        .with_responses(denied.chain(decided).collect()))
}

/// The topic as far as the client may know it, and why it stays. Only who may describe a topic learns whether it
/// exists, or the name behind its id.
fn denial(
    part: &ClusterPart,
    ctx: &RequestContext,
    topic: &TopicToDelete,
) -> Option<(TopicToDelete, ResponseError)> {
    let (authorizer, image) = (&part.authorizer, part.controller.committed().image());
    let mut told = topic.clone();
    let error = match (&topic.name, topic.id.is_zero()) {
        (Some(name), true) => match authorizer.require(ctx, Purpose::See, Resource::Topic(name)) {
            Err(error) => error,
            Ok(()) if image.topic(name).is_none() => ResponseError::UnknownTopicOrPartition,
            Ok(()) => authorizer.check(ctx, Resource::Topic(name)).err()?,
        },
        (None, false) => match image.topic_by_id(topic.id) {
            None => ResponseError::UnknownTopicId,
            Some(found) => {
                let resource = Resource::Topic(&found.name);
                let error = authorizer.check(ctx, resource).err()?;
                let is_seen = authorizer.permits(ctx, Purpose::See, resource);
                told.name = is_seen.then(|| found.name.to_string());
                error
            }
        },
        // The rules refuse both and neither.
        _ => return None,
    };
    Some((told, error))
}

fn topics_to_delete(request: &DeleteTopicsRequest) -> Vec<TopicToDelete> {
    let named = request.topic_names.iter().map(|name| TopicToDelete {
        name: Some(name.to_string()),
        id: TopicId::ZERO,
    });
    let listed = request.topics.iter().map(|topic| TopicToDelete {
        name: topic.name.as_ref().map(|name| name.to_string()),
        id: TopicId(topic.topic_id),
    });
    named.chain(listed).collect()
}

fn response_topic(
    name: Option<String>,
    id: TopicId,
    (code, message): (i16, Option<StrBytes>),
) -> DeletableTopicResult {
    DeletableTopicResult::default()
        .with_name(name.map(|name| TopicName(name.into())))
        .with_topic_id(id.0)
        .with_error_code(code)
        .with_error_message(message)
}

impl Refusable for DeleteTopicsRequest {
    fn refused(&self, refusal: &Refusal, _version: i16) -> DeleteTopicsResponse {
        let topics = topics_to_delete(self).into_iter();
        let results = topics.map(|topic| response_topic(topic.name, topic.id, refusal.fields()));
        DeleteTopicsResponse::default().with_responses(results.collect())
    }

    fn entries(&self) -> usize {
        self.topic_names.len() + self.topics.len()
    }
}
