//! The replicas that this broker hosts, kept in line with the cluster's metadata.
//!
//! [`ReplicaManager::apply`] takes each new image with its delta. It deletes and creates logs,
//! gives each [`Partition`] its role, and hands followers to the fetchers. Requests find their
//! partition with [`ReplicaManager::partition`].
//!
//! # Invariants
//!
//! - Changes are applied one at a time, under the `changes` lock. Looking a partition up takes no
//!   lock.
//! - Within one image, topic settings are applied before roles and ISRs.
//! - A log is deleted only if the metadata once assigned it to this broker and no longer does. A
//!   log that the metadata does not explain is set aside.
//!
//! # Example
//!
//! A reassignment moves a partition from brokers [1, 2] to [2, 3]. Broker 3 sees itself among the
//! replicas, creates a log and fetches from broker 1. Once broker 3 is in the ISR, the controller
//! drops broker 1 and elects broker 2 in the next leader epoch. On that image broker 1 resigns and
//! deletes its log, broker 2 stops fetching and leads, and broker 3 moves the partition to a
//! fetcher for broker 2.

mod backlog;
mod directories;
mod disks;
mod failure_reports;
mod hosted;
mod hosting;
mod leaderless;
mod loading;
mod moves;
mod new_logs;
mod peers;
mod replicating;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use arc_swap::ArcSwap;
use highwater_host::clock;
use highwater_storage::{BrokerId, LogConfig, LogManager, TopicId};
pub use hosted::{HostedReplicas, TopicReplicas};
use parking_lot::{Mutex, MutexGuard};
pub use peers::Peers;
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};
use uuid::Uuid;

use self::backlog::{Backlog, TURN};
use self::failure_reports::FailedLogs;
use self::hosted::{Hosted, Replica};
use self::leaderless::Leaderless;
use super::condition::{Condition, Obstacle};
use super::context::ReplicaContext;
use super::error::PartitionError;
use super::fetcher::ReplicaFetcherManager;
use super::partition::{Leadership, Partition};
pub use super::topic_settings::LogDefaults;
use super::topic_settings::{topic_settings, warn_of_unusable};
use crate::cluster::deletions::newly_recorded;
use crate::cluster::delta::ClusterDelta;
use crate::cluster::image::{ClusterImage, ResourceType};
use crate::cluster::log_ends::LogEndReport;

/// A burst of log creations counts as over after this long without a new one.
const CREATION_PAUSE: Duration = Duration::from_millis(250);

/// Hosts this broker's replicas: creates and deletes their logs, gives them their roles, and starts
/// their fetchers.
#[derive(Debug)]
pub struct ReplicaManager {
    context: Arc<ReplicaContext>,
    logs: Arc<LogManager>,
    log_defaults: ArcSwap<LogDefaults>,
    hosted: ArcSwap<Hosted>,
    /// A replica has gone offline since [`reopen_offline`](Self::reopen_offline) last ran.
    may_reopen: AtomicBool,
    /// Held while replicas are added, removed or change roles. Produce and fetch requests never
    /// take it.
    changes: Mutex<()>,
    backlog: watch::Sender<Backlog>,
    backlog_due: Notify,
    /// Set by [`start`](Self::start), once there are connections to other brokers.
    fetchers: OnceLock<ReplicaFetcherManager>,
    tasks: Mutex<JoinSet<()>>,
    directory_ids: OnceLock<BTreeMap<PathBuf, Uuid>>,
    /// Replicas whose logs this broker once had and has no more.
    missing: Mutex<BTreeSet<(TopicId, i32)>>,
    /// Replicas that moved to a log directory which is gone, while the metadata still names their
    /// old one.
    moved_away: Mutex<BTreeSet<(TopicId, i32)>>,
    /// Notified when a log was created for a partition that has other replicas.
    created: Notify,
    new_logs: Arc<new_logs::NewLogs>,
    move_started: Notify,
    failed: FailedLogs,
    leaderless: Leaderless,
    disks: disks::DiskWatch,
}

impl ReplicaManager {
    /// Creates a manager that hosts no replica yet; call [`load`](Self::load) with the first
    /// metadata image.
    #[must_use]
    pub fn new(local_broker: BrokerId, logs: Arc<LogManager>, log_defaults: LogDefaults) -> Self {
        Self {
            context: Arc::new(ReplicaContext::new(local_broker)),
            logs,
            log_defaults: ArcSwap::from_pointee(log_defaults),
            hosted: ArcSwap::default(),
            may_reopen: AtomicBool::new(false),
            changes: Mutex::new(()),
            backlog: watch::Sender::default(),
            backlog_due: Notify::new(),
            fetchers: OnceLock::new(),
            tasks: Mutex::default(),
            directory_ids: OnceLock::new(),
            missing: Mutex::default(),
            moved_away: Mutex::default(),
            created: Notify::new(),
            new_logs: Arc::default(),
            move_started: Notify::new(),
            failed: FailedLogs::default(),
            leaderless: Leaderless::default(),
            disks: disks::DiskWatch::default(),
        }
    }

    /// Applies a change of the metadata: deletes and creates logs, and updates topic settings,
    /// leaders and ISRs. Once `deadline` has passed, it leaves the creation and deletion of logs to
    /// [`work_on_backlog`](Self::work_on_backlog).
    pub fn apply(
        &self,
        image: &Arc<ClusterImage>,
        delta: &ClusterDelta,
        now_ms: i64,
        deadline: Option<Instant>,
    ) {
        let _changes = self.changes.lock();
        let with_deletions = newly_recorded(&self.context.image(), image);
        self.context.set_image(Arc::clone(image));
        for (id, index) in with_deletions {
            let topic = self.hosted.load().by_id.get(&id).cloned();
            if let Some(partition) = topic.as_ref().and_then(|topic| topic.hosted(index)) {
                partition.on_deletion_recorded();
            }
        }
        let deleted = delta
            .deleted_topics
            .iter()
            .flat_map(|topic| self.give_up_topic(topic));
        self.delete_logs(&Vec::from_iter(deleted), now_ms, deadline);
        // Settings go before partitions. A leader that saw a smaller ISR first, and a higher
        // min.insync.replicas afterwards, would in between commit records that the eligible leader
        // replicas lack.
        for resource in &delta.changed_configs {
            if resource.resource_type == ResourceType::Topic {
                warn_of_unusable(image, &resource.name);
                self.reconfigure(image, &resource.name);
            }
        }
        for (id, partitions) in &delta.changed_partitions {
            if let Some(topic) = image.topic_by_id(*id) {
                self.host(image, topic, partitions, now_ms, deadline);
            }
        }
        self.clean_up_moves();
        if !delta.changed_brokers.is_empty() {
            for partition in self.partitions_where(Partition::leads_followers) {
                partition.on_brokers_changed();
            }
        }
        if !self.backlog.borrow().is_empty() {
            self.backlog_due.notify_one();
        }
    }

    /// Tries again to open the logs that could not be opened for lack of space, file descriptors or
    /// memory, or because a deleted log of their name was in the way. Metadata changes can be
    /// applied between two topics.
    pub fn reopen_offline(&self, now_ms: i64) {
        if !self.may_reopen.swap(false, Ordering::SeqCst) {
            return;
        }
        let topics = Vec::from_iter(self.hosted.load().by_id.values().cloned());
        for topic in topics.iter().filter(|it| !it.waiting_to_open().is_empty()) {
            let changes = self.changes.lock();
            let image = self.context.image();
            if let Some(now) = image.topic_by_id(topic.id) {
                let deadline = Some(clock::now() + TURN);
                self.host(&image, now, &topic.waiting_to_open(), now_ms, deadline);
            }
            MutexGuard::unlock_fair(changes);
        }
        if !self.backlog.borrow().is_empty() {
            self.backlog_due.notify_one();
        }
    }

    /// Replaces the broker's defaults of topic settings and gives every log its new configuration.
    pub fn set_log_defaults(&self, image: &ClusterImage, log_defaults: LogDefaults) {
        let _changes = self.changes.lock();
        self.log_defaults.store(Arc::new(log_defaults));
        let names: Vec<Arc<str>> = self.hosted.load().by_name.keys().cloned().collect();
        for name in names {
            self.reconfigure(image, &name);
        }
    }

    /// The metadata that the partitions' roles come from. While a change is being applied, it is
    /// ahead of the image that the broker has published.
    pub fn image(&self) -> arc_swap::Guard<Arc<ClusterImage>> {
        self.context.image()
    }

    /// Applies the settings that `topic` has in `image` to its replicas on this broker.
    fn reconfigure(&self, image: &ClusterImage, topic: &str) {
        let Some(hosted) = self.hosted.load().by_name.get(topic).cloned() else {
            return;
        };
        let settings = self.topic_settings(image, topic);
        for partition in hosted.online() {
            // A lower min.insync.replicas must commit nothing for a leadership that the same image has ended.
            if self.has_lost_leadership(image, partition) {
                partition.resign();
            }
            partition.set_topic_settings(settings.clone());
        }
    }

    /// Whether `partition` still acts as leader although, by `image`, another broker has led since
    /// or may have.
    fn has_lost_leadership(&self, image: &ClusterImage, partition: &Partition) -> bool {
        let view = partition.view();
        let topic = image.topic_by_id(partition.topic_id());
        let now = topic.and_then(|topic| topic.partition(partition.topic_partition().partition));
        view.is_leader()
            && now.is_none_or(|now| {
                !Leadership::from(&**now).continues(self.local_broker(), view.leader_epoch)
            })
    }

    /// Waits until a burst of log creations for replicated partitions has ended. The caller then
    /// writes the checkpoints, by which the next start tells a lost log from one that was never
    /// created. Only one task may wait.
    pub async fn replica_created(&self) {
        self.created.notified().await;
        // One checkpoint for the whole burst, because each creation has to wait for a checkpoint
        // that is being written.
        while timeout(CREATION_PAUSE, self.created.notified())
            .await
            .is_ok()
        {}
    }

    /// The log ends of this broker's replicas of leaderless partitions, for the next heartbeat. The
    /// controller elects by them.
    pub fn next_log_end_reports(&self) -> Vec<LogEndReport> {
        self.leaderless.next_reports(&self.hosted, &self.logs)
    }

    /// Waits until this broker has [log ends](Self::next_log_end_reports) of leaderless partitions
    /// to report, or a change of its disks' room. An election may wait for that, so the caller sends
    /// a heartbeat early. Only one task may wait.
    pub async fn log_end_reports_due(&self) {
        self.leaderless.due.notified().await;
    }

    fn topic_settings(&self, image: &ClusterImage, topic: &str) -> LogConfig {
        topic_settings(image, topic, &self.log_defaults.load())
    }

    /// The state that all partitions on this broker share: metadata, settings, clock, throttles and
    /// metrics.
    pub fn context(&self) -> &Arc<ReplicaContext> {
        &self.context
    }

    fn local_broker(&self) -> BrokerId {
        self.context.local_broker()
    }

    /// This broker's replica of `partition` in the topic that has the name `topic` now.
    ///
    /// # Errors
    /// [`PartitionError::NotHosted`] or [`PartitionError::Offline`].
    pub fn partition(&self, topic: &str, partition: i32) -> Result<Arc<Partition>, PartitionError> {
        let hosted = self.hosted.load();
        hosted
            .by_name
            .get(topic)
            .ok_or(PartitionError::NotHosted)?
            .replica(partition)
    }

    /// This broker's replica of `partition` in the topic with this `id`.
    ///
    /// # Errors
    /// [`PartitionError::NotHosted`] or [`PartitionError::Offline`].
    pub fn partition_by_id(
        &self,
        id: TopicId,
        partition: i32,
    ) -> Result<Arc<Partition>, PartitionError> {
        let hosted = self.hosted.load();
        hosted
            .by_id
            .get(&id)
            .ok_or(PartitionError::NotHosted)?
            .replica(partition)
    }

    pub fn hosted_replicas(&self) -> HostedReplicas {
        HostedReplicas(self.hosted.load_full())
    }

    /// The state of this broker's replica of `partition`, also if it is offline. `None` if it has none.
    pub fn condition(&self, id: TopicId, partition: i32) -> Option<Condition> {
        let hosted = self.hosted.load();
        let topic = hosted.by_id.get(&id)?;
        match topic.replicas.get(usize::try_from(partition).ok()?)? {
            Replica::Elsewhere => None,
            Replica::Online(online) => {
                Some(online.condition(|is_in_sync| {
                    self.fetchers.get()?.obstacle(id, partition, is_in_sync)
                }))
            }
            Replica::Offline { reason, .. } => {
                // What follows the cause is advice that knows nothing of the other brokers.
                let cause = reason.split(directories::BEFORE_ADVICE).next()?;
                Some(Condition {
                    obstacle: Some(Obstacle::LogUnavailable(cause.to_owned())),
                    ..Condition::default()
                })
            }
        }
    }

    /// Every replica on this broker whose log was opened, including those whose log has failed
    /// since.
    pub fn partitions(&self) -> Vec<Arc<Partition>> {
        self.partitions_where(|_| true)
    }

    /// The replicas with an open log for which `is_wanted` holds.
    fn partitions_where(&self, is_wanted: impl Fn(&Partition) -> bool) -> Vec<Arc<Partition>> {
        let hosted = self.hosted.load();
        let online = hosted.by_name.values().flat_map(|topic| topic.online());
        online.filter(|it| is_wanted(it)).cloned().collect()
    }

    /// How many of this broker's replicas are offline: their log has failed or could not be opened.
    pub fn offline_count(&self) -> usize {
        self.hosted.load().offline_count()
    }

    /// Wakes every parked request of every partition, for a broker that stops.
    pub fn wake_all(&self) {
        for partition in self.partitions() {
            partition.wake_all();
        }
    }

    pub fn logs(&self) -> &Arc<LogManager> {
        &self.logs
    }
}

#[cfg(test)]
mod tests;
