//! Appending markers to the partitions that this broker leads.

use std::collections::BTreeSet;
use std::sync::Arc;

use highwater_coordinator::transactions::{
    Answer, MarkerResult, ProducerIdAndEpoch, TxnIdentity, TxnMarker, TxnOutcome,
};
use highwater_error_code::ErrorCode;
use highwater_groups::GroupCoordinator;
use highwater_groups::state::TransactionMarker;
use highwater_host::clock;
use highwater_replication::cluster::topic_name::GROUP_METADATA_TOPIC;
use highwater_replication::runtime::commit_wait::CommitWait;
use highwater_replication::runtime::error::PartitionError;
use highwater_replication::runtime::partition::{AppendOptions, Partition, RoleView};
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_replication::state::commit::Acks;
use highwater_storage::record_batch::{EndTransactionMarker, RecordBatchBuilder};
use highwater_storage::{AppendError, AppendOrigin, TopicPartition, TxnCheck};
use highwater_wire::messages::write_txn_markers_request::WritableTxnMarkerTopic;
use kafka_protocol::ResponseError;
use parking_lot::Mutex;

use super::marker_outcomes::decode_earlier;
use super::marker_stamp::{Rounds, Stamp};
use super::open_transaction::OpenTransaction;
use super::unreported::Unreported;

/// Writes the markers of this broker's coordinator, of other brokers and of administrators.
#[derive(Clone)]
pub struct MarkerWriter {
    pub(super) replicas: Arc<ReplicaManager>,
    groups: Arc<GroupCoordinator>,
    rounds: Arc<Rounds>,
    unreported: Arc<Unreported>,
    /// The partitions and producer ids for which a lost marker is being appended.
    restoring: Arc<Mutex<BTreeSet<(TopicPartition, i64)>>>,
}

impl MarkerWriter {
    /// A writer for these partitions. Markers for `__consumer_offsets` go through `groups`.
    pub fn new(replicas: Arc<ReplicaManager>, groups: Arc<GroupCoordinator>) -> Self {
        Self {
            replicas,
            groups,
            rounds: Arc::default(),
            unreported: Arc::default(),
            restoring: Arc::default(),
        }
    }

    /// Writes a marker to each partition of a topic of a WriteTxnMarkers request.
    pub fn write_requested(
        &self,
        marker: TxnMarker,
        topic: &WritableTxnMarkerTopic,
    ) -> Vec<(i32, Answer<MarkerResult>)> {
        let mut earlier = decode_earlier(topic);
        if topic.partition_indexes.is_empty() {
            let repeats = earlier
                .iter()
                .map(|(&index, earlier)| (index, self.repeat(marker, &topic.name, index, earlier)));
            return repeats.collect();
        }
        let wants_outcomes = topic.outcomes.is_some();
        let mut write = |index| {
            if marker.producer.id < 0 || marker.producer.epoch < 0 {
                return Answer::Ready(Err(ResponseError::InvalidRequest));
            }
            if self.may_be_given_up(topic, index) {
                return Answer::Ready(Err(ResponseError::NotLeaderOrFollower));
            }
            let earlier = earlier.remove(&index).unwrap_or_default();
            let written = self.write(marker, &topic.name, index, &earlier);
            written.map(move |ended| ended.map(|ended| ended.filter(|_| wants_outcomes)))
        };
        Vec::from_iter(
            topic
                .partition_indexes
                .iter()
                .map(|&index| (index, write(index))),
        )
    }

    fn may_be_given_up(&self, topic: &WritableTxnMarkerTopic, index: i32) -> bool {
        let (Some(stamp), Ok(partition)) = (
            Stamp::of(topic),
            self.replicas.partition(&topic.name, index),
        ) else {
            return false;
        };
        match partition.view().role {
            RoleView::Leader { led_since, .. } => self.rounds.is_outdated(stamp, led_since),
            _ => true,
        }
    }

    /// Appends a marker now, and answers when it is committed.
    ///
    /// If one of the `earlier` transactions is open, the marker has that one's outcome.
    /// Its own transaction has no records here then, since the leader refuses them while an earlier one is open.
    pub(super) fn write(
        &self,
        marker: TxnMarker,
        topic: &str,
        index: i32,
        earlier: &[TxnOutcome],
    ) -> Answer<MarkerResult> {
        // As in Kafka, also for a partition that is offline or on another broker.
        let Ok(partition) = self.replicas.partition(topic, index) else {
            return Answer::Ready(Err(ResponseError::UnknownTopicOrPartition));
        };
        let open = OpenTransaction::of(&partition, marker.producer.id);
        if let Some(outcome) = open.and_then(|open| lost_outcome(&partition, open, earlier)) {
            return self.restore(&partition, marker, outcome);
        }
        // In version 2 of the protocol, a marker has the epoch after that of its transaction.
        let is_earlier =
            open.is_some_and(|open| open.producer_epoch.saturating_add(1) < marker.producer.epoch);
        if is_earlier && partition.check_leader(None).is_ok() {
            tracing::warn!(
                topic_partition = %partition.topic_partition(), producer_id = marker.producer.id,
                first_offset = open.map(|open| open.first_offset),
                "aborting an earlier transaction: its marker was lost, and the coordinator does not know its outcome"
            );
        }
        let is_commit = marker.is_commit && !is_earlier;
        let identity = open.and_then(|open| open.identity);
        self.end(
            &partition,
            TxnMarker {
                is_commit,
                ..marker
            },
            identity,
        )
    }

    /// Appends `marker` for the transaction that is `open`. Answers with the outcome of that one, or else of the one
    /// that an earlier attempt has ended.
    fn end(
        &self,
        partition: &Arc<Partition>,
        marker: TxnMarker,
        open: Option<TxnIdentity>,
    ) -> Answer<MarkerResult> {
        let name = partition.topic_partition().clone();
        let key = (name, partition.leader_epoch(), marker.producer.id);
        let is_commit = marker.is_commit;
        let ended = open.map(|identity| TxnOutcome {
            identity,
            is_commit,
        });
        let ended = ended.or_else(|| self.unreported.get(&key));
        let written = self.write_in(partition, marker);
        if let (Answer::Parked(_), Some(outcome)) = (&written, ended) {
            self.unreported.keep(key.clone(), outcome);
        }
        let unreported = Arc::clone(&self.unreported);
        written.map(move |written| {
            written?;
            unreported.forget(&key);
            Ok(ended)
        })
    }

    /// Appends a marker only if one of the `earlier` transactions is open. Of `marker`, only the producer id and the
    /// coordinator epoch count.
    pub(super) fn repeat(
        &self,
        marker: TxnMarker,
        topic: &str,
        index: i32,
        earlier: &[TxnOutcome],
    ) -> Answer<MarkerResult> {
        let partition = self.replicas.partition(topic, index).ok();
        let Some(partition) = partition.filter(|partition| partition.check_leader(None).is_ok())
        else {
            return Answer::Ready(Err(ResponseError::NotLeaderOrFollower));
        };
        if let Some(open) = OpenTransaction::of(&partition, marker.producer.id)
            && let Some(outcome) = lost_outcome(&partition, open, earlier)
        {
            // In the transaction's own epoch, which fences no later one.
            let marker = TxnMarker {
                producer: ProducerIdAndEpoch {
                    epoch: open.producer_epoch,
                    ..marker.producer
                },
                transaction_version: 0,
                ..marker
            };
            return self.restore(&partition, marker, outcome);
        }
        Answer::Ready(Ok(None))
    }

    /// Appends `marker` with the `outcome` of a lost one. Of two threads that try at once, one gets an error that is
    /// retried: its marker could end the producer's next transaction.
    fn restore(
        &self,
        partition: &Arc<Partition>,
        marker: TxnMarker,
        outcome: TxnOutcome,
    ) -> Answer<MarkerResult> {
        let key = (partition.topic_partition().clone(), marker.producer.id);
        if !self.restoring.lock().insert(key.clone()) {
            return Answer::Ready(Err(ResponseError::RequestTimedOut));
        }
        let TxnOutcome {
            identity,
            is_commit,
        } = outcome;
        let open = OpenTransaction::of(partition, marker.producer.id);
        let written = if open.is_some_and(|open| open.identity == Some(identity)) {
            self.end(
                partition,
                TxnMarker {
                    is_commit,
                    ..marker
                },
                Some(identity),
            )
        } else {
            Answer::Ready(Err(ResponseError::RequestTimedOut))
        };
        self.restoring.lock().remove(&key);
        let (topic_partition, producer_id) = key;
        written.map(move |written| {
            written?;
            tracing::warn!(
                %topic_partition, producer_id, first_offset = identity.first_offset, is_commit,
                "a transaction marker was lost, and is written again with the outcome that the coordinator knows"
            );
            Ok(Some(outcome))
        })
    }

    fn write_in(
        &self,
        partition: &Arc<Partition>,
        marker: TxnMarker,
    ) -> Answer<Result<(), ResponseError>> {
        let name = partition.topic_partition();
        let (topic, index) = (&*name.topic, name.partition);
        if topic == GROUP_METADATA_TOPIC {
            return self.write_for_groups(marker, index);
        }
        match append(partition, marker) {
            Ok(None) => Answer::Ready(Ok(())),
            Ok(Some(commit)) => Answer::Parked(Box::pin(async move {
                commit.committed().await.map_err(|error| error.error_code())
            })),
            Err(error) => {
                tracing::debug!(topic, index, ?marker, %error, "rejected a transaction marker");
                Answer::Ready(Err(error.error_code()))
            }
        }
    }

    fn write_for_groups(&self, marker: TxnMarker, index: i32) -> Answer<Result<(), ResponseError>> {
        use ResponseError::*;
        let marker = TransactionMarker {
            producer_id: marker.producer.id,
            producer_epoch: marker.producer.epoch,
            is_commit: marker.is_commit,
            coordinator_epoch: marker.coordinator_epoch,
            transaction_version: marker.transaction_version,
        };
        let written = self.groups.write_marker(index, marker);
        written.map(|written| match written {
            Err(CoordinatorLoadInProgress | CoordinatorNotAvailable | NotCoordinator) => {
                Err(NotLeaderOrFollower)
            }
            other => other,
        })
    }
}

/// The outcome of the `open` transaction, if it is one of the `earlier` ones and so has lost its marker.
fn lost_outcome(
    partition: &Partition,
    open: OpenTransaction,
    earlier: &[TxnOutcome],
) -> Option<TxnOutcome> {
    let identity = open
        .identity
        .filter(|_| open.is_inherited(partition.leader_epoch()))?;
    earlier
        .iter()
        .copied()
        .find(|outcome| outcome.identity == identity)
}

fn append(
    partition: &Arc<Partition>,
    marker: TxnMarker,
) -> Result<Option<CommitWait>, PartitionError> {
    let (producer, now_ms) = (marker.producer, clock::now_ms());
    let record = EndTransactionMarker {
        is_commit: marker.is_commit,
        coordinator_epoch: marker.coordinator_epoch,
    };
    let batch = RecordBatchBuilder::end_transaction(record, producer.id, producer.epoch, now_ms)
        .build()
        .map_err(|error| AppendError::CorruptMessage(error.to_string()))?;
    let options = AppendOptions {
        // Not bound by `max.message.bytes`, which may admit a record and not the marker that has to follow it.
        origin: AppendOrigin::Controller,
        check: TxnCheck::for_marker(marker.transaction_version),
        ..AppendOptions::new(Acks::All)
    };
    let appended = partition.append_as_leader(&batch, options, now_ms)?;
    Ok(appended.commit)
}
