//! `__consumer_offsets` on the partitions that this broker hosts.

use std::sync::Arc;

use bytes::Bytes;
use highwater_coordinator::{Appended, Commit, LoadedChunk, ReplicatedLog};
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_storage::TxnCheck;
use highwater_storage::record_batch::{
    self, BatchHeader, Compression, ControlRecord, EndTransactionMarker, NO_SEQUENCE,
    RecordBatchBuilder,
};
use kafka_protocol::ResponseError;

use crate::ids::OFFSETS_TOPIC;
use crate::offsets_log::OffsetsLog;
use crate::records::{GroupRecord, group_of_membership};
use crate::state::{ReplayedRecord, TransactionalBatch};

/// Appends to and reads from the hosted partitions of `__consumer_offsets`.
pub struct ReplicatedOffsetsLog {
    log: ReplicatedLog,
    compression: Compression,
}

impl ReplicatedOffsetsLog {
    /// Creates the log over the partitions in `replicas`. `compression` is `offsets.topic.compression.codec`.
    pub fn new(replicas: Arc<ReplicaManager>, compression: Compression) -> Self {
        ReplicatedOffsetsLog {
            log: ReplicatedLog::new(replicas, OFFSETS_TOPIC, ReplicatedLog::default_load_bytes()),
            compression,
        }
    }
}

impl OffsetsLog for ReplicatedOffsetsLog {
    fn append(
        &self,
        partition: i32,
        leader_epoch: i32,
        transaction: Option<TransactionalBatch>,
        records: &[&GroupRecord],
        now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        let builder = RecordBatchBuilder::new().compression(self.compression);
        let (builder, check) = match transaction {
            None => (builder, TxnCheck::None),
            Some(TransactionalBatch::Offsets(producer)) => {
                let (id, epoch) = (producer.producer_id, producer.producer_epoch);
                let builder = builder.producer(id, epoch, NO_SEQUENCE);
                (builder.transactional(), producer.check)
            }
            Some(TransactionalBatch::Marker(marker)) => {
                let (id, epoch) = (marker.producer_id, marker.producer_epoch);
                let end = EndTransactionMarker {
                    is_commit: marker.is_commit,
                    coordinator_epoch: marker.coordinator_epoch,
                };
                let builder = RecordBatchBuilder::end_transaction(end, id, epoch, now_ms);
                (builder, TxnCheck::for_marker(marker.transaction_version))
            }
        };
        let batch = build(builder, records, now_ms)?;
        self.log
            .append(partition, leader_epoch, &batch, check, now_ms)
    }

    fn read(
        &self,
        partition: i32,
        from_offset: i64,
    ) -> Result<LoadedChunk<ReplayedRecord>, ResponseError> {
        self.log.read(partition, from_offset, |header, record| {
            loaded(partition, header, &record)
        })
    }

    fn is_empty(&self, partition: i32) -> bool {
        self.log.is_empty(partition)
    }

    fn max_batch_bytes(&self, partition: i32) -> Result<usize, ResponseError> {
        self.log.max_batch_bytes(partition)
    }

    fn commit_of_end(
        &self,
        partition: i32,
        leader_epoch: i32,
    ) -> Result<Option<Commit>, ResponseError> {
        self.log.commit_of_end(partition, leader_epoch)
    }
}

fn build(
    mut batch: RecordBatchBuilder,
    records: &[&GroupRecord],
    now_ms: i64,
) -> Result<Bytes, ResponseError> {
    let mut buffer = Vec::with_capacity(256);
    for record in records {
        let (key, value) = (record.encode(&mut buffer)).or(Err(ResponseError::InvalidRecord))?;
        batch.append(now_ms, Some(key), value);
    }
    batch.build().map_err(|error| {
        tracing::error!(%error, "a batch of group records cannot be built");
        ResponseError::UnknownServerError
    })
}

/// Decodes a record of `partition`. Returns `None` for a type of record that this release does not know.
///
/// An unreadable record fails the load, as in Kafka. If it were skipped, a group would go back to older offsets, or
/// look unused and lose all of them to expiry. Only a record of a group's membership is skipped, since the early-access
/// protocols of Kafka 3.7 to 4.0 wrote those in other formats; that group's offsets then do not expire.
fn loaded(
    partition: i32,
    header: &BatchHeader,
    record: &record_batch::Record,
) -> Result<Option<ReplayedRecord>, ResponseError> {
    let (offset, producer_id) = (record.offset, header.producer_id);
    let (key, value) = (record.key.as_deref(), record.value.as_deref());
    let unreadable = |error: &dyn std::fmt::Display| {
        tracing::error!(partition, offset, %error, "a group record cannot be read");
        ResponseError::CorruptMessage
    };
    if header.is_control() {
        let control = ControlRecord::parse(key, value).map_err(|error| unreadable(&error))?;
        let ControlRecord::EndTransaction(marker) = control else {
            return Ok(None);
        };
        return Ok(Some(ReplayedRecord::EndTransaction {
            producer_id,
            committed: marker.is_commit,
        }));
    }
    let decoded = GroupRecord::decode(key.unwrap_or_default(), value);
    if let Err(error) = &decoded
        && let Some(group) = key.and_then(group_of_membership)
    {
        tracing::warn!(
            partition, offset, %group, %error,
            "passing over a group record that cannot be read; the group's offsets will not expire"
        );
        return Ok(Some(ReplayedRecord::UnreadableMembership(group)));
    }
    let record = decoded.map_err(|error| unreadable(&error))?;
    Ok(record.map(|record| {
        if header.is_transactional() {
            ReplayedRecord::Transactional {
                producer_id,
                record,
            }
        } else {
            ReplayedRecord::Plain(record, header.max_timestamp)
        }
    }))
}
