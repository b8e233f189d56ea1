//! How much work a produced batch can be, known before any of it is done.

use super::codec::{
    self, Compression, CompressionCodec, EXPENSIVE_COST, EXTREME_COST, Lane, Turn, size_bound,
};
use super::header::{BATCH_HEADER_BYTES, BatchHeader};
use super::validation::ValidationRules;
use crate::log_config::LogConfig;

/// A codec takes as long to set up as it does for so many bytes, however small the batch is.
const MIN_BYTES: usize = 8 << 10;

/// An upper bound on the work of inflating and recompressing `records` for a topic with `config`. The unit is a byte
/// that a fast codec puts out. Reads the sizes of the payload's blocks, and inflates nothing.
pub fn inflating_cost(records: &[u8], config: &LogConfig) -> usize {
    // What does not parse is refused before any work.
    let Ok(header) = BatchHeader::parse(records) else {
        return 0;
    };
    let payload = records.get(BATCH_HEADER_BYTES..header.size_in_bytes());
    let (Ok(codec), Some(payload)) = (header.compression(), payload) else {
        return 0;
    };
    let rules = ValidationRules::from(config);
    let inflating = match codec {
        Compression::None => 0,
        Compression::Gzip => 4,
        Compression::Snappy | Compression::Lz4 | Compression::Zstd => 1,
    };
    let bytes = size_bound(codec, payload).min(rules.limits.max_bytes);
    match rules.codec.filter(|target| target.compression != codec) {
        None => bytes.max(MIN_BYTES).saturating_mul(inflating),
        Some(target) => {
            let compressing = bytes.max(MIN_BYTES).saturating_mul(compressing(target));
            compressing.saturating_add(bytes.saturating_mul(2 * inflating))
        }
    }
}

/// How much decompression the calling thread can afford for a validation.
#[derive(Debug)]
pub enum Effort<'a> {
    /// For a network thread: at most this [`inflating_cost`], and no waiting for memory. Each validation subtracts its
    /// cost from the budget.
    Within(&'a mut usize),
    /// For a thread that may block: any amount, and it waits for memory if necessary.
    Unlimited,
}

/// Reserves the decompression memory for validating `records`, and returns a guard for it. Returns `None` if the
/// validation takes more than `effort` allows.
pub(crate) fn turn_to_validate(
    records: &[u8],
    config: &LogConfig,
    effort: Effort<'_>,
) -> Option<Turn> {
    let cost = inflating_cost(records, config);
    let lane = match cost {
        _ if cost > EXTREME_COST => Lane::Slow,
        _ if cost > EXPENSIVE_COST => Lane::Expensive,
        _ => Lane::Quick,
    };
    let bytes = || if cost == 0 { 0 } else { decoder_bytes(records) };
    match effort {
        Effort::Within(budget) => {
            let left = budget.checked_sub(cost)?;
            Turn::take(lane, bytes(), false).inspect(|_| *budget = left)
        }
        Effort::Unlimited => Turn::take(lane, bytes(), true),
    }
}

/// The cost of compressing one byte with `codec`, in the unit of [`inflating_cost`].
fn compressing(codec: CompressionCodec) -> usize {
    match (codec.compression, codec.level) {
        (Compression::Zstd, Some(10..)) => 4096,
        (Compression::Zstd, Some(4..)) => 256,
        (Compression::Lz4, Some(level)) if level != CompressionCodec::LZ4_DEFAULT_LEVEL => 128,
        (Compression::Gzip, _) => 64,
        _ => 8,
    }
}

/// About the memory that the decoder of `batch` takes.
pub(crate) fn decoder_bytes(batch: &[u8]) -> usize {
    let of = |header: BatchHeader| {
        let payload = batch.get(BATCH_HEADER_BYTES..header.size_in_bytes())?;
        Some(codec::decoder_bytes(header.compression().ok()?, payload))
    };
    BatchHeader::parse(batch).ok().and_then(of).unwrap_or(0)
}
