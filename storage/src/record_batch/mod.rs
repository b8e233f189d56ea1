//! Record batches, Apache Kafka's format version 2 ("magic 2", KIP-98).
//!
//! A batch is a header of 61 bytes ([`BatchHeader`]) and its records, which may be compressed as a
//! whole. The broker stores a batch as it came: only base offset, leader epoch and, where the topic
//! says so, the timestamp are set (`patch_header`), and never in the received bytes.
//!
//! | to … | use |
//! |---|---|
//! | walk over the batches of a byte slice | [`Batches`] |
//! | check one | [`verify_crc`], [`validate_produced`] |
//! | look into one | [`decode_records`], [`ControlRecord`] |
//! | make one | [`RecordBatchBuilder`] |
//! | compact some | [`compaction`] |

mod aborted;
mod batches;
mod builder;
mod codec;
pub mod compaction;
mod control;
mod cost;
mod crc_shift;
mod error;
mod header;
mod reader;
mod record;
mod scan;
mod stream;
mod validation;
mod varint;

pub use aborted::{AbortedTransactions, BatchFate};
pub use batches::Batches;
pub use builder::{RecordBatchBuilder, with_producer};
pub use codec::{
    Compression, CompressionCodec, DecompressLimits, EXPENSIVE_COST, EXTREME_COST, decoder_memory,
    decoder_starts, decoder_waits, limit_decoders,
};
pub use control::{ControlRecord, EndTransactionMarker};
pub use cost::{Effort, inflating_cost};
pub use error::BatchError;
pub(crate) use header::NO_PRODUCER_EPOCH;
pub use header::{
    BATCH_HEADER_BYTES, BatchHeader, NO_SEQUENCE, NO_TIMESTAMP, TimestampType, increment_sequence,
    verify_crc,
};
pub use reader::{Field, FieldKind, Keep, KeptRecord, OnPiece, RecordReader};
pub use record::{Record, RecordHeader, RecordIter, decode_records};

pub use varint::varint_size_in_bytes;

pub use validation::{ValidatedBatch, ValidationRules, validate_produced};

pub(crate) use codec::Turn;
pub(crate) use cost::{decoder_bytes, turn_to_validate};
pub(crate) use header::{BatchId, decrement_sequence};
pub(crate) use record::RawRecord;
pub(crate) use stream::RecordStream;

#[cfg(test)]
mod inflating_tests;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod validation_tests;
