//! When this node asks to lead: some time after it last heard from a leader, not at the same moment as the others, and
//! only if a majority would let it (KIP-996).
//!
//! openraft looks at its own timer only as often as it sends signs of life, so that nodes that were started together
//! ask together, again and again; and it raises its term each time, so that a node that was cut off unseats a leader
//! when it is back. Its timer is off.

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

/// Leases of silence after which a voter stands for election that is being removed or cannot write. The others go
/// first, but may need its entries.
const RELUCTANT_LEASES: u32 = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PreVote {
    Granted,
    Refused,
    /// The candidate lacks committed entries. One veto outweighs a majority, which must have lost them too.
    Vetoed,
}

/// Whether `node` would vote for one whose log ends with `last_log_id`: it hears from no leader, is none that a majority
/// answers, and has no more itself. Promises nothing.
pub(super) fn would_vote(raft: &Raft, node: &Node, last_log_id: Option<LogId>) -> bool {
    let leads =
        raft.metrics().borrow().state == ServerState::Leader && !node.lease_left().is_zero();
    let hears_a_leader = node.silent_for(1) > clock::now();
    !leads && !hears_a_leader && last_log_id >= node.store.last_log_id().max(node.floor())
}

/// Asks for elections until the consensus ends on this node. The lease is also the election timeout.
pub(super) async fn stand_for_elections(raft: Raft, node: Arc<Node>) {
    let (mut clients, started, lease) = (BTreeMap::new(), clock::now(), node.lease.limit());
    // A veto holds until the log changes, also if its sender stops.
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
        if outcome == PreVote::Granted
            && lease_end(&raft, &node) <= clock::now()
            && let Err(error) = raft.trigger().elect().await
        {
            return tracing::debug!(%error, "no election, the consensus has ended");
        }
        sleep(lease / 4 + random_up_to(lease - lease / 4)).await;
    }
}

/// Whether this node is a voter whose log reaches its floor, and can write what an epoch begins with.
fn may_stand(node: &Node, last_log_id: Option<LogId>) -> bool {
    let own = node.roster.id();
    node.disk_space.measure_room();
    node.roster.membership().voter_ids().any(|id| id == own)
        && last_log_id >= node.floor()
        && node.disk_space.reserve(entry_bytes(0), true).is_ok()
}

/// When whoever leads, if it is silent from now on, has been silent for its lease.
fn lease_end(raft: &Raft, node: &Node) -> Instant {
    let roster = &node.roster;
    let is_reluctant = is_leaving(&roster.membership(), roster.id()) || !node.disk_space.has_room();
    match raft.metrics().borrow().state {
        ServerState::Leader => clock::now() + node.lease.limit(),
        _ if is_reluctant => node.silent_for(RELUCTANT_LEASES),
        _ => node.silent_for(1),
    }
}

/// Whether a majority would vote for this node. The rest get time for a veto only if no leader was heard since
/// `started`: a disk is emptied or restored while its node is down.
async fn pre_vote(
    node: &Arc<Node>,
    clients: &mut BTreeMap<u64, QuorumClient>,
    last_log_id: Option<LogId>,
    started: Instant,
) -> PreVote {
    let (membership, lease) = (node.roster.membership(), node.lease.limit());
    let mut asked = JoinSet::new();
    // Those without a vote have a veto too: this log may be a backup from before they became voters.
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

/// Any time from nothing to `longest`.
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
