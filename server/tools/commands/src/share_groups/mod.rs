//! `share-groups`: share groups (KIP-932), their members and start offsets.

mod arguments;
mod requests;
mod tables;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;

use anyhow::{Result, bail};
pub(crate) use arguments::ShareGroupsArguments;
use highwater_cluster_client::admin::{Cluster, KafkaError, TopicPartition};
use highwater_tool_basics::connection::Style;
use highwater_tool_basics::error::warn;
use highwater_tool_basics::printable::cell;
use kafka_protocol::ResponseError;

use self::requests::Progress;
pub(crate) use self::requests::alter;
use crate::group_admin::position::{Position, whole_topics};
use crate::group_admin::reset::Reset;
use crate::group_admin::tables::assignment;
use crate::group_admin::{
    self, Action, Failure, GROUP_ERRORS, GroupOptions, bare, note_refused_deletion, print_remark,
    report_deletions, report_failure,
};
use crate::java_order::{DEFAULT_CAPACITY, hash_map_order};

/// The name of this group type in messages.
const KIND: &str = "share";
const STATES: [&str; 3] = ["Stable", "Dead", "Empty"];

pub(super) async fn run(arguments: ShareGroupsArguments, out: &mut dyn Write) -> Result<()> {
    let action = arguments.checked()?;
    let options = &arguments.options;
    let cluster = options.cluster()?;
    let result = match action {
        Action::List => group_admin::print_list(options, &cluster, KIND, &STATES, bare, out).await,
        Action::Describe => describe(options, &cluster, out).await,
        Action::Delete => delete(options, &cluster, out).await,
        Action::ResetOffsets => reset_offsets(options, &cluster, out).await,
        Action::DeleteOffsets => delete_offsets(options, &cluster, out).await,
    };
    report_failure(KIND, result, action == Action::Describe, out)
}

/// The state of each share group. If any are `named`, only those are needed.
async fn states(cluster: &Cluster, named: &[String]) -> Result<BTreeMap<String, String>, Failure> {
    let groups = group_admin::list(cluster, KIND, &[], named)
        .await
        .map_err(bare)?
        .into_iter();
    Ok(groups
        .map(|it| (it.group_id.to_string(), it.group_state.to_string()))
        .collect())
}

pub(crate) async fn describe(
    options: &GroupOptions,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let wanted = if options.all_groups {
        states(cluster, &[]).await?.into_keys().collect()
    } else {
        options.named_groups()
    };
    let mut described = Vec::new();
    for id in &wanted {
        described.push(requests::describe(cluster, id).await?);
    }
    for (id, (group, coordinator)) in wanted.iter().zip(&described) {
        let shown = cell(id);
        if !options.members && options.state.is_none() {
            let progress = requests::progress(cluster, id).await.map_err(bare)?;
            if progress.is_empty() {
                writeln!(out, "\nShare group '{shown}' has no offset information.")?
            } else {
                write!(out, "{}", tables::offsets(id, &progress, options.verbose))?
            }
            if options.style == Style::Short {
                out.flush()?;
                warn_of_unstarted(cluster, id, &progress).await?;
            }
            continue;
        }
        match group.group_state.as_str() {
            "Dead" => print_remark(out, &format!("Share group '{shown}' does not exist."))?,
            "Empty" => {
                out.flush()?;
                warn(&format!("\nShare group '{shown}' has no active members."));
            }
            _ => {}
        }
        if !options.members {
            write!(
                out,
                "{}",
                tables::state(group, coordinator, options.verbose)
            )?;
        } else if !group.members.is_empty() {
            write!(out, "{}", tables::members(group, options.verbose))?;
        }
    }
    Ok(())
}

/// Names the partitions of the group's topics for which the table has no lag.
async fn warn_of_unstarted(
    cluster: &Cluster,
    id: &str,
    progress: &BTreeMap<TopicPartition, Progress>,
) -> Result<()> {
    let mut partitions = whole_topics(cluster, progress.keys().map(|it| &*it.topic)).await?;
    partitions.retain(|it| progress.get(it).is_none_or(|at| at.start_offset < 0));
    if !partitions.is_empty() {
        warn(&format!(
            "The group {} has no start offset in {}, so its lag there depends on share.auto.offset.reset.",
            cell(id),
            assignment(&Vec::from_iter(partitions))
        ));
    }
    Ok(())
}

pub(crate) async fn position(cluster: &Cluster, id: &str) -> Result<Position> {
    let (group, _) = requests::describe(cluster, id).await?;
    let progress = requests::progress(cluster, id).await?;
    let started = progress.iter().filter(|(_, at)| at.start_offset >= 0);
    Ok(Position {
        has_members: !group.members.is_empty(),
        topics: progress.keys().map(|it| it.topic.clone()).collect(),
        offsets: started
            .map(|(it, at)| (it.clone(), at.start_offset))
            .collect(),
    })
}

async fn delete(options: &GroupOptions, cluster: &Cluster, out: &mut dyn Write) -> Result<()> {
    // Check the type first, because DeleteGroups would also delete a group of another type.
    let states = states(cluster, &options.group).await?;
    let mut wanted = if options.all_groups {
        states.keys().cloned().collect()
    } else {
        options.named_groups()
    };
    hash_map_order(&mut wanted, DEFAULT_CAPACITY, |id| id);
    let mut results = Vec::new();
    for id in wanted {
        let refuse = |error, text: String| Err(KafkaError::with_text(error, &cell(&text)));
        let result = match states.get(&id).map(String::as_str) {
            Some("Empty") => group_admin::delete(cluster, "deleteShareGroups", &id).await,
            Some(_) => refuse(
                ResponseError::NonEmptyGroup,
                format!("Share group '{id}' is not EMPTY."),
            ),
            None => refuse(
                ResponseError::GroupIdNotFound,
                format!("Group '{id}' is not a share group."),
            ),
        };
        results.push((id, result));
    }
    report_deletions(KIND, &results, "", out)
}

fn only_group(options: &GroupOptions) -> Result<&String, Failure> {
    let text = "Found multiple arguments for option group, but you asked for only one";
    match &options.group[..] {
        [group] => Ok(group),
        _ => Err(Failure(text.to_owned())),
    }
}

async fn reset_offsets(
    options: &GroupOptions,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let id = only_group(options)?;
    match requests::describe(cluster, id).await {
        Ok((group, _)) if !matches!(group.group_state.as_str(), "Empty" | "Dead") => {
            bail!("Share group '{id}' is not empty.")
        }
        Err(error) if !error.is(ResponseError::GroupIdNotFound) => bail!("{}", error.message),
        _ => {}
    }
    let mut reset = Reset::new(options)?;
    reset.for_groups(&options.group);
    let current = async || {
        let progress = requests::progress(cluster, id)
            .await
            .map_err(bare)?
            .into_iter();
        Ok(progress.map(|(it, at)| (it, at.start_offset)).collect())
    };
    let offsets = reset.plan(cluster, id, current, out).await?;
    let mut plans = BTreeMap::new();
    if !offsets.is_empty() {
        if options.execute {
            requests::alter(cluster, id, &offsets).await.map_err(bare)?;
        }
        plans.insert(id.clone(), offsets);
    }
    reset.print(&plans, out)
}

async fn delete_offsets(
    options: &GroupOptions,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let topics = BTreeSet::from_iter(options.topic.iter().map(String::as_str));
    let refusals = requests::delete_offsets(cluster, only_group(options)?, &topics).await;
    let results = topics.iter().map(|&topic| match &refusals {
        Ok(refusals) => (topic, refusals.get(topic)),
        Err(error) => (topic, Some(error)),
    });
    let results = Vec::from_iter(results);
    let mut errors = results.iter().filter_map(|(_, error)| *error);
    errors.clone().for_each(note_refused_deletion);
    if let Some(error) = errors.next() {
        match error.kind() {
            _ if error.is_any(&GROUP_ERRORS) => print_remark(out, &error.message)?,
            // These errors are shown in the table.
            Some(
                ResponseError::TopicAuthorizationFailed | ResponseError::UnknownTopicOrPartition,
            ) => {}
            _ => print_remark(
                out,
                &format!("Encounter some unknown error: {}", error.in_full()),
            )?,
        }
    }
    Ok(write!(out, "{}", tables::deletions(&results))?)
}
