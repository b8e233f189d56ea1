//! Who may vote. Pure.
//!
//! Raft relies on every member to remember its votes and its entries. So the consensus knows a controller by an id that
//! stands for one log, its seat. A log that is new, or that is a copy and may be an old one, has no seat, and its node
//! takes no part in the consensus. It asks the others how they stand until [`decide`] gives it one. From then on the
//! plain rules of Raft hold for it. An address plays no part in this.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::member::{Address, Ids, is_majority};
use super::types::{LogId, node_id, node_ids, raft_id};

/// The place of a log in the consensus. Stored: fields must not change.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Seat {
    /// `None` is the `node.id` itself, which the founders of a cluster have.
    pub(super) id: Option<u64>,
    /// The node votes for no shorter log, and does not stand with one: an earlier holder of the seat may have
    /// acknowledged entries up to here.
    pub(super) floor: Option<LogId>,
}

impl Seat {
    /// Its id in the consensus, on the node `node_id`.
    pub(super) fn id(self, node_id: i32) -> u64 {
        self.id.unwrap_or(raft_id(node_id))
    }
}

/// What a controller says of its log with every answer. Fields must not change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Standing {
    /// Without a seat, the id that it asks to be a learner under.
    pub(super) id: u64,
    pub(super) is_seated: bool,
    pub(super) last_log_id: Option<LogId>,
    /// [`Seat::floor`].
    pub(super) floor: Option<LogId>,
    /// The first term in which it has voted for nobody.
    pub(super) unused_term: u64,
    /// The sets of voters in its log.
    pub(super) voters: Vec<Ids>,
    /// Whether it started with metadata or records, which show that the cluster is not new.
    pub(super) has_data: bool,
    /// Whether it has space for metadata.
    pub(super) can_write: bool,
    /// Whether a membership that it knows to be committed has the one who asks.
    pub(super) knows_asker: bool,
    /// Whether it is the active controller.
    pub(super) leads: bool,
    /// Only earlier releases read this.
    pub(super) address: Address,
    /// Where it knows the voters and the running controllers to be. Only in the answer to a ping.
    pub(super) addresses: Vec<(u64, Address)>,
    /// The seat that is written in its log, also if that is a copy. It is sent behind the other fields.
    #[serde(skip)]
    pub(super) stored_seat: Option<u64>,
}

impl Standing {
    fn has_entries(&self) -> bool {
        !has_only_begun(self.last_log_id)
    }
}

/// Whether a log has nothing but the entry that every log begins with, or not even that.
pub(super) fn has_only_begun(last_log_id: Option<LogId>) -> bool {
    last_log_id.is_none_or(|last| last.index == 0)
}

/// What a controller without a seat has found out by asking all that it knows of.
#[derive(Debug, Default)]
pub(super) struct Round {
    /// The others that answered.
    pub(super) answers: Vec<Standing>,
    /// The nodes in `controller.quorum.voters`.
    pub(super) listed: BTreeSet<i32>,
    /// Whether one of `controller.quorum.bootstrap.servers` did not answer.
    pub(super) has_silent_server: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Admission {
    /// As a learner under its new id. The active controller decides whether it replaces a voter.
    Join,
    /// As the voter `id`, with no vote in the terms below `term`.
    Vote {
        id: u64,
        floor: Option<LogId>,
        term: u64,
    },
    Wait(Awaited),
}

/// Why a controller has no seat yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Awaited {
    /// The voters can elect a leader without this node, and that one takes it in.
    Leader,
    /// Nobody who answers has a history, but these may have one.
    Founders(BTreeSet<i32>),
    /// These may have entries that all who answer lack.
    Voters(BTreeSet<i32>),
    /// The log knows no other voter, but may be older than those that the bootstrap servers stand for.
    BootstrapServers,
    /// The cluster is not new, and most of its voters have no log.
    Recovery,
    /// Neither this node nor any that answers knows who votes.
    Cluster,
}

/// Whether the controller `own`, which has no seat, gets one.
pub(super) fn decide(own: &Standing, round: &Round) -> Admission {
    let all = Vec::from_iter(round.answers.iter().chain([own]));
    let best = all.iter().max_by_key(|it| it.last_log_id).unwrap_or(&own);
    let may_join = one_of_two(own, &best.voters).is_none();
    // A majority has agreed to that without this node, so it has all that was committed before.
    if may_join && round.answers.iter().any(|other| other.knows_asker) {
        return Admission::Join;
    }
    let seat = if best.has_entries() {
        resume(own, &best.voters, &all, round)
    } else {
        found(own, &all, round)
    };
    match seat {
        Ok((id, _)) if round.answers.iter().any(|it| it.is_seated && it.id == id) => {
            Admission::Wait(Awaited::Leader)
        }
        Ok((id, floor)) => {
            let term = all.iter().map(|it| it.unused_term).max().unwrap_or(0);
            Admission::Vote { id, floor, term }
        }
        Err(awaited) => Admission::Wait(awaited),
    }
}

type SeatAndFloor = Result<(u64, Option<LogId>), Awaited>;

/// A seat in a new cluster. Empty nodes cannot tell one from a cluster whose only node with data does not answer.
fn found(own: &Standing, all: &[&Standing], round: &Round) -> SeatAndFloor {
    if all.iter().any(|it| it.has_data) {
        return Err(Awaited::Recovery);
    }
    let id = seat_of(own, &own.voters).ok_or(Awaited::Cluster)?;
    let agreeing = all.iter().filter(|it| it.voters == own.voters);
    let present = Ids::from_iter(agreeing.map(|it| raft_id(node_id(it.id))));
    let voters = own.voters.iter().flatten();
    let missing = node_ids(voters.filter(|id| !present.contains(id)));
    // Without a list, a log begins with voters only if its directory was formatted for a new cluster of them.
    let is_declared_new = round.listed.is_empty();
    if missing.is_empty() || (is_declared_new && is_majority(&own.voters, &present)) {
        Ok((id, None))
    } else {
        Err(Awaited::Founders(missing))
    }
}

/// The seat that this log has stored, where no leader can be elected without it. `sets` are the voters by the longest
/// log. Every committed entry was on a majority of them, so if all answer, the longest of their logs has every one.
fn resume(own: &Standing, sets: &[Ids], all: &[&Standing], round: &Round) -> SeatAndFloor {
    let voters = Ids::from_iter(sets.iter().flatten().copied());
    let seated = all
        .iter()
        .filter(|it| it.is_seated && voters.contains(&it.id));
    let held = Ids::from_iter(seated.clone().map(|it| it.id));
    let longest = seated.clone().map(|it| it.last_log_id).max();
    let can_elect = is_majority(sets, &held) && longest >= seated.map(|it| it.floor).max();
    if can_elect || all.iter().any(|it| it.leads) {
        return Err(Awaited::Leader);
    }
    // An observer claims no seat. It may have entries that were never committed, which must not raise the floor.
    let claim = |it: &Standing| {
        if it.is_seated {
            held.get(&it.id).copied()
        } else {
            (it.stored_seat.filter(|id| voters.contains(id)))
                .or_else(|| one_of_two(it, sets))
                .filter(|id| !held.contains(id))
        }
    };
    let claims = Vec::from_iter(all.iter().filter_map(|it| Some((claim(it)?, it))));
    let claimed = Ids::from_iter(claims.iter().map(|(id, _)| *id));

    // A list says where a voter runs. If a node without that voter's log answers there, the log is gone.
    let answering = node_ids(all.iter().map(|it| &it.id));
    let mut missing = &node_ids(voters.difference(&claimed)) - &(&round.listed & &answering);
    if claim(own).is_none() {
        missing.remove(&node_id(own.id));
    } else if own.stored_seat.is_some() {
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
    let floor = claims.iter().filter_map(|(_, it)| it.last_log_id).max();
    Ok((claim(own).ok_or(Awaited::Leader)?, floor))
}

/// The seat with the `node.id` of `own`, if it is one of two. Any change of two voters needs both, so a new directory
/// could never replace one. It may take the seat itself: the other voter is in every majority, and forgets nothing.
fn one_of_two(own: &Standing, sets: &[Ids]) -> Option<u64> {
    seat_of(own, sets).filter(|id| sets.iter().any(|set| set.len() == 2 && set.contains(id)))
}

/// The newest voter with the `node.id` of `own`.
fn seat_of(own: &Standing, voters: &[Ids]) -> Option<u64> {
    let mut ids = voters.iter().rev().flatten().copied();
    ids.find(|id| node_id(*id) == node_id(own.id))
}
