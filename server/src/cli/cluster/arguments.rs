//! The command line of `highwater cluster`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use highwater_config::{INITIAL_RECORDS, INITIAL_SCHEMAS, Origin, Sources, StaticConfig};

use super::plan::{MAX_BROKERS, MAX_CONTROLLERS};
use crate::cli::secure::{self, SecurityArguments};
use crate::cli::shortcuts::{Topics, topic_variables};

pub(super) const DEFAULT_DATA_DIR: &str = "./highwater-cluster";

#[derive(Debug, Clone, Args)]
pub(in crate::cli) struct ClusterArguments {
    #[command(subcommand)]
    pub(super) command: Option<ClusterCommand>,

    /// Directory for the data directories broker-1, broker-2 ... and their .properties, .pid and .log files
    #[arg(long, global = true, value_name = "DIR", default_value = DEFAULT_DATA_DIR)]
    pub(super) data_dir: PathBuf,

    #[command(flatten)]
    pub(super) options: Options,
}

#[derive(Debug, Clone, Subcommand)]
pub(super) enum ClusterCommand {
    /// Have the running cluster start nodes that have ended, and wait until they are ready
    Start {
        /// A node's name or id, such as broker-2 or 101
        #[arg(required = true, value_name = "NODE")]
        nodes: Vec<String>,
    },
}

/// How the cluster is started.
#[derive(Debug, Clone, Default, PartialEq, Args)]
pub(super) struct Options {
    /// Number of brokers; without --controllers, the first 1, 3 or 5 are also controllers [default: as many as the data
    /// directory has, or else 3]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=i64::from(MAX_BROKERS)))]
    pub(super) brokers: Option<u16>,

    /// Run N controllers as processes of their own, so that any number of brokers can fail; a data directory keeps the
    /// controllers that it was created with
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=i64::from(MAX_CONTROLLERS)))]
    pub(super) controllers: Option<u16>,

    /// Client port of the first broker; each broker uses two ports, one for clients and the next for controller traffic
    /// [default: 9092]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    pub(super) port: Option<u16>,

    /// Set a configuration key on every node
    #[arg(long = "override", value_name = "KEY=VALUE")]
    pub(super) overrides: Vec<String>,

    #[command(flatten)]
    pub(super) topics: Topics,

    /// Serve a web console that can show records and make changes; each further broker uses the next port [default
    /// port: 9644]
    #[arg(long, value_name = "PORT", require_equals = true, value_parser = clap::value_parser!(u16).range(1..=65_400))]
    pub(super) console: Option<Option<u16>>,

    /// Serve a schema registry; each further broker uses the next port [default port: 8081]
    #[arg(long, value_name = "PORT", require_equals = true, value_parser = clap::value_parser!(u16).range(1..=65_400))]
    pub(super) schema_registry: Option<Option<u16>>,

    #[command(flatten)]
    pub(super) security: SecurityArguments,

    /// Print the nodes' logs with this filter, such as info or highwater=debug,warn. Without it, a terminal shows only
    /// what happens to the nodes and partitions
    #[arg(long, value_name = "FILTER")]
    pub(super) log: Option<String>,
}

impl Options {
    /// With the topics, which are checked here so that not every broker complains of them.
    pub(super) fn overrides(&self) -> anyhow::Result<Vec<String>> {
        let variables = topic_variables();
        let mut sources = Sources::read(Origin::Process, None, variables, &self.overrides)?;
        self.topics.apply(&mut sources);
        let mut entries = sources.written();
        entries.retain(|(key, _)| {
            key.starts_with("create.topics") || [INITIAL_SCHEMAS, INITIAL_RECORDS].contains(&&**key)
        });
        StaticConfig::from_entries(entries.clone())?;
        let topics = secure::properties(&entries);
        let lines = topics.lines().map(str::to_owned);
        Ok(self.overrides.iter().cloned().chain(lines).collect())
    }
}
