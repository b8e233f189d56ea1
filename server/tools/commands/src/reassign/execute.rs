//! Starts and cancels reassignments.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::time::Duration;

use anyhow::{Result, bail};
use highwater_cluster_client::admin::{Cluster, KafkaError, TopicPartition, by_topic, requests};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse,
};

use super::arguments::ReassignPartitionsArguments;

use super::plan::{Assignment, Directories, Plan, format};
use super::{Terse, generate, log_dirs, throttle};
use crate::lists::joined;
use crate::topics::list_reassignments;

/// How long the controller may take.
const TIMEOUT_MS: i32 = 60_000;

pub(super) async fn execute(
    arguments: &ReassignPartitionsArguments,
    plan: &Plan,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let proposed = plan.assignment()?;
    let under_way = list_reassignments(cluster, None).await?;
    if !arguments.additional && !under_way.is_empty() {
        bail!(Terse(
            "Cannot execute because there is an existing partition assignment.  Use --additional to override this \
             and create a new partition assignment in addition to the existing one. The --additional flag can also \
             be used to change the throttle by resubmitting the current reassignment."
                .to_owned(),
        ));
    }
    let nodes = cluster.nodes().await?;
    let mut brokers = proposed.values().flatten();
    if let Some(unknown) = brokers.find(|id| nodes.iter().all(|node| node.id != **id)) {
        bail!("Unknown broker id {unknown}");
    }
    let current = current(cluster, &proposed).await?;
    let directories = log_dirs::current(cluster, &current).await?;
    writeln!(
        out,
        "Current partition replica assignment\n\n{}\n\nSave this to use as the --reassignment-json-file option during \
         rollback",
        format(&current, &directories)?
    )?;
    let rate = arguments.throttle;
    let directory_rate = arguments.replica_alter_log_dirs_throttle;
    if rate >= 0 || directory_rate >= 0 {
        writeln!(
            out,
            "Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle is \
             removed."
        )?;
    }
    if rate >= 0 {
        throttle::between_brokers(cluster, &under_way, &proposed, &current, rate, out).await?;
    }
    if directory_rate >= 0 {
        let brokers = plan.directories.keys().map(|replica| replica.broker);
        let brokers: BTreeSet<_> = brokers.collect();
        throttle::between_directories(cluster, &brokers, directory_rate, out).await?;
    }
    let wanted = proposed
        .iter()
        .map(|(partition, replicas)| (partition.clone(), Some(replicas.clone())));
    let may_change_factor = !arguments.disallow_replication_factor_change;
    let errors = alter(cluster, &wanted.collect(), may_change_factor).await?;
    if !errors.is_empty() {
        let text = format!("Error reassigning partition(s):\n{}", lines(&errors));
        bail!(Terse(text));
    }
    writeln!(
        out,
        "Successfully started partition reassignment{} for {}",
        if proposed.len() == 1 { "" } else { "s" },
        joined(proposed.keys())
    )?;
    if !plan.directories.is_empty() {
        let timeout = Duration::from_millis(arguments.timeout);
        log_dirs::execute(cluster, &plan.directories, timeout, out).await?;
    }
    Ok(())
}

/// The replicas that the partitions have now.
async fn current(cluster: &Cluster, proposed: &Assignment) -> Result<Assignment, KafkaError> {
    let topics = Vec::from_iter(by_topic(proposed.keys()).into_keys());
    let mut current = generate::assignment(&generate::describe(cluster, &topics).await?);
    current.retain(|partition, _| proposed.contains_key(partition));
    let missing = proposed.keys().filter(|it| !current.contains_key(it));
    let missing = Vec::from_iter(missing.map(ToString::to_string)).join(", ");
    if !missing.is_empty() {
        let text = format!("Unable to find partition: {missing}");
        return Err(KafkaError::with_text(
            ResponseError::UnknownTopicOrPartition,
            &text,
        ));
    }
    Ok(current)
}

/// Cancels the plan's reassignments that are in progress.
pub(super) async fn cancel(
    arguments: &ReassignPartitionsArguments,
    plan: &Plan,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let partitions = BTreeSet::from_iter(plan.entries.iter().map(|entry| entry.0.clone()));
    let partitions = Vec::from_iter(partitions);
    let under_way = list_reassignments(cluster, Some(&partitions)).await?;
    if under_way.is_empty() {
        writeln!(
            out,
            "None of the specified partition reassignments are active."
        )?;
    } else {
        let wanted = under_way.keys().map(|partition| (partition.clone(), None));
        let errors = alter(cluster, &wanted.collect(), true).await?;
        if !errors.is_empty() {
            bail!(Terse(format!(
                "Error cancelling partition reassignment{} for:\n{}",
                if errors.len() == 1 { "" } else { "s" },
                lines(&errors)
            )));
        }
        writeln!(
            out,
            "Successfully cancelled partition reassignment{} for: {}",
            if under_way.len() == 1 { "" } else { "s" },
            joined(under_way.keys())
        )?;
    }
    let replica_dirs = log_dirs::replica_dirs(cluster, plan.directories.keys().cloned()).await?;
    let moving = replica_dirs
        .into_iter()
        .filter(|(_, place)| place.future.is_some());
    let moving: Directories = moving
        .filter_map(|(replica, place)| Some((replica, place.current?)))
        .collect();
    if moving.is_empty() {
        // Kafka's tool also prints no newline here.
        write!(out, "None of the specified partition moves are active.")?;
    } else {
        let timeout = Duration::from_millis(arguments.timeout);
        log_dirs::execute(cluster, &moving, timeout, out).await?;
    }
    if !arguments.preserve_throttles {
        throttle::clear(cluster, &plan.entries, out).await?;
    }
    Ok(())
}

fn lines(errors: &BTreeMap<TopicPartition, KafkaError>) -> String {
    let lines = errors
        .iter()
        .map(|(partition, error)| format!("{partition}: {}", error.message));
    lines.collect::<Vec<_>>().join("\n")
}

/// New replicas by partition; without any, the reassignment of the partition is cancelled.
pub(crate) type Wanted = BTreeMap<TopicPartition, Option<Vec<i32>>>;

/// Sends AlterPartitionReassignments, and returns the errors of the rejected partitions.
pub(crate) async fn alter(
    cluster: &Cluster,
    wanted: &Wanted,
    may_change_factor: bool,
) -> Result<BTreeMap<TopicPartition, KafkaError>, KafkaError> {
    let request = request(wanted, may_change_factor);
    let response = cluster
        .call_controller("alterPartitionReassignments", &request)
        .await?;
    KafkaError::check(response.error_code, response.error_message.as_deref())?;
    Ok(refused(&response))
}

fn request(wanted: &Wanted, may_change_factor: bool) -> AlterPartitionReassignmentsRequest {
    let partitions = wanted
        .iter()
        .map(|(name, replicas)| (name.topic.as_str(), name.partition, replicas.as_deref()));
    requests::reassign(partitions, TIMEOUT_MS)
        .with_allow_replication_factor_change(may_change_factor)
}

fn refused(response: &AlterPartitionReassignmentsResponse) -> BTreeMap<TopicPartition, KafkaError> {
    let topics = response.responses.iter();
    let refused = topics.flat_map(|topic| {
        topic.partitions.iter().filter_map(|partition| {
            let text = partition.error_message.as_deref();
            let error = KafkaError::check(partition.error_code, text).err()?;
            let key = TopicPartition::new(topic.name.0.as_str(), partition.partition_index);
            Some((key, error))
        })
    });
    refused.collect()
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::BrokerId;

    use super::*;

    #[test]
    fn partitions_without_replicas_are_cancelled() {
        let wanted = Wanted::from([
            (TopicPartition::new("t", 0), Some(vec![2, 3])),
            (TopicPartition::new("t", 1), None),
        ]);
        let request = request(&wanted, false);
        assert!(!request.allow_replication_factor_change);
        let partitions = &request.topics[0].partitions;
        assert_eq!(partitions[0].replicas, Some(vec![BrokerId(2), BrokerId(3)]));
        assert_eq!(partitions[1].replicas, None);
    }
}
