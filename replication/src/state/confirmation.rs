//! What a leader may serve once its broker's session with the controller has expired.
//!
//! The controller may have elected another leader by then, or there may be no controller. Only the followers can tell
//! which: a successor comes from the maximal ISR, and stops fetching when it is elected.
//!
//! A fetch says nothing about the moment at which the leader reads it, since it may have waited in the socket of a
//! frozen process. But a follower sends each fetch after the response to the one before. So it shows that the follower
//! still followed when the leader *sent* that response.
//!
//! # Example
//!
//! Broker 1 leads with the ISR {1, 2}, and has no session. The session timeout is 9 s.
//!
//! | time | event | standing |
//! |---|---|---|
//! | 10 s | broker 2 fetches, after a response of 9.9 s | confirmed until 11.9 s |
//! | 10.5 s | broker 1 responds, and freezes. Later, broker 2 is elected | |
//! | 14 s | broker 1 goes on, and reads a fetch that followed its response of 10.5 s | unconfirmed |
//! | 20 s | | cut off |

use highwater_storage::{BrokerId, LeaderEpoch};

use super::leader::LeaderState;

/// For how long after a response the fetch that follows it confirms the leader. It has to cover two round trips and
/// [`MAX_FETCH_WAIT_MS`], and bounds the time in which a deposed leader takes writes that are then lost.
pub(crate) const CONFIRMATION_MS: i64 = 2000;

/// The longest that a broker without a session keeps a follower's fetch waiting.
pub const MAX_FETCH_WAIT_MS: i64 = 500;

/// What its followers tell a leader that has no session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// No other replica can have become the leader, except just now or by an unclean election.
    Confirmed,
    /// Another may have. This one refuses what it would answer alone: appends without `acks=all`, and the latest offset.
    Unconfirmed,
    /// Besides, it has long been unable to commit anything, so its clients should look for another leader.
    CutOff,
}

/// What the rule needs to know of a leader's ISR.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Members {
    /// The followers in the maximal ISR.
    pub followers: Vec<BrokerId>,
    /// Whether the committed ISR has a follower.
    pub has_follower: bool,
    /// Whether the committed ISR meets `min.insync.replicas`. If not, replicas outside of it may be eligible.
    pub has_minimum: bool,
}

impl Members {
    #[must_use]
    pub fn of(leader: &LeaderState) -> Self {
        let (isr, followers) = (leader.isr(), leader.followers().iter().map(|(id, _)| *id));
        Self {
            followers: followers.filter(|id| isr.is_maximal_member(*id)).collect(),
            has_follower: isr.committed().len() > 1,
            has_minimum: isr.committed().len() >= leader.effective_min_isr(),
        }
    }
}

/// When each follower is last known to have followed this broker in its current leader epoch.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Confirmations {
    leader_epoch: Option<LeaderEpoch>,
    /// For each follower that has fetched, when the response before its last fetch was sent.
    followed_ms: Vec<(BrokerId, Option<i64>)>,
}

impl Confirmations {
    /// Notes a fetch that the leader of `leader_epoch` has accepted. `answered_ms` is when it sent the previous response
    /// on that connection, if any.
    pub fn on_fetch(
        &mut self,
        follower: BrokerId,
        leader_epoch: LeaderEpoch,
        answered_ms: Option<i64>,
    ) {
        if Some(leader_epoch) > self.leader_epoch {
            self.leader_epoch = Some(leader_epoch);
            self.followed_ms.clear();
        }
        if Some(leader_epoch) == self.leader_epoch && !self.on_idle_fetch(follower, answered_ms) {
            self.followed_ms.push((follower, answered_ms));
        }
    }

    /// Notes a fetch whose session has the partition but skips it. That counts only for a follower whose fetch has been
    /// accepted in this epoch. Returns whether it counts.
    pub(crate) fn on_idle_fetch(&mut self, follower: BrokerId, answered_ms: Option<i64>) -> bool {
        let known = self.followed_ms.iter_mut().find(|(id, _)| *id == follower);
        known.map(|(_, ms)| *ms = answered_ms.max(*ms)).is_some()
    }

    /// The standing of the leader of `leader_epoch`. A follower counts as lost once it has been silent for `patience_ms`.
    #[must_use]
    pub fn standing(
        &self,
        leader_epoch: LeaderEpoch,
        members: &Members,
        patience_ms: i64,
        now_ms: i64,
    ) -> Standing {
        let known = if self.leader_epoch == Some(leader_epoch) {
            &self.followed_ms[..]
        } else {
            &[]
        };
        let heard_within = |limit_ms: i64| {
            let since_ms = Some(now_ms.saturating_sub(limit_ms));
            known
                .iter()
                .filter(move |(_, ms)| *ms >= since_ms)
                .map(|(id, _)| *id)
        };
        let all_follow = |limit_ms| {
            (members.followers.iter()).all(|member| heard_within(limit_ms).any(|id| id == *member))
        };
        if members.has_follower && members.has_minimum && all_follow(CONFIRMATION_MS) {
            return Standing::Confirmed;
        }
        let patience_ms = patience_ms.max(CONFIRMATION_MS);
        // An ISR that is the leader alone, and large enough, still commits, and has no other replica to elect.
        if all_follow(patience_ms)
            && (members.has_minimum || heard_within(patience_ms).next().is_some())
        {
            Standing::Unconfirmed
        } else {
            Standing::CutOff
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Standing::{Confirmed, CutOff, Unconfirmed};
    use super::*;

    const EPOCH: LeaderEpoch = LeaderEpoch(5);
    const NOW_MS: i64 = 100_000;

    /// `ages_ms` has the age of the response before the last fetch of the followers 2, 3 and so on.
    fn standing(followers: &[i32], has_minimum: bool, ages_ms: &[i64]) -> Standing {
        let mut confirmations = Confirmations::default();
        for (id, age_ms) in (2..).zip(ages_ms) {
            confirmations.on_fetch(BrokerId(id), EPOCH, Some(NOW_MS - age_ms));
        }
        confirmations.standing(EPOCH, &members(followers, has_minimum), 9000, NOW_MS)
    }

    fn members(followers: &[i32], has_minimum: bool) -> Members {
        Members {
            followers: followers.iter().copied().map(BrokerId).collect(),
            has_follower: !followers.is_empty(),
            has_minimum,
        }
    }

    #[test]
    fn the_member_that_has_been_silent_longest_decides() {
        assert_eq!(standing(&[2, 3], true, &[0, 2000]), Confirmed);
        assert_eq!(standing(&[2, 3], true, &[0, 2001]), Unconfirmed);
        assert_eq!(standing(&[2, 3], true, &[0, 9000]), Unconfirmed);
        assert_eq!(standing(&[2, 3], true, &[0, 9001]), CutOff);
        assert_eq!(standing(&[2, 3], true, &[0]), CutOff);
        assert_eq!(standing(&[2], true, &[0, 60_000]), Confirmed);
    }

    #[test]
    fn an_isr_that_is_too_small_or_has_no_follower_confirms_nothing() {
        assert_eq!(standing(&[2], false, &[0]), Unconfirmed);
        assert_eq!(standing(&[], false, &[0]), Unconfirmed);
        assert_eq!(standing(&[], false, &[9001]), CutOff);
        assert_eq!(standing(&[], true, &[0]), Unconfirmed);
        assert_eq!(standing(&[], true, &[]), Unconfirmed, "it commits alone");
    }

    #[test]
    fn only_a_fetch_of_this_epoch_after_a_response_confirms() {
        let (mut confirmations, follower) = (Confirmations::default(), BrokerId(2));
        let judge =
            |known: &Confirmations| known.standing(EPOCH, &members(&[2], true), 9000, NOW_MS);
        confirmations.on_fetch(follower, LeaderEpoch(4), Some(NOW_MS));
        assert_eq!(judge(&confirmations), CutOff);
        confirmations.on_fetch(BrokerId(3), EPOCH, Some(NOW_MS));
        confirmations.on_fetch(follower, LeaderEpoch(4), Some(NOW_MS));
        assert!(!confirmations.on_idle_fetch(follower, Some(NOW_MS)));
        confirmations.on_fetch(follower, EPOCH, None);
        assert_eq!(judge(&confirmations), CutOff);
        assert!(confirmations.on_idle_fetch(follower, Some(NOW_MS)));
        assert_eq!(judge(&confirmations), Confirmed);
    }
}
