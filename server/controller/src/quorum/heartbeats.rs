//! Heartbeats that wait for no disk.
//!
//! openraft neither sends nor answers a heartbeat while the quorum's thread is in a disk call, and sends none while
//! entries or a snapshot are under way. So the network threads send a *bare* heartbeat to each follower whose answer is
//! late, and the follower's network threads answer it. It has no entries and no commit index.
//!
//! # Invariants
//! - Bare heartbeats end when the leader's vote changes, when its disk [is too slow](super::disk_speed) to lead, and
//!   when its network threads are stuck.
//! - A follower that answers one grants no vote for a lease ([`Loyalty`]), as after one that openraft has answered.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use highwater_host::clock::{self, Instant};
use openraft::ServerState;
use openraft::raft::AppendEntriesRequest;
use tokio::time::{sleep_until, timeout};

use super::message::Message;
use super::network::QuorumClient;
use super::node::Node;
use super::types::{QuorumTypes, Raft, Vote};

/// Bare heartbeats per lease. They are rarer than openraft's, so none is sent while those are answered.
const BARE_HEARTBEATS_IN_LEASE: u32 = 3;

pub(super) fn is_bare(request: &AppendEntriesRequest<QuorumTypes>) -> bool {
    request.prev_log_id.is_none() && request.entries.is_empty() && request.leader_commit.is_none()
}

/// Sends bare heartbeats whenever this node leads. Must run on the network threads. Returns when Raft shuts down.
pub(super) async fn send_bare_heartbeats(raft: Raft, node: Arc<Node>) {
    let mut metrics = raft.server_metrics();
    loop {
        let membership = Arc::clone(&metrics.borrow().membership_config);
        let members = membership.nodes().map(|(id, _)| *id);
        let peers = members.filter(|id| *id != node.roster.id());
        let beats = join_all(peers.map(|id| keep_following(&raft, &node, id)));
        let changes = async {
            let changed = metrics.wait_for(|now| now.membership_config != membership);
            changed.await.is_ok()
        };
        let has_changed = tokio::select! {
            biased;
            has_changed = changes => has_changed,
            _ = async { (beats.await, std::future::pending::<()>().await) } => false,
        };
        if !has_changed {
            return;
        }
    }
}

/// Keeps the peer `id` from calling an election, and its part of the lease from running out. Never returns.
async fn keep_following(raft: &Raft, node: &Arc<Node>, id: u64) {
    let mut client = QuorumClient::on_network_threads(node, id);
    let lease = node.lease.limit();
    let interval = lease / BARE_HEARTBEATS_IN_LEASE;
    let mut due = clock::now() + interval;
    loop {
        sleep_until(due).await;
        let now = clock::now();
        due = now + interval;
        let Some(vote) = leaders_vote(raft, node).filter(|_| !node.lease.is_refused_by(id)) else {
            continue;
        };
        if let Some(acked) = node.lease.last_ack(id).filter(|at| *at + interval > now) {
            due = acked + interval;
            continue;
        }
        let heartbeat = AppendEntriesRequest {
            vote,
            prev_log_id: None,
            entries: Vec::new(),
            leader_commit: None,
        };
        let beat = async {
            // A leader that hears nobody must not hold up the election of another.
            if (node.roster.last_heard(id)).is_none_or(|at| at.elapsed() >= lease) {
                client.call(Message::Ping).await?;
            }
            client.append_entries(heartbeat).await
        };
        // The client logs a failure, and openraft learns of a newer leader by its own requests.
        let _ = timeout(lease, beat).await;
    }
}

/// This node's vote, if it leads and may go on. The metrics lag behind the vote while the quorum's thread is blocked.
fn leaders_vote(raft: &Raft, node: &Node) -> Option<Vote> {
    let (vote, metrics) = (node.vote(), raft.metrics());
    let is_elected = vote.committed && vote.leader_id.voted_for() == Some(node.roster.id());
    let has_left = {
        let now = metrics.borrow();
        now.running_state.is_err() || (now.vote == vote && now.state != ServerState::Leader)
    };
    (is_elected && !has_left && !node.hangs() && !node.is_slower_than_majority()).then_some(vote)
}

/// Keeps a follower's bare heartbeats and its votes apart, since openraft knows only of the second.
#[derive(Debug, Default)]
pub(super) struct Loyalty {
    /// When the last bare heartbeat was accepted.
    heard_at: Option<Instant>,
    /// The term and the candidate of each vote request that openraft has got, and has not answered.
    asked: BTreeSet<(u64, Option<u64>)>,
}

impl Loyalty {
    /// Whether a node whose saved vote is `own` accepts a bare heartbeat of `leader`.
    pub(super) fn on_heartbeat(&mut self, leader: Vote, own: Vote, now: Instant) -> bool {
        let is_current = leader.committed && leader >= own;
        if is_current {
            self.asked.retain(|(term, _)| *term > leader.leader_id.term);
        }
        let accepts = is_current && self.asked.is_empty();
        if accepts {
            self.heard_at = Some(now);
        }
        accepts
    }

    /// Whether the request of `candidate` may go to openraft.
    pub(super) fn on_vote_request(
        &mut self,
        candidate: Vote,
        lease: Duration,
        now: Instant,
    ) -> bool {
        let is_free = self.heard_at.is_none_or(|at| now - at > lease);
        if is_free {
            self.asked.insert(key_of(candidate));
        }
        is_free
    }

    /// Records that openraft has refused `candidate`, or has saved its vote.
    pub(super) fn on_vote_answered(&mut self, candidate: Vote) {
        self.asked.remove(&key_of(candidate));
    }
}

fn key_of(candidate: Vote) -> (u64, Option<u64>) {
    (candidate.leader_id.term, candidate.leader_id.voted_for())
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEASE: Duration = Duration::from_secs(1);

    #[test]
    fn a_follower_grants_no_vote_within_a_lease_of_a_heartbeat() {
        let (mut loyalty, now) = (Loyalty::default(), clock::now());
        let (leader, candidate) = (Vote::new_committed(5, 1), Vote::new(6, 2));
        assert!(loyalty.on_heartbeat(leader, Vote::new(4, 3), now));
        assert!(!loyalty.on_vote_request(candidate, LEASE, now + LEASE));
        assert!(loyalty.on_vote_request(candidate, LEASE, now + LEASE * 2));
    }

    #[test]
    fn a_follower_accepts_no_heartbeat_while_it_may_be_voting_for_another() {
        let (mut loyalty, now) = (Loyalty::default(), clock::now());
        let (leader, candidate) = (Vote::new_committed(5, 1), Vote::new(6, 2));
        assert!(loyalty.on_vote_request(candidate, LEASE, now));
        assert!(!loyalty.on_heartbeat(leader, leader, now));
        loyalty.on_vote_answered(candidate);
        assert!(!loyalty.on_heartbeat(leader, candidate, now), "granted");
        assert!(loyalty.on_heartbeat(leader, leader, now), "refused");
    }

    #[test]
    fn a_follower_accepts_the_winner_while_it_still_syncs_its_vote() {
        let (mut loyalty, now) = (Loyalty::default(), clock::now());
        assert!(loyalty.on_vote_request(Vote::new(6, 2), LEASE, now));
        assert!(loyalty.on_heartbeat(Vote::new_committed(6, 3), Vote::new(6, 2), now));
    }
}
