//! One active controller an epoch, and votes that are never taken back.

use std::collections::BTreeMap;

use highwater_controller::QuorumVote;

use crate::verdict::{Verdict, ensure};

#[derive(Default)]
pub(crate) struct QuorumHistory {
    /// By epoch.
    leaders: BTreeMap<i32, i32>,
    /// The last saved vote of each voter.
    votes: BTreeMap<i32, QuorumVote>,
    /// The last that was for somebody. One for nobody is not synced.
    promises: BTreeMap<i32, QuorumVote>,
}

impl QuorumHistory {
    pub(crate) fn on_leader(&mut self, leader: i32, epoch: i32) -> Verdict {
        let known = *self.leaders.entry(epoch).or_insert(leader);
        ensure!(
            known == leader,
            "one-controller",
            "both {known} and {leader} lead the quorum in epoch {epoch}"
        );
        Ok(())
    }

    /// A voter has started with `vote`.
    pub(crate) fn on_start(&self, voter: i32, vote: QuorumVote) -> Verdict {
        let Some(known) = self.promises.get(&voter) else {
            return Ok(());
        };
        // A voter follows the winner whomever it voted for.
        let is_same = known.voted_id == vote.voted_id || vote.is_elected;
        ensure!(
            vote.epoch > known.epoch || (vote.epoch == known.epoch && is_same),
            "vote-stays",
            "controller {voter} went from {known:?} to {vote:?}"
        );
        Ok(())
    }

    /// A voter has saved `vote`.
    pub(crate) fn on_vote(&mut self, voter: i32, vote: QuorumVote) -> Verdict {
        self.on_start(voter, vote)?;
        self.votes.insert(voter, vote);
        self.promises.extend(vote.voted_id.map(|_| (voter, vote)));
        match vote.voted_id {
            Some(leader) if vote.is_elected => self.on_leader(leader, vote.epoch),
            _ => Ok(()),
        }
    }

    /// Whether the last vote that the voter has saved makes it the leader.
    pub(crate) fn has_elected_itself(&self, voter: i32) -> bool {
        let vote = self.votes.get(&voter);
        vote.is_some_and(|vote| vote.is_elected && vote.voted_id == Some(voter))
    }

    pub(crate) fn forget_vote(&mut self, voter: i32) {
        self.votes.remove(&voter);
        self.promises.remove(&voter);
    }
}
