//! Data that earlier releases wrote opens with every record, setting and offset.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use bytes::Bytes;
use highwater_storage::record_batch::{Batches, DecompressLimits, decode_records};
use tempfile::TempDir;

use super::process::{Running, highwater, reserve_port, run, stderr};

const PARTITIONS: [(&str, u8); 6] = [
    ("compacted", 0),
    ("compacted", 1),
    ("plain", 0),
    ("plain", 1),
    ("plain", 2),
    ("set", 0),
];
/// The dynamic settings in both archives, by the arguments that describe them.
const SETTINGS: [(&str, &str); 4] = [
    ("topics --entity-name plain", ""),
    (
        "topics --entity-name compacted",
        "cleanup.policy=compact min.cleanable.dirty.ratio=0.01 segment.bytes=1048576",
    ),
    (
        "topics --entity-name set",
        "max.message.bytes=2000000 retention.ms=-1 segment.bytes=1048576",
    ),
    (
        "brokers --entity-default",
        "log.cleaner.threads=2 min.insync.replicas=1",
    ),
];

/// What the release that wrote an archive reports for it.
struct Expected {
    topic_ids: [&'static str; 3],
    /// In the order of `PARTITIONS`.
    end_offsets: [usize; 6],
    /// Topic, partition and offset.
    committed: &'static [&'static str],
    /// The segments as they are in the archive, in the order of `PARTITIONS`.
    segments: [Vec<u8>; 6],
}

fn unpack(name: &str) -> TempDir {
    let dir = tempfile::tempdir().expect("a directory");
    let archive = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/data")
        .join(name);
    let status = Command::new("tar")
        .arg("xzf")
        .arg(archive)
        .current_dir(&dir)
        .status();
    assert!(status.expect("tar runs").success());
    dir
}

fn segments(log_dir: &Path) -> [Vec<u8>; 6] {
    PARTITIONS.map(|(topic, partition)| {
        let path = log_dir.join(format!("{topic}-{partition}/00000000000000000000.log"));
        std::fs::read(path).expect("the segment")
    })
}

fn start(mut command: Command, log_dir: &Path, overrides: &[&str]) -> Running {
    let log_dirs = format!("log.dirs={}", log_dir.display());
    // The data gets older, and must not expire.
    let common = [
        &log_dirs,
        "log.retention.ms=-1",
        "offsets.retention.minutes=2147483647",
    ];
    for setting in common.iter().chain(overrides) {
        command.args(["--override", setting]);
    }
    Running::start(command)
}

fn tool(broker: SocketAddr, arguments: &str) -> String {
    let line = format!("{arguments} --bootstrap-server {broker}");
    let output = run(&line.split_whitespace().collect::<Vec<_>>());
    assert!(output.status.success(), "{line}: {}", stderr(&output));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// The records of a segment as the console consumer prints them.
fn printed_records(segment: &[u8]) -> Vec<String> {
    let text = |bytes: Option<Bytes>| {
        String::from_utf8_lossy(bytes.as_deref().unwrap_or(b"null")).into_owned()
    };
    let mut lines = Vec::new();
    for batch in Batches::new(segment) {
        let batch = Bytes::copy_from_slice(batch.expect("a batch").1);
        for record in decode_records(&batch, DecompressLimits::default()).expect("records") {
            let record = record.expect("a record");
            let (key, value) = (text(record.key), text(record.value));
            lines.push(format!(
                "CreateTime:{}\tOffset:{}\t{key}\t{value}",
                record.timestamp, record.offset
            ));
        }
    }
    lines
}

fn wait_until_in_sync(broker: SocketAddr) {
    let deadline = Instant::now() + Duration::from_secs(120);
    for filter in ["unavailable", "under-replicated"] {
        loop {
            let partitions = tool(broker, &format!("topics --describe --{filter}-partitions"));
            if partitions.trim().is_empty() {
                break;
            }
            assert!(Instant::now() < deadline, "{filter}: {partitions}");
            std::thread::sleep(Duration::from_millis(200));
        }
    }
}

fn wait_for_level(broker: SocketAddr, feature: &str, level: &str) {
    let deadline = Instant::now() + Duration::from_secs(120);
    loop {
        let output = run(&[
            "features",
            "--bootstrap-server",
            &broker.to_string(),
            "describe",
        ]);
        let text = String::from_utf8_lossy(&output.stdout);
        let mut words = text.split_whitespace().skip_while(|word| *word != feature);
        if words.nth(6) == Some(level) {
            return;
        }
        assert!(Instant::now() < deadline, "{text}{}", stderr(&output));
        std::thread::sleep(Duration::from_millis(50));
    }
}

fn assert_served(broker: SocketAddr, expected: &Expected) {
    wait_until_in_sync(broker);
    let topics = tool(broker, "topics --describe --exclude-internal");
    for id in expected.topic_ids {
        assert!(topics.contains(id), "{id} in {topics}");
    }
    for (entity, settings) in SETTINGS {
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
    for (index, (topic, partition)) in PARTITIONS.into_iter().enumerate() {
        let count = expected.end_offsets[index];
        end_offsets.push(format!("{topic}:{partition}:{count}\n"));
        let stored = printed_records(&expected.segments[index]);
        assert_eq!(stored.len(), count);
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
        assert!(consumed.lines().eq(&stored), "{topic}-{partition} differs");
    }
    assert_eq!(
        tool(broker, "get-offsets --exclude-internal-topics"),
        end_offsets.concat()
    );
    let group = tool(
        broker,
        "consumer-groups --describe --group readers --timeout 60000",
    );
    let rows = group
        .lines()
        .filter_map(|line| line.strip_prefix("readers"));
    let mut committed: Vec<_> = rows
        .map(|row| row.split_whitespace().collect::<Vec<_>>()[..3].join(" "))
        .collect();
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

#[test]
fn a_killed_broker_of_2edcb69_opens_whole() {
    let dir = unpack("one-2edcb69.tar.gz");
    let log_dir = dir.path().join("one");
    let expected = Expected {
        topic_ids: [
            "TD4Fh6LQRFq9WLGr9FJjCg",
            "PxKTTltCTGaPC8JQM8rARg",
            "39Lh0fbMSUqJ-TYwOYl9RQ",
        ],
        end_offsets: [321, 279, 0, 1216, 784, 3000],
        committed: &["plain 0 0", "plain 1 1216", "plain 2 18"],
        segments: segments(&log_dir),
    };
    let (_reserved, address) = reserve_port();
    // The second start reads what the first has made of the files.
    for (transaction_version, group_version) in [("2", "1"), ("0", "0")] {
        let broker = start(
            highwater(&["start"]),
            &log_dir,
            &[&format!("listeners=PLAINTEXT://{address}")],
        );
        assert_served(address, &expected);
        // The features are new to this folder. Turned off by the operator, they stay off.
        wait_for_level(address, "transaction.version", transaction_version);
        wait_for_level(address, "group.version", group_version);
        let features = "--feature transaction.version --feature group.version";
        let disable = format!("features --bootstrap-server {address} disable {features}");
        assert!(run(&Vec::from_iter(disable.split(' '))).status.success());
        broker.stop();
        assert!(segments(&log_dir) == expected.segments);
    }
}

#[test]
fn a_stopped_cluster_of_2edcb69_opens_whole() {
    let dir = unpack("three-2edcb69.tar.gz");
    let nodes = [0, 1, 2];
    let log_dirs = nodes.map(|node| dir.path().join(format!("three/broker-{}", node + 1)));
    let expected = Expected {
        topic_ids: [
            "c5390YHGRVeAmAWY_FXF2Q",
            "yJStZypOR_mpunWyBMGcug",
            "blQc-Hm7R7qEwrLoYClpeQ",
        ],
        end_offsets: [321, 279, 0, 91, 1909, 3000],
        committed: &["plain 0 0", "plain 2 1234"],
        segments: segments(&log_dirs[0]),
    };
    let (brokers, controllers) = (nodes.map(|_| reserve_port()), nodes.map(|_| reserve_port()));
    let voters = nodes
        .map(|node| format!("{}@{}", node + 1, controllers[node].1))
        .join(",");
    let start_node = |node: usize| {
        let (broker, controller) = (brokers[node].1, controllers[node].1);
        let mut command = highwater(&["start"]);
        command.arg(log_dirs[node].with_extension("properties"));
        start(
            command,
            &log_dirs[node],
            &[
                &format!("controller.quorum.voters={voters}"),
                &format!("listeners=PLAINTEXT://{broker},CONTROLLER://{controller}"),
                &format!("advertised.listeners=PLAINTEXT://{broker}"),
            ],
        )
    };
    // The second start follows a kill of all three.
    for (_, address) in &brokers[..2] {
        let running = std::thread::scope(|scope| {
            nodes
                .map(|node| scope.spawn(move || start_node(node)))
                .map(|thread| thread.join().expect("ready"))
        });
        assert_served(*address, &expected);
        wait_for_level(*address, "transaction.version", "2");
        wait_for_level(*address, "group.version", "1");
        assert_consumer_protocol_resumes(*address);
        drop(running);
        for log_dir in &log_dirs {
            assert!(segments(log_dir) == expected.segments, "{log_dir:?}");
        }
    }
}
