//! DeleteGroups (key 42): groups without members go, with their offsets.

use std::collections::HashSet;

use highwater_controller::authorizer::Resource;
use highwater_diagnosis::text::quoted;
use highwater_groups::runtime::Answer;
use highwater_network::{Author, RequestContext};
use highwater_wire::messages::delete_groups_response::DeletableGroupResult;
use highwater_wire::messages::{DeleteGroupsRequest, DeleteGroupsResponse};
use highwater_wire::{Reply, ResponseBody};
use kafka_protocol::ResponseError;
use kafka_protocol::protocol::StrBytes;

use super::sender::group_code;
use crate::api::coordinator_answer::{owned, reply};
use crate::node::GroupsPart;

type GroupResult = Result<(), ResponseError>;

/// Deletes groups, each by itself; one named twice is deleted once.
pub(super) fn handle(
    part: &GroupsPart,
    ctx: &RequestContext,
    request: DeleteGroupsRequest,
) -> Reply {
    let mut seen = HashSet::new();
    let mut names = request.groups_names;
    names.retain(|name| seen.insert(name.clone()));
    let answers: Vec<_> = names
        .iter()
        .map(
            |name| match part.authorizer.check(ctx, Resource::Group(name)) {
                Ok(()) => part.groups.delete_group(&owned(name)),
                Err(error) => Answer::Ready(Err(error)),
            },
        )
        .collect();
    reply(ctx, Answer::all(answers), move |ctx, results| {
        respond(ctx, names, results)
    })
}

fn respond(ctx: &RequestContext, names: Vec<StrBytes>, results: Vec<GroupResult>) -> ResponseBody {
    for (name, _) in names
        .iter()
        .zip(&results)
        .filter(|(_, result)| result.is_ok())
    {
        Author::of(ctx).log(&format!("deleted group {}", quoted(name)));
    }
    let results = names
        .into_iter()
        .zip(results)
        .map(|(group_id, result)| DeletableGroupResult {
            error_code: group_code(ctx, &group_id, result.err()),
            group_id,
            error_message: None,
        });
    ctx.encode(&DeleteGroupsResponse {
        results: results.collect(),
        ..Default::default()
    })
}
