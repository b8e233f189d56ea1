//! CreatePartitions: more partitions for topics that exist.

use std::collections::HashMap;

use super::create_topics::{MAX_PARTITIONS_PER_BATCH, all_fenced, manual_partition};
use super::error::{AdmitPartitions, ClusterError, check_record_count};
use super::image::{ClusterImage, TopicImage};
use super::placement::{
    PlacementRequest, Placer, new_partition, place, validate_manual_assignment,
};
use super::records::MetadataRecord;
use super::topic_name::COORDINATOR_TOPICS;
use super::topic_rules::{ReplicationDefaults, TopicRules};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MorePartitions {
    pub name: String,
    /// How many partitions the topic is to have in total.
    pub count: i32,
    /// The brokers of each additional partition; `None` to have them placed.
    pub assignments: Option<Vec<Vec<i32>>>,
}

/// A topic of the request, and its result.
pub type CreatePartitionsResult = (String, Result<(), ClusterError>);

/// Decides a CreatePartitions request. Returns the records of the new partitions, and a result for
/// each topic: first those that were named twice, then the others in the request's order. An error
/// refuses the whole request.
///
/// A topic is refused if the client's quota, `admit`, does not allow its new partitions.
///
/// # Errors
/// When the request needs more records than one batch may have.
pub fn create_partitions(
    image: &ClusterImage,
    topics: &[MorePartitions],
    admit: AdmitPartitions<'_>,
) -> Result<(Vec<MetadataRecord>, Vec<CreatePartitionsResult>), ClusterError> {
    let mut times: HashMap<&str, usize> = HashMap::with_capacity(topics.len());
    for topic in topics {
        *times.entry(&topic.name).or_default() += 1;
    }
    let mut records = Vec::new();
    let mut results: Vec<CreatePartitionsResult> = Vec::with_capacity(topics.len());
    let (once, repeated): (Vec<&MorePartitions>, Vec<&MorePartitions>) = topics
        .iter()
        .partition(|topic| times[topic.name.as_str()] == 1);
    for topic in repeated {
        // Removing the name answers it only once.
        if times.remove(topic.name.as_str()).is_some() {
            let error = ClusterError::InvalidRequest("Duplicate topic name.".to_owned());
            results.push((topic.name.clone(), Err(error)));
        }
    }
    let mut placer = Placer::new(image);
    for request in once {
        let result = match image.topic(&request.name) {
            None => Err(ClusterError::unknown_topic()),
            Some(topic) => add_partitions(image, &mut placer, topic, request),
        };
        let result = result.and_then(|added| {
            if admit(added.len()) {
                Ok(added)
            } else {
                Err(ClusterError::ThrottlingQuotaExceeded)
            }
        });
        let result = result.map(|added| {
            placer.count(&added);
            records.extend(added);
        });
        check_record_count(records.len())?;
        results.push((request.name.clone(), result));
    }
    Ok((records, results))
}

/// Validates the request for one topic, and returns the records of its new partitions, placed as
/// the client says or by `placer`.
fn add_partitions(
    image: &ClusterImage,
    placer: &mut Placer,
    topic: &TopicImage,
    request: &MorePartitions,
) -> Result<Vec<MetadataRecord>, ClusterError> {
    let current = topic.partitions.len() as i32;
    if request.count == current {
        return Err(ClusterError::InvalidPartitions(format!(
            "Topic already has {current} partition(s)."
        )));
    }
    if request.count < current {
        return Err(ClusterError::InvalidPartitions(format!(
            "The topic {} currently has {current} partition(s); {} would not be an increase.",
            request.name, request.count
        )));
    }
    if COORDINATOR_TOPICS.contains(&request.name.as_str()) {
        return Err(ClusterError::InvalidRequest(format!(
            "{} cannot get more partitions: the coordinators find the state of a group or a transaction by the \
             number of partitions, and would lose it.",
            request.name
        )));
    }
    let additional = request.count - current;
    if i64::from(additional) > MAX_PARTITIONS_PER_BATCH {
        return Err(ClusterError::PolicyViolation(
            "Excessively large number of additional partitions per request.".to_owned(),
        ));
    }
    if let Some(assignments) = &request.assignments
        && assignments.len() != additional as usize
    {
        return Err(ClusterError::InvalidReplicaAssignment(format!(
            "Attempted to add {additional} additional partition(s), but only {} assignment(s) were specified.",
            assignments.len()
        )));
    }
    let Some(first) = topic.partitions.first() else {
        return Err(ClusterError::UnknownServerError(format!(
            "Invalid state: topic {} appears to have no partitions.",
            topic.name
        )));
    };
    let replication_factor = first.replicas.len();
    let observers = TopicRules::of(image, topic, &ReplicationDefaults::default()).observers;
    let partitions = match &request.assignments {
        Some(assignments) => {
            let mut partitions = Vec::with_capacity(assignments.len());
            for (index, brokers) in assignments.iter().enumerate() {
                validate_manual_assignment(image, brokers, Some(replication_factor))?;
                let partition = current + index as i32;
                partitions.push(manual_partition(image, partition, brokers, &observers)?);
            }
            partitions
        }
        None => {
            let replication_factor = replication_factor as i16;
            let request = PlacementRequest {
                partition_count: additional,
                replication_factor,
                observers: &observers,
                existing: &topic.partitions,
            };
            let placed = place(image, placer, request)?;
            let placed = placed.into_iter().map(|replicas| {
                let partition = new_partition(image, replicas, &observers);
                partition.ok_or_else(|| all_fenced(replication_factor))
            });
            placed.collect::<Result<Vec<_>, _>>()?
        }
    };
    let numbered = partitions.iter().enumerate();
    Ok(numbered
        .map(|(index, partition)| partition.to_record(topic.id, current + index as i32).into())
        .collect())
}
