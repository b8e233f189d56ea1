//! Clients whose writes, connections or rights fail.

mod connections;
mod writes;

use compat_tests::cluster::Cluster;
use compat_tests::own_tools;
use compat_tests::process::until;
use compat_tests::security::stores;

use crate::support::{Running, librdkafka};

/// One partition, which broker 2 leads.
const REPLICAS: &[&[i32]] = &[&[2, 3, 1]];

/// The setting that trusts the brokers' certificates. Its path may have spaces.
fn authority() -> String {
    format!("ssl.ca.location={}", stores::path("ca.crt"))
}

/// Starts librdkafka with `arguments`: a role, a topic and settings.
fn client(cluster: &Cluster, id: &str, arguments: &str) -> Running {
    let mut command = librdkafka("misconfigured.py");
    let mut words = arguments.split_whitespace();
    command.args(words.by_ref().take(2));
    command.arg(authority()).args(words);
    command.arg(format!("client.id={id}"));
    command.arg(format!("bootstrap.servers={}", cluster.bootstrap()));
    Running::start(command)
}

/// Runs a command such as `highwater acls --list`.
fn run(cluster: &Cluster, line: &str) {
    let line = format!("{line} --bootstrap-server {}", cluster.bootstrap());
    let words = Vec::from_iter(line.split_whitespace());
    let run = own_tools::run(words[1], &words[2..], b"").unwrap();
    assert_eq!(run.status, 0, "{run:?}");
}

fn wait_for_line(cluster: &Cluster, node: i32, words: &[&str]) {
    until(&format!("a log line with {words:?}"), || {
        let log = cluster.node(node).unwrap().log();
        (log.lines()).any(|line| words.iter().all(|word| line.contains(word)))
    });
}
