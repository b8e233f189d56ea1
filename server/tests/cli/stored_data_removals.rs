//! The data of d23cf32, from which compaction and DeleteRecords have removed records.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use super::process::printed;
use super::stored_data::{Expected, SETTINGS_OF_C3DABFF, WITH_REMOVALS, tool};
use super::stored_data_later::{
    assert_one_opens, assert_registries_open, assert_share_group_resumes, assert_three_open,
};

fn assert_additions_of_d23cf32(broker: SocketAddr) {
    assert_share_group_resumes(broker);
    let offsets = |time: &str| {
        WITH_REMOVALS.map(|topic| {
            tool(
                broker,
                &format!("get-offsets --topic {topic} --time {time}"),
            )
        })
    };
    assert_eq!(offsets("earliest"), ["swept:0:0\n", "trimmed:0:20\n"]);
    assert_eq!(offsets("latest"), ["swept:0:29\n", "trimmed:0:29\n"]);
    let consume = |topic: &str, format: &str| {
        printed(&format!(
            "consume {topic} -b {broker} --from-beginning -e -f {format}"
        ))
        .expect("read")
    };
    // Neither the key `gone` nor its tombstone is back.
    let swept = consume("swept", "%k=%s,");
    let table = swept
        .split_terminator(',')
        .map(|it| it.split_once('=').expect("a record"));
    assert_eq!(
        Vec::from_iter(BTreeMap::from_iter(table)),
        [("stays", "new"), ("tick", "tock")]
    );
    assert_eq!(consume("trimmed", "%o,"), "20,21,22,23,24,25,26,27,28,");
}

#[test]
fn a_killed_broker_of_d23cf32_opens_whole() {
    let expected = Expected {
        topic_ids: &[
            "TD4Fh6LQRFq9WLGr9FJjCg",
            "PxKTTltCTGaPC8JQM8rARg",
            "39Lh0fbMSUqJ-TYwOYl9RQ",
            "5hOH5cUXSRWsndQnvDWGwQ",
            "ofJXzSV-QkSTUTcxbsDWXw",
            "QGVqt7_lT8-0fW2FtjKwmg",
            "4aYvWnGGQ_GmLRXR8lxtfA",
            "hBFrhsA6Rduu0BdxH3WIUw",
            "laII-E9LT5KWskJFZhVnIQ",
        ],
        settings: SETTINGS_OF_C3DABFF,
        partitions: &[
            ("_schemas", 0, 6),
            ("compacted", 0, 321),
            ("compacted", 1, 279),
            ("jobs", 0, 50),
            ("ledger", 0, 110),
            ("ledger", 1, 110),
            ("plain", 0, 0),
            ("plain", 1, 1216),
            ("plain", 2, 784),
            ("set", 0, 3000),
            ("typed", 0, 3),
        ],
        committed: &[
            "auditors ledger 0 98",
            "auditors ledger 1 110",
            "readers plain 0 0",
            "readers plain 1 1216",
            "readers plain 2 18",
        ],
    };
    assert_one_opens("one-d23cf32.tar.gz", &expected, assert_additions_of_d23cf32);
}

#[test]
fn a_stopped_cluster_of_d23cf32_opens_whole() {
    let expected = Expected {
        topic_ids: &[
            "c5390YHGRVeAmAWY_FXF2Q",
            "yJStZypOR_mpunWyBMGcug",
            "blQc-Hm7R7qEwrLoYClpeQ",
            "qxj_qcUJQ_-QORnajHIBBw",
            "u1yC_diGQluNSreIDNB-lQ",
            "ocpiXUpoSN6dbX9j7hiUrA",
            "u7PEzvpzQDK0xtfmUx92Gg",
            "zrlSvkYLQiOI4E2gGh-Sfg",
            "luFNDeEUSu6ynHxmSwNVbg",
        ],
        settings: SETTINGS_OF_C3DABFF,
        partitions: &[
            ("_schemas", 0, 6),
            ("compacted", 0, 321),
            ("compacted", 1, 279),
            ("jobs", 0, 50),
            ("ledger", 0, 110),
            ("ledger", 1, 110),
            ("plain", 0, 0),
            ("plain", 1, 91),
            ("plain", 2, 1909),
            ("set", 0, 3000),
            ("typed", 0, 3),
        ],
        committed: &[
            "auditors ledger 0 110",
            "auditors ledger 1 98",
            "readers plain 0 0",
            "readers plain 2 1234",
        ],
    };
    assert_three_open(
        "three-d23cf32.tar.gz",
        &expected,
        assert_additions_of_d23cf32,
    );
}

#[test]
fn the_registries_of_d23cf32_have_their_schemas() {
    assert_registries_open("d23cf32");
}
