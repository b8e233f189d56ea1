//! The options of `configs`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use highwater_config::Secret;
use highwater_tool_basics::cluster_options::EitherBootstrap;
use highwater_tool_basics::options::Given;

/// Options of the tool.
#[derive(Debug, Args)]
pub struct ConfigsArguments {
    #[command(flatten)]
    pub(super) given: Given,

    #[command(flatten)]
    pub(super) bootstrap: EitherBootstrap,

    /// Client properties file, for example with TLS and SASL settings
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

    /// Settings to add or change. Put brackets around a value that contains commas: k1=v1,k2=[v1,v2],k3=v3. For a user,
    /// this also sets credentials: SCRAM-SHA-256=[iterations=8192,password=secret]
    #[arg(long, value_name = "KEY=VALUE,...")]
    pub(super) add_config: Option<Secret>,

    /// Properties file with the settings to add or change
    #[arg(long, value_name = "FILE")]
    pub(super) add_config_file: Option<PathBuf>,

    /// Settings to reset to their defaults
    #[arg(long, value_name = "KEY,...", value_delimiter = ',')]
    pub(super) delete_config: Vec<String>,

    #[command(flatten)]
    pub(super) entity: EntityOptions,
}

/// The options that select the entity to describe or alter.
#[derive(Debug, Args)]
#[command(next_help_heading = "Whose settings")]
pub(super) struct EntityOptions {
    /// Entity type: topics, brokers, broker-loggers, groups, client-metrics, users, clients or ips; users and clients
    /// may be combined
    #[arg(long, value_name = "TYPE")]
    pub(super) entity_type: Vec<String>,

    #[command(flatten)]
    pub(super) names: EntityNames,

    /// Select the settings of this topic
    #[arg(long, value_name = "NAME")]
    pub(super) topic: Option<String>,

    /// Select the settings of the broker with this id
    #[arg(long, value_name = "ID")]
    pub(super) broker: Option<String>,

    /// Select the cluster-wide default settings of brokers
    #[arg(long)]
    pub(super) broker_defaults: bool,

    /// Select the log levels of the broker with this id
    #[arg(long, value_name = "ID")]
    pub(super) broker_logger: Option<String>,

    /// Select the settings of this group
    #[arg(long, value_name = "ID")]
    pub(super) group: Option<String>,

    /// Select the client metrics subscription with this name
    #[arg(long, value_name = "NAME")]
    pub(super) client_metrics: Option<String>,

    /// Select the quotas of this client id
    #[arg(long, value_name = "ID")]
    pub(super) client: Option<String>,

    /// Select the default quotas of client ids
    #[arg(long)]
    pub(super) client_defaults: bool,

    /// Select the quotas and SCRAM credentials of this user
    #[arg(long, value_name = "NAME")]
    pub(super) user: Option<String>,

    /// Select the default quotas of users
    #[arg(long)]
    pub(super) user_defaults: bool,

    /// Select the quota of this IP address
    #[arg(long, value_name = "ADDRESS")]
    pub(super) ip: Option<String>,

    /// Select the default quota of IP addresses
    #[arg(long)]
    pub(super) ip_defaults: bool,
}

const ENTITY_NAME: &str = "entity-name";
const ENTITY_DEFAULT: &str = "entity-default";

/// `--entity-name` and `--entity-default`, whose name is empty, in the order given: the nth belongs to the nth type.
#[derive(Debug)]
pub(super) struct EntityNames(pub(super) Vec<String>);

impl Args for EntityNames {
    fn augment_args(command: Command) -> Command {
        let repeated = |name| Arg::new(name).long(name).action(ArgAction::Append);
        let name = repeated(ENTITY_NAME)
            .value_name("NAME")
            .help("Name of the entity, such as a topic name, a user name or a broker id");
        let default = repeated(ENTITY_DEFAULT)
            .num_args(0)
            .default_missing_value("")
            .help(
                "Select the defaults of brokers, users, clients or ips, instead of --entity-name",
            );
        command.arg(name).arg(default)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for EntityNames {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let given = |id| {
            let values = matches.get_many::<String>(id).into_iter().flatten();
            matches
                .indices_of(id)
                .into_iter()
                .flatten()
                .zip(values.cloned())
        };
        let by_position: BTreeMap<usize, String> =
            given(ENTITY_NAME).chain(given(ENTITY_DEFAULT)).collect();
        Ok(Self(by_position.into_values().collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|names| *self = names)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Describe,
    Alter,
}
