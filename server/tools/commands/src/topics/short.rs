//! `highwater topics list`, `create`, `describe`, `alter` and `delete`.

use std::io::Write;

use anyhow::{Result, bail};
use clap::Args;
use highwater_diagnosis::text::shell_word;
use highwater_tool_basics::arguments::{OptionalTopic, RequiredTopic};
use highwater_tool_basics::connection::{Connection, Style};
use highwater_tool_basics::printable::Printable;

use super::arguments::{Action, TopicsArguments};
use super::carry_out;
use crate::short_forms::{ShortCommand, Unused};

const DELETE_CONFIG: Unused = Unused::WithValue("delete-config");
const UNUSED: &[Unused] = &[
    DELETE_CONFIG,
    Unused::WithValue("topic-id"),
    Unused::WithValue("partition-size-limit-per-response"),
];

async fn run(
    action: Action,
    mut arguments: TopicsArguments,
    connection: &Connection,
    out: &mut dyn Write,
) -> Result<()> {
    arguments.style = Style::Short;
    let cluster = connection.cluster().await?;
    carry_out(action, &arguments, &cluster, &mut Printable(out)).await
}

#[derive(Debug, Args)]
pub(crate) struct List {
    #[command(flatten)]
    topic: OptionalTopic,

    /// Exclude internal topics such as __consumer_offsets
    #[arg(long)]
    exclude_internal: bool,

    /// Show how much disk space each topic takes, largest first
    #[arg(long)]
    sizes: bool,

    #[command(flatten)]
    connection: Connection,
}

impl ShortCommand for List {
    const WITHOUT_EFFECT: &[Unused] = UNUSED;

    async fn run(self, out: &mut dyn Write) -> Result<()> {
        let arguments = TopicsArguments {
            topic: self.topic.name(),
            exclude_internal: self.exclude_internal,
            sizes: self.sizes,
            ..TopicsArguments::default()
        };
        run(Action::List, arguments, &self.connection, out).await
    }
}

#[derive(Debug, Args)]
pub(crate) struct Create {
    #[command(flatten)]
    topic: RequiredTopic,

    /// Number of partitions
    #[arg(long, value_name = "COUNT")]
    partitions: Option<i32>,

    /// Number of replicas of each partition
    #[arg(long, value_name = "COUNT")]
    replication_factor: Option<i32>,

    /// Broker ids for each partition, preferred leader first; 1:2,2:3 puts partition 0 on brokers 1 and 2, and
    /// partition 1 on 2 and 3
    #[arg(long, value_name = "IDS,...", conflicts_with_all = ["partitions", "replication_factor"])]
    replica_assignment: Option<String>,

    /// Setting of the topic; may be repeated
    #[arg(long, value_name = "NAME=VALUE")]
    config: Vec<String>,

    /// Do not fail if the topic already exists
    #[arg(long)]
    if_not_exists: bool,

    #[command(flatten)]
    connection: Connection,
}

impl ShortCommand for Create {
    const WITHOUT_EFFECT: &[Unused] = UNUSED;

    async fn run(self, out: &mut dyn Write) -> Result<()> {
        let arguments = TopicsArguments {
            topic: Some(self.topic.name()),
            partitions: self.partitions,
            replication_factor: self.replication_factor,
            replica_assignment: self.replica_assignment,
            config: self.config,
            if_not_exists: self.if_not_exists,
            ..TopicsArguments::default()
        };
        run(Action::Create, arguments, &self.connection, out).await
    }
}

#[derive(Debug, Args)]
pub(crate) struct Describe {
    #[command(flatten)]
    topic: OptionalTopic,

    /// Show only partitions with a replica that is out of sync
    #[arg(long, conflicts_with = "topics_with_overrides")]
    under_replicated_partitions: bool,

    /// Show only partitions without a live leader
    #[arg(long, conflicts_with = "topics_with_overrides")]
    unavailable_partitions: bool,

    /// Show only partitions with fewer in-sync replicas than min.insync.replicas
    #[arg(long, conflicts_with = "topics_with_overrides")]
    under_min_isr_partitions: bool,

    /// Show only partitions with exactly min.insync.replicas in-sync replicas
    #[arg(long, conflicts_with = "topics_with_overrides")]
    at_min_isr_partitions: bool,

    /// Show only topics that override a default setting
    #[arg(long)]
    topics_with_overrides: bool,

    /// Exclude internal topics such as __consumer_offsets
    #[arg(long)]
    exclude_internal: bool,

    /// Show the topic that has this id
    #[arg(long, value_name = "ID")]
    topic_id: Option<String>,

    /// Do not fail if the topic does not exist
    #[arg(long)]
    if_exists: bool,

    #[arg(long, hide = true)]
    partition_size_limit_per_response: Option<i32>,

    #[command(flatten)]
    connection: Connection,
}

impl ShortCommand for Describe {
    const WITHOUT_EFFECT: &[Unused] = &[DELETE_CONFIG];

    async fn run(self, out: &mut dyn Write) -> Result<()> {
        let arguments = TopicsArguments {
            topic: self.topic.name(),
            under_replicated_partitions: self.under_replicated_partitions,
            unavailable_partitions: self.unavailable_partitions,
            under_min_isr_partitions: self.under_min_isr_partitions,
            at_min_isr_partitions: self.at_min_isr_partitions,
            topics_with_overrides: self.topics_with_overrides,
            exclude_internal: self.exclude_internal,
            topic_id: self.topic_id,
            if_exists: self.if_exists,
            partition_size_limit_per_response: self.partition_size_limit_per_response,
            ..TopicsArguments::default()
        };
        run(Action::Describe, arguments, &self.connection, out).await
    }
}

#[derive(Debug, Args)]
#[command(after_help = "To change the settings of a topic, use `highwater configs`.")]
pub(crate) struct Alter {
    #[command(flatten)]
    topic: RequiredTopic,

    /// New number of partitions
    #[arg(long, value_name = "COUNT", required_unless_present = "config")]
    partitions: Option<i32>,

    #[arg(long, hide = true)]
    config: Vec<String>,

    /// Broker ids for each partition, the existing ones included, as in 1:2,2:3
    #[arg(long, value_name = "IDS,...")]
    replica_assignment: Option<String>,

    /// Do not fail if the topic does not exist
    #[arg(long)]
    if_exists: bool,

    #[command(flatten)]
    connection: Connection,
}

impl ShortCommand for Alter {
    const WITHOUT_EFFECT: &[Unused] = UNUSED;

    async fn run(self, out: &mut dyn Write) -> Result<()> {
        if !self.config.is_empty() {
            let settings = self
                .config
                .iter()
                .map(|setting| match setting.split_once('=') {
                    Some((name, list)) if list.contains(',') => format!("{name}=[{list}]"),
                    _ => setting.clone(),
                });
            bail!(
                "`topics alter` only adds partitions. To change settings, run:\n  highwater configs --bootstrap-server {} --alter --topic {} --add-config {}",
                shell_word(&self.connection.target()?.address()?),
                shell_word(&self.topic.name()),
                shell_word(&Vec::from_iter(settings).join(","))
            );
        }
        let arguments = TopicsArguments {
            topic: Some(self.topic.name()),
            partitions: self.partitions,
            replica_assignment: self.replica_assignment,
            if_exists: self.if_exists,
            ..TopicsArguments::default()
        };
        run(Action::Alter, arguments, &self.connection, out).await
    }
}

#[derive(Debug, Args)]
pub(crate) struct Delete {
    #[command(flatten)]
    topic: RequiredTopic,

    /// Do not fail if the topic does not exist
    #[arg(long)]
    if_exists: bool,

    #[command(flatten)]
    connection: Connection,
}

impl ShortCommand for Delete {
    const WITHOUT_EFFECT: &[Unused] = UNUSED;

    async fn run(self, out: &mut dyn Write) -> Result<()> {
        let arguments = TopicsArguments {
            topic: Some(self.topic.name()),
            if_exists: self.if_exists,
            ..TopicsArguments::default()
        };
        run(Action::Delete, arguments, &self.connection, out).await
    }
}
