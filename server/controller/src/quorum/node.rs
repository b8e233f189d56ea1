//! The state of this controller that the quorum's tasks, its server and its clients share.

use std::sync::Arc;
use std::time::Duration;

use highwater_host::clock::{self, Instant};
use parking_lot::Mutex;

use super::dialer::Dialer;
use super::disk_space::DiskSpace;
use super::event::{Events, QuorumEvent};
use super::heartbeats::Loyalty;
use super::identity::LogStatus;
use super::lease::Lease;
use super::log_store::LogStore;
use super::origin::runs_alone;
use super::reach::Reach;
use super::reachable::Reachable;
use super::roster::{OwnId, Roster, own_address};
use super::sync_times::SyncTimes;
use super::types::{LogId, Vote, epoch_of};
use crate::quorum_view::{ControllerNode, QuorumView};
use crate::raft_id::node_id;

pub(super) struct Node {
    pub(super) cluster_id: Arc<str>,
    /// Whether the log was not admitted yet when this process started.
    pub(super) needed_admission: bool,
    /// See [`awaits_bootstrap_server`](super::origin::awaits_bootstrap_server).
    pub(super) awaits_bootstrap_server: bool,
    /// See [`LogStatus::has_data`].
    pub(super) has_data: bool,
    pub(super) store: LogStore,
    pub(super) disk_space: DiskSpace,
    pub(super) sync_times: Mutex<SyncTimes>,
    pub(super) roster: Roster,
    pub(super) lease: Lease,
    /// When a leader, or a candidate that this node votes for, was last heard from.
    pub(super) last_contact: Mutex<Option<Instant>>,
    pub(super) loyalty: Mutex<Loyalty>,
    /// When this node last became a candidate.
    pub(super) stood_at: Mutex<Option<Instant>>,
    pub(super) dialer: Dialer,
    pub(super) reach: Reach,
    pub(super) reachable: Reachable,
    pub(super) view: Arc<QuorumView>,
    pub(super) events: Events,
}

impl Node {
    /// What this controller reports about its quorum log: its Raft id, last entry, voters, and whether it may vote and
    /// can write. A controller with a new or copied log decides by these reports whether it may take part in Raft.
    /// `asker` is the Raft id of the peer that asks, or `None` for this node's own use.
    pub(super) fn status(&self, asker: Option<u64>) -> LogStatus {
        // Read the roster first: the store has the identity before the roster says "admitted".
        let OwnId { id, is_admitted } = self.roster.own();
        let vote = self.vote().leader_id;
        let settings = &self.roster.settings;
        LogStatus {
            id,
            is_admitted,
            last_log_id: self.store.last_log_id(),
            min_log_id: self.min_log_id(),
            unused_term: vote.term + u64::from(vote.voted_for.is_some()),
            voters: self.roster.membership().get_joint_config().clone(),
            has_data: self.has_data,
            can_write: self.disk_space.has_room(),
            knows_asker: asker.is_some_and(|id| self.roster.is_committed_member(id)),
            leads: self.roster.leader().is_some_and(|(leader, _)| leader == id),
            address: own_address(settings),
            addresses: Vec::new(),
            stored_id: self
                .store
                .identity()
                .map(|identity| identity.id(settings.node_id)),
        }
    }

    /// Whether this node may take part in Raft and is the only controller, so that it elects itself without asking
    /// anyone: see [`runs_alone`].
    pub(super) fn is_alone(&self) -> bool {
        let roster = &self.roster;
        let OwnId { id, is_admitted } = roster.own();
        is_admitted && runs_alone(&roster.membership(), id, &roster.settings, &self.store)
    }

    /// The vote that this node saved last, or a vote for nobody in term 0.
    pub(super) fn vote(&self) -> Vote {
        self.store.vote().unwrap_or_default()
    }

    /// The entry that a candidate's log must reach to get this node's vote, however short this node's own log is. Only
    /// a voter that resumed after a loss or a restore has one.
    pub(super) fn min_log_id(&self) -> Option<LogId> {
        self.store.identity()?.min_log_id
    }

    /// How much longer this node, as the leader, may act without another answer from a majority.
    pub(super) fn lease_left(&self) -> Duration {
        let (id, membership) = (self.roster.id(), self.roster.membership());
        self.lease.remaining(id, membership.get_joint_config())
    }

    /// Restarts the election timeout, as when a leader was heard or a vote granted.
    pub(super) fn on_contact(&self) {
        *self.last_contact.lock() = Some(clock::now());
    }

    /// Whether this node accepts a [bare heartbeat](super::heartbeats) of `leader` without openraft. Its broker then
    /// knows the active controller at once, although the quorum's thread may have syncs to finish first.
    pub(super) fn accept_heartbeat(&self, leader: Vote) -> bool {
        let accepts = !self.hangs() && {
            let mut loyalty = self.loyalty.lock();
            loyalty.on_heartbeat(leader, self.vote(), clock::now())
        };
        if accepts && let Some(id) = leader.leader_id.voted_for() {
            self.on_contact();
            self.view.on_leader_heard();
            let (host, port) = self.roster.address(id).unwrap_or_default();
            self.view.set_active_controller(Some(ControllerNode {
                id: node_id(id),
                epoch: epoch_of(leader.leader_id.term),
                host,
                port,
            }));
        }
        accepts
    }

    /// The instant that is `leases` leases after the last contact with a leader or candidate; now, if there was none.
    pub(super) fn silent_for(&self, leases: u32) -> Instant {
        let last = *self.last_contact.lock();
        last.map_or_else(clock::now, |last| last + self.lease.limit() * leases)
    }

    /// The pauses between attempts to reach another controller, which double up to `max`.
    pub(super) fn pauses(&self, max: Duration) -> impl Iterator<Item = Duration> + use<> {
        let first = (self.roster.settings.retry_backoff).max(Duration::from_millis(1));
        std::iter::successors(Some(first), move |pause| Some(max.min(*pause * 2)))
    }

    /// Sends `event` to the controller's thread. It is dropped if that thread has stopped.
    pub(super) fn report(&self, event: QuorumEvent) {
        let _ = self.events.send(event);
    }
}
