//! AssignReplicasToDirs: a broker reports which log directory holds a replica, or that the replica
//! is lost (KIP-858).

use std::collections::BTreeMap;

use highwater_types::{BrokerEpoch, BrokerId, TopicId};
use uuid::Uuid;

use super::brokers::check_broker_epoch;
use super::election_context::ElectionContext;
use super::error::{ClusterError, EntryResult};
use super::image::PartitionImage;
use super::partition_change::{PartitionChangeBuilder, Transition};
use super::records::MetadataRecord;

/// The log directory of one replica of the reporting broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DirectoryAssignment {
    pub directory: Uuid,
    pub topic_id: TopicId,
    pub partition: i32,
}

/// Decides an AssignReplicasToDirs request. Returns its records, and a result for each assignment,
/// in order. A replica in an offline directory leaves the ISR and stops leading. An error refuses
/// the whole request.
pub fn assign_replicas_to_dirs(
    context: ElectionContext<'_>,
    broker_id: BrokerId,
    broker_epoch: BrokerEpoch,
    assignments: &[DirectoryAssignment],
) -> Result<(Vec<MetadataRecord>, Vec<EntryResult>), ClusterError> {
    let image = context.image;
    check_broker_epoch(image, broker_id, broker_epoch)?;
    let mut records = Vec::new();
    // If a partition is named twice, the second entry is applied to the result of the first.
    let mut after: BTreeMap<(TopicId, i32), PartitionImage> = BTreeMap::new();
    let mut results = Vec::with_capacity(assignments.len());
    for assignment in assignments {
        let key = (assignment.topic_id, assignment.partition);
        let Some(topic) = image.topic_by_id(assignment.topic_id) else {
            results.push(Err(ClusterError::UnknownTopicId));
            continue;
        };
        let partition = match (after.get(&key), topic.partition(assignment.partition)) {
            (Some(partition), _) => partition,
            (None, Some(partition)) => &**partition,
            (None, None) => {
                results.push(Err(ClusterError::unknown_topic()));
                continue;
            }
        };
        if !partition.replicas.contains(&broker_id) {
            results.push(Err(ClusterError::NotLeaderOrFollower(format!(
                "broker {broker_id} has no replica of {}-{}",
                topic.name, assignment.partition
            ))));
            continue;
        }
        let rules = context.rules(topic);
        let mut builder =
            PartitionChangeBuilder::new(context, &rules, assignment.partition, partition)
                .target_directory(broker_id, assignment.directory);
        if !image.is_directory_online(broker_id, assignment.directory) {
            builder = builder
                .election_of_topic()
                .transition(Transition::Departs(broker_id));
        }
        if let Some(record) = builder.build() {
            let mut changed = partition.clone();
            changed
                .merge(&record)
                .map_err(|error| ClusterError::UnknownServerError(error.to_string()))?;
            after.insert(key, changed);
            records.push(record.into());
        }
        results.push(Ok(()));
    }
    Ok((records, results))
}
