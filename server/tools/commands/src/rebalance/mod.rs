//! `rebalance`: evens out the replicas, leaders and bytes of the brokers, empties those that are to leave, and changes
//! the replication factor of topics.
//!
//! Apache Kafka has no such script. The tool keeps no local state: a run finds the moves and throttles of an
//! interrupted run in the cluster.

mod execute;
mod plan;
mod print;
mod progress;
mod rates;
mod survey;
mod throttles;

use std::io::Write;
use std::num::NonZeroUsize;

use anyhow::Result;
use clap::Args;
use highwater_cluster_client::admin::TopicPartition;
use highwater_tool_basics::cluster_options::ClusterOptions;
use highwater_tool_basics::error::warn;
use highwater_tool_basics::printable::Printable;

use self::plan::FactorChange;
use self::survey::Survey;

/// Options of the tool.
#[derive(Debug, Args)]
pub struct RebalanceArguments {
    #[command(flatten)]
    cluster: ClusterOptions,

    /// Move all replicas off these brokers
    #[arg(long, value_name = "ID,...", value_delimiter = ',')]
    drain: Vec<i32>,

    /// Give each partition of the chosen topics this many replicas, instead of balancing all topics
    #[arg(long, value_name = "COUNT", requires = "topic")]
    replication_factor: Option<NonZeroUsize>,

    /// With --replication-factor: the topics to change, which may be internal ones
    #[arg(
        long,
        value_name = "NAME,...",
        value_delimiter = ',',
        requires = "replication_factor"
    )]
    topic: Vec<String>,

    /// Execute the plan; without this option the plan is only printed
    #[arg(long)]
    execute: bool,

    /// With --execute: maximum bytes per second that a broker sends, and receives, for the moves
    #[arg(long, value_name = "BYTES", default_value_t = 50 << 20, requires = "execute",
          value_parser = clap::value_parser!(i64).range(1..))]
    throttle: i64,

    /// With --execute: how many partitions move at a time
    #[arg(long, value_name = "COUNT", default_value = "5", requires = "execute")]
    max_moving: NonZeroUsize,
}

/// A partition whose replicas, or their order, will change.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Move {
    name: TopicPartition,
    /// The replicas that have the partition's records now.
    from: Vec<i32>,
    to: Vec<i32>,
    /// The size of one replica.
    bytes: u64,
    /// The target of a reassignment that is already in progress.
    under_way: Option<Vec<i32>>,
}

impl Move {
    /// The brokers that copy the partition.
    fn added(&self) -> impl Iterator<Item = i32> {
        self.to.iter().copied().filter(|id| !self.from.contains(id))
    }

    fn bytes_to_copy(&self) -> u64 {
        self.bytes * self.added().count() as u64
    }

    /// Whether only the order changes, which the controller does at once.
    fn only_reorders(&self) -> bool {
        self.under_way.is_none() && !self.changes_factor() && self.added().next().is_none()
    }

    /// Whether the partition ends up with another number of replicas than it would without this move.
    fn changes_factor(&self) -> bool {
        self.to.len() != self.under_way.as_ref().unwrap_or(&self.from).len()
    }

    fn is_started(&self) -> bool {
        self.under_way.as_ref() == Some(&self.to)
    }
}

/// Runs the tool. The progress bar needs the output with its control characters.
pub(super) async fn run(arguments: RebalanceArguments, raw: &mut dyn Write) -> Result<()> {
    let cluster = arguments.cluster.cluster()?;
    let mut survey = survey::survey(&cluster, &arguments.drain).await?;
    let targets = match arguments.replication_factor {
        Some(factor) => {
            let change = FactorChange {
                topics: arguments.topic.iter().cloned().collect(),
                factor: factor.get(),
            };
            survey.choose(&change.topics)?;
            change.plan(&survey.brokers, &survey.partitions)?
        }
        None => plan::plan(&survey.brokers, &survey.partitions)?,
    };
    let moves = moves(&survey, &targets);
    let printed = print::plan(
        &survey,
        &targets,
        &moves,
        arguments.execute,
        &mut Printable(raw),
    )
    .and_then(|()| raw.flush());
    let mut warnings = print::drain_warnings(&survey, &targets);
    warnings.extend(print::min_isr_warnings(&survey, &targets));
    for warning in warnings {
        warn(&warning);
    }
    if !arguments.execute {
        return Ok(printed?);
    }
    printed.map_err(progress::unwritable)?;
    execute::execute(&cluster, &arguments, &survey, &moves, raw).await
}

/// The moves that lead to the targets, those that are under way first.
fn moves(survey: &Survey, targets: &[Vec<i32>]) -> Vec<Move> {
    let mut moves = Vec::new();
    for (partition, target) in survey.partitions.iter().zip(targets) {
        let mut from = partition.replicas.clone();
        let reassignment = survey.under_way.get(&partition.name);
        if let Some(reassignment) = reassignment {
            from.clone_from(&reassignment.replicas);
            from.retain(|id| !reassignment.adding.contains(id));
        }
        if reassignment.is_some() || from != *target {
            moves.push(Move {
                name: partition.name.clone(),
                from,
                to: target.clone(),
                bytes: partition.bytes,
                under_way: reassignment.map(|_| partition.replicas.clone()),
            });
        }
    }
    moves.sort_by_key(|it| it.under_way.is_none());
    moves
}

#[cfg(test)]
mod tests {
    use highwater_tool_basics::options;

    use super::*;

    fn parse(line: &str) -> Result<RebalanceArguments> {
        options::parse(&format!("--bootstrap-server h:1 {line}"))
    }

    #[test]
    fn several_brokers_can_be_drained() {
        let arguments = parse("--drain 4,5 --drain 7").expect("parses");
        assert_eq!(arguments.drain, [4, 5, 7]);
    }

    #[test]
    fn a_replication_factor_is_positive_and_needs_topics() {
        let arguments = parse("--replication-factor 2 --topic a,b --topic c").expect("parses");
        assert_eq!(arguments.topic, ["a", "b", "c"]);
        for line in [
            "--replication-factor 2",
            "--topic a",
            "--replication-factor 0 --topic a",
        ] {
            assert!(parse(line).is_err(), "{line}");
        }
    }

    #[test]
    fn limits_are_positive_and_need_execute() {
        assert!(parse("--execute --throttle 1 --max-moving 1").is_ok());
        for line in [
            "--throttle 1",
            "--max-moving 1",
            "--execute --throttle 0",
            "--execute --max-moving 0",
        ] {
            assert!(parse(line).is_err(), "{line}");
        }
    }
}
