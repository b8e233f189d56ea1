//! Controllers that lost metadata are refused, and `recover-metadata` brings topics and records back.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Command, Output};

use test_kit::http::HttpClient;

use super::child::{RunToEnd as _, Running, program};
use super::layout::Layout;
use super::process::{highwater, printed, reserve_port, stderr, until_printed};

const HINT: &str = "highwater recover-metadata";

/// Nodes 1 to 3, with their data in directories named after them.
struct Cluster {
    /// First, so that the nodes are killed before their data is removed.
    running: BTreeMap<usize, Running>,
    root: tempfile::TempDir,
    layout: Layout,
}

impl Cluster {
    fn new(brokers: &[usize], controllers: &[usize]) -> Self {
        let layout = Layout::new(brokers, controllers);
        let root = tempfile::tempdir().expect("a directory");
        for id in layout.ids() {
            let text = format!("{}\nlog.dirs={id}\n", layout.properties(id));
            fs::write(root.path().join(format!("{id}.properties")), text).expect("written");
        }
        Self {
            root,
            layout,
            running: BTreeMap::new(),
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.root.path().join(name)
    }

    fn command(&self, line: &str) -> Command {
        let mut command = highwater(&line.split(' ').collect::<Vec<_>>());
        command.current_dir(self.root.path());
        command
    }

    fn run(&self, line: &str) -> String {
        succeeded(self.command(line).run_to_end())
    }

    fn assert_refused(&self, line: &str, reason: &str) {
        let output = self.command(line).run_to_end();
        assert_eq!(output.status.code(), Some(1), "{line}");
        assert!(stderr(&output).contains(reason), "{}", stderr(&output));
    }

    fn node(&self, id: usize) -> Command {
        self.command(&format!(
            "start {id}.properties --cluster-id 5L6g3nShT-eMCtK--X86sw"
        ))
    }

    fn start(&mut self, ids: &[usize]) {
        let started = Running::start_all(ids.iter().map(|id| self.node(*id)));
        self.running.extend(ids.iter().copied().zip(started));
    }

    fn kill(&mut self, ids: &[usize]) {
        for id in ids {
            self.running.remove(id);
        }
    }

    fn tool(&self, id: usize, line: &str) -> String {
        format!("{line} --bootstrap-server {}", self.layout.broker(id))
    }

    fn create(&self, id: usize, topic: &str, replicas: &str) {
        self.run(&self.tool(
            id,
            &format!("topics --create --topic {topic} --replica-assignment {replicas}"),
        ));
        until_printed(|| printed(&self.tool(id, "topics --list")), &[topic]);
    }

    fn produce(&self, topic: &str, lines: &str) {
        fs::write(self.path("input"), lines).expect("written");
        let mut command = self.command(&self.tool(
            1,
            &format!("console-producer --topic {topic} --message-send-max-retries 1000"),
        ));
        command.stdin(File::open(self.path("input")).expect("opened"));
        succeeded(command.run_to_end());
    }

    fn assert_records(&self, topic: &str, lines: &str) {
        let count = lines.lines().count();
        let line = format!(
            "console-consumer --topic {topic} --partition 0 --offset earliest --max-messages {count} --timeout-ms 60000"
        );
        assert_eq!(self.run(&self.tool(2, &line)), lines);
    }

    fn metadata_log(&self, dir: &str) -> Vec<u8> {
        fs::read(
            self.path(dir)
                .join("__cluster_metadata-0/00000000000000000000.log"),
        )
        .expect("read")
    }
}

fn succeeded(output: Output) -> String {
    assert!(output.status.success(), "{}", stderr(&output));
    String::from_utf8(output.stdout).expect("text")
}

#[test]
fn two_emptied_nodes_are_rebuilt_from_the_third() {
    let mut cluster = Cluster::new(&[1, 2, 3], &[1, 2, 3]);
    cluster.start(&[1, 2, 3]);
    let before_topic = cluster.metadata_log("1");
    cluster.create(1, "orders", "2:3:1");
    cluster.create(1, "elsewhere", "2:3,1:2,3:2");
    cluster.produce("orders", "a\nb\n");
    cluster.assert_refused("recover-metadata 1 2 3", "is in use");
    cluster.kill(&[1, 2, 3]);
    for dir in ["2", "3"] {
        fs::remove_dir_all(cluster.path(dir)).expect("removed");
    }
    // After a power cut only the quorum's log has the topic.
    fs::write(
        cluster.path("1/__cluster_metadata-0/00000000000000000000.log"),
        &before_topic,
    )
    .expect("written");

    cluster.assert_refused("recover-metadata 1 2 3", "give its node.id");
    cluster.assert_refused("recover-metadata 1 1", "named twice");
    cluster.assert_refused("recover-metadata 2=1", "belongs to node 1");
    cluster.assert_refused("recover-metadata 2=2", "none of these");
    cluster.assert_refused("recover-metadata 1 --lost-data 7", "no broker 7");
    let plan = cluster.run("recover-metadata 1 2=2 3=3 --dry-run");
    for line in [
        "--lost-data 2,3\n",
        "taken to have their partitions: 1\nNo copy is left of 2 partitions",
        ":\n  elsewhere: 0,2\nDry run",
    ] {
        assert!(plan.contains(line), "{plan}");
    }
    assert!(!cluster.path("2").exists());

    // Node 3 as if it were on another machine; and a repeated run comes to the same.
    cluster.run("recover-metadata 3=3 --from 1 --lost-data 2,3");
    let first = cluster.run("recover-metadata 1 2=2 --lost-data 3");
    let again = cluster.run("recover-metadata 1 2 3");
    assert_eq!(first.lines().last(), again.lines().last());
    assert_eq!(cluster.metadata_log("1/metadata-backup.1"), before_topic);
    cluster.start(&[1, 2, 3]);
    cluster.produce("orders", "c\n");
    cluster.assert_records("orders", "a\nb\nc\n");
}

#[test]
fn a_restored_controller_is_refused_and_rebuilt_from_a_broker() {
    let mut cluster = Cluster::new(&[1, 2], &[3]);
    cluster.start(&[3, 1, 2]);
    cluster.kill(&[2, 3]);
    let copied = program("cp")
        .arg("-r")
        .args([cluster.path("3"), cluster.path("backup")])
        .run_to_end()
        .status;
    assert!(copied.success());
    cluster.start(&[3]);
    cluster.create(1, "orders", "1");
    cluster.produce("orders", "a\nb\n");
    cluster.kill(&[1, 3]);
    fs::remove_dir_all(cluster.path("3")).expect("removed");
    fs::rename(cluster.path("backup"), cluster.path("3")).expect("restored");

    // The same epoch again, with more records.
    cluster.start(&[3, 2]);
    cluster.create(2, "other", &["2"; 30].join(","));
    let log = cluster.metadata_log("1");
    cluster.assert_refused("start 1.properties", HINT);
    assert_eq!(cluster.metadata_log("1"), log);
    cluster.kill(&[2, 3]);

    cluster.assert_refused("recover-metadata 1 2 3", "different histories");
    // The source itself need not be rebuilt: it fetches what it lacks.
    cluster.run("recover-metadata 2 3 --from 1");
    cluster.start(&[3, 1, 2]);
    cluster.produce("orders", "c\n");
    cluster.assert_records("orders", "a\nb\nc\n");
    assert_eq!(
        cluster.run(&cluster.tool(2, "topics --list --exclude-internal")),
        "orders\n"
    );
}

#[test]
fn the_most_complete_replica_leads_whatever_the_copy_says_of_the_isr() {
    let mut cluster = Cluster::new(&[1, 2], &[3]);
    cluster.start(&[3, 1, 2]);
    cluster.create(2, "orders", "2:1");
    cluster.produce("orders", "a\n");
    // In the copy of broker 2, it leads for ever.
    cluster.kill(&[2]);
    let describe = cluster.tool(1, "topics --describe --topic orders");
    until_printed(|| printed(&describe), &["Leader: 1"]);
    cluster.produce("orders", "b\n");
    cluster.kill(&[1, 3]);
    for dir in ["1/__cluster_metadata-0", "3"] {
        fs::remove_dir_all(cluster.path(dir)).expect("removed");
    }
    cluster.run("recover-metadata 1 2 3=3");
    cluster.start(&[3, 2]);
    cluster.start(&[1]);
    cluster.produce("orders", "c\n");
    cluster.assert_records("orders", "a\nb\nc\n");
}

#[test]
fn nodes_with_records_but_no_metadata_start_no_new_cluster() {
    let mut cluster = Cluster::new(&[1, 2, 3], &[1, 2, 3]);
    cluster.start(&[1, 2, 3]);
    cluster.create(1, "orders", "1:2:3");
    cluster.produce("orders", "a\n");
    cluster.kill(&[1, 2, 3]);
    for dir in ["2", "3"] {
        fs::remove_dir_all(cluster.path(dir).join("__cluster_metadata-0")).expect("removed");
    }
    let emptied = [2, 3].map(|id| Running::spawn(&mut cluster.node(id)));
    for node in &emptied {
        node.until_logged(HINT);
    }
    drop(emptied);
    // Node 1 keeps its old quorum log, and installs the snapshot.
    cluster.run("recover-metadata 2 3 --from 1");
    cluster.start(&[1, 2, 3]);
    cluster.assert_records("orders", "a\n");
}

#[test]
fn nodes_of_three_keep_their_data_without_meta_properties() {
    let mut cluster = Cluster::new(&[1, 2, 3], &[1, 2, 3]);
    cluster.start(&[1, 2, 3]);
    cluster.create(1, "orders", "1:2:3");
    cluster.create(1, "alone", "2");
    cluster.produce("orders", "a\n");
    cluster.produce("alone", "a\n");
    cluster.kill(&[1, 2, 3]);
    for id in [1, 2, 3] {
        fs::remove_file(cluster.path(&format!("{id}/meta.properties"))).expect("removed");
        cluster.assert_refused(&format!("start {id}.properties"), "of the other nodes");
        cluster.run(&format!(
            "storage format --ignore-formatted --cluster-id 5L6g3nShT-eMCtK--X86sw --config {id}.properties"
        ));
    }
    cluster.start(&[1, 2, 3]);
    for topic in ["orders", "alone"] {
        cluster.produce(topic, "b\n");
        cluster.assert_records(topic, "a\nb\n");
    }
}

#[test]
fn a_restored_registry_gives_no_id_of_a_lost_schema_to_another() {
    let mut cluster = Cluster::new(&[1], &[1]);
    let (_reserved, registry) = reserve_port();
    let settings = fs::read_to_string(cluster.path("1.properties")).expect("read");
    let settings = format!("{settings}schema.registry.listeners={registry}\n");
    fs::write(cluster.path("1.properties"), settings).expect("written");
    let register = |cluster: &mut Cluster, name: &str| {
        cluster.start(&[1]);
        let body = serde_json::json!({"schema": format!("{name:?}")}).to_string();
        let mut client = HttpClient::connect(registry).expect("connected");
        let answer = client.call(&format!("POST /subjects/{name}/versions"), &body);
        let answer = answer.and_then(|it| it.json()).expect("JSON");
        cluster.kill(&[1]);
        answer["id"].as_i64().expect("an id")
    };
    assert_eq!(register(&mut cluster, "int"), 1);
    let mut copy = program("cp");
    copy.args(["-R", "1", "backup"])
        .current_dir(cluster.root.path());
    succeeded(copy.run_to_end());
    assert_eq!(register(&mut cluster, "long"), 2);

    fs::remove_dir_all(cluster.path("1")).expect("removed");
    fs::rename(cluster.path("backup"), cluster.path("1")).expect("restored");
    cluster.run("recover-metadata 1");
    let first = register(&mut cluster, "string");
    assert!((1_000_002..11_000_002).contains(&first), "{first}");
    assert_eq!(register(&mut cluster, "bytes"), first + 1);
}

#[test]
fn a_new_producer_commits_although_its_coordinator_has_an_older_backup_than_its_partition() {
    const STATE_LOG: &str = "1/__transaction_state-0";
    let mut cluster = Cluster::new(&[1], &[1]);
    let settings = fs::read_to_string(cluster.path("1.properties")).expect("read");
    let settings = format!("{settings}transaction.state.log.num.partitions=1\n");
    fs::write(cluster.path("1.properties"), settings).expect("written");
    let commit = cluster.tool(
        1,
        "producer-perf-test --topic orders --num-records 1 --throughput -1 --payload-monotonic --transactional-id shop",
    );
    let assert_committed = |cluster: &Cluster, count: usize| {
        let read = format!(
            "console-consumer --topic orders --partition 0 --offset earliest --isolation-level read_committed \
             --max-messages {count} --timeout-ms 60000"
        );
        assert_eq!(cluster.run(&cluster.tool(1, &read)), "0\n".repeat(count));
    };
    cluster.start(&[1]);
    cluster.create(1, "orders", "1");
    cluster.run(&commit);
    cluster.kill(&[1]);
    let mut copy = program("cp");
    copy.args(["-R", STATE_LOG, "backup"])
        .current_dir(cluster.root.path());
    succeeded(copy.run_to_end());

    cluster.start(&[1]);
    for _ in 0..3 {
        cluster.run(&commit);
    }
    assert_committed(&cluster, 4);
    cluster.kill(&[1]);

    fs::remove_dir_all(cluster.path(STATE_LOG)).expect("removed");
    fs::rename(cluster.path("backup"), cluster.path(STATE_LOG)).expect("restored");
    cluster.run("recover-metadata 1");
    cluster.start(&[1]);
    for count in [5, 6] {
        cluster.run(&commit);
        assert_committed(&cluster, count);
    }
}
