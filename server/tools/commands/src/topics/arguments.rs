//! The options of `topics` and their validation.

use anyhow::{Result, ensure};
use clap::Args;
use highwater_tool_basics::cluster_options::ClusterOptions;
use highwater_tool_basics::connection::Style;
use highwater_tool_basics::options::{Given, only_action};

/// Options of the tool.
#[derive(Debug, Default, Args)]
pub struct TopicsArguments {
    #[command(flatten)]
    pub(super) given: Given,

    #[arg(skip)]
    pub(super) style: Style,

    #[command(flatten)]
    pub(super) cluster: ClusterOptions,

    /// Create a topic
    #[arg(long, help_heading = "Action")]
    pub(super) create: bool,

    /// List the topics
    #[arg(long, help_heading = "Action")]
    pub(super) list: bool,

    /// Show partitions, leaders, replicas and in-sync replicas of topics
    #[arg(long, help_heading = "Action")]
    pub(super) describe: bool,

    /// Increase the number of partitions (use the configs tool to change settings)
    #[arg(long, help_heading = "Action")]
    pub(super) alter: bool,

    /// Delete topics
    #[arg(long, help_heading = "Action")]
    pub(super) delete: bool,

    /// Topic name; with any action except --create, also a regular expression
    #[arg(long, value_name = "TOPIC")]
    pub(super) topic: Option<String>,

    /// Only `topics list` has this option.
    #[arg(skip)]
    pub(super) sizes: bool,

    /// Id of the topic to describe
    #[arg(long, value_name = "ID")]
    pub(super) topic_id: Option<String>,

    /// Number of partitions; with --alter, the new total
    #[arg(long, value_name = "COUNT")]
    pub(super) partitions: Option<i32>,

    /// With --create: number of replicas of each partition
    #[arg(long, value_name = "COUNT")]
    pub(super) replication_factor: Option<i32>,

    /// Broker ids for each partition, preferred leader first; 1:2,2:3 puts partition 0 on brokers 1 and 2, and
    /// partition 1 on 2 and 3
    #[arg(long, value_name = "IDS,...")]
    pub(super) replica_assignment: Option<String>,

    /// Setting of the topic to create; may be repeated
    #[arg(long, value_name = "NAME=VALUE")]
    pub(super) config: Vec<String>,

    /// Deprecated; only prints a warning, as in Kafka
    #[arg(long, value_name = "NAME", hide = true)]
    pub(super) delete_config: Vec<String>,

    /// With --describe: only partitions with a replica that is out of sync
    #[arg(long)]
    pub(super) under_replicated_partitions: bool,

    /// With --describe: only partitions without a live leader
    #[arg(long)]
    pub(super) unavailable_partitions: bool,

    /// With --describe: only partitions with fewer in-sync replicas than min.insync.replicas
    #[arg(long)]
    pub(super) under_min_isr_partitions: bool,

    /// With --describe: only partitions with exactly min.insync.replicas in-sync replicas
    #[arg(long)]
    pub(super) at_min_isr_partitions: bool,

    /// With --describe: only topics that override a default setting
    #[arg(long)]
    pub(super) topics_with_overrides: bool,

    /// Exclude internal topics such as __consumer_offsets
    #[arg(long)]
    pub(super) exclude_internal: bool,

    /// With --alter, --delete or --describe: do not fail if the topic does not exist
    #[arg(long)]
    pub(super) if_exists: bool,

    /// With --create: do not fail if the topic already exists
    #[arg(long)]
    pub(super) if_not_exists: bool,

    /// With --describe: maximum number of partitions in one response
    #[arg(long, value_name = "COUNT")]
    pub(super) partition_size_limit_per_response: Option<i32>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Create,
    List,
    Describe,
    Alter,
    Delete,
}

/// Finds the action, and refuses options that do not go with it or each other.
pub(super) fn check(arguments: &TopicsArguments) -> Result<Action> {
    let actions = [
        (arguments.create, Action::Create),
        (arguments.list, Action::List),
        (arguments.describe, Action::Describe),
        (arguments.alter, Action::Alter),
        (arguments.delete, Action::Delete),
    ];
    let names = "--list, --describe, --create, --alter or --delete";
    let (action, given) = (only_action(&actions, names)?, &arguments.given);
    match action {
        Action::Describe if arguments.if_exists => ensure!(
            arguments.topic.is_some() || arguments.topic_id.is_some(),
            "--topic or --topic-id is required to describe a topic"
        ),
        Action::List | Action::Describe => {}
        Action::Create | Action::Alter | Action::Delete => given.require("topic")?,
    }
    if action == Action::Alter {
        ensure!(
            arguments.config.is_empty(),
            "Option combination \"[bootstrap-server],[config]\" can't be used with option \"[alter]\" \
             (To alter topic configurations, the kafka-configs tool can be used.)"
        );
        given.require("partitions")?;
    }
    check_combinations(given, action).map(|()| action)
}

fn check_combinations(given: &Given, action: Action) -> Result<()> {
    use Action::{Alter, Create, Delete, Describe, List};
    let goes_with: &[(&str, &[Action])] = &[
        ("config", &[Alter, Create]),
        ("partitions", &[Alter, Create]),
        ("replication-factor", &[Create]),
        ("replica-assignment", &[Alter, Create]),
        ("under-replicated-partitions", &[Describe]),
        ("under-min-isr-partitions", &[Describe]),
        ("at-min-isr-partitions", &[Describe]),
        ("unavailable-partitions", &[Describe]),
        ("topics-with-overrides", &[Describe]),
        ("if-exists", &[Alter, Delete, Describe]),
        ("if-not-exists", &[Create]),
        ("exclude-internal", &[List, Describe]),
    ];
    if let Some(option) = given.misplaced(action, goes_with).first() {
        given.exclude(option, &["create", "list", "describe", "alter", "delete"])?;
    }
    if action == Create {
        given.exclude("replica-assignment", &["partitions", "replication-factor"])?;
    }
    let filters = [
        "under-replicated-partitions",
        "under-min-isr-partitions",
        "at-min-isr-partitions",
        "unavailable-partitions",
    ];
    filters
        .iter()
        .try_for_each(|filter| given.exclude(filter, &["topics-with-overrides"]))
}
