//! The election timer, with a pre-vote (KIP-996): a voter becomes a candidate after a lease without a leader plus a
//! random delay, and only if a majority says that it would vote for it.
//!
//! openraft's own timer is off. It fires only on the heartbeat tick, so nodes that start together split the vote again
//! and again. It also raises the term on each attempt, so a node that was cut off deposes the leader when it is back.
//!
//! # Invariants
//! - A pre-vote changes no term and no vote, on either side.
//! - A vetoed node does not try again until its log has changed.
//!
//! # Example
//! 1 leads the voters 1, 2 and 3 in term 5, and 3 is cut off for a minute. Its pre-votes go unanswered, so it stays in
//! term 5. When the network is back, 1 and 2 refuse its pre-vote because they have a leader, and 3 follows 1 again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use highwater_host::{clock, random};
use openraft::ServerState;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use super::member::{Ids, entry_bytes, is_leaving, is_majority};
use super::message::{Answer, Message};
use super::network::QuorumClient;
use super::node::Node;
use super::types::{LogId, Raft};

/// The election timeout, in leases, of a voter that is being removed, has a full or slow disk or cannot be reached. The
/// other voters should win, but it must run in the end, since it may have entries that they lack.
const RELUCTANT_LEASES: u32 = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PreVote {
    Granted,
    Refused,
    /// The candidate lacks committed entries. One veto outweighs a majority, which must have lost them too.
    Vetoed,
}

/// Answers a pre-vote: whether this node would vote for a candidate whose log ends with `last_log_id`. It would if it
/// neither is nor hears a live leader, awaits no votes, and that log reaches both its own and its `min_log_id`, the last
/// entry that it may have acknowledged before it lost its log. The answer binds nobody.
pub(super) fn would_vote(raft: &Raft, node: &Node, last_log_id: Option<LogId>) -> bool {
    let leads =
        raft.metrics().borrow().state == ServerState::Leader && !node.lease_left().is_zero();
    let hears_a_leader = node.silent_for(1) > clock::now();
    let is_free = !leads && !hears_a_leader && !awaits_votes(node);
    is_free && last_log_id >= node.store.last_log_id().max(node.min_log_id())
}

/// Whether this node is a candidate whose votes may still be waiting for the disks. On slow disks, each further election
/// would else begin before the last one could end.
fn awaits_votes(node: &Node) -> bool {
    let (vote, stood_at) = (node.vote(), *node.stood_at.lock());
    !vote.committed
        && vote.leader_id.voted_for() == Some(node.roster.id())
        && stood_at.is_some_and(|at| at.elapsed() < node.time_for_disks_of_majority())
}

/// Runs the election timer until Raft shuts down: whenever the election timeout passes, holds a pre-vote and, if that
/// is granted, starts an election. Every wait has a random part, so that two voters rarely run at once.
pub(super) async fn stand_for_elections(raft: Raft, node: Arc<Node>) {
    let (mut clients, started, lease) = (BTreeMap::new(), clock::now(), node.lease.limit());
    // A veto holds until this node's log changes, even if the peer that gave it stops.
    let mut vetoed = None;
    sleep_until(lease_end(&raft, &node) + random_up_to(lease / 2)).await;
    loop {
        while lease_end(&raft, &node) > clock::now() {
            sleep_until(lease_end(&raft, &node) + random_up_to(lease / 2)).await;
        }
        let last_log_id = node.store.last_log_id();
        let outcome = if vetoed != Some(last_log_id) && may_stand(&node, last_log_id) {
            pre_vote(&node, &mut clients, last_log_id, started).await
        } else {
            PreVote::Refused
        };
        if outcome == PreVote::Vetoed {
            vetoed = Some(last_log_id);
        }
        if outcome == PreVote::Granted && lease_end(&raft, &node) <= clock::now() {
            *node.stood_at.lock() = Some(clock::now());
            if let Err(error) = raft.trigger().elect().await {
                return tracing::debug!(%error, "cannot start an election because Raft has shut down");
            }
        }
        sleep(lease / 4 + random_up_to(lease - lease / 4)).await;
    }
}

/// Whether this node may be a candidate: it is a voter, its log reaches its `min_log_id` (the last entry that it may
/// have acknowledged before it lost its log), and it has disk space for the first entry of a term.
fn may_stand(node: &Node, last_log_id: Option<LogId>) -> bool {
    let own = node.roster.id();
    node.disk_space.measure_room();
    node.roster.membership().voter_ids().any(|id| id == own)
        && last_log_id >= node.min_log_id()
        && node.disk_space.reserve(entry_bytes(0), true).is_ok()
}

/// When this node's election timeout ends if no leader is heard from now on: one lease (the time for which a follower
/// stays loyal to its leader) after the last contact. A node that would lead badly waits several leases,
/// so that others run first. On the leader it is always a lease from now.
fn lease_end(raft: &Raft, node: &Node) -> Instant {
    let roster = &node.roster;
    let is_reluctant = is_leaving(&roster.membership(), roster.id())
        || !node.disk_space.has_room()
        || node.is_slower_than_any()
        || node.reach.is_deaf();
    let state = raft.metrics().borrow().state;
    match state {
        ServerState::Leader => clock::now() + node.lease.limit(),
        _ if awaits_votes(node) => clock::now() + node.lease.limit() / 4,
        _ if is_reluctant => node.silent_for(RELUCTANT_LEASES),
        _ => node.silent_for(1),
    }
}

/// Asks all peers whether they would vote for this node, and waits at most a lease. `clients` keeps the connections
/// between rounds.
///
/// If no leader was heard since `started`, the start of the timer, a majority does not end the wait at once: the others
/// get a quarter of a lease to veto, because this node's disk may have been emptied or restored while it was down.
async fn pre_vote(
    node: &Arc<Node>,
    clients: &mut BTreeMap<u64, QuorumClient>,
    last_log_id: Option<LogId>,
    started: Instant,
) -> PreVote {
    let (membership, lease) = (node.roster.membership(), node.lease.limit());
    let mut asked = JoinSet::new();
    // Learners may veto too: this log may be a backup from before they became voters.
    for other in node.roster.others() {
        let known = clients.remove(&other);
        let mut client = known.unwrap_or_else(|| QuorumClient::new(node, other, None));
        asked.spawn(async move { (client.call(Message::PreVote(last_log_id)).await, client) });
    }
    let (mut votes, mut outcome) = (Ids::from([node.roster.id()]), PreVote::Refused);
    let mut deadline = clock::now() + lease;
    loop {
        if is_majority(membership.get_joint_config(), &votes) {
            let awaits_veto = *node.last_contact.lock() <= Some(started);
            deadline = deadline.min(clock::now() + lease / 4 * u32::from(awaits_veto));
            outcome = PreVote::Granted;
        }
        let Ok(Some(Ok((answer, client)))) = timeout_at(deadline, asked.join_next()).await else {
            return outcome;
        };
        match answer {
            Ok(Answer::Veto) => return PreVote::Vetoed,
            Ok(Answer::PreVote(true)) => drop(votes.insert(client.target)),
            _ => {}
        }
        clients.insert(client.target, client);
    }
}

/// A uniformly random duration between zero and `longest`.
fn random_up_to(longest: Duration) -> Duration {
    longest.mul_f64(f64::from(random::u32()) / f64::from(u32::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn random_times_spread_over_the_whole_range() {
        let times: Vec<_> = (0..200)
            .map(|_| random_up_to(Duration::from_millis(100)))
            .collect();
        assert!(times.iter().all(|time| *time <= Duration::from_millis(100)));
        assert!(times.iter().any(|time| *time < Duration::from_millis(20)));
        assert!(times.iter().any(|time| *time > Duration::from_millis(80)));
    }
}
