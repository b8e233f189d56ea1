//! Data that earlier releases wrote opens with every record, setting and offset.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::Path;

use bytes::Bytes;
use highwater_storage::record_batch::{Batches, DecompressLimits, decode_records};
use highwater_storage::{LogConfig, LogManager, LogManagerSettings, TopicPartition};
use tempfile::TempDir;
use test_kit::wait::until_ok;

use super::process::{self, printed, reserve_port, run, stderr};
use super::stored_nodes::{Three, start, unpack};

/// The dynamic settings in the archives of a release, by the arguments that describe them.
pub(super) type Settings = &'static [(&'static str, &'static str)];

const SET: (&str, &str) = (
    "topics --entity-name set",
    "max.message.bytes=2000000 retention.ms=-1 segment.bytes=1048576",
);
const SETTINGS_OF_2EDCB69: Settings = &[
    ("topics --entity-name plain", ""),
    (
        "topics --entity-name compacted",
        "cleanup.policy=compact min.cleanable.dirty.ratio=0.01 segment.bytes=1048576",
    ),
    SET,
    (
        "brokers --entity-default",
        "log.cleaner.threads=2 min.insync.replicas=1",
    ),
];
pub(super) const SETTINGS_OF_C3DABFF: Settings = &[
    ("topics --entity-name plain", "retention.ms=-1"),
    ("topics --entity-name ledger", "retention.ms=-1"),
    (
        "topics --entity-name compacted",
        "cleanup.policy=compact min.cleanable.dirty.ratio=0.01 segment.bytes=1048576",
    ),
    SET,
    (
        "brokers --entity-default",
        "log.cleaner.threads=2 log.retention.ms=-1 min.insync.replicas=1",
    ),
];

/// Topics that lack some of their offsets. They are not in [`Expected::partitions`], and have checks of their own.
pub(super) const WITH_REMOVALS: [&str; 2] = ["swept", "trimmed"];

/// What the release that wrote an archive reports for it.
pub(super) struct Expected {
    pub(super) topic_ids: &'static [&'static str],
    pub(super) settings: Settings,
    /// Topic, partition and end offset, sorted.
    pub(super) partitions: &'static [(&'static str, u8, usize)],
    /// Group, topic, partition and offset, sorted.
    pub(super) committed: &'static [&'static str],
}

impl Expected {
    /// The only segment of each of the partitions.
    pub(super) fn segments(&self, log_dir: &Path) -> Vec<Vec<u8>> {
        let segments = self.partitions.iter().map(|(topic, partition, _)| {
            let path = log_dir.join(format!("{topic}-{partition}/00000000000000000000.log"));
            std::fs::read(path).expect("the segment")
        });
        segments.collect()
    }
}

pub(super) fn tool(broker: SocketAddr, arguments: &str) -> String {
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

pub(super) fn wait_until_in_sync(broker: SocketAddr) {
    for filter in ["unavailable", "under-replicated"] {
        until_ok(&format!("no partition is {filter}"), || {
            let partitions = tool(broker, &format!("topics --describe --{filter}-partitions"));
            partitions.trim().is_empty().then_some(()).ok_or(partitions)
        });
    }
}

pub(super) fn wait_for_level(broker: SocketAddr, feature: &str, level: &str) {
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
    for id in expected.topic_ids {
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
fn assert_consumer_protocol_resumes(broker: SocketAddr) {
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
fn assert_transactions_kept(broker: SocketAddr, log_dir: &Path) {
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

/// A broker forgets a producer after 25 days at most. So the logs are opened here, as on the day on which they were written.
#[test]
fn stored_producers_are_known_until_they_expire() {
    for (archive, log_dir, written_ms) in [
        ("one-c3dabff.tar.gz", "one", 1_798_261_200_000),
        ("three-c3dabff.tar.gz", "three/broker-1", 1_798_261_200_000),
        ("one-da0f3e6.tar.gz", "one", 1_798_444_800_000),
        ("three-da0f3e6.tar.gz", "three/broker-1", 1_798_444_800_000),
    ] {
        let dir = unpack(archive);
        let settings = LogManagerSettings {
            log_dirs: vec![dir.path().join(log_dir)],
            ..LogManagerSettings::default()
        };
        let logs = LogManager::open(settings).expect("opened");
        let in_doubt = logs.load_logs(&|_| LogConfig::default(), written_ms);
        assert!(in_doubt.is_empty());
        for partition in [0, 1] {
            let log = logs
                .get(&TopicPartition::new("ledger", partition))
                .expect("a log");
            let producers = log.active_producers().into_iter();
            let producers = producers.map(|it| {
                (
                    it.producer_id,
                    it.producer_epoch,
                    it.last_sequence,
                    it.current_txn_start_offset,
                )
            });
            assert_eq!(
                Vec::from_iter(producers),
                [(1000, 0, 99, None)],
                "{archive}"
            );
        }
    }
}

pub(super) fn last_row(table: &str) -> Vec<&str> {
    table
        .lines()
        .last()
        .expect("a row")
        .split_whitespace()
        .collect()
}

/// What the archives of c3dabff hold beyond records, settings and offsets.
pub(super) fn assert_additions_of_c3dabff(
    broker: SocketAddr,
    login: SocketAddr,
    dir: &TempDir,
    log_dir: &Path,
) {
    assert_transactions_kept(broker, log_dir);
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

#[test]
fn a_killed_broker_of_2edcb69_opens_whole() {
    let dir = unpack("one-2edcb69.tar.gz");
    let log_dir = dir.path().join("one");
    let expected = Expected {
        topic_ids: &[
            "TD4Fh6LQRFq9WLGr9FJjCg",
            "PxKTTltCTGaPC8JQM8rARg",
            "39Lh0fbMSUqJ-TYwOYl9RQ",
        ],
        settings: SETTINGS_OF_2EDCB69,
        partitions: &[
            ("compacted", 0, 321),
            ("compacted", 1, 279),
            ("plain", 0, 0),
            ("plain", 1, 1216),
            ("plain", 2, 784),
            ("set", 0, 3000),
        ],
        committed: &[
            "readers plain 0 0",
            "readers plain 1 1216",
            "readers plain 2 18",
        ],
    };
    let segments = expected.segments(&log_dir);
    let (_reserved, address) = reserve_port();
    // The second start reads what the first has made of the files.
    for (transaction_version, group_version) in [("2", "1"), ("0", "0")] {
        let broker = start(&log_dir, &[&format!("listeners=PLAINTEXT://{address}")]);
        assert_served(address, &expected, &segments);
        // The features are new to this folder. Turned off by the operator, they stay off.
        wait_for_level(address, "transaction.version", transaction_version);
        wait_for_level(address, "group.version", group_version);
        let features = "--feature transaction.version --feature group.version";
        let disable = format!("features --bootstrap-server {address} disable {features}");
        assert!(run(&Vec::from_iter(disable.split(' '))).status.success());
        broker.stop();
        assert!(expected.segments(&log_dir) == segments);
    }
}

#[test]
fn a_stopped_cluster_of_2edcb69_opens_whole() {
    let dir = unpack("three-2edcb69.tar.gz");
    let three = Three::new(&dir);
    let expected = Expected {
        topic_ids: &[
            "c5390YHGRVeAmAWY_FXF2Q",
            "yJStZypOR_mpunWyBMGcug",
            "blQc-Hm7R7qEwrLoYClpeQ",
        ],
        settings: SETTINGS_OF_2EDCB69,
        partitions: &[
            ("compacted", 0, 321),
            ("compacted", 1, 279),
            ("plain", 0, 0),
            ("plain", 1, 91),
            ("plain", 2, 1909),
            ("set", 0, 3000),
        ],
        committed: &["readers plain 0 0", "readers plain 2 1234"],
    };
    let segments = expected.segments(&three.log_dirs[0]);
    // The second start follows a kill of all three.
    for address in [1, 2].map(|id| three.layout.broker(id)) {
        let running = three.start();
        assert_served(address, &expected, &segments);
        wait_for_level(address, "transaction.version", "2");
        wait_for_level(address, "group.version", "1");
        wait_for_level(address, "share.version", "2");
        wait_for_level(address, "streams.version", "1");
        assert_consumer_protocol_resumes(address);
        drop(running);
        for log_dir in &three.log_dirs {
            assert!(expected.segments(log_dir) == segments, "{log_dir:?}");
        }
    }
}
