//! Batches of the metadata log: records in, records out.

use bytes::Bytes;
use highwater_replication::cluster::MetadataRecord;
use highwater_replication::primitives::{Prefix, write_length, write_tagged_fields};
use highwater_storage::record_batch::{
    BATCH_HEADER_BYTES, BatchError, BatchHeader, Batches, RecordBatchBuilder, RecordReader,
    verify_crc,
};
use highwater_storage::tags::HISTORY_TAG;

use super::{History, MetadataError};

/// Control record types of KRaft's log.
const LEADER_CHANGE: i16 = 2;
const SNAPSHOT_HEADER: i16 = 3;
const SNAPSHOT_FOOTER: i16 = 4;

/// One batch of a metadata log, decoded.
pub(super) struct MetadataBatch {
    /// Offset after the batch.
    pub(super) next_offset: i64,
    /// Epoch of the controller that wrote it.
    pub(super) epoch: i32,
    /// When its last record was written.
    pub(super) timestamp_ms: i64,
    /// Its records; none for a control batch.
    pub(super) records: Vec<MetadataRecord>,
    /// Its size on disk.
    pub(super) size_bytes: usize,
}

/// Builds the batch of one request's records.
pub fn data_batch(
    records: &[MetadataRecord],
    base_offset: i64,
    epoch: i32,
    now_ms: i64,
) -> Result<Bytes, MetadataError> {
    let mut builder = RecordBatchBuilder::new()
        .base_offset(base_offset)
        .leader_epoch(epoch);
    for record in records {
        builder.append(now_ms, None, Some(&record.encode()));
    }
    build(builder)
}

fn control_batch(
    control_type: i16,
    value: &[u8],
    base_offset: i64,
    epoch: i32,
    now_ms: i64,
) -> Result<Bytes, MetadataError> {
    let mut key = [0; 4];
    key[2..].copy_from_slice(&control_type.to_be_bytes());
    let mut builder = RecordBatchBuilder::new()
        .base_offset(base_offset)
        .leader_epoch(epoch)
        .control();
    builder.append(now_ms, Some(&key), Some(value));
    build(builder)
}

fn build(builder: RecordBatchBuilder) -> Result<Bytes, MetadataError> {
    builder
        .build()
        .map_err(|error| MetadataError::Encode(error.into()))
}

/// The first batch of an epoch: who leads the quorum, and who votes in it.
pub fn leader_change_batch(
    node_id: i32,
    voters: &[i32],
    base_offset: i64,
    epoch: i32,
    now_ms: i64,
) -> Result<Bytes, MetadataError> {
    let put_voters = |value: &mut Vec<u8>, voters: &[i32]| {
        write_length(voters.len(), Prefix::Compact, value);
        for voter in voters {
            value.extend_from_slice(&voter.to_be_bytes());
            write_tagged_fields(&[], value);
        }
    };
    let mut value = vec![0, 0]; // version
    value.extend_from_slice(&node_id.to_be_bytes());
    put_voters(&mut value, voters);
    // Who of them granted the vote is known to the consensus alone; the leader did.
    put_voters(&mut value, &[node_id]);
    write_tagged_fields(&[], &mut value);
    control_batch(LEADER_CHANGE, &value, base_offset, epoch, now_ms)
}

/// Tagged fields as pairs of tag and content. postcard reads counts, tags and lengths as Kafka writes them: as unsigned varints.
type TaggedFields = Vec<(u32, Vec<u8>)>;

/// The first batch of a snapshot. The history is a tagged field, which other readers skip.
pub(super) fn snapshot_header_batch(
    last_contained_log_timestamp_ms: i64,
    history: &History,
    epoch: i32,
    now_ms: i64,
) -> Result<Bytes, MetadataError> {
    let mut value = vec![0, 0]; // version
    value.extend_from_slice(&last_contained_log_timestamp_ms.to_be_bytes());
    let history = postcard::to_vec(history).map_err(bad_history)?;
    write_tagged_fields(&[(HISTORY_TAG.unsigned_abs(), Some(&history))], &mut value);
    control_batch(SNAPSHOT_HEADER, &value, 0, epoch, now_ms)
}

/// The history in the first batch of a snapshot, if it has one.
pub(super) fn snapshot_history(batch: &Bytes) -> Result<Option<History>, MetadataError> {
    let value = control_value(batch, SNAPSHOT_HEADER)
        .map_err(|source| MetadataError::Batch { offset: 0, source })?;
    // Version 0 has a timestamp before the tagged fields.
    let Some(fields) = value
        .as_ref()
        .and_then(|value| value.strip_prefix(&[0, 0])?.get(8..))
    else {
        return Ok(None);
    };
    let fields: TaggedFields = crate::decode(fields).map_err(bad_history)?;
    let field = fields
        .iter()
        .find(|(tag, _)| *tag == HISTORY_TAG.unsigned_abs());
    field
        .map(|(_, content)| crate::decode(content).map_err(bad_history))
        .transpose()
}

fn bad_history(error: impl std::error::Error) -> MetadataError {
    MetadataError::corrupt("snapshot header", error.to_string())
}

/// The last batch of a snapshot; without it the snapshot is incomplete.
pub(super) fn snapshot_footer_batch(
    base_offset: i64,
    epoch: i32,
    now_ms: i64,
) -> Result<Bytes, MetadataError> {
    control_batch(SNAPSHOT_FOOTER, &[0, 0, 0], base_offset, epoch, now_ms)
}

/// Whether this is the last batch of a snapshot.
pub(super) fn is_snapshot_footer(batch: &Bytes) -> Result<bool, BatchError> {
    Ok(control_value(batch, SNAPSHOT_FOOTER)?.is_some())
}

/// The value of the batch's first record, if that is a control record of this type.
fn control_value(batch: &Bytes, control_type: i16) -> Result<Option<Bytes>, BatchError> {
    let header = BatchHeader::parse(batch)?;
    if !header.is_control() {
        return Ok(None);
    }
    let first = RecordReader::new(batch)?.next_record(usize::MAX)?;
    Ok(first.and_then(|record| {
        let is_of_type = record.key?.get(2..4) == Some(&control_type.to_be_bytes());
        is_of_type.then(|| record.value.unwrap_or_default())
    }))
}

/// Splits whole batches; `offset` names the place in errors.
pub(super) fn split_batches(
    bytes: &Bytes,
    offset: i64,
) -> Result<Vec<(BatchHeader, Bytes)>, MetadataError> {
    let batches = Batches::new(bytes).map(|batch| {
        let (header, batch) = batch.map_err(|source| MetadataError::Batch { offset, source })?;
        Ok((header, bytes.slice_ref(batch)))
    });
    batches.collect()
}

pub(super) fn decode_batch(
    header: &BatchHeader,
    batch: &Bytes,
) -> Result<MetadataBatch, MetadataError> {
    debug_assert!(batch.len() >= BATCH_HEADER_BYTES);
    let at = |source| MetadataError::Batch {
        offset: header.base_offset,
        source,
    };
    // After a clean stop nobody has checked it yet, and a changed bit could rename a topic.
    verify_crc(batch).map_err(at)?;
    let mut decoded = MetadataBatch {
        next_offset: header.next_offset(),
        epoch: header.partition_leader_epoch,
        timestamp_ms: header.max_timestamp,
        records: Vec::new(),
        size_bytes: batch.len(),
    };
    if header.is_control() {
        return Ok(decoded);
    }
    let mut records = RecordReader::new(batch).map_err(at)?;
    while let Some(record) = records.next_record(usize::MAX).map_err(at)? {
        let value = record.value.unwrap_or_default();
        let parsed = MetadataRecord::decode(&value);
        decoded
            .records
            .push(parsed.map_err(|source| MetadataError::Record {
                offset: record.offset,
                source,
            })?);
    }
    Ok(decoded)
}

/// The whole batches from `offset` on; `None` when no batch begins there.
pub fn batches_from(bytes: &Bytes, offset: i64) -> Result<Option<Bytes>, MetadataError> {
    let mut position = 0;
    for (header, batch) in split_batches(bytes, offset)? {
        if header.base_offset == offset {
            return Ok(Some(bytes.slice(position..)));
        }
        position += batch.len();
    }
    Ok(None)
}
