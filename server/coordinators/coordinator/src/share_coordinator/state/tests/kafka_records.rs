//! Records that Apache Kafka 4.4.0 wrote for an Initialize, a Read, two Writes and a Delete.

use super::harness::*;
use crate::share::DeliveryState::*;
use crate::share::StoredState;
use crate::share_coordinator::records::{RecordError, ShareRecord};

/// Group `r`, a topic and partition 0.
const KEY: &str = "000172 7b33fd067f1646f7840c8f064e192b1a 00000000";
/// The type of each record, and its value.
const RECORDS: [(&str, Option<&str>); 5] = [
    (
        "0000",
        Some(
            "0000 00000000 00000002 00000000 ffffffffffffffff 000001a2b6c0bcea 000001a2b6c0bcea 01 00",
        ),
    ),
    (
        "0001",
        Some("0000 00000000 00000003 ffffffffffffffff 01 00"),
    ),
    (
        "0001",
        Some(
            "0000 00000000 00000003 0000000000000005 03 0000000000000005 0000000000000006 00 0001 00 \
             0000000000000007 0000000000000008 02 0001 00 01 0004 00000002",
        ),
    ),
    (
        "0001",
        Some("0000 00000000 00000003 0000000000000007 01 01 0004 00000002"),
    ),
    ("0000", None),
];

fn bytes(hex: &str) -> Vec<u8> {
    let hex = hex.replace(' ', "");
    let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
    (0..hex.len()).step_by(2).map(byte).collect()
}

fn decode(record_type: &str, value: Option<&str>) -> Result<ShareRecord, RecordError> {
    let key = bytes(&format!("{record_type}{KEY}"));
    ShareRecord::decode(&key, value.map(bytes).as_deref())
}

#[test]
fn they_are_written_again_byte_for_byte_and_no_part_of_one_is_read() {
    for (record_type, value) in RECORDS {
        let record = decode(record_type, value).unwrap();
        let (key, value) = (bytes(&format!("{record_type}{KEY}")), value.map(bytes));
        assert_eq!((&record.key(), &record.value()), (&key, &value));
        let value = value.unwrap_or_default();
        for end in 0..value.len() {
            assert!(ShareRecord::decode(&key, Some(&value[..end])).is_err());
        }
    }
}

#[test]
fn they_load_to_the_state_that_kafka_answered() {
    let load = |records: &[(&str, Option<&str>)]| {
        let mut world = World::new(500);
        let records = records.iter().map(|&(record_type, value)| ShareRecord {
            key: key(0),
            ..decode(record_type, value).unwrap()
        });
        world.log = records.collect();
        world.reload_from(0);
        (world.ask(0, read(2)).err(), world.ask(0, read(3)))
    };
    let expected = StoredState {
        delivery_complete_count: 2,
        ..state((2, 3), 7, &[batch(7, 8, Acknowledged, 1)])
    };
    assert_eq!(load(&RECORDS[..4]), (Some(74), Ok(expected)));
    assert_eq!(load(&RECORDS), (Some(42), Err(42)));
    assert_eq!(load(&RECORDS[1..]), (Some(42), Err(42)));
}

#[test]
fn later_types_are_told_from_damage() {
    assert_eq!(decode("0002", None), Err(RecordError::Type(2)));
    assert_eq!(decode("0001", Some("0001")), Err(RecordError::Version(1)));
    assert!(decode("0001", None).is_err());
}
