//! The background tasks of replication: the fetchers, the lag check, and the sender of ISR
//! proposals.

use std::sync::{Arc, Weak};
use std::time::Duration;

use highwater_host::task;
use highwater_storage::StorageError;
use tokio::runtime::Handle;

use super::ReplicaManager;
use super::peers::Peers;
use crate::cluster::handovers::Handovers;
use crate::runtime::fetcher::{FetcherSummary, ReplicaFetcherManager, StorageErrorHandler};
use crate::runtime::partition::{Partition, RoleView};
use crate::runtime::repairs::{Refetch, Repairer};
use crate::runtime::settings::ReplicaSettings;

impl ReplicaManager {
    /// Starts the background tasks on `runtime`: the fetchers, the sender of ISR proposals, the lag
    /// check, the repairs and the watch for failed logs. The fetchers wait for the [broker
    /// epoch](super::ReplicaContext::set_broker_epoch). Only the first call has an effect.
    pub fn start(self: &Arc<Self>, peers: Peers, runtime: &Handle) {
        let _changes = self.changes.lock();
        let on_storage_error: StorageErrorHandler = {
            let replicas = Arc::downgrade(self);
            Arc::new(move |partition: Arc<Partition>, error: StorageError| {
                if let Some(replicas) = replicas.upgrade() {
                    replicas.on_log_failure(&partition, error);
                }
            })
        };
        let fetchers = ReplicaFetcherManager::new(
            Arc::clone(&self.context),
            Arc::clone(&peers.endpoints),
            on_storage_error,
            runtime.clone(),
        );
        if self.fetchers.set(fetchers).is_err() {
            return;
        }
        let mut tasks = self.tasks.lock();
        let (context, controller) = (Arc::clone(&self.context), Arc::clone(&peers.controller));
        tasks.spawn_on(
            task::boxed(async move { context.deletions.run(controller).await }),
            runtime,
        );
        let context = Arc::clone(&self.context);
        tasks.spawn_on(
            task::boxed(async move { context.proposals().run(peers.controller).await }),
            runtime,
        );
        let replicas = Arc::downgrade(self);
        let refetch: Refetch = Arc::new(move |(topic_id, index)| {
            if let Some(replicas) = replicas.upgrade() {
                let _changes = replicas.changes.lock();
                if let Ok(partition) = replicas.partition_by_id(topic_id, index) {
                    replicas.follow_leader_of(&partition);
                }
            }
        });
        let repairer = Repairer::run(Arc::clone(&self.context), peers.endpoints, refetch);
        tasks.spawn_on(task::boxed(repairer), runtime);
        let new_logs = Arc::clone(&self.new_logs).run(Arc::downgrade(self));
        tasks.spawn_on(task::boxed(new_logs), runtime);
        tasks.spawn_on(task::boxed(watch_lag(Arc::downgrade(self))), runtime);
        tasks.spawn_on(task::boxed(self.watch_log_failures()), runtime);
        // Replicas that became followers before there were fetchers.
        for partition in self.partitions() {
            self.follow_leader_of(&partition);
        }
    }

    /// The partitions that this broker leads, but has to follow to mend their logs. Does not touch the disk.
    pub fn handovers(&self) -> Handovers {
        let mut handovers = self.context.repairs.sources();
        handovers.0.retain(|&(topic_id, index), _| {
            let partition = self.partition_by_id(topic_id, index);
            partition.is_ok_and(|it| it.view().leader == Some(self.context.local_broker()))
        });
        handovers
    }

    /// Hands `partition` to a fetcher, if it is a follower and has a leader.
    fn follow_leader_of(&self, partition: &Arc<Partition>) {
        let view = partition.view();
        if let (RoleView::Follower, Some(leader), Some(fetchers)) =
            (view.role, view.leader, self.fetchers.get())
        {
            fetchers.follow(Arc::clone(partition), leader, view.leader_epoch);
        }
    }

    /// Applies new settings. If `num.replica.fetchers` has changed, the partitions are spread over
    /// the fetchers again.
    pub fn configure(&self, settings: ReplicaSettings) {
        let _changes = self.changes.lock();
        let before = self.context.settings().num_replica_fetchers;
        let is_other = settings.num_replica_fetchers != before;
        self.context.configure(settings);
        if is_other {
            for partition in self.partitions() {
                self.follow_leader_of(&partition);
            }
        }
    }

    /// Stops the fetchers and the other background tasks, and waits until they have ended.
    pub async fn stop(&self) {
        if let Some(fetchers) = self.fetchers.get() {
            fetchers.stop().await;
        }
        let mut tasks = std::mem::take(&mut *self.tasks.lock());
        tasks.shutdown().await;
    }

    /// Runs the lag check on every partition that this broker leads, which proposes to remove
    /// lagging followers from the ISR.
    pub(crate) fn run_lag_check(&self) {
        for partition in self.partitions() {
            partition.on_lag_check();
        }
    }

    /// Wakes the producers that wait at leaders which are [cut off](Partition::check_not_cut_off), since only time makes
    /// them so. Returns how many such leaders there are.
    pub fn wake_cut_off_leaders(&self) -> usize {
        let mut cut_off = self.partitions();
        cut_off.retain(|partition| partition.check_not_cut_off().is_err());
        for partition in &cut_off {
            partition.high_watermark_watch().wake_all();
            partition.flush_watch.wake_all();
        }
        cut_off.len()
    }

    /// Totals over all fetchers, for the metrics.
    pub fn fetcher_summary(&self) -> FetcherSummary {
        self.fetchers
            .get()
            .map_or_else(FetcherSummary::default, ReplicaFetcherManager::summary)
    }
}

/// Runs the lag check every half of `replica.lag.time.max.ms`, until the replica manager is
/// dropped.
async fn watch_lag(replicas: Weak<ReplicaManager>) {
    loop {
        let Some(half) = replicas.upgrade().map(|replicas| {
            let settings = replicas.context.settings();
            Duration::from_millis((settings.replica_lag_time_max_ms / 2).max(1).unsigned_abs())
        }) else {
            return;
        };
        tokio::time::sleep(half).await;
        if let Some(replicas) = replicas.upgrade() {
            replicas.run_lag_check();
        }
    }
}
