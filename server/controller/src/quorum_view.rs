//! What a node knows of the quorum: which controller is active, and how far its voters and observers are.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use highwater_config::QuorumVoter;
use highwater_host::clock::{self, Instant};
use highwater_metadata::MetadataLog;
use parking_lot::Mutex;
use tokio::sync::watch;
use uuid::Uuid;

use crate::counters::QuorumCounters;
use crate::quorum::node_id;
use crate::voter_set::VoterSet;

/// An observer that has not fetched for so long is forgotten, as in Kafka.
const OBSERVER_SESSION_TIMEOUT_MS: i64 = 300_000;
/// Observers that are remembered: a bound, as anyone may claim an id.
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
    /// When it last showed that it is there, in ms since 1970; -1 when it has not.
    pub last_fetch_timestamp_ms: i64,
    /// When it last had everything, in ms since 1970; -1 when unknown.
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

/// Progress of one replica, in time with what the leader had.
#[derive(Debug, Clone, Copy)]
struct Progress {
    directory_id: Uuid,
    log_end_offset: i64,
    last_fetch_timestamp_ms: i64,
    last_caught_up_timestamp_ms: i64,
    /// The leader's log end when the replica last fetched.
    leader_end_at_last_fetch: i64,
}

impl Progress {
    const NONE: Progress = Progress {
        directory_id: Uuid::nil(),
        log_end_offset: -1,
        last_fetch_timestamp_ms: -1,
        last_caught_up_timestamp_ms: -1,
        leader_end_at_last_fetch: -1,
    };

    /// The replica has everything below `log_end_offset`, while the leader's log ends at `leader_end`.
    fn on_fetch(&mut self, log_end_offset: i64, leader_end: i64, now_ms: i64) {
        if log_end_offset >= leader_end {
            self.last_caught_up_timestamp_ms = now_ms;
        } else if self.leader_end_at_last_fetch >= 0
            && log_end_offset >= self.leader_end_at_last_fetch
        {
            // It has what was there when it asked before.
            self.last_caught_up_timestamp_ms = self
                .last_caught_up_timestamp_ms
                .max(self.last_fetch_timestamp_ms);
        }
        self.log_end_offset = log_end_offset;
        self.last_fetch_timestamp_ms = now_ms;
        self.leader_end_at_last_fetch = leader_end;
    }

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
    /// The learners that have the `node.id` of a voter, by their ids in the consensus.
    doubles: BTreeMap<u64, Progress>,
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
    /// When the known active controller last changed.
    changed_at: Mutex<Instant>,
    /// Controllers whose processes are gone, as far as this node has tried to reach them.
    gone: watch::Sender<BTreeSet<i32>>,
    replicas: Mutex<Replicas>,
    /// `None` where no consensus runs behind this view.
    is_seated_voter: Mutex<Option<bool>>,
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
            gone: watch::Sender::default(),
            replicas: Mutex::default(),
            is_seated_voter: Mutex::default(),
            is_observer: Mutex::default(),
            counters: QuorumCounters::default(),
        }
    }

    /// What this node counts of its part in the quorum.
    #[doc(hidden)]
    pub fn counters(&self) -> &QuorumCounters {
        &self.counters
    }

    /// `node.id` of this node.
    pub fn node_id(&self) -> i32 {
        self.node_id
    }

    /// This node's copy of the metadata log.
    pub fn metadata_log(&self) -> &Arc<MetadataLog> {
        &self.log
    }

    /// The controllers that vote.
    pub fn voters(&self) -> Vec<QuorumVoter> {
        self.voters.borrow().voters.clone()
    }

    /// The ids of the controllers that vote.
    #[doc(hidden)]
    pub fn voter_ids(&self) -> Vec<i32> {
        self.voters.borrow().voters.iter().map(|it| it.id).collect()
    }

    /// Whether the controller `id` votes.
    pub fn is_voter(&self, id: i32) -> bool {
        self.voters.borrow().contains(id)
    }

    /// Whether this node votes with the directory that it runs on, by the newest membership that it knows to be committed.
    #[doc(hidden)]
    pub fn is_seated_voter(&self) -> bool {
        *self.is_seated_voter.lock() == Some(true)
    }

    /// Whether the consensus does not count this node as a voter, even if one has its `node.id`.
    #[doc(hidden)]
    pub fn is_without_vote(&self) -> bool {
        *self.is_seated_voter.lock() == Some(false)
    }

    /// Whether the log has admitted this controller's directory, and no voter has its `node.id`. That the voters lack the
    /// id does not show that: an emptied voter replays memberships from before it joined.
    #[doc(hidden)]
    pub fn is_observer(&self) -> bool {
        *self.is_observer.lock()
    }

    pub(super) fn set_observer(&self, is_observer: bool) {
        *self.is_observer.lock() = is_observer;
    }

    /// Returns whether that is a change, of which [`Self::voter_set`] gives word.
    pub(super) fn set_seated_voter(&self, votes: bool) -> bool {
        let has_changed = self.is_seated_voter.lock().replace(votes) != Some(votes);
        self.voters.send_if_modified(|_| has_changed)
    }

    /// Notes the learners that have the `node.id` of a voter, with their directories.
    pub(super) fn set_doubles(&self, doubles: impl Iterator<Item = (u64, Uuid)>) {
        let mut replicas = self.replicas.lock();
        let with_progress = |(id, directory_id)| {
            let known = *replicas.doubles.get(&id).unwrap_or(&Progress::NONE);
            let progress = Progress {
                directory_id,
                ..known
            };
            (id, progress)
        };
        replicas.doubles = doubles.map(with_progress).collect();
    }

    /// The controllers, and word of each change.
    pub fn voter_set(&self) -> watch::Receiver<VoterSet> {
        self.voters.subscribe()
    }

    /// Notes who the controllers are now.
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

    /// The active controller, and word of each change of it.
    pub fn active_controller(&self) -> watch::Receiver<Option<ControllerNode>> {
        self.active.subscribe()
    }

    /// Id of the active controller.
    pub fn leader_id(&self) -> Option<i32> {
        self.active.borrow().as_ref().map(|node| node.id)
    }

    /// Whether this node is the active controller.
    pub fn is_active(&self) -> bool {
        self.leader_id() == Some(self.node_id)
    }

    /// How long this node has not heard from an active controller, which is how old its metadata may be; `None` if it
    /// has not since its start. [`leader_id`](Self::leader_id) does not tell: a dead leader stays the known one until
    /// another is elected.
    #[doc(hidden)]
    pub fn silence(&self) -> Option<Duration> {
        if self.is_active() {
            return Some(Duration::ZERO);
        }
        self.heard_at.lock().map(|at| at.elapsed())
    }

    /// The voters that have not answered for so long. Only an active controller knows, once it has been one that long.
    #[doc(hidden)]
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

    /// Notes that the active controller has sent its latest records, or that it has none.
    #[doc(hidden)]
    pub fn on_leader_heard(&self) {
        *self.heard_at.lock() = Some(clock::now());
    }

    /// Notes which controller is active. Word of an older epoch than the known one is ignored; `None` says that the
    /// known one is not active any more.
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

    /// Notes that another controller has everything below `log_end_offset`, -1 for unknown.
    pub(super) fn on_voter_progress(&self, raft_id: u64, log_end_offset: i64, now_ms: i64) {
        let leader_end = self.log.log().log_end_offset();
        let mut replicas = self.replicas.lock();
        if let Some(progress) = replicas.doubles.get_mut(&raft_id) {
            return progress.on_fetch(log_end_offset, leader_end, now_ms);
        }
        let id = node_id(raft_id);
        // It may have been only a broker before.
        replicas.observers.remove(&id);
        let progress = replicas.voters.entry(id).or_insert(Progress::NONE);
        progress.on_fetch(log_end_offset, leader_end, now_ms);
    }

    /// The controllers whose processes are gone, and word of each change. Of controllers that this node does not try to
    /// reach nothing is known.
    pub fn gone(&self) -> watch::Receiver<BTreeSet<i32>> {
        self.gone.subscribe()
    }

    /// Notes that the process of a controller is gone, or that it answers.
    pub fn set_gone(&self, id: i32, is_gone: bool) {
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

    /// Notes that an observer asked for what comes from `fetch_offset` on.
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
        drop(replicas);
        self.set_gone(id, false);
    }

    /// The quorum as this node sees it.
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
        let doubles = replicas.doubles.iter();
        let doubles = doubles.map(|(id, progress)| progress.replica(node_id(*id)));
        let mut observers = Vec::from_iter(observers.into_values().chain(doubles));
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
