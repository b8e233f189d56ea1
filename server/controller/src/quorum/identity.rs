//! Decides whether a controller whose quorum log is new or copied may vote. No I/O: [`super::admission`] collects the
//! input and stores the result.
//!
//! Raft is safe only if no member forgets a vote or an entry, but an emptied or restored disk does forget. So a member
//! is known by an [`Identity`] that belongs to one log, not to a `node.id` or an address. A log that is new, or is a
//! copy and may be an old one, is *not admitted*: its node runs no Raft, and asks the others for their [`LogStatus`]
//! until [`decide`] admits it. From then on the plain rules of Raft hold for it.
//!
//! There are three ways in: to join as a learner under a new Raft id, to found a new cluster, and, where no leader can
//! be elected otherwise, to resume as a voter that the log already names.
//!
//! A controller on another disk is thus a new member, which replaces the old one by an ordinary change of the voters,
//! so elections and commits need no special rules. The address is no part of the identity because addresses change in
//! normal operation, for example at each restart of a pod. A log resumes only the Raft id that it has stored, wherever
//! it runs.
//!
//! # Invariants
//! - A log never takes the Raft id under which an admitted controller answers.
//! - A resumed voter votes in no term in which any controller that answered has voted.
//! - A resumed voter helps to elect no log that is behind the most complete log of the voters.
//!
//! # Examples
//! Controllers 1, 2 and 3 vote, and 1 restarts on an empty disk. 2 and 3 can elect a leader, so 1 waits. The leader
//! adds it as a learner under a new Raft id, and once that entry is committed, 1 is admitted ([`Admission::Join`]).
//! [`super::plan`] later puts the learner in place of the old voter 1.
//!
//! All three are restored from backups, whose logs end at entries 4, 6 and 5 of one term. No log is admitted, so there
//! can be no leader. When all three answer, 1 resumes its old Raft id with entry 6 as its `min_log_id`: it votes for 2,
//! but neither for 3 nor for itself.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::member::{Address, Ids, is_majority};
use super::types::LogId;
use crate::raft_id::{node_id, node_ids, raft_id};

/// Who a quorum log is in Raft. It is stored in the log, so the fields must not change.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Identity {
    /// The Raft id. `None` stands for the plain `node.id`, which the first voters of a cluster use.
    pub(super) id: Option<u64>,
    /// The node votes for no candidate whose log ends before this entry, itself included: a lost log with the same Raft
    /// id may have acknowledged entries up to here.
    pub(super) min_log_id: Option<LogId>,
}

impl Identity {
    /// The Raft id under which this quorum log takes part on the node `node_id`: the stored one or, for a first voter
    /// of the cluster, the plain `node.id`.
    pub(super) fn id(self, node_id: i32) -> u64 {
        self.id.unwrap_or(raft_id(node_id))
    }
}

/// What a controller reports about its quorum log in every answer. It is sent to other releases, so the fields must not
/// change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LogStatus {
    /// The controller's Raft id or, before it is admitted, the new one under which it asks to become a learner.
    pub(super) id: u64,
    /// Whether the log has an [`Identity`] that it may use, so that the controller runs Raft.
    pub(super) is_admitted: bool,
    pub(super) last_log_id: Option<LogId>,
    /// See [`Identity::min_log_id`].
    pub(super) min_log_id: Option<LogId>,
    /// The lowest term in which the controller certainly has not voted.
    pub(super) unused_term: u64,
    /// The voters of the newest membership in the log: one set, or two during a change.
    pub(super) voters: Vec<Ids>,
    /// Whether the controller started with metadata or with partition data, which show that the cluster is not new.
    pub(super) has_data: bool,
    /// Whether the controller's disk has space for metadata.
    pub(super) can_write: bool,
    /// Whether the sender of the request is in a membership that the controller knows to be committed.
    pub(super) knows_asker: bool,
    /// Whether the controller is the active one.
    pub(super) leads: bool,
    /// The controller's own address. It is not read, but the encoding has no way to leave a field out.
    pub(super) address: Address,
    /// The addresses of the voters and running controllers that it knows, by Raft id. Filled only in the answer to a
    /// ping.
    pub(super) addresses: Vec<(u64, Address)>,
    /// The Raft id that is stored in the log, even if the log is a copy and may not use it.
    pub(super) stored_id: Option<u64>,
}

impl LogStatus {
    /// Whether the log has more than the initial membership entry.
    fn has_entries(&self) -> bool {
        !has_only_initial_entry(self.last_log_id)
    }
}

/// Whether a log that ends with `last_log_id` is empty or has only entry 0, the initial membership that each node
/// writes itself.
pub(super) fn has_only_initial_entry(last_log_id: Option<LogId>) -> bool {
    last_log_id.is_none_or(|last| last.index == 0)
}

/// The result of pinging every controller that this one knows of, once.
#[derive(Debug, Default)]
pub(super) struct Round {
    /// The statuses of the other controllers that answered.
    pub(super) answers: Vec<LogStatus>,
    /// The nodes in `controller.quorum.voters`.
    pub(super) listed: BTreeSet<i32>,
    /// Whether one of `controller.quorum.bootstrap.servers` did not answer.
    pub(super) has_silent_server: bool,
    /// Whether this node is unformatted, and its only bootstrap server is not known to be this node.
    pub(super) has_remote_server: bool,
}

/// What a controller that is not admitted yet does next.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Admission {
    /// Start Raft as a learner under the new Raft id. The active controller decides whether it replaces a voter.
    Join,
    /// Start Raft as the voter `id`, with this [`Identity::min_log_id`], and vote in no term below `term`.
    Vote {
        id: u64,
        min_log_id: Option<LogId>,
        term: u64,
    },
    Wait(Awaited),
}

/// What a controller waits for before it can be admitted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Awaited {
    /// The voters can elect a leader without this node, and that leader will add it as a learner.
    Leader,
    /// No controller that answers has entries, but these initial voters may: they are silent or expect other voters.
    Founders(BTreeSet<i32>),
    /// These voters do not answer, and may have entries that all others lack.
    Voters(BTreeSet<i32>),
    /// The log names no other voter, but it is a copy, and a silent bootstrap server may have a newer one.
    BootstrapServers,
    /// The cluster that this unformatted node is meant to join, at its only bootstrap server.
    RemoteServer,
    /// A manual recovery: the cluster is not new, and most of its voters have lost their logs.
    Recovery,
    /// Any news of a cluster: neither this node nor any that answers knows the voters.
    Cluster,
}

/// Decides whether a controller whose quorum log is new or copied, and so may have forgotten votes, may take part in
/// Raft: as a new learner, as a voter under some Raft id, or not yet. `own` is its log's status, and `round` has the
/// other controllers' answers to its pings.
pub(super) fn decide(own: &LogStatus, round: &Round) -> Admission {
    debug_assert!(!own.is_admitted, "a log is admitted only once");
    let all = Vec::from_iter(round.answers.iter().chain([own]));
    let best = all.iter().max_by_key(|it| it.last_log_id).unwrap_or(&own);
    let may_join = one_of_two(own, &best.voters).is_none();
    // A majority has committed the new learner without this node, so that majority has all earlier entries too.
    if may_join && round.answers.iter().any(|other| other.knows_asker) {
        return Admission::Join;
    }
    let decided = if best.has_entries() {
        resume_as_voter(own, &best.voters, &all, round)
    } else {
        found_cluster(own, &all, round)
    };
    match decided {
        Ok((id, _)) if round.answers.iter().any(|it| it.is_admitted && it.id == id) => {
            Admission::Wait(Awaited::Leader)
        }
        Ok((id, min_log_id)) => {
            let term = all.iter().map(|it| it.unused_term).max().unwrap_or(0);
            Admission::Vote {
                id,
                min_log_id,
                term,
            }
        }
        Err(awaited) => Admission::Wait(awaited),
    }
}

/// The Raft id and the [`Identity::min_log_id`] to vote with, or what to wait for.
type IdAndMinLogId = Result<(u64, Option<LogId>), Awaited>;

/// Admits `own` as a first voter of a new cluster, when no controller in `all` has entries.
///
/// Empty nodes cannot tell a new cluster from one whose only node with data is silent. So all initial voters must
/// answer and agree on the voters. A majority is enough only if the directories were formatted for a new cluster.
fn found_cluster(own: &LogStatus, all: &[&LogStatus], round: &Round) -> IdAndMinLogId {
    if all.iter().any(|it| it.has_data) {
        return Err(Awaited::Recovery);
    }
    if round.has_remote_server {
        return Err(Awaited::RemoteServer);
    }
    let id = voter_id_of(own, &own.voters).ok_or(Awaited::Cluster)?;
    let agreeing = all.iter().filter(|it| it.voters == own.voters);
    let present = Ids::from_iter(agreeing.map(|it| raft_id(node_id(it.id))));
    let voters = own.voters.iter().flatten();
    let missing = node_ids(voters.filter(|id| !present.contains(id)));
    // Without a voter list, a log has initial voters only if its directory was formatted for a new cluster.
    let is_declared_new = round.listed.is_empty();
    if missing.is_empty() || (is_declared_new && is_majority(&own.voters, &present)) {
        Ok((id, None))
    } else {
        Err(Awaited::Founders(missing))
    }
}

/// Admits `own` under the Raft id of an existing voter, if no leader can be elected without it. `sets` are the voters
/// according to the most complete log in `all`.
///
/// Every committed entry was on a majority of the voters. So once every voter is accounted for, and at least half of
/// them still have a log, the most complete of their logs has all committed entries. Its end becomes the `min_log_id`.
fn resume_as_voter(
    own: &LogStatus,
    sets: &[Ids],
    all: &[&LogStatus],
    round: &Round,
) -> IdAndMinLogId {
    let voters = Ids::from_iter(sets.iter().flatten().copied());
    let admitted = all
        .iter()
        .filter(|it| it.is_admitted && voters.contains(&it.id));
    let held = Ids::from_iter(admitted.clone().map(|it| it.id));
    let longest = admitted.clone().map(|it| it.last_log_id).max();
    let can_elect = is_majority(sets, &held) && longest >= admitted.map(|it| it.min_log_id).max();
    if can_elect || all.iter().any(|it| it.leads) {
        return Err(Awaited::Leader);
    }
    // The voter that a controller is, or could resume as. A learner claims none: it may have entries that were never
    // committed, and those must not raise `min_log_id`.
    let claim = |it: &LogStatus| {
        if it.is_admitted {
            held.get(&it.id).copied()
        } else {
            (it.stored_id.filter(|id| voters.contains(id)))
                .or_else(|| one_of_two(it, sets))
                .filter(|id| !held.contains(id))
        }
    };
    let claims = Vec::from_iter(all.iter().filter_map(|it| Some((claim(it)?, it))));
    let claimed = Ids::from_iter(claims.iter().map(|(id, _)| *id));

    // The voter list says where each voter runs. If a node answers there without that voter's log, the log is lost and
    // not worth waiting for.
    let answering = node_ids(all.iter().map(|it| &it.id));
    let mut missing = &node_ids(voters.difference(&claimed)) - &(&round.listed & &answering);
    if claim(own).is_none() {
        missing.remove(&node_id(own.id));
    } else if own.stored_id.is_some() {
        // A copy may be from before the cluster had the nodes that its settings name.
        if voters.len() == 1 && round.has_silent_server {
            return Err(Awaited::BootstrapServers);
        }
        missing.extend(&round.listed - &answering);
    }
    if !missing.is_empty() {
        return Err(Awaited::Voters(missing));
    }
    let with_log = claims.iter().filter(|(_, it)| it.has_entries());
    let with_log = Ids::from_iter(with_log.map(|(id, _)| *id));
    let has_logs = |set: &Ids| 2 * set.intersection(&with_log).count() >= set.len();
    if !is_majority(sets, &claimed) || !sets.iter().all(has_logs) {
        return Err(Awaited::Recovery);
    }
    let min_log_id = claims.iter().filter_map(|(_, it)| it.last_log_id).max();
    Ok((claim(own).ok_or(Awaited::Leader)?, min_log_id))
}

/// The Raft id of the voter with the `node.id` of `own`, if it is in a set of exactly two voters.
///
/// A change of two voters needs both, so a learner could never replace a lost one. A new log may take the old Raft id
/// instead. That is safe because the other voter is part of every majority, and has forgotten nothing.
fn one_of_two(own: &LogStatus, sets: &[Ids]) -> Option<u64> {
    voter_id_of(own, sets).filter(|id| sets.iter().any(|set| set.len() == 2 && set.contains(id)))
}

/// The Raft id of the voter with the `node.id` of `own`. During a change, the new set of voters is searched first.
fn voter_id_of(own: &LogStatus, voters: &[Ids]) -> Option<u64> {
    let mut ids = voters.iter().rev().flatten().copied();
    ids.find(|id| node_id(*id) == node_id(own.id))
}
