//! Appending markers to the partitions that this broker leads.

use std::sync::Arc;

use highwater_error_code::ErrorCode;
use highwater_groups::GroupCoordinator;
use highwater_groups::state::TransactionMarker;
use highwater_host::clock;
use highwater_replication::cluster::topic_name::GROUP_METADATA_TOPIC;
use highwater_replication::runtime::commit_wait::CommitWait;
use highwater_replication::runtime::error::PartitionError;
use highwater_replication::runtime::partition::{Partition, RoleView};
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_replication::state::commit::Acks;
use highwater_storage::record_batch::{EndTransactionMarker, RecordBatchBuilder};
use highwater_storage::{AppendError, AppendOrigin, TxnCheck};
use highwater_transactions::{Answer, TxnMarker};
use highwater_wire::messages::write_txn_markers_request::WritableTxnMarkerTopic;
use kafka_protocol::ResponseError;

use super::marker_stamp::{Rounds, Stamp};

/// Writes the markers of this broker's coordinator, of other brokers and of administrators.
#[derive(Clone)]
pub struct MarkerWriter {
    pub(super) replicas: Arc<ReplicaManager>,
    groups: Arc<GroupCoordinator>,
    rounds: Arc<Rounds>,
}

impl MarkerWriter {
    /// A writer for these partitions. Markers for `__consumer_offsets` go through `groups`.
    pub fn new(replicas: Arc<ReplicaManager>, groups: Arc<GroupCoordinator>) -> Self {
        Self {
            replicas,
            groups,
            rounds: Arc::default(),
        }
    }

    /// As [`write`](Self::write), for a partition of a WriteTxnMarkers request, which its sender may have given up.
    #[doc(hidden)]
    pub fn write_requested(
        &self,
        marker: TxnMarker,
        topic: &WritableTxnMarkerTopic,
        index: i32,
    ) -> Answer<Result<(), ResponseError>> {
        if let Some(stamp) = Stamp::of(topic)
            && let Ok(partition) = self.replicas.partition(&topic.name, index)
        {
            let is_outdated = match partition.view().role {
                RoleView::Leader { led_since, .. } => self.rounds.is_outdated(stamp, led_since),
                _ => true,
            };
            if is_outdated {
                return Answer::Ready(Err(ResponseError::NotLeaderOrFollower));
            }
        }
        self.write(marker, &topic.name, index)
    }

    /// Appends a marker now, and answers when it is committed.
    pub fn write(
        &self,
        marker: TxnMarker,
        topic: &str,
        index: i32,
    ) -> Answer<Result<(), ResponseError>> {
        // As in Kafka, also for a partition that is offline or on another broker.
        let Ok(partition) = self.replicas.partition(topic, index) else {
            return Answer::Ready(Err(ResponseError::UnknownTopicOrPartition));
        };
        let is_commit = marker.is_commit && !has_earlier_transaction(&partition, marker);
        if is_commit != marker.is_commit {
            tracing::warn!(
                topic_partition = %partition.topic_partition(), producer_id = marker.producer.id,
                producer_epoch = marker.producer.epoch,
                "writing an abort marker in place of a commit marker: the transaction that is open in this partition \
                 is an earlier one, whose own marker was lost"
            );
        }
        let marker = TxnMarker {
            is_commit,
            ..marker
        };
        if topic == GROUP_METADATA_TOPIC {
            return self.write_for_groups(marker, index);
        }
        match append(&partition, marker) {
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

/// Whether the transaction that the producer has open in `partition` is from before the one that `marker` ends, and so
/// has lost its own marker. The later one has no records there, since the leader refuses them while the earlier is open.
fn has_earlier_transaction(partition: &Partition, marker: TxnMarker) -> bool {
    let open = partition.log().open_transaction(marker.producer.id);
    // In version 2 of the protocol, a marker has the epoch after that of its transaction.
    open.is_some_and(|(epoch, _)| epoch.saturating_add(1) < marker.producer.epoch)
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
    let check = TxnCheck::for_marker(marker.transaction_version);
    // Not bound by `max.message.bytes`, which may admit a record and not the marker that has to follow it.
    let origin = AppendOrigin::Controller;
    let appended =
        partition.append_transactional(None, &batch, Acks::All, origin, check, now_ms)?;
    Ok(appended.commit)
}
