//! What a broker has to answer for each part of an archive.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::Path;

use bytes::Bytes;
use highwater_storage::record_batch::{Batches, DecompressLimits, decode_records};
use serde_json::json;
use tempfile::TempDir;
use test_kit::http::HttpClient;
use test_kit::wait::until_ok;

use super::expected::{Expected, WITH_REMOVALS};
use crate::process::{self, printed, run, stderr};

pub(crate) fn tool(broker: SocketAddr, arguments: &str) -> String {
    // `transactions` wants the server before its command.
    let line = arguments.replacen(' ', &format!(" --bootstrap-server {broker} "), 1);
    let output = run(&line.split_whitespace().collect::<Vec<_>>());
    assert!(output.status.success(), "{line}: {}", stderr(&output));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// The records of a segment as the console consumer prints them; `None` for a transaction's marker.
fn printed_records(segment: &[u8]) -> Vec<Option<String>> {
    let text = |bytes: Option<Bytes>| {
        String::from_utf8_lossy(bytes.as_deref().unwrap_or(b"null")).into_owned()
    };
    let mut lines = Vec::new();
    for batch in Batches::new(segment) {
        let (header, batch) = batch.expect("a batch");
        if header.is_control() {
            lines.push(None);
            continue;
        }
        let batch = Bytes::copy_from_slice(batch);
        for record in decode_records(&batch, DecompressLimits::default()).expect("records") {
            let record = record.expect("a record");
            let (key, value) = (text(record.key), text(record.value));
            lines.push(Some(format!(
                "CreateTime:{}\tOffset:{}\t{key}\t{value}",
                record.timestamp, record.offset
            )));
        }
    }
    lines
}

pub(crate) fn wait_until_in_sync(broker: SocketAddr) {
    for filter in ["unavailable", "under-replicated"] {
        until_ok(&format!("no partition is {filter}"), || {
            let partitions = tool(broker, &format!("topics --describe --{filter}-partitions"));
            partitions.trim().is_empty().then_some(()).ok_or(partitions)
        });
    }
}

pub(crate) fn wait_for_level(broker: SocketAddr, feature: &str, level: &str) {
    until_ok(&format!("{feature} is {level}"), || {
        let text = printed(&format!("features --bootstrap-server {broker} describe"))?;
        let mut words = text.split_whitespace().skip_while(|word| *word != feature);
        (words.nth(6) == Some(level)).then_some(()).ok_or(text)
    });
}

/// `segments` are those of the archive, read before any broker has run on it.
pub(super) fn assert_served(broker: SocketAddr, expected: &Expected, segments: &[Vec<u8>]) {
    wait_until_in_sync(broker);
    let topics = tool(broker, "topics --describe --exclude-internal");
    for id in expected.topic_ids.split(' ') {
        assert!(topics.contains(id), "{id} in {topics}");
    }
    for (entity, settings) in expected.settings {
        let described = tool(
            broker,
            &format!("configs --describe --entity-type {entity}"),
        );
        let found: BTreeSet<_> = described
            .lines()
            .skip(1)
            .filter_map(|line| line.split_whitespace().next())
            .collect();
        assert_eq!(found, settings.split_whitespace().collect(), "{entity}");
    }
    let mut end_offsets = Vec::new();
    for ((topic, partition, end), segment) in expected.partitions.iter().zip(segments) {
        end_offsets.push(format!("{topic}:{partition}:{end}\n"));
        let stored = printed_records(segment);
        assert_eq!(stored.len(), *end);
        let stored = Vec::from_iter(stored.into_iter().flatten());
        let count = stored.len();
        if count == 0 {
            continue;
        }
        let columns = ["timestamp", "offset", "key"]
            .map(|name| format!("--formatter-property print.{name}=true"))
            .join(" ");
        let range = format!("--offset earliest --max-messages {count} --timeout-ms 60000");
        let consumed = tool(
            broker,
            &format!("console-consumer --topic {topic} --partition {partition} {range} {columns}"),
        );
        assert!(
            consumed == stored.join("\n") + "\n",
            "{topic}-{partition} differs"
        );
    }
    let listed = tool(broker, "get-offsets --exclude-internal-topics");
    let is_whole = |line: &&str| !WITH_REMOVALS.iter().any(|topic| line.starts_with(topic));
    let listed = listed.split_inclusive('\n').filter(is_whole);
    assert_eq!(Vec::from_iter(listed), end_offsets);
    let groups = BTreeSet::from_iter(
        expected
            .committed
            .iter()
            .filter_map(|row| row.split(' ').next()),
    );
    let mut committed = Vec::new();
    for group in groups {
        let line = format!("consumer-groups --describe --group {group} --timeout 60000");
        let described = tool(broker, &line);
        let rows = described.lines().filter(|line| line.starts_with(group));
        committed.extend(rows.map(|row| Vec::from_iter(row.split_whitespace().take(4)).join(" ")));
    }
    committed.sort();
    assert_eq!(committed, expected.committed);
}

/// A member in the consumer protocol goes on where the classic group has committed, and commits nothing itself.
pub(super) fn assert_consumer_protocol_resumes(broker: SocketAddr) {
    let properties = [
        "group.protocol=consumer",
        "enable.auto.commit=false",
        "auto.offset.reset=earliest",
    ];
    let properties = properties
        .map(|entry| format!("--command-property {entry}"))
        .join(" ");
    let columns =
        "--formatter-property print.partition=true --formatter-property print.offset=true";
    // All of partition 1, and partition 2 from its committed offset on.
    let count = 91 + (1909 - 1234);
    let consumed = tool(
        broker,
        &format!(
            "console-consumer --topic plain --group readers --max-messages {count} --timeout-ms 60000 {properties} {columns}"
        ),
    );
    for (partition, offset) in [(1, 0), (2, 1234)] {
        let start = format!("Partition:{partition}\t");
        let first = consumed.lines().find_map(|line| line.strip_prefix(&start));
        let first = first.and_then(|rest| rest.split('\t').next());
        assert_eq!(first, Some(format!("Offset:{offset}").as_str()));
    }
    let listed = tool(broker, "groups --list --group-type consumer");
    assert!(listed.contains("readers"), "{listed}");
}

/// The transactions of `books` wrote ten records to each partition of `ledger`, and every second one was aborted.
pub(super) fn assert_transactions_kept(broker: SocketAddr, log_dir: &Path) {
    for partition in [0, 1] {
        let from = format!("--topic ledger --partition {partition}");
        let range = "--offset earliest --max-messages 50 --timeout-ms 60000";
        let line = format!("console-consumer {from} {range} --isolation-level read_committed");
        let kept = (0..10).step_by(2).flat_map(|transaction| {
            (partition..20)
                .step_by(2)
                .map(move |record| format!("kept-{transaction}-{record}\n"))
        });
        assert_eq!(tool(broker, &line), kept.collect::<String>());
    }
    let ledger =
        std::fs::read(log_dir.join("ledger-0/00000000000000000000.log")).expect("the segment");
    let (first, _) = Batches::new(&ledger).flatten().next().expect("a batch");
    let producer = first.producer_id.to_string();
    let books = tool(broker, "transactions describe --transactional-id books");
    assert_eq!(
        last_row(&books)[1..6],
        ["books", &producer, "0", "CompleteAbort", "60000"]
    );
}

fn last_row(table: &str) -> Vec<&str> {
    table
        .lines()
        .last()
        .expect("a row")
        .split_whitespace()
        .collect()
}

pub(super) fn assert_clients_kept(broker: SocketAddr, login: SocketAddr, dir: &TempDir) {
    let listed = tool(broker, "groups --list --group-type consumer");
    assert_eq!(last_row(&listed), ["auditors", "Consumer", "consumer"]);
    assert_eq!(
        tool(broker, "configs --describe --entity-type clients"),
        "Quota configs for client-id 'slow' are producer_byte_rate=4096.0\n"
    );
    for (password, is_right) in [("example", true), ("another", false)] {
        let file = dir.path().join("client.properties");
        let settings = format!(
            "security.protocol=SASL_PLAINTEXT
             sasl.mechanism=SCRAM-SHA-256
             sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
                 username=app password={password};"
        );
        std::fs::write(&file, settings).expect("written");
        let line = format!("topics --list --command-config {}", file.display());
        let listed = process::tool(&login.to_string(), &line);
        assert_eq!(listed.is_ok(), is_right, "{listed:?}");
    }
}

pub(super) fn wait_for_latest_features(broker: SocketAddr) {
    wait_for_level(broker, "transaction.version", "2");
    wait_for_level(broker, "group.version", "1");
    wait_for_level(broker, "share.version", "2");
    wait_for_level(broker, "streams.version", "1");
}

/// The first start adds to the stored metadata, and the second finds that.
pub(super) fn assert_metadata_grows(broker: SocketAddr, is_first_start: bool) {
    if is_first_start {
        tool(
            broker,
            "configs --alter --user later --add-config consumer_byte_rate=7",
        );
    } else {
        let described = tool(broker, "configs --describe --user later");
        assert!(described.contains("consumer_byte_rate=7"), "{described}");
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

pub(super) fn assert_registry_kept(broker: SocketAddr, registry: SocketAddr) {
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

pub(super) fn assert_removals_kept(broker: SocketAddr) {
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
