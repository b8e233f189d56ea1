//! `--delete`: groups, and after them their internal topics.

use std::collections::BTreeSet;
use std::io::Write;

use anyhow::Result;
use highwater_cluster_client::admin::{Cluster, KafkaError};
use highwater_tool_basics::error::fail_at_end;
use highwater_tool_basics::printable::cell;
use kafka_protocol::ResponseError;

use super::arguments::StreamsGroupsArguments;
use super::group::Group;
use super::{KIND, internal_topics};
use crate::group_admin::{self, print_error, report_deletions, wrapped};
use crate::java_order::{DEFAULT_CAPACITY, hash_map_order};
use crate::topics::delete_named;

/// Deletes the groups that are empty.
pub(super) async fn run(
    arguments: &StreamsGroupsArguments,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let options = &arguments.options;
    // Check the type first, because DeleteGroups would also delete a group of another type.
    let listed = group_admin::list(cluster, KIND, &[], &options.group)
        .await
        .map_err(wrapped)?;
    let mut wanted = if options.all_groups {
        listed.iter().map(|it| it.group_id.to_string()).collect()
    } else {
        options.named_groups()
    };
    if wanted.is_empty() {
        return Ok(writeln!(
            out,
            "Deletion of requested streams groups ('') was successful."
        )?);
    }
    hash_map_order(&mut wanted, DEFAULT_CAPACITY, |id| id);
    let mut results = Vec::new();
    // Each deleted group with internal topics, and the reason if they are still there.
    let mut of_topics = Vec::new();
    for id in wanted {
        let state = listed.iter().find(|it| it.group_id.as_str() == id);
        let mut result = check_empty(&id, state.map(|it| it.group_state.as_str()));
        let mut topics = BTreeSet::new();
        if result.is_ok() && arguments.delete_all_internal_topics {
            match Group::describe(cluster, &id, false).await {
                Ok(group) => topics.extend(
                    internal_topics::all(&group, out)?
                        .into_iter()
                        .map(str::to_owned),
                ),
                Err(error) => {
                    // Only the group records which internal topics it has, so the group is kept for the next attempt.
                    let text = format!(
                        "Retrieving internal topics failed due to {}",
                        error.in_full()
                    );
                    print_error(out, &text)?;
                    result = Err(error);
                }
            }
        }
        if result.is_ok() {
            result = group_admin::delete(cluster, "deleteConsumerGroups", &id).await;
        }
        if result.is_ok() && !topics.is_empty() {
            of_topics.push((
                cell(&id).into_owned(),
                delete_topics(cluster, &topics, out).await?,
            ));
        }
        results.push((id, result));
    }
    report_deletions(KIND, &results, ".", out)?;
    report_topics(&of_topics, out)
}

/// Fails unless the group exists and is empty.
fn check_empty(id: &str, state: Option<&str>) -> Result<(), KafkaError> {
    let id = cell(id);
    Err(match state {
        Some("Empty") => return Ok(()),
        Some("Dead") => KafkaError::of_client(
            "IllegalStateException",
            format!("Streams group '{id}' group state is DEAD."),
        ),
        Some(_) => KafkaError::with_text(
            ResponseError::NonEmptyGroup,
            &format!("Streams group '{id}' is not EMPTY."),
        ),
        None => KafkaError {
            code: ResponseError::GroupIdNotFound.code(),
            ..KafkaError::of_client(
                "IllegalArgumentException",
                format!("Group '{id}' does not exist or is not a streams group."),
            )
        },
    })
}

/// Deletes the topics. Prints each topic that could not be deleted, and returns the first error.
async fn delete_topics(
    cluster: &Cluster,
    topics: &BTreeSet<String>,
    out: &mut dyn Write,
) -> Result<Option<KafkaError>> {
    let refusals = delete_named(cluster, topics.iter().map(String::as_str)).await;
    let of_all = |error: KafkaError| {
        topics
            .iter()
            .map(|it| (it.clone(), error.clone()))
            .collect()
    };
    let refusals = refusals.unwrap_or_else(of_all);
    for (topic, _) in &refusals {
        fail_at_end();
        writeln!(out, "Failed to delete internal topic: {}", cell(topic))?;
    }
    Ok(refusals.into_iter().next().map(|(_, error)| error))
}

fn report_topics(results: &[(String, Option<KafkaError>)], out: &mut dyn Write) -> Result<()> {
    if results.iter().any(|(_, error)| error.is_some()) {
        writeln!(out, "Deletion of some associated internal topics failed:")?;
    } else if !results.is_empty() {
        let ids = Vec::from_iter(results.iter().map(|(id, _)| id.as_str())).join("', '");
        writeln!(
            out,
            "Deletion of associated internal topics of the streams groups ('{ids}') was successful."
        )?;
    }
    for (id, error) in results {
        if let Some(error) = error.as_ref().map(KafkaError::in_full) {
            writeln!(
                out,
                "* Internal topics of the streams group '{id}' could not be deleted due to: {error}"
            )?;
        }
    }
    Ok(())
}
