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

#[test]
fn every_page_says_what_each_fault_of_the_test_cluster_has_broken() {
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
    let mut broker = Connection::open(first.parse().unwrap()).unwrap();
    let mut coordinator = TxnProducer::coordinator(&mut broker, "payments");
    let begin = TxnProducer::start(&mut coordinator, "payments").add_offsets("readers");
    eventually(Cluster::PATIENCE, "an open transaction", || {
        (coordinator.call(3, &begin).unwrap().error_code == code::NONE).then_some(())
    });
    node(
        "faults.js",
        &["test-cluster", &line, binary.to_str().unwrap()],
    )
    .unwrap();
    drop(cluster.stdin.take());
    assert!(wait_for_exit(&mut cluster, "the test cluster").success());
}
