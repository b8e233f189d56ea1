//! The console while something is wrong. `faults.js` looks at the pages.

use std::process::{Command, Stdio};

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::highwater;
use compat_tests::process::{eventually, free_port, printed_lines, wait_for_exit};
use compat_tests::raw::{Connection, TxnProducer, code};
use serde_json::Value;

use crate::support::node;

/// A follower keeps its dead leader as the known one, since nobody can be elected.
#[test]
fn the_last_node_of_three_shows_nothing_as_current() {
    let ports = [1, 2, 3].map(|id| (id, free_port().unwrap()));
    let options = ClusterOptions::new()
        .unset("replica.lag.time.max.ms")
        .unset("broker.session.timeout.ms")
        .set("http.console.access", "read");
    let options = ports.iter().fold(options, |options, (id, port)| {
        options.set_on(*id, "http.listeners", format!("127.0.0.1:{port}"))
    });
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic("orders", &[&[1, 2, 3], &[2, 3, 1], &[3, 1, 2]], &[]);
        let active = cluster.quorum(1).unwrap().leader;
        let (other, survivor) = (active % 3 + 1, (active + 1) % 3 + 1);
        // At once, or the first would be fenced.
        for id in [other, active] {
            cluster.pause(id).unwrap();
        }
        for id in [other, active] {
            cluster.kill(id).unwrap();
        }
        let url = format!("http://127.0.0.1:{}/", ports[survivor as usize - 1].1);
        node("faults.js", &["no-quorum", &url]).unwrap();
    });
}

/// Runs a scenario on a test cluster of three brokers, after `prepare` has had a connection to the first.
fn on_test_cluster(scenario: &str, prepare: impl FnOnce(&mut Connection)) {
    let binary = highwater::binary().unwrap();
    let topic = "--topic=orders:3:3:min.insync.replicas=2";
    // It ends when its standard input closes, also if this test panics.
    let mut cluster = Command::new(&binary)
        .args([
            "test-cluster",
            "--brokers=3",
            "--console",
            "--log=error",
            topic,
        ])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = printed_lines(cluster.stdout.take().unwrap(), "the test cluster");
    let line = lines.next().unwrap();
    let ready: Value = serde_json::from_str(&line).unwrap();
    let (first, _) = ready["bootstrap_servers"]
        .as_str()
        .unwrap()
        .split_once(',')
        .unwrap();
    prepare(&mut Connection::open(first.parse().unwrap()).unwrap());
    node("faults.js", &[scenario, &line, binary.to_str().unwrap()]).unwrap();
    drop(cluster.stdin.take());
    assert!(wait_for_exit(&mut cluster, "the test cluster").success());
}

#[test]
fn every_page_says_what_each_fault_of_the_test_cluster_has_broken() {
    on_test_cluster("test-cluster", |broker| {
        let mut coordinator = TxnProducer::coordinator(broker, "payments");
        let begin = TxnProducer::start(&mut coordinator, "payments").add_offsets("readers");
        eventually(Cluster::PATIENCE, "an open transaction", || {
            (coordinator.call(3, &begin).unwrap().error_code == code::NONE).then_some(())
        });
    });
}

#[test]
fn a_topics_page_tells_what_lost_brokers_mean_for_that_topic() {
    on_test_cluster("lost-brokers", |_| {});
}

#[test]
fn only_a_topic_that_was_created_automatically_is_said_to_be() {
    on_test_cluster("created", |_| {});
}

/// Broker 3 is always below its floor of free space. Broker 2 loses a directory, and then its disk hangs.
#[test]
fn a_topics_page_says_which_disk_is_full_has_failed_or_hangs() {
    let http = format!("127.0.0.1:{}", free_port().unwrap());
    let options = ClusterOptions::new()
        .with_controller_apart()
        .set("min.insync.replicas", 1)
        .set_on(1, "http.console.access", "write")
        .set_on(1, "http.listeners", &http)
        .set_on(3, "log.dir.min.free.bytes", 1_u64 << 60);
    for_highwater_cluster(&options, |cluster| {
        for (topic, follower) in [("full", 3), ("failed", 2), ("hung", 2)] {
            cluster.create_topic(topic, &[&[1, follower]], &[]);
        }
        let [second, third] = [2, 3].map(|id| cluster.data(id).unwrap().to_str().unwrap());
        node(
            "faults.js",
            &["disks", &format!("http://{http}/"), second, third],
        )
        .unwrap();
        cluster.kill(2).unwrap();
    });
}
