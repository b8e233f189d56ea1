//! Carries a plan out: reassignments, a few at a time and throttled, and then preferred elections.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use highwater_cluster::lowered::settings_prefix;
use highwater_cluster_client::admin::{Cluster, KafkaError, TopicPartition, by_topic};
use highwater_tool_basics::error::{Exit, in_full, warn, warn_and_fail};
use highwater_tool_basics::signals::Signals;
use highwater_wire::messages::DescribeLogDirsRequest;
use highwater_wire::messages::describe_log_dirs_request::DescribableLogDirTopic;
use highwater_wire::strings::text;
use kafka_protocol::ResponseError;
use tokio::time::{sleep, timeout};

use super::progress::Progress;
use super::survey::{PER_REQUEST, Survey, UNKNOWN_TOPIC, replica_sizes};
use super::throttles::Throttles;
use super::{Move, RebalanceArguments};
use crate::leader_election::elect_preferred;
use crate::reassign::{Wanted, alter};
use crate::topics::list_reassignments;

/// The first interval between polls of the running moves. It starts short, so that small partitions follow each other
/// quickly, and then doubles.
const SHORTEST_PAUSE: Duration = Duration::from_millis(20);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// How long the progress bar waits for a broker.
const PATIENCE_FOR_SIZES: Duration = Duration::from_secs(5);

/// Returns when the cluster is as planned. After an error or a signal, the tool's running moves are cancelled and its
/// throttles are removed.
pub(super) async fn execute(
    cluster: &Cluster,
    arguments: &RebalanceArguments,
    survey: &Survey,
    moves: &[Move],
    out: &mut dyn Write,
) -> Result<()> {
    let mut signals = Signals::listen()?;
    let (reorders, copies): (Vec<_>, Vec<_>) = moves.iter().partition(|it| it.only_reorders());
    let mut run = Run {
        cluster,
        inherited: &survey.leftovers.partitions,
        throttles: Throttles::new(cluster, arguments.throttle, &survey.leftovers),
        progress: Progress::new(&copies, out),
        running: Vec::new(),
    };
    let copied = run
        .copy(&copies, arguments.max_moving.get(), &mut signals)
        .await;
    let ended = run.progress.end();
    if let Err(error) = copied {
        tokio::select! {
            stopped = run.stop() => warn(&match stopped {
                Ok(()) => "Stopped: the running moves are cancelled and the throttles removed. Run the command again to continue.".to_owned(),
                Err(error) => format!("Reassignments or throttles may still be active; the next --execute takes them over. {}", in_full(&error)),
            }),
            _ = signals.next() => warn("Reassignments or throttles may still be active; the next --execute takes them over."),
        }
        return Err(error);
    }
    ended?;
    tokio::select! {
        finished = finish(cluster, &arguments.drain, survey, moves, &reorders) => finished?,
        code = signals.next() => bail!(Exit(code)),
    }
    if !moves.is_empty() || !survey.wrongly_led.is_empty() {
        writeln!(out, "Done.")?;
    }
    Ok(())
}

/// The state of executing the moves that copy records.
struct Run<'a> {
    cluster: &'a Cluster,
    /// The partitions that an earlier run was moving.
    inherited: &'a BTreeSet<TopicPartition>,
    throttles: Throttles<'a>,
    progress: Progress<'a>,
    running: Vec<&'a Move>,
}

impl<'a> Run<'a> {
    /// Runs the moves that copy records. A signal interrupts only the waiting, never a change in flight, so that no
    /// change reaches the cluster after the cleanup.
    async fn copy(
        &mut self,
        moves: &[&'a Move],
        at_once: usize,
        signals: &mut Signals,
    ) -> Result<()> {
        let mut waiting = moves.iter().copied().peekable();
        loop {
            let mut next = Vec::new();
            while let Some(one) =
                waiting.next_if(|it| it.under_way.is_some() || self.running.len() < at_once)
            {
                self.running.push(one);
                next.extend((!one.is_started()).then_some(one));
            }
            self.throttles.cover(&self.own()).await?;
            if self.running.is_empty() {
                return Ok(());
            }
            start(self.cluster, &next).await?;
            tokio::select! {
                biased;
                code = signals.next() => bail!(Exit(code)),
                waited = self.until_one_ends() => waited?,
            }
        }
    }

    /// The running moves that this tool started. The tool only waits for other reassignments.
    fn own(&self) -> Vec<&'a Move> {
        let is_own = |it: &&Move| !it.is_started() || self.inherited.contains(&it.name);
        self.running.iter().copied().filter(is_own).collect()
    }

    async fn until_one_ends(&mut self) -> Result<()> {
        let cluster = self.cluster;
        let names = Vec::from_iter(self.running.iter().map(|it| it.name.clone()));
        let mut pause = SHORTEST_PAUSE;
        loop {
            sleep(pause).await;
            pause = LONGEST_PAUSE.min(pause * 2);
            // Retried, because a controller failover must not abort a run that takes hours.
            let list = async || list_reassignments(cluster, Some(&names)).await;
            let under_way = cluster.retry("listPartitionReassignments", list).await?;
            for ended in self
                .running
                .extract_if(.., |it| !under_way.contains_key(&it.name))
            {
                self.progress.count(ended);
            }
            let (copied, silent) = copied_so_far(cluster, &self.running).await;
            self.progress.show(copied, &silent)?;
            if self.running.len() < names.len() {
                return Ok(());
            }
        }
    }

    /// Cancels the tool's moves, which would otherwise continue unthrottled, and removes the throttles.
    async fn stop(&mut self) -> Result<()> {
        // The controller may have been adding replicas to an internal topic, and would not add cancelled ones again.
        let has_taken_over_growth = |one: &Move| {
            settings_prefix(&one.name.topic).is_some()
                && one.under_way.is_some()
                && !self.inherited.contains(&one.name)
        };
        let cancelled = self
            .own()
            .into_iter()
            .filter(|one| !has_taken_over_growth(one));
        let wanted = Wanted::from_iter(cancelled.map(|one| (one.name.clone(), None)));
        let ended = ResponseError::NoReassignmentInProgress;
        reassign(self.cluster, &wanted, true, &[UNKNOWN_TOPIC, ended]).await?;
        self.throttles.cover(&[]).await
    }
}

async fn start(cluster: &Cluster, moves: &[&Move]) -> Result<()> {
    let wanted = moves
        .iter()
        .map(|it| (it.name.clone(), Some(it.to.clone())));
    // Unless a move is meant to change the replication factor, ask the controller to keep it. It then rejects a move
    // whose partition's replication factor has changed since the plan was made.
    let may_change_factor = moves.iter().any(|one| one.changes_factor());
    reassign(
        cluster,
        &wanted.collect(),
        may_change_factor,
        &[UNKNOWN_TOPIC],
    )
    .await
}

/// Requests the reassignments. Fails on any error that is not in `harmless`.
async fn reassign(
    cluster: &Cluster,
    wanted: &Wanted,
    may_change_factor: bool,
    harmless: &[ResponseError],
) -> Result<()> {
    if wanted.is_empty() {
        return Ok(());
    }
    let attempt = async || match alter(cluster, wanted, may_change_factor).await {
        // Older brokers cannot be asked to keep the replication factor.
        Err(error) if error.is_unsupported() => alter(cluster, wanted, true).await,
        answer => answer,
    };
    let refused = cluster
        .retry("alterPartitionReassignments", attempt)
        .await?;
    match refused.iter().find(|(_, error)| !error.is_any(harmless)) {
        Some((partition, error)) => bail!("Cannot reassign {partition}: {}", error.message),
        None => Ok(()),
    }
}

/// The bytes that the new replicas of these moves have copied, and the brokers that did not answer.
async fn copied_so_far(cluster: &Cluster, moves: &[&Move]) -> (u64, Vec<i32>) {
    let mut by_broker: BTreeMap<i32, BTreeMap<&TopicPartition, u64>> = BTreeMap::new();
    for one in moves {
        // A replica that stays copies nothing, but the move cannot finish while its broker is down.
        for broker in &one.to {
            let bytes = if one.from.contains(broker) {
                0
            } else {
                one.bytes
            };
            by_broker
                .entry(*broker)
                .or_default()
                .insert(&one.name, bytes);
        }
    }
    let (mut copied, mut silent) = (0, Vec::new());
    for (broker, planned) in by_broker {
        let topics = by_topic(planned.keys().copied()).into_iter();
        let topics = topics.map(|(topic, partitions)| DescribableLogDirTopic {
            topic: text(topic),
            partitions,
        });
        let request = DescribeLogDirsRequest {
            topics: Some(topics.collect()),
        };
        let Ok(Ok(dirs)) = timeout(PATIENCE_FOR_SIZES, cluster.try_node(broker, &request)).await
        else {
            silent.push(broker);
            continue;
        };
        for (name, bytes) in replica_sizes(&dirs) {
            copied += planned.get(&name).map_or(0, |planned| bytes.min(*planned));
        }
    }
    (copied, silent)
}

/// Gives the partitions their preferred leaders, and checks the outcome.
async fn finish(
    cluster: &Cluster,
    drain: &[i32],
    survey: &Survey,
    moves: &[Move],
    reorders: &[&Move],
) -> Result<()> {
    for some in reorders.chunks(PER_REQUEST) {
        start(cluster, some).await?;
    }
    let moved = moves.iter().map(|it| &it.name);
    let to_elect = Vec::from_iter(BTreeSet::from_iter(moved.chain(&survey.wrongly_led)));
    for some in to_elect.chunks(PER_REQUEST) {
        let partitions = some.iter().copied().cloned().collect();
        for (partition, error) in elect_preferred(cluster, &partitions).await? {
            if !error.is(UNKNOWN_TOPIC) {
                warn_and_fail(&format!(
                    "{partition} keeps its leader for now, because the preferred leader election failed: {}",
                    error.message
                ));
            }
        }
    }
    let replicas = until_shown(cluster, moves).await?;
    for id in drain {
        let left = replicas.values().filter(|it| it.contains(id)).count();
        ensure!(
            left == 0,
            "Broker {id} was assigned {left} replica(s) while it was being drained. Cordon it, and run the command again."
        );
    }
    Ok(())
}

/// Waits until the metadata shows the moves, and returns the replicas of all partitions.
async fn until_shown(
    cluster: &Cluster,
    moves: &[Move],
) -> Result<BTreeMap<TopicPartition, Vec<i32>>> {
    let look = async || {
        let mut replicas = BTreeMap::new();
        for topic in cluster.metadata(None).await?.topics {
            let name = topic.name.unwrap_or_default();
            for partition in topic.partitions {
                let ids = Vec::from_iter(partition.replica_nodes.iter().map(|id| id.0));
                replicas.insert(
                    TopicPartition::new(name.0.as_str(), partition.partition_index),
                    ids,
                );
            }
        }
        let differs = |it: &&Move| replicas.get(&it.name).is_some_and(|ids| *ids != it.to);
        match moves.iter().find(differs) {
            None => Ok(replicas),
            Some(one) => {
                let text = format!(
                    "{} does not have the planned replicas; another client may have reassigned it",
                    one.name
                );
                // Retriable, since a broker learns of a change after the controller.
                Err(KafkaError::with_text(ResponseError::RequestTimedOut, &text))
            }
        }
    };
    Ok(cluster.retry("metadata", look).await?)
}
