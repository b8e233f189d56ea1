//! [`TransactionCoordinator`]: the ids of the `__transaction_state` partitions that this broker leads.

use std::sync::Arc;
use std::sync::atomic::{AtomicI16, AtomicI64, Ordering};
use std::time::Duration;

use highwater_config::BrokerConfig;
use highwater_diagnosis::groups::TimedOutTransaction;
use highwater_replication::cluster::topic_name::TRANSACTION_STATE_TOPIC;
use highwater_replication::cluster::{ClusterDelta, ClusterImage};
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_storage::{BrokerId, LeaderEpoch, TopicPartition};
use kafka_protocol::ResponseError;

use crate::transactions::TxnPosition;
use crate::transactions::actions::{Actions, MarkerRoom, ProducerIdSource};
use crate::transactions::log::TransactionLog;
use crate::transactions::markers::MarkerSender;
use crate::transactions::metadata::{ProducerIdAndEpoch, TransactionMetadata, TransactionState};
use crate::transactions::outcome::TxnIdentity;
use crate::transactions::records::MAX_ID_BYTES;
use crate::transactions::restore::restored_ids_end;
use crate::transactions::state::{Outcome, Request, TransactionShard, VerificationSwitch};
use crate::{Answer, Coordinator, ReplicatedLog, Shard, StateBudget, leader_for};

/// How long a request waits before it gets a retriable error. The transactional id stays pending until the outcome of
/// the append is known.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The broker that coordinates a transactional id, if there is one.
pub fn coordinator_of(image: &ClusterImage, transactional_id: &str) -> Option<BrokerId> {
    leader_for(image, TRANSACTION_STATE_TOPIC, transactional_id)
}

#[derive(Clone, Debug)]
pub struct TransactionMetrics {
    /// The number of transactional ids, by the name of their state.
    pub ids_by_state: Vec<(&'static str, usize)>,
    /// Complete transactions whose record was refused and waits for another try.
    pub append_retries: usize,
    /// The longest time that a partition took to load.
    pub load_time_max: Duration,
    /// The average time that a partition took to load.
    pub load_time_avg: Duration,
}

/// Serves transactional ids. Without `__transaction_state` it has no task and no timer.
///
/// A request that arrives during another state transition of its id waits briefly for it, before it gets
/// CONCURRENT_TRANSACTIONS.
pub struct TransactionCoordinator {
    shards: Arc<Coordinator<TransactionShard>>,
    feature_level: Arc<AtomicI16>,
    restored_ids_end: AtomicI64,
    verification: VerificationSwitch,
    max_timeout_ms: i32,
    marker_room: MarkerRoom,
}

impl TransactionCoordinator {
    /// A coordinator that leads no partition yet. Must be called within a tokio runtime.
    pub fn new(
        config: &BrokerConfig,
        replicas: Arc<ReplicaManager>,
        markers: Arc<dyn MarkerSender>,
        producer_ids: Box<dyn ProducerIdSource>,
    ) -> Arc<Self> {
        let buffer_bytes = config.transaction_state_log_load_buffer_size.unsigned_abs() as usize;
        let log = ReplicatedLog::new(replicas, TRANSACTION_STATE_TOPIC, buffer_bytes);
        let feature_level = Arc::new(AtomicI16::new(0));
        let (settings, level) = (config.transactions(), feature_level.clone());
        let verification = VerificationSwitch::default();
        verification.set(config.transaction_partition_verification_enable);
        let switch = verification.clone();
        let marker_room = MarkerRoom::unlimited();
        let actions = Arc::new(Actions {
            room: marker_room.clone(),
            markers,
            producer_ids,
        });
        let shards = Coordinator::new(
            Arc::new(TransactionLog(log)),
            config.transaction_state_log_num_partitions,
            move |_, epoch| TransactionShard::new(settings, epoch, level.clone(), switch.clone()),
            move |shard, action| actions.perform(shard, action),
        );
        Arc::new(TransactionCoordinator {
            shards,
            feature_level,
            restored_ids_end: AtomicI64::new(0),
            verification,
            max_timeout_ms: settings.max_timeout_ms,
            marker_room,
        })
    }

    /// Takes a change of `transaction.partition.verification.enable`.
    pub fn set_verification_enabled(&self, is_enabled: bool) {
        self.verification.set(is_enabled);
    }

    /// Charges the coordinator's state to `budget`. Call this before `on_start`.
    pub fn set_budget(&self, budget: &StateBudget) {
        self.shards.set_budget(budget);
        let default = budget.account.memory.limit / 3;
        (self.marker_room).limit_to(budget.account.bound.limit.unwrap_or(default) / 4);
    }

    /// Loads the partitions that `local_broker` leads at startup.
    pub fn on_start(&self, image: &ClusterImage, local_broker: BrokerId) {
        self.follow_image(image);
        self.shards.on_start(image, local_broker);
    }

    /// Loads and unloads partitions after a metadata change. The replica manager must have applied the change first.
    pub fn on_metadata(&self, image: &ClusterImage, delta: &ClusterDelta, local_broker: BrokerId) {
        self.follow_image(image);
        self.shards.on_metadata(image, delta, local_broker);
        self.repeat_markers_for_new_leaders(image, delta);
    }

    fn follow_image(&self, image: &ClusterImage) {
        self.feature_level
            .store(image.transaction_version(), Ordering::Relaxed);
        self.restored_ids_end
            .store(restored_ids_end(image), Ordering::Relaxed);
    }

    fn repeat_markers_for_new_leaders(&self, image: &ClusterImage, delta: &ClusterDelta) {
        let shards = self.shards.shards();
        if shards.is_empty() || delta.changed_partitions.is_empty() {
            return;
        }
        let epochs = leader_epochs(image, delta);
        // In a task, because a shard may be waiting for its disk.
        highwater_host::task::spawn(async move {
            for shard in shards {
                // A shard that is not loaded repeats all its markers once it is.
                let _ = shard.run(|state, now| ((), state.on_leader_epochs(&epochs, now)));
            }
        });
    }

    /// Answers all parked requests and refuses all later ones.
    pub fn shutdown(&self) {
        self.shards.shutdown();
    }

    /// InitProducerId: fences the id's earlier producer. `known` is the id and epoch of a producer that recovers from
    /// an error.
    pub fn init_producer_id(
        &self,
        transactional_id: &str,
        timeout_ms: i32,
        known: Option<ProducerIdAndEpoch>,
    ) -> Answer<Result<ProducerIdAndEpoch, ResponseError>> {
        if !transactional_id.is_empty() && !(1..=self.max_timeout_ms).contains(&timeout_ms) {
            return Answer::Ready(Err(ResponseError::InvalidTransactionTimeout));
        }
        self.request(
            transactional_id,
            Request::InitProducerId {
                timeout_ms,
                known,
                restored_ids_end: self.restored_ids_end.load(Ordering::Relaxed),
            },
        )
    }

    /// Adds partitions that exist to the producer's transaction; the first ones begin it.
    pub fn add_partitions(
        &self,
        transactional_id: &str,
        producer: ProducerIdAndEpoch,
        partitions: &[TopicPartition],
        transaction_version: i16,
    ) -> Answer<Result<(), ResponseError>> {
        let request = Request::AddPartitions {
            producer,
            partitions: partitions.to_vec(),
            transaction_version,
        };
        self.request(transactional_id, request)
            .map(|outcome| outcome.map(|_| ()))
    }

    /// For each partition, whether it is in the producer's ongoing transaction. Also refuses a partition whose leader
    /// has an earlier transaction of the producer open.
    pub fn verify_positions(
        &self,
        transactional_id: &str,
        producer: ProducerIdAndEpoch,
        partitions: &[(TopicPartition, TxnPosition)],
    ) -> Result<Vec<Result<(), ResponseError>>, ResponseError> {
        self.shard(transactional_id)?
            .read(|state| state.verify(transactional_id, producer, partitions))?
    }

    /// Checks the transactions that a leader has `inherited` from an earlier one, before the producer writes again.
    ///
    /// # Errors
    /// One that clients retry, if such a transaction has ended. Its marker is then on its way again.
    pub fn check_inherited(
        &self,
        transactional_id: &str,
        producer_id: i64,
        inherited: &[(TopicPartition, TxnIdentity)],
    ) -> Result<(), ResponseError> {
        if inherited.is_empty() {
            return Ok(());
        }
        let shard = self.shard(transactional_id)?;
        if shard.run(|state, now| state.repeat_lost_markers(producer_id, inherited, now))? {
            return Err(ResponseError::CoordinatorLoadInProgress);
        }
        Ok(())
    }

    /// EndTxn: answers when the decision is committed, with the id and epoch for the next transaction.
    pub fn end_transaction(
        &self,
        transactional_id: &str,
        producer: ProducerIdAndEpoch,
        is_commit: bool,
        transaction_version: i16,
    ) -> Answer<Result<ProducerIdAndEpoch, ResponseError>> {
        self.request(
            transactional_id,
            Request::EndTxn {
                producer,
                is_commit,
                transaction_version,
            },
        )
    }

    /// Begins to abort the ongoing transaction of an id, as its timeout does.
    pub fn time_out(&self, transactional_id: &str) -> Result<(), ResponseError> {
        self.shard(transactional_id)?
            .run(|state, now| ((), state.time_out(transactional_id, now)))
    }

    /// DescribeTransactions, for one id.
    pub fn describe(&self, transactional_id: &str) -> Result<TransactionMetadata, ResponseError> {
        self.shard(transactional_id)?
            .read(|state| state.metadata(transactional_id).cloned())?
            .ok_or(ResponseError::TransactionalIdNotFound)
    }

    /// Calls `look` for every transactional id, under its shard's lock. Fails while a partition is loading.
    pub fn for_each(
        &self,
        look: &mut dyn FnMut(&str, &TransactionMetadata),
    ) -> Result<(), ResponseError> {
        self.shards
            .read_all(|state| state.all().for_each(|(id, metadata)| look(id, metadata)))
    }

    /// At most `limit` ids of the loaded partitions of which a transaction has timed out within `kept_ms`.
    pub fn timed_out(&self, kept_ms: u64, limit: usize) -> Vec<TimedOutTransaction> {
        let now_ms = highwater_host::clock::now_ms();
        let shards = self.shards.shards().into_iter();
        let all = shards.flat_map(|shard| {
            let own = shard.read(|it| Vec::from_iter(it.timed_out(now_ms, kept_ms).take(limit)));
            own.unwrap_or_default()
        });
        all.take(limit).collect()
    }

    /// Collects the metrics of the loaded partitions.
    pub fn metrics(&self) -> TransactionMetrics {
        let load_times = self.shards.load_times();
        let mut metrics = TransactionMetrics {
            ids_by_state: TransactionState::ALL
                .map(|state| (state.as_str(), 0))
                .into(),
            append_retries: 0,
            load_time_max: load_times.max,
            load_time_avg: load_times.average,
        };
        for shard in self.shards.shards() {
            let retries = shard.read(|state| {
                for (_, metadata) in state.all() {
                    metrics.ids_by_state[metadata.state as usize].1 += 1;
                }
                state.unwritten_completions()
            });
            metrics.append_retries += retries.unwrap_or(0);
        }
        metrics
    }

    fn shard(&self, id: &str) -> Result<Arc<Shard<TransactionShard>>, ResponseError> {
        if id.is_empty() || id.len() > MAX_ID_BYTES {
            return Err(ResponseError::InvalidRequest);
        }
        self.shards.shard_for(id)
    }

    fn request(&self, id: &str, request: Request) -> Answer<Outcome> {
        let started = self.shard(id).and_then(|shard| {
            shard.run_with_token(|state, token, now| ((), state.request(id, request, token, now)))
        });
        match started {
            Ok(((), waiting)) => waiting
                .answer(|reply| reply.unwrap_or(Err(ResponseError::NotCoordinator)))
                .timeout(REQUEST_TIMEOUT, Err(ResponseError::CoordinatorNotAvailable)),
            Err(error) => Answer::Ready(Err(error)),
        }
    }
}

/// The leader epochs of the partitions that have changed and have a leader.
fn leader_epochs(image: &ClusterImage, delta: &ClusterDelta) -> Vec<(TopicPartition, LeaderEpoch)> {
    let mut epochs = Vec::new();
    for (topic_id, indexes) in &delta.changed_partitions {
        let Some(topic) = image.topic_by_id(*topic_id) else {
            continue;
        };
        epochs.extend(indexes.iter().filter_map(|&index| {
            let led = topic
                .partition(index)
                .filter(|state| state.leader.is_some())?;
            Some((
                TopicPartition::new(topic.name.clone(), index),
                led.leader_epoch,
            ))
        }));
    }
    epochs
}
