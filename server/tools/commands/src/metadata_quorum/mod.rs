//! `metadata-quorum`: describes the controller quorum and changes its voters.

mod change;
mod print;

use std::io::Write;
use std::path::PathBuf;

use anyhow::{Result, bail};
use clap::{Args, Subcommand};
use highwater_cluster::topic_name::CLUSTER_METADATA_TOPIC;
use highwater_cluster_client::admin::{Cluster, KafkaError, requests};
use highwater_host::clock::now_ms;
use highwater_tool_basics::cluster_options::EitherBootstrap;
use highwater_tool_basics::properties::properties_of_file;
use kafka_protocol::messages::{DescribeClusterRequest, DescribeQuorumResponse};

/// Options of the tool.
#[derive(Debug, Args)]
pub struct MetadataQuorumArguments {
    #[command(flatten)]
    bootstrap: EitherBootstrap,

    /// Client properties file; for add-controller, the configuration file of the controller to add
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,

    #[command(subcommand)]
    command: QuorumCommand,
}

#[derive(Debug, Subcommand)]
enum QuorumCommand {
    /// Print the state of the quorum
    Describe {
        /// Show the leader, the leader epoch, the high watermark and the voters
        #[arg(long)]
        status: bool,

        /// Show the replication progress of each voter and observer
        #[arg(long)]
        replication: bool,

        /// With --replication: print times relative to now
        #[arg(long)]
        human_readable: bool,
    },
    /// Add a controller to the quorum's voters
    AddController {
        /// Only print what would be done
        #[arg(long)]
        dry_run: bool,
    },
    /// Remove a controller from the quorum's voters
    RemoveController {
        /// Id of the controller
        #[arg(long, short = 'i', value_name = "ID")]
        controller_id: i32,

        /// Directory id of the controller
        #[arg(long, short = 'd', value_name = "ID")]
        controller_directory_id: String,

        /// Also unregister the controller after removing it
        #[arg(long)]
        unregister: bool,

        /// Only print what would be done
        #[arg(long)]
        dry_run: bool,
    },
}

pub(super) async fn run(arguments: MetadataQuorumArguments, out: &mut dyn Write) -> Result<()> {
    let command_config = arguments.command_config.as_deref();
    if let Some(file) = command_config.filter(|file| !file.exists()) {
        let file = file.display();
        bail!("Properties file {file} does not exists!");
    }
    let properties = properties_of_file(command_config)?;
    let cluster = arguments.bootstrap.cluster_with(&properties)?;
    match arguments.command {
        QuorumCommand::Describe {
            status,
            replication,
            human_readable,
        } => match (status, replication) {
            (true, true) => bail!(
                "Only one of --status or --replication should be specified with describe sub-command"
            ),
            (false, false) => bail!(
                "One of --status or --replication must be specified with describe sub-command"
            ),
            (true, false) if human_readable => {
                bail!("The option --human-readable is only supported along with --replication")
            }
            (true, false) => {
                let quorum = quorum(&cluster).await?;
                let cluster_id = cluster_id(&cluster).await?;
                Ok(print::status(&cluster_id, &quorum, out)?)
            }
            (false, true) => {
                let quorum = quorum(&cluster).await?;
                let now_ms = human_readable.then(now_ms);
                Ok(print::replication(&quorum, now_ms, out)?)
            }
        },
        QuorumCommand::AddController { dry_run } => {
            let given = command_config.is_some().then_some(&properties);
            change::add(&cluster, given, dry_run, out).await
        }
        QuorumCommand::RemoveController {
            controller_id,
            controller_directory_id,
            unregister,
            dry_run,
        } => {
            let directory_id = &controller_directory_id;
            change::remove(
                &cluster,
                controller_id,
                directory_id,
                unregister,
                dry_run,
                out,
            )
            .await
        }
    }
}

async fn quorum(cluster: &Cluster) -> Result<print::Quorum, KafkaError> {
    let request = requests::describe_quorum(CLUSTER_METADATA_TOPIC);
    let response: DescribeQuorumResponse = cluster
        .call_controller("describeMetadataQuorum", &request)
        .await?;
    KafkaError::check(response.error_code, response.error_message.as_deref())?;
    print::Quorum::new(response)
}

async fn cluster_id(cluster: &Cluster) -> Result<String, KafkaError> {
    let request = DescribeClusterRequest::default().with_endpoint_type(cluster.endpoint_type());
    let response = cluster.call_any("describeCluster", &request).await?;
    KafkaError::check(response.error_code, response.error_message.as_deref())?;
    Ok(response.cluster_id.to_string())
}
