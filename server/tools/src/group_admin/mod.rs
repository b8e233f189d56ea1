//! What `consumer-groups` and `share-groups` have in common.

mod csv;
mod options;
mod plan_file;
pub(crate) mod reset;
pub(crate) mod tables;
mod time;

use std::io::Write;

use anyhow::Result;
use highwater_cluster_client::admin::{Cluster, KafkaError, NodeInfo};
use kafka_protocol::messages::{DeleteGroupsRequest, DeleteGroupsResponse, GroupId};
use kafka_protocol::protocol::StrBytes;

pub(crate) use self::csv::Offsets;
pub(crate) use self::options::{GroupOptions, choose};
use crate::error::in_full;
use crate::printable::cell;

/// GROUP_ID_NOT_FOUND
pub(crate) const NOT_FOUND: i16 = 69;

/// A failure that Kafka's tool reports like an error of the cluster, but without a class.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Failure(pub(crate) String);

/// Only the text, where Kafka's tool prints no class.
pub(crate) fn bare(error: KafkaError) -> Failure {
    Failure(error.message)
}

pub(crate) fn print_error(out: &mut dyn Write, text: &str) -> Result<()> {
    Ok(writeln!(out, "\nError: {text}")?)
}

/// Reports an error of the cluster on stdout and ends as if nothing was, as Kafka's tools do. `kind` is that of the groups.
pub(crate) fn report_failure(kind: &str, result: Result<()>, out: &mut dyn Write) -> Result<()> {
    match result {
        Err(error) if error.is::<KafkaError>() || error.is::<Failure>() => {
            let error = in_full(&error);
            print_error(
                out,
                &format!("Executing {kind} group command failed due to {error}"),
            )
        }
        result => result,
    }
}

pub(crate) fn group_id(id: &str) -> GroupId {
    GroupId(StrBytes::from_string(id.to_owned()))
}

/// A coordinator that has just answered.
pub(crate) fn node(cluster: &Cluster, id: i32) -> Result<NodeInfo, KafkaError> {
    // COORDINATOR_NOT_AVAILABLE
    cluster.info(id).ok_or_else(|| KafkaError::new(15, None))
}

/// Deletes a group of any type. `call` is what Java's AdminClient names the call.
///
/// # Errors
/// When it is not there or has members, for example.
pub(crate) async fn delete(cluster: &Cluster, call: &str, id: &str) -> Result<(), KafkaError> {
    let request = DeleteGroupsRequest::default().with_groups_names(vec![group_id(id)]);
    let code =
        |response: &DeleteGroupsResponse| response.results.first().map_or(-1, |it| it.error_code);
    let response = cluster.call_coordinator(call, id, &request, code).await?;
    KafkaError::check(code(&response), None)
}

/// Says which groups of this kind were deleted, and why the others were not.
pub(crate) fn report_deletions(
    kind: &str,
    results: &[(String, Result<(), KafkaError>)],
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
    print_error(out, &format!("Deletion of some {kind} groups failed:"))?;
    for (id, result) in results {
        if let Err(error) = result {
            let (id, error) = (cell(id), error.in_full());
            writeln!(out, "* Group '{id}' could not be deleted due to: {error}")?;
        }
    }
    if !deleted.is_empty() {
        writeln!(
            out,
            "\nThese {kind} groups were deleted successfully: {list}"
        )?;
    }
    Ok(())
}
