//! What all partitions of a broker share: the latest metadata, the settings, the clock, the
//! throttles, and the queues for the controller and for flushes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use highwater_host::clock;
use highwater_storage::{BrokerEpoch, BrokerId};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use super::alter_partition::AlterPartitionQueue;
use super::deletion_queue::DeletionQueue;
use super::flush_queues::FlushQueues;
use super::follower_disks::FollowerDisks;
use super::journal_rounds::JournalRounds;
use super::metrics::ReplicationMetrics;
use super::repairs::Repairs;
use super::settings::ReplicaSettings;
use super::throttle::Throttle;
use super::traffic::TrafficByTopic;
use super::watch_group::WatchGroups;
use crate::cluster::ClusterImage;
use crate::state::leadership::{BrokerDirectory, BrokerStanding, Moment};

/// What all partitions of a broker share.
#[derive(Debug)]
pub struct ReplicaContext {
    local_broker: BrokerId,
    image: ArcSwap<ClusterImage>,
    settings: ArcSwap<ReplicaSettings>,
    /// When the broker's session with the controller expires, in ms after `started`.
    session_end_ms: AtomicI64,
    session_timeout_ms: AtomicI64,
    /// For each leader, when the last fetch that it has answered was sent. Updated only without a session.
    fetched_ms: Mutex<BTreeMap<BrokerId, i64>>,
    broker_epoch: watch::Sender<Option<BrokerEpoch>>,
    started: Instant,
    proposals: AlterPartitionQueue,
    pub(super) deletions: DeletionQueue,
    flushes: Arc<FlushQueues>,
    pub(super) rounds: Arc<JournalRounds>,
    pub(super) follower_disks: FollowerDisks,
    pub(super) repairs: Arc<Repairs>,
    metrics: ReplicationMetrics,
    pub(super) traffic: TrafficByTopic,
    pub(super) watch_groups: WatchGroups,
    leader_throttle: Throttle,
    follower_throttle: Throttle,
    /// Notified when a replica may have changed its log directory, or become usable or unusable.
    places: Notify,
}

impl ReplicaContext {
    /// A context with default settings and empty metadata.
    #[must_use]
    pub fn new(local_broker: BrokerId) -> Self {
        Self {
            local_broker,
            image: ArcSwap::from_pointee(ClusterImage::empty("")),
            settings: ArcSwap::default(),
            session_end_ms: AtomicI64::new(i64::MAX),
            session_timeout_ms: AtomicI64::new(0),
            fetched_ms: Mutex::default(),
            broker_epoch: watch::Sender::new(None),
            started: clock::now(),
            proposals: AlterPartitionQueue::default(),
            deletions: DeletionQueue::default(),
            flushes: Arc::default(),
            rounds: Arc::default(),
            follower_disks: FollowerDisks::default(),
            repairs: Arc::default(),
            metrics: ReplicationMetrics::default(),
            traffic: TrafficByTopic::default(),
            watch_groups: WatchGroups::default(),
            leader_throttle: Throttle::default(),
            follower_throttle: Throttle::default(),
            places: Notify::new(),
        }
    }

    pub fn local_broker(&self) -> BrokerId {
        self.local_broker
    }

    /// Replaces the metadata in which leaders look up the brokers' registrations.
    pub fn set_image(&self, image: Arc<ClusterImage>) {
        self.image.store(image);
    }

    /// The latest cluster metadata, in which leaders look up the brokers' registrations.
    pub fn image(&self) -> arc_swap::Guard<Arc<ClusterImage>> {
        self.image.load()
    }

    /// Replaces the settings; they hold from the next event on.
    pub fn configure(&self, settings: ReplicaSettings) {
        self.leader_throttle.configure(settings.leader_throttle);
        self.follower_throttle.configure(settings.follower_throttle);
        self.settings.store(Arc::new(settings));
    }

    /// The settings in force.
    pub fn settings(&self) -> arc_swap::Guard<Arc<ReplicaSettings>> {
        self.settings.load()
    }

    /// Sets the time until which the controller has confirmed this broker's session. After it, the
    /// controller may have fenced the broker and elected other leaders.
    ///
    /// A leader with followers then [goes by them](crate::state::confirmation), and counts one as lost after
    /// `timeout_ms` of silence. Nothing is refused before the first call.
    pub fn set_session(&self, end: Instant, timeout_ms: i64) {
        self.session_timeout_ms.store(timeout_ms, Ordering::Relaxed);
        let end_ms = end.saturating_duration_since(self.started).as_millis();
        let end_ms = i64::try_from(end_ms).unwrap_or(i64::MAX);
        self.session_end_ms.store(end_ms, Ordering::Release);
    }

    /// The end given to [`set_session`](Self::set_session), if any.
    pub fn session_end(&self) -> Option<Instant> {
        let end_ms = self.session_end_ms.load(Ordering::Acquire);
        (end_ms < i64::MAX).then(|| self.started + Duration::from_millis(end_ms.unsigned_abs()))
    }

    pub(super) fn session_timeout_ms(&self) -> i64 {
        self.session_timeout_ms.load(Ordering::Relaxed)
    }

    /// Whether the end given to [`set_session`](Self::set_session) has passed. It reads
    /// the clock rather than a flag, so that a process that was paused finds out before it serves
    /// anything.
    pub fn is_session_expired(&self) -> bool {
        self.now_ms() >= self.session_end_ms.load(Ordering::Acquire)
    }

    /// Notes that `leader` has answered a fetch that was sent at `sent_ms`.
    pub(super) fn on_fetch_answered(&self, leader: BrokerId, sent_ms: i64) {
        if self.is_session_expired() {
            self.fetched_ms.lock().insert(leader, sent_ms);
        }
    }

    /// Whether this broker hears from neither a controller nor `leader`, so that it may have missed a DeleteRecords.
    /// A fetch from before the session's end does not count: the process may have been frozen since.
    pub(super) fn is_cut_off_from(&self, leader: Option<BrokerId>) -> bool {
        self.is_session_expired() && {
            let fetched_ms = leader.and_then(|it| self.fetched_ms.lock().get(&it).copied());
            let recent_ms = self.now_ms() - self.settings().replica_lag_time_max_ms;
            fetched_ms < Some(recent_ms.max(self.session_end_ms.load(Ordering::Acquire)))
        }
    }

    /// Sets the broker epoch with which this broker has registered. Fetchers wait for it, because a
    /// leader could credit a fetch without the current epoch to the broker's previous run.
    pub fn set_broker_epoch(&self, broker_epoch: BrokerEpoch) {
        self.broker_epoch.send_replace(Some(broker_epoch));
    }

    /// The broker epoch of this run; `None` until the broker has registered.
    pub fn broker_epoch(&self) -> Option<BrokerEpoch> {
        *self.broker_epoch.borrow()
    }

    pub(super) async fn wait_for_broker_epoch(&self) -> BrokerEpoch {
        if let Some(broker_epoch) = self.broker_epoch() {
            return broker_epoch;
        }
        let mut receiver = self.broker_epoch.subscribe();
        loop {
            if let Some(broker_epoch) = *receiver.borrow_and_update() {
                return broker_epoch;
            }
            if receiver.changed().await.is_err() {
                // Unreachable: `self` owns the sender.
                std::future::pending::<()>().await;
            }
        }
    }

    /// The queue of ISR changes that this broker's leaders propose, and that wait to be sent to the
    /// controller.
    pub fn proposals(&self) -> &AlterPartitionQueue {
        &self.proposals
    }

    /// The partitions that wait to sync their own segments.
    pub(super) fn flushes(&self) -> &Arc<FlushQueues> {
        &self.flushes
    }

    pub fn follower_disks(&self) -> &FollowerDisks {
        &self.follower_disks
    }

    pub fn metrics(&self) -> &ReplicationMetrics {
        &self.metrics
    }

    /// The rate limit on what this broker, as a leader, sends to throttled followers outside the
    /// ISR.
    pub(super) fn leader_throttle(&self) -> &Throttle {
        &self.leader_throttle
    }

    /// The rate limit on what this broker fetches for its throttled follower replicas while they
    /// are not in sync.
    pub(super) fn follower_throttle(&self) -> &Throttle {
        &self.follower_throttle
    }

    /// Signals that the [assignments of replicas to log
    /// directories](super::replica_manager::ReplicaManager::wanted_assignments) may have changed.
    pub(super) fn on_places_changed(&self) {
        self.places.notify_one();
    }

    /// Waits until a replica may have changed its log directory, or become usable or unusable,
    /// since the last call. The controller may have to be told then.
    pub async fn places_changed(&self) {
        self.places.notified().await;
    }

    /// The ms since this context was created. Unlike the time of day, this clock never goes back.
    pub fn now_ms(&self) -> i64 {
        i64::try_from(self.started.elapsed().as_millis()).unwrap_or(i64::MAX)
    }

    /// Calls `decide` with a `Moment`, and returns its result. A `Moment` is what a leader's state
    /// machine needs from outside: the current time, `replica.lag.time.max.ms` and the brokers'
    /// registrations.
    pub(crate) fn at_this_moment<T>(&self, decide: impl FnOnce(&Moment<'_>) -> T) -> T {
        let image = self.image();
        decide(&Moment {
            now_ms: self.now_ms(),
            replica_lag_time_max_ms: self.settings().replica_lag_time_max_ms,
            brokers: &**image,
        })
    }
}

impl BrokerDirectory for ClusterImage {
    fn standing(&self, broker: BrokerId) -> Option<BrokerStanding> {
        let registration = self.broker(broker)?;
        Some(BrokerStanding {
            broker_epoch: registration.epoch,
            is_active: registration.is_active(),
        })
    }
}
