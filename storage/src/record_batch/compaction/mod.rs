//! Compaction of single batches (`cleanup.policy=compact`), as pure functions.
//!
//! A pass over a log has two phases. First every batch from the first dirty offset up to the first
//! that must not be compacted yet goes through [`index_batch`], which notes the latest offset of each
//! key in an [`OffsetMap`]. Then every batch from the log's start up to where the map got goes through
//! [`compact_batch`], which says what becomes of it:
//!
//! - a record stays if it is the latest of its key; one of an aborted transaction never does;
//! - a tombstone stays until `delete.retention.ms` after the pass that first had it as the latest of
//!   its key, which sets the batch's delete horizon (KIP-534);
//! - a transaction marker stays while a record of its transaction was still met in this pass, then
//!   until a delete horizon too;
//! - the last batch of a producer that is still known stays, without its records if need be, for its
//!   sequence numbers; offsets are never used again.
//!
//! Which segments are read, grouped and swapped is the log's business. Neither phase may reach the
//! last stable offset.

mod offset_map;
mod transactions;

use std::collections::HashMap;

use bytes::Bytes;
pub use offset_map::OffsetMap;
pub use transactions::TransactionFilter;

use super::builder::RecordBatchBuilder;
use super::codec::{CompressionCodec, DecompressLimits};
use super::error::BatchError;
use super::header::{BatchHeader, TimestampType};
use super::stream::{RecordHead, RecordStream};

/// A rewritten batch may be this large, or [`MAX_GROWTH`] times as large as it was. It is held in memory, and a payload
/// can be made so that our encoders need hundreds of times the bytes that its producer did.
const ALWAYS_REWRITTEN_BYTES: usize = 16 << 20;
const MAX_GROWTH: usize = 8;

/// Where a producer that is still known was last heard of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LastProducerRecord {
    pub producer_epoch: i16,
    /// Offset of its last data record; `None` if a marker is all that its epoch has.
    pub last_data_offset: Option<i64>,
}

/// What is the same for all batches of a pass.
#[derive(Debug, Clone)]
pub struct CompactionRules {
    /// The time of the pass in ms.
    pub now_ms: i64,
    /// `delete.retention.ms`.
    pub delete_retention_ms: i64,
    /// How far a batch may inflate.
    pub limits: DecompressLimits,
    /// The producers that are known at the start of the pass.
    pub producers: HashMap<i64, LastProducerRecord>,
}

impl CompactionRules {
    /// Whether this is the last batch of a producer that is still known, which must stay for its epoch and sequence.
    fn is_last_of_producer(&self, header: &BatchHeader) -> bool {
        header.has_producer_id()
            && self.producers.get(&header.producer_id).is_some_and(|last| {
                match last.last_data_offset {
                    Some(offset) => header.last_offset() == offset,
                    None => header.is_control() && header.producer_epoch == last.producer_epoch,
                }
            })
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CompactedBatch {
    Kept,
    /// This one takes its place: fewer records or none, at the same offsets, or a delete horizon set.
    Replaced(Bytes),
    Dropped,
}

/// Notes the latest offset of each key in a batch. Records before `start_offset` are left out, so are
/// control records and those of aborted transactions. Gives `false` when the map is full: the second
/// phase must end with the batch before this one, or keep what the map has not seen. With
/// `all_tombstones` the tombstones before `start_offset` are noted too.
///
/// # Errors
/// A batch that cannot be read; the log must not be compacted then.
pub fn index_batch(
    header: &BatchHeader,
    batch: &[u8],
    start_offset: i64,
    all_tombstones: bool,
    limits: DecompressLimits,
    transactions: &mut TransactionFilter,
    map: &mut OffsetMap,
) -> Result<bool, BatchError> {
    if header.is_control() {
        transactions.on_control_batch(header, batch)?;
    } else if !transactions.on_data_batch(header)
        && (all_tombstones || header.last_offset() >= start_offset)
    {
        let mut records = RecordStream::new(header, batch, limits)?;
        while let Some(RecordHead { offset, .. }) = records.next_head()? {
            let mut key = map.key_hasher();
            let fields = records.read_fields(&mut |piece| key.write(piece))?;
            let is_noted = offset >= start_offset || (all_tombstones && !fields.has_value);
            if is_noted && fields.has_key && !map.put_hash(key.finish(), offset) {
                return Ok(false);
            }
        }
    }
    map.advance_to(header.last_offset());
    Ok(true)
}

/// Whether the tombstones or the marker of a batch may go: its delete horizon has passed, and it lies below `limit`.
pub(crate) fn has_expired(header: &BatchHeader, now_ms: i64, limit: i64) -> bool {
    header.last_offset() < limit && header.delete_horizon_ms().is_some_and(|at| at <= now_ms)
}

/// Compacts one batch: drops aborted records, those whose key has a later offset in `map`, and expired tombstones and
/// markers. Returns whether the batch is kept as it is, dropped, or replaced by a rewritten one. Batches must come in
/// the order of the log, from its start. Nothing expires from `removal_limit` on.
///
/// # Errors
/// A batch that cannot be read; the log must not be compacted then.
pub fn compact_batch(
    header: &BatchHeader,
    batch: &[u8],
    removal_limit: i64,
    rules: &CompactionRules,
    transactions: &mut TransactionFilter,
    map: &OffsetMap,
) -> Result<CompactedBatch, BatchError> {
    let is_past_horizon = has_expired(header, rules.now_ms, removal_limit);
    // A marker whose transaction has no records left.
    let mut is_spent_marker = false;
    let are_records_dropped = if header.is_control() {
        is_spent_marker = transactions.on_control_batch(header, batch)?;
        is_spent_marker && is_past_horizon
    } else {
        transactions.on_data_batch(header)
    };
    let is_last_of_producer = rules.is_last_of_producer(header);
    if header.records_count == 0 || are_records_dropped {
        return emptied(header, is_last_of_producer);
    }
    if header.is_control() {
        let sets_horizon = is_spent_marker && header.delete_horizon_ms().is_none();
        return if !sets_horizon {
            Ok(CompactedBatch::Kept)
        } else {
            rewrite(header, batch, rules, Some(rules.new_horizon()), &|_| true)
        };
    }

    // A bit for each record.
    let mut is_retained: Vec<u8> = Vec::new();
    let (mut retained, mut has_tombstone) = (0, false);
    let mut records = RecordStream::new(header, batch, rules.limits)?;
    while let Some(RecordHead { index, offset, .. }) = records.next_head()? {
        let mut key = map.key_hasher();
        let fields = records.read_fields(&mut |piece| key.write(piece))?;
        is_retained.resize(index / 8 + 1, 0);
        // Without a key a record cannot be compacted; none gets into a compacted topic.
        if offset > map.latest_offset()
            || (fields.has_key
                && map
                    .latest_of_hash(key.finish())
                    .is_none_or(|latest| offset >= latest)
                && (fields.has_value || !is_past_horizon))
        {
            is_retained[index / 8] |= 1 << (index % 8);
            retained += 1;
            has_tombstone |= !fields.has_value;
        }
    }
    drop(records);
    let sets_horizon = has_tombstone && header.delete_horizon_ms().is_none();
    if retained == 0 {
        emptied(header, is_last_of_producer)
    } else if retained == header.records_count && !sets_horizon {
        Ok(CompactedBatch::Kept)
    } else {
        let horizon = header
            .delete_horizon_ms()
            .or_else(|| sets_horizon.then(|| rules.new_horizon()));
        let is_retained = |index: usize| {
            is_retained
                .get(index / 8)
                .is_some_and(|bits| bits >> (index % 8) & 1 == 1)
        };
        rewrite(header, batch, rules, horizon, &is_retained)
    }
}

impl CompactionRules {
    /// The delete horizon for a batch that gets one in this pass: now plus `delete.retention.ms`.
    fn new_horizon(&self) -> i64 {
        self.now_ms.saturating_add(self.delete_retention_ms)
    }
}

/// What becomes of a batch none of whose records stay: it is dropped, or with `is_kept` it stays as a header without
/// records.
pub(crate) fn emptied(header: &BatchHeader, is_kept: bool) -> Result<CompactedBatch, BatchError> {
    if !is_kept {
        return Ok(CompactedBatch::Dropped);
    }
    if header.records_count == 0 {
        return Ok(CompactedBatch::Kept);
    }
    builder_like(header, None)
        .max_timestamp(header.max_timestamp)
        .build()
        .map(CompactedBatch::Replaced)
}

/// Builds a batch with the same offset range that has only the records whose index `is_retained` accepts, each at its
/// old offset.
fn rewrite(
    header: &BatchHeader,
    batch: &[u8],
    rules: &CompactionRules,
    delete_horizon_ms: Option<i64>,
    is_retained: &dyn Fn(usize) -> bool,
) -> Result<CompactedBatch, BatchError> {
    let timestamp_of =
        |record: &RecordHead| is_retained(record.index).then(|| record.timestamp(header));
    let records = RecordStream::new(header, batch, rules.limits)?;
    let max_bytes = ALWAYS_REWRITTEN_BYTES.max(batch.len().saturating_mul(MAX_GROWTH));
    builder_like(header, delete_horizon_ms)
        .build_from(records, max_bytes, &timestamp_of)
        .map(CompactedBatch::Replaced)
}

/// A builder with everything of a batch but its records and their largest timestamp.
fn builder_like(header: &BatchHeader, delete_horizon_ms: Option<i64>) -> RecordBatchBuilder {
    let compression = header.compression().unwrap_or_default();
    let mut builder = RecordBatchBuilder::new()
        .compression(CompressionCodec::from(compression))
        .base_offset(header.base_offset)
        .last_offset_delta(header.last_offset_delta)
        .leader_epoch(header.partition_leader_epoch)
        .producer_of(header)
        .delete_horizon_ms(delete_horizon_ms);
    if header.timestamp_type() == TimestampType::LogAppendTime {
        builder = builder.log_append_time(header.max_timestamp);
    }

    builder
}

#[cfg(test)]
mod tests;
