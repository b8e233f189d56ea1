//! `transactions`: the state of transactions at coordinators and in partitions, as `kafka-transactions.sh` (KIP-664).

mod coordinator;
mod failure;
mod hanging;
mod partition;

use std::io::Write;

use anyhow::Result;
use clap::{Args, Subcommand};
use highwater_tool_basics::cluster_options::ClusterOptions;

/// Options of the tool.
#[derive(Debug, Args)]
pub struct TransactionsArguments {
    #[command(flatten)]
    cluster: ClusterOptions,

    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Print the transactional ids and their states
    List(coordinator::List),
    /// Print the coordinator's state of a transactional id
    Describe {
        /// The transactional id
        #[arg(long, value_name = "ID")]
        transactional_id: String,
    },
    /// Print the producers of a partition
    DescribeProducers(partition::DescribeProducers),
    /// Abort a hanging transaction in one partition
    Abort(partition::Abort),
    /// Find hanging transactions: open transactions that no coordinator will commit or abort
    FindHanging(hanging::FindHanging),
    /// Fence the producer of a transactional id and abort its transaction
    #[command(name = "forceTerminateTransaction", visible_alias = "force-terminate")]
    ForceTerminate {
        /// The transactional id
        #[arg(
            long = "transactionalId",
            visible_alias = "transactional-id",
            value_name = "ID"
        )]
        transactional_id: String,
    },
}

pub(super) async fn run(arguments: TransactionsArguments, out: &mut dyn Write) -> Result<()> {
    let cluster = &arguments.cluster.cluster()?;
    match arguments.command {
        Command::List(command) => command.run(cluster, out).await,
        Command::Describe { transactional_id } => {
            coordinator::describe(cluster, &transactional_id, out).await
        }
        Command::DescribeProducers(command) => command.run(cluster, out).await,
        Command::Abort(command) => command.run(cluster).await,
        Command::FindHanging(command) => command.run(cluster, out).await,
        Command::ForceTerminate { transactional_id } => {
            coordinator::force_terminate(cluster, &transactional_id).await
        }
    }
}
