//! What an excused loss does to a share partition, and when that is over.

use super::delivery::LeaderAnswer;
use crate::history::answer::MayHaveLost;

#[derive(Clone, Copy)]
pub(crate) struct Losses<'a> {
    /// Of the share partition's partition of `__share_group_state`.
    pub(crate) state: MayHaveLost<'a>,
    /// Of the group's partition of `__consumer_offsets`.
    pub(crate) group: MayHaveLost<'a>,
    /// Of the partition itself, whose logs have agreed below [`Self::agreed_below`].
    pub(crate) records: MayHaveLost<'a>,
    pub(crate) agreed_below: i64,
}

impl Losses<'_> {
    /// Whether two leaders may have had different records at `offset`, so that the group has gone back.
    pub(super) fn may_differ(self, offset: i64, one: &LeaderAnswer, other: &LeaderAnswer) -> bool {
        offset >= self.agreed_below
            && !one.shares_memory_with(other)
            && (self.records)(one.answer.asked_ms.min(other.answer.asked_ms))
    }

    pub(super) fn any(self, since_ms: u64) -> bool {
        (self.state)(since_ms) || (self.group)(since_ms)
    }
}

/// Acknowledgements that were stored, by ever younger members.
///
/// After a loss, the group coordinator may begin the state anew, and the leader learns of that only at its next write.
/// Both are over when a member that started after the loss has had an acknowledgement stored: it was assigned the
/// partition, so the group has initialized it, and the leader's state is the stored one.
#[derive(Debug, Default)]
pub(super) struct Stored(Vec<LeaderAnswer>);

impl Stored {
    pub(super) fn push(&mut self, by: LeaderAnswer) {
        if (self.0.last()).is_none_or(|last| last.member_since_ms < by.member_since_ms) {
            self.0.push(by);
        }
    }

    /// Whether a leader may have lost, within its epoch, what it had in memory at `since_ms`.
    pub(super) fn may_load_anew(&self, since_ms: u64, losses: Losses<'_>) -> bool {
        let mut earlier = self.0.iter().rev();
        let youngest = earlier.find(|by| by.answer.answered_ms < since_ms);
        losses.any(youngest.map_or(0, |by| by.member_since_ms))
    }

    /// Whether what was stored at `since_ms` may be gone.
    pub(super) fn may_be_gone(&self, since_ms: u64, losses: Losses<'_>) -> bool {
        (losses.state)(since_ms) || ((losses.group)(0) && self.may_load_anew(since_ms, losses))
    }
}
