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
use highwater_metadata::RECOVERY_HINT;
use openraft::ServerState;
use parking_lot::Mutex;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::lease::Lease;
use super::log_store::LogStore;
use super::member::{Ids, is_alone, is_leaving, is_majority};
use super::message::PreVote;
use super::network::{QuorumClient, QuorumNetwork};
use super::roster::Roster;
use super::types::{LogId, Raft, is_handing_over};

/// Signs of life of a leader while one of them counts: some may be late or lost.
const HEARTBEATS_IN_LEASE: u32 = 4;
/// Leases of silence after which a voter that is being removed stands for election: those that stay go first.
const LEAVING_LEASES: u32 = 3;
/// Leases for which a leader that hands over is silent. If nobody takes over, a follower may need its entries.
const HAND_OVER_LEASES: u32 = 5;
/// Election timeouts for which a new cluster waits for all its voters, before a majority is enough.
const ALL_VOTERS_TIMEOUTS: u32 = 20;
/// The limit of that wait: brokers give up their registration after a minute.
const MAX_ALL_VOTERS_WAIT: Duration = Duration::from_secs(30);

/// When a leader, or a candidate that this node votes for, was last heard from.
#[derive(Debug)]
pub(super) struct Contact(Mutex<Option<Instant>>);

impl Contact {
    /// As of a start: if there was a leader before it, there may be one now.
    pub(super) fn new(knows_a_leader: bool) -> Self {
        Self(Mutex::new(knows_a_leader.then(clock::now)))
    }

    /// Notes that it was heard from now.
    pub(super) fn touch(&self) {
        *self.0.lock() = Some(clock::now());
    }

    /// Whether it was heard from after `instant`.
    fn is_after(&self, instant: Instant) -> bool {
        self.0.lock().is_some_and(|last| last > instant)
    }

    /// Until when nobody else is to lead.
    pub(super) fn until(&self, lease: Duration) -> Instant {
        self.0.lock().map_or_else(clock::now, |last| last + lease)
    }
}

/// What decides over pre-votes: how long a leader counts as present after its last sign of life, and the log.
#[derive(Clone)]
pub(super) struct Electorate {
    pub(super) node: u64,
    pub(super) contact: Arc<Contact>,
    pub(super) store: LogStore,
    /// As long as openraft votes for nobody else.
    pub(super) leader_lease: Duration,
    /// What this node may do while it leads.
    pub(super) lease: Arc<Lease>,
    pub(super) roster: Arc<Roster>,
    /// Whether this node has records or metadata that its quorum's log does not account for.
    pub(super) has_older_data: bool,
    /// Whether its directory was formatted with the voters of a new cluster.
    pub(super) is_declared_new: bool,
}

impl Electorate {
    /// Whether this node may have a say in who leads. One whose log was begun anew may have forgotten what was agreed on
    /// with its vote, and could make one leader who does not have it; until it is up to date, it votes only where nothing
    /// was agreed on yet: in a new cluster.
    pub(super) fn may_vote_for(&self, last_log_id: Option<LogId>) -> bool {
        !self.forbids_new_cluster(last_log_id)
            && (!self.store.may_lack_entries() || has_only_begun(last_log_id))
    }

    /// Whether a candidate with this log would start a new cluster, in which the records of this node belong to no topic.
    pub(super) fn forbids_new_cluster(&self, last_log_id: Option<LogId>) -> bool {
        self.has_older_data && has_only_begun(last_log_id)
    }

    /// Whether this node is about to have a part in the first election of a new cluster: from then on it lacks nothing.
    pub(super) fn is_first_election(&self, last_log_id: Option<LogId>) -> bool {
        self.store.may_lack_entries()
            && has_only_begun(last_log_id)
            && has_only_begun(self.store.last_log_id())
    }

    /// Whether a majority is not enough at first. Empty nodes cannot tell a new cluster from one that they are to join,
    /// whose only node with data is the one that does not answer.
    pub(super) fn needs_all_voters(&self, last_log_id: Option<LogId>) -> bool {
        self.is_first_election(last_log_id) && !self.is_declared_new
    }

    /// Whether this node would vote for one whose log ends with `last_log_id`: it hears from no leader, is none that a
    /// majority answers, and has no more itself. Promises nothing.
    pub(super) fn would_vote(
        &self,
        raft: &Raft,
        last_log_id: Option<LogId>,
        has_same_voters: bool,
    ) -> bool {
        if !self.may_vote_for(last_log_id) || (has_only_begun(last_log_id) && !has_same_voters) {
            return false;
        }
        let is_leader = raft.metrics().borrow().state == ServerState::Leader;
        let leads = is_leader && self.lease.is_valid();
        let hears_a_leader = self.contact.until(self.leader_lease) > clock::now();
        !leads && !hears_a_leader && last_log_id >= self.store.last_log_id()
    }
}

/// Whether a log has nothing but the entry that every log begins with, or not even that.
fn has_only_begun(last_log_id: Option<LogId>) -> bool {
    last_log_id.is_none_or(|last| last.index == 0)
}

/// Asks for elections.
pub(super) struct ElectionTimer {
    pub(super) raft: Raft,
    pub(super) electorate: Electorate,
    pub(super) network: QuorumNetwork,
    /// The most that is waited beyond the lease, and between two attempts.
    pub(super) election_timeout: Duration,
}

impl ElectionTimer {
    /// Runs until the consensus ends on this node.
    pub(super) async fn run(self) {
        let mut clients = BTreeMap::new();
        let started = clock::now();
        // A veto holds until the log changes, also if its sender stops.
        let mut vetoed = None;
        // A node that starts just after the first election gets a veto too, and then the leader's entries.
        let mut warning_due = None;
        let mut due = self.next_due();
        loop {
            sleep_until(due).await;
            if self.lease_end() > clock::now() {
                due = self.next_due();
                continue;
            }
            let last_log_id = self.electorate.store.last_log_id();
            let outcome = if vetoed == Some(last_log_id) {
                PreVote::Refused
            } else if self.electorate.forbids_new_cluster(last_log_id) {
                PreVote::Vetoed
            } else if self.is_voter() && self.electorate.may_vote_for(last_log_id) {
                self.pre_vote(&mut clients, last_log_id, started).await
            } else {
                PreVote::Refused
            };
            if outcome == PreVote::Vetoed {
                vetoed = Some(last_log_id);
                warning_due = Some(clock::now() + self.election_timeout * 3);
            }
            if warning_due.take_if(|due| *due <= clock::now()).is_some()
                && self.electorate.store.may_lack_entries()
            {
                tracing::warn!(
                    "this controller has no metadata, but the cluster is not new: waiting for an active controller. \
                     If a majority of the voters have lost their metadata there will be none; {RECOVERY_HINT}"
                );
            }
            if outcome == PreVote::Granted
                && self.lease_end() <= clock::now()
                && self.may_ask(last_log_id)
                && let Err(error) = self.raft.trigger().elect().await
            {
                tracing::debug!(%error, "no election, the consensus has ended");
                return;
            }
            let quarter = self.election_timeout / 4;
            due = clock::now() + quarter + random_up_to(self.election_timeout - quarter);
        }
    }

    fn is_voter(&self) -> bool {
        let membership = self.electorate.roster.membership();
        membership.voter_ids().any(|id| id == self.electorate.node)
    }

    /// Notes that this node lacks nothing, if this is the first election of a new cluster.
    fn may_ask(&self, last_log_id: Option<LogId>) -> bool {
        if !self.electorate.is_first_election(last_log_id) {
            return true;
        }
        let noted = self.electorate.store.set_up_to_date();
        if let Err(error) = &noted {
            tracing::error!(%error, "no election, the quorum's log cannot be written");
        }
        noted.is_ok()
    }

    /// When whoever leads, if it is silent from now on, has been silent for its lease.
    fn lease_end(&self) -> Instant {
        let lease = self.electorate.leader_lease;
        let is_leaving = is_leaving(&self.electorate.roster.membership(), self.electorate.node);
        match self.raft.metrics().borrow().state {
            ServerState::Leader => clock::now() + lease,
            _ if is_leaving && self.is_voter() => {
                self.electorate.contact.until(lease * LEAVING_LEASES)
            }
            _ => self.electorate.contact.until(lease),
        }
    }

    /// A while after that, another one each time.
    fn next_due(&self) -> Instant {
        self.lease_end() + random_up_to(self.election_timeout / 2)
    }

    /// Whether a majority would vote for this node. The rest get time for a veto only if no leader was heard since
    /// `started`: a disk is emptied or restored while its node is down.
    async fn pre_vote(
        &self,
        clients: &mut BTreeMap<u64, QuorumClient>,
        last_log_id: Option<LogId>,
        started: Instant,
    ) -> PreVote {
        let membership = self.electorate.roster.membership();
        let wait = (self.election_timeout * ALL_VOTERS_TIMEOUTS).min(MAX_ALL_VOTERS_WAIT);
        let needs_all =
            self.electorate.needs_all_voters(last_log_id) && clock::now() < started + wait;
        let mut asked = JoinSet::new();
        // Those without a vote have a veto too: this log may be a backup from before they became voters.
        for other in self.electorate.roster.others() {
            let mut client = match clients.remove(&other) {
                Some(client) => client,
                None => self.network.client(other, None),
            };
            let max_wait = self.election_timeout;
            asked.spawn(async move {
                let answer = timeout(max_wait, client.pre_vote(last_log_id)).await;
                (other, client, answer.unwrap_or(PreVote::Refused))
            });
        }
        let mut is_vetoed = false;
        let mut count = |(other, client, answer): (u64, QuorumClient, PreVote)| {
            clients.insert(other, client);
            is_vetoed |= answer == PreVote::Vetoed;
            (answer == PreVote::Granted).then_some(other)
        };
        let is_enough = |votes: &Ids| match needs_all {
            true => membership.voter_ids().all(|id| votes.contains(&id)),
            false => is_majority(membership.get_joint_config(), votes),
        };
        let node = self.electorate.node;
        let is_granted = is_granted_by(node, is_enough, &mut asked, &mut count).await;
        if !self.electorate.contact.is_after(started) {
            let limit = match has_only_begun(last_log_id) {
                true => self.election_timeout,
                false => self.election_timeout / 4,
            };
            // Silence is no veto.
            let _ = timeout(
                limit,
                is_granted_by(node, |_| false, &mut asked, &mut count),
            )
            .await;
        }
        match (is_vetoed, is_granted) {
            (true, _) => PreVote::Vetoed,
            (false, true) => PreVote::Granted,
            (false, false) => PreVote::Refused,
        }
    }
}

/// Whether enough of those who were asked vote for `node`. `granted` takes each answer and says whose vote it is; those
/// that come after the last one that is needed are not waited for.
async fn is_granted_by<T: 'static>(
    node: u64,
    is_enough: impl Fn(&Ids) -> bool,
    asked: &mut JoinSet<T>,
    mut granted: impl FnMut(T) -> Option<u64>,
) -> bool {
    let mut votes = Ids::from([node]);
    while !is_enough(&votes)
        && let Some(answer) = asked.join_next().await
    {
        votes.extend(answer.ok().and_then(&mut granted));
    }
    is_enough(&votes)
}

/// Sends signs of life while this node leads others, until the consensus ends on it.
pub(super) async fn send_heartbeats(raft: Raft, lease: Duration) {
    let mut metrics = raft.metrics();
    loop {
        let leads = metrics.wait_for(|now| {
            now.state == ServerState::Leader
                && !is_alone(now.membership_config.membership(), now.id)
        });
        let has_ended = leads.await.is_err() || raft.trigger().heartbeat().await.is_err();
        if has_ended {
            return;
        }
        sleep(lease / HEARTBEATS_IN_LEASE).await;
        let stays = metrics.wait_for(|now| !is_handing_over(now));
        // Either way the next round decides.
        let _ = timeout(lease * HAND_OVER_LEASES, stays).await;
    }
}

/// Any time from nothing to `longest`.
fn random_up_to(longest: Duration) -> Duration {
    let micros = u64::try_from(longest.as_micros()).unwrap_or(u64::MAX);
    let random = random::uuid().as_u64_pair().1 & 0xffff_ffff;
    Duration::from_micros(((u128::from(micros) * u128::from(random)) >> 32) as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Voters that answer so; `None` stands for one that never does.
    fn asked(answers: &[Option<bool>]) -> JoinSet<Option<u64>> {
        let mut asked = JoinSet::new();
        for (id, answer) in (2..).zip(answers.iter().copied()) {
            asked.spawn(async move {
                match answer {
                    Some(granted) => granted.then_some(id),
                    None => std::future::pending().await,
                }
            });
        }
        asked
    }

    #[tokio::test(start_paused = true)]
    async fn a_majority_is_enough_and_the_silent_are_not_waited_for() {
        let ask = async |needed: usize, answers: &[Option<bool>]| {
            let mut asked = asked(answers);
            let granted = is_granted_by(
                1,
                |votes| votes.len() > needed,
                &mut asked,
                |granted| granted,
            );
            timeout(Duration::from_secs(60), granted).await.ok()
        };
        let (yes, no, silent) = (Some(true), Some(false), None);
        assert_eq!(ask(0, &[]).await, Some(true), "alone");
        assert_eq!(ask(1, &[yes, silent]).await, Some(true));
        assert_eq!(ask(2, &[yes, silent, no, yes]).await, Some(true));
        assert_eq!(ask(2, &[yes, no, no, no]).await, Some(false));
        assert_eq!(ask(1, &[no, silent]).await, None, "it may still come");
    }

    #[test]
    fn random_times_spread_over_the_whole_range() {
        let times: Vec<_> = (0..200)
            .map(|_| random_up_to(Duration::from_millis(100)))
            .collect();
        assert!(times.iter().all(|time| *time < Duration::from_millis(100)));
        assert!(times.iter().any(|time| *time < Duration::from_millis(20)));
        assert!(times.iter().any(|time| *time > Duration::from_millis(80)));
    }
}
