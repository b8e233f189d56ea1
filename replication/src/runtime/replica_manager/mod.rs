//! The partitions that this broker hosts, kept as the cluster's metadata says.

mod backlog;
mod directories;
mod failure_reports;
mod hosted;
mod hosting;
mod leaderless;
mod loading;
mod moves;
mod peers;
mod replicating;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use arc_swap::ArcSwap;
use highwater_host::clock;
use highwater_storage::{BrokerId, LogManager, TopicId};
use parking_lot::{Mutex, MutexGuard};
pub use peers::Peers;
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};
use uuid::Uuid;

use self::backlog::{Backlog, TURN};
use self::failure_reports::FailedLogs;
use self::hosted::Hosted;
use self::leaderless::Leaderless;
use super::context::ReplicaContext;
use super::error::PartitionError;
use super::fetcher::ReplicaFetcherManager;
use super::partition::{Leadership, Partition};
pub use super::topic_settings::LogDefaults;
use super::topic_settings::TopicSettings;
use crate::cluster::delta::ClusterDelta;
use crate::cluster::image::{ClusterImage, ResourceType};
use crate::cluster::log_ends::LogEndReport;

/// No new log for this long ends a burst of creations.
const CREATION_PAUSE: Duration = Duration::from_millis(250);

/// Hosts partitions: makes and deletes their logs, tells them who leads, and has them follow.
#[derive(Debug)]
pub struct ReplicaManager {
    context: Arc<ReplicaContext>,
    logs: Arc<LogManager>,
    log_defaults: ArcSwap<LogDefaults>,
    hosted: ArcSwap<Hosted>,
    /// A replica has been found offline since they were last tried again.
    may_reopen: AtomicBool,
    /// Held while what is hosted changes; no request takes it.
    changes: Mutex<()>,
    backlog: watch::Sender<Backlog>,
    backlog_due: Notify,
    /// Once there is a way to other brokers.
    fetchers: OnceLock<ReplicaFetcherManager>,
    tasks: Mutex<JoinSet<()>>,
    directory_ids: OnceLock<BTreeMap<PathBuf, Uuid>>,
    /// Replicas whose logs this broker once had and has no more.
    missing: Mutex<BTreeSet<(TopicId, i32)>>,
    /// Replicas that moved to a directory which is gone, and that the metadata still place in their old one.
    moved_away: Mutex<BTreeSet<(TopicId, i32)>>,
    /// A log was created for a partition that has other replicas.
    created: Notify,
    move_started: Notify,
    failed: FailedLogs,
    leaderless: Leaderless,
}

impl ReplicaManager {
    /// Hosts nothing yet; call [`load`](Self::load) with the first image.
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
            move_started: Notify::new(),
            failed: FailedLogs::default(),
            leaderless: Leaderless::default(),
        }
    }

    /// Follows a change of the metadata: deletes, creates, changes configurations and leaders.
    pub fn apply(&self, image: &Arc<ClusterImage>, delta: &ClusterDelta, now_ms: i64) {
        self.apply_until(image, delta, now_ms, None);
    }

    /// As [`apply`](Self::apply), but from `deadline` on it leaves logs to be created and deleted by
    /// [`work_on_backlog`](Self::work_on_backlog).
    #[doc(hidden)]
    pub fn apply_until(
        &self,
        image: &Arc<ClusterImage>,
        delta: &ClusterDelta,
        now_ms: i64,
        deadline: Option<Instant>,
    ) {
        let _changes = self.changes.lock();
        self.context.set_image(Arc::clone(image));
        let deleted = delta
            .deleted_topics
            .iter()
            .flat_map(|topic| self.give_up_topic(topic));
        self.delete_logs(&Vec::from_iter(deleted), now_ms, deadline);
        // Before the partitions: a leader that heard of a smaller ISR first, and then of a higher
        // min.insync.replicas, would commit in between what eligible leader replicas do not have.
        for resource in &delta.changed_configs {
            if resource.resource_type == ResourceType::Topic {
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

    /// Tries once more to open the partitions that lacked space, descriptors or memory, as the metadata has them
    /// that was followed last. Changes of the metadata go on meanwhile.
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

    /// The metadata that the partitions' roles come from. While it is applied, it is ahead of the published image.
    pub fn image(&self) -> arc_swap::Guard<Arc<ClusterImage>> {
        self.context.image()
    }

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

    /// Whether `partition` acts as leader although another broker has led since, or may have.
    fn has_lost_leadership(&self, image: &ClusterImage, partition: &Partition) -> bool {
        let view = partition.view();
        let topic = image.topic_by_id(partition.topic_id());
        let now = topic.and_then(|topic| topic.partition(partition.topic_partition().partition));
        view.is_leader()
            && now.is_none_or(|now| {
                !Leadership::from(&**now).continues(self.local_broker(), view.leader_epoch)
            })
    }

    /// Waits until logs were created for replicated partitions. Checkpoints are due then: they are how the next start
    /// tells a lost log from one that was never created. For one waiter.
    pub async fn replica_created(&self) {
        self.created.notified().await;
        // Once for a whole burst: each creation waits for a checkpoint that is being written.
        while timeout(CREATION_PAUSE, self.created.notified())
            .await
            .is_ok()
        {}
    }

    /// What the next heartbeat reports about the replicas of partitions without a leader.
    pub fn next_log_end_reports(&self) -> Vec<LogEndReport> {
        self.leaderless.next_reports(&self.hosted, &self.logs)
    }

    /// Waits until there are such reports that were not sent yet. For one waiter.
    pub async fn log_end_reports_due(&self) {
        self.leaderless.due.notified().await;
    }

    fn topic_settings(&self, image: &ClusterImage, topic: &str) -> TopicSettings {
        TopicSettings::of(image, topic, &self.log_defaults.load())
    }

    /// What all partitions share.
    pub fn context(&self) -> &Arc<ReplicaContext> {
        &self.context
    }

    fn local_broker(&self) -> BrokerId {
        self.context.local_broker()
    }

    /// The partition of the topic that has this name now.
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

    /// The partition of the topic that has this id.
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

    /// Every partition that is online here.
    pub fn partitions(&self) -> Vec<Arc<Partition>> {
        self.partitions_where(|_| true)
    }

    fn partitions_where(&self, is_wanted: impl Fn(&Partition) -> bool) -> Vec<Arc<Partition>> {
        let hosted = self.hosted.load();
        let online = hosted.by_name.values().flat_map(|topic| topic.online());
        online.filter(|it| is_wanted(it)).cloned().collect()
    }

    /// How many of this broker's partitions are offline.
    pub fn offline_count(&self) -> usize {
        self.hosted.load().offline_count()
    }

    /// Wakes every parked request, so that it looks again: the broker stops.
    pub fn wake_all(&self) {
        for partition in self.partitions() {
            partition.wake_all();
        }
    }

    /// All logs.
    pub fn logs(&self) -> &Arc<LogManager> {
        &self.logs
    }
}

#[cfg(test)]
mod tests;
