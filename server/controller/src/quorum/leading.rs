//! The leader's timer: it sends heartbeats, and steps down when it has lost its majority, is being removed, cannot
//! be reached, or has a full or slow disk while others do not.

use std::sync::Arc;

use highwater_replication::log_at;
use highwater_replication::runtime::log_names;
use openraft::ServerState;
use openraft::raft::VoteRequest;
use tokio::time::sleep;
use tracing::Level;

use super::member::{Ids, is_alone, is_majority};
use super::node::Node;
use super::reach::Hearing;
use super::types::{Metrics, Raft, is_handing_over, vote_for_nobody};
use crate::network_threads::NetworkThreads;

/// Heartbeats per lease, so that some may be late or lost. A leader steps down after this many rounds in a row without
/// a lease.
pub(super) const HEARTBEATS_IN_LEASE: u32 = 4;

/// Why a leader steps down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reason {
    NoMajority,
    /// It is being removed, and has a successor.
    Replaced,
    /// No majority [reaches](super::reach) it, and the others can elect a leader.
    Deaf,
    /// Its disk is full while a majority can write.
    FullDisk,
    /// Its disk is [far slower](super::disk_speed) than those of a majority.
    SlowDisk,
}

impl Reason {
    fn describe(self) -> (Level, &'static str) {
        match self {
            // No warning, since this also happens whenever the whole cluster stops.
            Self::NoMajority => (Level::INFO, "no majority follows it"),
            Self::Replaced => (Level::INFO, "it is being removed"),
            Self::Deaf => (Level::WARN, DEAF),
            Self::FullDisk => (Level::WARN, "its disk is full"),
            Self::SlowDisk => (
                Level::WARN,
                "its disk is far slower than those of the others",
            ),
        }
    }
}

const DEAF: &str =
    "the other controllers answer it, but cannot connect to it: check the firewall and its address";

/// Why the leader must step down after a round of heartbeats, if it must. `unanswered` counts the rounds in a row
/// without a lease.
fn reason_to_step_down(
    unanswered: u32,
    is_replaced: bool,
    alone_is_deaf: bool,
    alone_is_full: bool,
    alone_is_slow: bool,
) -> Option<Reason> {
    match unanswered {
        HEARTBEATS_IN_LEASE.. => Some(Reason::NoMajority),
        _ if is_replaced => Some(Reason::Replaced),
        _ if alone_is_deaf => Some(Reason::Deaf),
        _ if alone_is_full => Some(Reason::FullDisk),
        _ => alone_is_slow.then_some(Reason::SlowDisk),
    }
}

/// Sends heartbeats while this node leads other members, and checks after each round whether it must step down. The
/// heartbeats pause while the node's network `threads` are stuck. Returns when Raft shuts down.
pub(super) async fn lead(raft: Raft, node: Arc<Node>, mut threads: NetworkThreads) {
    let mut metrics = raft.metrics();
    let (mut term, mut unanswered, mut could_write) = (0, 0, true);
    let (mut hearing, mut stays_deaf) = (Hearing::new(), false);
    let leads_others = |now: &Metrics| {
        now.state == ServerState::Leader && !is_alone(now.membership_config.membership(), now.id)
    };
    loop {
        if !leads_others(&metrics.borrow()) {
            node.view.update_reached(|_| None);
        }
        let has_ended = metrics.wait_for(leads_others).await.is_err()
            || raft.trigger().heartbeat().await.is_err();
        if has_ended {
            return;
        }
        sleep(node.lease.limit() / HEARTBEATS_IN_LEASE).await;
        threads.wait_while_stuck().await;
        let now = metrics.borrow().clone();
        let is_new_term = std::mem::replace(&mut term, now.current_term) != term;
        unanswered = if is_new_term || !node.lease_left().is_zero() {
            0
        } else {
            unanswered + 1
        };
        // Act on a full disk one round late: if all nodes share the disk, the others have reported it full by then.
        let can_write = node.disk_space.has_room();
        let may_write = std::mem::replace(&mut could_write, can_write) || can_write;
        if now.state != ServerState::Leader {
            continue;
        }
        let is_replaced = is_handing_over(&now) && has_successor(&now, |_| true);
        let is_deaf = hearing.check(&node, is_new_term) && unanswered == 0;
        let alone_is_deaf = is_deaf && others_can_write(&now, &node);
        let alone_is_full = !may_write && others_can_write(&now, &node);
        // No successor need have every entry: a slow leader that is kept busy is always one ahead.
        let alone_is_slow = node.is_slower_than_majority();
        let Some(reason) = reason_to_step_down(
            unanswered,
            is_replaced,
            alone_is_deaf,
            alone_is_full,
            alone_is_slow,
        ) else {
            if !std::mem::replace(&mut stays_deaf, is_deaf) && is_deaf {
                tracing::warn!(
                    reason = DEAF,
                    "the active controller stays active, because no other could be elected"
                );
            }
            if !may_write {
                node.disk_space.measure_room();
            }
            continue;
        };
        if step_down(&raft, &now).await {
            if reason == Reason::Deaf {
                hearing.on_step_down(&node);
            }
            let (epoch, (level, reason)) = (term, reason.describe());
            log_at!(level, name: log_names::OUTAGE, epoch, reason, "the active controller steps down");
            if unanswered == 0 {
                // This node stepped down by choice: restart its election timeout, so that another voter runs first.
                node.on_contact();
            }
        }
    }
}

/// Whether a majority without this leader runs and has disk space, and one of them could be elected. A leader whose own
/// disk is full, or that is not reached, steps down only then.
///
/// Otherwise a leader with a full disk stays. It gives up its reserve only for a deletion or a new epoch, whereas as a
/// follower it would give it up for whatever the leader writes.
fn others_can_write(metrics: &Metrics, node: &Node) -> bool {
    let membership = metrics.membership_config.membership();
    let mut writers = Ids::from_iter(membership.voter_ids());
    writers.retain(|id| node.roster.can_write(*id));
    is_majority(membership.get_joint_config(), &writers)
        && has_successor(metrics, |id| writers.contains(&id))
}

/// Whether some other voter that `fits` has every entry, so that it can be elected, and is not being removed.
fn has_successor(metrics: &Metrics, fits: impl Fn(u64) -> bool) -> bool {
    let sets = metrics.membership_config.membership().get_joint_config();
    metrics.replication.iter().flatten().any(|(id, matched)| {
        *id != metrics.id
            && sets.last().is_some_and(|goal| goal.contains(id))
            && matched.map(|it| it.index) >= metrics.last_log_index
            && fits(*id)
    })
}

/// Makes this leader a follower, and returns whether that worked.
///
/// openraft has no call for it, so this sends the node itself a vote request for nobody in the next term. Granting it
/// ends the leadership and leaves the node free to vote in that term. openraft refuses it within a lease of the
/// election.
async fn step_down(raft: &Raft, metrics: &Metrics) -> bool {
    let vote = vote_for_nobody(metrics.current_term + 1);
    let longest = openraft::LogId::new(openraft::CommittedLeaderId::new(u64::MAX, 0), u64::MAX);
    let answer = raft.vote(VoteRequest::new(vote, Some(longest))).await;
    answer.is_ok_and(|answer| answer.vote_granted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_steps_down_only_where_another_can_do_better() {
        for (unanswered, [is_replaced, is_deaf, is_full, is_slow], reason) in [
            (3, [false; 4], None),
            (4, [false; 4], Some(Reason::NoMajority)),
            (4, [true; 4], Some(Reason::NoMajority)),
            (0, [true, false, false, false], Some(Reason::Replaced)),
            (0, [false, true, false, false], Some(Reason::Deaf)),
            (0, [false, false, true, false], Some(Reason::FullDisk)),
            (0, [false, false, false, true], Some(Reason::SlowDisk)),
        ] {
            let given = reason_to_step_down(unanswered, is_replaced, is_deaf, is_full, is_slow);
            assert_eq!(given, reason);
        }
    }
}
