//! Which brokers get the replicas of new partitions.

use std::sync::Arc;

use fastrand::Rng;
use highwater_types::BrokerId;
use uuid::Uuid;

use super::cordon::is_cordoned;
use super::directories::UNASSIGNED_DIRECTORY;
use super::error::ClusterError;
use super::image::{ClusterImage, PartitionImage};
use super::load::Loads;
use super::records::MetadataRecord;
use super::spread::{Candidate, spread};
use highwater_types::{LeaderEpoch, PartitionEpoch};

/// The new partitions of one topic that need brokers.
#[derive(Debug, Clone, Copy)]
pub(super) struct PlacementRequest<'a> {
    pub(super) partition_count: i32,
    /// How many replicas each, observers among them.
    pub(super) replication_factor: i16,
    /// Brokers that get a replica of each partition which only observes.
    pub(super) observers: &'a [BrokerId],
    /// The partitions that the topic has already.
    pub(super) existing: &'a [Arc<PartitionImage>],
}

/// The state that the topics of one request share while they are placed, so that they spread evenly
/// together.
#[derive(Debug)]
pub(super) struct Placer {
    /// The image's counts, with the partitions that the request has made so far.
    loads: Loads,
    random: Rng,
}

impl Placer {
    pub(super) fn new(image: &ClusterImage) -> Self {
        Self {
            loads: Loads::clone(&image.loads),
            // The offset never repeats, whereas counts do when topics come and go.
            random: Rng::with_seed(image.offset() as u64),
        }
    }

    /// Adds the partitions that `records` create to the brokers' loads, for placing the request's
    /// next topic.
    pub(super) fn count(&mut self, records: &[MetadataRecord]) {
        for record in records {
            if let MetadataRecord::Partition(partition) = record {
                self.loads
                    .add(partition.replicas.iter().map(|id| BrokerId(*id)));
            }
        }
    }
}

/// Chooses the brokers of each new partition by the rules of [`spread`], with the observers last.
/// Refused if too few brokers can take replicas.
pub(super) fn place(
    image: &ClusterImage,
    placer: &mut Placer,
    request: PlacementRequest<'_>,
) -> Result<Vec<Vec<BrokerId>>, ClusterError> {
    let refuse = |text: String| Err(ClusterError::InvalidReplicationFactor(text));
    let PlacementRequest {
        replication_factor,
        observers,
        ..
    } = request;
    let replicas = match usize::try_from(replication_factor) {
        Ok(replicas) if replicas > 0 => replicas,
        _ => {
            return refuse(format!(
                "Invalid replication factor {replication_factor}: the replication factor must be positive."
            ));
        }
    };
    let Some(electable) = replicas
        .checked_sub(observers.len())
        .filter(|electable| *electable > 0)
    else {
        return refuse(format!(
            "The replication factor of {replication_factor} leaves no replica that can lead in addition to the {} \
             observer(s).",
            observers.len()
        ));
    };
    let usable = || {
        let brokers = image.brokers().values();
        brokers.filter(|broker| !is_cordoned(broker))
    };
    let non_observers = || usable().filter(|broker| !observers.contains(&broker.id));
    if !non_observers().any(|broker| broker.is_active()) {
        return refuse(
            "All brokers are currently fenced, or have all their log directories cordoned."
                .to_owned(),
        );
    }
    let is_closed = |id: &&BrokerId| image.broker(**id).is_some_and(|it| is_cordoned(it));
    if let Some(id) = observers.iter().find(is_closed) {
        return refuse(format!(
            "Broker {id} is an observer, but all its log directories are cordoned."
        ));
    }
    if electable > non_observers().count() {
        let registered = usable().count();
        return refuse(format!(
            "The target replication factor of {replication_factor} cannot be reached because only {registered} \
             broker(s) are registered or some brokers have all their log directories cordoned."
        ));
    }
    let mut of_topic = Loads::default();
    for partition in request.existing {
        of_topic.add(partition.staying_replicas());
    }
    // A broker that is shutting down or has shut down is expected back. Such brokers take replicas
    // only as far as the others are too few.
    let (mut stopped, running): (Vec<_>, Vec<_>) =
        non_observers().partition(|it| it.in_controlled_shutdown);
    stopped.sort_by_key(|broker| placer.loads.of(broker.id).replicas);
    stopped.truncate(electable.saturating_sub(running.len()));
    let chosen = running.into_iter().chain(stopped);
    let candidates = Vec::from_iter(chosen.map(|broker| Candidate {
        id: broker.id,
        rack: broker.rack.as_deref(),
        is_fenced: !broker.is_active(),
        topic: of_topic.of(broker.id),
        total: placer.loads.of(broker.id),
    }));
    let partitions = request.partition_count.max(0) as usize;
    let mut placed = spread(&candidates, partitions, electable, &mut placer.random);
    for replicas in &mut placed {
        debug_assert_eq!(replicas.len(), electable, "there were enough candidates");
        replicas.extend(observers);
    }
    Ok(placed)
}

/// Refuses a manual assignment of one partition that is empty, or names a broker twice, an
/// unregistered one or a cordoned one. `replication_factor` is the size that it must have, if
/// earlier partitions fix it.
pub(super) fn validate_manual_assignment(
    image: &ClusterImage,
    brokers: &[i32],
    replication_factor: Option<usize>,
) -> Result<(), ClusterError> {
    let refuse = |text: String| Err(ClusterError::InvalidReplicaAssignment(text));
    if brokers.is_empty() {
        return refuse(
            "The manual partition assignment includes an empty replica list.".to_owned(),
        );
    }
    let mut sorted = brokers.to_vec();
    sorted.sort_unstable();
    let mut previous = None;
    for broker in sorted {
        let Some(registration) = image.broker(BrokerId(broker)) else {
            return refuse(format!(
                "The manual partition assignment includes broker {broker}, but no such broker is registered."
            ));
        };
        if is_cordoned(registration) {
            return refuse(format!(
                "The manual partition assignment includes broker {broker}, but all its log directories are cordoned."
            ));
        }
        if previous == Some(broker) {
            return refuse(format!(
                "The manual partition assignment includes the broker {broker} more than once."
            ));
        }
        previous = Some(broker);
    }
    match replication_factor {
        Some(expected) if expected != brokers.len() => refuse(format!(
            "The manual partition assignment includes a partition with {} replica(s), but this is not consistent with \
             previous partitions, which have {expected} replica(s).",
            brokers.len()
        )),
        _ => Ok(()),
    }
}

/// A new partition on these brokers, led by the first that is active and no observer; `None` when none is.
pub(super) fn new_partition(
    image: &ClusterImage,
    replicas: Vec<BrokerId>,
    observers: &[BrokerId],
) -> Option<PartitionImage> {
    let isr: Vec<BrokerId> = replicas
        .iter()
        .copied()
        .filter(|id| image.is_active(*id) && !observers.contains(id))
        .collect();
    let leader = *isr.first()?;
    let directories = replicas
        .iter()
        .map(|id| default_directory(image, *id))
        .collect();
    Some(PartitionImage {
        replicas,
        isr,
        removing_replicas: Vec::new(),
        adding_replicas: Vec::new(),
        directories,
        eligible_leader_replicas: Vec::new(),
        last_known_elr: Vec::new(),
        crashed_elr: Vec::new(),
        leader: Some(leader),
        recovering: false,
        leader_epoch: LeaderEpoch(0),
        partition_epoch: PartitionEpoch(0),
    })
}

/// The directory id for a new replica on broker `id`: its only log directory, or unassigned if it
/// has several and will report its choice.
pub(super) fn default_directory(image: &ClusterImage, id: BrokerId) -> Uuid {
    match image.broker(id).map(|broker| broker.log_dirs.as_slice()) {
        Some([only]) => *only,
        _ => UNASSIGNED_DIRECTORY,
    }
}
