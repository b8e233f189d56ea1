//! The records of a Streams group as Apache Kafka 4.4.0 wrote them.

use super::*;

/// Key and value, for the requests of [`the_same_requests_give_the_same_records`].
const RECORDS: [&str; 39] = [
    "0013000167000161 000000037231047261770b2f3132372e302e302e3100007530000000000270ff02057a6f6e65027a0000",
    "0017000167 0000000000000302300203696e010102047265700101000231010102046c6f67000000000001020f636c65616e75702e706f6c69637908636f6d7061637400000102047265700000000000000100020101020000000000",
    "0011000167 000000000002000000000000000001011902156e756d2e7374616e6462792e7265706c69636173023100",
    "0015000167000161 000001010100",
    "0014000167 000000000002010008000001a2b741c314",
    "0016000167000161 000000000002000000000101010101010100",
    "0011000167 000000000003f90cadb66d52761902000400000000011902156e756d2e7374616e6462792e7265706c69636173023100",
    "0015000167000161 000003023003000000000000000100023103000000000000000100010100",
    "0014000167 000000000003010008000001a2b741d229",
    "0016000167000161 00000000000300000002010302300300000000000000010100090300000003000000030231030000000000000001010009030000000300000003010101010100",
    "0013000167000162 0000026900047261770b2f3132372e302e302e31000075300000000002710102681f90000100",
    "0011000167 000000000004f90cadb66d52761902000400000000011902156e756d2e7374616e6462792e7265706c69636173023100",
    "0015000167000161 000003023002000000000002310200000000000202310200000001000100",
    "0015000167000162 000003023002000000010002310200000001000202310200000000000100",
    "0014000167 000000000004010008000001a2b741d31b",
    "0016000167000162 0000000000040000000003010202310200000000000101010100",
    "0016000167000161 0000000000030000000302030230020000000001000502000000030231020000000001000502000000030202310200000001000103023002000000010100050200000003023102000000010100050200000003010100",
    "0016000167000161 0000000000040000000301030230020000000001000502000000030231020000000001000502000000030202310200000001000101010100",
    "0016000167000162 0000000000040000000401030230020000000101000502000000040231020000000101000502000000040202310200000000000101010100",
    "0016000167000162 0000fffffffe0000000401030230020000000101000502000000000231020000000101000502000000000202310200000000000101010100",
    "0016000167000162 -",
    "0015000167000162 -",
    "0013000167000162 -",
    "0013000167000163 0000026900047261770b2f3132372e302e302e31000075300000000002710102681f90000100",
    "0015000167000163 000003023002000000010002310200000001000202310200000000000100",
    "0016000167000163 0000000000000000000001030230020000000101000502000000000231020000000101000502000000000202310200000000000101010100",
    "0016000167000163 0000000000040000000001030230020000000101000502000000000231020000000101000502000000000202310200000000000101010100",
    "0016000167000161 -",
    "0015000167000161 -",
    "0013000167000161 -",
    "0011000167 000000000005f90cadb66d52761902000400000000011902156e756d2e7374616e6462792e7265706c69636173023100",
    "0016000167000163 -",
    "0015000167000163 -",
    "0013000167000163 -",
    "0011000167 000000000006f90cadb66d52761902000400000000011902156e756d2e7374616e6462792e7265706c69636173023100",
    "0014000167 00000000000600",
    "0014000167 -",
    "0011000167 -",
    "0017000167 -",
];
/// So many are there when "a" has been told to give up tasks.
const WHILE_REVOKING: usize = 17;

fn raw(line: &str) -> RawRecord {
    let bytes = |hex: &str| {
        let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
        Vec::from_iter((0..hex.len()).step_by(2).map(byte))
    };
    let (key, value) = line.split_once(' ').unwrap();
    (bytes(key), (value != "-").then(|| bytes(value)))
}

fn create_topics_of_kafka(app: &mut App) {
    for (name, topic_id) in [
        ("in", 0x8537c8f4dd434745877691179c30479a),
        ("rep", 0x04790b6b100d4a98956983a167c8462c),
        ("log", 0x32d4181c3ab54e60b4e4a0ef4a680d3a),
    ] {
        app.create_topic_with_id(name, Uuid::from_u128(topic_id), 2);
    }
}

fn written_back(key: &[u8], value: Option<&[u8]>) -> RawRecord {
    encoded(&GroupRecord::decode(key, value).unwrap().unwrap())
}

#[test]
fn records_are_written_back_byte_for_byte() {
    // Not captured: the epochs that a plugin for topology descriptions leaves.
    let of_plugin = "0011000167 0000000000020000000000000000020204000000010304fffffffe";
    for (key, value) in RECORDS.into_iter().chain([of_plugin]).map(raw) {
        assert_eq!(written_back(&key, value.as_deref()), (key, value));
    }
}

#[test]
fn a_value_that_ends_early_is_an_error() {
    for (key, value) in RECORDS.map(raw) {
        let value = value.unwrap_or_default();
        for length in 0..value.len() {
            assert!(GroupRecord::decode(&key, Some(&value[..length])).is_err());
        }
    }
}

#[test]
fn active_tasks_without_an_epoch_have_that_of_their_member() {
    let (key, value) = raw("0016000167000161 0000000000070000000601020230020000000100010101010100");
    let record = GroupRecord::decode(&key, value.as_deref())
        .unwrap()
        .unwrap();
    let GroupRecord::Streams {
        fields: StreamsFields::Current(current),
        ..
    } = &record
    else {
        panic!("{record:?}");
    };
    assert_eq!(current.active_since, [(("0".into(), 1), 7)].into());
}

#[test]
fn the_same_requests_give_the_same_records() {
    let mut app = App::without_topics();
    app.configure(|config| config.standby_replicas.default = 1);
    let of_instance = |member_id| with_endpoint(of_instance(joining(member_id, "q"), "i"), "h");
    let mut first = joining("a", "p");
    first.member.rack_id = Some("r1".into());
    first.tags = Some([("zone".into(), "z".into())].into());

    app.now.wall_ms = 0x1a2b741c314;
    app.send(first).unwrap();
    create_topics_of_kafka(&mut app);
    app.now.wall_ms = 0x1a2b741d229;
    app.send(beat("a", 2)).unwrap();
    app.now.wall_ms = 0x1a2b741d31b;
    for request in [
        of_instance("b"),
        beat("a", 3),
        joining("a", "p"),
        beat("b", 4),
        super::of_instance(beat("b", -2), "i"),
        of_instance("c"),
        beat("a", -1),
        beat("c", -1),
    ] {
        app.send(request).unwrap();
    }
    assert_eq!(app.delete_group(), Ok(()));
    for (place, (ours, theirs)) in app.log.iter().zip(RECORDS.map(raw)).enumerate() {
        assert_eq!(*ours, theirs, "record {place}");
    }
    assert_eq!(app.log.len(), RECORDS.len());
}

#[test]
fn a_rebalance_that_kafka_began_is_completed() {
    let mut app = App::without_topics();
    app.configure(|config| config.standby_replicas.default = 1);
    create_topics_of_kafka(&mut app);
    app.log = RECORDS.map(raw)[..WHILE_REVOKING].to_vec();
    app.compact();
    app.reload();
    assert_eq!(app.told(beat("b", 4)), "4");
    assert_eq!(app.told(owning("a", 3, "0_0 1_0 / 1_1")), "4");
    assert_eq!(app.told(beat("b", 4)), "4: 0_1 1_1 / 1_0");
    assert_eq!(
        (app.described().state, app.described().epoch),
        ("Stable", 4)
    );
}

#[test]
fn every_part_of_the_log_loads_also_when_compacted() {
    for length in 0..=RECORDS.len() {
        let mut app = App::without_topics();
        app.log = RECORDS.map(raw)[..length].to_vec();
        app.reload();
        let whole = app.shard.committed.clone();
        app.compact();
        app.reload();
        assert_eq!(app.shard.committed, whole);
        assert_eq!(whole.is_empty(), length == 0 || length == RECORDS.len());
    }
}
