//! A snapshot of a partition that is read without its lock.

use std::ops::Deref;

use highwater_storage::LeaderEpoch;

use crate::runtime::error::PartitionError;
use crate::state::leader::LeaderState;
use crate::state::leadership::Leadership;

/// A replica's role and its partition's metadata at one instant, for readers that take no lock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionView {
    /// Who leads, and which replicas there are.
    pub leadership: Leadership,
    pub role: RoleView,
}

/// The role of this broker's replica, with the parts of a leader's state that readers need.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RoleView {
    /// No metadata has arrived yet, or the replica has resigned.
    None,
    Leader {
        /// The leader epoch since which it leads without a break.
        led_since: LeaderEpoch,
        /// The log end offset when the present leader epoch began.
        epoch_start_offset: i64,
        /// Size of the maximal in-sync replicas.
        maximal_isr: usize,
        /// `min.insync.replicas`, capped by the number of replicas.
        effective_min_isr: usize,
        /// How many replicas can be in sync: all but the observers.
        potential_isr: usize,
        /// Whether there are other replicas.
        has_followers: bool,
    },
    /// A follower, or an observer, or waiting for a leader.
    Follower,
}

impl Deref for PartitionView {
    type Target = Leadership;

    fn deref(&self) -> &Leadership {
        &self.leadership
    }
}

impl PartitionView {
    #[must_use]
    pub fn is_leader(&self) -> bool {
        matches!(self.role, RoleView::Leader { .. })
    }

    /// Whether this broker leads the partition, and the partition has other replicas.
    pub(super) fn leads_followers(&self) -> bool {
        matches!(
            self.role,
            RoleView::Leader {
                has_followers: true,
                ..
            }
        )
    }

    /// The effective `min.insync.replicas` of a leader; `None` in any other role.
    pub(super) fn min_isr(&self) -> Option<usize> {
        match self.role {
            RoleView::Leader {
                effective_min_isr, ..
            } => Some(effective_min_isr),
            RoleView::None | RoleView::Follower => None,
        }
    }

    /// The error for a request that only the leader may serve. It names the leader that this view
    /// knows.
    pub(super) fn not_leader(&self) -> PartitionError {
        PartitionError::NotLeader {
            leader: self.leader,
            leader_epoch: self.leader_epoch,
        }
    }
}

/// Copies the parts of a leader's state that readers need.
pub(super) fn role_view(leader: &LeaderState) -> RoleView {
    RoleView::Leader {
        led_since: leader.led_since(),
        epoch_start_offset: leader.epoch_start_offset(),
        maximal_isr: leader.isr().maximal_len(),
        effective_min_isr: leader.effective_min_isr(),
        potential_isr: leader.potential_isr(),
        has_followers: !leader.followers().is_empty(),
    }
}
