//! DeleteTopics: by name or, from version 6, by id.

use highwater_network::RequestContext;
use highwater_replication::cluster::delete_topics::{
    DeleteTopicResult, TopicToDelete, delete_topics,
};
use highwater_storage::TopicId;
use highwater_wire::Reply;
use highwater_wire::error_code::ErrorCode;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::delete_topics_response::DeletableTopicResult;
use kafka_protocol::messages::{DeleteTopicsRequest, DeleteTopicsResponse, TopicName};
use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

use crate::api::forwarding::Forwarded;
use crate::api::metadata_change::{ChangeError, message, submit_within};
use crate::node::ClusterPart;

/// From this version on TOPIC_DELETION_DISABLED is known to clients.
const DELETION_DISABLED_FROM: i16 = 3;
/// From this version on topics are listed with name and id.
const BY_ID_FROM: i16 = 6;

/// Handles a DeleteTopics request.
pub(super) async fn handle(
    part: &ClusterPart,
    ctx: RequestContext,
    request: DeleteTopicsRequest,
) -> Reply {
    let topics = topics_to_delete(&request);
    if !part.config.current().delete_topic_enable {
        let error = match ctx.api_version < DELETION_DISABLED_FROM {
            true => ResponseError::InvalidRequest,
            false => ResponseError::TopicDeletionDisabled,
        };
        return refuse(&ctx, topics, error, None);
    }
    let requested = topics.clone();
    let submitted = submit_within(&part.controller, request.timeout_ms, move |image| {
        delete_topics(image, &requested)
    });
    let results = match submitted.await.map_err(ChangeError::into_refusal) {
        Ok(results) => results,
        Err((error, text)) => return refuse(&ctx, topics, error, text),
    };
    let responses =
        results
            .into_iter()
            .map(|DeleteTopicResult { name, id, result }| match result {
                Ok(()) => response_topic(name, id),
                Err(error) => {
                    let code = error.error_code();
                    ctx.count_error(code);
                    response_topic(name, id)
                        .with_error_code(code.code())
                        .with_error_message(message(&error))
                }
            });
    ctx.encode(&DeleteTopicsResponse::default().with_responses(responses.collect()))
        .into()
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

fn response_topic(name: Option<String>, id: TopicId) -> DeletableTopicResult {
    DeletableTopicResult::default()
        .with_name(name.map(|name| TopicName(StrBytes::from_string(name))))
        .with_topic_id(id.0)
        .with_error_message(None)
}

/// Answers every topic of the request with the same error.
fn refuse(
    ctx: &RequestContext,
    topics: Vec<TopicToDelete>,
    error: ResponseError,
    message: Option<StrBytes>,
) -> Reply {
    let responses = topics.into_iter().map(|topic| {
        ctx.count_error(error);
        let name = topic
            .name
            .or_else(|| (ctx.api_version < BY_ID_FROM).then(String::new));
        response_topic(name, topic.id)
            .with_error_code(error.code())
            .with_error_message(message.clone())
    });
    ctx.encode(&DeleteTopicsResponse::default().with_responses(responses.collect()))
        .into()
}

impl Forwarded for DeleteTopicsRequest {
    fn refused(&self, error: ResponseError, _version: i16) -> DeleteTopicsResponse {
        let result = |name: Option<TopicName>, topic_id| {
            DeletableTopicResult::default()
                .with_name(name)
                .with_topic_id(topic_id)
                .with_error_code(error.code())
        };
        let states = self.topics.iter();
        let states = states.map(|topic| result(topic.name.clone(), topic.topic_id));
        let names = self.topic_names.iter();
        let names = names.map(|name| result(Some(name.clone()), Uuid::nil()));
        DeleteTopicsResponse::default().with_responses(states.chain(names).collect())
    }
}
