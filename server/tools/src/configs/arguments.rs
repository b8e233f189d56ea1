//! The options of `configs`.

use std::path::PathBuf;

use clap::Args;

use crate::cluster_options::EitherBootstrap;

/// Options of the tool.
#[derive(Debug, Args)]
pub struct ConfigsArguments {
    #[command(flatten)]
    pub(super) bootstrap: EitherBootstrap,

    /// Properties file of the client
    #[arg(long, value_name = "FILE")]
    pub(super) command_config: Option<PathBuf>,

    /// Print settings
    #[arg(long, help_heading = "Action")]
    pub(super) describe: bool,

    /// Change settings
    #[arg(long, help_heading = "Action")]
    pub(super) alter: bool,

    /// With --describe: all settings, including defaults
    #[arg(long)]
    pub(super) all: bool,

    /// Settings to set; brackets around a value with commas: k1=v1,k2=[v1,v2],k3=v3
    #[arg(long, value_name = "KEY=VALUE,...")]
    pub(super) add_config: Option<String>,

    /// Properties file with settings to set
    #[arg(long, value_name = "FILE")]
    pub(super) add_config_file: Option<PathBuf>,

    /// Settings to reset to their defaults
    #[arg(long, value_name = "KEY,...", value_delimiter = ',')]
    pub(super) delete_config: Vec<String>,

    #[command(flatten)]
    pub(super) entity: EntityOptions,
}

/// Whose settings.
#[derive(Debug, Args)]
#[command(next_help_heading = "Whose settings")]
pub(super) struct EntityOptions {
    /// topics, brokers, broker-loggers, groups or client-metrics
    #[arg(long, value_name = "TYPE")]
    pub(super) entity_type: Vec<String>,

    /// Name of a topic, id of a broker and so on
    #[arg(long, value_name = "NAME")]
    pub(super) entity_name: Vec<String>,

    /// The cluster-wide defaults of brokers
    #[arg(long)]
    pub(super) entity_default: bool,

    /// The topic with this name
    #[arg(long, value_name = "NAME")]
    pub(super) topic: Option<String>,

    /// The broker with this id
    #[arg(long, value_name = "ID")]
    pub(super) broker: Option<String>,

    /// The cluster-wide defaults of brokers
    #[arg(long)]
    pub(super) broker_defaults: bool,

    /// The log levels of the broker with this id
    #[arg(long, value_name = "ID")]
    pub(super) broker_logger: Option<String>,

    /// The group with this id
    #[arg(long, value_name = "ID")]
    pub(super) group: Option<String>,

    /// The subscription of client metrics with this name
    #[arg(long, value_name = "NAME")]
    pub(super) client_metrics: Option<String>,

    /// Kafka's quotas of a client: not supported
    #[arg(long, value_name = "ID", hide = true)]
    pub(super) client: Option<String>,

    /// Kafka's quotas of all clients: not supported
    #[arg(long, hide = true)]
    pub(super) client_defaults: bool,

    /// Kafka's quotas and credentials of a user: not supported
    #[arg(long, value_name = "NAME", hide = true)]
    pub(super) user: Option<String>,

    /// Kafka's quotas of all users: not supported
    #[arg(long, hide = true)]
    pub(super) user_defaults: bool,

    /// Kafka's quotas of an address: not supported
    #[arg(long, value_name = "ADDRESS", hide = true)]
    pub(super) ip: Option<String>,

    /// Kafka's quotas of all addresses: not supported
    #[arg(long, hide = true)]
    pub(super) ip_defaults: bool,
}

/// What is to be done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Describe,
    Alter,
}
