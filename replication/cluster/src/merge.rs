//! Applies a `PartitionChangeRecord` to a partition.

use highwater_types::{BrokerId, LeaderEpoch, PartitionEpoch};
use uuid::Uuid;

use super::apply_error::ApplyError;
use super::directories::UNASSIGNED_DIRECTORY;
use super::image::PartitionImage;
use super::records::{NO_LEADER, NO_LEADER_CHANGE, PartitionChangeRecord};

impl PartitionImage {
    /// Applies `record` to this partition. Every change raises the partition epoch. A change that
    /// names a leader, even the same one, raises the leader epoch too.
    pub fn merge(&mut self, record: &PartitionChangeRecord) -> Result<(), ApplyError> {
        let replace = |target: &mut Vec<BrokerId>, change: &Option<Vec<i32>>| {
            if let Some(ids) = change {
                *target = broker_ids(ids);
            }
        };
        if record.leader_recovery_state != -1 {
            self.recovering = recovering("PartitionChangeRecord", record.leader_recovery_state)?;
        }
        replace(&mut self.isr, &record.isr);
        replace(&mut self.replicas, &record.replicas);
        replace(&mut self.removing_replicas, &record.removing_replicas);
        replace(&mut self.adding_replicas, &record.adding_replicas);
        replace(
            &mut self.eligible_leader_replicas,
            &record.eligible_leader_replicas,
        );
        replace(&mut self.last_known_elr, &record.last_known_elr);
        if record.isr.is_some() || record.replicas.is_some() || record.leader != NO_LEADER_CHANGE {
            self.crashed_elr.clear();
        }
        replace(&mut self.crashed_elr, &record.crashed_elr);
        if let Some(directories) = &record.directories {
            self.directories.clone_from(directories);
        }
        if record.leader != NO_LEADER_CHANGE {
            self.leader = leader(record.leader);
            self.leader_epoch = LeaderEpoch(self.leader_epoch.0 + 1);
        }
        self.partition_epoch = PartitionEpoch(self.partition_epoch.0 + 1);
        Ok(())
    }

    /// The log directory of the replica on `broker`; `UNASSIGNED_DIRECTORY` if the metadata has
    /// none.
    pub fn directory_of(&self, broker: BrokerId) -> Uuid {
        let position = self.replicas.iter().position(|id| *id == broker);
        let directory = position.and_then(|position| self.directories.get(position));
        directory.copied().unwrap_or(UNASSIGNED_DIRECTORY)
    }

    pub fn is_reassigning(&self) -> bool {
        !self.adding_replicas.is_empty() || !self.removing_replicas.is_empty()
    }

    /// The replicas that the leader leaves out when it caps `min.insync.replicas` by the number of
    /// replicas: those that are being added, so that a reassignment does not stop writes.
    ///
    /// There are none while the partition has eligible leader replicas. Controllers of Apache Kafka
    /// and of earlier releases count every replica, and list those in the belief that nothing is
    /// committed. An empty list is safe to act on however stale it is: a replica becomes eligible
    /// only by leaving the ISR, and the leader waits for it until it sees that same change.
    pub fn uncounted_replicas(&self) -> &[BrokerId] {
        if self.eligible_leader_replicas.is_empty() {
            &self.adding_replicas
        } else {
            &[]
        }
    }
}

pub(super) fn broker_ids(ids: &[i32]) -> Vec<BrokerId> {
    ids.iter().copied().map(BrokerId).collect()
}

/// Broker ids as the plain numbers that records hold.
pub(super) fn raw_ids(ids: &[BrokerId]) -> Vec<i32> {
    ids.iter().map(|id| id.0).collect()
}

/// The `leader` field of a record as a broker id; `None` for -1.
pub(super) fn leader(id: i32) -> Option<BrokerId> {
    (id != NO_LEADER).then_some(BrokerId(id))
}

/// Whether a record's `leader_recovery_state` means RECOVERING. `record` is the record's type, for
/// the error on an unknown value.
pub(super) fn recovering(record: &'static str, state: i8) -> Result<bool, ApplyError> {
    match state {
        0 => Ok(false),
        1 => Ok(true),
        other => Err(ApplyError::InvalidValue {
            record,
            field: "leader_recovery_state",
            value: other.into(),
        }),
    }
}
