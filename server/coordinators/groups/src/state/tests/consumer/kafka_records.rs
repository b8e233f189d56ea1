//! Records and hashes as Apache Kafka 4.4.0 wrote them.

use highwater_replication::cluster::records::RegisterBrokerRecord;

use super::*;
use crate::state::consumer::TopicHashes;

/// Keys and values of the group "one": a static member m1 and a classic member m2, to whom m1 has to give partition 2 of
/// "foo". The last belongs to the group "rx".
const RECORDS: [(&str, &str); 9] = [
    (
        "000500036f6e6500026d31",
        "0000036931037231047261770b2f3132372e302e302e310204666f6f01000493e00672616e676501000100",
    ),
    (
        "000500036f6e6500026d32",
        "00000000047261770b2f3132372e302e302e310204666f6f01000493e000010028010000afc8020672616e67651a0003000000010003666f6f\
         ffffffff00000000ffffffffffff0000",
    ),
    ("000300036f6e65", "00000000000301000823c0635951401500"),
    (
        "000700036f6e6500026d31",
        "00000221049c0e46f54bd595cd31ed035747710300000000000000010000",
    ),
    (
        "000700036f6e6500026d32",
        "00000221049c0e46f54bd595cd31ed0357477102000000020000",
    ),
    ("000600036f6e65", "000000000003010008000001a2ae70006d"),
    ("000800036f6e6500026d32", "0000000000030000000002010100"),
    (
        "000800036f6e6500026d31",
        "00000000000200000002010221049c0e46f54bd595cd31ed035747710300000000000000010100090300000002000000020221049c0e46f54b\
         d595cd31ed035747710200000002010005020000000200",
    ),
    (
        "0010000272780003662e2a",
        "00000204666f6f0000000000000034000001a2ae7000c500",
    ),
];

fn bytes(hex: &str) -> Vec<u8> {
    let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
    (0..hex.len()).step_by(2).map(byte).collect()
}

fn decoded((key, value): (&str, &str)) -> GroupRecord {
    let record = GroupRecord::decode(&bytes(key), Some(&bytes(value)));
    record.unwrap().unwrap()
}

#[test]
fn records_are_written_back_byte_for_byte() {
    for (key, value) in RECORDS {
        let record = decoded((key, value));
        assert_eq!(record.key().unwrap(), bytes(key));
        assert_eq!(record.value().unwrap().unwrap(), bytes(value));
    }
}

#[test]
fn a_value_that_ends_early_is_an_error() {
    for (key, value) in RECORDS {
        let (key, value) = (bytes(key), bytes(value));
        for length in 0..value.len() {
            assert!(GroupRecord::decode(&key, Some(&value[..length])).is_err());
        }
    }
}

#[test]
fn a_group_of_apache_kafka_goes_on_in_its_epoch() {
    let mut h = Harness::with_topic(1);
    let foo = Uuid::from_u128(0x21049c0e_46f5_4bd5_95cd_31ed03574771);
    h.create_topic("foo", foo, 3);
    h.log = RECORDS
        .map(decoded)
        .map(|it| ReplayedRecord::Plain(it, h.now.wall_ms))
        .into();
    h.restart();
    let released = ConsumerHeartbeat {
        group_id: "one".into(),
        owned: Some([(foo, 0), (foo, 1)].into()),
        ..beat("m1", 2)
    };
    assert_eq!(h.heartbeat("one", "m2", 3), Ok(()));
    assert_eq!(h.told(released), Ok((3, None)));
    assert_eq!(
        h.heartbeat("one", "m2", 3),
        Err(ResponseError::RebalanceInProgress)
    );
}

#[test]
fn the_hash_of_topics_with_racks_is_that_of_apache_kafka() {
    let mut h = Harness::without_delay();
    let broker = RegisterBrokerRecord {
        broker_id: 1,
        rack: Some("rack-a".to_owned()),
        ..RegisterBrokerRecord::default()
    };
    h.change_metadata(vec![broker.into()]);
    h.create_topic(
        "foo",
        Uuid::from_u128(0x6d820ac4_0e64_45c5_8d3e_2f3452adb62c),
        3,
    );
    h.create_topic(
        "bar",
        Uuid::from_u128(0x63207c13_c4ab_4364_93cd_0c86cc99cc08),
        2,
    );
    let hash =
        |names: &[Arc<str>]| TopicHashes::default().of_group(&h.cluster.load().image, names.iter());
    assert_eq!(hash(&["foo".into()]), -7018044770418251269);
    assert_eq!(
        hash(&["foo", "missing", "bar"].map(Arc::from)),
        8383513206677823977
    );
    assert_eq!(hash(&["missing".into()]), 0);
}
