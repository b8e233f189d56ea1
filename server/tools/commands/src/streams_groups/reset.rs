//! `--reset-offsets` of Streams groups, and the deletion of internal topics that may follow it.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;

use anyhow::{Result, bail, ensure};
use highwater_cluster_client::admin::{Cluster, KafkaError};
use highwater_tool_basics::printable::cell;
use kafka_protocol::ResponseError;

use super::arguments::StreamsGroupsArguments;
use super::group::Group;
use super::{internal_topics, wanted};
use crate::group_admin::reset::Reset;
use crate::group_admin::tables::{Padding, new_offsets};
use crate::group_admin::{Offsets, committed, print_error, wrapped};
use crate::topics::delete_named;

/// A group, or the answer that there is no Streams group of its name. Offsets can be set in both cases.
type Found = Result<Group, KafkaError>;

/// Works out the new offsets of each group, sets them with `--execute`, and prints them.
pub(super) async fn run(
    arguments: &StreamsGroupsArguments,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let options = &arguments.options;
    let mut reset = Reset::new(options)?;
    reset.relative = arguments.relative.clone();
    let wanted = wanted(options, cluster).await?;
    reset.for_groups(&wanted);
    let mut groups = BTreeMap::new();
    for id in wanted {
        match Group::describe(cluster, &id, false).await {
            Err(error) if !error.is(ResponseError::GroupIdNotFound) => bail!(wrapped(error)),
            found => groups.insert(id, found),
        };
    }
    check_own(&arguments.delete_internal_topic, &groups)?;
    let mut plans = BTreeMap::new();
    for (id, found) in groups {
        let state = found.as_ref().map_or("Dead", Group::state);
        let offsets = if committed::is_inactive(&id, state, out)? {
            plan(arguments, &reset, cluster, (&id, &found), out).await?
        } else {
            None
        };
        // Delete internal topics only after a reset: an application that resumed at its old offsets without its state
        // would compute wrong results.
        if let Some(offsets) = offsets.as_ref().filter(|_| options.execute) {
            committed::set(cluster, &id, offsets).await?;
            if let Ok(group) = &found {
                delete_internal_topics(arguments, cluster, group, out).await?;
            }
        }
        plans.insert(id, offsets.unwrap_or_default());
    }
    if options.export {
        reset.print(&plans, out)
    } else {
        Ok(write!(out, "{}", new_offsets(&plans, Padding::Fixed))?)
    }
}

/// Fails, before anything is changed, if a topic in `named` is not an internal topic of these groups.
fn check_own(named: &[String], groups: &BTreeMap<String, Found>) -> Result<()> {
    let own = BTreeSet::from_iter(groups.values().flatten().flat_map(internal_topics::own));
    for topic in named {
        ensure!(
            own.contains(topic.as_str()),
            "The topic '{}' is not an internal topic of the streams groups that are reset, so nothing was changed. \
             Their internal topics are: [{}]",
            cell(topic),
            cell(&Vec::from_iter(own).join(", "))
        );
    }
    Ok(())
}

/// The new offsets of an inactive group; `None` if the reset is refused, which is printed.
async fn plan(
    arguments: &StreamsGroupsArguments,
    reset: &Reset<'_>,
    cluster: &Cluster,
    (id, found): (&str, &Found),
    out: &mut dyn Write,
) -> Result<Option<Offsets>> {
    let options = &arguments.options;
    let has_file = options.from_file.is_some();
    ensure!(
        arguments.names_topics() || has_file,
        "One of the reset scopes should be defined: --all-input-topics, --input-topic."
    );
    let current = async |with_repartition| -> Result<Offsets> {
        let group = found.as_ref().map_err(|error| wrapped(error.clone()))?;
        let committed = group
            .committed(cluster, with_repartition)
            .await
            .map_err(wrapped)?;
        Ok(committed
            .into_iter()
            .map(|(it, found)| (it, found.offset))
            .collect())
    };
    let mut partitions = reset
        .partitions(cluster, async || current(false).await)
        .await?;
    let mut is_refused = false;
    if !options.all_topics && !partitions.is_empty() {
        let committed = cluster.committed(id).await.map_err(wrapped)?;
        is_refused = !partitions.iter().all(|it| committed.contains_key(it));
    }
    if is_refused {
        print_error(
            out,
            &format!(
                "One or more topics are not part of the group '{}'.",
                cell(id)
            ),
        )?;
        partitions.clear();
    }
    let offsets = reset
        .offsets(cluster, id, partitions, async || current(true).await, out)
        .await?;
    // The reset also counts as refused if the file has no rows for the group.
    Ok(Some(offsets).filter(|it| !(it.is_empty() && (is_refused || has_file))))
}

async fn delete_internal_topics(
    arguments: &StreamsGroupsArguments,
    cluster: &Cluster,
    group: &Group,
    out: &mut dyn Write,
) -> Result<()> {
    let named = arguments.delete_internal_topic.iter().map(String::as_str);
    let topics = if arguments.delete_all_internal_topics {
        internal_topics::all(group, out)?
    } else {
        &internal_topics::own(group) & &named.collect()
    };
    if topics.is_empty() {
        return Ok(());
    }
    let refusals = delete_named(cluster, topics.into_iter()).await;
    let errors = refusals.map_or_else(
        |error| vec![error],
        |all| all.into_iter().map(|(_, it)| it).collect(),
    );
    // The error for an already deleted topic must not hide the failure to delete another topic.
    let unknown = ResponseError::UnknownTopicOrPartition;
    let reason = match errors.iter().find(|error| !error.is(unknown)) {
        Some(error) => format!("due to {}", error.in_full()),
        None if errors.is_empty() => return Ok(()),
        None => "because the topics do not exist.".to_owned(),
    };
    let id = cell(group.id());
    print_error(
        out,
        &format!("Deleting internal topics for group '{id}' failed {reason}"),
    )
}
