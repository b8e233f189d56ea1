//! The controller's thread: decides requests in order while this node is active, proposes the records of all waiting
//! requests as one entry, and releases their responses when that entry is committed and applied.
//!
//! # Invariants
//! - At most one entry is in flight, and the next one is decided on the image that results from it. Requests that
//!   arrive in the meantime wait, and then share an entry and its sync.
//! - No request is decided in an epoch before the entry that begins the epoch is applied.
//! - A request that was proposed is refused only if its entry can never be committed: see [`crate::in_flight`].
//! - Disk space for an entry is reserved before it is proposed.
//! - This thread makes no disk call. The quorum's thread makes them, where one that hangs costs the leadership.
//!
//! # Example
//! The node wins epoch 6, with the metadata log ending at offset 102. It proposes the `LeaderChange` batch at 102, and
//! is active when that is applied. Request A then yields the offsets 103 and 104. B and C arrive while A's entry is in
//! flight. They are decided after it, C on top of B's records, and share the entry that starts at 105.

mod group;

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use highwater_host::clock;
use highwater_host::clock::now_ms;
use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::records::AbortTransactionRecord;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use self::group::Group;
use super::bootstrap::first_records;
use super::handle::ChangeRequest;
use super::in_flight::{Fate, InFlight, Place};
use super::initial_credentials::InitialCredentials;
use super::initial_features::InitialFeatures;
use super::publishing::Publishing;
use super::quorum::{Quorum, QuorumEvent, Role};
use crate::deadline::sleep_until_due;
use crate::error::ControllerError;
use crate::metadata::{MetadataError, MetadataPublisher, leader_change_batch};
use crate::quorum_view::{ControllerNode, QuorumView};

/// The most requests that share one entry.
const MAX_GROUP: usize = 256;
/// A group takes no further request once its batches have this size.
const MAX_GROUP_BYTES: usize = 1 << 20;
/// How long a controller whose disk is full waits before it tries again to begin its epoch.
const FULL_DISK_BACKOFF: Duration = Duration::from_secs(1);
/// How soon a lease that was found expired is looked at again.
const LEASE_RECHECK: Duration = Duration::from_millis(20);
/// How long a stop waits for an entry in flight to be committed.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct Writer {
    pub(super) quorum: Quorum,
    pub(super) view: Arc<QuorumView>,
    /// Publishes `image` to the controller's other parts. Its subscribers run on this thread, and must not block.
    pub(super) committed: Arc<MetadataPublisher>,
    pub(super) publishing: Publishing,
    /// The newest committed image.
    pub(super) image: Arc<ClusterImage>,
    /// `min.insync.replicas`, if this node sets it.
    pub(super) min_insync_replicas: Option<i32>,
    pub(super) initial_features: InitialFeatures,
    pub(super) initial_credentials: Arc<InitialCredentials>,
    /// Announces that this node has become active, or has failed.
    pub(super) activation: watch::Sender<Activation>,
    pub(super) state: WriterState,
}

/// Whether this node is the active controller.
#[derive(Debug, Clone)]
pub(super) enum Activation {
    Inactive,
    Active,
    /// The controller has failed for this reason, and does nothing until a restart.
    Failed(Arc<str>),
}

/// The part of the [`Writer`] that starts from its default.
#[derive(Default)]
pub(super) struct WriterState {
    role: Role,
    /// Since when the role names no leader.
    leaderless_since: Option<Instant>,
    /// The epoch whose first records this node has written.
    begun_epoch: Option<i32>,
    /// When to call [`Writer::advance`] without an event: to retry the first records of an epoch on a full disk, or to
    /// check the lease again.
    begin_due: Option<Instant>,
    in_flight: Option<InFlight>,
    /// Requests that are not decided yet.
    waiting: VecDeque<Box<dyn ChangeRequest>>,
    is_stopping: bool,
    failed: Option<Arc<str>>,
}

impl Writer {
    /// The loop of the controller's thread: handles the quorum's events and the submitted requests. After
    /// [`QuorumEvent::Stop`] it finishes the requests that are queued, and stops the other two threads.
    pub(super) async fn run(
        mut self,
        mut requests: mpsc::Receiver<Box<dyn ChangeRequest>>,
        mut events: mpsc::UnboundedReceiver<QuorumEvent>,
    ) {
        self.state.leaderless_since = Some(clock::now());
        let mut received = Vec::with_capacity(MAX_GROUP);
        loop {
            let is_waiting = self.state.in_flight.is_some();
            let gives_up_at = (self.state.in_flight.as_ref()).and_then(|it| it.gives_up_at);
            let takes_requests = !is_waiting || !self.state.role.is_ready;
            tokio::select! {
                biased;
                event = events.recv() => match event {
                    Some(event) => {
                        self.on_event(event);
                        if self.state.is_stopping {
                            requests.close();
                        }
                    }
                    None => break,
                },
                () = self.publishing.until_ended() => break,
                count = requests.recv_many(&mut received, MAX_GROUP), if takes_requests => {
                    if count == 0 {
                        break;
                    }
                    self.state.waiting.extend(received.drain(..));
                    self.advance();
                }
                () = sleep_until_due(self.state.begin_due) => {
                    self.state.begin_due = None;
                    self.advance();
                }
                () = sleep_until_due(gives_up_at) => self.give_up(),
                () = tokio::time::sleep(STOP_TIMEOUT), if is_waiting && self.state.is_stopping => {
                    tracing::info!(
                        "timed out waiting for the other controllers to commit pending metadata changes; shutting \
                         down anyway"
                    );
                    break;
                }
            }
        }
        self.settle(Fate::Unknown);
        let offset = self.image.offset();
        #[cfg(test)]
        self.quorum.shut_down().await;
        self.quorum.stop();
        self.publishing.stop();
        tracing::debug!(offset, "controller stopped");
    }

    /// Handles one event of the quorum, and then does the work that it has made possible.
    fn on_event(&mut self, event: QuorumEvent) {
        match event {
            QuorumEvent::Image {
                image,
                delta,
                source,
            } => {
                let fate = self
                    .place()
                    .and_then(|it| it.fate(image.offset(), image.epoch(), source));
                self.committed.publish(&image, &delta);
                self.publishing.hand_over(Arc::clone(&image), delta);
                self.image = image;
                if let Some(fate) = fate {
                    self.settle(fate);
                }
            }
            QuorumEvent::Role(role) => self.on_role(role),
            QuorumEvent::Skipped(place) => self.on_skipped(place),
            QuorumEvent::Failed(reason) => self.on_failed(&reason),
            QuorumEvent::Stop => self.state.is_stopping = true,
        }
        self.advance();
    }

    /// Handles a change of the epoch, the leader or this node's readiness to lead.
    fn on_role(&mut self, role: Role) {
        let before = std::mem::replace(&mut self.state.role, role);
        if (before.epoch, before.leader) != (role.epoch, role.leader) {
            tracing::info!(
                epoch = role.epoch,
                leader = role.leader.unwrap_or(-1),
                "the quorum has a new epoch or leader"
            );
        }
        if role.leader.is_none() {
            self.state.leaderless_since.get_or_insert_with(clock::now);
        } else if let Some(since) = self.state.leaderless_since.take() {
            let longest = &self.view.counters().longest_election_ms;
            longest.fetch_max(since.elapsed().as_millis() as u64, Relaxed);
        }
        if before.epoch != role.epoch {
            self.state.begin_due = None;
        }
        let Some(in_flight) = &mut self.state.in_flight else {
            return;
        };
        if !role.is_ready {
            in_flight.on_lease_lost(role.leader, clock::now());
        } else if in_flight.place.epoch == role.epoch {
            in_flight.gives_up_at = None;
        } else {
            // This node leads again and has applied all entries of earlier epochs. That one was not among them.
            self.settle(Fate::Dropped);
        }
    }

    /// The place of the entry in flight.
    fn place(&self) -> Option<Place> {
        self.state.in_flight.as_ref().map(|it| it.place)
    }

    /// Handles the news that the entry for `place` was stale. An entry that is no longer waited for is ignored.
    fn on_skipped(&mut self, place: Place) {
        if self.place() == Some(place) {
            tracing::warn!(
                offset = place.base_offset,
                "skipped a committed Raft entry that is stale: it no longer continues the metadata log"
            );
            self.settle(Fate::Dropped);
        }
    }

    /// Answers the requests of the entry in flight according to its `fate`, and forgets it, so that the next one can be
    /// proposed.
    fn settle(&mut self, fate: Fate) {
        let Some(mut in_flight) = self.state.in_flight.take() else {
            return;
        };
        if fate == Fate::Committed {
            let (counters, time) = (self.view.counters(), in_flight.proposed_at.elapsed());
            counters.commits.add(1);
            counters.commit_time_us.add(time.as_micros() as u64);
            if in_flight.begins_epoch {
                self.state.begun_epoch = Some(in_flight.place.epoch);
            }
        }
        in_flight.answer(fate, self.other_leader());
    }

    /// Tells the requests in flight that their outcome is unknown. The entry stays in flight, and still blocks the next
    /// one.
    fn give_up(&mut self) {
        let leader = self.other_leader();
        if let Some(in_flight) = &mut self.state.in_flight {
            in_flight.answer(Fate::Unknown, leader);
        }
    }

    /// The leader, unless it is unknown or this node.
    fn other_leader(&self) -> Option<i32> {
        (self.state.role.leader).filter(|id| *id != self.view.node_id())
    }

    /// Fails the controller until a restart: it leaves the quorum, fails the requests in flight and announces `reason`.
    fn on_failed(&mut self, reason: &str) {
        tracing::error!(
            reason,
            "the controller has failed, and takes no part in the quorum until it is restarted"
        );
        let reason: Arc<str> = reason.into();
        self.state.failed = Some(Arc::clone(&reason));
        self.state.role = Role::default();
        self.quorum.abandon();
        self.settle(Fate::Unknown);
        // First, so that whoever learns of the failure no longer sees this node as active.
        self.publish_active_controller();
        self.activation.send_replace(Activation::Failed(reason));
    }

    /// Whether this node may decide requests: it leads, has applied the first entry of its epoch, and holds the lease.
    fn is_active(&self) -> bool {
        let role = &self.state.role;
        role.is_ready && self.state.begun_epoch == Some(role.epoch) && self.quorum.has_quorum()
    }

    /// Does whatever the current state allows: begins the epoch of a new leader, publishes who is active, and decides
    /// the waiting requests, or refuses them if this node cannot lead.
    fn advance(&mut self) {
        let role = self.state.role;
        let is_begun = self.state.begun_epoch == Some(role.epoch);
        let is_idle = self.state.in_flight.is_none() && self.state.begin_due.is_none();
        if role.is_ready && !is_begun && is_idle {
            self.begin_epoch(role.epoch);
        }
        self.publish_active_controller();
        if role.is_ready && is_begun && !self.view.is_active() {
            // The lease has lapsed. If it is renewed before the quorum's thread notices the gap, no event will say so.
            self.state.begin_due = Some(clock::now() + LEASE_RECHECK);
        }
        if let Some(reason) = self.state.failed.clone() {
            self.refuse_waiting(&ControllerError::Failed(reason));
        } else if !role.is_ready || !self.quorum.has_quorum() {
            let leader = self.other_leader();
            self.refuse_waiting(&ControllerError::NotController { leader });
        }
        while self.is_active() && self.state.in_flight.is_none() && !self.state.waiting.is_empty() {
            self.decide_waiting();
        }
    }

    /// Publishes the active controller to the [`QuorumView`] and to `activation`. This node names itself only while
    /// [`Self::is_active`] holds.
    fn publish_active_controller(&self) {
        let role = &self.state.role;
        let own = self.view.node_id();
        let id = match role.leader {
            Some(id) if id == own && !self.is_active() => None,
            id => id,
        };
        let node = id.map(|id| {
            let (host, port) = self.quorum.address(id).unwrap_or_default();
            ControllerNode {
                id,
                epoch: role.epoch,
                host,
                port,
            }
        });
        // A heartbeat may have named the leader of an epoch that the quorum's thread has yet to report.
        let known = self.view.active_controller().borrow().clone();
        if self.state.failed.is_some() || known.is_none_or(|known| known.epoch <= role.epoch) {
            self.view.set_active_controller(node);
        }
        if self.state.failed.is_none() {
            let is_active = self.is_active();
            self.activation.send_if_modified(|activation| {
                let was_active = matches!(activation, Activation::Active);
                *activation = if is_active {
                    Activation::Active
                } else {
                    Activation::Inactive
                };
                was_active != is_active
            });
        }
    }

    /// Answers every request that is queued and not decided yet with `error`.
    fn refuse_waiting(&mut self, error: &ControllerError) {
        for request in self.state.waiting.drain(..) {
            request.refuse(error.clone());
        }
    }

    /// Reserves space for the first entry of `epoch` and proposes it. On a full disk it tries again later if there are
    /// other voters. Any other error fails the controller.
    fn begin_epoch(&mut self, epoch: i32) {
        let mut group = Group::new(&self.image, epoch);
        let added = self.add_first(&mut group);
        // This may use the reserve: a controller that cannot begin its epoch cannot delete topics to free space either.
        let added = added.and_then(|()| self.quorum.reserve(group.batches.len() as u64, true));
        match added {
            Ok(()) => self.propose(group, true),
            // A sole voter fails instead, so that its start reports the full disk at once.
            Err(error) if error.is_storage_full() && self.view.voters().len() > 1 => {
                tracing::error!(
                    %error, epoch,
                    "no space on the disk to take over as the active controller; waiting for free space"
                );
                self.state.begin_due = Some(clock::now() + FULL_DISK_BACKOFF);
            }
            // Leave the quorum, so that a controller without this problem can lead.
            Err(error) => self.on_failed(&error.to_string()),
        }
    }

    /// Adds the records that begin an epoch to `group`: the `LeaderChange` batch, the abort of a metadata transaction
    /// that an earlier leader left open, and [`first_records`].
    fn add_first(&self, group: &mut Group) -> Result<(), MetadataError> {
        let now_ms = now_ms();
        let batch = leader_change_batch(
            self.view.node_id(),
            &self.view.voter_ids(),
            group.base_offset,
            group.epoch,
            now_ms,
        )?;
        group.add_control(&batch)?;
        if self.quorum.in_transaction() {
            // The log's readers hold back what follows an open transaction.
            let reason = Some("the controller that began it is gone".to_owned());
            group.add(&[AbortTransactionRecord { reason }.into()], now_ms)?;
        }
        let first = first_records(
            &group.image,
            self.min_insync_replicas,
            &self.initial_features,
            &self.initial_credentials,
        );
        group.add(&first, now_ms)
    }

    /// Decides as many waiting requests as fit into one entry, and proposes it. They are answered at once if they
    /// change nothing, or if the disk has no space for the entry.
    fn decide_waiting(&mut self) {
        debug_assert_eq!(
            self.state.begun_epoch,
            Some(self.state.role.epoch),
            "requests are decided only after the first entry of the epoch"
        );
        let now_ms = now_ms();
        let mut group = Group::new(&self.image, self.state.role.epoch);
        while group.releases.len() < MAX_GROUP && group.batches.len() < MAX_GROUP_BYTES {
            let Some(request) = self.state.waiting.pop_front() else {
                break;
            };
            let Some((records, release)) = request.decide(&group.image, now_ms) else {
                continue;
            };
            match group.add(&records, now_ms) {
                Ok(()) if records.is_empty() => group.releases.reading.push(release),
                Ok(()) => group.releases.changing.push(release),
                Err(error) => {
                    tracing::error!(%error, "request for a metadata change failed");
                    self.view.counters().failed_changes.add(1);
                    release(Err(ControllerError::from(error).into()));
                }
            }
        }
        let reserved = match group.batches.len() {
            0 => Ok(()),
            bytes => self.quorum.reserve(bytes as u64, group.has_way_out),
        };
        match reserved {
            Ok(()) if group.batches.is_empty() => group.releases.answer(&Ok(())),
            Ok(()) => self.propose(group, false),
            Err(error) => {
                tracing::error!(%error, requests = group.releases.len(), "metadata changes were not written");
                self.view
                    .counters()
                    .failed_changes
                    .add(group.releases.len() as u64);
                group
                    .releases
                    .answer(&Err(ControllerError::from(error).into()));
            }
        }
    }

    /// Proposes the batches of `group` as the entry in flight. `begins_epoch` says that they are the first of their epoch.
    fn propose(&mut self, mut group: Group, begins_epoch: bool) {
        debug_assert!(
            self.state.in_flight.is_none(),
            "at most one entry is in flight"
        );
        debug_assert_eq!(
            group.base_offset,
            self.image.offset() + 1,
            "an entry continues the committed image"
        );
        debug_assert!(!group.batches.is_empty(), "an entry has at least one batch");
        let place = Place {
            epoch: group.epoch,
            base_offset: group.base_offset,
        };
        let (entry, proposed_at) = (group.entry(), clock::now());
        self.view.counters().appended_records.add(entry.records());
        self.quorum.propose(place, entry);
        self.state.in_flight = Some(InFlight {
            place,
            begins_epoch,
            gives_up_at: None,
            proposed_at,
            releases: group.releases,
        });
    }
}
