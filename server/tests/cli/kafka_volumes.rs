//! Data directories that Apache Kafka 3 wrote open whole, or are refused by name. `tests/data/README.md` says what
//! they hold.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use tempfile::TempDir;

use super::child::{RunToEnd as _, Running};
use super::layout::Layout;
use super::process::{self, highwater, stderr};
use super::stored_data::{tool, wait_for_level, wait_until_in_sync};
use super::stored_nodes::{SCRAM, unpack};

const CLUSTER_ID: &str = "5L6g3nShT-eMCtK--X86sw";
const METADATA: &str = "1a/__cluster_metadata-0";
/// Between the timestamps of the records in `archive` and all others.
const YEAR_2023_MS: u128 = 1_700_000_000_000;

/// The nodes of an archive, each with a properties file `ID.properties`.
struct Nodes {
    _unpacked: TempDir,
    root: PathBuf,
    layout: Layout,
}

impl Nodes {
    fn single(archive: &str) -> Self {
        Self::new(archive, ".", &[1], &[1])
    }

    fn new(archive: &str, folder: &str, brokers: &[usize], controllers: &[usize]) -> Self {
        let unpacked = unpack(archive);
        let root = unpacked.path().join(folder);
        let layout = Layout::new(brokers, controllers).with_logins();
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        // The default retention would delete the records of `archive` at once, and never any others.
        let retention_ms = now.expect("a time").as_millis() - YEAR_2023_MS;
        for id in layout.ids() {
            let mut dirs = vec![format!("{id}a"), format!("{id}b")];
            dirs.retain(|dir| root.join(dir).exists());
            let text = format!(
                "{}
                 log.dirs={}
                 authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
                 super.users=User:ANONYMOUS
                 log.retention.ms={retention_ms}
                 log.initial.task.delay.ms=0
                 log.retention.check.interval.ms=100
                 offsets.retention.minutes=2147483647
                 broker.heartbeat.interval.ms=250
                 {}",
                layout.properties(id),
                dirs.join(","),
                SCRAM.join("\n")
            );
            fs::write(root.join(format!("{id}.properties")), text).expect("written");
        }
        Self {
            _unpacked: unpacked,
            root,
            layout,
        }
    }

    fn command(&self, line: &str) -> Command {
        let mut command = highwater(&Vec::from_iter(line.split(' ')));
        command.current_dir(&self.root);
        command
    }

    fn run(&self, line: &str) {
        let output = self.command(line).run_to_end();
        assert!(output.status.success(), "{line}: {}", stderr(&output));
    }

    /// Runs a command that must fail for `reason`, and returns all that it said.
    fn refusal(&self, line: &str, reason: &str) -> String {
        let output = self.command(line).run_to_end();
        let text = stderr(&output);
        assert_eq!(output.status.code(), Some(1), "{line}: {text}");
        assert!(text.contains(reason), "{line}: {text}");
        text
    }

    fn start(&self) -> Vec<Running> {
        let start = |id| self.command(&format!("start {id}.properties"));
        Running::start_all(self.layout.ids().into_iter().map(start))
    }

    fn tool(&self, line: &str) -> String {
        tool(self.layout.broker(1), line)
    }

    fn remove(&self, file: &str) {
        fs::remove_file(self.root.join(file)).expect("removed");
    }

    /// Leaves only the metadata log. The snapshot at offset 0 has no metadata.
    fn remove_snapshots(&self) {
        for file in files(&self.root.join(METADATA)).into_keys() {
            let name = file.to_string_lossy();
            if name.ends_with(".checkpoint") && !name.ends_with("-0000000000.checkpoint") {
                fs::remove_file(file).expect("removed");
            }
        }
    }

    fn assert_records(&self) {
        wait_until_in_sync(self.layout.broker(1));
        let consume = |topic: &str, count: usize| {
            let range = format!("--offset earliest --max-messages {count} --timeout-ms 60000");
            let isolation = "--isolation-level read_committed";
            self.tool(&format!(
                "console-consumer --topic {topic} --partition 0 {range} {isolation}"
            ))
        };
        let plain = String::from_iter((0..60).step_by(3).map(|index| format!("v{index}\n")));
        assert_eq!(consume("plain", 20), plain);
        assert_eq!(consume("ledger", 5), "kept0\nkept2\nkept4\nkept6\nkept8\n");
        assert_eq!(consume("archive", 3), "old0\nold1\nold2\n");
        assert_eq!(
            self.tool("get-offsets --topic-partitions compacted,ledger,plain"),
            "compacted:0:15\nledger:0:12\nledger:1:12\nplain:0:20\nplain:1:20\nplain:2:20\n"
        );
    }

    fn assert_whole(&self) {
        self.assert_records();
        let groups = self.tool("consumer-groups --describe --all-groups --timeout 60000");
        let rows = groups.lines().filter(|line| line.contains(" plain "));
        let rows = rows.map(|row| Vec::from_iter(row.split_whitespace().take(4)).join(" "));
        let mut committed = Vec::from_iter(rows);
        committed.sort();
        assert_eq!(
            committed.join(", "),
            "auditors plain 0 5, readers plain 0 7, readers plain 1 8, readers plain 2 9"
        );
        for (line, expected) in [
            ("transactions describe --transactional-id books", "Complete"),
            ("configs --describe --topic archive", "retention.ms=-1"),
            ("configs --describe --client slow", "byte_rate=4096.0"),
            ("configs --describe --broker-defaults", "cleaner.threads=2"),
            ("acls --list --topic archive", "WRITE, permissionType=DENY"),
        ] {
            let printed = self.tool(line);
            assert!(printed.contains(expected), "{line}: {printed}");
        }
        let file = self.root.join("client.properties");
        let settings = "security.protocol=SASL_PLAINTEXT
            sasl.mechanism=SCRAM-SHA-256
            sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
                username=app password=example;";
        fs::write(&file, settings).expect("written");
        let line = format!("topics --list --command-config {}", file.display());
        let allowed = process::tool(&self.layout.login(1).to_string(), &line);
        assert_eq!(allowed.as_deref(), Ok("plain\n"));
        wait_for_level(self.layout.broker(1), "group.version", "1");
    }

    /// The first start adds a topic and is killed, and the second finds everything.
    fn assert_opens_twice(&self) {
        let running = self.start();
        self.assert_whole();
        self.tool("topics --create --topic later");
        drop(running);
        let _running = self.start();
        self.assert_whole();
        self.tool("topics --describe --topic later");
    }
}

/// Every file below `dir` with its content.
fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(dir).expect("listed") {
        let path = entry.expect("listed").path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.insert(path.clone(), fs::read(path).expect("read"));
        }
    }
    found
}

#[test]
fn a_stopped_node_of_kafka_3_6_opens_whole() {
    Nodes::single("kafka-3.6.1.tar.gz").assert_opens_twice();
}

#[test]
fn a_killed_node_of_kafka_3_9_opens_whole() {
    Nodes::single("kafka-3.9.1.tar.gz").assert_opens_twice();
}

#[test]
fn the_metadata_log_of_kafka_3_is_enough_without_a_snapshot() {
    for archive in ["kafka-3.6.1.tar.gz", "kafka-3.9.1.tar.gz"] {
        let nodes = Nodes::single(archive);
        nodes.remove_snapshots();
        let _running = nodes.start();
        nodes.assert_whole();
    }
}

#[test]
fn a_torn_end_of_kafkas_metadata_log_needs_no_operator() {
    let nodes = Nodes::single("kafka-3.9.1.tar.gz");
    nodes.remove_snapshots();
    let segment = nodes.root.join(METADATA).join("00000000000000000000.log");
    let bytes = fs::read(&segment).expect("read");
    fs::write(&segment, &bytes[..bytes.len() - 5]).expect("written");
    fs::write(nodes.root.join("1a/recovery-point-offset-checkpoint"), "").expect("written");
    let _running = nodes.start();
    nodes.assert_records();
}

#[test]
fn a_directory_that_kafka_3_has_only_formatted_keeps_its_users() {
    let nodes = Nodes::single("kafka-3.9.1-formatted.tar.gz");
    let _running = nodes.start();
    let users = nodes.tool("configs --describe --entity-type users");
    assert!(users.contains("'alice' are SCRAM"), "{users}");
}

#[test]
fn three_controllers_of_kafka_open_after_their_quorum_is_rebuilt() {
    let nodes = Nodes::new("kafka-3.6.1-three.tar.gz", ".", &[1, 2, 3], &[1, 2, 3]);
    nodes.refusal("start 1.properties", "highwater recover-metadata");
    nodes.run("recover-metadata 1a 2a 3a");
    let _running = nodes.start();
    nodes.assert_whole();
}

#[test]
fn a_cluster_that_was_migrated_from_zookeeper_opens_whole() {
    let nodes = Nodes::new("kafka-3.9.1-zookeeper.tar.gz", "migrated", &[1], &[100]);
    let _running = nodes.start();
    nodes.assert_whole();
}

#[test]
fn zookeeper_and_an_unfinished_migration_are_refused_untouched() {
    for (folder, ids, reason) in [
        ("zookeeper", &[1][..], "a ZooKeeper broker"),
        ("migrating", &[1, 100], "migration from ZooKeeper"),
    ] {
        let nodes = Nodes::new("kafka-3.9.1-zookeeper.tar.gz", folder, &[1], &[100]);
        let before = files(&nodes.root);
        for id in ids {
            let start = format!("start {id}.properties");
            for line in [
                format!(
                    "{start} --override authorizer.class.name=kafka.security.authorizer.AclAuthorizer"
                ),
                format!("storage format -g -t {CLUSTER_ID} -c {id}.properties"),
                start,
            ] {
                assert!(nodes.refusal(&line, reason).contains("MirrorMaker 2"));
            }
        }
        assert!(files(&nodes.root) == before, "{folder} was changed");
    }
}

#[test]
fn a_sole_controller_does_not_start_on_a_part_of_its_metadata() {
    for (has_run, reason) in [(false, "cannot be read"), (true, "are lost or damaged")] {
        let nodes = Nodes::single("kafka-3.9.1.tar.gz");
        nodes.remove_snapshots();
        if has_run {
            drop(nodes.start());
        }
        let segment = nodes.root.join(METADATA).join("00000000000000000000.log");
        let mut bytes = fs::read(&segment).expect("read");
        let key = b"retention.ms";
        let position = bytes.windows(key.len()).position(|bytes| bytes == key);
        bytes[position.expect("the setting of `archive`")] ^= 1;
        fs::write(&segment, bytes).expect("written");
        let archive = files(&nodes.root.join("1a/archive-0"));
        // The first attempt has truncated the log.
        for _ in 0..2 {
            nodes.refusal("start 1.properties", reason);
        }
        assert!(files(&nodes.root.join("1a/archive-0")) == archive);
        if has_run {
            nodes.run("recover-metadata 1a");
        } else {
            nodes.remove(&format!("{METADATA}/00000000000000000000.log.1.damaged"));
        }
        drop(nodes.start());
    }
}

#[test]
fn the_advice_for_a_lost_or_corrupt_meta_properties_keeps_the_data() {
    let nodes = Nodes::single("kafka-3.6.1.tar.gz");
    let assert_served = || {
        let _running = nodes.start();
        nodes.assert_records();
    };
    assert_served();

    fs::write(nodes.root.join("1b/meta.properties"), "").expect("written");
    let format = format!("storage format --ignore-formatted --cluster-id {CLUSTER_ID} --config");
    let advice = format!("remove that file and run `highwater {format} FILE`");
    nodes.refusal("start 1.properties", &advice);
    nodes.refusal(&format!("{format} 1.properties"), &advice);
    nodes.remove("1b/meta.properties");
    nodes.refusal("start 1.properties", &format);
    nodes.refusal("storage format -g -t other -c 1.properties", "cluster.id");
    nodes.run(&format!("{format} 1.properties"));
    assert_served();

    nodes.remove("1a/meta.properties");
    nodes.remove("1b/meta.properties");
    let other = "node.id=2\nlog.dirs=1a,1b";
    fs::write(nodes.root.join("other.properties"), other).expect("written");
    nodes.refusal(
        &format!("{format} other.properties"),
        "not among the brokers",
    );
    let lines = "`version=1`, `cluster.id=ID` and `node.id=1`";
    nodes.refusal("start 1.properties", lines);
    for dir in ["1a", "1b"] {
        let text = "version=1\ncluster.id=any\nnode.id=1\n";
        fs::write(nodes.root.join(dir).join("meta.properties"), text).expect("written");
    }
    assert_served();
}
