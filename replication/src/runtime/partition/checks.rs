//! Whether a replica's role and leader epoch let it serve a request.

use std::sync::Arc;

use highwater_storage::LeaderEpoch;

use super::role::Partition;
use super::view::{PartitionView, RoleView};
use crate::runtime::error::PartitionError;
use crate::state::fencing::check_leader_epoch;

impl Partition {
    /// Checks that this broker leads the partition, and in `requested_epoch` if the request names
    /// one.
    ///
    /// # Errors
    /// [`PartitionError::Fenced`] or [`PartitionError::NotLeader`].
    pub fn check_leader(&self, requested_epoch: Option<LeaderEpoch>) -> Result<(), PartitionError> {
        self.check_readable(requested_epoch, true).map(drop)
    }

    /// Like [`check_leader`](Self::check_leader), but a follower may serve the request too, unless
    /// `leader_only`.
    ///
    /// # Errors
    /// [`PartitionError::Fenced`] or [`PartitionError::NotLeader`].
    pub fn check_served(
        &self,
        requested_epoch: Option<LeaderEpoch>,
        leader_only: bool,
    ) -> Result<(), PartitionError> {
        self.check_readable(requested_epoch, leader_only).map(drop)
    }

    /// Checks the leader epoch of a request, and that this replica may serve it: as leader, or
    /// unless `leader_only` as a follower whose log has no hole. Returns the view that was checked.
    pub(in crate::runtime) fn check_readable(
        &self,
        requested_epoch: Option<LeaderEpoch>,
        leader_only: bool,
    ) -> Result<arc_swap::Guard<Arc<PartitionView>>, PartitionError> {
        let view = self.view.load();
        check_leader_epoch(view.leader_epoch, requested_epoch)?;
        match view.role {
            RoleView::Leader { .. } => Ok(view),
            // In a follower's hole, a consumer would skip records that the leader may have.
            RoleView::Follower if !leader_only && self.log.first_hole().is_none() => Ok(view),
            RoleView::Follower | RoleView::None => Err(view.not_leader()),
        }
    }
}
