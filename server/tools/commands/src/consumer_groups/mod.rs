//! `consumer-groups`: consumer groups, their members and offsets.

mod arguments;
mod groups;
mod offsets;
mod reset;
mod tables;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;

use anyhow::Result;
pub(crate) use arguments::ConsumerGroupsArguments;
use futures_util::future::join_all;
use highwater_cluster_client::admin::{Cluster, Committed, KafkaError, TopicPartition};
use highwater_tool_basics::connection::Style;
use highwater_tool_basics::error::{warn, warn_and_fail};
use highwater_tool_basics::printable::cell;
use highwater_wire::re2;
use kafka_protocol::ResponseError;

use self::arguments::Action;
use self::groups::wanted;
pub(crate) use self::offsets::Logs;
use crate::group_admin::position::Position;
use crate::group_admin::{
    self, GroupOptions, committed, print_remark, report_deletions, report_failure,
};

/// The name of this group type in messages.
const KIND: &str = "consumer";

pub(super) async fn run(arguments: ConsumerGroupsArguments, out: &mut dyn Write) -> Result<()> {
    let action = arguments.checked()?;
    if let Action::ValidateRegex(regex) = action {
        // Checks whether a broker would accept the expression as a subscription (KIP-848).
        let verdict = re2::check(regex).map_or_else(
            |reason| format!("invalid: {reason}"),
            |()| "valid".to_owned(),
        );
        return Ok(writeln!(
            out,
            "The regular expression `{regex}` is {verdict}."
        )?);
    }
    let options = &arguments.common;
    let cluster = options.cluster()?;
    let result = match action {
        Action::List => list(&arguments, &cluster, out).await,
        Action::Describe => describe(options, &cluster, out).await,
        Action::Delete => delete(options, &cluster, out).await,
        Action::ResetOffsets => reset::run(&arguments, &cluster, out).await,
        Action::DeleteOffsets => {
            let group = options.group.first().map_or("", String::as_str);
            committed::delete(&cluster, group, &options.topic, BTreeSet::new(), out).await
        }
        Action::ValidateRegex(_) => Ok(()),
    };
    report_failure(KIND, result, matches!(action, Action::Describe), out)
}

async fn list(
    arguments: &ConsumerGroupsArguments,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let (states, types) = (arguments.states()?, arguments.types()?);
    let listed = groups::list(cluster, &states, &types).await?;
    let (with_type, with_state) = (arguments.type_.is_some(), arguments.common.state.is_some());
    if with_type || with_state {
        write!(out, "{}", tables::listing(&listed, with_type, with_state))?;
    } else {
        for group in &listed {
            writeln!(out, "{}", cell(&group.id))?;
        }
    }
    Ok(())
}

async fn describe(options: &GroupOptions, cluster: &Cluster, out: &mut dyn Write) -> Result<()> {
    let ids = wanted(options, cluster).await?;
    let answers = join_all(ids.iter().map(|id| Standing::of(options, cluster, id))).await;
    let groups = Vec::from_iter(answers.iter().flatten());
    let logs = Logs::of(options, cluster, &groups).await?;
    for (id, answer) in ids.iter().zip(answers) {
        match answer {
            Ok(group) => group.print(options, &logs, out)?,
            // Alone, a group fails as in Kafka's tool, whose message for a missing one names it.
            Err(error) if ids.len() == 1 || error.is(ResponseError::GroupIdNotFound) => {
                report_failure(KIND, Err(error.into()), true, out)?;
            }
            Err(error) => warn_and_fail(&format!(
                "Cannot describe group {}: {}",
                cell(id),
                error.message
            )),
        }
    }
    Ok(())
}

fn shows_offsets(options: &GroupOptions) -> bool {
    !options.members && options.state.is_none()
}

/// What a group's coordinator says of it.
pub(crate) struct Standing {
    group: groups::Description,
    /// Empty unless offsets are shown.
    committed: BTreeMap<TopicPartition, Committed>,
}

impl Standing {
    pub(crate) async fn of(
        options: &GroupOptions,
        cluster: &Cluster,
        id: &str,
    ) -> Result<Self, KafkaError> {
        let group = groups::describe(cluster, id).await?;
        let committed = if shows_offsets(options) {
            cluster.committed(id).await?
        } else {
            BTreeMap::new()
        };
        Ok(Standing { group, committed })
    }

    /// Those with a committed offset, and then those that are assigned.
    fn partitions(&self) -> impl Iterator<Item = &TopicPartition> {
        let assigned = self.group.members.iter().flat_map(|it| &it.assignment);
        self.committed.keys().chain(assigned)
    }

    /// Those with a committed offset.
    fn topics(&self) -> BTreeSet<&str> {
        self.committed.keys().map(|it| &*it.topic).collect()
    }

    pub(crate) fn print(
        &self,
        options: &GroupOptions,
        logs: &Logs,
        out: &mut dyn Write,
    ) -> Result<()> {
        let group = &self.group;
        let exists = announce(group, out)?;
        if options.members {
            write!(out, "{}", tables::members(group, options.verbose))?;
        } else if options.state.is_some() {
            if exists {
                write!(out, "{}", tables::state(group, options.verbose))?;
            }
        } else {
            let rows = logs.rows(self);
            if exists && !rows.is_empty() {
                write!(out, "{}", tables::offsets(&rows, options.verbose))?;
            }
            if options.style == Style::Short {
                out.flush()?;
                offsets::explain(&group.id, &rows);
            }
        }
        Ok(())
    }
}

pub(crate) async fn position(cluster: &Cluster, id: &str) -> Result<Position> {
    let group = groups::describe(cluster, id).await?;
    let committed = cluster.committed(id).await?;
    Ok(Position {
        has_members: !group.members.is_empty(),
        topics: committed.keys().map(|it| it.topic.clone()).collect(),
        offsets: committed
            .into_iter()
            .map(|(it, at)| (it, at.offset))
            .collect(),
    })
}

/// Prints a notice if the group is missing, empty or rebalancing. Returns whether the group exists.
fn announce(group: &groups::Description, out: &mut dyn Write) -> Result<bool> {
    let id = cell(&group.id);
    match group.state.as_str() {
        "Dead" => {
            print_remark(out, &format!("Consumer group '{id}' does not exist."))?;
            return Ok(false);
        }
        "Empty" => {
            out.flush()?;
            warn(&format!("\nConsumer group '{id}' has no active members."));
        }
        "PreparingRebalance" | "CompletingRebalance" | "Assigning" | "Reconciling" => {
            out.flush()?;
            warn(&format!("\nWarning: Consumer group '{id}' is rebalancing."));
        }
        _ => {}
    }
    Ok(true)
}

async fn delete(options: &GroupOptions, cluster: &Cluster, out: &mut dyn Write) -> Result<()> {
    let delete = async |id: String| {
        let result = group_admin::delete(cluster, "deleteConsumerGroups", &id).await;
        (id, result)
    };
    let results = join_all(wanted(options, cluster).await?.into_iter().map(delete)).await;
    report_deletions(KIND, &results, "", out)
}
