//! Keeps deleted records deleted. When DeleteRecords is acknowledged, each replica has
//! [stored the new log start](crate::runtime::stored_log_start), or else [the metadata](crate::cluster::deletions) has it.

use highwater_host::aside;
use tokio::time::timeout;

use super::role::Partition;
use crate::cluster::deletions::{Deletion, PartitionKey, recorded};
use crate::runtime::error::PartitionError;
use crate::runtime::outage::CONTROLLER_WAIT;
use crate::state::deletions::deleted_end;

impl Partition {
    fn deletions_key(&self) -> PartitionKey {
        (self.topic_id, self.topic_partition.partition)
    }

    /// The log start offset for this follower's next fetch, which is the one on disk. Begins to store a later one.
    pub(in crate::runtime) fn log_start_to_report(&self) -> i64 {
        let stored = self.stored_log_start.get();
        self.stored_log_start.store_soon(self.context.flushes());
        stored
    }

    /// The deletion to put into the metadata, if any replica has not reported a log start of at least `offset`.
    pub(in crate::runtime) fn missed_deletion(
        &self,
        offset: i64,
    ) -> Result<Option<Deletion>, PartitionError> {
        let role = aside::lock(&self.role);
        let (leader, start) = (self.leader_of(&role)?, self.log.log_start_offset());
        // A follower that has never fetched counts as -1.
        let is_missed = leader.low_watermark(start, |_| true).max(0) < offset;
        Ok(is_missed.then_some(Deletion {
            leader_epoch: leader.leader_epoch(),
            offset: start,
        }))
    }

    /// Completes when every replica has reported a log start of at least `offset`, or the metadata has that deletion.
    pub(in crate::runtime) async fn record_missed_deletion(
        &self,
        offset: i64,
    ) -> Result<(), PartitionError> {
        while let Some(deletion) = self.missed_deletion(offset)? {
            let queue = &self.context.deletions;
            match timeout(
                CONTROLLER_WAIT,
                queue.record(self.deletions_key(), deletion),
            )
            .await
            {
                Ok(Some(true)) => break,
                Ok(Some(false)) => return Err(self.view.load().not_leader()),
                // A controller that is only slow, or being elected, is worth the wait: not all clients retry.
                Ok(None) | Err(_) if !self.context.is_session_expired() => {}
                Ok(None) | Err(_) => return Err(self.view.load().not_leader()),
            }
        }
        Ok(())
    }

    /// Carries out a deletion that has just reached this broker's metadata.
    pub(in crate::runtime) fn on_deletion_recorded(&self) {
        let _role = aside::lock(&self.role);
        self.apply_recorded_deletions(false);
    }

    /// Moves the log start past the records that the metadata has as deleted. Needs the role lock.
    ///
    /// A replica that is not about to lead stops at its high watermark and at its first hole. It serves nothing beyond
    /// them, and has yet to compare those records with its leader's.
    pub(super) fn apply_recorded_deletions(&self, is_elected: bool) {
        debug_assert!(self.role.is_locked(), "the role lock is held");
        for deletion in recorded(&self.context.image(), self.deletions_key()) {
            let mut offset = deleted_end(deletion.offset, deletion.leader_epoch, &*self.log);
            if !is_elected {
                let hole = self.log.first_hole().map_or(i64::MAX, |hole| hole.start);
                offset = offset.min(self.log.high_watermark()).min(hole);
            } else if offset > self.log.high_watermark() {
                // Only committed records can be deleted.
                self.log.set_high_watermark(offset);
            }
            if offset > self.log.log_start_offset()
                && let Err(error) = self.stored_log_start.raise(offset)
            {
                tracing::warn!(topic_partition = %self.topic_partition, %error, "cannot advance the log start offset");
            }
        }
    }
}
