//! What happens to the partitions of a broker that is fenced, unfenced, shuts down, is unregistered
//! or loses a log directory.
//!
//! The records are ordered so that no prefix of them shows a fenced broker as a leader: a broker
//! gives up its partitions before it is fenced, and is unfenced before it is elected (KIP-841).

use highwater_types::{BrokerEpoch, BrokerId};
use uuid::Uuid;

use super::brokers::{check_broker_epoch, registered};
use super::error::ClusterError;
use super::image::{BrokerRegistration, ClusterImage, PartitionImage};
use super::partition_change::PartitionChangeBuilder;
use super::records::{
    BEGIN_SHUTDOWN, BrokerRegistrationChangeRecord, FENCE, MetadataRecord, UNFENCE,
    UnregisterBrokerRecord,
};
use super::topic_rules::{ReplicationDefaults, TopicRules};

/// A change of a broker's state, as far as it affects partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Transition {
    /// The broker leaves the ISR and cannot lead.
    Departs(BrokerId),
    /// The broker can lead again.
    Arrives(BrokerId),
    /// The broker may have lost records: it leaves the ISR and the eligible leader replicas.
    UncleanShutdown(BrokerId),
}

/// Adds to `records` the change that a broker's `transition` causes in each partition that
/// `is_affected` selects, with an election where one is needed. The order is by topic name and
/// partition.
pub(super) fn partition_changes(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    transition: Transition,
    is_affected: impl Fn(&PartitionImage) -> bool,
    records: &mut Vec<MetadataRecord>,
) {
    for topic in image.topics() {
        // The rules are read lazily, because most topics are not affected.
        let mut rules = None;
        for (partition_id, partition) in topic.partitions.iter().enumerate() {
            if !is_affected(partition) {
                continue;
            }
            let rules = rules.get_or_insert_with(|| TopicRules::of(image, topic, defaults));
            let builder = PartitionChangeBuilder::new(image, rules, partition_id as i32, partition)
                .election_of_topic();
            let change = match transition {
                Transition::Departs(broker) => builder.departing(broker).build(),
                Transition::Arrives(broker) => builder.arriving(broker).build_or_begin_anew(),
                Transition::UncleanShutdown(broker) => builder.unclean_shutdown(broker).build(),
            };
            records.extend(change.map(MetadataRecord::from));
        }
    }
}

/// The partition changes that take broker `id` out of every ISR and move its leaderships.
fn departures(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    id: BrokerId,
) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    partition_changes(
        image,
        defaults,
        Transition::Departs(id),
        in_isr(id),
        &mut records,
    );
    records
}

/// The records that fence a broker: it first leaves its ISRs and leaderships, and then is fenced.
pub fn fence_broker(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    id: BrokerId,
) -> Result<Vec<MetadataRecord>, ClusterError> {
    let broker = registered(image, id)?;
    let mut records = departures(image, defaults, id);
    records.push(registration_change(broker, |change| change.fenced = FENCE));
    Ok(records)
}

/// The records that unfence a registered broker, and then elect it where a partition has no leader
/// and the broker may lead.
pub fn unfence_broker(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    id: BrokerId,
    epoch: BrokerEpoch,
) -> Result<Vec<MetadataRecord>, ClusterError> {
    check_broker_epoch(image, id, epoch)?;
    let broker = registered(image, id)?;
    let mut records = vec![registration_change(broker, |change| {
        change.fenced = UNFENCE
    })];
    let has_no_leader = |partition: &PartitionImage| partition.leader.is_none();
    partition_changes(
        image,
        defaults,
        Transition::Arrives(id),
        has_no_leader,
        &mut records,
    );
    Ok(records)
}

/// The records that begin a broker's controlled shutdown: it is marked as shutting down, so that it
/// joins no ISR, and then gives up its leaderships and leaves its ISRs.
pub fn begin_controlled_shutdown(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    id: BrokerId,
) -> Result<Vec<MetadataRecord>, ClusterError> {
    let broker = registered(image, id)?;
    let mut records = Vec::new();
    if !broker.in_controlled_shutdown {
        records.push(registration_change(broker, |change| {
            change.in_controlled_shutdown = BEGIN_SHUTDOWN
        }));
    }
    records.extend(departures(image, defaults, id));
    Ok(records)
}

/// The records that remove a broker from the cluster: it leaves its ISRs and leaderships, and its
/// registration is deleted.
pub fn unregister_broker(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    id: BrokerId,
) -> Result<Vec<MetadataRecord>, ClusterError> {
    let broker = registered(image, id)?;
    let mut records = departures(image, defaults, id);
    records.push(
        UnregisterBrokerRecord {
            broker_id: id.0,
            broker_epoch: broker.epoch.0,
        }
        .into(),
    );
    Ok(records)
}

/// The records for log directories that a broker reports as offline (KIP-858): its replicas in them
/// leave the ISR and stop leading, and then the directories are dropped from its registration.
/// Empty if they were already offline.
pub fn take_directories_offline(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    id: BrokerId,
    offline: &[Uuid],
) -> Result<Vec<MetadataRecord>, ClusterError> {
    let broker = registered(image, id)?;
    let is_offline = |directory: &Uuid| offline.contains(directory);
    if !broker.log_dirs.iter().any(is_offline) {
        return Ok(Vec::new());
    }
    let mut records = Vec::new();
    let in_offline_directory = |partition: &PartitionImage| {
        let directory = partition.directory_of(id);
        is_offline(&directory) && broker.log_dirs.contains(&directory)
    };
    partition_changes(
        image,
        defaults,
        Transition::Departs(id),
        in_offline_directory,
        &mut records,
    );
    let online = broker
        .log_dirs
        .iter()
        .filter(|directory| !is_offline(directory));
    records.push(registration_change(broker, |change| {
        change.log_dirs = online.copied().collect()
    }));
    Ok(records)
}

/// A filter for the partitions that have broker `id` in their ISR.
pub(super) fn in_isr(id: BrokerId) -> impl Fn(&PartitionImage) -> bool {
    move |partition| partition.isr.contains(&id)
}

/// A record that changes the registration of `broker`, with the fields that `set` fills in.
fn registration_change(
    broker: &BrokerRegistration,
    set: impl FnOnce(&mut BrokerRegistrationChangeRecord),
) -> MetadataRecord {
    let mut change = BrokerRegistrationChangeRecord {
        broker_id: broker.id.0,
        broker_epoch: broker.epoch.0,
        ..BrokerRegistrationChangeRecord::default()
    };
    set(&mut change);
    change.into()
}
