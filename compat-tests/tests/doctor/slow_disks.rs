//! Disks with slow syncs: the doctor, `highwater replicas` and the console name them, and the remedy fits the cluster.

use std::time::Duration;

use compat_tests::cluster::{Cluster, ClusterOptions, Shape, for_highwater_cluster};
use compat_tests::doctor::Doctor;
use compat_tests::http::HttpClient;
use compat_tests::own_tools;
use compat_tests::process::{free_port, until};
use compat_tests::raw::{Batch, code, produce_request};
use regex::Regex;
use serde_json::Value;

const DELAY: Duration = Duration::from_millis(500);
const WITHOUT_SYNCS: &str = "log.flush.acks.all";

fn options(shape: Shape) -> ClusterOptions {
    let options = ClusterOptions::new().shape(shape).with_shipped_timeouts();
    options.with_sync_delays()
}

/// One write is enough: a disk that has been slow once probes itself.
fn write(cluster: &Cluster) {
    let request = produce_request("orders", vec![(0, Batch::small(1).encode())]);
    let written = cluster.connect(1).unwrap().call(11, &request).unwrap();
    assert_eq!(
        written.responses[0].partition_responses[0].error_code,
        code::NONE
    );
}

fn run(cluster: &Cluster, command: &str) -> String {
    let command = command.replace("HOST:PORT", &cluster.bootstrap());
    let words = Vec::from_iter(command.split(' '));
    let ran = own_tools::run(words[1], &words[2..], b"").unwrap();
    assert_eq!(ran.status, 0, "{command}: {}{}", ran.out, ran.err);
    ran.out
}

fn change(finding: &Value) -> &str {
    finding["change"].as_str().unwrap()
}

#[test]
fn a_slow_broker_is_named_outside_the_isr_and_can_be_drained() {
    let shape = Shape::Separate {
        controllers: 1,
        brokers: 4,
    };
    let port = free_port().unwrap();
    let options = options(shape)
        .set_on(1, "http.console.access", "read")
        .set_on(1, "http.listeners", format!("127.0.0.1:{port}"));
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic("orders", &[&[1, 2, 3]], &[]);
        let doctor = Doctor::new(&cluster.bootstrap());
        write(cluster);
        doctor.assert_healthy();
        cluster.delay_syncs(3, DELAY).unwrap();
        write(cluster);
        cluster.wait_for_leader_and_isr("orders", 0, 1, &[1, 2]);

        let finding = doctor.wait_for(&["slow_disk", "nothing waits for them"]);
        let time = Regex::new(r"on broker 3 \((\d+) ms\)\.").unwrap();
        let time = time.captures(finding["observed"].as_str().unwrap());
        assert!(
            time.unwrap()[1].parse::<u128>().unwrap() >= DELAY.as_millis(),
            "{finding}"
        );
        assert_eq!(doctor.ask().findings.len(), 1);
        doctor.with(&["--topic", "orders"]).wait_for(&["slow_disk"]);
        let replicas = run(cluster, "highwater replicas -b HOST:PORT");
        let row =
            Regex::new(r"(?m)^3 .* out of sync.*: its disk is slow: a sync in .* takes \d+ ms$");
        assert!(row.unwrap().is_match(&replicas), "{replicas}");

        let console = HttpClient::connect(("127.0.0.1", port)).unwrap();
        let mut console = console.with_header("Host", "localhost");
        let page = console.call("POST /console/findings", "{}").unwrap();
        let page: Value = page.json().unwrap();
        assert!(
            page["headlines"].to_string().contains("A disk is slow"),
            "{page}"
        );
        assert!(page.to_string().contains("--drain 3"), "{page}");

        let (advice, command) = change(&finding).split_once("drain broker 3: ").unwrap();
        assert!(
            !advice.contains("add a broker") && !command.contains(WITHOUT_SYNCS),
            "{finding}"
        );
        run(cluster, command);
        cluster.wait_for_partition("orders", 0, "broker 4 has its place", |it| {
            it.isr.contains(&4)
        });
        write(cluster);
        cluster.delay_syncs(3, Duration::ZERO).unwrap();
        doctor.wait_until_gone(&["slow_disk"]);
    });
}

#[test]
fn nobody_is_drained_while_all_disks_are_slow() {
    for brokers in [1, 3] {
        let shape = Shape::Separate {
            controllers: 1,
            brokers,
        };
        for_highwater_cluster(&options(shape), |cluster| {
            let all = shape.brokers();
            cluster.create_topic("orders", &[&all], &[("min.insync.replicas", "1")]);
            write(cluster);
            all.iter()
                .for_each(|id| cluster.delay_syncs(*id, DELAY).unwrap());
            write(cluster);
            let doctor = Doctor::new(&cluster.bootstrap());
            let finding = doctor.wait_for(&["slow_disk", "in 1 partition", WITHOUT_SYNCS]);
            assert!(!change(&finding).contains("drain"), "{finding}");
            until("the leader's disk is named", || {
                run(cluster, "highwater replicas -b HOST:PORT").contains("leader: its disk is slow")
            });
        });
    }
}
