//! The log directory of a replica in the metadata, and whether the replica can be used there
//! (KIP-858).

use highwater_types::{BrokerId, TopicPartition};
use uuid::Uuid;

use super::image::{ClusterImage, PartitionImage};

/// The directory id of a replica whose broker has not reported one.
pub(crate) const UNASSIGNED_DIRECTORY: Uuid = Uuid::nil();
/// The log directory of a replica that its broker cannot use: the directory, or the log in it, has failed.
pub const LOST_DIRECTORY: Uuid = Uuid::from_u128(1);
/// The log directory of a replica of a broker that had no directory ids.
pub(crate) const MIGRATING_DIRECTORY: Uuid = Uuid::from_u128(2);

/// Where a broker finds one of its replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplicaLocation {
    /// The log directory that holds the replica; `None` when the replica cannot be used.
    pub lies_in: Option<Uuid>,
    /// Whether the broker has no other log directory.
    pub is_only_directory: bool,
}

/// The directory id that `broker` has to report for its replica of `partition`; `None` when no
/// report is needed.
///
/// A replica that cannot be used is reported as [lost](LOST_DIRECTORY), so that another one is
/// elected. The only replica of a partition is not: no other could lead, and clients learn the
/// reason from the leader.
#[must_use]
pub fn wanted_directory(
    partition: &PartitionImage,
    broker: BrokerId,
    place: ReplicaLocation,
) -> Option<Uuid> {
    let known = partition.directory_of(broker);
    match place.lies_in {
        None => (partition.replicas.len() > 1 && known != LOST_DIRECTORY).then_some(LOST_DIRECTORY),
        Some(directory) if directory == known => None,
        // With one directory the controller needs no report.
        Some(_) if place.is_only_directory && is_unassigned(known) => None,
        Some(directory) => Some(directory),
    }
}

/// Whether `directory` is a placeholder for a directory that the broker has not reported.
#[must_use]
pub fn is_unassigned(directory: Uuid) -> bool {
    matches!(directory, UNASSIGNED_DIRECTORY | MIGRATING_DIRECTORY)
}

/// Whether `broker` should set aside a `log` that has records but no topic id, as a power cut
/// before its first flush can leave it. `stored` is the metadata on the broker's disk, and `image`
/// the current one.
///
/// It should if the topic was deleted and created again in between. It also should if that is
/// harmless: the partition has a leader to copy from, and this replica cannot be elected before it
/// has done so.
#[must_use]
pub fn may_be_of_earlier_topic(
    stored: &ClusterImage,
    image: &ClusterImage,
    log: &TopicPartition,
    broker: BrokerId,
) -> bool {
    let Some(current) = image.topic(&log.topic) else {
        return false;
    };
    let earlier = stored.topic(&log.topic);
    earlier.is_some_and(|earlier| earlier.id != current.id)
        || current.partition(log.partition).is_some_and(|partition| {
            partition.leader.is_some()
                && !partition.isr.contains(&broker)
                && !partition.eligible_leader_replicas.contains(&broker)
        })
}

impl ClusterImage {
    /// Whether `directory` of `broker` is usable according to the metadata. An unassigned directory
    /// counts as usable.
    pub(crate) fn is_directory_online(&self, broker: BrokerId, directory: Uuid) -> bool {
        let Some(registration) = self.broker(broker) else {
            return false;
        };
        match directory {
            unassigned if is_unassigned(unassigned) => true,
            LOST_DIRECTORY => false,
            directory => {
                registration.log_dirs.is_empty() || registration.log_dirs.contains(&directory)
            }
        }
    }

    /// Whether the replica of `partition` on `broker` is in a usable log directory.
    pub fn has_online_directory(&self, broker: BrokerId, partition: &PartitionImage) -> bool {
        self.is_directory_online(broker, partition.directory_of(broker))
    }
}
