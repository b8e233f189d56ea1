//! `streams-groups`: Streams groups (KIP-1071), their tasks, offsets and internal topics.

mod arguments;
mod delete;
mod group;
mod internal_topics;
mod reset;
mod tables;
mod topology;

use std::collections::BTreeSet;
use std::io::Write;

use anyhow::Result;
pub(crate) use arguments::StreamsGroupsArguments;
use highwater_cluster_client::admin::{Cluster, EARLIEST, LATEST};
use highwater_tool_basics::connection::Style;
use highwater_tool_basics::error::fail_at_end;
use highwater_tool_basics::printable::cell;

use self::group::Group;
use self::tables::Progress;
use crate::group_admin::position::{Position, whole_topics};
use crate::group_admin::{
    self, Action, Failure, GroupOptions, committed, print_remark, report_failure, wrapped,
};

/// The name of this group type in messages.
const KIND: &str = "streams";
const STATES: [&str; 6] = [
    "Empty",
    "NotReady",
    "Stable",
    "Assigning",
    "Reconciling",
    "Dead",
];

pub(super) async fn run(arguments: StreamsGroupsArguments, out: &mut dyn Write) -> Result<()> {
    let action = arguments.checked()?;
    let options = &arguments.options;
    let cluster = options.cluster()?;
    let result = match action {
        Action::List => {
            group_admin::print_list(options, &cluster, KIND, &STATES, wrapped, out).await
        }
        Action::Describe => describe(options, arguments.topology, &cluster, out).await,
        Action::Delete => delete::run(&arguments, &cluster, out).await,
        Action::ResetOffsets => reset::run(&arguments, &cluster, out).await,
        Action::DeleteOffsets => delete_offsets(options, &cluster, out).await,
    };
    // Unlike Kafka's other group tools, its Streams tool fails for a group that it cannot describe.
    report_failure(KIND, result, false, out)
}

/// The groups named by `--group`, or all groups with `--all-groups`.
async fn wanted(options: &GroupOptions, cluster: &Cluster) -> Result<Vec<String>, Failure> {
    if !options.all_groups {
        return Ok(options.group.clone());
    }
    let listed = group_admin::list(cluster, KIND, &[], &[])
        .await
        .map_err(wrapped)?;
    Ok(listed.iter().map(|it| it.group_id.to_string()).collect())
}

pub(crate) async fn describe(
    options: &GroupOptions,
    with_topology: bool,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    for id in wanted(options, cluster).await? {
        let group = Group::describe(cluster, &id, with_topology).await?;
        if with_topology {
            if !topology::print(&group.described, out)? {
                fail_at_end();
            }
        } else if options.state.is_some() {
            let id = cell(&id);
            match group.state() {
                "Dead" => print_remark(out, &format!("Streams group '{id}' does not exist."))?,
                "Empty" => {
                    print_remark(out, &format!("Streams group '{id}' has no active members."))?
                }
                _ => {}
            }
            write!(out, "{}", tables::state(&group, options.verbose))?;
        } else if group.described.members.is_empty() && options.style == Style::Kafka {
            // Kafka's tool prints nothing at all.
            continue;
        } else if options.members {
            write!(out, "{}", tables::members(&group, options.verbose))?;
        } else {
            let rows = progress(cluster, &group, options.style).await?;
            write!(out, "{}", tables::offsets(&id, &rows, options.verbose))?;
        }
    }
    Ok(())
}

pub(crate) async fn position(cluster: &Cluster, id: &str) -> Result<Position> {
    let group = Group::describe(cluster, id, false).await?;
    let committed = cluster.committed(id).await?;
    Ok(Position {
        has_members: !group.described.members.is_empty(),
        topics: group
            .input_topics()
            .into_iter()
            .map(str::to_owned)
            .collect(),
        offsets: committed
            .into_iter()
            .map(|(it, at)| (it, at.offset))
            .collect(),
    })
}

/// How far the application has read. Kafka's tool shows only the partitions of active tasks.
async fn progress(cluster: &Cluster, group: &Group, style: Style) -> Result<Vec<Progress>> {
    let committed = cluster.committed(group.id()).await.map_err(wrapped)?;
    let partitions = match style {
        Style::Kafka => group.active_partitions()?,
        Style::Short => {
            // A coordinator may describe a topology without its topics until a member has joined.
            let with_offsets = committed.keys().map(|it| it.topic.as_str());
            whole_topics(cluster, with_offsets.chain(group.read_topics())).await?
        }
    };
    // Fetch the end offsets last, so that no end offset is older than a committed offset.
    let starts = cluster.all_offsets(partitions.clone(), EARLIEST).await?;
    let ends = cluster.all_offsets(partitions, LATEST).await?;
    let rows = ends.into_iter().map(|(partition, end)| Progress {
        committed: committed.get(&partition).copied(),
        start: starts.get(&partition).copied().unwrap_or(end),
        end,
        partition,
    });
    Ok(rows.collect())
}

async fn delete_offsets(
    options: &GroupOptions,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let id = options.group.first().map_or("", String::as_str);
    if !options.all_topics {
        return committed::delete(cluster, id, &options.topic, BTreeSet::new(), out).await;
    }
    let group = Group::describe(cluster, id, false).await.map_err(wrapped)?;
    let inputs = group.committed(cluster, false).await.map_err(wrapped)?;
    committed::delete(cluster, id, &[], inputs.into_keys().collect(), out).await
}
