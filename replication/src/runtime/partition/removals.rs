//! A leader's part in the [rules for removed tombstones and markers](crate::state::removals).

use highwater_host::clock;
use highwater_storage::StorageError;
use highwater_storage::log::Removals;

use super::role::{Partition, Role};
use crate::state::leader::LeaderState;
use crate::state::removals::{LeaderRemovals, WaitInput};

impl Partition {
    /// Calls `read`, which reads records for a follower. Also returns what that follower has to be told with them,
    /// unless the log was never compacted and lacks nothing.
    pub(super) fn with_removals<T>(&self, read: impl FnOnce() -> T) -> (T, Option<LeaderRemovals>) {
        let (log, before) = (&self.log, self.log.removals());
        let cleaner_offset =
            (log.was_compacted() || before.removed_end > 0).then(|| log.cleaner_offset());
        let result = read();
        let after = log.removals();
        let told = (cleaner_offset.is_some() || after.removed_end > 0).then(|| LeaderRemovals {
            removed_end: after.removed_end,
            version: if before == after {
                after.version
            } else {
                Removals::NO_VERSION
            },
            cleaner_offset: cleaner_offset.unwrap_or(0),
            limit: log.removal_limit(),
            whole_from: Some(log.whole_from()),
            restored_offset: None,
        });
        (result, told)
    }

    /// Tells the log how far its removals may go, after a change of the role, the ISR or the settings.
    pub(super) fn limit_removals_as(&self, role: &mut Role) {
        if let Some(leader) = role.replica.as_leader_mut() {
            self.limit_removals(leader);
        } else if role.leadership.leader_epoch != self.leader_epoch() {
            // Until the new leader says more.
            self.log.set_removal_limit(0);
        }
    }

    /// Tells a leader's log how far its removals may go. Needs the role lock.
    pub(super) fn limit_removals(&self, leader: &mut LeaderState) {
        if !self.log.is_compacted() {
            return;
        }
        let input = WaitInput {
            now_ms: self.context.now_ms(),
            replica_lag_time_max_ms: self.context.settings().replica_lag_time_max_ms,
            delete_retention_ms: self.log.config().delete_retention_ms,
            log_end_offset: self.log.log_end_offset(),
            removed_end: self.log.removals().removed_end,
        };
        self.log.set_removal_limit(leader.removal_limit(input));
    }

    /// Ends a copy that an unclean election has cut short, before this replica leads. Needs the role lock.
    pub(super) fn end_unfinished_copy(&self) -> Result<(), StorageError> {
        self.log.restore_outdated_log(clock::now_ms())?;
        self.log.count_as_whole();
        let (
            Removals {
                removed_end,
                source,
                ..
            },
            end,
        ) = (self.log.removals(), self.log.log_end_offset());
        // Other records will get the offsets from the end on.
        if removed_end > end || source.is_some_and(|it| it.cleaner_offset > end) {
            self.log.set_removals(removed_end.min(end), None)?;
        }
        Ok(())
    }

    /// Whether the new copy has yet to reach `offset`, which the outdated log has.
    pub(super) fn is_only_in_outdated_log(&self, offset: i64) -> bool {
        let missing = |end_offset| self.log.log_end_offset()..end_offset;
        (self.log.outdated_log()).is_some_and(|old| missing(old.end_offset).contains(&offset))
    }
}
