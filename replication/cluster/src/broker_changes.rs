//! What happens to the partitions of a broker that is fenced, unfenced, shuts down, is unregistered
//! or loses a log directory.
//!
//! The records are ordered so that no prefix of them shows a fenced broker as a leader: a broker
//! gives up its partitions before it is fenced, and is unfenced before it is elected (KIP-841).

use highwater_types::{BrokerEpoch, BrokerId};
use uuid::Uuid;

use super::brokers::{check_broker_epoch, registered};
use super::election_context::ElectionContext;
use super::error::ClusterError;
use super::image::{BrokerRegistration, PartitionImage};
use super::partition_change::{LastResort, PartitionChangeBuilder, Transition};
use super::records::{
    BEGIN_SHUTDOWN, BrokerRegistrationChangeRecord, FENCE, MetadataRecord, UNFENCE,
    UnregisterBrokerRecord,
};

/// The change that a broker's `transition` causes in each partition that `is_affected` selects, with an election where
/// one is needed.
pub(super) fn partition_changes(
    context: ElectionContext<'_>,
    transition: Transition,
    is_affected: impl Fn(&PartitionImage) -> bool + Copy,
) -> Vec<MetadataRecord> {
    let changes = context.changes(is_affected, |rules, index, partition| {
        let change = PartitionChangeBuilder::new(context, rules, index, partition)
            .election_of_topic()
            .transition(transition);
        let anew = match transition {
            Transition::Arrives(_) => change.beginning_anew(),
            Transition::Departs(_) | Transition::UncleanShutdown(_) | Transition::Crash(_) => None,
        };
        change.build_with(anew.unwrap_or(LastResort::Uncontested))
    });
    changes.collect()
}

/// The partition changes that take broker `id` out of every ISR and move its leaderships.
pub(super) fn departures(context: ElectionContext<'_>, id: BrokerId) -> Vec<MetadataRecord> {
    let in_isr = |partition: &PartitionImage| partition.isr.contains(&id);
    partition_changes(context, Transition::Departs(id), in_isr)
}

/// The records that fence a broker: it first leaves its ISRs and leaderships, and then is fenced.
pub fn fence_broker(
    context: ElectionContext<'_>,
    id: BrokerId,
) -> Result<Vec<MetadataRecord>, ClusterError> {
    let broker = registered(context.image, id)?;
    let mut records = departures(context, id);
    records.push(registration_change(broker, |change| change.fenced = FENCE));
    Ok(records)
}

/// The records that unfence a registered broker, and then elect it where a partition has no leader
/// and the broker may lead.
pub fn unfence_broker(
    context: ElectionContext<'_>,
    id: BrokerId,
    epoch: BrokerEpoch,
) -> Result<Vec<MetadataRecord>, ClusterError> {
    check_broker_epoch(context.image, id, epoch)?;
    let broker = registered(context.image, id)?;
    let mut records = vec![registration_change(broker, |change| {
        change.fenced = UNFENCE
    })];
    let has_no_leader = |partition: &PartitionImage| partition.leader.is_none();
    records.extend(partition_changes(
        context,
        Transition::Arrives(id),
        has_no_leader,
    ));
    Ok(records)
}

/// The records that begin a broker's controlled shutdown: it is marked as shutting down, so that it
/// joins no ISR, and then gives up its leaderships and leaves its ISRs.
pub(crate) fn begin_controlled_shutdown(
    context: ElectionContext<'_>,
    id: BrokerId,
) -> Result<Vec<MetadataRecord>, ClusterError> {
    let broker = registered(context.image, id)?;
    let mut records = Vec::new();
    if !broker.in_controlled_shutdown {
        records.push(registration_change(broker, |change| {
            change.in_controlled_shutdown = BEGIN_SHUTDOWN
        }));
    }
    records.extend(departures(context, id));
    Ok(records)
}

/// The records that remove a broker from the cluster: it leaves its ISRs and leaderships, and its
/// registration is deleted.
pub fn unregister_broker(
    context: ElectionContext<'_>,
    id: BrokerId,
) -> Result<Vec<MetadataRecord>, ClusterError> {
    let broker = registered(context.image, id)?;
    let mut records = departures(context, id);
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
pub(crate) fn take_directories_offline(
    context: ElectionContext<'_>,
    id: BrokerId,
    offline: &[Uuid],
) -> Result<Vec<MetadataRecord>, ClusterError> {
    let broker = registered(context.image, id)?;
    let is_offline = |directory: &Uuid| offline.contains(directory);
    if !broker.log_dirs.iter().any(is_offline) {
        return Ok(Vec::new());
    }
    let in_offline_directory = |partition: &PartitionImage| {
        let directory = partition.directory_of(id);
        is_offline(&directory) && broker.log_dirs.contains(&directory)
    };
    let mut records = partition_changes(context, Transition::Departs(id), in_offline_directory);
    let online = broker
        .log_dirs
        .iter()
        .filter(|directory| !is_offline(directory));
    records.push(registration_change(broker, |change| {
        change.log_dirs = online.copied().collect()
    }));
    Ok(records)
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
