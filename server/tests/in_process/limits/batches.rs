//! How far a batch may inflate, and how large compaction may make it.

use highwater_storage::record_batch::compaction::{
    CompactedBatch, CompactionRules, OffsetMap, TransactionFilter, compact_batch, index_batch,
};
use highwater_storage::record_batch::{
    BATCH_HEADER_BYTES, BatchError, BatchHeader, DecompressLimits,
};
use kafka_protocol::protocol::Encodable;

use super::*;

const MESSAGE_TOO_LARGE: i16 = 10;
const INVALID_RECORD: i16 = 87;
/// More than a record of [`zeros`] has beside its value.
const RECORD_OVERHEAD: usize = 20;

#[test]
fn each_record_of_any_codec_may_inflate_to_max_decompressed_message_bytes() {
    use Compression::{Gzip, Lz4, Snappy, Zstd};

    // Below and above the size of the window through which records are read.
    for limit in [1000, 256 * KIB] {
        let node = node_with(&[("max.decompressed.message.bytes", &limit.to_string())]);
        node.create_topic("t", 1, &[]);
        for codec in [Gzip, Lz4, Snappy, Zstd] {
            let mut many = RecordBatchBuilder::new().compression(codec);
            for _ in 0..20 {
                many.append(1, Some(b"key"), Some(&vec![0; limit - RECORD_OVERHEAD]));
            }
            let errors =
                [many.build().unwrap(), zeros(codec, limit)].map(|batch| node.append("t", &batch));
            assert_eq!(errors, [0, INVALID_RECORD], "{codec:?}");
        }
        assert_eq!(node.append("t", &zeros(Compression::None, limit)), 0);
    }
}

/// Only a client with this id may write to an internal topic.
fn append_as_admin(node: &Node, topic: &str, batch: &Bytes) -> i16 {
    let header = RequestHeader::default()
        .with_request_api_key(ApiKey::Produce as i16)
        .with_request_api_version(9)
        .with_correlation_id(1)
        .with_client_id(Some(text("__admin_client")));
    let (mut client, mut frame) = (node.connect(), Vec::new());
    header.encode(&mut frame, 2).unwrap();
    produce(topic, 0..1, batch).encode(&mut frame, 9).unwrap();
    client.send_frame(&frame);
    client.receive::<ProduceRequest>(9).responses[0].partition_responses[0].error_code
}

#[test]
fn in_the_topics_of_coordinators_a_batch_may_inflate_only_to_max_message_bytes() {
    const LIMIT: usize = MIB + 12;
    const TOPIC: i8 = 2;

    let node = node_with(&[]).with_coordinators();
    node.create_topic("t", 1, &[]);
    let [within, beyond] =
        [LIMIT - RECORD_OVERHEAD, LIMIT].map(|bytes| zeros(Compression::Zstd, bytes));
    for (topic, error) in [
        ("__consumer_offsets", MESSAGE_TOO_LARGE),
        ("__transaction_state", MESSAGE_TOO_LARGE),
        ("__share_group_state", MESSAGE_TOO_LARGE),
        ("t", 0),
    ] {
        // A topic that stores its batches uncompressed would refuse the larger one for its stored size alone.
        node.configure(TOPIC, topic, &[("compression.type", "producer")]);
        until("the smaller batch is taken", || {
            append_as_admin(&node, topic, &within) == 0
        });
        assert_eq!(append_as_admin(&node, topic, &beyond), error, "{topic}");
    }
}

#[test]
fn more_expensive_batches_and_searches_than_may_run_at_once_are_all_served() {
    use list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};

    let node = node_with(&[]);
    node.create_topic("t", 1, &[]);
    let expensive = produce("t", 0..1, &zeros(Compression::Zstd, 17 * MIB));
    let mut clients = [(); 14].map(|()| node.connect());
    for client in &mut clients {
        client.send(&expensive, 9);
    }
    let mut offsets = clients.each_mut().map(|client| {
        client.receive::<ProduceRequest>(9).responses[0].partition_responses[0].base_offset
    });
    offsets.sort_unstable();
    assert!(offsets.into_iter().eq(0..14), "{offsets:?}");

    let topic = ListOffsetsTopic::default()
        .with_name(text("t").into())
        .with_partitions(vec![ListOffsetsPartition::default().with_timestamp(1)]);
    let search = ListOffsetsRequest::default().with_replica_id(BrokerId(-1));
    let search = search.with_topics(vec![topic]);
    for client in &mut clients {
        client.send(&search, 7);
    }
    for client in &mut clients {
        let found = &client.receive::<ListOffsetsRequest>(7).topics[0].partitions[0];
        assert_eq!((found.error_code, found.offset, found.timestamp), (0, 0, 1));
    }
}

/// A snappy batch of two records with one key. The second's value repeats noise that is longer than the broker's encoder
/// looks back, so it has a twelfth of its size here, and all of it once it is rewritten.
fn repeated_noise(value_bytes: usize) -> Vec<u8> {
    const PERIOD: usize = 128 * KIB;
    let noise = (0..PERIOD).scan(1_u64, |state, _| {
        *state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        Some((*state >> 56) as u8)
    });
    let value = Vec::from_iter(noise).repeat(value_bytes / PERIOD);
    let mut plain = RecordBatchBuilder::new();
    plain.append(1, Some(b"key"), None);
    plain.append(1, Some(b"key"), Some(&value));
    let plain = plain.build().unwrap();
    let (header, records) = plain.split_at(BATCH_HEADER_BYTES);

    // The block has its length, a literal up to the end of the first period, copies of 64 bytes, and the last byte.
    let mut batch = header.to_vec();
    let length = [0, 7, 14, 21].map(|shift| (records.len() >> shift) as u8 | 0x80);
    batch.extend([length[0], length[1], length[2], length[3] & 0x7f]);
    let literal = &records[..records.len() - 1 - (value_bytes - PERIOD)];
    batch.push(63 << 2);
    batch.extend((literal.len() as u32 - 1).to_le_bytes());
    batch.extend(literal);
    let copy = [&[63 << 2 | 3][..], &(PERIOD as u32).to_le_bytes()].concat();
    batch.extend(copy.repeat((value_bytes - PERIOD) / 64));
    batch.extend([0, records[records.len() - 1]]);

    // The header needs the new length, the codec and the checksum.
    let length = batch.len() as u32 - 12;
    batch[8..12].copy_from_slice(&length.to_be_bytes());
    batch[22] |= 2;
    let checksum = crc32c::crc32c(&batch[21..]);
    batch[17..21].copy_from_slice(&checksum.to_be_bytes());
    batch
}

fn compact(batch: &[u8]) -> Result<CompactedBatch, BatchError> {
    let (header, limits) = (BatchHeader::parse(batch)?, DecompressLimits::default());
    let (mut map, mut filter) = (OffsetMap::new(MIB), TransactionFilter::default());
    assert!(index_batch(&header, batch, 0, false, limits, &mut filter, &mut map).unwrap());
    let rules = CompactionRules {
        now_ms: 1,
        delete_retention_ms: 0,
        limits,
        producers: Default::default(),
    };
    compact_batch(&header, batch, i64::MAX, &rules, &mut filter, &map)
}

#[test]
fn compaction_lets_a_batch_grow_to_16_mib() {
    let Ok(CompactedBatch::Replaced(grown)) = compact(&repeated_noise(16 * MIB - 128 * KIB)) else {
        panic!("the batch was not rewritten");
    };
    assert!(grown.len() > 15 * MIB);
    let refusal = compact(&repeated_noise(16 * MIB))
        .err()
        .unwrap()
        .to_string();
    assert!(refusal.contains(&(16 * MIB).to_string()), "{refusal}");
}
