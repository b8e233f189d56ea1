//! ElectLeaders: the elections that an operator asks for. The choice of the leader itself is in `partition_change`.

use std::collections::BTreeSet;

use super::election_context::ElectionContext;
use super::error::{ClusterError, EntryResult, check_record_count};
use super::image::{PartitionImage, TopicImage};
use super::partition_change::{
    Election, LastResort, PartitionChangeBuilder, is_less_fit_than_leader,
};
use super::records::{MetadataRecord, PartitionChangeRecord};
use super::topic_rules::TopicRules;
use super::unclean_recovery::UncleanRecovery;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ElectionType {
    /// Gives the leadership back to the preferred replica, if that is in sync.
    Preferred,
    /// Elects a live replica for a partition without a leader, even one that lacks committed
    /// records.
    Unclean,
}

impl ElectionType {
    /// The kind with Kafka's id.
    pub fn from_id(id: i8) -> Result<Self, ClusterError> {
        match id {
            0 => Ok(Self::Preferred),
            1 => Ok(Self::Unclean),
            other => Err(ClusterError::InvalidRequest(format!(
                "Unknown election type {other}"
            ))),
        }
    }
}

/// A partition of an ElectLeaders request, and its result.
pub type PartitionElection = (i32, EntryResult);

/// The results of one topic.
pub type TopicElections = (String, Vec<PartitionElection>);

/// Decides an ElectLeaders request. Returns the records of the elections, and the results.
/// `partitions` lists topics with their partitions; `None` means all, and then those that need no
/// election are left out of the results. An error refuses the whole request.
///
/// An unclean election takes the live replica with the most complete log, as far as brokers have
/// reported their logs to `recovery`.
pub fn elect_leaders(
    context: ElectionContext<'_>,
    recovery: &UncleanRecovery,
    election_type: ElectionType,
    partitions: Option<&[(String, Vec<i32>)]>,
) -> Result<(Vec<MetadataRecord>, Vec<TopicElections>), ClusterError> {
    let image = context.image;
    let elect_now = |rules: &TopicRules, index: i32, partition: &PartitionImage| {
        let best = match election_type {
            ElectionType::Preferred => None,
            ElectionType::Unclean => recovery.best_live_replica(context, rules, index, partition),
        };
        let chosen = best.as_ref().map(|best| best.last_resort());
        let last_resort = chosen.unwrap_or(LastResort::Uncontested);
        elect(context, rules, index, partition, election_type, last_resort).map(|election| {
            let election = MetadataRecord::from(election);
            let deletion = best.and_then(|best| best.deletion_before(image, &election));
            deletion.into_iter().chain([election])
        })
    };
    let mut records = Vec::new();
    let mut results: Vec<TopicElections> = Vec::new();
    match partitions {
        None => {
            for topic in image.topics() {
                let rules = context.rules(topic);
                let mut of_topic = Vec::new();
                for (index, partition) in topic.partitions.iter().enumerate() {
                    let elected = elect_now(&rules, index as i32, partition);
                    let elected = elected.map(|new| records.extend(new));
                    if elected != Err(ClusterError::ElectionNotNeeded) {
                        of_topic.push((index as i32, elected));
                    }
                }
                results.push((topic.name.to_string(), of_topic));
            }
        }
        Some(topics) => {
            let mut elected_before: BTreeSet<(&str, i32)> = BTreeSet::new();
            for (name, ids) in topics {
                let topic = image.topic(name);
                let rules = topic.map(|topic| context.rules(topic));
                let mut of_topic = Vec::with_capacity(ids.len());
                for id in ids {
                    let elected = if elected_before.contains(&(name.as_str(), *id)) {
                        Err(ClusterError::ElectionNotNeeded)
                    } else {
                        find(topic.map(|topic| &**topic), name, *id).and_then(|partition| {
                            let rules = rules.as_ref().ok_or_else(ClusterError::unknown_topic)?;
                            elect_now(rules, *id, partition)
                        })
                    };
                    let elected = elected.map(|new| {
                        records.extend(new);
                        elected_before.insert((name, *id));
                    });
                    of_topic.push((*id, elected));
                }
                results.push((name.clone(), of_topic));
            }
        }
    }
    check_record_count(records.len())?;
    Ok((records, results))
}

/// Partition `id` of `topic`, or UNKNOWN_TOPIC_OR_PARTITION with the topic's `name`.
fn find<'a>(
    topic: Option<&'a TopicImage>,
    name: &str,
    id: i32,
) -> Result<&'a PartitionImage, ClusterError> {
    let unknown = ClusterError::UnknownTopicOrPartition;
    let topic = topic.ok_or_else(|| unknown(format!("No such topic as {name}")))?;
    let partition = topic.partition(id);
    Ok(partition.ok_or_else(|| unknown(format!("No such partition as {name}-{id}")))?)
}

/// The record of one preferred or unclean election, or the error that says that it is not needed or
/// has no candidate.
pub(super) fn elect(
    context: ElectionContext<'_>,
    rules: &TopicRules,
    partition_id: i32,
    partition: &PartitionImage,
    election_type: ElectionType,
    last_resort: LastResort,
) -> Result<PartitionChangeRecord, ClusterError> {
    let (is_needed, election, unavailable) = match election_type {
        ElectionType::Preferred => (
            !rules.has_preferred_leader(partition),
            Election::Preferred,
            ClusterError::PreferredLeaderNotAvailable,
        ),
        ElectionType::Unclean => (
            // The only broker of a cluster stays the leader of a replica whose directory is gone.
            partition
                .leader
                .is_none_or(|leader| !context.image.has_online_directory(leader, partition)),
            Election::Unclean,
            ClusterError::EligibleLeadersNotAvailable,
        ),
    };
    if !is_needed {
        return Err(ClusterError::ElectionNotNeeded);
    }
    let preferred = rules.preferred_leader(&partition.replicas);
    if election == Election::Preferred
        && preferred.is_some_and(|id| is_less_fit_than_leader(context, partition, id))
    {
        return Err(unavailable);
    }
    let change =
        PartitionChangeBuilder::new(context, rules, partition_id, partition).election(election);
    let last_resort = change.beginning_anew().unwrap_or(last_resort);
    change.build_with(last_resort).ok_or(unavailable)
}
