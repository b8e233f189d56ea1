//! Chooses the leader's next change of the membership. No I/O: [`super::reconfigure`] carries it out.
//!
//! Any running controller of the cluster becomes a learner. The voters change in three cases: on an AddRaftVoter or
//! RemoveRaftVoter request; to a voter list on which all the controllers that it names agree; and when a controller is
//! back on another directory, which makes it a learner with a new [identity](super::identity) beside its old voter.
//!
//! A voter list needs that agreement because each node knows only its own list, and the lists differ during a rolling
//! restart.
//!
//! # Invariants
//! - The log alone says who votes. Each controller has one voter list, so lists that differ during a rolling restart
//!   cannot move the voters back and forth.
//! - A step writes at most one entry, and is chosen only when the membership before it is committed. Any leader can
//!   continue from any step.
//! - A change begins only if a majority of the new voters is running and caught up.
//!
//! # Example
//! Controllers 1, 2 and 3 vote, 1 leads, and the log ends with entry 50. Controller 4 starts and pings the leader,
//! which makes it a learner with entry 51 ([`Step::SetMembers`]). An AddRaftVoter request for 4 waits until 4 has
//! caught up. Entry 52 then marks the quorum as dynamic, entry 53 is the joint membership of {1, 2, 3} and {1, 2, 3,
//! 4}, and entry 54 leaves {1, 2, 3, 4} alone (both [`Step::SetVoters`]). If 1 dies after entry 53 is committed, its
//! successor finds the joint membership and writes the last step.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use highwater_config::MAX_VOTERS;
use highwater_storage::TopicId;
use uuid::Uuid;

use super::member::{
    Details, DetailsById, Ids, Membership, Profile, is_alone, is_dynamic, is_majority,
};
use crate::raft_id::{node_id, node_ids};
use crate::voter_set::{VoterChange, VoterChangeError};

/// The most members of a quorum, voters and learners together.
pub(super) const MAX_MEMBERS: usize = 3 * MAX_VOTERS;

/// What the leader knows about the members when it chooses a step. All ids are Raft ids.
pub(super) struct Situation {
    pub(super) leader: u64,
    /// The newest membership, which is committed.
    pub(super) membership: Membership,
    /// Whether the membership is entry 0, which each node writes itself and so never receives from the leader.
    pub(super) is_first_entry: bool,
    /// The running controllers, the leader included.
    pub(super) live: BTreeMap<u64, Profile>,
    /// The members that have nearly all of the log.
    pub(super) caught_up: Ids,
    /// The members that have not answered for half a lease.
    pub(super) silent: Ids,
    /// The members that have not answered for many leases.
    pub(super) expired: Ids,
    /// Whether the start of the log is purged, so that an empty node would be sent a snapshot.
    pub(super) is_compacted: bool,
}

/// One action of the leader on the membership.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Step {
    /// Take a snapshot and purge the log before the first learner joins: a sole controller may have metadata from
    /// before its quorum log began, which only a snapshot carries.
    Compact,
    /// Store these details; a node that is no member becomes a learner.
    SetMembers(DetailsById),
    RemoveLearners(Ids),
    /// Begin the joint membership with these voters, or end it.
    SetVoters(Ids),
}

/// The leader's judgement of a request to change the voters.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The change may begin, towards these voters.
    Grant(Ids),
    /// The change cannot begin yet. The text is the error message in case the request times out.
    Wait(String),
    Refuse(VoterChangeError),
}

impl Situation {
    /// The leader's next step in changing the quorum's membership, or `None` if there is nothing to do now. `requested`
    /// are the voters that a granted request asks for.
    ///
    /// In order of priority: end a joint membership, compact, add learners and store changed addresses, drop expired
    /// learners, change the voters.
    pub(super) fn next_step(&self, requested: Option<&Ids>) -> Option<Step> {
        if let [_, goal] = self.membership.get_joint_config().as_slice() {
            // A leader that is being removed leaves the last entry to its successor. If it alone had that entry, it
            // could neither be a candidate nor vote for the others, who may need its vote.
            let stays = goal.contains(&self.leader);
            return stays.then(|| Step::SetVoters(goal.clone()));
        }
        if is_alone(&self.membership, self.leader) {
            if self.live.len() < 2 {
                return None;
            }
            if !self.is_compacted {
                return Some(Step::Compact);
            }
        }
        let details = self.changed_details(requested.is_some());
        if !details.is_empty() {
            return Some(Step::SetMembers(details));
        }
        let expired = &self.expired & &self.membership.learner_ids().collect();
        if !expired.is_empty() {
            return Some(Step::RemoveLearners(expired));
        }
        let goal = requested.cloned().or_else(|| self.agreed_list());
        goal.or_else(|| self.replacement()).map(Step::SetVoters)
    }

    /// Judges an AddRaftVoter or RemoveRaftVoter request: grants it, refuses it, or lets it wait.
    pub(super) fn judge(&self, change: &VoterChange) -> Verdict {
        let [voters] = self.membership.get_joint_config().as_slice() else {
            return Verdict::Wait("An earlier change of the voters is not complete.".to_owned());
        };
        let goal = match change {
            VoterChange::Add {
                voter,
                directory_id,
            } => self.with_voter(voters, voter.id, *directory_id),
            VoterChange::Remove { id, directory_id } => {
                self.without_voter(voters, *id, *directory_id)
            }
        };
        match goal {
            Ok(goal) => {
                debug_assert!(!goal.is_empty(), "the last voter is never removed");
                self.against_voters(&goal).unwrap_or(Verdict::Grant(goal))
            }
            Err(objection) => objection,
        }
    }

    /// `voters` plus the caught-up controller `node` that runs on `directory_id`, or why it cannot be added now.
    fn with_voter(&self, voters: &Ids, node: i32, directory_id: Uuid) -> Result<Ids, Verdict> {
        let given = directory_id.into_bytes();
        let nodes = node_ids(voters);
        let running = Vec::from_iter(self.running(node));
        let named = running.iter().filter(|(_, it)| it.directory_id == given);
        let error = if nodes.contains(&node) {
            VoterChangeError::Duplicate(format!(
                "Controller {node} is already one of the voters {nodes:?}."
            ))
        } else if voters.len() >= MAX_VOTERS {
            VoterChangeError::Invalid(format!("A quorum has at most {MAX_VOTERS} voters."))
        } else if let (None, Some((_, other))) = (named.clone().next(), running.first()) {
            VoterChangeError::TimedOut(format!(
                "Controller {node} runs with directory id {}, not {}.",
                TopicId(Uuid::from_bytes(other.directory_id)),
                TopicId(directory_id)
            ))
        } else {
            let ready = named.map(|(id, _)| *id).find(|id| self.is_ready(*id));
            let wait = || Verdict::Wait(format!("Controller {node} has not caught up."));
            return ready.map(|id| voters | &[id].into()).ok_or_else(wait);
        };
        Err(Verdict::Refuse(error))
    }

    /// `voters` minus the controller `node`, or why it cannot be removed. A nil `directory_id` matches any directory.
    fn without_voter(&self, voters: &Ids, node: i32, directory_id: Uuid) -> Result<Ids, Verdict> {
        let given = directory_id.into_bytes();
        // DescribeQuorum shows no directory ids for a static quorum, so the caller may not know the id.
        let matches = |id: &&u64| {
            node_id(**id) == node
                && (directory_id.is_nil()
                    || self.details(**id).is_none_or(|it| it.directory_id == given))
        };
        let text = match voters.iter().find(matches) {
            None => format!(
                "Controller {node} with directory id {} is not one of the voters {:?}.",
                TopicId(directory_id),
                node_ids(voters)
            ),
            Some(_) if voters.len() == 1 => {
                format!("Controller {node} is the only voter and cannot be removed.")
            }
            Some(id) => return Ok(voters - &[*id].into()),
        };
        Err(Verdict::Refuse(VoterChangeError::NotFound(text)))
    }

    /// Why the voters cannot change to `goal` now, unless a majority of it is running and caught up.
    fn against_voters(&self, goal: &Ids) -> Option<Verdict> {
        let ready = Ids::from_iter(goal.iter().copied().filter(|id| self.is_ready(*id)));
        (!is_majority(std::slice::from_ref(goal), &ready)).then(|| {
            Verdict::Wait(format!(
                "The voters {:?} would have no majority: only {:?} are running and caught up.",
                node_ids(goal),
                node_ids(&ready)
            ))
        })
    }

    /// The new voters of a static quorum whose `controller.quorum.voters` was edited, or `None` if no change is due.
    ///
    /// A voter's list counts once every controller that it names runs with that same list and has caught up. Two
    /// different lists that both meet this block each other.
    fn agreed_list(&self) -> Option<Ids> {
        if is_dynamic(&self.membership) {
            return None;
        }
        let voters: Ids = self.membership.voter_ids().collect();
        // Of two controllers with the same `node.id`, prefer the voter.
        let of_node = |listed: &u64| {
            let running = self.running(node_id(*listed));
            running.max_by_key(|(id, _)| (voters.contains(id), self.is_ready(*id)))
        };
        let is_shared = |list: &&Ids| {
            let has_it = |id| of_node(id).is_some_and(|(_, it)| it.listed == **list);
            !list.is_empty() && list.iter().all(has_it)
        };
        let lists = voters
            .iter()
            .filter_map(|id| Some(&self.profile(*id)?.listed));
        let mut agreed = lists.filter(is_shared);
        let list = agreed.next()?;
        let goal = Ids::from_iter(list.iter().filter_map(of_node).map(|(id, _)| id));
        let is_due = node_ids(list) != node_ids(&voters)
            && agreed.all(|other| other == list)
            && goal.iter().all(|id| self.is_ready(*id))
            && self.against_voters(&goal).is_none();
        is_due.then_some(goal)
    }

    /// The voters after a caught-up learner has replaced the silent voter with the same `node.id`, or `None` if no
    /// replacement is due.
    ///
    /// A voter list names its voters by `node.id` alone, so any directory may step in. Without a list the directory id
    /// must match: as in Kafka, only a request lets another directory vote.
    fn replacement(&self) -> Option<Ids> {
        let voters: Ids = self.membership.voter_ids().collect();
        let has_list = |id: u64| self.profile(id).is_some_and(|it| !it.listed.is_empty());
        let is_by_list = !is_dynamic(&self.membership) && has_list(self.leader);
        let replace = |learner: u64| {
            let voter = *voters.iter().find(|id| node_id(**id) == node_id(learner))?;
            let (old, new) = (self.details(voter), self.profile(learner)?);
            let is_named = (is_by_list && has_list(learner))
                || old.is_some_and(|old| old.directory_id == new.directory_id);
            // A voter at another address than the learner may only be restarting, so it gets more time. With a voter
            // list, both have the same address.
            let is_gone = if is_by_list || old.is_none_or(|old| old.address == new.address) {
                self.silent.contains(&voter)
            } else {
                self.expired.contains(&voter)
            };
            let goal = &voters ^ &[voter, learner].into();
            (is_named && is_gone && self.against_voters(&goal).is_none()).then_some(goal)
        };
        let learners = self.membership.learner_ids();
        learners.filter(|id| self.is_ready(*id)).find_map(replace)
    }

    /// The details to store for the running controllers that are no members yet, as far as [`MAX_MEMBERS`] allows, or
    /// whose stored details are out of date. `becomes_dynamic` also marks the quorum as dynamic.
    fn changed_details(&self, becomes_dynamic: bool) -> DetailsById {
        let was_dynamic = is_dynamic(&self.membership);
        let mut members = self.membership.nodes().count();
        let mut changed = DetailsById::new();
        for (id, profile) in &self.live {
            if self.membership.get_node(id).is_none() {
                if members >= MAX_MEMBERS {
                    continue;
                }
                members += 1;
            }
            let stored = self.details(*id);
            let details = Details {
                address: profile.address.clone(),
                directory_id: profile.directory_id,
                is_dynamic: was_dynamic || becomes_dynamic,
            };
            if self.is_first_entry || stored != Some(&details) {
                changed.insert(*id, details);
            }
        }
        changed
    }

    /// Whether the controller with the Raft id `id` could vote at once: it is running, has caught up, and its log is
    /// admitted to Raft.
    fn is_ready(&self, id: u64) -> bool {
        self.caught_up.contains(&id) && self.profile(id).is_some_and(|profile| profile.may_vote)
    }

    /// The Raft ids and profiles of the running controllers whose `node.id` is `node`.
    fn running(&self, node: i32) -> impl Iterator<Item = (u64, &Profile)> {
        let live = self
            .live
            .iter()
            .filter(move |(id, _)| node_id(**id) == node);
        live.map(|(id, profile)| (*id, profile))
    }

    /// What the controller with the Raft id `id` reports about itself, such as its address and voter list; `None` if it
    /// is not running.
    fn profile(&self, id: u64) -> Option<&Profile> {
        self.live.get(&id)
    }

    /// The address and directory id that the membership stores for the Raft id `id`, if any.
    fn details(&self, id: u64) -> Option<&Details> {
        self.membership.get_node(&id)?.0.as_ref()
    }
}
