//! DeleteShareGroupOffsets (key 92): a share group without members forgets how far it had come in whole topics.

use std::collections::BTreeMap;

use highwater_controller::authorizer::Resource;
use highwater_groups::GroupType;
use highwater_groups::state::Refusal;
use highwater_network::RequestContext;
use highwater_wire::{Reply, ResponseBody};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic;
use kafka_protocol::messages::{DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse};
use uuid::Uuid;

use super::access::admit;
use super::sender::log_offsets;
use super::share_results::{code_and_message, refusal};
use crate::api::coordinator_answer::{owned, reply};
use crate::node::GroupsPart;

/// Topics that do not exist, or that the group has not read, are refused one by one.
pub(super) fn handle(
    part: &GroupsPart,
    ctx: &RequestContext,
    request: DeleteShareGroupOffsetsRequest,
) -> Reply {
    let group_id = owned(&request.group_id);
    if let Err(error) = admit(part, ctx, GroupType::Share, &request.group_id) {
        return refuse(ctx, &group_id, error.into()).into();
    }
    let image = part.controller.image();
    let find = |name: &str| {
        part.authorizer.check(ctx, Resource::Topic(name))?;
        let known = image.topic(name).map(|known| known.id.0);
        known.ok_or(ResponseError::UnknownTopicOrPartition)
    };
    let names = request.topics.into_iter().map(|topic| topic.topic_name);
    let topics = Vec::from_iter(names.map(|name| (find(&name), name)));
    let topic_ids = topics.iter().filter_map(|(found, _)| found.ok()).collect();
    let answer = (part.groups).delete_share_offsets(&group_id, topic_ids);
    reply(ctx, answer, move |ctx, results| {
        let results = match results {
            Ok(results) => results,
            Err(refusal) => return refuse(ctx, &group_id, refusal),
        };
        let mut failures = BTreeMap::<Uuid, Option<Refusal>>::new();
        for ((topic_id, _), result) in results {
            let first = failures.entry(topic_id).or_default();
            *first = first.take().or(result.err().map(refusal));
        }
        let topics = topics.into_iter().map(|(found, name)| {
            let (topic_id, refused) = match found.map(|id| (id, failures.get(&id))) {
                Ok((topic_id, Some(failure))) => (topic_id, failure.clone()),
                Ok((_, None)) => (Uuid::nil(), Some(nothing_to_delete())),
                Err(error) => (Uuid::nil(), Some(error.into())),
            };
            let (code, message) = code_and_message(ctx, &group_id, Some(name.as_str()), refused);
            DeleteShareGroupOffsetsResponseTopic::default()
                .with_topic_name(name)
                .with_topic_id(topic_id)
                .with_error_code(code)
                .with_error_message(message)
        });
        let topics = Vec::from_iter(topics);
        let deleted = topics.iter().filter(|topic| topic.error_code == 0);
        log_offsets(
            ctx,
            "deleted",
            &group_id,
            deleted.map(|it| it.topic_name.to_string()),
        );
        ctx.encode(&DeleteShareGroupOffsetsResponse::default().with_responses(topics))
    })
}

fn nothing_to_delete() -> Refusal {
    Refusal {
        error: ResponseError::UnknownTopicOrPartition,
        message: Some("There is no offset information to delete.".to_owned()),
    }
}

fn refuse(ctx: &RequestContext, group_id: &str, refusal: Refusal) -> ResponseBody {
    let (code, message) = code_and_message(ctx, group_id, None, Some(refusal));
    let response = DeleteShareGroupOffsetsResponse::default().with_error_code(code);
    ctx.encode(&response.with_error_message(message))
}
