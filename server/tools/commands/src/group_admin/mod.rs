//! What `consumer-groups`, `share-groups` and `streams-groups` have in common.

pub(crate) mod committed;
mod csv;
mod options;
mod plan_file;
pub(crate) mod position;
pub(crate) mod reset;
pub(crate) mod tables;
mod time;

use std::io::Write;

use anyhow::Result;
use highwater_cluster_client::admin::{Cluster, KafkaError, NodeInfo};
use highwater_tool_basics::error::{fail_at_end, in_full};
use highwater_tool_basics::printable::cell;
use highwater_wire::messages::{DeleteGroupsRequest, DeleteGroupsResponse};
use highwater_wire::strings::group_id;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::list_groups_response::ListedGroup;
use kafka_protocol::protocol::Request;

pub(crate) use self::csv::Offsets;
pub(crate) use self::options::{Action, GroupOptions, RelativeReset, SCENARIOS, choose};
use crate::java_order::{DEFAULT_CAPACITY, hash_map_order};

/// The errors of `--delete-offsets` that concern the whole group.
pub(crate) const GROUP_ERRORS: [ResponseError; 4] = [
    ResponseError::InvalidGroupId,
    ResponseError::GroupIdNotFound,
    ResponseError::GroupAuthorizationFailed,
    ResponseError::NonEmptyGroup,
];

/// A failure that Kafka's tool reports like an error of the cluster, but without a class.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Failure(pub(crate) String);

/// Keeps only the error's message, for cases in which Kafka's tool prints no exception class.
pub(crate) fn bare(error: KafkaError) -> Failure {
    Failure(error.message)
}

/// Formats the error for cases in which Kafka's tool has wrapped it in another exception.
pub(crate) fn wrapped(error: KafkaError) -> Failure {
    Failure(format!(
        "java.util.concurrent.ExecutionException: {}",
        error.in_full()
    ))
}

/// Prints an error, with which the command goes on, and fails at its end.
pub(crate) fn print_error(out: &mut dyn Write, text: &str) -> Result<()> {
    fail_at_end();
    print_remark(out, text)
}

/// Prints what Kafka's tools word as an error although nothing has failed, such as that a group does not exist.
pub(crate) fn print_remark(out: &mut dyn Write, text: &str) -> Result<()> {
    Ok(writeln!(out, "\nError: {text}")?)
}

/// Fails the command at its end, unless there was no group to delete from.
pub(crate) fn note_refused_deletion(error: &KafkaError) {
    if !error.is(ResponseError::GroupIdNotFound) {
        fail_at_end();
    }
}

/// Reports an error of the cluster on stdout, as Kafka's tools do. `kind` is the type of the groups. With
/// `may_be_missing`, a group that does not exist is no failure.
pub(crate) fn report_failure(
    kind: &str,
    result: Result<()>,
    may_be_missing: bool,
    out: &mut dyn Write,
) -> Result<()> {
    match result {
        Err(error) if error.is::<KafkaError>() || error.is::<Failure>() => {
            let text = format!(
                "Executing {kind} group command failed due to {}",
                in_full(&error)
            );
            match error.downcast_ref().and_then(KafkaError::kind) {
                Some(ResponseError::GroupIdNotFound) if may_be_missing => print_remark(out, &text),
                _ => print_error(out, &text),
            }
        }
        result => result,
    }
}

/// Sends a request that describes the group `id` to its coordinator, and returns the description with that node.
///
/// Each type of group has an API of its own. `groups` takes the descriptions out of its response, and `error` the code
/// and the message out of one of them. `call` is what Java's AdminClient names the call.
pub(crate) async fn describe<R: Request, G>(
    cluster: &Cluster,
    call: &str,
    id: &str,
    request: &R,
    groups: fn(R::Response) -> Vec<G>,
    error: fn(&G) -> (i16, Option<&str>),
) -> Result<(G, NodeInfo), KafkaError> {
    let ask = async |coordinator| {
        let group = groups(cluster.try_node(coordinator, request).await?)
            .into_iter()
            .next();
        let group = group.ok_or(ResponseError::UnknownServerError)?;
        let (code, message) = error(&group);
        KafkaError::check(code, message)?;
        let node = cluster.info(coordinator);
        Ok((group, node.ok_or(ResponseError::CoordinatorNotAvailable)?))
    };
    cluster.ask_coordinator(call, id, ask).await
}

/// Lists the groups of this kind in the order of Kafka's tools, filtered by state if any states are given. If
/// any groups are `named`, only those are needed.
pub(crate) async fn list(
    cluster: &Cluster,
    kind: &str,
    states: &[String],
    named: &[String],
) -> Result<Vec<ListedGroup>, KafkaError> {
    let mut groups = crate::groups::list(cluster, states, &[kind.to_owned()], named).await?;
    groups.retain(|group| group.group_type.eq_ignore_ascii_case(kind));
    hash_map_order(&mut groups, DEFAULT_CAPACITY, |group| &group.group_id);
    Ok(groups)
}

/// `--list` for share groups and Streams groups, which can be in the `valid_states`. `failure` words an error as Kafka's
/// tool for this kind does when no states are asked for.
pub(crate) async fn print_list(
    options: &GroupOptions,
    cluster: &Cluster,
    kind: &str,
    valid_states: &[&str],
    failure: fn(KafkaError) -> Failure,
    out: &mut dyn Write,
) -> Result<()> {
    if options.state.is_some() {
        let groups = list(cluster, kind, &options.states(valid_states)?, &[]).await?;
        return Ok(write!(out, "{}", tables::listing(&groups))?);
    }
    for group in list(cluster, kind, &[], &[]).await.map_err(failure)? {
        writeln!(out, "{}", cell(&group.group_id))?;
    }
    Ok(())
}

/// Deletes a group of any type. `call` is what Java's AdminClient names the call.
///
/// # Errors
/// When the request fails, for example because the group does not exist or has members.
pub(crate) async fn delete(cluster: &Cluster, call: &str, id: &str) -> Result<(), KafkaError> {
    let request = DeleteGroupsRequest {
        groups_names: vec![group_id(id).0],
    };
    let missing = ResponseError::UnknownServerError.code();
    let code = |response: &DeleteGroupsResponse| {
        response.results.first().map_or(missing, |it| it.error_code)
    };
    let response = cluster.call_coordinator(call, id, &request, code).await?;
    // Kafka's tools print the usual text of each code. That of GROUP_DELETION_FAILED only refers to the broker's
    // message, so the message is printed instead.
    let explained = response
        .results
        .iter()
        .find(|it| it.error_code == ResponseError::GroupDeletionFailed.code());
    KafkaError::check(
        code(&response),
        explained.and_then(|it| it.error_message.as_deref()),
    )
}

/// Says which groups of this kind were deleted, and why the others were not. `end` follows the last list.
pub(crate) fn report_deletions(
    kind: &str,
    results: &[(String, Result<(), KafkaError>)],
    end: &str,
    out: &mut dyn Write,
) -> Result<()> {
    let deleted = results.iter().filter(|(_, result)| result.is_ok());
    let deleted = Vec::from_iter(deleted.map(|(id, _)| format!("'{}'", cell(id))));
    let list = deleted.join(", ");
    if deleted.len() == results.len() {
        writeln!(
            out,
            "Deletion of requested {kind} groups ({list}) was successful."
        )?;
        return Ok(());
    }
    let errors = results
        .iter()
        .filter_map(|(_, result)| result.as_ref().err());
    errors.for_each(note_refused_deletion);
    print_remark(out, &format!("Deletion of some {kind} groups failed:"))?;
    for (id, result) in results {
        if let Err(error) = result {
            let (id, error) = (cell(id), error.in_full());
            writeln!(out, "* Group '{id}' could not be deleted due to: {error}")?;
        }
    }
    if !deleted.is_empty() {
        writeln!(
            out,
            "\nThese {kind} groups were deleted successfully: {list}{end}"
        )?;
    }
    Ok(())
}
