//! The options of `topics` and their validation.

use clap::Args;

use crate::cluster_options::ClusterOptions;
use crate::error::ToolError;

/// Options of the tool.
#[derive(Debug, Args)]
pub struct TopicsArguments {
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

/// What is to be done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Create,
    List,
    Describe,
    Alter,
    Delete,
}

impl Action {
    pub(super) fn name(self) -> &'static str {
        match self {
            Action::Create => "create",
            Action::List => "list",
            Action::Describe => "describe",
            Action::Alter => "alter",
            Action::Delete => "delete",
        }
    }
}

/// Finds the action, and refuses options that do not go with it or each other.
pub(super) fn check(arguments: &TopicsArguments) -> Result<Action, ToolError> {
    let actions = [
        (arguments.create, Action::Create),
        (arguments.list, Action::List),
        (arguments.describe, Action::Describe),
        (arguments.alter, Action::Alter),
        (arguments.delete, Action::Delete),
    ];
    let mut asked = actions.into_iter().filter(|(is_asked, _)| *is_asked);
    let (Some((_, action)), None) = (asked.next(), asked.next()) else {
        return Err(ToolError::failed(
            "Command must include exactly one action: --list, --describe, --create, --alter or --delete",
        ));
    };
    let needs_topic = !matches!(action, Action::List | Action::Describe);
    if needs_topic && arguments.topic.is_none() {
        return Err(missing("topic"));
    }
    if action == Action::Describe
        && arguments.if_exists
        && arguments.topic.is_none()
        && arguments.topic_id.is_none()
    {
        return Err(ToolError::failed(
            "--topic or --topic-id is required to describe a topic",
        ));
    }
    if action == Action::Alter {
        if !arguments.config.is_empty() {
            return Err(ToolError::failed(
                "Option combination \"[bootstrap-server],[config]\" can't be used with option \"[alter]\" \
                 (To alter topic configurations, the kafka-configs tool can be used.)",
            ));
        }
        if arguments.partitions.is_none() {
            return Err(missing("partitions"));
        }
    }
    check_combinations(arguments, action)?;
    Ok(action)
}

fn missing(option: &str) -> ToolError {
    ToolError::failed(format!("Missing required argument \"[{option}]\""))
}

fn check_combinations(arguments: &TopicsArguments, action: Action) -> Result<(), ToolError> {
    use Action::{Alter, Create, Delete, Describe, List};
    let goes_with: [(&str, bool, &[Action]); 12] = [
        ("config", !arguments.config.is_empty(), &[Alter, Create]),
        (
            "partitions",
            arguments.partitions.is_some(),
            &[Alter, Create],
        ),
        (
            "replication-factor",
            arguments.replication_factor.is_some(),
            &[Create],
        ),
        (
            "replica-assignment",
            arguments.replica_assignment.is_some(),
            &[Alter, Create],
        ),
        (
            "under-replicated-partitions",
            arguments.under_replicated_partitions,
            &[Describe],
        ),
        (
            "under-min-isr-partitions",
            arguments.under_min_isr_partitions,
            &[Describe],
        ),
        (
            "at-min-isr-partitions",
            arguments.at_min_isr_partitions,
            &[Describe],
        ),
        (
            "unavailable-partitions",
            arguments.unavailable_partitions,
            &[Describe],
        ),
        (
            "topics-with-overrides",
            arguments.topics_with_overrides,
            &[Describe],
        ),
        ("if-exists", arguments.if_exists, &[Alter, Delete, Describe]),
        ("if-not-exists", arguments.if_not_exists, &[Create]),
        (
            "exclude-internal",
            arguments.exclude_internal,
            &[List, Describe],
        ),
    ];
    let wrong = goes_with
        .iter()
        .find(|(_, is_set, actions)| *is_set && !actions.contains(&action));
    if let Some((option, ..)) = wrong {
        return Err(conflicting(option, action.name()));
    }
    if action == Create && arguments.replica_assignment.is_some() {
        if arguments.partitions.is_some() {
            return Err(conflicting("replica-assignment", "partitions"));
        }
        if arguments.replication_factor.is_some() {
            return Err(conflicting("replica-assignment", "replication-factor"));
        }
    }
    let reports: Vec<_> = goes_with[4..9]
        .iter()
        .filter(|(_, is_set, _)| *is_set)
        .collect();
    match reports[..] {
        [first, second, ..] => Err(conflicting(first.0, second.0)),
        _ => Ok(()),
    }
}

fn conflicting(one: &str, other: &str) -> ToolError {
    ToolError::failed(format!(
        "Option \"[{one}]\" can't be used with option \"[{other}]\""
    ))
}
