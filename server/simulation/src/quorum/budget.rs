//! How many of the voters' disks may be lost at a time. Pure.

use std::collections::BTreeSet;

pub(crate) type Ids = BTreeSet<i32>;

/// What the quorum has to put right. All of it is forgotten at once, when the wanted voters vote with the disks that
/// they have.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Budget {
    /// As they were when the quorum was last settled.
    pub(super) voters: Ids,
    pub(super) wanted: Ids,
    /// The controllers whose metadata was emptied or replaced since.
    pub(super) lost: Ids,
}

impl Budget {
    pub(super) fn settled(voters: Ids) -> Self {
        Self {
            wanted: voters.clone(),
            voters,
            lost: Ids::new(),
        }
    }

    pub(super) fn is_settled(&self) -> bool {
        self.voters == self.wanted && self.lost.is_empty()
    }

    /// Those that may vote at present.
    pub(super) fn members(&self) -> Ids {
        &self.voters | &self.wanted
    }

    /// A minority of the old voters and of the new ones. Two voters may lose one disk, as the other has every
    /// committed entry.
    pub(super) fn limit(&self) -> usize {
        if self.voters == self.wanted && self.voters.len() == 2 {
            return 1;
        }
        (self.voters.len().min(self.wanted.len()) - 1) / 2
    }

    /// `None` if the quorum need not survive it.
    pub(super) fn with_loss(&self, id: i32) -> Option<Self> {
        let mut next = self.clone();
        next.lost.insert(id);
        next.within_limit()
    }

    /// `None` while another change is under way, or if too many disks are lost for this one.
    pub(super) fn with_change(&self, wanted: Ids) -> Option<Self> {
        if self.voters != self.wanted || wanted == self.voters {
            return None;
        }
        let mut next = self.clone();
        next.wanted = wanted;
        next.within_limit()
    }

    fn within_limit(self) -> Option<Self> {
        ((&self.lost & &self.members()).len() <= self.limit()).then_some(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn losses_allowed(budget: Budget) -> usize {
        let mut ids = budget.members().into_iter();
        std::iter::successors(Some(budget), |budget| budget.with_loss(ids.next()?)).count() - 1
    }

    #[test]
    fn a_minority_or_one_of_two_may_lose_its_disk() {
        let allowed = |voters| losses_allowed(Budget::settled((1..=voters).collect()));
        assert_eq!([1, 2, 3, 4, 5].map(allowed), [0, 1, 1, 1, 2]);
    }

    #[test]
    fn during_a_change_the_smaller_quorum_counts() {
        let changing =
            |from, to| Budget::settled((1..=from).collect()).with_change((1..=to).collect());
        let allowed = |(from, to)| losses_allowed(changing(from, to).unwrap());
        assert_eq!([(1, 3), (3, 2), (3, 5), (5, 3)].map(allowed), [0, 0, 1, 1]);
        let harmed = Budget::settled([1, 2, 3].into()).with_loss(3).unwrap();
        assert_eq!(harmed.with_change([1].into()), None);
        assert!(harmed.with_loss(3).is_some() && harmed.with_loss(4).is_some());
    }
}
