//! The coordinator's side of the test cluster's calls on groups.

use kafka_protocol::ResponseError;

use super::GroupCoordinator;
use crate::state::GroupView;

impl GroupCoordinator {
    /// A group of any type; `None` if there is none of this id.
    pub fn view(&self, group_id: &str) -> Result<Option<GroupView>, ResponseError> {
        let shard = self.shard(group_id)?;
        shard.read(|groups| groups.view(&group_id.into()))
    }

    /// Lets the session of `only` one member of a group, or of all, time out now. Returns how many that has removed.
    pub fn expire_sessions(
        &self,
        group_id: &str,
        only: Option<&str>,
    ) -> Result<usize, ResponseError> {
        let shard = self.shard(group_id)?;
        shard.run(|groups, now| groups.expire_sessions(&group_id.into(), only, now))
    }

    /// Begins a rebalance in which consumers revoke all their partitions. Returns false if the group has no members.
    pub fn rebalance(&self, group_id: &str) -> Result<bool, ResponseError> {
        let shard = self.shard(group_id)?;
        shard.run(|groups, now| groups.rebalance(&group_id.into(), now))
    }
}
