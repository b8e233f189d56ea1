//! The leader's next change of the membership. Pure.
//!
//! The log alone says who votes. Any controller of the cluster that turns up becomes a learner. The voters change on a
//! request, or to a list on which all controllers that it names agree; each has one list, so lists that differ during a
//! rolling restart cannot move the voters back and forth. A step is one entry, and any leader continues from any step.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use highwater_config::MAX_VOTERS;
use highwater_storage::TopicId;
use uuid::Uuid;

use super::member::{
    Details, DetailsById, Ids, Membership, Profile, is_alone, is_dynamic, is_majority,
};
use super::types::raft_id;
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
    /// The learners that have been silent for long.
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
        if !self.expired.is_empty() {
            return Some(Step::RemoveLearners(self.expired.clone()));
        }
        let goal = requested.or_else(|| self.agreed_list())?;
        Some(Step::SetVoters(goal.clone()))
    }

    pub(super) fn judge(&self, change: &VoterChange) -> Verdict {
        let [voters] = self.membership.get_joint_config().as_slice() else {
            return Verdict::Wait("An earlier change of the voters is not complete.".to_owned());
        };
        let mut goal = voters.clone();
        let objection = match change {
            VoterChange::Add {
                voter,
                directory_id,
            } => {
                goal.insert(raft_id(voter.id));
                self.against_adding(voters, raft_id(voter.id), *directory_id)
            }
            VoterChange::Remove { id, directory_id } => {
                goal.remove(&raft_id(*id));
                self.against_removing(voters, raft_id(*id), *directory_id)
            }
        };
        objection
            .or_else(|| self.against_voters(&goal))
            .unwrap_or(Verdict::Grant(goal))
    }

    fn against_adding(&self, voters: &Ids, id: u64, directory_id: Uuid) -> Option<Verdict> {
        let error = if voters.contains(&id) {
            VoterChangeError::Duplicate(format!(
                "Controller {id} is already one of the voters {voters:?}."
            ))
        } else if voters.len() >= MAX_VOTERS {
            VoterChangeError::Invalid(format!("A quorum has at most {MAX_VOTERS} voters."))
        } else if let Some(profile) = self.profile(id)
            && profile.directory_id != directory_id.into_bytes()
        {
            VoterChangeError::TimedOut(format!(
                "Controller {id} runs with directory id {}, not {}.",
                TopicId(Uuid::from_bytes(profile.directory_id)),
                TopicId(directory_id)
            ))
        } else {
            let wait = || Verdict::Wait(format!("Controller {id} has not caught up."));
            return (!self.is_ready(id)).then(wait);
        };
        Some(Verdict::Refuse(error))
    }

    fn against_removing(&self, voters: &Ids, id: u64, directory_id: Uuid) -> Option<Verdict> {
        let given = directory_id.into_bytes();
        // DescribeQuorum shows no directories for the voters of a list.
        let matches = directory_id.is_nil()
            || self.details(id).is_none_or(|it| it.directory_id == given)
            || self.profile(id).is_some_and(|it| it.directory_id == given);
        let text = if !voters.contains(&id) || !matches {
            format!(
                "Controller {id} with directory id {} is not one of the voters {voters:?}.",
                TopicId(directory_id)
            )
        } else if voters.len() == 1 {
            format!("Controller {id} is the only voter and cannot be removed.")
        } else {
            return None;
        };
        Some(Verdict::Refuse(VoterChangeError::NotFound(text)))
    }

    /// What speaks against `goal`, however it is asked for.
    fn against_voters(&self, goal: &Ids) -> Option<Verdict> {
        let is_outdated = |id: &u64| match self.live.get(id) {
            Some(profile) => profile.is_none(),
            None => goal.contains(id) && self.details(*id).is_none(),
        };
        if let Some(id) = self.membership.voter_ids().find(is_outdated) {
            return Some(Verdict::Refuse(VoterChangeError::Unsupported(format!(
                "Controller {id} has to run a release that can change the voters."
            ))));
        }
        let ready = Ids::from_iter(goal.iter().copied().filter(|id| self.is_ready(*id)));
        (!is_majority(std::slice::from_ref(goal), &ready)).then(|| {
            Verdict::Wait(format!(
                "The voters {goal:?} would have no majority: only {ready:?} are running and caught up."
            ))
        })
    }

    /// The one list of a voter that all controllers in it have, if it differs from the voters.
    fn agreed_list(&self) -> Option<&Ids> {
        if is_dynamic(&self.membership) {
            return None;
        }
        let voters: Ids = self.membership.voter_ids().collect();
        let list_of = |id: &u64| Some(&self.profile(*id)?.listed);
        let mut agreed = voters
            .iter()
            .filter_map(list_of)
            .filter(|list| !list.is_empty() && list.iter().all(|id| list_of(id) == Some(list)));
        let list = agreed.next()?;
        let is_due = *list != voters
            && agreed.all(|other| other == list)
            && list.iter().all(|id| self.is_ready(*id))
            && self.against_voters(list).is_none();
        is_due.then_some(list)
    }

    fn changed_details(&self, becomes_dynamic: bool) -> DetailsById {
        let was_dynamic = is_dynamic(&self.membership);
        let voters: Ids = self.membership.voter_ids().collect();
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
            // Kafka's way to replace a disk removes the voter by its old directory.
            let kept = stored
                .filter(|_| voters.contains(id) && (was_dynamic || profile.listed.is_empty()));
            let details = Details {
                address: profile.address.clone(),
                directory_id: kept.map_or(profile.directory_id, |kept| kept.directory_id),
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

    fn profile(&self, id: u64) -> Option<&Profile> {
        self.live.get(&id)?.as_ref()
    }

    fn details(&self, id: u64) -> Option<&Details> {
        self.membership.get_node(&id)?.0.as_ref()
    }
}
