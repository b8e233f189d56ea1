//! This controller in the quorum: what the tasks of the consensus, its server and its clients share.

use std::sync::Arc;
use std::time::Duration;

use highwater_host::clock::{self, Instant};
use parking_lot::Mutex;

use super::dialer::Dialer;
use super::disk_space::DiskSpace;
use super::lease::Lease;
use super::log_store::LogStore;
use super::origin::runs_alone;
use super::reachable::Reachable;
use super::roster::{Roster, own_address};
use super::seat::Standing;
use super::types::{LogId, Vote};
use super::{Events, QuorumEvent};
use crate::QuorumView;

pub(super) struct Node {
    pub(super) cluster_id: Arc<str>,
    /// Whether it started without a seat.
    pub(super) is_new_seat: bool,
    /// [`Standing::has_data`].
    pub(super) has_data: bool,
    pub(super) store: LogStore,
    pub(super) disk_space: DiskSpace,
    pub(super) roster: Roster,
    pub(super) lease: Lease,
    /// When a leader, or a candidate that this node votes for, was last heard from.
    pub(super) last_contact: Mutex<Option<Instant>>,
    pub(super) dialer: Dialer,
    pub(super) reachable: Reachable,
    pub(super) view: Arc<QuorumView>,
    pub(super) events: Events,
}

impl Node {
    /// What this node says of its log to `asker`.
    pub(super) fn standing(&self, asker: Option<u64>) -> Standing {
        // In this order: the store has a seat before the roster says so.
        let (id, is_seated) = self.roster.own();
        let vote = self.vote().leader_id;
        let settings = &self.roster.settings;
        Standing {
            id,
            is_seated,
            last_log_id: self.store.last_log_id(),
            floor: self.floor(),
            unused_term: vote.term + u64::from(vote.voted_for.is_some()),
            voters: self.roster.membership().get_joint_config().clone(),
            has_data: self.has_data,
            can_write: self.disk_space.has_room(),
            knows_asker: asker.is_some_and(|id| self.roster.is_committed_member(id)),
            leads: self.roster.leader().is_some_and(|(leader, _)| leader == id),
            address: own_address(settings),
            addresses: Vec::new(),
            stored_seat: self.store.seat().map(|seat| seat.id(settings.node_id)),
        }
    }

    /// See [`runs_alone`].
    pub(super) fn is_alone(&self) -> bool {
        let (roster, (id, is_seated)) = (&self.roster, self.roster.own());
        is_seated && runs_alone(&roster.membership(), id, &roster.settings, &self.store)
    }

    pub(super) fn vote(&self) -> Vote {
        self.store.vote().unwrap_or_default()
    }

    /// The shortest log that this node votes for, however short its own is.
    pub(super) fn floor(&self) -> Option<LogId> {
        self.store.seat()?.floor
    }

    /// How long this node, if it leads, may still act on the last word of a majority.
    pub(super) fn lease_left(&self) -> Duration {
        let (id, membership) = (self.roster.id(), self.roster.membership());
        self.lease.remaining(id, membership.get_joint_config())
    }

    pub(super) fn on_contact(&self) {
        *self.last_contact.lock() = Some(clock::now());
    }

    /// When whoever leads will have been silent for so many leases; now, if none was ever heard.
    pub(super) fn silent_for(&self, leases: u32) -> Instant {
        let last = *self.last_contact.lock();
        last.map_or_else(clock::now, |last| last + self.lease.limit() * leases)
    }

    /// The pauses between attempts to reach another controller, which double up to `max`.
    pub(super) fn pauses(&self, max: Duration) -> impl Iterator<Item = Duration> + use<> {
        let first = (self.roster.settings.retry_backoff).max(Duration::from_millis(1));
        std::iter::successors(Some(first), move |pause| Some(max.min(*pause * 2)))
    }

    /// Tells the controller's thread, unless that has stopped.
    pub(super) fn report(&self, event: QuorumEvent) {
        let _ = self.events.send(event);
    }
}
