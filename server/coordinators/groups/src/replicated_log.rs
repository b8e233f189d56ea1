//! `__consumer_offsets` on the partitions that this broker hosts.

use std::sync::Arc;

use bytes::Bytes;
use highwater_coordinator::{Commit, ReplicatedLog};
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_storage::TxnCheck;
use highwater_storage::record_batch::{
    BatchHeader, Compression, ControlRecord, EndTransactionMarker, NO_SEQUENCE, Record,
    RecordBatchBuilder,
};
use kafka_protocol::ResponseError;

use crate::ids::OFFSETS_TOPIC;
use crate::offsets_log::{Appended, LoadedChunk, OffsetsLog};
use crate::records::{GroupRecord, Part, TypedRecord, unserved_group};
use crate::state::{LoadedRecord, ReplayedRecord, TransactionalBatch};

/// Appends to and reads from the hosted partitions of `__consumer_offsets`.
pub struct ReplicatedOffsetsLog {
    log: ReplicatedLog,
    compression: Compression,
}

impl ReplicatedOffsetsLog {
    /// Over these partitions; batches are compressed as `offsets.topic.compression.codec` says.
    pub fn new(replicas: Arc<ReplicaManager>, compression: Compression) -> Self {
        ReplicatedOffsetsLog {
            log: ReplicatedLog::new(replicas, OFFSETS_TOPIC, ReplicatedLog::default_load_bytes()),
            compression,
        }
    }

    fn builder(&self) -> RecordBatchBuilder {
        RecordBatchBuilder::new().compression(self.compression)
    }
}

impl OffsetsLog for ReplicatedOffsetsLog {
    fn append(
        &self,
        partition: i32,
        leader_epoch: i32,
        records: &[GroupRecord],
        now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        let batch = build(self.builder(), records, now_ms)?;
        self.log.append(partition, leader_epoch, &batch, now_ms)
    }

    fn append_borrowed(
        &self,
        partition: i32,
        leader_epoch: i32,
        records: &[&GroupRecord],
        now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        let records = records.iter().copied();
        let batch = build(self.builder(), records, now_ms)?;
        self.log.append(partition, leader_epoch, &batch, now_ms)
    }

    fn append_typed(
        &self,
        partition: i32,
        leader_epoch: i32,
        records: &[TypedRecord<'_>],
        now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        let records = records.iter().copied();
        let batch = build(self.builder(), records, now_ms)?;
        self.log.append(partition, leader_epoch, &batch, now_ms)
    }

    fn shares_batches(&self) -> bool {
        true
    }

    fn append_transactional(
        &self,
        partition: i32,
        leader_epoch: i32,
        batch: TransactionalBatch,
        records: &[GroupRecord],
        now_ms: i64,
    ) -> Result<Appended, ResponseError> {
        let (builder, check) = match batch {
            TransactionalBatch::Offsets(producer) => {
                let (id, epoch) = (producer.producer_id, producer.producer_epoch);
                let builder = self.builder().producer(id, epoch, NO_SEQUENCE);
                (builder.transactional(), producer.check)
            }
            TransactionalBatch::Marker(marker) => {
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
            .append_checked(partition, leader_epoch, &batch, check, now_ms)
    }

    fn read(&self, partition: i32, from_offset: i64) -> Result<LoadedChunk, ResponseError> {
        self.log.read(partition, from_offset, |header, record| {
            Ok(replayed(header, record))
        })
    }

    fn read_typed(
        &self,
        partition: i32,
        from_offset: i64,
    ) -> Result<highwater_coordinator::LoadedChunk<LoadedRecord>, ResponseError> {
        self.log.read(partition, from_offset, |header, record| {
            Ok(loaded(header, record))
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

fn build<'a>(
    mut batch: RecordBatchBuilder,
    records: impl IntoIterator<Item = impl Into<TypedRecord<'a>>>,
    now_ms: i64,
) -> Result<Bytes, ResponseError> {
    let mut buffer = Vec::with_capacity(256);
    for record in records {
        let (key, value) =
            (record.into().encode(&mut buffer)).or(Err(ResponseError::InvalidRecord))?;
        batch.append(now_ms, Some(key), value);
    }
    batch.build().map_err(|error| {
        tracing::error!(%error, "a batch of group records cannot be built");
        ResponseError::UnknownServerError
    })
}

fn loaded(header: &BatchHeader, record: Record) -> Option<LoadedRecord> {
    if !header.is_control() {
        let key = record.key.as_deref().unwrap_or_default();
        match Part::decode(key, record.value.as_deref()) {
            Ok(Some((group_type, group, part))) => {
                return Some(LoadedRecord::Part(group_type, group, part));
            }
            Ok(None) => {}
            Err(error) => {
                let offset = record.offset;
                tracing::warn!(offset, %error, "passing over a group record that cannot be read");
                return None;
            }
        }
    }
    replayed(header, record).map(LoadedRecord::Other)
}

fn replayed(header: &BatchHeader, record: Record) -> Option<ReplayedRecord> {
    let offset = record.offset;
    let producer_id = header.producer_id;
    if header.is_control() {
        return match ControlRecord::parse(record.key.as_deref(), record.value.as_deref()) {
            Ok(ControlRecord::EndTransaction(marker)) => Some(ReplayedRecord::EndTransaction {
                producer_id,
                committed: marker.is_commit,
            }),
            Ok(ControlRecord::Other { .. }) => None,
            Err(error) => {
                tracing::warn!(offset, %error, "passing over a control record that cannot be read");
                None
            }
        };
    }
    let key = record.key.as_deref().unwrap_or_default();
    match GroupRecord::decode(key, record.value.as_deref()) {
        Ok(Some(record)) if header.is_transactional() => Some(ReplayedRecord::Transactional {
            producer_id,
            record,
        }),
        Ok(Some(record)) => Some(ReplayedRecord::Plain(record)),
        Ok(None) => unserved_group(key).map(|(group, group_type)| ReplayedRecord::UnservedGroup {
            group,
            group_type: record.value.is_some().then_some(group_type),
        }),
        Err(error) => {
            tracing::warn!(offset, %error, "passing over a group record that cannot be read");
            None
        }
    }
}
