//! Elections that no broker's failure causes: those of an ElectLeaders request, and the
//! controller's periodic ones. The choice of the leader itself is in `partition_change`.

use std::collections::BTreeSet;

use highwater_types::BrokerId;

use super::error::{ClusterError, EntryResult, check_record_count};
use super::full_disks::has_less_room_than_leader;
use super::image::{ClusterImage, PartitionImage, TopicImage};
use super::liveness::BrokerLiveness;
use super::partition_change::{Election, PartitionChangeBuilder};
use super::records::MetadataRecord;
use super::topic_rules::{ReplicationDefaults, TopicRules};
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
pub fn elect_leaders(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    election_type: ElectionType,
    partitions: Option<&[(String, Vec<i32>)]>,
) -> Result<(Vec<MetadataRecord>, Vec<TopicElections>), ClusterError> {
    let no_reports = UncleanRecovery::default();
    elect_leaders_by_log_ends(image, defaults, &no_reports, election_type, partitions)
}

/// Like [`elect_leaders`], but an unclean election takes the live replica with the most complete
/// log, as far as brokers have reported their logs to `recovery`.
pub fn elect_leaders_by_log_ends(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    recovery: &UncleanRecovery,
    election_type: ElectionType,
    partitions: Option<&[(String, Vec<i32>)]>,
) -> Result<(Vec<MetadataRecord>, Vec<TopicElections>), ClusterError> {
    elect_leaders_by_reports(image, defaults, recovery, None, election_type, partitions)
}

/// Like [`elect_leaders_by_log_ends`], but a preferred leader is not available while its disk has
/// less room than the current leader's, as far as brokers have told `liveness`.
#[doc(hidden)]
pub fn elect_leaders_by_reports(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    recovery: &UncleanRecovery,
    liveness: Option<&BrokerLiveness>,
    election_type: ElectionType,
    partitions: Option<&[(String, Vec<i32>)]>,
) -> Result<(Vec<MetadataRecord>, Vec<TopicElections>), ClusterError> {
    let elect_now = |rules: &TopicRules, index: i32, partition: &PartitionImage| {
        let best = match election_type {
            ElectionType::Preferred if preferred_lacks_room(image, liveness, rules, partition) => {
                return Err(ClusterError::PreferredLeaderNotAvailable);
            }
            ElectionType::Preferred => None,
            ElectionType::Unclean => recovery.best_live_replica(image, rules, index, partition),
        };
        let leader = best.as_ref().map(|best| best.leader);
        elect(image, rules, index, partition, election_type, leader).map(|election| {
            let deletion = best.and_then(|best| best.deletion_before(image, &election));
            deletion.into_iter().chain([election])
        })
    };
    let mut records = Vec::new();
    let mut results: Vec<TopicElections> = Vec::new();
    match partitions {
        None => {
            for topic in image.topics() {
                let rules = TopicRules::of(image, topic, defaults);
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
                let rules = topic.map(|topic| TopicRules::of(image, topic, defaults));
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

/// Whether the preferred leader's disk has less room than that of the current leader.
fn preferred_lacks_room(
    image: &ClusterImage,
    liveness: Option<&BrokerLiveness>,
    rules: &TopicRules,
    partition: &PartitionImage,
) -> bool {
    let known = liveness.zip(rules.preferred_leader(&partition.replicas));
    known.is_some_and(|(liveness, id)| has_less_room_than_leader(image, liveness, partition, id))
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
/// has no candidate. `unclean_leader` is the replica to take if none can lead without loss.
fn elect(
    image: &ClusterImage,
    rules: &TopicRules,
    partition_id: i32,
    partition: &PartitionImage,
    election_type: ElectionType,
    unclean_leader: Option<BrokerId>,
) -> Result<MetadataRecord, ClusterError> {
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
                .is_none_or(|leader| !image.has_online_directory(leader, partition)),
            Election::Unclean,
            ClusterError::EligibleLeadersNotAvailable,
        ),
    };
    if !is_needed {
        return Err(ClusterError::ElectionNotNeeded);
    }
    PartitionChangeBuilder::new(image, rules, partition_id, partition)
        .election(election)
        .unclean_leader(unclean_leader)
        .build_or_begin_anew()
        .map(MetadataRecord::from)
        .ok_or(unavailable)
}

/// The records that give leaderships back to preferred leaders that are in sync
/// (`auto.leader.rebalance.enable`), at most `max` in one pass. The flag says that there may be
/// more: then the next pass is due at once.
pub fn balance_leaders(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    max: usize,
) -> (Vec<MetadataRecord>, bool) {
    balance_leaders_by_reports(image, defaults, None, max)
}

/// Like [`balance_leaders`], but moves no leadership to a disk with less room, as far as brokers
/// have told `liveness`.
#[doc(hidden)]
pub fn balance_leaders_by_reports(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    liveness: Option<&BrokerLiveness>,
    max: usize,
) -> (Vec<MetadataRecord>, bool) {
    let imbalanced = |rules: &TopicRules, partition: &PartitionImage| {
        !rules.has_preferred_leader(partition)
            && !preferred_lacks_room(image, liveness, rules, partition)
    };
    elections(image, defaults, max, ElectionType::Preferred, imbalanced)
}

/// The records of unclean elections for leaderless partitions whose topic allows them, at most
/// `max` in one pass. The flag says that there may be more: then the next pass is due at once.
/// Partitions whose replicas' logs can be compared are left to [`UncleanRecovery`].
pub fn elect_unclean_leaders(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    max: usize,
) -> (Vec<MetadataRecord>, bool) {
    let electable = |rules: &TopicRules, partition: &PartitionImage| {
        partition.leader.is_none() && rules.unclean_leader_election
    };
    elections(image, defaults, max, ElectionType::Unclean, electable)
}

/// Tries an election of `election_type` in each partition for which `is_due` holds. Returns at most
/// `max` records, and whether the pass stopped at that limit.
fn elections(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    max: usize,
    election_type: ElectionType,
    is_due: impl Fn(&TopicRules, &PartitionImage) -> bool,
) -> (Vec<MetadataRecord>, bool) {
    let mut records = Vec::new();
    for topic in image.topics() {
        let rules = TopicRules::of(image, topic, defaults);
        for (index, partition) in topic.partitions.iter().enumerate() {
            if !is_due(&rules, partition) {
                continue;
            }
            if records.len() >= max {
                return (records, true);
            }
            records.extend(elect(image, &rules, index as i32, partition, election_type, None).ok());
        }
    }
    (records, false)
}
