//! Observers, an extension of Highwater: replicas that follow and serve reads, but are never in the
//! ISR and never elected.
//!
//! A topic's `highwater.observer.replicas` lists brokers. Each replica of the topic on one of those
//! brokers is an observer.

use highwater_types::BrokerId;

use super::alter_partition::outdate_proposals;
use super::election_context::ElectionContext;
use super::error::ClusterError;
use super::image::{ClusterImage, PartitionImage, TopicImage};
use super::partition_change::PartitionChangeBuilder;
use super::records::MetadataRecord;
use super::topic_rules::{OBSERVER_REPLICAS, ReplicationDefaults};

/// Refuses observers that are not registered or named twice.
pub(super) fn check_observers(
    image: &ClusterImage,
    observers: &[BrokerId],
) -> Result<(), ClusterError> {
    for (index, id) in observers.iter().enumerate() {
        if image.broker(*id).is_none() {
            return invalid(format!("broker {id} is not registered"));
        }
        if observers[..index].contains(id) {
            return invalid(format!("broker {id} is named more than once"));
        }
    }
    Ok(())
}

/// Refuses an assignment whose first replica, the preferred leader, is an observer.
pub(super) fn check_first_replica(
    replicas: &[BrokerId],
    observers: &[BrokerId],
) -> Result<(), ClusterError> {
    match replicas.first() {
        Some(first) if observers.contains(first) => {
            Err(ClusterError::InvalidReplicaAssignment(format!(
                "The first replica, on broker {first}, would be the leader, but {OBSERVER_REPLICAS} makes it an \
                 observer."
            )))
        }
        _ => Ok(()),
    }
}

/// The partition changes for making `observers` the observers of `topic`: their replicas leave the
/// ISRs and stop leading. Refused if a partition would have no in-sync replica left.
pub(super) fn become_observers(
    image: &ClusterImage,
    topic: &TopicImage,
    observers: Vec<BrokerId>,
) -> Result<Vec<MetadataRecord>, ClusterError> {
    check_observers(image, &observers)?;
    let defaults = ReplicationDefaults::default();
    let context = ElectionContext::without_reports(image, &defaults);
    let mut rules = context.rules(topic);
    let mut former = std::mem::replace(&mut rules.observers, observers);
    former.retain(|id| !rules.is_observer(*id));
    let mut records = Vec::new();
    for (index, partition) in topic.partitions.iter().enumerate() {
        let counts = |id: &BrokerId| rules.is_observer(*id);
        let PartitionImage {
            isr,
            eligible_leader_replicas: elr,
            ..
        } = &**partition;
        let is_complete = isr.iter().chain(elr).any(counts);
        if !is_complete && !partition.crashed_elr.iter().any(counts) {
            // A proposal that was refused for an observer may arrive again, when that replica has fallen behind.
            if partition.replicas.iter().any(|id| former.contains(id)) {
                records.push(outdate_proposals(topic.id, index as i32));
            }
            continue;
        }
        let stay: Vec<BrokerId> = isr.iter().filter(|id| !counts(id)).copied().collect();
        if is_complete && stay.is_empty() {
            return invalid(format!(
                "partition {}-{index} would have no in-sync replica left",
                topic.name
            ));
        }
        let change = PartitionChangeBuilder::new(context, &rules, index as i32, partition);
        records.extend(change.target_isr(stay).build().map(MetadataRecord::from));
    }
    Ok(records)
}

/// INVALID_CONFIG for the topic's observers, with `reason`.
fn invalid<T>(reason: String) -> Result<T, ClusterError> {
    Err(ClusterError::InvalidConfig(format!(
        "Invalid value for configuration {OBSERVER_REPLICAS}: {reason}"
    )))
}
