//! Payloads that inflate to many times their size.

use std::io::Write as _;

use bytes::Bytes;

use super::compaction::{
    CompactedBatch, CompactionRules, OffsetMap, TransactionFilter, compact_batch, index_batch,
};
use super::tests::ALL_CODECS;
use super::validation_tests::{NOW_MS, raw, rules};
use super::varint::put_varint;
use super::*;
use crate::errors::AppendError;
use crate::log_config::{CompressionType, LogConfig};
use crate::types::AppendOrigin;

/// The sizes of zstd windows, as a frame declares them.
const WINDOW_1_MIB: u8 = 10 << 3;
const WINDOW_128_MIB: u8 = 17 << 3;
const RUN_BYTES: usize = 128 << 10;

#[test]
fn a_decoder_counts_with_as_much_of_its_window_as_it_can_fill() {
    let mib = |window, bytes| decoder_bytes(&zeros(window, &[bytes])) >> 20;
    assert_eq!(mib(WINDOW_1_MIB, 64 << 20), 1);
    assert_eq!(mib(WINDOW_128_MIB, RUN_BYTES), 0);
    assert_eq!(mib(WINDOW_128_MIB, 8 << 20), 8);
    assert_eq!(mib(WINDOW_128_MIB, 256 << 20), 128);
}

/// A zstd batch of records that have the key "k" and values of so many zeros.
fn zeros(window: u8, value_bytes: &[usize]) -> Bytes {
    let mut payload = vec![0x28, 0xb5, 0x2f, 0xfd, 0, window];
    let mut block = |kind: usize, length: usize, data: &[u8]| {
        payload.extend_from_slice(&(length << 3 | kind).to_le_bytes()[..3]);
        payload.extend_from_slice(data);
    };
    for (index, size) in value_bytes.iter().enumerate() {
        let (mut head, mut fields) = (Vec::new(), vec![0, 0, 2 * index as u8, 2, b'k']);
        put_varint(&mut fields, *size as i32);
        put_varint(&mut head, (fields.len() + size + 1) as i32);
        head.extend(fields);
        block(0, head.len(), &head);
        (0..size / RUN_BYTES).for_each(|_| block(2, RUN_BYTES, &[0]));
        block(0, 1, &[0]);
    }
    block(1, 0, &[]);
    raw(&payload, value_bytes.len() as i32, Compression::Zstd)
}

fn validate(batch: &Bytes, codec: Option<Compression>) -> Result<ValidatedBatch, AppendError> {
    let rules = ValidationRules {
        limits: DecompressLimits { max_bytes: 1 << 30 },
        codec: codec.map(Into::into),
        ..rules()
    };
    validate_produced(batch, &rules, AppendOrigin::Client, NOW_MS)
}

fn records_of(batch: &Bytes) -> Vec<Record> {
    let records = decode_records(batch, DecompressLimits::default()).unwrap();
    records.map(Result::unwrap).collect()
}

fn compact(batch: &[u8]) -> Result<CompactedBatch, BatchError> {
    let header = BatchHeader::parse(batch).unwrap();
    let limits = DecompressLimits { max_bytes: 1 << 30 };
    let (mut map, mut filter) = (OffsetMap::new(1 << 20), TransactionFilter::default());
    assert!(index_batch(
        &header,
        batch,
        0,
        false,
        limits,
        &mut filter,
        &mut map
    )?);
    let rules = CompactionRules {
        now_ms: NOW_MS,
        delete_retention_ms: 0,
        limits,
        producers: Default::default(),
    };
    compact_batch(&header, batch, i64::MAX, &rules, &mut filter, &map)
}

#[test]
fn recompressing_stops_at_the_largest_batch() {
    let refused = validate(&zeros(WINDOW_1_MIB, &[64 << 20]), Some(Compression::None));
    assert!(matches!(
        refused,
        Err(AppendError::MessageTooLarge { size_bytes, .. }) if size_bytes == (1 << 20) + 1
    ));
}

#[test]
fn records_of_many_pieces_are_the_same_in_every_codec() {
    let batch = zeros(WINDOW_1_MIB, &[0, 2 * RUN_BYTES, RUN_BYTES]);
    for codec in ALL_CODECS {
        let stored = validate(&batch, Some(codec)).unwrap();
        assert!(
            records_of(stored.bytes()) == records_of(&batch),
            "{codec:?}"
        );
    }
}

#[test]
fn a_large_window_is_refused_only_if_the_payload_can_fill_it() {
    assert!(validate(&zeros(WINDOW_128_MIB, &[1 << 20]), None).is_ok());
    // The highest levels write many short blocks, each of which could inflate to 128 KiB.
    let mut record = RecordBatchBuilder::new();
    record.append(NOW_MS, None, Some(&b"abc".repeat(50_000)));
    let mut encoder = zstd::stream::write::Encoder::new(Vec::new(), 1).unwrap();
    encoder.window_log(27).unwrap();
    for piece in record.build().unwrap()[BATCH_HEADER_BYTES..].chunks(500) {
        encoder.write_all(piece).unwrap();
        encoder.flush().unwrap();
    }
    assert!(validate(&raw(&encoder.finish().unwrap(), 1, Compression::Zstd), None).is_ok());
    let long = zeros(WINDOW_128_MIB, &[17 << 20, 0]);
    assert!(matches!(
        validate(&long, None),
        Err(AppendError::MessageTooLarge { .. })
    ));
    // An earlier release may have stored it.
    assert!(matches!(compact(&long), Ok(CompactedBatch::Replaced(_))));
}

#[test]
fn gzip_is_stopped_at_the_size_that_it_declares() {
    let batch = validate(&zeros(WINDOW_1_MIB, &[RUN_BYTES]), Some(Compression::Gzip)).unwrap();
    let payload = [batch.records(), &[0; 4]].concat();
    let refused = validate(&raw(&payload, 1, Compression::Gzip), None);
    assert!(matches!(refused, Err(AppendError::CorruptMessage(text)) if text.contains("declares")));
}

#[test]
fn the_cost_tells_ordinary_batches_from_expensive_ones() {
    let to_gzip = LogConfig {
        compression_type: CompressionType::Gzip,
        ..LogConfig::default()
    };
    for codec in ALL_CODECS {
        let batch = validate(&zeros(WINDOW_1_MIB, &[4 * RUN_BYTES]), Some(codec)).unwrap();
        let cost = inflating_cost(batch.bytes(), &LogConfig::default());
        assert!(cost < EXPENSIVE_COST / 4, "{codec:?}");
        assert_eq!(cost == 0, codec == Compression::None);
        let is_expensive = inflating_cost(batch.bytes(), &to_gzip) > EXPENSIVE_COST;
        assert_eq!(is_expensive, codec != Compression::Gzip, "{codec:?}");
    }
    let long = zeros(WINDOW_1_MIB, &[32 << 20]);
    assert!(inflating_cost(&long, &LogConfig::default()) > EXPENSIVE_COST);
}

#[test]
fn a_key_of_many_pieces_is_the_same_wherever_it_lies() {
    let key = Vec::from_iter((0..20_000u32).map(|i| (i % 251) as u8));
    let other = [&key[..key.len() - 1], b"x"].concat();
    let mut builder = RecordBatchBuilder::new().compression(Compression::Zstd);
    for key in [&key, &other, &key] {
        builder.append(NOW_MS, Some(key), Some(b"v"));
    }
    let batch = builder.build().unwrap();
    let Ok(CompactedBatch::Replaced(compacted)) = compact(&batch) else {
        panic!("nothing was dropped");
    };
    assert!(records_of(&compacted) == records_of(&batch)[1..]);
}

/// In a process of its own, which cannot allocate what one of the records takes.
#[cfg(target_os = "linux")]
#[test]
fn no_record_has_to_fit_into_memory() {
    use rustix::process::Resource;

    if !crate::log::tests::is_alone_with("no_record_has_to_fit", Resource::Data, 48 << 20) {
        return;
    }
    let batch = zeros(WINDOW_1_MIB, &[64 << 20, 64 << 20]);
    assert!(validate(&batch, Some(Compression::None)).is_err());
    assert!(matches!(compact(&batch), Ok(CompactedBatch::Replaced(_))));
    assert!(validate(&zeros(WINDOW_128_MIB, &[1 << 20]), None).is_ok());
    let log = crate::log::tests::Fixture::new(LogConfig::default());
    let log = log.open();
    crate::log::tests::append(&log, &batch).unwrap();
    assert!(log.offset_for_timestamp(0, i64::MAX).unwrap().is_some());
}

#[test]
fn a_window_may_be_as_large_as_max_message_bytes() {
    // A literal of four bytes, copies of its end, and one that reaches back to its beginning.
    const COPIES: usize = 300_000;
    let mut record = RecordBatchBuilder::new();
    record.append(NOW_MS, None, Some(&vec![0; 64 * COPIES + 63]));
    let record = record.build().unwrap().split_off(BATCH_HEADER_BYTES);
    let head = &record[..record.len() - 64 * COPIES - 4];
    let mut block = Vec::new();
    highwater_types::primitives::write_unsigned_varint(record.len() as u32, &mut block);
    block.extend([&[60 << 2, head.len() as u8 - 1], head].concat());
    block.extend([63 << 2 | 2, 1, 0].repeat(COPIES));
    block.extend([&[3 << 2 | 3][..], &(64 * COPIES as u32 + 8).to_le_bytes()].concat());
    let snappy = raw(&block, 1, Compression::Snappy);
    for batch in [snappy, zeros(WINDOW_128_MIB, &[17 << 20, 0])] {
        let is_taken = |max_message_bytes| {
            let rules = ValidationRules {
                max_message_bytes,
                ..rules()
            };
            validate_produced(&batch, &rules, AppendOrigin::Client, NOW_MS).is_ok()
        };
        assert_eq!([1 << 20, 50 << 20].map(is_taken), [false, true]);
    }
}
