//! The settings that a leader takes, and the results of its decisions.

use highwater_storage::{BrokerId, LeaderEpoch};

use crate::state::isr::IsrProposal;
use crate::state::replica_progress::{FollowerFetch, StaleBrokerEpoch};

/// The settings of a partition that its leader looks at.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaderConfig {
    /// `min.insync.replicas`.
    pub min_insync_replicas: usize,
    /// Replicas that follow and serve reads but are never in sync nor elected.
    pub observers: Vec<BrokerId>,
}

impl Default for LeaderConfig {
    fn default() -> Self {
        Self {
            min_insync_replicas: 1,
            observers: Vec::new(),
        }
    }
}

/// What the leader has found when it read its log for a follower's fetch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FetchRead {
    /// The leader epoch in which the fetch was checked for divergence.
    pub checked_in: LeaderEpoch,
    /// The leader's log end offset, sampled before the read.
    pub log_end_offset: i64,
    /// The follower's log is not a prefix of the leader's.
    pub is_diverging: bool,
    /// Whether this is the first read for the fetch, and not one after it was parked.
    pub is_first_look: bool,
    /// The follower's disk is full, and the leader's is not.
    pub is_short_of_room: bool,
    /// The follower's disk is so slow that it is [kept out](crate::cluster::slow_disks::is_kept_out) of the ISR.
    pub is_slow: bool,
}

impl FetchRead {
    /// Whether the fetch offset acknowledges the records before it. A later read would make the follower look more
    /// recently caught up than it was.
    pub(crate) fn acknowledges(&self) -> bool {
        self.is_first_look && !self.is_diverging
    }

    /// Whether the follower has to change its log, and cannot.
    pub(crate) fn is_blocked(&self, fetch: &FollowerFetch) -> bool {
        !fetch.can_append && (self.is_diverging || fetch.fetch_offset < self.log_end_offset)
    }

    /// The first read for a follower that does not diverge, and whose disk is sound.
    #[cfg(test)]
    pub(crate) fn first(checked_in: LeaderEpoch, log_end_offset: i64) -> Self {
        Self {
            checked_in,
            log_end_offset,
            is_diverging: false,
            is_first_look: true,
            is_short_of_room: false,
            is_slow: false,
        }
    }
}

/// What the caller has to do after an event of the [leader](super::LeaderState).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[must_use = "effects are to be carried out"]
pub struct LeaderEffects {
    /// Note in the log's leader epoch cache that this epoch begins at this offset, before anything
    /// else.
    pub epoch_start: Option<(LeaderEpoch, i64)>,
    /// Move the high watermark here.
    pub high_watermark: Option<i64>,
    /// Send this proposal to the controller.
    pub proposal: Option<IsrProposal>,
    /// The committed or the maximal ISR may have changed, so waiting requests have to check again.
    pub isr_changed: bool,
}

/// Why a follower's fetch does not count as an acknowledgement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FollowerFetchRefusal {
    /// The leader epoch has changed since the fetch was checked for divergence, so its offset
    /// proves nothing.
    #[error("the fetch was checked in leader epoch {checked}, but the current epoch is {current}")]
    AnotherLeaderEpoch {
        /// The epoch in which it was checked.
        checked: LeaderEpoch,
        /// The epoch in which this broker leads now.
        current: LeaderEpoch,
    },
    /// The fetcher is not among the assigned replicas, as far as this broker has heard.
    #[error("broker {0} is not a replica of the partition")]
    NotAReplica(BrokerId),
    /// The fetcher has restarted since it sent the fetch.
    #[error(transparent)]
    StaleBrokerEpoch(#[from] StaleBrokerEpoch),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProposalOutcome {
    /// The reply is to another proposal than the pending one, or is of another epoch.
    Ignored,
    /// The controller's in-sync replicas are now the committed ones.
    Committed,
    /// Refused for certain; the committed in-sync replicas are as before.
    RolledBack,
    /// The proposal stays pending until new metadata shows its outcome.
    AwaitingMetadata,
    /// The proposal stays pending, and the effects ask to send it again.
    Retry,
}
