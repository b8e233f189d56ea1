//! `features`: the levels of a cluster's features (KIP-584).

mod update;

use std::io::Write;
use std::path::PathBuf;

use anyhow::{Result, bail};
use clap::{Args, Subcommand};
use highwater_cluster::image::METADATA_VERSION_FEATURE;
use highwater_cluster_client::admin::{Cluster, KafkaError, requests};
use highwater_tool_basics::cluster_options::EitherBootstrap;

use self::update::{Levels, Operation, update};
use crate::releases;

/// Options of the tool.
#[derive(Debug, Args)]
#[command(mut_group("EitherBootstrap", |group| group.required(false)))]
pub struct FeaturesArguments {
    #[command(flatten)]
    bootstrap: EitherBootstrap,

    /// Client properties file, for example with TLS and SASL settings
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,

    #[command(subcommand)]
    command: FeaturesCommand,
}

#[derive(Debug, Subcommand)]
enum FeaturesCommand {
    /// Print the supported and the finalized level of each feature
    Describe {
        /// The node to ask [default: any]
        #[arg(long, value_name = "ID")]
        node_id: Option<i32>,
    },
    /// Upgrade feature levels
    Upgrade(Levels),
    /// Downgrade feature levels
    Downgrade {
        #[command(flatten)]
        levels: Levels,

        /// Allow the downgrade even if metadata is lost
        #[arg(long = "unsafe")]
        is_unsafe: bool,
    },
    /// Disable features by setting their level to 0
    Disable {
        /// Name of the feature to disable
        #[arg(long)]
        feature: Vec<String>,

        /// Allow the downgrade even if metadata is lost
        #[arg(long = "unsafe")]
        is_unsafe: bool,

        /// Validate the change without applying it
        #[arg(long)]
        dry_run: bool,
    },
    /// Print the default feature levels of an Apache Kafka release
    VersionMapping {
        /// Apache Kafka release to look up
        #[arg(long, value_name = "VERSION", default_value = releases::LATEST)]
        release_version: String,
    },
    /// Print the dependencies of a feature level
    FeatureDependencies {
        /// The feature and its level
        #[arg(long, value_name = "FEATURE=LEVEL", required = true)]
        feature: Vec<String>,
    },
}

pub(super) async fn run(arguments: FeaturesArguments, out: &mut dyn Write) -> Result<()> {
    let bootstrap = &arguments.bootstrap;
    let cluster = || {
        if bootstrap.bootstrap_server.is_none() && bootstrap.bootstrap_controller.is_none() {
            bail!("You must specify either --bootstrap-controller or --bootstrap-server.");
        }
        Ok(bootstrap.cluster(arguments.command_config.as_deref())?)
    };
    match arguments.command {
        FeaturesCommand::Describe { node_id } => describe(&cluster()?, node_id, out).await,
        FeaturesCommand::Upgrade(levels) => {
            update(&cluster()?, Operation::Upgrade, &levels, out).await
        }
        FeaturesCommand::Downgrade { levels, is_unsafe } => {
            let operation = Operation::Downgrade { is_unsafe };
            update(&cluster()?, operation, &levels, out).await
        }
        FeaturesCommand::Disable {
            feature,
            is_unsafe,
            dry_run,
        } => {
            let levels = Levels::disabled(&feature, dry_run);
            update(&cluster()?, Operation::Disable { is_unsafe }, &levels, out).await
        }
        FeaturesCommand::VersionMapping { release_version } => {
            let text = releases::version_mapping(&release_version)?;
            Ok(writeln!(out, "{text}")?)
        }
        FeaturesCommand::FeatureDependencies { feature } => {
            feature.iter().try_for_each(|feature| {
                let text = releases::dependencies(feature)?;
                Ok(writeln!(out, "{text}")?)
            })
        }
    }
}

async fn describe(cluster: &Cluster, node_id: Option<i32>, out: &mut dyn Write) -> Result<()> {
    const CALL: &str = "describeFeatures";
    let request = requests::api_versions();
    let mut response = match node_id {
        Some(id @ ..0) => {
            bail!("Invalid node id {id}: must be non-negative.");
        }
        Some(id) => cluster.call_node(CALL, id, &request).await?,
        None => cluster.call_controller(CALL, &request).await?,
    };
    KafkaError::check(response.error_code, None)?;
    let epoch = match response.finalized_features_epoch {
        ..0 => "-".to_owned(),
        epoch => epoch.to_string(),
    };
    response
        .supported_features
        .sort_by(|a, b| a.name.cmp(&b.name));
    for feature in &response.supported_features {
        let name = feature.name.as_str();
        let finalized = response
            .finalized_features
            .iter()
            .find(|finalized| finalized.name == feature.name)
            .map_or(0, |finalized| finalized.max_version_level);
        let [min, max, finalized] = [feature.min_version, feature.max_version, finalized]
            .map(|level| level_text(name, level));
        writeln!(
            out,
            "Feature: {name:40}  SupportedMinVersion: {min:15}  SupportedMaxVersion: {max:15}  \
             FinalizedVersionLevel: {finalized:15}  Epoch: {epoch}"
        )?;
    }
    Ok(())
}

fn level_text(feature: &str, level: i16) -> String {
    if feature != METADATA_VERSION_FEATURE {
        return level.to_string();
    }
    releases::metadata_version_name(level)
        .map_or_else(|_| format!("UNKNOWN {level}"), str::to_owned)
}
