//! Asks the coordinator before a transaction's first write to a partition (KIP-890).

use std::sync::Arc;
use std::time::Duration;

use highwater_config::DynamicConfig;
use highwater_controller::metadata::MetadataPublisher;
use highwater_coordinator::transactions::{
    EPOCH_PER_TRANSACTION, ProducerIdAndEpoch, TransactionCoordinator, TxnIdentity, TxnPosition,
    coordinator_of,
};
use highwater_error_code::ErrorCode;
use highwater_host::clock;
use highwater_replication::cluster::topic_name::GROUP_METADATA_TOPIC;
use highwater_replication::runtime::error::PartitionError;
use highwater_replication::runtime::partition::Partition;
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_storage::record_batch::NO_SEQUENCE;
use highwater_storage::{BrokerId, TopicPartition, TxnCheck};
use kafka_protocol::ResponseError;
use kafka_protocol::protocol::StrBytes;
use parking_lot::Mutex;

use super::open_transaction::OpenTransaction;
use super::verification_call::{Verdicts, VerificationCall};
use crate::links::Links;

/// How long the coordinator may take. The producer's connection stands still meanwhile.
const TIMEOUT: Duration = Duration::from_secs(10);

/// What the coordinator is asked about.
#[derive(Default)]
struct Question {
    partitions: Vec<(TopicPartition, TxnPosition)>,
    /// The producer's open transactions in them that may have lost their markers.
    inherited: Vec<(TopicPartition, TxnIdentity)>,
}

/// Who writes in a transaction.
#[derive(Clone, Copy, Debug)]
pub struct TxnWrite<'a> {
    pub transactional_id: &'a str,
    /// The producer id and epoch in the batches.
    pub producer: ProducerIdAndEpoch,
    /// The write adds its partitions to the transaction; otherwise the producer must have added them.
    pub adds_partitions: bool,
}

/// The questions to coordinators since the start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct VerificationMetrics {
    /// Requests of producers for which a coordinator was asked.
    pub count: u64,
    /// Partitions that were not confirmed.
    pub failures: u64,
    /// How long all of them took.
    pub total_time: Duration,
}

/// Verifies transactional writes to the partitions that this broker leads.
pub struct TxnVerifier {
    own_id: BrokerId,
    config: Arc<DynamicConfig>,
    metadata: Arc<MetadataPublisher>,
    replicas: Arc<ReplicaManager>,
    coordinator: Arc<TransactionCoordinator>,
    links: Links<VerificationCall>,
    metrics: Mutex<VerificationMetrics>,
}

impl TxnVerifier {
    /// A verifier that calls `coordinator` for the transactions that this broker coordinates.
    pub fn new(
        config: Arc<DynamicConfig>,
        metadata: Arc<MetadataPublisher>,
        replicas: Arc<ReplicaManager>,
        coordinator: Arc<TransactionCoordinator>,
    ) -> Self {
        let current = config.current();
        Self {
            own_id: BrokerId(current.node_id),
            links: Links::new(&current, "txn-verifier"),
            config,
            metadata,
            replicas,
            coordinator,
            metrics: Mutex::default(),
        }
    }

    pub fn metrics(&self) -> VerificationMetrics {
        *self.metrics.lock()
    }

    /// For each partition and first sequence in `batches`, what to append its batch with, or why not to. Partitions in
    /// which the transaction is open cost no question, except once after a change of leader in version 1 of the protocol.
    pub async fn verify(
        &self,
        write: TxnWrite<'_>,
        batches: &[(Arc<Partition>, i32)],
    ) -> Vec<Result<TxnCheck, ResponseError>> {
        let is_enabled = self
            .config
            .current()
            .transaction_partition_verification_enable;
        if !is_enabled && !write.adds_partitions {
            return vec![Ok(TxnCheck::None); batches.len()];
        }
        let mut checks = Vec::with_capacity(batches.len());
        let (mut places, mut question) = (Vec::new(), Question::default());
        for (place, (partition, sequence)) in batches.iter().enumerate() {
            let leader_epoch = partition.leader_epoch();
            let end_offset = partition.log().log_end_offset();
            // Before the guard is taken, which a marker that is written again would invalidate.
            let inherited = OpenTransaction::of(partition, write.producer.id)
                .filter(|open| open.is_inherited(leader_epoch));
            let check = take_guard(write, partition, *sequence).map_err(|error| error.error_code());
            let position = match check {
                Ok(TxnCheck::Verified { .. }) => Some(TxnPosition::BeginsFrom(end_offset)),
                Ok(TxnCheck::Open) if !write.adds_partitions => {
                    inherited.map(|open| TxnPosition::OpenSince(open.first_offset))
                }
                _ => None,
            };
            if let Some(position) = position {
                places.push((place, leader_epoch, inherited));
                let name = partition.topic_partition();
                question.partitions.push((name.clone(), position));
                if let Some(identity) = inherited.and_then(|open| open.identity) {
                    question.inherited.push((name.clone(), identity));
                }
            }
            checks.push(check.map(|check| if is_enabled { check } else { TxnCheck::None }));
        }
        if places.is_empty() {
            return checks;
        }
        let started = clock::now();
        let verdicts = self.ask_until_settled(write, &question).await;
        for ((place, _, inherited), verdict) in places.iter().zip(&verdicts) {
            if let Some(open) = inherited {
                warn_if_outcome_is_unknown(&batches[*place].0, write, *open, *verdict);
            }
        }
        let mut metrics = self.metrics.lock();
        metrics.count += 1;
        metrics.total_time += clock::now() - started;
        for ((place, leader_epoch, _), verdict) in places.into_iter().zip(verdicts) {
            if let Err(error) = verdict {
                metrics.failures += 1;
                checks[place] = Err(writer_error(error));
            } else if batches[place].0.leader_epoch() != leader_epoch {
                // The guard may be lost, which the append would report as an error that no client retries.
                checks[place] = Err(ResponseError::NotLeaderOrFollower);
            }
        }
        checks
    }

    /// As [`verify`](Self::verify), for offsets that go to this partition of `__consumer_offsets`.
    ///
    /// # Errors
    /// When this broker does not lead the partition, or the coordinator does not confirm it.
    pub async fn verify_offsets(
        &self,
        transactional_id: &str,
        producer: ProducerIdAndEpoch,
        adds_partitions: bool,
        offsets_partition: i32,
    ) -> Result<TxnCheck, ResponseError> {
        let partition = self
            .replicas
            .partition(GROUP_METADATA_TOPIC, offsets_partition);
        let partition = partition.map_err(|error| error.error_code())?;
        let write = TxnWrite {
            transactional_id,
            producer,
            adds_partitions,
        };
        self.verify(write, &[(partition, NO_SEQUENCE)]).await[0]
    }

    /// Asks the coordinator. Adding partitions is retried for a while if the previous transaction is still ending,
    /// because the client would back off for longer.
    async fn ask_until_settled(
        &self,
        write: TxnWrite<'_>,
        question: &Question,
    ) -> Vec<Result<(), ResponseError>> {
        let millis = |ms: i32| Duration::from_millis(ms.unsigned_abs().into());
        let started = clock::now();
        loop {
            let verdicts = tokio::time::timeout(TIMEOUT, self.ask(write, question))
                .await
                .unwrap_or(Err(ResponseError::NetworkException))
                .unwrap_or_else(|error| vec![Err(error); question.partitions.len()]);
            let is_busy = verdicts.contains(&Err(ResponseError::ConcurrentTransactions));
            if !(write.adds_partitions && is_busy) {
                return verdicts;
            }
            let config = self.config.current();
            if clock::now() - started >= millis(config.add_partitions_to_txn_retry_backoff_max_ms) {
                return verdicts;
            }
            tokio::time::sleep(millis(config.add_partitions_to_txn_retry_backoff_ms)).await;
        }
    }

    async fn ask(&self, write: TxnWrite<'_>, question: &Question) -> Verdicts {
        let id = write.transactional_id;
        loop {
            let image = self.metadata.image();
            let broker = coordinator_of(&image, id).and_then(|broker| image.broker(broker));
            let broker = broker.ok_or(ResponseError::CoordinatorNotAvailable)?;
            if broker.id == self.own_id {
                return self.ask_here(write, question).await;
            }
            let call = VerificationCall {
                transactional_id: StrBytes::from_string(id.to_owned()),
                producer: write.producer,
                verify_only: !write.adds_partitions,
                partitions: question.partitions.clone(),
                inherited: question.inherited.clone(),
            };
            tokio::select! {
                biased;
                verdicts = self.links.call(broker, call) => {
                    return verdicts.unwrap_or(Err(ResponseError::NetworkException));
                }
                _ = self.metadata.wait_for(|image| coordinator_of(image, id) != Some(broker.id)) => {}
            }
        }
    }

    async fn ask_here(&self, write: TxnWrite<'_>, question: &Question) -> Verdicts {
        let (id, producer) = (write.transactional_id, write.producer);
        let Question {
            partitions,
            inherited,
        } = question;
        self.coordinator
            .check_inherited(id, producer.id, inherited)?;
        if !write.adds_partitions {
            return self.coordinator.verify_positions(id, producer, partitions);
        }
        let partitions = Vec::from_iter(partitions.iter().map(|(partition, _)| partition.clone()));
        let added =
            self.coordinator
                .add_partitions(id, producer, &partitions, EPOCH_PER_TRANSACTION);
        Ok(vec![added.wait().await; partitions.len()])
    }
}

fn take_guard(
    write: TxnWrite<'_>,
    partition: &Partition,
    sequence: i32,
) -> Result<TxnCheck, PartitionError> {
    partition.check_leader(None)?;
    let (log, ProducerIdAndEpoch { id, epoch }) = (partition.log(), write.producer);
    let guard = log.begin_verification(id, epoch, sequence, clock::now_ms())?;
    Ok(guard.map_or(TxnCheck::Open, |guard| TxnCheck::Verified {
        guard,
        bumps_epoch: write.adds_partitions,
    }))
}

/// Warns if the coordinator's `verdict` shows that the `inherited` transaction is not the one of this `write`.
fn warn_if_outcome_is_unknown(
    partition: &Partition,
    write: TxnWrite<'_>,
    inherited: OpenTransaction,
    verdict: Result<(), ResponseError>,
) {
    let is_another = match verdict {
        Ok(()) => inherited.producer_epoch < write.producer.epoch,
        Err(error) => error == ResponseError::TransactionAbortable,
    };
    if is_another && OpenTransaction::of(partition, write.producer.id) == Some(inherited) {
        tracing::warn!(
            topic_partition = %partition.topic_partition(), transactional_id = write.transactional_id,
            first_offset = inherited.first_offset,
            "aborting an earlier transaction: its marker was lost, and the coordinator does not know its outcome. The \
             producer's write fails, and its abort ends both transactions"
        );
    }
}

/// Replaces the coordinator's errors that a writer does not expect.
fn writer_error(error: ResponseError) -> ResponseError {
    use ResponseError::*;
    match error {
        ProducerFenced => InvalidProducerEpoch,
        ClusterAuthorizationFailed => InvalidTxnState,
        // The coordinator has not heard of another partition of the write yet.
        OperationNotAttempted => CoordinatorNotAvailable,
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_between_brokers_do_not_reach_the_writer() {
        for (code, expected) in [(90, 47), (31, 48), (55, 15), (49, 49), (120, 120)] {
            let error = ResponseError::try_from_code(code).unwrap();
            assert_eq!(writer_error(error).code(), expected);
        }
    }
}
