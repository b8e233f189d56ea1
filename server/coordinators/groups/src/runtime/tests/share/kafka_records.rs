//! The records of a share group as Apache Kafka 4.4.0 wrote them.

use std::collections::BTreeMap;

use super::world::RawRecord;
use super::*;
use crate::records::{GroupRecord, share};

/// Key and value. "a" joins and gets "foo", "b" joins, "a" subscribes to nothing, both leave, and the offsets and the
/// group are deleted.
const RECORDS: [&str; 35] = [
    "000a000167000161 0000037231047261770b2f3132372e302e302e310204666f6f00",
    "000b000167 0000000000027234cca7721e087100",
    "000d000167000161 00000100",
    "000c000167 000000000002010008000001a2b6a74e70",
    "000e000167000161 00000000000200000000000100",
    "000f000167 000002505ccf8a3c994b62a11fc32c99c39a5804666f6f03000000000000000100010100",
    "000f000167 00000102505ccf8a3c994b62a11fc32c99c39a5804666f6f030000000000000001000100",
    "000b000167 0000000000037234cca7721e087100",
    "000d000167000161 000002505ccf8a3c994b62a11fc32c99c39a580300000000000000010000",
    "000c000167 000000000003010008000001a2b6a752a4",
    "000e000167000161 000000000003000000020002505ccf8a3c994b62a11fc32c99c39a580300000000000000010000",
    "000a000167000162 000000047261770b2f3132372e302e302e310204666f6f00",
    "000b000167 0000000000047234cca7721e087100",
    "000d000167000161 000002505ccf8a3c994b62a11fc32c99c39a5802000000000000",
    "000d000167000162 000002505ccf8a3c994b62a11fc32c99c39a5802000000010000",
    "000c000167 000000000004010008000001a2b6a75850",
    "000e000167000162 000000000004000000000002505ccf8a3c994b62a11fc32c99c39a5802000000010000",
    "000e000167000161 000000000004000000030002505ccf8a3c994b62a11fc32c99c39a5802000000000000",
    "000a000167000161 0000037231047261770b2f3132372e302e302e310100",
    "000b000167 0000000000057234cca7721e087100",
    "000e000167000161 00000000000400000003000100",
    "000e000167000161 -",
    "000d000167000161 -",
    "000a000167000161 -",
    "000b000167 0000000000067234cca7721e087100",
    "000e000167000162 -",
    "000d000167000162 -",
    "000a000167000162 -",
    "000b000167 000000000007000000000000000000",
    "000c000167 00000000000700",
    "000f000167 0000010102505ccf8a3c994b62a11fc32c99c39a5804666f6f0000",
    "000f000167 000001010100",
    "000c000167 -",
    "000f000167 -",
    "000b000167 -",
];
/// So many are there when both members have their partition.
const WITH_TWO_MEMBERS: usize = 18;

fn initialized_by_kafka() -> BTreeMap<TopicIdPartition, (i32, i64)> {
    [((FOO, 0), (2, -1)), ((FOO, 1), (2, -1))].into()
}

fn raw(line: &str) -> RawRecord {
    let bytes = |hex: &str| {
        let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
        Vec::from_iter((0..hex.len()).step_by(2).map(byte))
    };
    let (key, value) = line.split_once(' ').unwrap();
    (bytes(key), (value != "-").then(|| bytes(value)))
}

#[test]
fn records_are_written_back_byte_for_byte() {
    for (key, value) in RECORDS.map(raw) {
        let record = GroupRecord::decode(&key, value.as_deref())
            .unwrap()
            .unwrap();
        let mut buffer = Vec::new();
        let written = record.encode(&mut buffer);
        assert_eq!(written, Ok((&key[..], value.as_deref())));
    }
}

#[test]
fn a_value_that_ends_early_is_an_error() {
    for (key, value) in RECORDS.map(raw) {
        let value = value.unwrap_or_default();
        for length in 0..value.len() {
            assert!(share::decode(&key, Some(&value[..length])).is_err());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_same_requests_write_the_same_log() {
    let world = World::new();
    let first = ConsumerHeartbeat {
        rack_id: Some("r1".into()),
        ..joining("a")
    };
    for request in [first, beat("a", 2), joining("b"), beat("a", 3)] {
        world.told(request).await.unwrap();
    }
    // Kafka made no target for this, so soon after the last.
    world.configure(|config| config.assignment_interval.default = i32::MAX);
    for request in [subscribing("a", 4, &[]), beat("a", -1), beat("b", -1)] {
        world.told(request).await.unwrap();
    }
    assert_eq!(world.delete_offsets(FOO).await, Ok(2));
    assert_eq!(world.delete_group().await, Ok(()));
    let without_time = |(key, mut value): RawRecord| {
        if let (12, Some(value)) = (key[1], &mut value) {
            value.truncate(7);
        }
        (key, value)
    };
    let written = world
        .log
        .records
        .lock()
        .clone()
        .into_iter()
        .map(without_time);
    assert_eq!(Vec::from_iter(written), RECORDS.map(raw).map(without_time));
}

#[tokio::test(start_paused = true)]
async fn a_group_of_apache_kafka_goes_on_in_its_epoch() {
    for is_compacted in [false, true] {
        let mut world = World::new();
        *world.log.records.lock() = RECORDS.map(raw)[..WITH_TWO_MEMBERS].to_vec();
        if is_compacted {
            world.log.compact();
        }
        world.states().stored = initialized_by_kafka();
        let length = world.log.records.lock().len();
        world.fail_over().await;
        assert_eq!(world.told(beat("a", 4)).await, Ok((4, None)));
        assert_eq!(world.told(joining("b")).await, Ok((4, Some(vec![1]))));
        assert_eq!(world.log.records.lock().len(), length);
        assert_eq!(world.states().stored, initialized_by_kafka());

        *world.log.records.lock() = RECORDS.map(raw).to_vec();
        world.fail_over().await;
        assert_eq!(world.groups.list(), Ok(vec![]));
    }
}

#[tokio::test(start_paused = true)]
async fn what_kafka_has_initialized_and_not_yet_assigned_is_assigned() {
    let mut world = World::new();
    *world.log.records.lock() = RECORDS.map(raw)[..7].to_vec();
    world.states().stored = initialized_by_kafka();
    world.fail_over().await;
    assert_eq!(world.told(beat("a", 2)).await, Ok((2, None)));
    assert_eq!(world.told(beat("a", 2)).await, Ok((3, Some(vec![0, 1]))));
}
