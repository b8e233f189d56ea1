//! [`ShareCoordinator`]: the share partitions of the `__share_group_state` partitions that this broker leads.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use highwater_config::share::ShareCoordinatorConfig;
use highwater_host::task;
use highwater_replication::cluster::topic_name::SHARE_GROUP_STATE_TOPIC;
use highwater_replication::cluster::{ClusterDelta, ClusterImage};
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_storage::record_batch::Compression;
use highwater_storage::{BrokerId, TopicId};
use kafka_protocol::ResponseError;
use parking_lot::RwLock;

use crate::share::{Failure, SharePartitionKey};
use crate::share_coordinator::log::ShareLog;
use crate::share_coordinator::operation::{Operation, Outcome, failure};
use crate::share_coordinator::state::{Context, Prune, ShareShard};
use crate::{Answer, Coordinator, ReplicatedLog, StateBudget, leader_for};

/// Builds the FindCoordinator key of a share partition. Its hash selects the partition of `__share_group_state`.
fn coordinator_key(key: &SharePartitionKey) -> String {
    let topic_id = TopicId(key.topic_id);
    format!("{}:{topic_id}:{}", key.group_id, key.partition)
}

/// The broker that coordinates a share partition, if there is one.
pub fn coordinator_of(image: &ClusterImage, key: &SharePartitionKey) -> Option<BrokerId> {
    leader_for(image, SHARE_GROUP_STATE_TOPIC, &coordinator_key(key))
}

#[derive(Clone, Copy, Debug)]
pub struct ShareCoordinatorMetrics {
    /// Writes of share partitions that were committed since startup.
    pub writes: u64,
    /// Share partitions that have state here.
    pub share_partitions: usize,
    /// Partitions of `__share_group_state` that are loaded.
    pub partitions: usize,
    /// The longest time that a partition took to load.
    pub load_time_max: Duration,
    /// The average time that a partition took to load.
    pub load_time_avg: Duration,
}

/// Keeps the state of share partitions. Without `__share_group_state` it has no task and no timer.
pub struct ShareCoordinator {
    shards: Arc<Coordinator<ShareShard>>,
    context: Arc<Context>,
    /// The latest metadata. Unlike the broker's published image, it is updated before any shard is loaded for it.
    ///
    /// It is therefore safe to delete state whose partition is missing here. Each earlier coordinator stopped appending
    /// when it applied its successor's election, so it stored nothing for a topic created after this broker's election.
    image: Arc<RwLock<Option<Arc<ClusterImage>>>>,
}

impl ShareCoordinator {
    /// A coordinator that leads no partition yet. Must be called within a tokio runtime.
    pub fn new(config: ShareCoordinatorConfig, replicas: Arc<ReplicaManager>) -> Arc<Self> {
        let codec = u8::try_from(config.compression_codec).unwrap_or_default();
        let log = Arc::new(ShareLog {
            log: ReplicatedLog::new(
                replicas,
                SHARE_GROUP_STATE_TOPIC,
                ReplicatedLog::default_load_bytes(),
            ),
            compression: Compression::from_id(codec).unwrap_or(Compression::None),
            unknown: Default::default(),
        });
        let image = Arc::<RwLock<Option<Arc<ClusterImage>>>>::default();
        let latest = Arc::clone(&image);
        let leader_epoch_of = move |key: &SharePartitionKey| {
            let image = latest.read();
            let topic = image.as_ref()?.topic_by_id(TopicId(key.topic_id))?;
            Some(topic.partition(key.partition)?.leader_epoch.0)
        };
        let context = Arc::new(Context {
            config,
            leader_epoch_of: Box::new(leader_epoch_of),
            writes: AtomicU64::new(0),
            group_ids: Default::default(),
        });
        let of_shards = Arc::clone(&context);
        let shards = Coordinator::new(
            log.clone(),
            config.num_partitions,
            move |_, _| ShareShard::new(Arc::clone(&of_shards)),
            move |shard, Prune(offset)| {
                let (log, partition) = (Arc::clone(&log), shard.partition());
                task::spawn_blocking(move || log.prune(partition, offset));
            },
        );
        Arc::new(ShareCoordinator {
            shards,
            context,
            image,
        })
    }

    /// Charges the coordinator's state to `budget`. Call this before `on_start`.
    pub fn set_budget(&self, budget: &StateBudget) {
        self.shards.set_budget(budget);
    }

    /// Loads the partitions that `local_broker` leads at startup. `image` must be current.
    pub fn on_start(&self, image: &Arc<ClusterImage>, local_broker: BrokerId) {
        *self.image.write() = Some(Arc::clone(image));
        self.shards.on_start(image, local_broker);
    }

    /// Loads and unloads partitions after a metadata change. The replica manager must have applied the change first.
    pub fn on_metadata(
        &self,
        image: &Arc<ClusterImage>,
        delta: &ClusterDelta,
        local_broker: BrokerId,
    ) {
        *self.image.write() = Some(Arc::clone(image));
        self.shards.on_metadata(image, delta, local_broker);
        if !delta.deleted_topics.is_empty() {
            for shard in self.shards.shards() {
                // This fails for a shard that is still loading. That shard drops deleted topics when its load finishes.
                let _ = shard.run(|state, _| ((), state.drop_deleted_topics()));
            }
        }
    }

    /// Answers all parked requests and refuses all later ones.
    pub fn shutdown(&self) {
        self.shards.shutdown();
    }

    /// Whether the newest metadata of this broker has the partition that a share partition reads.
    pub fn has_partition(&self, key: &SharePartitionKey) -> bool {
        self.context.exists(key)
    }

    /// Runs an operation. With one replica its answer is ready at once, unless its record shares a batch with others.
    pub fn run(&self, key: &SharePartitionKey, operation: &Operation) -> Answer<Outcome> {
        let started = operation.check(key).and_then(|()| {
            let shard = self.shards.shard_for(&coordinator_key(key));
            let started = shard.and_then(|shard| {
                shard
                    .run_with_token(|state, token, now| ((), state.run(key, operation, token, now)))
            });
            started.map_err(failure)
        });
        let answer = match started {
            Ok(((), waiting)) => waiting.answer(|reply| {
                reply.unwrap_or_else(|| Err(failure(ResponseError::NotCoordinator)))
            }),
            Err(refused) => return Answer::Ready(Err(refused)),
        };
        if matches!(answer, Answer::Ready(_)) {
            return answer;
        }
        let limit = Duration::from_millis(self.context.config.write_timeout_ms.unsigned_abs());
        let message =
            "The replicas did not store the share state within share.coordinator.write.timeout.ms.";
        let late = Failure::new(ResponseError::CoordinatorNotAvailable, message);
        answer.timeout(limit, Err(late))
    }

    pub fn metrics(&self) -> ShareCoordinatorMetrics {
        let load_times = self.shards.load_times();
        let shards = self.shards.shards().into_iter();
        let counts = shards.filter_map(|shard| shard.read(ShareShard::share_partitions).ok());
        let counts = Vec::from_iter(counts);
        ShareCoordinatorMetrics {
            writes: self.context.writes.load(Ordering::Relaxed),
            share_partitions: counts.iter().sum(),
            partitions: counts.len(),
            load_time_max: load_times.max,
            load_time_avg: load_times.average,
        }
    }
}
