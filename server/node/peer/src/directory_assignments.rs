//! Tells the active controller where replicas are, and which cannot be used (KIP-858).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use highwater_controller::ControllerHandle;
use highwater_host::clock;
use highwater_replication::cluster::assign_dirs::DirectoryAssignment;
use highwater_replication::log_at;
use highwater_replication::runtime::outage::Outage;
use highwater_replication::runtime::replica_manager::ReplicaManager;
use kafka_protocol::messages::assign_replicas_to_dirs_request::{
    DirectoryData, PartitionData, TopicData,
};
use kafka_protocol::messages::{AssignReplicasToDirsRequest, BrokerId};
use tokio::time::timeout;
use uuid::Uuid;

use super::controller_channel::ControllerChannel;

/// The most replicas in one request, as in Kafka.
const MAX_ASSIGNMENTS: usize = 2250;
/// The backoff before what the controller did not take is sent again.
const RETRY_BACKOFF: Duration = Duration::from_secs(1);

/// Tells the controller of replicas as [`ReplicaManager::wanted_assignments`] wants, as long as the broker runs. It
/// begins once the broker is registered.
pub async fn tell_directories(
    replicas: Arc<ReplicaManager>,
    controller: ControllerHandle,
    channel: ControllerChannel,
) {
    loop {
        send_assignments(&replicas, &controller, &channel).await;
        // What the controller took comes back as metadata.
        replicas.context().places_changed().await;
    }
}

/// Sends the assignments that are wanted now, until the controller has accepted them.
pub async fn send_assignments(
    replicas: &ReplicaManager,
    controller: &ControllerHandle,
    channel: &ControllerChannel,
) {
    let mut epochs = controller.watch_broker_epoch();
    // The sender lives as long as the handle.
    let _ = epochs.wait_for(|epoch| epoch.0 >= 0).await;
    let mut outage = Outage::default();
    while !report(
        &replicas.wanted_assignments(),
        controller,
        channel,
        &mut outage,
    )
    .await
    {
        // A change or the time, whichever is first.
        let _ = timeout(RETRY_BACKOFF, replicas.context().places_changed()).await;
    }
}

/// Whether the controller took all of it.
async fn report(
    wanted: &[DirectoryAssignment],
    controller: &ControllerHandle,
    channel: &ControllerChannel,
    outage: &mut Outage,
) -> bool {
    for assignments in wanted.chunks(MAX_ASSIGNMENTS) {
        let request = request(controller, assignments);
        let response = match channel.call(&request).await {
            Ok(response) => response,
            Err(error) => {
                let level = outage.on_failure(clock::now());
                log_at!(level, %error, "cannot send the replicas' log directory assignments to the controller, \
                     retrying");
                return false;
            }
        };
        let partitions = response
            .directories
            .iter()
            .flat_map(|directory| &directory.topics)
            .flat_map(|topic| &topic.partitions);
        let refused = partitions
            .map(|partition| partition.error_code)
            .chain([response.error_code])
            .find(|error_code| *error_code != 0);
        if let Some(error_code) = refused {
            let error = highwater_wire::kafka_names::error_name(error_code);
            tracing::warn!(
                error_code,
                error,
                "the controller rejected the replicas' log directory assignments, retrying"
            );
            return false;
        }
        tracing::info!(
            replicas = assignments.len(),
            "sent the replicas' log directory assignments to the controller"
        );
    }
    true
}

fn request(
    controller: &ControllerHandle,
    assignments: &[DirectoryAssignment],
) -> AssignReplicasToDirsRequest {
    let mut by_directory: BTreeMap<Uuid, BTreeMap<Uuid, Vec<PartitionData>>> = BTreeMap::new();
    for assignment in assignments {
        let topics = by_directory.entry(assignment.directory).or_default();
        let partitions = topics.entry(assignment.topic_id.0).or_default();
        partitions.push(PartitionData::default().with_partition_index(assignment.partition));
    }
    let directories = by_directory.into_iter().map(|(id, topics)| {
        let topics = topics.into_iter().map(|(topic_id, partitions)| {
            TopicData::default()
                .with_topic_id(topic_id)
                .with_partitions(partitions)
        });
        DirectoryData::default()
            .with_id(id)
            .with_topics(topics.collect())
    });
    AssignReplicasToDirsRequest::default()
        .with_broker_id(BrokerId(controller.broker_id().0))
        .with_broker_epoch(controller.broker_epoch().0)
        .with_directories(directories.collect())
}
