//! The list of tools, and how one is selected and run.

use std::ffi::{OsStr, OsString};
use std::io;
use std::io::{BufWriter, Write};
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Error, Result, anyhow};
use clap::Subcommand;
use futures_util::future::LocalBoxFuture;
use highwater_cluster_client::outage;
use highwater_record_tools::{self as record_tools, RecordTool};
use highwater_tool_basics::error::{conclude, warn};
use highwater_tool_basics::printable::Printable;

use crate::{
    acls, broker_api_versions, cluster_tool, configs, consumer_groups, delegation_tokens,
    delete_records, dump_log, features, get_offsets, groups, leader_election, log_dirs,
    metadata_quorum, reassign, rebalance, share_groups, streams_groups, topics, transactions,
};

/// The subcommand for `kafka-cluster.sh`, because `highwater cluster` starts brokers.
const CLUSTER_TOOL: &str = "cluster-tool";

/// The one tool for which Kafka has no script.
const REBALANCE: &str = "rebalance";

/// As much as a pipe takes at once on Linux.
const OUTPUT_BUFFER_BYTES: usize = 64 << 10;

/// The tools; the name of each is that of Kafka's script without `kafka-` and `.sh`.
#[derive(Debug, Subcommand)]
pub enum Tool {
    /// Create, list, describe, change and delete topics
    #[command(display_order = 100)]
    Topics(topics::TopicsArguments),

    /// Print and change settings of topics, brokers and groups, quotas and SCRAM users
    #[command(display_order = 101)]
    Configs(configs::ConfigsArguments),

    /// Print the earliest or latest offsets of partitions, or their offsets at a timestamp
    #[command(display_order = 105)]
    GetOffsets(get_offsets::GetOffsetsArguments),

    /// Run a preferred or unclean leader election
    #[command(display_order = 106)]
    LeaderElection(leader_election::LeaderElectionArguments),

    /// Move replicas to other brokers or directories
    #[command(display_order = 107)]
    ReassignPartitions(reassign::ReassignPartitionsArguments),

    /// Balance replicas, leaders and bytes across the brokers, drain a broker, or change a replication factor
    #[command(display_order = 107, name = REBALANCE)]
    Rebalance(rebalance::RebalanceArguments),

    /// Print the directories of replicas and their sizes
    #[command(display_order = 108)]
    LogDirs(log_dirs::LogDirsArguments),

    /// Delete the records of partitions up to an offset
    #[command(display_order = 110)]
    DeleteRecords(delete_records::DeleteRecordsArguments),
    /// List, describe and delete consumer groups, and set their offsets
    #[command(display_order = 120)]
    ConsumerGroups(consumer_groups::ConsumerGroupsArguments),
    /// List, describe and delete share groups, and set their offsets
    #[command(display_order = 122)]
    ShareGroups(share_groups::ShareGroupsArguments),
    /// List, describe and delete Streams groups, set their offsets and delete their internal topics
    #[command(display_order = 123)]
    StreamsGroups(streams_groups::StreamsGroupsArguments),
    /// Print the records of topics
    #[command(display_order = 130)]
    ConsoleConsumer(record_tools::ConsoleConsumerArguments),
    /// Print records of a topic as a member of a share group
    #[command(display_order = 132)]
    ConsoleShareConsumer(record_tools::ConsoleShareConsumerArguments),
    /// Produce a record for each line of standard input
    #[command(display_order = 131)]
    ConsoleProducer(record_tools::ConsoleProducerArguments),
    /// Measure how fast records are consumed
    #[command(display_order = 210)]
    ConsumerPerfTest(record_tools::ConsumerPerfTestArguments),
    /// Measure how fast records are produced
    #[command(display_order = 211)]
    ProducerPerfTest(record_tools::ProducerPerfTestArguments),
    /// Print the contents of log segments, indexes and snapshots
    #[command(display_order = 200)]
    DumpLog(dump_log::DumpLogArguments),

    /// Print the versions of each API that the brokers serve
    #[command(display_order = 111)]
    BrokerApiVersions(broker_api_versions::BrokerApiVersionsArguments),

    /// Describe the controller quorum and its replication lag
    #[command(display_order = 112)]
    MetadataQuorum(metadata_quorum::MetadataQuorumArguments),

    /// Print the cluster's id and endpoints, and unregister nodes (kafka-cluster.sh)
    #[command(display_order = 113, subcommand, name = CLUSTER_TOOL)]
    Cluster(cluster_tool::ClusterCommand),

    /// Describe and change the levels of features
    #[command(display_order = 114)]
    Features(features::FeaturesArguments),

    /// List and describe transactions, and find and abort those that hang
    #[command(display_order = 121)]
    Transactions(transactions::TransactionsArguments),

    /// List the groups of all types
    #[command(display_order = 119)]
    Groups(groups::GroupsArguments),

    /// Add, list and remove ACLs
    #[command(display_order = 102)]
    Acls(acls::AclsArguments),

    /// Create, renew, expire and describe delegation tokens
    #[command(display_order = 103)]
    DelegationTokens(delegation_tokens::DelegationTokensArguments),
}

impl Tool {
    /// Runs the tool, with its output on stdout and errors on stderr.
    pub fn run(self) -> ExitCode {
        run_on_stdout(Box::new(|out| Box::pin(self.dispatch(out))))
    }

    async fn dispatch(self, raw: &mut dyn Write) -> Result<()> {
        let out = &mut Printable(raw);
        match self {
            Tool::Topics(arguments) => topics::run(arguments, out).await,
            Tool::Configs(arguments) => configs::run(arguments, out).await,
            Tool::GetOffsets(arguments) => get_offsets::run(arguments, out).await,
            Tool::LeaderElection(arguments) => leader_election::run(arguments, out).await,
            Tool::ReassignPartitions(arguments) => reassign::run(arguments, out).await,
            Tool::Rebalance(arguments) => rebalance::run(arguments, out.0).await,
            Tool::LogDirs(arguments) => log_dirs::run(arguments, out).await,
            Tool::BrokerApiVersions(arguments) => broker_api_versions::run(arguments, out).await,
            Tool::MetadataQuorum(arguments) => metadata_quorum::run(arguments, out).await,
            Tool::DeleteRecords(arguments) => delete_records::run(arguments, out).await,
            Tool::ConsumerGroups(arguments) => consumer_groups::run(arguments, out).await,
            Tool::ConsoleConsumer(arguments) => {
                RecordTool::ConsoleConsumer(arguments).run(out.0).await
            }
            Tool::ShareGroups(arguments) => share_groups::run(arguments, out).await,
            Tool::StreamsGroups(arguments) => streams_groups::run(arguments, out).await,
            Tool::ConsoleShareConsumer(arguments) => {
                RecordTool::ShareConsumer(arguments).run(out.0).await
            }
            Tool::ConsoleProducer(arguments) => {
                RecordTool::ConsoleProducer(arguments).run(out).await
            }
            Tool::ConsumerPerfTest(arguments) => {
                RecordTool::ConsumerPerfTest(arguments).run(out).await
            }
            Tool::ProducerPerfTest(arguments) => {
                RecordTool::ProducerPerfTest(arguments).run(out).await
            }
            Tool::Cluster(command) => cluster_tool::run(command, out).await,
            Tool::Features(arguments) => features::run(arguments, out).await,
            Tool::Transactions(arguments) => transactions::run(arguments, out).await,
            Tool::Groups(arguments) => groups::run(arguments, out).await,
            Tool::Acls(arguments) => acls::run(arguments, out).await,
            Tool::DelegationTokens(arguments) => delegation_tokens::run(arguments, out).await,
            Tool::DumpLog(arguments) => dump_log::run(&arguments, out),
        }
    }
}

/// A command that writes to the output that it is given.
type Work = Box<dyn FnOnce(&mut dyn Write) -> LocalBoxFuture<'_, Result<()>>>;

/// Runs `work` with stdout, reports its error on stderr, and returns the exit code.
pub(crate) fn run_on_stdout(work: Work) -> ExitCode {
    highwater_cluster_client::set_warning_handler(warn);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    let result = match runtime {
        Ok(runtime) => {
            let mut out = BufWriter::with_capacity(OUTPUT_BUFFER_BYTES, io::stdout().lock());
            let result = runtime.block_on(outage::explained(work(&mut out)));
            // Flush first, so that the output appears before the error message.
            result.and(out.flush().map_err(Error::from))
        }
        Err(error) => Err(anyhow!("cannot start the tool's async runtime: {error}")),
    };
    conclude(result)
}

/// Whether a subcommand is one of the tools.
pub fn is_tool(name: &OsStr) -> bool {
    name.to_str().is_some_and(Tool::has_subcommand)
}

/// The names of Kafka's scripts that this crate implements.
pub fn scripts() -> impl Iterator<Item = String> {
    let tools = Tool::augment_subcommands(clap::Command::new("tools"));
    let names: Vec<String> = tools
        .get_subcommands()
        .filter(|tool| tool.get_name() != REBALANCE)
        .map(|tool| match tool.get_name() {
            CLUSTER_TOOL => "kafka-cluster.sh".to_owned(),
            name => format!("kafka-{name}.sh"),
        })
        .collect();
    names.into_iter()
}

/// The tool selected by a program name such as `kafka-topics.sh` or `kafka-topics`, in any directory.
pub fn named_by_program(program: &OsStr) -> Option<OsString> {
    let name = Path::new(program).file_name()?.to_str()?;
    let name = name.strip_prefix("kafka-")?;
    let name = name.strip_suffix(".sh").unwrap_or(name);
    let name = if name == "cluster" {
        CLUSTER_TOOL
    } else {
        name
    };
    (Tool::has_subcommand(name) && name != REBALANCE).then(|| OsString::from(name))
}

/// Makes the tools accept what Kafka's tools accept: values that begin with a dash (`--time -1`), and `--version`.
pub fn with_kafka_values(command: clap::Command) -> clap::Command {
    command.mut_subcommands(|command| {
        if is_tool(OsStr::new(command.get_name())) {
            take_hyphen_values(command)
                .version(env!("CARGO_PKG_VERSION"))
                .arg_required_else_help(true)
        } else {
            command
        }
    })
}

pub(crate) fn take_hyphen_values(command: clap::Command) -> clap::Command {
    command
        .mut_args(|argument| {
            let takes_value = argument.get_action().takes_values() && !argument.is_positional();
            // An option with an optional value or with several values must not consume the next option as a value.
            let takes_one = argument
                .get_num_args()
                .is_none_or(|count| (count.min_values(), count.max_values()) == (1, 1));
            argument.allow_hyphen_values(takes_value && takes_one)
        })
        .mut_subcommands(take_hyphen_values)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_name_is_a_tool_where_kafka_has_such_a_script() {
        let named = |program: &str| named_by_program(OsStr::new(program));
        let tool = Some(OsString::from("delete-records"));
        assert_eq!(named("/opt/kafka/bin/kafka-delete-records.sh"), tool);
        assert_eq!(named("kafka-delete-records"), tool);
        for other in [
            "highwater",
            "delete-records",
            "kafka-nothing.sh",
            "kafka-rebalance.sh",
            "kafka-.sh",
            "",
        ] {
            assert_eq!(named(other), None, "{other}");
        }
    }
}
