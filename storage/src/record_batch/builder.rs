//! Making batches.

use bytes::Bytes;

use super::codec::{Compression, CompressionCodec, Deflater, compress};
use super::control::EndTransactionMarker;
use super::error::BatchError;
use super::header::{
    BATCH_HEADER_BYTES, BatchHeader, LOG_OVERHEAD_BYTES, MAGIC_V2, NO_PARTITION_LEADER_EPOCH,
    NO_PRODUCER_EPOCH, NO_PRODUCER_ID, NO_SEQUENCE, NO_TIMESTAMP, TimestampType, compute_crc,
};
use super::record::{Record, RecordBody, put_record_head};
use super::stream::{RecordHead, RecordStream};

/// What [`RecordBatchBuilder::build_from`] compresses at a time: a whole number of each codec's blocks.
const STEP_BYTES: usize = 64 << 10;

/// Builds one batch, record by record.
///
/// ```
/// # use highwater_storage::record_batch::RecordBatchBuilder;
/// let mut builder = RecordBatchBuilder::new();
/// builder.append(1_700_000_000_000, Some(b"key"), Some(b"value"));
/// let batch = builder.build()?;
/// # Ok::<(), highwater_storage::record_batch::BatchError>(())
/// ```
#[derive(Debug, Clone)]
pub struct RecordBatchBuilder {
    codec: CompressionCodec,
    base_offset: i64,
    leader_epoch: i32,
    timestamp_type: TimestampType,
    log_append_time: i64,
    producer_id: i64,
    producer_epoch: i16,
    base_sequence: i32,
    is_transactional: bool,
    is_control: bool,
    delete_horizon_ms: Option<i64>,
    last_offset_delta: Option<i32>,
    base_timestamp: Option<i64>,
    max_timestamp: i64,
    last_record_delta: i32,
    records_count: i32,
    records: Vec<u8>,
}

impl Default for RecordBatchBuilder {
    fn default() -> Self {
        Self::new()
    }
}

impl RecordBatchBuilder {
    /// A batch as a plain producer sends it: base offset 0, no leader epoch, no producer id,
    /// CreateTime, not compressed.
    pub fn new() -> Self {
        Self {
            codec: CompressionCodec::default(),
            base_offset: 0,
            leader_epoch: NO_PARTITION_LEADER_EPOCH,
            timestamp_type: TimestampType::CreateTime,
            log_append_time: NO_TIMESTAMP,
            producer_id: NO_PRODUCER_ID,
            producer_epoch: NO_PRODUCER_EPOCH,
            base_sequence: NO_SEQUENCE,
            is_transactional: false,
            is_control: false,
            delete_horizon_ms: None,
            last_offset_delta: None,
            base_timestamp: None,
            max_timestamp: NO_TIMESTAMP,
            last_record_delta: -1,
            records_count: 0,
            records: Vec::new(),
        }
    }

    pub fn compression(mut self, codec: impl Into<CompressionCodec>) -> Self {
        self.codec = codec.into();
        self
    }

    /// Offset of the first record. Set before records are appended.
    pub fn base_offset(mut self, base_offset: i64) -> Self {
        self.base_offset = base_offset;
        self
    }

    /// Epoch of the leader that writes the batch.
    pub fn leader_epoch(mut self, leader_epoch: i32) -> Self {
        self.leader_epoch = leader_epoch;
        self
    }

    /// Marks the batch LogAppendTime, with this time in ms for all records.
    pub(crate) fn log_append_time(mut self, time_ms: i64) -> Self {
        self.timestamp_type = TimestampType::LogAppendTime;
        self.log_append_time = time_ms;
        self
    }

    /// Id, epoch and first sequence of an idempotent producer.
    pub fn producer(mut self, id: i64, epoch: i16, base_sequence: i32) -> Self {
        self.producer_id = id;
        self.producer_epoch = epoch;
        self.base_sequence = base_sequence;
        self
    }

    /// Takes the producer, the first sequence and the transactional and control flags from another batch's `header`.
    pub(super) fn producer_of(mut self, header: &BatchHeader) -> Self {
        self.is_transactional = header.is_transactional();
        self.is_control = header.is_control();
        self.producer(
            header.producer_id,
            header.producer_epoch,
            header.base_sequence,
        )
    }

    /// Makes the records part of the producer's transaction.
    pub fn transactional(mut self) -> Self {
        self.is_transactional = true;
        self
    }

    pub fn control(mut self) -> Self {
        self.is_control = true;
        self
    }

    /// Sets the delete horizon: the time in ms from which compaction may drop the batch's tombstones or transaction
    /// marker (KIP-534).
    pub fn delete_horizon_ms(mut self, horizon_ms: Option<i64>) -> Self {
        self.delete_horizon_ms = horizon_ms;
        self
    }

    /// Sets the header's last offset delta, which otherwise is that of the last record. Compaction uses it to keep a
    /// batch's offset range when it removes records.
    pub fn last_offset_delta(mut self, last_offset_delta: i32) -> Self {
        self.last_offset_delta = Some(last_offset_delta);
        self
    }

    /// Fixes the largest timestamp for a batch that is left without records.
    pub fn max_timestamp(mut self, max_timestamp: i64) -> Self {
        self.max_timestamp = max_timestamp;
        self
    }

    /// A marker that ends a producer's transaction, as a coordinator writes it (one record).
    pub fn end_transaction(
        marker: EndTransactionMarker,
        producer_id: i64,
        producer_epoch: i16,
        timestamp: i64,
    ) -> Self {
        let mut builder = Self::new()
            .producer(producer_id, producer_epoch, NO_SEQUENCE)
            .transactional()
            .control();
        builder.append(
            timestamp,
            Some(&marker.key_bytes()),
            Some(&marker.value_bytes()),
        );
        builder
    }

    /// Adds a record at the next offset, without headers. `timestamp` in ms.
    pub fn append(
        &mut self,
        timestamp: i64,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
    ) -> &mut Self {
        self.append_with_headers(timestamp, key, value, &[])
    }

    /// Adds a record at the next offset.
    pub fn append_with_headers(
        &mut self,
        timestamp: i64,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[(&[u8], Option<&[u8]>)],
    ) -> &mut Self {
        let (timestamp_delta, offset_delta) = self.place(timestamp, self.last_record_delta + 1);
        RecordBody {
            timestamp_delta,
            offset_delta,
            key,
            value,
            headers: headers.iter().copied(),
        }
        .write(&mut self.records);
        self
    }

    /// Adds a record at its own offset, which must be above those before it.
    pub fn append_record(&mut self, record: &Record) -> &mut Self {
        let offset_delta = record.offset.wrapping_sub(self.base_offset) as i32;
        let (timestamp_delta, offset_delta) = self.place(record.timestamp, offset_delta);
        RecordBody {
            timestamp_delta,
            offset_delta,
            key: record.key.as_deref(),
            value: record.value.as_deref(),
            headers: record
                .headers
                .iter()
                .map(|h| (&h.key[..], h.value.as_deref())),
        }
        .write(&mut self.records);
        self
    }

    /// The finished batch, with those `records` of another batch to which `timestamp_of` gives a time, at their
    /// offsets. There must be one. They are compressed as they are read.
    ///
    /// # Errors
    /// Those of reading and of [`Self::build`], and [`BatchError::InflatesBeyondLimit`] once the payload is seen to
    /// exceed `max_bytes`.
    pub(super) fn build_from(
        mut self,
        mut records: RecordStream<'_>,
        max_bytes: usize,
        timestamp_of: &dyn Fn(&RecordHead) -> Option<i64>,
    ) -> Result<Bytes, BatchError> {
        let mut deflater = Deflater::new(self.codec)?;
        while let Some(head) = records.next_head()? {
            let Some(timestamp) = timestamp_of(&head) else {
                continue;
            };
            let (timestamp_delta, offset_delta) = self.place(timestamp, head.offset_delta);
            put_record_head(
                &mut self.records,
                timestamp_delta,
                offset_delta,
                records.rest_bytes(),
            )?;
            while let Some(piece) = records.next_piece()? {
                self.records.extend_from_slice(piece);
                if self.records.len() >= STEP_BYTES {
                    if deflater.write(&self.records[..STEP_BYTES])? > max_bytes {
                        return Err(BatchError::InflatesBeyondLimit { max_bytes });
                    }
                    self.records.drain(..STEP_BYTES);
                }
            }
        }
        deflater.write(&self.records)?;
        self.with_payload(self.codec.compression, deflater.finish()?)
    }

    /// Counts a record in the batch's header fields, and returns its timestamp delta and offset delta.
    fn place(&mut self, timestamp: i64, offset_delta: i32) -> (i64, i32) {
        let base = self
            .delete_horizon_ms
            .or(self.base_timestamp)
            .unwrap_or(timestamp);
        self.base_timestamp = Some(base);
        self.max_timestamp = self.max_timestamp.max(timestamp);
        self.last_record_delta = offset_delta;
        self.records_count += 1;
        (timestamp.wrapping_sub(base), offset_delta)
    }

    pub fn records_count(&self) -> usize {
        self.records_count as usize
    }

    /// Bytes of the batch if it were not compressed.
    pub fn uncompressed_size_in_bytes(&self) -> usize {
        BATCH_HEADER_BYTES + self.records.len()
    }

    /// The finished batch.
    ///
    /// # Errors
    /// What the codec reports, and [`BatchError::InvalidLength`] above 2 GiB.
    pub fn build(mut self) -> Result<Bytes, BatchError> {
        let records = std::mem::take(&mut self.records);
        // A batch without records has nothing to compress.
        match self.codec.compression {
            codec if codec != Compression::None && self.records_count > 0 => {
                self.with_payload(codec, compress(self.codec, &records)?)
            }
            _ => self.with_payload(Compression::None, records),
        }
    }

    /// Makes the finished batch by putting the header, with its checksum, in front of the payload in `batch`. That is
    /// done in place, since a coordinator's batch may be too large to hold twice.
    fn with_payload(
        &self,
        compression: Compression,
        mut batch: Vec<u8>,
    ) -> Result<Bytes, BatchError> {
        let batch_length = BATCH_HEADER_BYTES - LOG_OVERHEAD_BYTES + batch.len();
        let header = BatchHeader {
            base_offset: self.base_offset,
            batch_length: i32::try_from(batch_length)
                .map_err(|_| BatchError::InvalidLength(i32::MAX))?,
            partition_leader_epoch: self.leader_epoch,
            magic: MAGIC_V2,
            crc: 0,
            attributes: BatchHeader::attributes_of(
                compression,
                self.timestamp_type,
                self.is_transactional,
                self.is_control,
                self.delete_horizon_ms.is_some(),
            ),
            last_offset_delta: self.last_offset_delta.unwrap_or(self.last_record_delta),
            base_timestamp: self
                .delete_horizon_ms
                .or(self.base_timestamp)
                .unwrap_or(NO_TIMESTAMP),
            max_timestamp: match self.timestamp_type {
                TimestampType::CreateTime => self.max_timestamp,
                TimestampType::LogAppendTime => self.log_append_time,
            },
            producer_id: self.producer_id,
            producer_epoch: self.producer_epoch,
            base_sequence: self.base_sequence,
            records_count: self.records_count,
        };
        batch.reserve_exact(BATCH_HEADER_BYTES);
        batch.splice(..0, header.to_bytes());
        Ok(with_crc(batch))
    }
}

/// A copy of the finished `batch` that has another [producer](RecordBatchBuilder::producer).
///
/// # Errors
/// When the batch has no valid header.
pub fn with_producer(
    batch: &[u8],
    id: i64,
    epoch: i16,
    base_sequence: i32,
) -> Result<Bytes, BatchError> {
    let header = BatchHeader {
        producer_id: id,
        producer_epoch: epoch,
        base_sequence,
        ..BatchHeader::parse(batch)?
    };
    let payload = &batch[BATCH_HEADER_BYTES..];
    Ok(with_crc([&header.to_bytes(), payload].concat()))
}

fn with_crc(mut batch: Vec<u8>) -> Bytes {
    let crc = compute_crc(&batch);
    batch[17..21].copy_from_slice(&crc.to_be_bytes());
    Bytes::from(batch)
}
