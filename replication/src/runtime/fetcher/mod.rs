//! Replica fetchers: the tasks that copy records from leaders. Each broker that leads partitions
//! which this one follows gets up to `num.replica.fetchers` of them.
//!
//! A fetcher decides nothing itself. [`FollowerState`](crate::state::follower::FollowerState) says
//! what an answer means, and the partition checks under its role lock that the answer is still
//! current.
//!
//! # Invariants
//!
//! - A partition belongs to at most one fetcher, and a fetcher has at most one fetch in flight.
//! - A fetcher need not be stopped before a role changes: what it still does for the old leader
//!   epoch has no effect.
//! - A partition that has to wait for the disk or for a look-up at the leader does so in a *slow
//!   step*, beside the fetch loop, so that the other partitions go on.
//!
//! # Example
//!
//! Broker 1 follows partitions A and B from broker 2.
//!
//! | fetch | names | answer | then |
//! |---|---|---|---|
//! | first, opens a session | A at 40, B at 115 | A: 40 to 49; B: diverges at 110 | A appends; B truncates in a slow step |
//! | second | A at 50; forgets B | nothing new | the leader parks the fetch; when B is done, it is asked to answer |
//! | third | B at 110 | B: 110 to 129 | B appends |

mod answered;
mod answers;
mod epoch_starts;
mod followed;
mod session;
mod slow_steps;
mod task;

use std::collections::HashMap;
use std::fmt;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use highwater_host::task::boxed;
use highwater_storage::{BrokerId, LeaderEpoch, TopicId};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::task::JoinSet;

use self::followed::{FollowedPartitions, key_of};
use self::session::Key;
use self::task::Fetcher;
pub(crate) use self::task::StorageErrorHandler;
use super::condition::Obstacle;
use super::context::ReplicaContext;
use super::leader_endpoint::LeaderEndpointFactory;
use super::partition::Partition;

/// The pause before a fetcher that has panicked starts again.
const BACKOFF_AFTER_PANIC: Duration = Duration::from_secs(1);

pub(crate) struct ReplicaFetcherManager {
    context: Arc<ReplicaContext>,
    endpoints: Arc<dyn LeaderEndpointFactory>,
    on_storage_error: StorageErrorHandler,
    runtime: Handle,
    fetchers: Mutex<Fetchers>,
}

/// Which fetcher: the leader's broker, and a number below `num.replica.fetchers`.
type FetcherId = (BrokerId, usize);

#[derive(Debug, Default)]
struct Fetchers {
    running: HashMap<FetcherId, Arc<FollowedPartitions>>,
    /// The fetcher of each partition.
    placed: HashMap<Key, FetcherId>,
    tasks: JoinSet<()>,
    has_stopped: bool,
}

/// Totals over all fetchers, for the metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct FetcherSummary {
    pub fetchers: usize,
    pub partitions: usize,
    /// Partitions that are no longer fetched in their current leader epoch.
    pub failed_partitions: usize,
    /// The largest number of committed records that a partition lacks.
    pub max_lag: i64,
}

impl ReplicaFetcherManager {
    /// A manager without fetchers. Those that it starts will run on `runtime`.
    #[must_use]
    pub(crate) fn new(
        context: Arc<ReplicaContext>,
        endpoints: Arc<dyn LeaderEndpointFactory>,
        on_storage_error: StorageErrorHandler,
        runtime: Handle,
    ) -> Self {
        Self {
            context,
            endpoints,
            on_storage_error,
            runtime,
            fetchers: Mutex::default(),
        }
    }

    /// Starts to fetch `partition` from `leader`, on the least busy of that leader's fetchers. The
    /// partition leaves the fetcher that had it, and its fetch position is taken from its log
    /// again.
    pub(crate) fn follow(
        &self,
        partition: Arc<Partition>,
        leader: BrokerId,
        leader_epoch: LeaderEpoch,
    ) {
        let key = key_of(&partition);
        let mut fetchers = self.fetchers.lock();
        fetchers.remove(&key);
        if fetchers.has_stopped {
            return;
        }
        let id = fetchers.least_busy(leader, self.context.settings().num_replica_fetchers);
        let now_ms = self.context.now_ms();
        let is_taken = fetchers
            .running
            .get(&id)
            .is_some_and(|running| running.add(Arc::clone(&partition), leader_epoch, now_ms));
        if !is_taken {
            let followed = Arc::new(FollowedPartitions::default());
            followed.add(partition, leader_epoch, now_ms);
            self.spawn(&mut fetchers, id, followed);
        }
        fetchers.placed.insert(key, id);
    }

    pub(crate) fn unfollow(&self, topic_id: TopicId, partition: i32) {
        self.fetchers.lock().remove(&(topic_id, partition));
    }

    /// Ends all fetchers and waits until they have.
    pub(crate) async fn stop(&self) {
        let mut tasks = {
            let mut fetchers = self.fetchers.lock();
            fetchers.has_stopped = true;
            fetchers.running.clear();
            fetchers.placed.clear();
            std::mem::take(&mut fetchers.tasks)
        };
        tasks.shutdown().await;
    }

    /// Counts the fetchers and their partitions, and finds the largest lag.
    pub(crate) fn summary(&self) -> FetcherSummary {
        let fetchers = self.fetchers.lock();
        let mut summary = FetcherSummary {
            partitions: fetchers.placed.len(),
            fetchers: fetchers.running.len(),
            ..FetcherSummary::default()
        };
        for followed in fetchers.running.values() {
            followed.for_each_state(|state| {
                summary.failed_partitions += usize::from(state.is_failed());
                summary.max_lag = summary.max_lag.max(state.lag().unwrap_or(0));
            });
        }
        summary
    }

    /// What keeps a partition from being copied, if anything does.
    pub(super) fn obstacle(
        &self,
        topic_id: TopicId,
        partition: i32,
        is_in_sync: bool,
    ) -> Option<Obstacle> {
        let key = (topic_id, partition);
        let followed = {
            let fetchers = self.fetchers.lock();
            Arc::clone(fetchers.running.get(fetchers.placed.get(&key)?)?)
        };
        followed.obstacle(&key, is_in_sync)
    }

    /// Starts the task of fetcher `id` for the partitions in `followed`.
    fn spawn(&self, fetchers: &mut Fetchers, id: FetcherId, followed: Arc<FollowedPartitions>) {
        let (leader, number) = id;
        let endpoint = self.endpoints.endpoint(leader, number);
        let fetcher = {
            let (context, followed) = (Arc::clone(&self.context), Arc::clone(&followed));
            let on_storage_error = Arc::clone(&self.on_storage_error);
            move || {
                let (context, endpoint) = (Arc::clone(&context), Arc::clone(&endpoint));
                let (followed, on_error) = (Arc::clone(&followed), Arc::clone(&on_storage_error));
                Fetcher::run(leader, context, endpoint, followed, on_error)
            }
        };
        // Reaps the tasks of fetchers that have ended for lack of partitions.
        while fetchers.tasks.try_join_next().is_some() {}
        fetchers.tasks.spawn_on(boxed(run(fetcher)), &self.runtime);
        fetchers.running.insert(id, followed);
    }
}

/// Runs the future that `fetcher` makes to its end, and starts a new one after a panic: the
/// fetcher's other partitions must go on. The panic hook has logged the cause.
async fn run<F: Future<Output = ()>>(fetcher: impl Fn() -> F) {
    loop {
        let mut running = Box::pin(fetcher());
        let end = poll_fn(|cx| {
            let polled = catch_unwind(AssertUnwindSafe(|| running.as_mut().poll(cx)));
            polled.map_or_else(|panic| Poll::Ready(Err(panic)), |poll| poll.map(Ok))
        });
        if end.await.is_ok() {
            return;
        }
        tokio::time::sleep(BACKOFF_AFTER_PANIC).await;
    }
}

impl Fetchers {
    /// Which of a leader's `count` fetchers has the fewest partitions. A choice by the partition's number would give all
    /// of a topic to one of three fetchers in a cluster of three, where a broker leads every third partition.
    fn least_busy(&self, leader: BrokerId, count: usize) -> FetcherId {
        let partitions = |id: &FetcherId| self.running.get(id).map_or(0, |it| it.count());
        let ids = (0..count).map(|number| (leader, number));
        ids.min_by_key(partitions).unwrap_or((leader, 0))
    }

    /// Takes the partition with this topic id and index away from the fetcher that has it, if any.
    fn remove(&mut self, key: &Key) {
        if let Some(id) = self.placed.remove(key)
            && let Some(running) = self.running.get(&id)
        {
            running.remove(key);
        }
    }
}

impl fmt::Debug for ReplicaFetcherManager {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ReplicaFetcherManager")
            .field("summary", &self.summary())
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
