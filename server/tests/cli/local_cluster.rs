//! `highwater cluster` while its nodes end and return.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::os::unix::fs::MetadataExt as _;
use std::process::{Command, Output};

use highwater_host::held_port::HeldPort;
use highwater_storage::log_manager::is_in_use;
use rustix::process::{Pid, Signal, kill_process, test_kill_process};
use tempfile::TempDir;
use test_kit::wait::until;

use super::child::{RunToEnd as _, Running, program};
use super::process::{highwater, reserve_ports, stderr, tool, until_printed};

const NO_MAJORITY: &str = "no majority of controllers";
const RESTART: &str = "start it again with: ";

/// The folder and the ports of a cluster.
pub(super) struct Site {
    pub(super) dir: TempDir,
    first: SocketAddr,
    ports: Vec<HeldPort>,
}

impl Site {
    pub(super) fn new() -> Self {
        let (ports, first) = reserve_ports(10);
        // A printed command has to quote this name.
        let dir = TempDir::with_prefix("a cluster").unwrap();
        Self { dir, first, ports }
    }

    fn command(&self, options: &str) -> Command {
        self.command_with_log(&format!("--log error {options}"))
    }

    pub(super) fn command_with_log(&self, options: &str) -> Command {
        let port = self.first.port().to_string();
        let mut command = highwater(&["cluster", "--port", &port, "--data-dir"]);
        command
            .arg(self.dir.path())
            .args(options.split_whitespace());
        command
    }

    pub(super) fn start(&self, options: &str) -> Running {
        self.start_and_read(options).0
    }

    /// Also returns the output up to the end of the banner.
    fn start_and_read(&self, options: &str) -> (Running, String) {
        let mut cluster = Running::spawn(&mut self.command(options));
        let banner = read_until(&mut cluster, "Ctrl-C stops all");
        (cluster, banner)
    }

    /// Runs `highwater cluster start`.
    pub(super) fn start_nodes(&self, words: &str) -> Output {
        let mut command = highwater(&["cluster", "start", "--data-dir"]);
        command
            .arg(self.dir.path())
            .args(words.split(' '))
            .run_to_end()
    }

    pub(super) fn start_by_hand(&self, node: &str) -> Running {
        let mut command = highwater(&["start"]);
        command.arg(self.dir.path().join(node).with_extension("properties"));
        Running::start(command)
    }

    fn pid(&self, node: &str) -> Pid {
        let file = self.dir.path().join(node).with_extension("pid");
        let pid = fs::read_to_string(file).unwrap().trim().parse().unwrap();
        Pid::from_raw(pid).unwrap()
    }

    pub(super) fn signal(&self, node: &str, signal: Signal) {
        kill_process(self.pid(node), signal).unwrap();
    }

    /// Runs a tool against the first broker.
    pub(super) fn tool(&self, line: &str) -> Result<String, String> {
        tool(&self.first.to_string(), line)
    }

    /// Creates a topic, and waits until the first three brokers know it. Each would tell its creation and its first
    /// change in one line if it learnt of both at once.
    pub(super) fn create(&self, words: &str) {
        self.tool(&format!("topics create {words}")).unwrap();
        let describe = format!("topics describe {}", words.split(' ').next().unwrap());
        for broker in 1..=3 {
            until_printed(|| tool(&self.address(broker), &describe), &["Leader: "]);
        }
    }

    pub(super) fn address(&self, broker: usize) -> String {
        self.ports[2 * (broker - 1)].address().to_string()
    }

    /// Kills a node, and returns what the cluster says about it.
    pub(super) fn kill(&self, cluster: &mut Running, node: &str) -> String {
        self.signal(node, Signal::KILL);
        let report = read_until(cluster, RESTART);
        assert!(!self.dir.path().join(node).with_extension("pid").exists());
        report
    }

    fn until_described(&self, broker: usize, expected: &str) {
        let address = self.address(broker);
        until_printed(|| tool(&address, "topics describe orders"), &[expected]);
    }
}

/// The output up to the end of the line that has `words`.
fn read_until(cluster: &mut Running, words: &str) -> String {
    let mut text = String::new();
    while !text.contains(words) {
        let line = cluster.line();
        assert!(!line.is_empty(), "{words:?} is missing: {text}");
        text += &line;
    }
    text
}

fn restart_as_advised(report: &str) {
    let (_, command) = report.split_once(RESTART).unwrap();
    let started = program("sh").args(["-c", command]).run_to_end();
    assert_says(&printed_by(&started), " is ready on ");
}

#[track_caller]
pub(super) fn printed_by(command: &Output) -> String {
    assert!(command.status.success(), "{}", stderr(command));
    String::from_utf8_lossy(&command.stdout).into_owned()
}

#[track_caller]
pub(super) fn assert_refused(command: &Output, words: &str) {
    assert_eq!(command.status.code(), Some(1));
    assert_says(&stderr(command), words);
}

#[track_caller]
pub(super) fn assert_says(text: &str, words: &str) {
    assert!(text.contains(words), "{words:?} is missing: {text}");
}

#[test]
fn dedicated_controllers_outlive_all_brokers() {
    let site = Site::new();
    let mut cluster = site.start("--controllers 3 --topic orders --override min.insync.replicas=1");
    site.kill(&mut cluster, "broker-1");
    let report = site.kill(&mut cluster, "broker-2");
    assert_says(&report, "1 of 3 brokers and 3 of 3 controllers");
    assert_says(
        &report,
        &format!("connect to {}\n", site.ports[4].address()),
    );
    site.until_described(3, "Isr: 3\t");

    let report = site.kill(&mut cluster, "broker-3");
    assert_says(&report, "all partitions are offline");
    restart_as_advised(&report);
    site.until_described(3, "Leader: 3\t");

    assert_says(&site.kill(&mut cluster, "controller-101"), "keeps working");
    assert_says(&site.kill(&mut cluster, "controller-103"), NO_MAJORITY);
    cluster.stop();
}

#[test]
fn a_node_that_is_started_by_hand_counts_for_the_majority_until_it_ends_again() {
    let site = Site::new();
    let mut cluster = site.start("");
    site.kill(&mut cluster, "broker-1");
    let restarted = site.start_by_hand("broker-1");
    assert_refused(&site.start_nodes("broker-1"), "by hand, stop it first");
    let report = site.kill(&mut cluster, "broker-2");
    assert_says(&report, "2 of 3 controllers");
    assert!(!report.contains(NO_MAJORITY), "{report}");

    drop(restarted);
    let report = read_until(&mut cluster, RESTART);
    assert_says(&report, NO_MAJORITY);
    assert_says(&report, "--controllers 3");
    site.kill(&mut cluster, "broker-3");
    assert_eq!(cluster.wait().0.code(), Some(1));
}

#[test]
fn a_node_that_the_cluster_starts_again_stops_with_the_others() {
    let site = Site::new();
    let mut cluster = site.start("--topic orders");
    for _ in 0..2 {
        restart_as_advised(&site.kill(&mut cluster, "broker-2"));
    }
    let pid = site.pid("broker-2");
    assert_says(
        &printed_by(&site.start_nodes("2")),
        "broker-2 is already running",
    );
    assert_eq!(site.pid("broker-2"), pid);
    cluster.stop();
    assert!(test_kill_process(pid).is_err());
    assert_refused(&site.start_nodes("broker-2"), "no cluster is running in ");
    site.start("").stop();
}

#[test]
fn a_start_right_after_a_signal_waits_for_the_end() {
    let site = Site::new();
    let cluster = site.start("--controllers 1 --brokers 2");
    for signal in [Signal::KILL, Signal::TERM] {
        site.signal("broker-2", signal);
        site.signal("controller-101", Signal::KILL);
        let printed = printed_by(&site.start_nodes("broker-2 controller-101"));
        assert_eq!(printed.matches(" is ready on ").count(), 2, "{printed}");
    }
    cluster.stop();
}

#[test]
fn a_start_that_cannot_work_says_why() {
    let site = Site::new();
    let mut cluster = site.start("--controllers 1 --brokers 1");
    site.kill(&mut cluster, "broker-1");
    let unknown = site.start_nodes("broker-1 broker-2");
    assert_refused(
        &unknown,
        "no node 'broker-2', only broker-1, controller-101",
    );
    let mut with_option = highwater(&["cluster", "--override", "a=b", "start", "broker-1"]);
    assert_refused(&with_option.run_to_end(), "no option but --data-dir");

    let file = site.dir.path().join("broker-1.properties");
    let settings = fs::read_to_string(&file).unwrap();
    fs::write(&file, format!("{settings}num.partitions=many\n")).unwrap();
    assert_refused(&site.start_nodes("broker-1"), "num.partitions");
    fs::write(&file, settings).unwrap();
    printed_by(&site.start_nodes("broker-1"));

    // Its nodes stop by themselves, and its lock ends with it.
    cluster.signal("KILL");
    cluster.wait();
    assert_refused(&site.start_nodes("broker-1"), "no cluster is running in ");
    until("the nodes have stopped", || {
        (["broker-1", "controller-101"].iter())
            .all(|node| !is_in_use(&site.dir.path().join(node)).unwrap())
    });
}

#[test]
fn a_request_without_the_token_starts_nothing() {
    let site = Site::new();
    let mut cluster = site.start("--controllers 1 --brokers 1");
    site.kill(&mut cluster, "broker-1");
    let file = site.dir.path().join("cluster.lock");
    assert_eq!(fs::metadata(&file).unwrap().mode() & 0o077, 0);
    let contact: serde_json::Value = serde_json::from_slice(&fs::read(file).unwrap()).unwrap();
    let mut stream = TcpStream::connect(contact["address"].as_str().unwrap()).unwrap();
    stream
        .write_all(b"{\"token\": \"\", \"start\": [\"1\"]}\n")
        .unwrap();
    assert_eq!(stream.read(&mut [0]).unwrap(), 0);
    assert!(!site.dir.path().join("broker-1.pid").exists());
    cluster.stop();
}

#[test]
fn a_folder_keeps_its_size_and_its_voters() {
    let site = Site::new();
    let cluster = site.start("--brokers 4");
    // Not with `--topic`, which waits only for the brokers that are voters.
    site.create("orders --partitions 4 --replication-factor 1");
    cluster.stop();
    let files = || {
        ["broker-1.properties", "last-run.json"]
            .map(|name| fs::read(site.dir.path().join(name)).unwrap())
    };
    let before = files();
    let refused = site.command("--brokers 2").run_to_end();
    assert_refused(
        &refused,
        "brokers 1 to 3 are this cluster's controllers, and --brokers 2",
    );
    assert_eq!(files(), before);

    // Neither a start that fails nor a smaller one changes the size.
    let failed = site
        .command("--brokers 5 --override num.partitions=many")
        .run_to_end();
    assert_eq!(failed.status.code(), Some(1));
    let (cluster, banner) = site.start_and_read("--brokers 3");
    assert_says(&banner, "Not started: broker-4. ");
    cluster.stop();
    let (cluster, banner) = site.start_and_read("");
    assert_says(&banner, "A cluster of 4 brokers");
    site.until_described(1, "Leader: 4\t");
    cluster.stop();

    // A lost disk does not either, until a run has done without that broker.
    for (options, brokers) in [("", 4), ("--brokers 3", 3), ("", 3)] {
        if site.dir.path().join("broker-4").exists() {
            fs::remove_dir_all(site.dir.path().join("broker-4")).unwrap();
        }
        let (cluster, banner) = site.start_and_read(options);
        assert_says(&banner, &format!("A cluster of {brokers} brokers"));
        cluster.stop();
    }
}

#[test]
fn min_insync_replicas_is_applied_when_it_is_new_or_has_changed() {
    let site = Site::new();
    let defaults = "configs --entity-type brokers --entity-default";
    // The override, the value in effect after the start, and what an operator then sets.
    for (given, in_effect, set) in [
        (None, 1, None),
        (Some(2), 2, Some(3)),
        (Some(2), 3, None),
        (Some(4), 4, None),
        (None, 4, None),
    ] {
        let option = given.map(|value| format!("--override min.insync.replicas={value}"));
        let option = option.unwrap_or_default();
        let failed = site
            .command(&format!(
                "--brokers 1 {option} --override num.partitions=many"
            ))
            .run_to_end();
        assert_eq!(failed.status.code(), Some(1));
        let cluster = site.start(&format!("--brokers 1 {option}"));
        let described = site.tool(&format!("{defaults} --describe")).unwrap();
        assert_says(&described, &format!("  min.insync.replicas={in_effect} "));
        if let Some(value) = set {
            site.tool(&format!(
                "{defaults} --alter --add-config min.insync.replicas={value}"
            ))
            .unwrap();
        }
        cluster.stop();
    }
}

#[test]
fn a_folder_of_an_earlier_release_is_read_from_the_files_of_its_nodes() {
    let site = Site::new();
    let options = "--controllers 1 --override min.insync.replicas=2";
    site.start(&format!("--brokers 2 {options}")).stop();
    fs::remove_file(site.dir.path().join("last-run.json")).unwrap();
    fs::remove_dir_all(site.dir.path().join("broker-2")).unwrap();
    let (cluster, banner) = site.start_and_read(options);
    assert_says(&banner, "A cluster of 2 brokers");
    assert!(!banner.contains("is now 2"), "{banner}");
    cluster.stop();
}

#[test]
fn after_a_restart_the_leaders_are_spread_as_before() {
    let site = Site::new();
    let secure = "--controllers 1 --tls --sasl alice:secret";
    let cluster = site.start(secure);
    let topics = |words: &[&str]| {
        let mut command = highwater(&["topics"]);
        command.args(words).args(["-b", &site.address(1), "-F"]);
        printed_by(
            &command
                .arg(site.dir.path().join("client.properties"))
                .run_to_end(),
        )
    };
    topics(&[
        "create",
        "orders",
        "--replica-assignment",
        "1:2:3,2:3:1,3:1:2",
    ]);
    let is_spread = || {
        let described = topics(&["describe", "orders"]);
        (1..=3).all(|id| described.contains(&format!("Leader: {id}\tReplicas: {id},")))
    };
    cluster.stop();
    let (cluster, banner) =
        site.start_and_read(&format!("{secure} --override min.insync.replicas=2"));
    assert!(!banner.contains("warning"), "{banner}");
    assert_says(&banner, "min.insync.replicas is now 2");
    until("the leaders are spread again", is_spread);
    cluster.stop();
}

#[test]
fn every_node_logs_the_new_leader_and_sums_up_a_large_topic() {
    let site = Site::new();
    let mut cluster = Running::spawn(&mut site.command_with_log("--controllers 1"));
    read_until(&mut cluster, "Ctrl-C stops all");
    site.create("large --partitions 60");
    site.create("payments --replica-assignment 2:1:3");
    site.signal("broker-2", Signal::KILL);
    let mut missing = Vec::new();
    for node in ["broker-1", "broker-3", "controller-101"] {
        missing.push((node, ": payments-0: leader 2 -> 1, epoch 1, ISR 1,3 "));
        missing.push((node, ": large: 60 of 60 partitions changed, 20 of them their leader; now 60 under-replicated "));
    }
    while !missing.is_empty() {
        let line = cluster.line();
        assert!(!line.is_empty(), "{missing:?}");
        missing.retain(|(node, words)| {
            !(line.starts_with(node) && line.contains(" INFO ") && line.contains(words))
        });
    }
    cluster.stop();
}

#[test]
fn a_folder_keeps_its_controllers() {
    for (option, created) in [
        ("", "without --controllers"),
        ("--controllers 3", "with --controllers 3"),
    ] {
        let site = Site::new();
        site.start(&format!("--brokers 1 --topic orders {option}"))
            .stop();
        assert!(
            site.dir
                .path()
                .join("broker-1/.kafka_cleanshutdown")
                .exists()
        );
        let refused = site.command("--brokers 1 --controllers 1").run_to_end();
        assert_eq!(refused.status.code(), Some(1));
        assert_says(&stderr(&refused), created);

        let cluster = site.start("--brokers 1");
        site.until_described(1, "Leader: 1\t");
        cluster.stop();
    }
}

#[test]
fn an_enlarged_cluster_adds_replicas_only_by_the_command_that_it_prints() {
    let site = Site::new();
    let address = site.first.to_string();
    let cluster =
        site.start("--brokers 1 --topic orders --override offsets.topic.num.partitions=2");
    let read = "consume orders -g billing -e";
    tool(&address, read).unwrap();
    cluster.stop();

    let mut cluster = Running::spawn(&mut site.command("--brokers 2"));
    let banner = read_until(&mut cluster, "Ctrl-C stops all");
    let describe = || tool(&address, "topics describe __consumer_offsets");
    until_printed(describe, &["ReplicationFactor: 1"]);
    let command = banner.lines().find(|line| line.contains(" rebalance "));
    let added = program("sh")
        .args(["-c", command.expect(&banner)])
        .run_to_end();
    assert!(added.status.success(), "{}", stderr(&added));
    until_printed(describe, &["ReplicationFactor: 2"]);
}

#[test]
fn a_controller_without_its_directory_is_still_part_of_the_cluster() {
    let site = Site::new();
    site.start("--brokers 1 --controllers 3").stop();
    fs::remove_dir_all(site.dir.path().join("controller-103")).unwrap();
    let refused = site.command("--brokers 1 --controllers 2").run_to_end();
    assert_says(&stderr(&refused), "with --controllers 3");
}

#[test]
fn dedicated_controllers_are_secured_like_the_brokers() {
    let site = Site::new();
    let cluster =
        site.start("--brokers 1 --controllers 1 --tls --sasl alice:secret --topic orders");
    let settings = fs::read_to_string(site.dir.path().join("controller-101.properties")).unwrap();
    assert_says(&settings, "CONTROLLER:SASL_SSL");
    cluster.stop();
}

#[test]
fn the_controllers_stop_if_no_broker_starts() {
    let site = Site::new();
    let output = site
        .command("--brokers 1 --controllers 1 --records missing.jsonl")
        .run_to_end();
    assert_eq!(output.status.code(), Some(1));
    assert_says(
        &String::from_utf8_lossy(&output.stdout),
        "no broker is left running",
    );
}
