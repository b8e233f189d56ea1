//! A producer's record batch, from its first record until the broker's response.

use bytes::Bytes;
use highwater_storage::record_batch::{BatchError, RecordBatchBuilder, with_producer};
use tokio::time::Instant;

use super::record::{Pending, Record};

/// Id and epoch of an idempotent producer.
pub(super) type ProducerId = (i64, i16);

/// A batch, to which records are added until it is complete.
#[derive(Debug, Clone)]
pub(super) struct Batch {
    /// Empty once the batch is encoded, so that the records are held only once.
    builder: RecordBatchBuilder,
    /// The encoded batch, which is built just before it is first sent.
    encoded: Option<Bytes>,
    /// Whether `encoded` has the present producer id and sequence number.
    is_sealed: bool,
    pub(super) records: Vec<Pending>,
    /// When the first record was appended.
    pub(super) created: Instant,
    /// The bytes of `buffer.memory` that the batch holds.
    pub(super) memory: usize,
    pub(super) failures: u32,
    pub(super) first_sent: Option<Instant>,
    /// Whether an attempt that has failed may have appended the batch. No later refusal takes that back.
    pub(super) is_in_doubt: bool,
    /// Whether the last attempt was refused for its sequence number or producer id.
    pub(super) has_lost_sequence: bool,
    /// Whether the batch has been sent with its partition's producer id, so that the next sequence number
    /// already accounts for it.
    pub(super) is_in_sequence: bool,
}

impl Batch {
    /// An empty batch that holds `memory` bytes of the buffer.
    pub(super) fn new(builder: RecordBatchBuilder, memory: usize, now: Instant) -> Self {
        Batch {
            builder,
            encoded: None,
            is_sealed: false,
            records: Vec::new(),
            created: now,
            memory,
            failures: 0,
            first_sent: None,
            is_in_doubt: false,
            has_lost_sequence: false,
            is_in_sequence: false,
        }
    }

    /// The size of a growing batch before compression.
    pub(super) fn uncompressed_size_in_bytes(&self) -> usize {
        self.builder.uncompressed_size_in_bytes()
    }

    /// Whether records may still be added.
    pub(super) fn is_growing(&self) -> bool {
        self.encoded.is_none()
    }

    /// Appends a record that the application passed to the producer at `now`.
    pub(super) fn append(&mut self, record: &Record, now: Instant) {
        let headers = record.headers.iter();
        let headers: Vec<_> = headers
            .map(|(key, value)| (&key[..], value.as_deref()))
            .collect();
        let (key, value) = (record.key.as_deref(), record.value.as_deref());
        self.builder
            .append_with_headers(record.timestamp, key, value, &headers);
        self.records.push(Pending::of(record, now));
    }

    /// The number of records, by which the batch advances the sequence number.
    pub(super) fn count(&self) -> i32 {
        i32::try_from(self.records.len()).unwrap_or(i32::MAX)
    }

    /// Whether the batch can be sent as it is.
    pub(super) fn is_sealed(&self) -> bool {
        self.is_sealed
    }

    pub(super) fn bytes(&self) -> Bytes {
        self.encoded.clone().unwrap_or_default()
    }

    /// Encodes the batch, with `sequence` as its base sequence number.
    ///
    /// # Errors
    /// When compression fails.
    pub(super) fn seal(&mut self, id: Option<ProducerId>, sequence: i32) -> Result<(), BatchError> {
        let builder = std::mem::take(&mut self.builder);
        self.encoded = Some(match (&self.encoded, id) {
            (None, None) => builder.build()?,
            (None, Some((id, epoch))) => builder.producer(id, epoch, sequence).build()?,
            (Some(batch), None) => batch.clone(),
            (Some(batch), Some((id, epoch))) => with_producer(batch, id, epoch, sequence)?,
        });
        self.is_sealed = true;
        Ok(())
    }

    /// Whether only its producer id and sequence number keep a retry from storing the batch twice.
    pub(super) fn needs_its_sequence(&self) -> bool {
        self.is_in_doubt && !self.has_lost_sequence
    }

    /// Has the batch sealed again, with a new producer id.
    pub(super) fn unseal(&mut self) {
        self.is_sealed = false;
        self.is_in_sequence = false;
    }
}
