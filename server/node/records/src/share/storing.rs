//! A share partition's calls to the share coordinator.
//!
//! A read carries the epochs of the leader's log. The coordinator drops what the state says about records that this log
//! lacks, and keeps the epochs for the next leader. So the stored state must never reach into an epoch that no read has
//! carried: the next leader would take those records for lost, and deliver them again.

use std::sync::atomic::Ordering::Relaxed;

use highwater_coordinator::share::{Failure, StoredState};
use highwater_peer::share::epochs_of_leader;
use highwater_storage::LeaderEpoch;
use kafka_protocol::ResponseError;

use super::led::LedPartition;

impl LedPartition {
    /// Returns the stored state as far as it holds for this broker's log, and fences the leaders before `leader_epoch`.
    /// Fails with NOT_LEADER_OR_FOLLOWER unless this broker still leads in that epoch.
    pub(super) async fn read_state(&self, leader_epoch: i32) -> Result<StoredState, Failure> {
        let Some(epochs) = epochs_of_leader(&self.partition, LeaderEpoch(leader_epoch)) else {
            let cause = "The partition's leader epoch has changed.";
            return Err(Failure::new(ResponseError::NotLeaderOrFollower, cause));
        };
        let persister = &self.context.persister;
        let stored = persister.read(&self.key, leader_epoch, epochs).await?;
        self.read_epoch.store(leader_epoch, Relaxed);
        Ok(stored)
    }

    /// Stores `change`. A read goes first if the leader epoch has risen under this leader, as in a reassignment.
    pub(super) async fn write_state(&self, mut change: StoredState) -> Result<(), Failure> {
        change.leader_epoch = self.leader_epoch();
        if change.leader_epoch != self.read_epoch.load(Relaxed) {
            self.read_state(change.leader_epoch).await?;
        }
        self.context.persister.write(&self.key, change).await
    }
}
