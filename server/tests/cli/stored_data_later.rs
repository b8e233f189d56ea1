//! The data of c3dabff and later releases, which also has transactions, logins and quotas.

use std::net::SocketAddr;

use serde_json::json;
use test_kit::http::HttpClient;

use super::child::Running;
use super::process::{printed, reserve_port};
use super::stored_data::{
    Expected, SETTINGS_OF_C3DABFF, assert_additions_of_c3dabff, assert_metadata_grows,
    assert_served, last_row, tool, wait_until_in_sync,
};
use super::stored_nodes::{SCRAM, Three, start, unpack};

pub(super) fn assert_one_opens(archive: &str, expected: &Expected, check_more: fn(SocketAddr)) {
    let dir = unpack(archive);
    let log_dir = dir.path().join("one");
    let segments = expected.segments(&log_dir);
    let [(_reserved, address), (_also_reserved, login)] = [reserve_port(), reserve_port()];
    let listeners = format!("listeners=PLAINTEXT://{address},SASL_PLAINTEXT://{login}");
    let overrides = [&[listeners.as_str()][..], &SCRAM].concat();
    for is_first_start in [true, false] {
        let broker = start(&log_dir, &overrides);
        assert_served(address, expected, &segments);
        assert_additions_of_c3dabff(address, login, &dir, &log_dir);
        check_more(address);
        assert_metadata_grows(address, is_first_start);
        broker.stop();
        assert!(expected.segments(&log_dir) == segments);
    }
}

pub(super) fn assert_three_open(archive: &str, expected: &Expected, check_more: fn(SocketAddr)) {
    let dir = unpack(archive);
    let three = Three::new(&dir);
    let segments = expected.segments(&three.log_dirs[0]);
    // The second start follows a kill of all three.
    for node in [0, 1] {
        let running = three.start();
        let address = three.layout.broker(node + 1);
        assert_served(address, expected, &segments);
        let login = three.layout.login(node + 1);
        assert_additions_of_c3dabff(address, login, &dir, &three.log_dirs[0]);
        check_more(address);
        assert_metadata_grows(address, node == 0);
        drop(running);
        for log_dir in &three.log_dirs {
            assert!(expected.segments(log_dir) == segments, "{log_dir:?}");
        }
    }
}

/// The share group `workers` has accepted the first 30 records of `jobs`.
pub(super) fn assert_share_group_resumes(broker: SocketAddr) {
    let group = "--group workers";
    let described = tool(
        broker,
        &format!("share-groups --describe {group} --timeout 60000"),
    );
    assert_eq!(last_row(&described), ["workers", "jobs", "0", "30", "20"]);
    let settings = tool(
        broker,
        "configs --describe --entity-type groups --entity-name workers",
    );
    assert!(
        settings.contains("share.auto.offset.reset=earliest"),
        "{settings}"
    );
    // Released, so that the next start finds it again.
    let one = "--max-messages 1 --release --timeout-ms 120000";
    let read = tool(
        broker,
        &format!("console-share-consumer --topic jobs {group} {one}"),
    );
    assert_eq!(read, "job-30\n");
}

#[test]
fn a_killed_broker_of_c3dabff_opens_whole() {
    let expected = Expected {
        topic_ids: &[
            "TD4Fh6LQRFq9WLGr9FJjCg",
            "PxKTTltCTGaPC8JQM8rARg",
            "39Lh0fbMSUqJ-TYwOYl9RQ",
            "sVgnD3VAQki_F-aa7HkjcQ",
        ],
        settings: SETTINGS_OF_C3DABFF,
        partitions: &[
            ("compacted", 0, 321),
            ("compacted", 1, 279),
            ("ledger", 0, 110),
            ("ledger", 1, 110),
            ("plain", 0, 0),
            ("plain", 1, 1216),
            ("plain", 2, 784),
            ("set", 0, 3000),
        ],
        committed: &[
            "auditors ledger 0 98",
            "auditors ledger 1 110",
            "readers plain 0 0",
            "readers plain 1 1216",
            "readers plain 2 18",
        ],
    };
    assert_one_opens("one-c3dabff.tar.gz", &expected, |_| ());
}

#[test]
fn a_stopped_cluster_of_c3dabff_opens_whole() {
    let expected = Expected {
        topic_ids: &[
            "c5390YHGRVeAmAWY_FXF2Q",
            "yJStZypOR_mpunWyBMGcug",
            "blQc-Hm7R7qEwrLoYClpeQ",
            "17I_A_5hS8KMJpCoJdjseA",
        ],
        settings: SETTINGS_OF_C3DABFF,
        partitions: &[
            ("compacted", 0, 321),
            ("compacted", 1, 279),
            ("ledger", 0, 110),
            ("ledger", 1, 110),
            ("plain", 0, 0),
            ("plain", 1, 91),
            ("plain", 2, 1909),
            ("set", 0, 3000),
        ],
        committed: &[
            "auditors ledger 0 110",
            "auditors ledger 1 98",
            "readers plain 0 0",
            "readers plain 2 1234",
        ],
    };
    assert_three_open("three-c3dabff.tar.gz", &expected, |_| ());
}

#[test]
fn a_killed_broker_of_da0f3e6_opens_whole() {
    let expected = Expected {
        topic_ids: &[
            "TD4Fh6LQRFq9WLGr9FJjCg",
            "PxKTTltCTGaPC8JQM8rARg",
            "39Lh0fbMSUqJ-TYwOYl9RQ",
            "xTwjhcOkRc6-SLteMOAr6Q",
            "Cw90BRcDQ2GV9wkb9aAOfA",
        ],
        settings: SETTINGS_OF_C3DABFF,
        partitions: &[
            ("compacted", 0, 321),
            ("compacted", 1, 279),
            ("jobs", 0, 50),
            ("ledger", 0, 110),
            ("ledger", 1, 110),
            ("plain", 0, 0),
            ("plain", 1, 1216),
            ("plain", 2, 784),
            ("set", 0, 3000),
        ],
        committed: &[
            "auditors ledger 0 98",
            "auditors ledger 1 110",
            "readers plain 0 0",
            "readers plain 1 1216",
            "readers plain 2 18",
        ],
    };
    assert_one_opens("one-da0f3e6.tar.gz", &expected, assert_share_group_resumes);
}

#[test]
fn a_stopped_cluster_of_da0f3e6_opens_whole() {
    let expected = Expected {
        topic_ids: &[
            "c5390YHGRVeAmAWY_FXF2Q",
            "yJStZypOR_mpunWyBMGcug",
            "blQc-Hm7R7qEwrLoYClpeQ",
            "A47KulMeQ3qGegagJekRXg",
            "reW7F6M2S8Ohhx8JqNgN4g",
        ],
        settings: SETTINGS_OF_C3DABFF,
        partitions: &[
            ("compacted", 0, 321),
            ("compacted", 1, 279),
            ("jobs", 0, 50),
            ("ledger", 0, 110),
            ("ledger", 1, 110),
            ("plain", 0, 0),
            ("plain", 1, 91),
            ("plain", 2, 1909),
            ("set", 0, 3000),
        ],
        committed: &[
            "auditors ledger 0 110",
            "auditors ledger 1 98",
            "readers plain 0 0",
            "readers plain 2 1234",
        ],
    };
    assert_three_open(
        "three-da0f3e6.tar.gz",
        &expected,
        assert_share_group_resumes,
    );
}

#[test]
fn a_killed_broker_of_d3bba7d_opens_whole() {
    let expected = Expected {
        topic_ids: &[
            "TD4Fh6LQRFq9WLGr9FJjCg",
            "PxKTTltCTGaPC8JQM8rARg",
            "39Lh0fbMSUqJ-TYwOYl9RQ",
            "_EML7wklQeqHPR6oMzJryQ",
            "ZwuDmm5XQMejt8_3HDN7Bg",
        ],
        settings: SETTINGS_OF_C3DABFF,
        partitions: &[
            ("compacted", 0, 321),
            ("compacted", 1, 279),
            ("jobs", 0, 50),
            ("ledger", 0, 110),
            ("ledger", 1, 110),
            ("plain", 0, 0),
            ("plain", 1, 1216),
            ("plain", 2, 784),
            ("set", 0, 3000),
        ],
        committed: &[
            "auditors ledger 0 98",
            "auditors ledger 1 110",
            "readers plain 0 0",
            "readers plain 1 1216",
            "readers plain 2 18",
        ],
    };
    assert_one_opens("one-d3bba7d.tar.gz", &expected, assert_share_group_resumes);
}

#[test]
fn a_stopped_cluster_of_d3bba7d_opens_whole() {
    let expected = Expected {
        topic_ids: &[
            "c5390YHGRVeAmAWY_FXF2Q",
            "yJStZypOR_mpunWyBMGcug",
            "blQc-Hm7R7qEwrLoYClpeQ",
            "BN7iQfPzRGa-SDNsGmHosQ",
            "kcqMt7RzSh-XUGHFal2-Sw",
        ],
        settings: SETTINGS_OF_C3DABFF,
        partitions: &[
            ("compacted", 0, 321),
            ("compacted", 1, 279),
            ("jobs", 0, 50),
            ("ledger", 0, 110),
            ("ledger", 1, 110),
            ("plain", 0, 0),
            ("plain", 1, 91),
            ("plain", 2, 1909),
            ("set", 0, 3000),
        ],
        committed: &[
            "auditors ledger 0 110",
            "auditors ledger 1 98",
            "readers plain 0 0",
            "readers plain 2 1234",
        ],
    };
    assert_three_open(
        "three-d3bba7d.tar.gz",
        &expected,
        assert_share_group_resumes,
    );
}

#[test]
fn a_killed_broker_of_e7ff8fa_opens_whole() {
    let expected = Expected {
        topic_ids: &[
            "TD4Fh6LQRFq9WLGr9FJjCg",
            "PxKTTltCTGaPC8JQM8rARg",
            "39Lh0fbMSUqJ-TYwOYl9RQ",
            "CrWXXZ4zSaqhVg1d9ls19w",
            "ucBITIF8TTexlVm2ksCvhA",
            "NTSSPSMIT5qLMmfuwNcLGw",
            "B-8xSOVIRHuDmu2SSUh9Bg",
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
    assert_one_opens("one-e7ff8fa.tar.gz", &expected, assert_share_group_resumes);
}

#[test]
fn a_stopped_cluster_of_e7ff8fa_opens_whole() {
    let expected = Expected {
        topic_ids: &[
            "c5390YHGRVeAmAWY_FXF2Q",
            "yJStZypOR_mpunWyBMGcug",
            "blQc-Hm7R7qEwrLoYClpeQ",
            "xPr6gWWKRZCovD0DxHChbg",
            "DGoUZ4LRRC2jrIxTqsCBuw",
            "1S4NlkFPSoSk390-pPCThw",
            "XYYaS_taSOiLkmdb1loUvw",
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
        "three-e7ff8fa.tar.gz",
        &expected,
        assert_share_group_resumes,
    );
}

fn assert_registry_of_e7ff8fa(broker: SocketAddr, registry: SocketAddr) {
    wait_until_in_sync(broker);
    let call = |route: &str, body: &str| {
        let mut client = HttpClient::connect(registry).expect("connected");
        client
            .call(route, body)
            .and_then(|response| response.json())
            .expect("JSON")
    };
    let get = |path: &str| call(&format!("GET {path}"), "");
    assert_eq!(get("/subjects"), json!(["avro", "json", "protobuf"]));
    assert_eq!(get("/subjects/gone/versions/1?deleted=true")["id"], 4);
    assert_eq!(get("/config/avro")["compatibilityLevel"], "FULL");
    for (subject, id, guid) in [
        ("avro", 1, "5d9b4417-c7c6-4e3b-5a1a-5d686baf5aac"),
        ("protobuf", 2, "0989df9b-f88e-9442-99ed-e40b0506da87"),
        ("json", 3, "e2eda8c5-5d4a-c644-4357-9bf3a1680e3a"),
    ] {
        let stored = get(&format!("/schemas/ids/{id}"));
        let by_text = json!({"schema": stored["schema"], "schemaType": subject.to_uppercase()});
        let found = call(&format!("POST /subjects/{subject}"), &by_text.to_string());
        assert_eq!((&found["id"], &found["guid"]), (&json!(id), &json!(guid)));
    }
    let typed = printed(&format!("consume typed -b {broker} --from-beginning -e"));
    assert_eq!(typed, Ok("{\"item\":\"tea\"}\n".repeat(3)));
}

#[test]
fn the_registries_of_e7ff8fa_have_their_schemas() {
    assert_registries_open("e7ff8fa");
}

/// Checks the registries in both archives of `release`.
pub(super) fn assert_registries_open(release: &str) {
    let [(_reserved, broker), (_also_reserved, registry)] = [reserve_port(), reserve_port()];
    let with_registry = format!("schema.registry.listeners={registry}");
    let dir = unpack(&format!("one-{release}.tar.gz"));
    let listeners = format!("listeners=PLAINTEXT://{broker}");
    let one = start(&dir.path().join("one"), &[&listeners, &with_registry]);
    assert_registry_of_e7ff8fa(broker, registry);
    one.stop();

    let dir = unpack(&format!("three-{release}.tar.gz"));
    let three = Three::new(&dir);
    let mut commands = [0, 1, 2].map(|node| three.command(node));
    commands[0].args(["--override", &with_registry]);
    let _running = Running::start_all(commands);
    assert_registry_of_e7ff8fa(three.layout.broker(1), registry);
}
