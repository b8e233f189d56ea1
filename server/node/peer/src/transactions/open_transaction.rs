//! What a leader knows of the transaction that a producer has open in a partition.

use highwater_coordinator::transactions::TxnIdentity;
use highwater_replication::runtime::partition::Partition;
use highwater_storage::LeaderEpoch;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct OpenTransaction {
    pub(super) producer_epoch: i16,
    pub(super) first_offset: i64,
    /// `None` if all its batches are deleted.
    pub(super) identity: Option<TxnIdentity>,
}

impl OpenTransaction {
    pub(super) fn of(partition: &Partition, producer_id: i64) -> Option<Self> {
        let log = partition.log();
        let (producer_epoch, offsets) = log.open_transaction(producer_id)?;
        let first_offset = *offsets.start();
        let identity = log
            .epoch_for_offset(*offsets.end())
            .map(|leader_epoch| TxnIdentity {
                topic_id: partition.topic_id().0.into_bytes(),
                first_offset,
                leader_epoch,
            });
        Some(Self {
            producer_epoch,
            first_offset,
            identity,
        })
    }

    /// Whether it has no batch of this `leader_epoch`. It may then have ended already, with a marker that was lost in an
    /// election or a power cut.
    pub(super) fn is_inherited(&self, leader_epoch: LeaderEpoch) -> bool {
        self.identity
            .is_none_or(|identity| identity.leader_epoch != leader_epoch)
    }
}
