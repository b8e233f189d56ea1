//! AlterPartitionReassignments and ListPartitionReassignments (KIP-455): moving a partition's
//! replicas to other brokers.
//!
//! The request only adds the new replicas to the assignment. The old ones are dropped by the later
//! ISR change that brings the last new replica in sync, in `partition_change`.
//!
//! # Invariants
//!
//! - A reassignment drops no replica until every new one, observers aside, is in the ISR, and
//!   those that stay in the ISR are enough to commit.
//! - The effective `min.insync.replicas` changes only when a reassignment completes.
//! - A cancellation is a reassignment that removes exactly what was being added. It drops those
//!   replicas only when enough of the original ones have every committed record.
//!
//! # Example: from [1, 2, 3] to [2, 3, 4]
//!
//! | event | replicas | adding | removing | ISR | leader (epoch) |
//! |---|---|---|---|---|---|
//! | at first | 1, 2, 3 | | | 1, 2, 3 | 1 (5) |
//! | the request | 2, 3, 4, 1 | 4 | 1 | 1, 2, 3 | 1 (5) |
//! | broker 1 proposes broker 4 for the ISR | 2, 3, 4 | | | 2, 3, 4 | 2 (6) |

use std::collections::BTreeSet;

use highwater_types::{BrokerId, TopicId};

use super::election_context::ElectionContext;
use super::error::{ClusterError, EntryResult, check_record_count};
use super::image::{ClusterImage, PartitionImage};
use super::observers::check_first_replica;
use super::partition_change::{PartitionChangeBuilder, is_cancelled};
use super::placement::validate_manual_assignment;
use super::records::MetadataRecord;
use super::topic_rules::{MIN_INSYNC_REPLICAS, ReplicationDefaults, TopicRules};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reassignment {
    pub topic: String,
    pub partition: i32,
    /// The target replicas, the preferred leader first; `None` cancels the reassignment in
    /// progress.
    pub replicas: Option<Vec<i32>>,
}

/// Decides an AlterPartitionReassignments request. Returns its records, and a result for each
/// entry, in order. An error refuses the whole request. Unless `allow_replication_factor_change`,
/// the number of replicas must stay the same (KIP-860).
pub fn alter_partition_reassignments(
    context: ElectionContext<'_>,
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
                    "The partition {}-{} appears more than once in the request.",
                    reassignment.topic, reassignment.partition
                )));
            }
            let record = reassign(context, reassignment, allow_replication_factor_change)?;
            records.extend(record);
            Ok(())
        })
        .collect();
    check_record_count(records.len())?;
    Ok((records, results))
}

/// Validates one entry, and returns the record that starts, changes or cancels its reassignment;
/// `None` if nothing changes.
fn reassign(
    context: ElectionContext<'_>,
    reassignment: &Reassignment,
    allow_replication_factor_change: bool,
) -> Result<Option<MetadataRecord>, ClusterError> {
    let image = context.image;
    let (name, id) = (&reassignment.topic, reassignment.partition);
    let unknown = ClusterError::UnknownTopicOrPartition;
    let Some(topic) = image.topic(name) else {
        return Err(unknown(format!("Unable to find a topic named {name}.")));
    };
    let Some(partition) = topic.partition(id) else {
        return Err(unknown(format!("Unable to find partition {name}:{id}.")));
    };
    let rules = context.rules(topic);
    let builder = PartitionChangeBuilder::new(context, &rules, id, partition);
    let builder = match &reassignment.replicas {
        None => cancel(builder, &rules, partition)?,
        Some(target) => {
            validate_manual_assignment(image, target, None)?;
            if !allow_replication_factor_change {
                check_replication_factor(partition, target)?;
            }
            let target: Vec<BrokerId> = target.iter().copied().map(BrokerId).collect();
            check_first_replica(&target, &rules.observers)?;
            retarget(builder, &rules, partition, target)
        }
    };
    Ok(builder.build().map(MetadataRecord::from))
}

/// Sets `builder` up to reassign `partition` to `target`: the replicas become the target followed
/// by those to be removed.
fn retarget<'a>(
    builder: PartitionChangeBuilder<'a>,
    rules: &TopicRules,
    partition: &PartitionImage,
    target: Vec<BrokerId>,
) -> PartitionChangeBuilder<'a> {
    let difference = |of: &[BrokerId], without: &[BrokerId]| -> Vec<BrokerId> {
        let ids: BTreeSet<BrokerId> = of.iter().copied().collect();
        ids.into_iter().filter(|id| !without.contains(id)).collect()
    };
    let removing = difference(&partition.replicas, &target);
    // What an earlier reassignment was adding stays marked, even if this one removes it. Otherwise
    // an unfinished copy would pass for an original replica.
    let mut adding = difference(&target, &partition.replicas);
    adding.extend(&partition.adding_replicas);
    adding.sort_unstable();
    // Naming the original replicas waits for all of them, so it must not look like a cancellation,
    // unless they are so few that a cancellation needs them all too.
    if is_cancelled(&adding, &removing) && rules.potential_isr(&target) >= rules.min_insync_replicas
    {
        adding.clear();
    }
    let mut replicas = target;
    replicas.extend(&removing);
    builder
        .target_replicas(replicas)
        .target_removing(removing)
        .target_adding(adding)
}

/// Sets `builder` up to cancel the reassignment, by marking the added replicas for removal. They
/// may have committed records that too few of the original replicas have. So they go only when
/// enough of those are in sync, which is usually with this very change.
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

/// The records that follow `config_changes` and complete the reassignments which have waited only
/// for the previous `min.insync.replicas`. Nothing else may ever change those partitions.
pub fn complete_after_config_changes(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    config_changes: &[MetadataRecord],
) -> Result<Vec<MetadataRecord>, ClusterError> {
    let sets_minimum = |record: &MetadataRecord| match record {
        MetadataRecord::Config(config) => config.name == MIN_INSYNC_REPLICAS,
        _ => false,
    };
    if !config_changes.iter().any(sets_minimum) {
        return Ok(Vec::new());
    }
    let (image, _) = image
        .apply(config_changes, image.offset(), image.epoch())
        .map_err(|error| ClusterError::UnknownServerError(error.to_string()))?;
    let context = ElectionContext::without_reports(&image, defaults);
    let changes = context.changes(
        // Without a leader, a replica that is being removed may be the only one that returns.
        |partition| partition.is_reassigning() && partition.leader.is_some(),
        |rules, id, partition| PartitionChangeBuilder::new(context, rules, id, partition).build(),
    );
    Ok(changes.collect())
}

/// Refuses a `target` with another number of replicas than the partition has, not counting those
/// that are being removed.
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

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OngoingReassignment {
    pub partition: i32,
    /// All replicas, including those being added and removed.
    pub replicas: Vec<BrokerId>,
    pub adding_replicas: Vec<BrokerId>,
    pub removing_replicas: Vec<BrokerId>,
}

/// The reassignments in progress, by topic, among `partitions` or with `None` among all. Topics and
/// partitions without one, and unknown ones, are left out.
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
