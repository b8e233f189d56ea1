//! `highwater groups reset`, for groups of all types.

use std::collections::BTreeSet;
use std::io::Write;

use anyhow::{Result, anyhow, bail, ensure};
use clap::{Args, value_parser};
use highwater_cluster_client::admin::{Cluster, EARLIEST, LATEST, TopicPartition};
use highwater_host::clock::now_ms;
use highwater_tool_basics::connection::Connection;
use highwater_tool_basics::error::{in_full, warn};
use highwater_tool_basics::printable::cell;
use highwater_tool_basics::since;
use kafka_protocol::ResponseError;

use super::HAS_MEMBERS;
use super::kind::{Kind, kind_of, kinds, not_listed};
use crate::group_admin::position::{Position, whole_topics};
use crate::group_admin::reset::{check_leaders, offsets_at, parse_partitions, within_range};
use crate::group_admin::tables::or_missing;
use crate::group_admin::{Offsets, committed};
use crate::lists::joined;
use crate::short_forms::{ShortCommand, Unused};
use crate::table::Table;
use crate::{consumer_groups, share_groups, streams_groups};

#[derive(Debug, Args)]
pub(crate) struct Reset {
    /// Name of the group
    #[arg(value_name = "GROUP", required_unless_present = "group")]
    operand: Option<String>,

    #[arg(short, long, hide = true, conflicts_with = "operand")]
    group: Option<String>,

    #[command(flatten)]
    target: Target,

    /// Reset only this topic, or some of its partitions as topic:0,1,2; may be repeated [default: the group's topics]
    #[arg(short, long)]
    topic: Vec<String>,

    /// Only print the new offsets
    #[arg(long, conflicts_with = "execute")]
    dry_run: bool,

    /// Create a consumer group if no group has this name
    #[arg(long, requires = "topic")]
    create: bool,

    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
struct Target {
    /// Read all records again
    #[arg(long)]
    to_earliest: bool,

    /// Skip all records that exist now
    #[arg(long)]
    to_latest: bool,

    /// Continue this long ago (10m, 2h, 7d) or at this time (2026-01-31T12:00, in UTC unless a time zone is given)
    #[arg(long, value_name = "TIME", value_parser = |text: &str| since::parse(text, now_ms()))]
    to_datetime: Option<i64>,

    /// Continue at this offset
    #[arg(long, value_name = "OFFSET", value_parser = value_parser!(i64).range(0..))]
    to_offset: Option<i64>,
}

impl Target {
    async fn offsets(
        &self,
        cluster: &Cluster,
        partitions: BTreeSet<TopicPartition>,
    ) -> Result<Offsets> {
        if let Some(offset) = self.to_offset {
            let wanted = partitions.into_iter().map(|partition| (partition, offset));
            return within_range(cluster, wanted.collect()).await;
        }
        if let Some(timestamp) = self.to_datetime {
            let (offsets, at_end) = offsets_at(cluster, partitions, timestamp).await?;
            if !at_end.is_empty() {
                let names = joined(&at_end);
                warn(&format!(
                    "There is no record since that time in {names}, so the new offset is the end."
                ));
            }
            return Ok(offsets);
        }
        debug_assert!(self.to_earliest != self.to_latest);
        let end = if self.to_earliest { EARLIEST } else { LATEST };
        Ok(cluster.all_offsets(partitions, end).await?)
    }
}

impl ShortCommand for Reset {
    const WITHOUT_EFFECT: &[Unused] = &[Unused::Flag("execute"), Unused::Flag("all-topics")];

    async fn run(self, out: &mut dyn Write) -> Result<()> {
        let id = self
            .operand
            .as_deref()
            .or(self.group.as_deref())
            .unwrap_or_default();
        let name = cell(id);
        let cluster = self.connection.cluster().await?;
        let kind = kind_of(&cluster, &kinds(&cluster).await?, id).await?;
        ensure!(
            kind.is_some() || self.create,
            "{} For a new group, add --create and --topic.",
            not_listed(id)
        );
        ensure!(
            kind.is_some() || !id.is_empty(),
            "The name of a new group must not be empty."
        );
        let planned = self.plan(&cluster, id, kind).await;
        let (old, new) =
            planned.map_err(|error| anyhow!("Cannot reset group {name}: {}", in_full(&error)))?;
        if self.dry_run {
            return Ok(writeln!(
                out,
                "{}Nothing was changed, because of --dry-run.",
                table(&old, &new)
            )?);
        }
        let set = match kind {
            Some(Kind::Share) => share_groups::alter(&cluster, id, &new).await,
            _ => committed::set(&cluster, id, &new).await,
        };
        match set {
            Ok(()) => {}
            // A member has joined meanwhile.
            Err(error)
                if error
                    .is_any(&[ResponseError::UnknownMemberId, ResponseError::NonEmptyGroup]) =>
            {
                bail!("Cannot reset group {name}: {HAS_MEMBERS}")
            }
            Err(error) => {
                // Only a refusal is final. After a timeout, the request may still take effect.
                let now = match error.kind() {
                    Some(ResponseError::GroupAuthorizationFailed) => Some(old.clone()),
                    Some(ResponseError::TopicAuthorizationFailed) if kind.is_some() => {
                        position(&cluster, id, kind).await.ok().map(|it| it.offsets)
                    }
                    _ => None,
                };
                let outcome = outcome(&old, &new, now.as_ref());
                bail!("Cannot reset group {name}: {error}\n{}", outcome.trim_end())
            }
        }
        if kind == Some(Kind::Streams) {
            warn(
                "The application keeps its state. `highwater streams-groups` can also delete its internal topics.",
            );
        }
        Ok(writeln!(out, "{}Reset group {name}.", table(&old, &new))?)
    }
}

impl Reset {
    /// The present and the new offsets. A group without a `kind` does not exist yet.
    async fn plan(
        &self,
        cluster: &Cluster,
        id: &str,
        kind: Option<Kind>,
    ) -> Result<(Offsets, Offsets)> {
        let position = position(cluster, id, kind).await?;
        if position.has_members {
            ensure!(self.dry_run, HAS_MEMBERS);
            warn("The group has members. Stop them before you reset it.");
        }
        let partitions = if self.topic.is_empty() {
            whole_topics(cluster, position.topics.iter().map(String::as_str)).await?
        } else {
            self.named_partitions(cluster).await?
        };
        ensure!(
            !partitions.is_empty(),
            "its topics are not known. Name them with --topic."
        );
        check_leaders(cluster, &partitions).await?;
        let new = self.target.offsets(cluster, partitions).await?;
        Ok((position.offsets, new))
    }

    async fn named_partitions(&self, cluster: &Cluster) -> Result<BTreeSet<TopicPartition>> {
        let mut partitions = BTreeSet::new();
        for argument in &self.topic {
            let topic = argument.split(':').next().unwrap_or_default();
            let all = whole_topics(cluster, [topic]).await?;
            ensure!(!all.is_empty(), "the topic {topic} does not exist.");
            if topic == argument {
                partitions.extend(all);
            } else {
                partitions.extend(parse_partitions(argument)?);
            }
        }
        Ok(partitions)
    }
}

async fn position(cluster: &Cluster, id: &str, kind: Option<Kind>) -> Result<Position> {
    match kind {
        None => Ok(Position::default()),
        Some(Kind::Consumer | Kind::Other) => consumer_groups::position(cluster, id).await,
        Some(Kind::Share) => share_groups::position(cluster, id).await,
        Some(Kind::Streams) => streams_groups::position(cluster, id).await,
    }
}

/// What a failed reset has changed, since a coordinator accepts or refuses each partition separately.
fn outcome(old: &Offsets, planned: &Offsets, now: Option<&Offsets>) -> String {
    let Some(now) = now else {
        return format!(
            "Some offsets may have changed; see `highwater groups describe`. The plan was:\n{}",
            table(old, planned)
        );
    };
    let mut changed = now.clone();
    changed.retain(|partition, offset| old.get(partition) != Some(offset));
    if changed.is_empty() {
        return "Nothing was changed.".to_owned();
    }
    format!("Only these offsets were changed:\n{}", table(old, &changed))
}

/// The old offsets are shown so that a mistake can be undone.
fn table(old: &Offsets, new: &Offsets) -> String {
    let rows = Vec::from_iter(new);
    let mut table = Table::new(&rows);
    table.fitted("TOPIC", 15, |(partition, _)| &partition.topic);
    table.fixed("PARTITION", 10, |(partition, _)| partition.partition);
    table.fixed("OLD-OFFSET", 15, |(partition, _)| {
        or_missing(old.get(partition))
    });
    table.fixed("NEW-OFFSET", 0, |(_, offset)| offset);
    table.text("", "\n")
}
