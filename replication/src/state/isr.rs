//! The in-sync replicas (ISR) as a leader keeps them: the set that the controller has committed,
//! and at most one proposed change (KIP-497).
//!
//! The controller elects leaders from the ISR, so only the controller may change it. The leader
//! proposes a change with AlterPartition, and for a while cannot know whether the old or the new
//! set holds. The *maximal ISR* is the larger of the two.
//!
//! # Invariants
//!
//! - The maximal ISR contains every replica that the controller may count as in sync. The high
//!   watermark waits for all of them, so whichever is elected has every committed record.
//! - At most one change is pending. It names the partition epoch that it replaces, so it cannot be
//!   applied on top of another change.
//!
//! # Example
//!
//! | event | partition epoch | committed | maximal |
//! |---|---|---|---|
//! | broker 1 leads | 7 | 1, 2 | 1, 2 |
//! | broker 3 catches up and is proposed | 7 | 1, 2 | 1, 2, 3 |
//! | the controller accepts | 8 | 1, 2, 3 | 1, 2, 3 |
//! | broker 2 lags, and its removal is proposed | 8 | 1, 2, 3 | 1, 2, 3 |
//! | the metadata shows the removal | 9 | 1, 3 | 1, 3 |

use highwater_storage::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch};

/// Distinguishes the proposals of one leader, so that a late reply to an earlier one is recognised.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct IsrProposalId(pub u64);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IsrMember {
    pub broker: BrokerId,
    /// The broker epoch of the member's last fetch; -1 when not known. The controller refuses the
    /// proposal if the broker has restarted since, because it may have lost records (KIP-903).
    pub broker_epoch: BrokerEpoch,
}

/// In-sync replicas that a leader asks the controller for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IsrProposal {
    pub id: IsrProposalId,
    /// The leader epoch of the proposing leader.
    pub leader_epoch: LeaderEpoch,
    /// The version of the partition's metadata that the proposal replaces.
    pub partition_epoch: PartitionEpoch,
    /// The members, the leader among them.
    pub isr: Vec<IsrMember>,
}

/// A change of the in-sync replicas that the controller has not answered yet.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Change {
    /// One replica is to join.
    Expand(BrokerId),
    /// These replicas are to leave.
    Shrink(Vec<BrokerId>),
}

/// The ISR as its leader sees it.
///
/// While a change is pending the leader does not know whether the controller has applied it.
/// Whatever must be safe uses the larger set ([`is_maximal_member`](Self::is_maximal_member)).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IsrState {
    committed: Vec<BrokerId>,
    pending: Option<(Change, IsrProposal)>,
}

impl IsrState {
    /// The state for an `isr` that the controller has committed, with no change pending.
    #[must_use]
    pub(crate) fn committed_as(isr: Vec<BrokerId>) -> Self {
        Self {
            committed: isr,
            pending: None,
        }
    }

    /// The ISR as the controller last committed it, without the pending change.
    #[must_use]
    pub fn committed(&self) -> &[BrokerId] {
        &self.committed
    }

    /// Whether a replica is in the maximal ISR: committed, or proposed to join. A replica whose
    /// removal is proposed is still in.
    #[must_use]
    pub fn is_maximal_member(&self, replica: BrokerId) -> bool {
        self.committed.contains(&replica) || self.candidate() == Some(replica)
    }

    /// The size of the committed ISR, plus one if a replica is proposed to join.
    #[must_use]
    pub(crate) fn maximal_len(&self) -> usize {
        self.committed.len() + usize::from(self.candidate().is_some())
    }

    /// The replica that the pending proposal adds, if any.
    #[must_use]
    pub fn candidate(&self) -> Option<BrokerId> {
        match &self.pending {
            Some((Change::Expand(candidate), _)) => Some(*candidate),
            _ => None,
        }
    }

    /// The replicas that the pending proposal removes.
    #[must_use]
    pub fn leaving(&self) -> &[BrokerId] {
        match &self.pending {
            Some((Change::Shrink(leaving), _)) => leaving,
            _ => &[],
        }
    }

    /// The proposal whose outcome is not known yet.
    #[must_use]
    pub fn pending(&self) -> Option<&IsrProposal> {
        self.pending.as_ref().map(|(_, proposal)| proposal)
    }

    /// Records `proposal`, which adds `candidate` to the ISR, as pending. No other change may be
    /// pending.
    pub fn expand(&mut self, candidate: BrokerId, proposal: IsrProposal) {
        debug_assert!(self.pending.is_none(), "one change at a time");
        debug_assert!(
            !self.committed.contains(&candidate),
            "a member is not proposed again"
        );
        self.pending = Some((Change::Expand(candidate), proposal));
    }

    /// Records `proposal`, which removes `leaving` from the ISR, as pending. No other change may be
    /// pending.
    pub fn shrink(&mut self, leaving: Vec<BrokerId>, proposal: IsrProposal) {
        debug_assert!(self.pending.is_none(), "one change at a time");
        debug_assert!(
            leaving.iter().all(|id| self.committed.contains(id)),
            "only members leave"
        );
        self.pending = Some((Change::Shrink(leaving), proposal));
    }

    /// Drops the pending change, once the controller has said that it was not and never will be
    /// applied.
    pub(crate) fn roll_back(&mut self) {
        self.pending = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proposal() -> IsrProposal {
        IsrProposal {
            id: IsrProposalId(1),
            leader_epoch: LeaderEpoch(0),
            partition_epoch: PartitionEpoch(0),
            isr: Vec::new(),
        }
    }

    fn brokers(ids: &[i32]) -> Vec<BrokerId> {
        ids.iter().copied().map(BrokerId).collect()
    }

    #[test]
    fn while_an_expansion_is_pending_the_candidate_counts_as_a_member() {
        let mut isr = IsrState::committed_as(brokers(&[1, 2]));
        assert!(!isr.is_maximal_member(BrokerId(3)));
        isr.expand(BrokerId(3), proposal());
        assert_eq!(isr.committed(), brokers(&[1, 2]));
        assert_eq!(isr.candidate(), Some(BrokerId(3)));
        assert_eq!(isr.maximal_len(), 3);
        assert!(isr.is_maximal_member(BrokerId(3)));
        isr.roll_back();
        assert_eq!(isr, IsrState::committed_as(brokers(&[1, 2])));
    }

    #[test]
    fn while_a_shrink_is_pending_those_who_leave_are_still_members() {
        let mut isr = IsrState::committed_as(brokers(&[1, 2, 3]));
        isr.shrink(brokers(&[2, 3]), proposal());
        assert_eq!(isr.committed(), brokers(&[1, 2, 3]));
        assert_eq!(isr.maximal_len(), 3);
        assert!(isr.is_maximal_member(BrokerId(3)));
        assert_eq!(isr.leaving(), brokers(&[2, 3]));
        assert_eq!(isr.candidate(), None);
    }
}
