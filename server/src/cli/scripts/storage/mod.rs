//! `kafka-storage.sh`.

mod format;
mod info;
mod levels;

use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use clap::{Args, Subcommand};
use highwater_broker::log_dirs;
use highwater_config::BrokerConfig;
use highwater_tools::releases;

use crate::cli::owner::leaving_to_owners;
use crate::cli::settings::SettingsArguments;

#[derive(Debug, Subcommand)]
pub(crate) enum StorageCommand {
    /// Print the cluster id and node id that a node's data directories are formatted with
    Info(ConfigFile),
    /// Format a node's data directories with a cluster id
    Format {
        #[command(flatten)]
        file: ConfigFile,
        #[command(flatten)]
        arguments: format::FormatArguments,
    },
    /// Print the feature levels that a release of Apache Kafka starts with
    VersionMapping {
        /// The Apache Kafka release
        #[arg(long, short, value_name = "VERSION", default_value = releases::LATEST)]
        release_version: String,
    },
    /// Print the dependencies of a feature level
    FeatureDependencies {
        /// The feature and its level
        #[arg(long, short, value_name = "FEATURE=LEVEL", required = true)]
        feature: Vec<String>,
    },
    /// Print a new id for a cluster or a directory
    RandomUuid,
}

#[derive(Debug, Args)]
pub(crate) struct ConfigFile {
    /// Properties file of the node
    #[arg(long, short, value_name = "FILE")]
    config: PathBuf,
}

impl ConfigFile {
    fn load(self) -> anyhow::Result<Arc<BrokerConfig>> {
        let settings = SettingsArguments::of_script(self.config, Vec::new());
        Ok(settings.load(std::env::vars_os())?.current())
    }
}

pub(super) fn run(command: StorageCommand, out: &mut dyn Write) -> anyhow::Result<ExitCode> {
    match command {
        StorageCommand::Info(file) => {
            return Ok(info::info(file.load()?.log_manager().all_dirs(), out)?);
        }
        StorageCommand::Format { file, arguments } => {
            let config = file.load()?;
            let dirs = config.log_manager().all_dirs();
            leaving_to_owners(&dirs, |_| format::format(&arguments, &config, out))?;
        }
        StorageCommand::VersionMapping { release_version } => {
            writeln!(out, "{}", releases::version_mapping(&release_version)?)?;
        }
        StorageCommand::FeatureDependencies { feature } => {
            for feature in &feature {
                writeln!(out, "{}", releases::dependencies(feature)?)?;
            }
        }
        StorageCommand::RandomUuid => writeln!(out, "{}", log_dirs::new_cluster_id())?,
    }
    Ok(ExitCode::SUCCESS)
}
