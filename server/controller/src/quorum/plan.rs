//! The leader's next change of the membership. Pure.
//!
//! The log alone says who votes. Any controller of the cluster that turns up becomes a learner. The voters change on a
//! request, or to a list on which all controllers that it names agree; each has one list, so lists that differ during a
//! rolling restart cannot move the voters back and forth. A step is one entry, and any leader continues from any step.
//!
//! A controller that comes back on another directory has a new [seat](super::seat), so it is a learner beside the voter
//! that it was, and takes that one's place by a change of the voters like any other.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use highwater_config::MAX_VOTERS;
use highwater_storage::TopicId;
use uuid::Uuid;

use super::member::{
    Details, DetailsById, Ids, Membership, Profile, is_alone, is_dynamic, is_majority,
};
use super::types::{node_id, node_ids};
use crate::voter_set::{VoterChange, VoterChangeError};

/// Voters and learners together.
pub(super) const MAX_MEMBERS: usize = 3 * MAX_VOTERS;

/// What the leader knows.
pub(super) struct Situation {
    pub(super) leader: u64,
    /// It is committed.
    pub(super) membership: Membership,
    /// Whether that is the log's first entry, which each node writes itself and so never receives.
    pub(super) is_first_entry: bool,
    /// The controllers that are running, the leader too. One of an earlier release has no profile.
    pub(super) live: BTreeMap<u64, Option<Profile>>,
    /// The members that have nearly all of the log.
    pub(super) caught_up: Ids,
    /// The members that have missed some heartbeats.
    pub(super) silent: Ids,
    /// The members that have been silent for long.
    pub(super) expired: Ids,
    /// Whether an empty node would be sent a snapshot.
    pub(super) is_compacted: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Step {
    /// Replace the log by a snapshot: a single node may have metadata from before its quorum's log began.
    Compact,
    /// Store these details; a node that is no member becomes a learner.
    SetMembers(DetailsById),
    RemoveLearners(Ids),
    /// Begin the joint membership with these voters, or end it.
    SetVoters(Ids),
}

/// The answer to a request.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Grant(Ids),
    /// Not yet, for this reason.
    Wait(String),
    Refuse(VoterChangeError),
}

impl Situation {
    /// `requested` are the voters of a granted request.
    pub(super) fn next_step(&self, requested: Option<&Ids>) -> Option<Step> {
        if let [_, goal] = self.membership.get_joint_config().as_slice() {
            // A leader that leaves hands over first. Were it the only one with the last entry, it could neither stand
            // for election nor vote for the others, who may need its vote.
            let stays = goal.contains(&self.leader);
            return stays.then(|| Step::SetVoters(goal.clone()));
        }
        if is_alone(&self.membership, self.leader) {
            if self.live.values().flatten().count() < 2 {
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

    pub(super) fn judge(&self, change: &VoterChange) -> Verdict {
        let [voters] = self.membership.get_joint_config().as_slice() else {
            return Verdict::Wait("An earlier change of the voters is not complete.".to_owned());
        };
        let goal = match change {
            VoterChange::Add {
                voter,
                directory_id,
            } => self.with(voters, voter.id, *directory_id),
            VoterChange::Remove { id, directory_id } => self.without(voters, *id, *directory_id),
        };
        match goal {
            Ok(goal) => self.against_voters(&goal).unwrap_or(Verdict::Grant(goal)),
            Err(objection) => objection,
        }
    }

    fn with(&self, voters: &Ids, node: i32, directory_id: Uuid) -> Result<Ids, Verdict> {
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

    fn without(&self, voters: &Ids, node: i32, directory_id: Uuid) -> Result<Ids, Verdict> {
        let given = directory_id.into_bytes();
        // DescribeQuorum shows no directories for the voters of a list.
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

    /// What speaks against `goal`, however it is asked for.
    fn against_voters(&self, goal: &Ids) -> Option<Verdict> {
        let is_outdated = |id: &u64| match self.live.get(id) {
            Some(profile) => profile.is_none(),
            None => goal.contains(id) && self.details(*id).is_none(),
        };
        if let Some(id) = self.membership.voter_ids().find(is_outdated) {
            return Some(Verdict::Refuse(VoterChangeError::Unsupported(format!(
                "Controller {} has to run a release that can change the voters.",
                node_id(id)
            ))));
        }
        let ready = Ids::from_iter(goal.iter().copied().filter(|id| self.is_ready(*id)));
        (!is_majority(std::slice::from_ref(goal), &ready)).then(|| {
            Verdict::Wait(format!(
                "The voters {:?} would have no majority: only {:?} are running and caught up.",
                node_ids(goal),
                node_ids(&ready)
            ))
        })
    }

    /// The voters by the one list of a voter that all controllers in it have, if it names other nodes than vote.
    fn agreed_list(&self) -> Option<Ids> {
        if is_dynamic(&self.membership) {
            return None;
        }
        let voters: Ids = self.membership.voter_ids().collect();
        // Of two with one `node.id`, the voter counts.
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

    /// The voters with a learner in place of the silent voter that has its `node.id`. A list names its voters by that id
    /// alone. Without one, as in Kafka, only a request lets another directory vote.
    fn replacement(&self) -> Option<Ids> {
        let voters: Ids = self.membership.voter_ids().collect();
        let has_list = |id: u64| self.profile(id).is_some_and(|it| !it.listed.is_empty());
        let is_by_list = !is_dynamic(&self.membership) && has_list(self.leader);
        let replace = |learner: u64| {
            let voter = *voters.iter().find(|id| node_id(**id) == node_id(learner))?;
            let (old, new) = (self.details(voter), self.profile(learner)?);
            let is_named = (is_by_list && has_list(learner))
                || old.is_some_and(|old| old.directory_id == new.directory_id);
            // A voter at another address may only be restarting. A list has one address for both.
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

    fn changed_details(&self, becomes_dynamic: bool) -> DetailsById {
        let was_dynamic = is_dynamic(&self.membership);
        let mut members = self.membership.nodes().count();
        let mut changed = DetailsById::new();
        for (id, profile) in &self.live {
            let Some(profile) = profile else { continue };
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

    fn is_ready(&self, id: u64) -> bool {
        self.caught_up.contains(&id) && self.profile(id).is_some_and(|profile| profile.may_vote)
    }

    /// The controllers that run with this `node.id`.
    fn running(&self, node: i32) -> impl Iterator<Item = (u64, &Profile)> {
        let live = self
            .live
            .iter()
            .filter(move |(id, _)| node_id(**id) == node);
        live.filter_map(|(id, profile)| Some((*id, profile.as_ref()?)))
    }

    fn profile(&self, id: u64) -> Option<&Profile> {
        self.live.get(&id)?.as_ref()
    }

    fn details(&self, id: u64) -> Option<&Details> {
        self.membership.get_node(&id)?.0.as_ref()
    }
}
