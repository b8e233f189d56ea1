//! What a node knows of the quorum: which controller is active, and how far its voters and observers are.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use highwater_config::QuorumVoter;
use highwater_host::clock::{self, Instant};
use parking_lot::Mutex;
use tokio::sync::watch;
use uuid::Uuid;

use crate::counters::QuorumCounters;
use crate::metadata::MetadataLog;
use crate::quorum::Reached;
use crate::raft_id::node_id;
use crate::voter_set::VoterSet;

/// An observer that has not fetched for so long is forgotten, as in Kafka.
const OBSERVER_SESSION_TIMEOUT_MS: i64 = 300_000;
/// The most observers that are remembered. A bound is needed because a fetcher may claim any id.
const MAX_OBSERVERS: usize = 4096;

/// The active controller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ControllerNode {
    /// Its `node.id`.
    pub id: i32,
    /// The epoch that it leads the quorum in.
    pub epoch: i32,
    /// Host of its controller listener; empty if it opens none, which only a quorum of one may do.
    pub host: String,
    /// Port of its controller listener; 0 if it opens none.
    pub port: u16,
}

/// A replica of the metadata log as the active controller sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuorumReplica {
    /// `node.id` of the replica.
    pub id: i32,
    /// Directory of its metadata log; nil when unknown.
    pub directory_id: Uuid,
    /// Offset after the last record that it is known to have; -1 when unknown.
    pub log_end_offset: i64,
    /// When the replica last fetched or answered, in ms since 1970; -1 if it never has.
    pub last_fetch_timestamp_ms: i64,
    /// When the replica last had the leader's whole log, in ms since 1970; -1 when unknown.
    pub last_caught_up_timestamp_ms: i64,
}

/// The quorum as DescribeQuorum reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuorumStatus {
    /// The active controller; `None` when this node knows of none.
    pub leader_id: Option<i32>,
    /// The newest epoch that this node knows of.
    pub leader_epoch: i32,
    /// Offset after the last committed record.
    pub high_watermark: i64,
    /// The controllers, by id. Complete on the active controller only.
    pub voters: Vec<QuorumReplica>,
    /// The brokers that follow and other observers, by id. Known on the active controller only.
    pub observers: Vec<QuorumReplica>,
}

/// The progress of one replica of the metadata log, from which a [`QuorumReplica`] is made.
#[derive(Debug, Clone, Copy)]
struct Progress {
    directory_id: Uuid,
    log_end_offset: i64,
    last_fetch_timestamp_ms: i64,
    last_caught_up_timestamp_ms: i64,
    /// The leader's log end when the replica last fetched.
    leader_end_at_last_fetch: i64,
    /// When an observer last fetched.
    observed_at: Option<Instant>,
}

impl Progress {
    const NONE: Progress = Progress {
        directory_id: Uuid::nil(),
        log_end_offset: -1,
        last_fetch_timestamp_ms: -1,
        last_caught_up_timestamp_ms: -1,
        leader_end_at_last_fetch: -1,
        observed_at: None,
    };

    /// Records that the replica has all records below `log_end_offset`, while the leader's log ends at `leader_end`. As
    /// in Kafka, a replica that has reached the leader's end of its previous fetch counts as caught up at the time of
    /// that fetch.
    fn on_fetch(&mut self, log_end_offset: i64, leader_end: i64, now_ms: i64) {
        if log_end_offset >= leader_end {
            self.last_caught_up_timestamp_ms = now_ms;
        } else if self.leader_end_at_last_fetch >= 0
            && log_end_offset >= self.leader_end_at_last_fetch
        {
            self.last_caught_up_timestamp_ms = self
                .last_caught_up_timestamp_ms
                .max(self.last_fetch_timestamp_ms);
        }
        self.log_end_offset = log_end_offset;
        self.last_fetch_timestamp_ms = now_ms;
        self.leader_end_at_last_fetch = leader_end;
    }

    /// This progress as DescribeQuorum reports it for the node `id`.
    fn replica(&self, id: i32) -> QuorumReplica {
        QuorumReplica {
            id,
            directory_id: self.directory_id,
            log_end_offset: self.log_end_offset,
            last_fetch_timestamp_ms: self.last_fetch_timestamp_ms,
            last_caught_up_timestamp_ms: self.last_caught_up_timestamp_ms,
        }
    }
}

#[derive(Debug, Default)]
struct Replicas {
    voters: BTreeMap<i32, Progress>,
    observers: BTreeMap<i32, Progress>,
    /// The learners that have the `node.id` of a voter, by Raft id: new directories that may replace that voter.
    duplicates: BTreeMap<u64, Progress>,
}

/// The quorum as this node sees it; shared by all handles of the controller.
#[derive(Debug)]
pub struct QuorumView {
    node_id: i32,
    voters: watch::Sender<VoterSet>,
    log: Arc<MetadataLog>,
    active: watch::Sender<Option<ControllerNode>>,
    /// When this node last heard from an active controller, or was one.
    heard_at: Mutex<Option<Instant>>,
    changed_at: Mutex<Instant>,
    /// While this node leads others.
    reached: Mutex<Option<Reached>>,
    /// Controllers whose processes are gone, as far as this node has tried to reach them.
    gone: watch::Sender<BTreeSet<i32>>,
    replicas: Mutex<Replicas>,
    /// See [`Self::is_committed_voter`]. `None` on a node that runs no Raft, such as a broker.
    is_committed_voter: Mutex<Option<bool>>,
    is_observer: Mutex<bool>,
    counters: QuorumCounters,
}

impl QuorumView {
    /// A view of the node `node_id`, which knows of no active controller yet. `voters` are the configured ones.
    pub fn new(node_id: i32, voters: Vec<QuorumVoter>, log: Arc<MetadataLog>) -> Self {
        Self {
            node_id,
            voters: watch::Sender::new(VoterSet {
                voters,
                ..VoterSet::default()
            }),
            log,
            active: watch::Sender::new(None),
            heard_at: Mutex::default(),
            changed_at: Mutex::new(clock::now()),
            reached: Mutex::default(),
            gone: watch::Sender::default(),
            replicas: Mutex::default(),
            is_committed_voter: Mutex::default(),
            is_observer: Mutex::default(),
            counters: QuorumCounters::default(),
        }
    }

    /// The counters behind this node's metrics of the quorum.
    pub fn counters(&self) -> &QuorumCounters {
        &self.counters
    }

    pub fn node_id(&self) -> i32 {
        self.node_id
    }

    pub fn metadata_log(&self) -> &Arc<MetadataLog> {
        &self.log
    }

    /// The controllers that vote.
    pub fn voters(&self) -> Vec<QuorumVoter> {
        self.voters.borrow().voters.clone()
    }

    pub fn voter_ids(&self) -> Vec<i32> {
        self.voters.borrow().voters.iter().map(|it| it.id).collect()
    }

    pub fn is_voter(&self, id: i32) -> bool {
        self.voters.borrow().contains(id)
    }

    /// Whether this node votes with the directory that it runs on, by the newest membership that it knows to be committed.
    pub fn is_committed_voter(&self) -> bool {
        *self.is_committed_voter.lock() == Some(true)
    }

    /// Whether this node has the controller role but is no committed voter, even if a voter has its `node.id`.
    pub fn is_without_vote(&self) -> bool {
        *self.is_committed_voter.lock() == Some(false)
    }

    /// Whether this controller is a learner, and no voter has its `node.id`. The voters alone do not show that: an
    /// emptied voter replays memberships from before it joined.
    pub fn is_observer(&self) -> bool {
        *self.is_observer.lock()
    }

    /// Records whether this controller is a learner whose `node.id` no voter has.
    pub(super) fn set_observer(&self, is_observer: bool) {
        *self.is_observer.lock() = is_observer;
    }

    /// Sets [`Self::is_committed_voter`], and returns whether it changed. A change wakes the subscribers of
    /// [`Self::voter_set`].
    pub(super) fn set_committed_voter(&self, votes: bool) -> bool {
        let has_changed = self.is_committed_voter.lock().replace(votes) != Some(votes);
        self.voters.send_if_modified(|_| has_changed)
    }

    /// Replaces the learners that have the `node.id` of a voter, given by Raft id and directory id. Those that stay
    /// keep their progress.
    pub(super) fn set_duplicates(&self, duplicates: impl Iterator<Item = (u64, Uuid)>) {
        let mut replicas = self.replicas.lock();
        let with_progress = |(id, directory_id)| {
            let known = *replicas.duplicates.get(&id).unwrap_or(&Progress::NONE);
            let progress = Progress {
                directory_id,
                ..known
            };
            (id, progress)
        };
        replicas.duplicates = duplicates.map(with_progress).collect();
    }

    pub fn voter_set(&self) -> watch::Receiver<VoterSet> {
        self.voters.subscribe()
    }

    /// Replaces the voters and learners, and forgets what was known of controllers that have left.
    pub fn set_voters(&self, set: VoterSet) {
        if *self.voters.borrow() == set {
            return;
        }
        self.voters.send_replace(set.clone());
        self.gone.send_if_modified(|gone| {
            let before = gone.len();
            gone.retain(|id| set.contains(*id));
            gone.len() < before
        });
        let mut replicas = self.replicas.lock();
        replicas
            .voters
            .retain(|id, _| set.contains(*id) || set.learners.contains(id));
    }

    pub fn active_controller(&self) -> watch::Receiver<Option<ControllerNode>> {
        self.active.subscribe()
    }

    pub fn leader_id(&self) -> Option<i32> {
        self.active.borrow().as_ref().map(|node| node.id)
    }

    pub fn is_active(&self) -> bool {
        self.leader_id() == Some(self.node_id)
    }

    /// How long this node has not heard from an active controller, which is how old its metadata may be; `None` if it
    /// has not since its start. [`leader_id`](Self::leader_id) does not tell: a dead leader stays the known one until
    /// another is elected.
    pub fn silence(&self) -> Option<Duration> {
        if self.is_active() {
            return Some(Duration::ZERO);
        }
        self.heard_at.lock().map(|at| at.elapsed())
    }

    /// The voters that have not answered for `limit`. Empty unless this node has been the active controller for that
    /// long.
    pub fn silent_voters(&self, limit: Duration) -> BTreeSet<i32> {
        let knows = self.is_active() && self.changed_at.lock().elapsed() > limit;
        let now_ms = clock::now_ms();
        let is_silent = |voter: &QuorumReplica| {
            now_ms - voter.last_fetch_timestamp_ms > limit.as_millis() as i64
        };
        let voters = self.status(now_ms).voters.into_iter();
        voters
            .filter(|voter| knows && is_silent(voter))
            .map(|voter| voter.id)
            .collect()
    }

    /// Records that this node has just heard from the active controller, which resets [`silence`](Self::silence).
    pub fn on_leader_heard(&self) {
        *self.heard_at.lock() = Some(clock::now());
    }

    /// Sets the active controller, unless `node` has an older epoch than the known one. `None` says that no controller
    /// is known to be active.
    pub fn set_active_controller(&self, node: Option<ControllerNode>) {
        if self.is_active() {
            self.on_leader_heard();
        }
        self.active.send_if_modified(|active| {
            let is_older = match (&node, &*active) {
                (Some(new), Some(known)) => new.epoch < known.epoch,
                _ => false,
            };
            if is_older || *active == node {
                return false;
            }
            *active = node;
            *self.changed_at.lock() = clock::now();
            true
        });
    }

    /// Records that the controller `raft_id` has all records below `log_end_offset`, which is -1 if unknown.
    pub(super) fn on_voter_progress(&self, raft_id: u64, log_end_offset: i64, now_ms: i64) {
        let leader_end = self.log.log().log_end_offset();
        let mut replicas = self.replicas.lock();
        if let Some(progress) = replicas.duplicates.get_mut(&raft_id) {
            return progress.on_fetch(log_end_offset, leader_end, now_ms);
        }
        let id = node_id(raft_id);
        // The node may have fetched as a broker before it got the controller role.
        replicas.observers.remove(&id);
        let progress = replicas.voters.entry(id).or_insert(Progress::NONE);
        progress.on_fetch(log_end_offset, leader_end, now_ms);
    }

    pub(crate) fn update_reached(&self, update: impl FnOnce(Option<Reached>) -> Option<Reached>) {
        let mut reached = self.reached.lock();
        *reached = update(*reached);
    }

    /// For how long the unfenced `brokers` may have been unable to reach this leader, if they need `session` to come
    /// back. To be asked at each check of their sessions.
    pub(crate) fn unreached_for(&self, session: Duration, brokers: &[i32]) -> Duration {
        let heard = {
            let replicas = self.replicas.lock();
            let heard_at = |id: &i32| match replicas.observers.get(id) {
                _ if *id == self.node_id => Some(clock::now()),
                observer => observer?.observed_at,
            };
            brokers.iter().map(heard_at).collect()
        };
        let mut reached = self.reached.lock();
        (reached.as_mut()).map_or(Duration::ZERO, |reached| {
            reached.doubted_since(session, heard).elapsed()
        })
    }

    /// Subscribes to the voters whose processes have ended, as refused connections show. Nothing is known of
    /// controllers that this node does not call.
    pub fn gone(&self) -> watch::Receiver<BTreeSet<i32>> {
        self.gone.subscribe()
    }

    /// Records that the process of the controller `id` has ended, or that it answers again. Only a voter can be marked
    /// as gone.
    pub(crate) fn set_gone(&self, id: i32, is_gone: bool) {
        // A former controller may live on as a broker.
        let is_gone =
            is_gone && self.is_voter(id) && !self.replicas.lock().observers.contains_key(&id);
        self.gone.send_if_modified(|gone| {
            if is_gone {
                gone.insert(id)
            } else {
                gone.remove(&id)
            }
        });
    }

    /// Records a metadata fetch of the observer `id` from `fetch_offset`, for DescribeQuorum. It also shows that the
    /// node's process is not gone.
    pub fn on_observer_fetch(&self, id: i32, directory_id: Uuid, fetch_offset: i64, now_ms: i64) {
        let leader_end = self.log.log().log_end_offset();
        let mut replicas = self.replicas.lock();
        let is_known = replicas.observers.contains_key(&id);
        if !is_known && replicas.observers.len() >= MAX_OBSERVERS {
            return;
        }
        let progress = replicas.observers.entry(id).or_insert(Progress::NONE);
        progress.directory_id = directory_id;
        progress.on_fetch(fetch_offset, leader_end, now_ms);
        progress.observed_at = Some(clock::now());
        drop(replicas);
        self.set_gone(id, false);
    }

    /// The state of the quorum for DescribeQuorum. Observers that have not fetched for five minutes are dropped first.
    pub fn status(&self, now_ms: i64) -> QuorumStatus {
        let active = self.active.borrow().clone();
        let set = self.voters.borrow().clone();
        let own = QuorumReplica {
            id: self.node_id,
            directory_id: Uuid::nil(),
            log_end_offset: self.log.log().log_end_offset(),
            last_fetch_timestamp_ms: now_ms,
            last_caught_up_timestamp_ms: now_ms,
        };
        let mut replicas = self.replicas.lock();
        replicas.observers.retain(|_, progress| {
            now_ms.saturating_sub(progress.last_fetch_timestamp_ms) < OBSERVER_SESSION_TIMEOUT_MS
        });
        let controller = |id: i32| QuorumReplica {
            directory_id: set.directory_ids.get(&id).copied().unwrap_or_default(),
            ..if id == self.node_id {
                own.clone()
            } else {
                replicas
                    .voters
                    .get(&id)
                    .unwrap_or(&Progress::NONE)
                    .replica(id)
            }
        };
        let mut voters = Vec::from_iter(set.voters.iter().map(|voter| controller(voter.id)));
        voters.sort_by_key(|voter| voter.id);
        let learners = set.learners.iter().map(|id| (*id, controller(*id)));
        let brokers = replicas
            .observers
            .iter()
            .map(|(id, progress)| (*id, progress.replica(*id)));
        let observers: BTreeMap<_, _> = learners.chain(brokers).collect();
        let duplicates = replicas.duplicates.iter();
        let duplicates = duplicates.map(|(id, progress)| progress.replica(node_id(*id)));
        let mut observers = Vec::from_iter(observers.into_values().chain(duplicates));
        observers.sort_by_key(|observer| observer.id);
        QuorumStatus {
            leader_id: active.as_ref().map(|node| node.id),
            leader_epoch: active.map_or_else(
                || self.log.log().latest_epoch().map_or(0, |epoch| epoch.0),
                |node| node.epoch,
            ),
            high_watermark: self.log.log().high_watermark(),
            voters,
            observers,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_is_caught_up_when_it_has_what_was_there_when_it_last_asked() {
        let mut progress = Progress::NONE;
        progress.on_fetch(5, 10, 100);
        assert_eq!(progress.last_caught_up_timestamp_ms, -1);
        progress.on_fetch(10, 20, 200);
        assert_eq!(progress.last_caught_up_timestamp_ms, 100);
        progress.on_fetch(20, 20, 300);
        assert_eq!(progress.last_caught_up_timestamp_ms, 300);
        progress.on_fetch(20, 30, 400);
        assert_eq!(progress.last_caught_up_timestamp_ms, 300);
    }
}
