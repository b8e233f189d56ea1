//! The `min.insync.replicas` of a cluster in which nobody has chosen one.

use std::fs;

use super::child::RunToEnd as _;
use super::local_cluster::{Site, assert_refused, printed_by};
use super::process::{highwater, until_printed};

impl Site {
    fn until_min_isr(&self, value: usize) {
        let describe = || self.tool("configs --describe --topic orders --all");
        until_printed(describe, &[&format!(" min.insync.replicas={value} ")]);
    }
}

#[test]
fn by_default_a_write_needs_two_of_three_replicas_or_one_of_two() {
    let site = Site::new();
    let mut cluster = site.start("--controllers 1");
    site.create("three --replica-assignment 1:2:3");
    site.create("two --replica-assignment 1:2");
    site.create("strict --replica-assignment 1:2 --config min.insync.replicas=2");
    let write_with_isr = |topic: &str, isr: &str| {
        let describe = || site.tool(&format!("topics describe {topic}"));
        until_printed(describe, &[&format!("Isr: {isr}\t")]);
        let mut command = highwater(&["produce", topic, "-b", &site.address(1)]);
        command.args(["-X", "acks=all", "-X", "retries=0"]);
        let record = site.dir.path().join("record");
        fs::write(&record, "order\n").unwrap();
        command.stdin(fs::File::open(record).unwrap()).run_to_end()
    };
    site.kill(&mut cluster, "broker-2");
    printed_by(&write_with_isr("three", "1,3"));
    printed_by(&write_with_isr("two", "1"));
    assert_refused(&write_with_isr("strict", "1"), "in-sync replicas");
    site.kill(&mut cluster, "broker-3");
    assert_refused(&write_with_isr("three", "1"), "in-sync replicas");
    cluster.stop();
}

#[test]
fn the_default_minimum_follows_the_replicas_until_an_operator_sets_one() {
    let site = Site::new();
    let cluster = site.start("--controllers 1");
    site.create("orders --replication-factor 2");
    site.until_min_isr(1);
    for (replicas, min_isr) in [(3, 2), (2, 1)] {
        let change = format!("rebalance --topic orders --replication-factor {replicas} --execute");
        site.tool(&change).unwrap();
        site.until_min_isr(min_isr);
    }
    site.tool(
        "configs --entity-type brokers --entity-default --alter --add-config min.insync.replicas=2",
    )
    .unwrap();
    site.until_min_isr(2);
    cluster.stop();
}

#[test]
fn only_a_cluster_without_a_setting_gets_the_default_minimum() {
    for (first_run, replicas, min_isr) in [
        ("--brokers 2", 3, 2),
        ("--override min.insync.replicas=1", 3, 1),
        ("--override min.insync.replicas=2", 2, 2),
    ] {
        let site = Site::new();
        site.start(&format!("--controllers 1 {first_run}")).stop();
        let cluster = site.start("--brokers 3");
        site.create(&format!("orders --replication-factor {replicas}"));
        site.until_min_isr(min_isr);
        cluster.stop();
    }
}
