//! `highwater cluster` while its nodes end and return.

use std::fs;
use std::net::SocketAddr;
use std::process::Command;

use highwater_host::held_port::HeldPort;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use test_kit::wait::until_ok;

use super::child::{RunToEnd as _, Running, program};
use super::process::{highwater, reserve_ports, stderr, tool, until_printed};

const NO_MAJORITY: &str = "no majority of controllers";
const RESTART: &str = "start it again with: ";

/// The folder and the ports of a cluster.
struct Site {
    dir: TempDir,
    first: SocketAddr,
    ports: Vec<HeldPort>,
}

impl Site {
    fn new() -> Self {
        let (ports, first) = reserve_ports(6);
        // A printed command has to quote this name.
        let dir = TempDir::with_prefix("a cluster").unwrap();
        Self { dir, first, ports }
    }

    fn command(&self, options: &str) -> Command {
        let port = self.first.port().to_string();
        let mut command = highwater(&["cluster", "--log", "error", "--port", &port, "--data-dir"]);
        command
            .arg(self.dir.path())
            .args(options.split_whitespace());
        command
    }

    fn start(&self, options: &str) -> Running {
        let mut cluster = Running::spawn(&mut self.command(options));
        read_until(&mut cluster, "Ctrl-C stops all");
        cluster
    }

    /// Kills a node, and returns what the cluster says about it.
    fn kill(&self, cluster: &mut Running, node: &str) -> String {
        let file = self.dir.path().join(node).with_extension("pid");
        let pid = fs::read_to_string(&file).unwrap().trim().parse().unwrap();
        kill_process(Pid::from_raw(pid).unwrap(), Signal::KILL).unwrap();
        let report = read_until(cluster, RESTART);
        assert!(!file.exists());
        report
    }

    fn until_described(&self, broker: usize, expected: &str) {
        let address = self.ports[2 * (broker - 1)].address().to_string();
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

fn restart_as_advised(report: &str) -> Running {
    let (_, command) = report.split_once(RESTART).unwrap();
    let mut shell = program("sh");
    shell.args(["-c", &format!("exec {command}")]);
    Running::start(shell)
}

#[track_caller]
fn assert_says(text: &str, words: &str) {
    assert!(text.contains(words), "{words:?} is missing: {text}");
}

#[test]
fn dedicated_controllers_outlive_all_brokers() {
    let site = Site::new();
    let mut cluster = site.start("--controllers 3 --topic orders");
    // The topic may have been created while a broker was still fenced.
    until_ok("all replicas are in sync", || {
        let address = site.first.to_string();
        let behind = tool(
            &address,
            "topics describe orders --under-replicated-partitions",
        )?;
        behind.is_empty().then_some(()).ok_or(behind)
    });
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
    let _restarted = restart_as_advised(&report);
    site.until_described(3, "Leader: 3\t");

    assert_says(&site.kill(&mut cluster, "controller-101"), "keeps working");
    assert_says(&site.kill(&mut cluster, "controller-103"), NO_MAJORITY);
    cluster.stop();
}

#[test]
fn a_restarted_node_counts_for_the_majority_until_it_ends_again() {
    let site = Site::new();
    let mut cluster = site.start("");
    let restarted = restart_as_advised(&site.kill(&mut cluster, "broker-1"));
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
