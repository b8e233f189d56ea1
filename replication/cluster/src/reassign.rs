//! AlterPartitionReassignments and ListPartitionReassignments (KIP-455).
//!
//! The new replicas are added to the assignment; once all that stay are in sync, the others leave it. That last step is
//! taken by whatever change of the ISR makes it possible, in the rules of partition changes (`super::partition_change`).
//! A cancellation ends by the same step.

use std::collections::BTreeSet;

use highwater_types::{BrokerId, TopicId};

use super::error::{ClusterError, EntryResult, check_record_count};
use super::image::{ClusterImage, PartitionImage};
use super::observers::check_first_replica;
use super::partition_change::PartitionChangeBuilder;
use super::placement::validate_manual_assignment;
use super::records::MetadataRecord;
use super::topic_rules::{ReplicationDefaults, TopicRules};

/// What is asked for one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reassignment {
    pub topic: String,
    pub partition: i32,
    /// The replicas that it shall have, the preferred leader first; `None` to cancel what is going on.
    pub replicas: Option<Vec<i32>>,
}

/// The records of what can be done, and one result for each entry in its order. An error refuses the whole request.
/// Unless `allow_replication_factor_change`, the number of replicas must stay (KIP-860).
pub fn alter_partition_reassignments(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    reassignments: &[Reassignment],
    allow_replication_factor_change: bool,
) -> Result<(Vec<MetadataRecord>, Vec<EntryResult>), ClusterError> {
    let mut records = Vec::new();
    let mut changed: BTreeSet<(&str, i32)> = BTreeSet::new();
    let results = reassignments
        .iter()
        .map(|reassignment| {
            let key = (reassignment.topic.as_str(), reassignment.partition);
            if !changed.insert(key) {
                return Err(ClusterError::InvalidRequest(format!(
                    "The partition {}-{} is there more than once.",
                    reassignment.topic, reassignment.partition
                )));
            }
            let record = reassign(
                image,
                defaults,
                reassignment,
                allow_replication_factor_change,
            )?;
            records.extend(record);
            Ok(())
        })
        .collect();
    check_record_count(records.len())?;
    Ok((records, results))
}

fn reassign(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    reassignment: &Reassignment,
    allow_replication_factor_change: bool,
) -> Result<Option<MetadataRecord>, ClusterError> {
    let (name, id) = (&reassignment.topic, reassignment.partition);
    let unknown = ClusterError::UnknownTopicOrPartition;
    let Some(topic) = image.topic(name) else {
        return Err(unknown(format!("Unable to find a topic named {name}.")));
    };
    let Some(partition) = topic.partition(id) else {
        return Err(unknown(format!("Unable to find partition {name}:{id}.")));
    };
    let rules = TopicRules::of(image, topic, defaults);
    let builder = PartitionChangeBuilder::new(image, &rules, id, partition);
    let builder = match &reassignment.replicas {
        None => cancel(builder, &rules, partition)?,
        Some(target) => {
            validate_manual_assignment(image, target, None)?;
            if !allow_replication_factor_change {
                check_replication_factor(partition, target)?;
            }
            let target: Vec<BrokerId> = target.iter().copied().map(BrokerId).collect();
            check_first_replica(&target, &rules.observers)?;
            change(builder, partition, target)
        }
    };
    Ok(builder.build().map(MetadataRecord::from))
}

fn change<'a>(
    builder: PartitionChangeBuilder<'a>,
    partition: &PartitionImage,
    target: Vec<BrokerId>,
) -> PartitionChangeBuilder<'a> {
    let difference = |of: &[BrokerId], without: &[BrokerId]| -> Vec<BrokerId> {
        let ids: BTreeSet<BrokerId> = of.iter().copied().collect();
        ids.into_iter().filter(|id| !without.contains(id)).collect()
    };
    let removing = difference(&partition.replicas, &target);
    let mut adding = difference(&target, &partition.replicas);
    // What an earlier reassignment added stays noted, unless this one adds others or takes exactly those away again.
    if adding.is_empty() && !is_cancelled(&partition.adding_replicas, &removing) {
        adding.clone_from(&partition.adding_replicas);
    }
    let mut replicas = target;
    replicas.extend(&removing);
    builder
        .target_replicas(replicas)
        .target_removing(removing)
        .target_adding(adding)
}

/// Whether a reassignment was cancelled and waits for its original replicas: it removes exactly what it had added.
pub(super) fn is_cancelled(adding: &[BrokerId], removing: &[BrokerId]) -> bool {
    !adding.is_empty()
        && adding.len() == removing.len()
        && adding.iter().all(|id| removing.contains(id))
}

/// Marks the replicas that were being added for removal. They may have records that too few of the original ones have,
/// so they go only when enough of those are in sync, which is usually with this very change.
fn cancel<'a>(
    builder: PartitionChangeBuilder<'a>,
    rules: &TopicRules,
    partition: &PartitionImage,
) -> Result<PartitionChangeBuilder<'a>, ClusterError> {
    if !partition.is_reassigning() {
        return Err(ClusterError::NoReassignmentInProgress);
    }
    let added = &partition.adding_replicas;
    let mut replicas = partition.replicas.clone();
    replicas.retain(|id| !added.contains(id));
    if rules.preferred_leader(&replicas).is_none() {
        return Err(ClusterError::InvalidReplicaAssignment(
            "Invalid replica assignment: addingReplicas contains all replicas.".to_owned(),
        ));
    }
    replicas.extend(added);
    Ok(builder
        .target_replicas(replicas)
        .target_removing(added.clone()))
}

fn check_replication_factor(
    partition: &PartitionImage,
    target: &[i32],
) -> Result<(), ClusterError> {
    let stays = |id: &&BrokerId| !partition.removing_replicas.contains(id);
    let current = partition.replicas.iter().filter(stays).count();
    if current == target.len() {
        Ok(())
    } else {
        Err(ClusterError::InvalidReplicationFactor(format!(
            "The replication factor is changed from {current} to {}",
            target.len()
        )))
    }
}

/// A reassignment that is going on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OngoingReassignment {
    pub partition: i32,
    /// All replicas, those that come and those that go.
    pub replicas: Vec<BrokerId>,
    /// Those that come.
    pub adding_replicas: Vec<BrokerId>,
    /// Those that go.
    pub removing_replicas: Vec<BrokerId>,
}

/// The reassignments that are going on, by topic: of these partitions, or of all there are. Topics and partitions
/// without one, and unknown ones, are left out.
pub fn list_partition_reassignments(
    image: &ClusterImage,
    partitions: Option<&[(String, Vec<i32>)]>,
) -> Vec<(String, TopicId, Vec<OngoingReassignment>)> {
    let ongoing = |id: i32, partition: &PartitionImage| {
        partition.is_reassigning().then(|| OngoingReassignment {
            partition: id,
            replicas: partition.replicas.clone(),
            adding_replicas: partition.adding_replicas.clone(),
            removing_replicas: partition.removing_replicas.clone(),
        })
    };
    let mut topics: Vec<(String, TopicId, Vec<OngoingReassignment>)> = match partitions {
        None => image
            .topics()
            .map(|topic| {
                let numbered = topic.partitions.iter().enumerate();
                let of_topic = numbered.filter_map(|(id, partition)| ongoing(id as i32, partition));
                (topic.name.to_string(), topic.id, of_topic.collect())
            })
            .collect(),
        Some(asked) => asked
            .iter()
            .filter_map(|(name, ids)| {
                let topic = image.topic(name)?;
                let of_topic = ids
                    .iter()
                    .filter_map(|id| ongoing(*id, topic.partition(*id)?));
                Some((name.clone(), topic.id, of_topic.collect()))
            })
            .collect(),
    };
    topics.retain(|(_, _, of_topic)| !of_topic.is_empty());
    topics
}
