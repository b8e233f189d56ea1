//! `highwater groups list`, `describe` and `delete`, for groups of all types.

use std::collections::BTreeSet;
use std::io::Write;

use anyhow::{Context as _, Result};
use clap::Args;
use futures_util::future::join_all;
use highwater_tool_basics::connection::{Connection, Style};
use highwater_tool_basics::error::warn;
use highwater_tool_basics::printable::{Printable, cell};
use indexmap::IndexSet;
use kafka_protocol::ResponseError;

use super::describe::describe;
use super::kind::{Kind, kind_of, kinds, not_listed};
use super::{Filter, HAS_MEMBERS, print_list, report_unlisted};
use crate::group_admin::{self, GroupOptions};
use crate::short_forms::{Changes, ShortCommand, Unused};

#[derive(Debug, Args)]
pub(crate) struct List {
    #[command(flatten)]
    filter: Filter,

    #[command(flatten)]
    connection: Connection,
}

impl ShortCommand for List {
    async fn run(self, out: &mut dyn Write) -> Result<()> {
        let cluster = self.connection.cluster().await?;
        print_list(&self.filter, &cluster, &mut Printable(out)).await
    }
}

#[derive(Debug, Args)]
pub(crate) struct Describe {
    /// Names of the groups [default: all groups]
    #[arg(value_name = "GROUP")]
    operands: Vec<String>,

    #[arg(short, long, hide = true)]
    group: Vec<String>,

    #[arg(long, hide = true, conflicts_with_all = ["operands", "group"])]
    all_groups: bool,

    /// Show the members of the group
    #[arg(long, group = "view")]
    members: bool,

    /// Show the state of the group
    #[arg(long, group = "view")]
    state: bool,

    #[arg(long, group = "view", hide = true)]
    offsets: bool,

    /// Print additional columns
    #[arg(long)]
    verbose: bool,

    /// Timeout of a request in milliseconds, including its retries [default: 30000]
    #[arg(long, value_name = "MS")]
    timeout: Option<u64>,

    #[command(flatten)]
    connection: Connection,
}

impl ShortCommand for Describe {
    const WITHOUT_EFFECT: &[Unused] = &[
        Unused::Flag("all-topics"),
        Unused::Flag("dry-run"),
        Unused::Flag("execute"),
        Unused::Flag("export"),
        Unused::Flag("to-current"),
        Unused::Flag("to-earliest"),
        Unused::Flag("to-latest"),
        Unused::WithValue("by-duration"),
        Unused::WithValue("from-file"),
        Unused::WithValue("shift-by"),
        Unused::WithValue("to-datetime"),
        Unused::WithValue("to-offset"),
    ];

    async fn run(self, out: &mut dyn Write) -> Result<()> {
        let out = &mut Printable(out);
        let target = self.connection.target()?;
        let mut properties = target.properties()?;
        match self.timeout {
            Some(ms) => properties.set("default.api.timeout.ms", &ms.to_string()),
            None => properties.set_default("default.api.timeout.ms", "30000"),
        }
        let cluster = target.cluster(&properties).await?;
        let kinds = kinds(&cluster).await?;
        let mut wanted = BTreeSet::new();
        for id in self.operands.iter().chain(&self.group) {
            let kind = kind_of(&cluster, &kinds, id).await?;
            wanted.insert((kind.with_context(|| not_listed(id))?, id));
        }
        if self.all_groups || wanted.is_empty() {
            report_unlisted(&cluster, None).await?;
            wanted.extend(kinds.iter().map(|(id, kind)| (*kind, id)));
            wanted.retain(|(kind, _)| *kind != Kind::Other);
        }
        if wanted.is_empty() {
            warn("There are no groups that you have permission to describe.");
        }
        let options = |group| GroupOptions {
            style: Style::Short,
            group,
            members: self.members,
            state: self.state.then(String::new),
            offsets: self.offsets,
            verbose: self.verbose,
            ..GroupOptions::default()
        };
        describe(wanted, options, &cluster, out).await
    }
}

#[derive(Debug, Args)]
pub(crate) struct Delete {
    /// Names of the groups
    #[arg(value_name = "GROUP", required_unless_present = "group")]
    operands: Vec<String>,

    #[arg(short, long, hide = true)]
    group: Vec<String>,

    /// Do not fail if a group does not exist
    #[arg(long)]
    if_exists: bool,

    #[command(flatten)]
    connection: Connection,
}

impl ShortCommand for Delete {
    async fn run(self, out: &mut dyn Write) -> Result<()> {
        let cluster = self.connection.cluster().await?;
        let kinds = kinds(&cluster).await?;
        let mut changes = Changes::default();
        let ids = IndexSet::<_>::from_iter(self.operands.iter().chain(&self.group));
        let deletions = ids
            .iter()
            .map(|id| group_admin::delete(&cluster, "deleteGroups", id));
        for (&id, deleted) in ids.iter().zip(join_all(deletions).await) {
            let name = cell(id);
            let Err(error) = deleted else {
                changes.made(format!("Deleted group {name}."));
                if kinds.get(id) == Some(&Kind::Streams) {
                    warn(&format!(
                        "The changelog and repartition topics of {name} remain. `highwater topics delete` deletes them."
                    ));
                }
                continue;
            };
            let cause = match error.kind() {
                Some(ResponseError::GroupIdNotFound) if self.if_exists => {
                    warn(&format!("The group {name} does not exist."));
                    continue;
                }
                Some(ResponseError::GroupIdNotFound) => "it does not exist.",
                Some(ResponseError::NonEmptyGroup) => HAS_MEMBERS,
                _ => &error.message,
            };
            changes.refused(format!("Cannot delete group {name}: {cause}"));
        }
        changes.report(out)
    }
}
