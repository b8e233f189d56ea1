//! Whether other nodes can connect to the leader.
//!
//! The leader opens all connections that Raft needs, so it keeps its majority behind a firewall that lets nobody in. But
//! brokers connect to it, and it would take them all for dead. So each follower calls the leader too, and the leader
//! goes by when a majority last did: it counts no silence of brokers beyond that time, and then steps down.
//!
//! # Example
//! 1 leads the voters 1, 2 and 3, and its port is blocked at 10 s. The last ping arrived at 9.8 s, so the clock of the
//! brokers' sessions stops shortly after. At 13.8 s it steps down, and lets 2 and 3 run first in the election.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use highwater_host::clock::{self, Instant};
use parking_lot::Mutex;
use tokio::time::{sleep_until, timeout};

use super::member::{Ids, Membership};
use super::message::Message;
use super::network::QuorumClient;
use super::node::Node;
use crate::quorum_view::ControllerNode;

/// Even with a long lease, since the fencing of a broker may wait for the next ping.
const PING_INTERVAL: Duration = Duration::from_millis(500);
/// For how many leases no majority may have reached a leader. A ping that hangs takes one, and the next needs a new
/// connection with its handshakes.
const PATIENT_LEASES: u32 = 4;
/// A leader that is elected again although it is not reached waits twice as long each time, up to so many doublings.
const MAX_DOUBLINGS: u32 = 8;

/// Which voters reach this node.
#[derive(Debug, Default)]
pub(super) struct Reach {
    /// When each member last sent a request, by Raft id.
    called_at: Mutex<BTreeMap<u64, Instant>>,
    /// Whether this node has stepped down because it was not reached, and no member has called since.
    is_deaf: AtomicBool,
}

impl Reach {
    /// Records a request from the peer `id`.
    pub(super) fn on_request(&self, id: u64, membership: &Membership) {
        let mut called_at = self.called_at.lock();
        called_at.insert(id, clock::now());
        called_at.retain(|id, _| membership.get_node(id).is_some());
        self.is_deaf.store(false, Ordering::Relaxed);
    }

    /// The last time at which a majority of each set of `voters` reached the leader `own`, and at least `elected_at`.
    fn reached_at(&self, own: u64, voters: &[Ids], elected_at: Instant) -> Instant {
        let called_at = self.called_at.lock();
        let now = clock::now();
        let of_voter = |id: &u64| match called_at.get(id) {
            _ if *id == own => now,
            at => at.map_or(elected_at, |at| elected_at.max(*at)),
        };
        let of_majority = |set: &Ids| {
            let mut times = Vec::from_iter(set.iter().map(of_voter));
            times.sort_unstable_by(|a, b| b.cmp(a));
            times.get(set.len() / 2).copied()
        };
        voters.iter().filter_map(of_majority).min().unwrap_or(now)
    }

    pub(super) fn is_deaf(&self) -> bool {
        self.is_deaf.load(Ordering::Relaxed)
    }
}

/// When a leader was last known to be reachable.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reached {
    by_voters: Instant,
    /// When that was determined, which with a long lease is seldom.
    checked_at: Instant,
    /// By when it has stepped down, if another can be elected.
    patience: Duration,
    /// The latest long time in which neither the voters nor the brokers reached it.
    outage: Option<(Instant, Instant)>,
}

impl Reached {
    /// Since when the silence of a broker proves nothing. `brokers` says when each unfenced one last reached this leader.
    /// After an outage they get a whole `session`, as from a new controller, since their connections hang for longer
    /// than the voters'.
    pub(crate) fn doubted_since(
        &mut self,
        session: Duration,
        mut brokers: Vec<Option<Instant>>,
    ) -> Instant {
        brokers.sort_unstable_by(|a, b| b.cmp(a));
        let by_brokers = brokers.get(brokers.len() / 2).copied().flatten();
        let by_either = by_brokers.map_or(self.by_voters, |at| at.max(self.by_voters));
        if self.checked_at.saturating_duration_since(by_either)
            > self.patience.min(session / 2).max(PING_INTERVAL * 3)
        {
            let continued = self.outage.filter(|(_, end)| by_either < *end + session);
            self.outage = Some((
                continued.map_or(by_either, |(start, _)| start),
                clock::now(),
            ));
        }
        match self.outage {
            Some((start, end)) if end.elapsed() < session => start,
            // A leader that is still there has no successor. If most brokers reach it, it has to go on fencing the others.
            _ if self.by_voters.elapsed() > self.patience => by_either,
            _ => self.by_voters,
        }
    }
}

/// The leader's side: for how long it has not been reached.
pub(super) struct Hearing {
    elected_at: Instant,
    /// How often in a row this node has stepped down because it was not reached.
    step_downs: u32,
}

impl Hearing {
    pub(super) fn new() -> Self {
        Self {
            elected_at: clock::now(),
            step_downs: 0,
        }
    }

    /// Publishes when this leader was last reached, and returns whether a majority has not reached it for too long.
    pub(super) fn check(&mut self, node: &Node, is_new_term: bool) -> bool {
        if is_new_term {
            self.elected_at = clock::now();
        }
        let (own, membership) = (node.roster.id(), node.roster.membership());
        let by_voters = node
            .reach
            .reached_at(own, membership.get_joint_config(), self.elected_at);
        if by_voters > self.elected_at {
            self.step_downs = 0;
        }
        let lease = node.lease.limit();
        node.view.update_reached(|before| {
            Some(Reached {
                by_voters,
                checked_at: clock::now(),
                patience: lease * (PATIENT_LEASES + 1),
                outage: before
                    .filter(|_| !is_new_term)
                    .and_then(|before| before.outage),
            })
        });
        by_voters.elapsed() > lease * (PATIENT_LEASES << self.step_downs.min(MAX_DOUBLINGS))
    }

    /// Notes that this node has stepped down because it was not reached.
    pub(super) fn on_step_down(&mut self, node: &Node) {
        self.step_downs += 1;
        node.reach.is_deaf.store(true, Ordering::Relaxed);
    }
}

/// Pings the leader at least twice a lease while this node is a voter that follows one. Must run on the network threads,
/// so that a slow disk here does not make the leader seem unreachable. Never returns.
pub(super) async fn call_leaders(node: Arc<Node>) {
    let (lease, mut active) = (node.lease.limit(), node.view.active_controller());
    let own = node.roster.id();
    let is_other = |leader: &ControllerNode| leader.id != node.roster.settings.node_id;
    let mut client: Option<QuorumClient> = None;
    loop {
        // The sender lives as long as the view.
        drop(
            active
                .wait_for(|now| now.as_ref().is_some_and(is_other))
                .await,
        );
        let next_at = clock::now() + PING_INTERVAL.min(lease / 2);
        let leader = node.view.leader_id().map(|id| node.roster.voter(id));
        client.take_if(|client| Some(client.target) != leader);
        let is_voter = node.roster.membership().voter_ids().any(|id| id == own);
        // A leader that is not heard may be gone, which is for the election to find out.
        if let Some(leader) =
            leader.filter(|id| is_voter && *id != own && node.silent_for(1) > clock::now())
        {
            let client =
                client.get_or_insert_with(|| QuorumClient::on_network_threads(&node, leader));
            // The client logs who does not answer, and it is the leader that acts on it.
            let _ = timeout(lease, client.call(Message::Ping)).await;
        }
        sleep_until(next_at).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SESSION: Duration = Duration::from_secs(9);

    fn reached(patience_s: u64) -> Reached {
        Reached {
            by_voters: clock::now(),
            checked_at: clock::now(),
            patience: Duration::from_secs(patience_s),
            outage: None,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_most_brokers_stand_in_for_the_voters() {
        let (start, mut one, mut two) = (clock::now(), reached(5), reached(5));
        tokio::time::advance(SESSION * 2).await;
        (one.checked_at, two.checked_at) = (clock::now(), clock::now());
        let (silent, heard) = (Some(start), Some(clock::now()));
        assert_eq!(one.doubted_since(SESSION, vec![silent, heard, None]), start);
        assert_eq!(
            two.doubted_since(SESSION, vec![heard, silent, heard]),
            clock::now()
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_short_contact_ends_no_outage_however_long_the_lease_is() {
        for patience_s in [5, 25] {
            let (start, mut reached) = (clock::now(), reached(patience_s));
            for second in 1..=30 {
                tokio::time::advance(Duration::from_secs(1)).await;
                reached.checked_at = clock::now();
                if second == 13 {
                    reached.by_voters = clock::now();
                }
                assert_eq!(
                    reached.doubted_since(SESSION, vec![None]),
                    start,
                    "{second}"
                );
            }
            tokio::time::advance(SESSION).await;
            reached.by_voters = clock::now();
            assert_eq!(reached.doubted_since(SESSION, vec![None]), clock::now());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_time_between_two_checks_is_no_outage() {
        let mut reached = reached(100);
        tokio::time::advance(Duration::from_secs(5)).await;
        reached.doubted_since(SESSION, vec![None]);
        reached.by_voters = clock::now();
        assert_eq!(reached.doubted_since(SESSION, vec![None]), clock::now());
    }

    #[test]
    fn the_voter_that_completes_the_majority_decides() {
        let (reach, elected_at) = (Reach::default(), clock::now() - Duration::from_secs(9));
        let at = |seconds| elected_at + Duration::from_secs(seconds);
        let five = [Ids::from_iter(1..=5)];
        reach.called_at.lock().extend([(2, at(5)), (9, at(8))]);
        assert_eq!(reach.reached_at(1, &five, elected_at), elected_at);
        reach.called_at.lock().insert(3, at(2));
        assert_eq!(reach.reached_at(1, &five, elected_at), at(2));
        assert_eq!(reach.reached_at(1, &five, at(3)), at(3));
        reach.called_at.lock().insert(4, at(7));
        assert_eq!(reach.reached_at(1, &five, elected_at), at(5));
        let joint = [five[0].clone(), Ids::from([1, 3])];
        assert_eq!(reach.reached_at(1, &joint, elected_at), at(2));
        assert!(reach.reached_at(1, &[Ids::from([1])], elected_at) >= at(9));
    }
}
