//! What a batch must be like to be appended by a leader (Kafka's checks, in Kafka's order).

use std::fmt;

use bytes::Bytes;

use super::builder::RecordBatchBuilder;
use super::codec::{Compression, CompressionCodec, DecompressLimits, Inflater, check_framing};
use super::error::BatchError;
use super::header::{
    BATCH_HEADER_BYTES, BatchHeader, LOG_OVERHEAD_BYTES, MAGIC_V2, NO_TIMESTAMP, TimestampType,
    patch_header, set_max_timestamp, verify_crc,
};
use super::scan::{InflatingSource, ScannedRecord, SliceSource, scan_records};
use super::stream::RecordStream;
use crate::errors::{AppendError, RecordError, RecordErrorKind};
use crate::log_config::{CompressionType, LogConfig, MessageTimestampType};
use crate::types::AppendOrigin;

/// Smallest size field that any format version has: Kafka's bound for bytes that could be a batch.
const MIN_RECORD_OVERHEAD_BYTES: i32 = 14;
/// A batch's bytes up to and with its magic.
const HEADER_BYTES_UP_TO_MAGIC: usize = 17;
/// More faulty records of one batch than this are not listed.
const MAX_RECORD_ERRORS: usize = 1000;

/// A topic's rules for what may be appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ValidationRules {
    /// `max.message.bytes`: most bytes of a batch as stored, header included.
    pub max_message_bytes: usize,
    /// How far a compressed batch may inflate.
    pub limits: DecompressLimits,
    /// `max.decompressed.message.bytes`: most bytes of each record of a compressed batch.
    pub max_record_bytes: usize,
    /// The topic is compacted, so each record needs a key.
    pub requires_key: bool,
    /// `compression.type`; `None` keeps the producer's codec.
    pub codec: Option<CompressionCodec>,
    /// `message.timestamp.type`.
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`.
    pub timestamp_before_max_ms: i64,
    /// `message.timestamp.after.max.ms`.
    pub timestamp_after_max_ms: i64,
}

impl From<&LogConfig> for ValidationRules {
    fn from(config: &LogConfig) -> Self {
        let codec = |compression, level| Some(CompressionCodec { compression, level });
        Self {
            max_message_bytes: config.max_message_bytes,
            limits: DecompressLimits::OF_A_LOG,
            max_record_bytes: config.max_decompressed_message_bytes,
            requires_key: config.cleanup_policy.compact,
            codec: match config.compression_type {
                CompressionType::Producer => None,
                CompressionType::Uncompressed => codec(Compression::None, None),
                CompressionType::Gzip => {
                    codec(Compression::Gzip, Some(config.compression_gzip_level))
                }
                CompressionType::Snappy => codec(Compression::Snappy, None),
                CompressionType::Lz4 => codec(Compression::Lz4, Some(config.compression_lz4_level)),
                CompressionType::Zstd => {
                    codec(Compression::Zstd, Some(config.compression_zstd_level))
                }
            },
            timestamp_type: match config.message_timestamp_type {
                MessageTimestampType::CreateTime => TimestampType::CreateTime,
                MessageTimestampType::LogAppendTime => TimestampType::LogAppendTime,
            },
            timestamp_before_max_ms: config.message_timestamp_before_max_ms,
            timestamp_after_max_ms: config.message_timestamp_after_max_ms,
        }
    }
}

/// A batch that may be appended. As stored it is [`ValidatedBatch::patched_header`] and then
/// [`ValidatedBatch::records`].
#[derive(Debug, Clone)]
pub struct ValidatedBatch {
    header: [u8; BATCH_HEADER_BYTES],
    batch: Bytes,
    log_append_time: Option<i64>,
}

impl ValidatedBatch {
    /// The header as it will be stored, but for base offset and leader epoch.
    pub fn header(&self) -> BatchHeader {
        BatchHeader::read(&self.header)
    }

    /// The header's bytes at the offset and in the epoch that the batch gets.
    pub fn patched_header(&self, base_offset: i64, leader_epoch: i32) -> [u8; BATCH_HEADER_BYTES] {
        let mut header = self.header;
        patch_header(&mut header, base_offset, leader_epoch, None);
        header
    }

    /// All bytes after the header: those received, unless the batch had to be recompressed.
    pub fn records(&self) -> &[u8] {
        &self.batch[BATCH_HEADER_BYTES..]
    }

    /// The whole batch with the header as received.
    pub fn bytes(&self) -> &Bytes {
        &self.batch
    }

    /// Bytes of the batch as stored.
    pub fn size_in_bytes(&self) -> usize {
        self.batch.len()
    }

    /// The broker's stamp in ms with LogAppendTime, else `None`.
    pub(crate) fn log_append_time(&self) -> Option<i64> {
        self.log_append_time
    }
}

/// Checks what a leader is to append: exactly one batch, whole and sound, within the topic's rules.
///
/// The checks go from cheap to dear, each byte is read for the checksum once, and the framing of the
/// records is walked over in a second, lighter pass. A compressed payload is inflated through a small
/// window for that, as Kafka does it too, and once more if `compression.type` asks for another codec.
///
/// # Errors
/// `NotOneBatch`, `CorruptMessage`, `MessageTooLarge`, `InvalidRecord` and `InvalidTimestamp`, the last two with the
/// records at fault if single records are.
pub fn validate_produced(
    records: &Bytes,
    rules: &ValidationRules,
    origin: AppendOrigin,
    now_ms: i64,
) -> Result<ValidatedBatch, AppendError> {
    let size = single_batch_size(records)?;
    let batch = records.slice(..size);
    let header = check_batch(&batch, rules, origin)?;
    let compression = header.compression().map_err(refusal)?;
    // Control batches are read without a codec.
    let target = rules
        .codec
        .filter(|codec| codec.compression != compression && !header.is_control());
    let payload = &batch[BATCH_HEADER_BYTES..];
    let max_bytes =
        check_framing(compression, payload, rules.max_message_bytes).map_err(refusal)?;
    let limits = DecompressLimits {
        max_bytes: max_bytes.min(rules.limits.max_bytes),
    };

    let mut check = RecordCheck::new(rules, &header, now_ms);
    let visit = |record| check.record(record);
    let max_timestamp = match compression {
        Compression::None => {
            scan_records(&mut SliceSource::new(payload), &header, usize::MAX, visit)
        }
        _ => Inflater::new(compression, payload, limits).and_then(|inflater| {
            scan_records(
                &mut InflatingSource::new(inflater),
                &header,
                rules.max_record_bytes,
                visit,
            )
        }),
    }
    .map_err(|error| match error {
        BatchError::InflatesBeyondLimit { .. }
            if compression == Compression::Gzip && limits != rules.limits =>
        {
            corrupt("the payload decompresses to more bytes than it declares")
        }
        error => refusal(error),
    })?;
    check.finish()?;

    let batch = match target {
        Some(codec) => {
            let max_bytes = match origin {
                AppendOrigin::Controller => usize::MAX,
                _ => rules.max_message_bytes,
            };
            let batch = RecordStream::new(&header, &batch, limits)
                .and_then(|records| recompress(&header, records, codec, max_bytes))
                .map_err(refusal)?;
            check_size(batch.len(), rules, origin)?;
            batch
        }
        None => batch,
    };
    let log_append_time = (rules.timestamp_type == TimestampType::LogAppendTime).then_some(now_ms);
    Ok(stamp(batch, log_append_time, max_timestamp))
}

/// Builds the validated batch, with a header whose timestamp type and largest timestamp are the broker's
/// `log_append_time` or else the records' true `max_timestamp`. The producer's values may be wrong.
fn stamp(batch: Bytes, log_append_time: Option<i64>, max_timestamp: i64) -> ValidatedBatch {
    let mut header = [0; BATCH_HEADER_BYTES];
    header.copy_from_slice(&batch[..BATCH_HEADER_BYTES]);
    let sent = BatchHeader::read(&header);
    match log_append_time {
        Some(time_ms) => set_max_timestamp(&mut header, TimestampType::LogAppendTime, time_ms),
        None if sent.max_timestamp != max_timestamp
            || sent.timestamp_type() != TimestampType::CreateTime =>
        {
            set_max_timestamp(&mut header, TimestampType::CreateTime, max_timestamp);
        }
        None => {}
    }
    ValidatedBatch {
        header,
        batch,
        log_append_time,
    }
}

/// The size in bytes of the one batch in a produce request's `records`. Fails if there is no whole batch, a second one,
/// or a magic other than 2. An incomplete batch after it is ignored, unless its framing is invalid.
fn single_batch_size(records: &[u8]) -> Result<usize, AppendError> {
    let size = framed_size(records)?
        .ok_or_else(|| not_one_batch("the partition's data contains no complete record batch"))?;
    if records[HEADER_BYTES_UP_TO_MAGIC - 1] != MAGIC_V2 as u8 {
        return Err(not_one_batch("batches must have magic 2"));
    }
    if framed_size(&records[size..])?.is_some() {
        return Err(not_one_batch(
            "a produce request may contain only one record batch per partition",
        ));
    }
    if size < BATCH_HEADER_BYTES {
        return Err(corrupt(format!(
            "a batch of {size} bytes is smaller than its header"
        )));
    }
    Ok(size)
}

/// Size of the batch at the start of `bytes`, of any magic; `None` if it is not all there.
fn framed_size(bytes: &[u8]) -> Result<Option<usize>, AppendError> {
    let Some(length) = bytes
        .get(8..LOG_OVERHEAD_BYTES)
        .and_then(|b| b.first_chunk::<4>())
    else {
        return Ok(None);
    };
    let length = i32::from_be_bytes(*length);
    if length < MIN_RECORD_OVERHEAD_BYTES {
        return Err(corrupt(format!(
            "batch length {length} is too small for any batch"
        )));
    }
    if bytes.len() < HEADER_BYTES_UP_TO_MAGIC {
        return Ok(None);
    }
    let magic = bytes[HEADER_BYTES_UP_TO_MAGIC - 1] as i8;
    if !(0..=MAGIC_V2).contains(&magic) {
        return Err(corrupt(format!(
            "unknown record format version: magic {magic}"
        )));
    }
    let size = LOG_OVERHEAD_BYTES + length as usize;
    Ok((size <= bytes.len()).then_some(size))
}

/// Checks a batch's header, size and checksum, but not its records.
fn check_batch(
    batch: &[u8],
    rules: &ValidationRules,
    origin: AppendOrigin,
) -> Result<BatchHeader, AppendError> {
    let header = BatchHeader::parse(batch).map_err(refusal)?;
    let is_client = origin == AppendOrigin::Client;
    if is_client && header.base_offset != 0 {
        return Err(invalid(format!(
            "base offset {} must be 0",
            header.base_offset
        )));
    }
    // A marker that is refused would leave its transaction open for ever.
    if is_client || !header.is_control() {
        check_size(batch.len(), rules, origin)?;
    }
    verify_crc(batch).map_err(refusal)?;
    if header.records_count <= 0 {
        return Err(invalid(format!(
            "record count {} is not positive",
            header.records_count
        )));
    }
    if i64::from(header.last_offset_delta) + 1 != i64::from(header.records_count) {
        return Err(invalid(format!(
            "record count {} does not match the last offset delta {}",
            header.records_count, header.last_offset_delta
        )));
    }
    if is_client && header.is_control() {
        return Err(invalid("clients may not write control records"));
    }
    if is_client && header.has_producer_id() && header.base_sequence < 0 {
        return Err(invalid(format!(
            "sequence number {} of producer {} is negative",
            header.base_sequence, header.producer_id
        )));
    }
    Ok(header)
}

/// Refuses a batch above `max.message.bytes`, unless the controller appends it.
fn check_size(
    size_bytes: usize,
    rules: &ValidationRules,
    origin: AppendOrigin,
) -> Result<(), AppendError> {
    let max_bytes = rules.max_message_bytes;
    if size_bytes > max_bytes && origin != AppendOrigin::Controller {
        return Err(AppendError::MessageTooLarge {
            size_bytes,
            max_bytes,
        });
    }
    Ok(())
}

/// The checks on single records, and what they have found.
struct RecordCheck {
    requires_key: bool,
    /// Earliest and latest time allowed in ms, for CreateTime.
    bounds: Option<(i64, i64)>,
    /// The producer claims broker time where the broker sets it.
    has_wrong_type: bool,
    has_timestamp_error: bool,
    errors_count: usize,
    errors: Vec<RecordError>,
}

impl RecordCheck {
    /// A check of the keys and timestamps in the produced batch with `header`, by the topic's `rules`. With CreateTime,
    /// the allowed range of timestamps is measured from `now_ms`.
    fn new(rules: &ValidationRules, header: &BatchHeader, now_ms: i64) -> Self {
        let is_create_time = rules.timestamp_type == TimestampType::CreateTime;
        Self {
            requires_key: rules.requires_key,
            bounds: is_create_time.then(|| {
                (
                    now_ms.saturating_sub(rules.timestamp_before_max_ms),
                    now_ms.saturating_add(rules.timestamp_after_max_ms),
                )
            }),
            has_wrong_type: !is_create_time
                && header.timestamp_type() == TimestampType::LogAppendTime,
            has_timestamp_error: false,
            errors_count: 0,
            errors: Vec::new(),
        }
    }

    /// Checks one record's key and timestamp, and collects its error, if any.
    #[inline]
    fn record(&mut self, record: ScannedRecord) {
        if self.requires_key && !record.has_key {
            self.add(
                record,
                RecordErrorKind::NoKey,
                format_args!("a record in a compacted topic must have a key"),
            );
        } else if let Some((earliest, latest)) = self.bounds {
            let timestamp = record.timestamp;
            if timestamp != NO_TIMESTAMP && !(earliest..=latest).contains(&timestamp) {
                self.add(record, RecordErrorKind::Timestamp,
                    format_args!("timestamp {timestamp} is outside the allowed range of {earliest} to {latest}"),
                );
            }
        } else if self.has_wrong_type {
            self.add(
                record,
                RecordErrorKind::Timestamp,
                format_args!("a producer may not set the timestamp type LogAppendTime"),
            );
        }
    }

    #[cold]
    /// Counts the error of `record`, and lists it unless too many are listed already.
    fn add(&mut self, record: ScannedRecord, kind: RecordErrorKind, message: fmt::Arguments<'_>) {
        self.has_timestamp_error |= kind == RecordErrorKind::Timestamp;
        self.errors_count += 1;
        if self.errors.len() < MAX_RECORD_ERRORS {
            self.errors.push(RecordError {
                batch_index: record.index as i32,
                kind,
                message: message.to_string(),
            });
        }
    }

    /// Fails with the collected errors, if there are any: as an invalid timestamp if one of them is that.
    fn finish(self) -> Result<(), AppendError> {
        if self.errors_count == 0 {
            return Ok(());
        }
        let record_errors = self.errors;
        if self.has_timestamp_error {
            // Kafka's words, which programs compare.
            let message =
                "One or more records have been rejected due to invalid timestamp".to_owned();
            return Err(AppendError::InvalidTimestamp {
                message,
                record_errors,
            });
        }
        let first = record_errors.first().map_or("", |error| &error.message);
        let message = format!(
            "{} records were rejected. The first error is: {first}",
            self.errors_count
        );
        Err(AppendError::InvalidRecord {
            message,
            record_errors,
        })
    }
}

/// The same records in another codec. Attributes that no rule knows are left behind.
fn recompress(
    header: &BatchHeader,
    records: RecordStream<'_>,
    codec: CompressionCodec,
    max_bytes: usize,
) -> Result<Bytes, BatchError> {
    let builder = RecordBatchBuilder::new()
        .compression(codec)
        .producer_of(header);

    builder.build_from(records, max_bytes, &|record| Some(record.create_time))
}

fn corrupt(message: impl Into<String>) -> AppendError {
    AppendError::CorruptMessage(message.into())
}

/// The refusal of produced records that are not exactly one batch of magic 2.
fn not_one_batch(message: &str) -> AppendError {
    AppendError::NotOneBatch(message.to_owned())
}

/// The `InvalidRecord` refusal of a whole batch, which names no single record.
fn invalid(message: impl Into<String>) -> AppendError {
    AppendError::InvalidRecord {
        message: message.into(),
        record_errors: Vec::new(),
    }
}

/// Kafka's kind of error for a batch that cannot be read.
fn refusal(error: BatchError) -> AppendError {
    match error {
        BatchError::MalformedRecord { .. } | BatchError::MalformedControlRecord(_) => {
            invalid(error.to_string())
        }
        BatchError::InflatesBeyondLimit { max_bytes } => AppendError::MessageTooLarge {
            size_bytes: max_bytes.saturating_add(1),
            max_bytes,
        },
        // For a payload that does not inflate, and for a codec there is none of, Kafka answers
        // UNKNOWN_SERVER_ERROR; a corrupt message is what they are.
        _ => corrupt(error.to_string()),
    }
}
