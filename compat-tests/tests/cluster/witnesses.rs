//! Elections after all replicas have crashed, which rely on those that have synced their logs.

use compat_tests::cluster::{Cluster, ClusterOptions, Shape, for_highwater_cluster};
use compat_tests::process::until;

use crate::support::{epochs_of_batches, produce_all, set_topic_config};

const ALL: [i32; 3] = [1, 2, 3];
const SYNCS: &str = "highwater.flush.acks.all";
const WARNING: &str = "may have lost records";

fn options() -> ClusterOptions {
    let options = ClusterOptions::new().with_controller_apart();
    options.set("unclean.recovery.timeout.ms", 500)
}

fn write(cluster: &Cluster, topic: &str, records: usize) {
    let mut connection = cluster.connect(1).unwrap();
    for _ in 0..records {
        produce_all(&mut connection, topic, "value");
    }
}

fn has_logged(cluster: &Cluster, text: &str) -> bool {
    cluster.ends_of_logs(usize::MAX).contains(text)
}

/// Kills the brokers of `topics` in the order 3, 2, 1, so that the last two are eligible.
fn crash_all(cluster: &mut Cluster, topics: &[&str]) {
    for (id, isr) in [(3, &[1, 2][..]), (2, &[1])] {
        cluster.kill(id).unwrap();
        for topic in topics {
            cluster.wait_for_leader_and_isr(topic, 0, 1, isr);
        }
    }
    cluster.kill(1).unwrap();
}

fn start(cluster: &mut Cluster, brokers: &[i32]) {
    for &id in brokers {
        cluster.start_again(id).unwrap();
    }
}

#[track_caller]
fn assert_recovers(cluster: &Cluster, topic: &str, isr: &[i32], records: i64) {
    let view = cluster.wait_for_partition(topic, 0, "it recovers", |view| view.isr == isr);
    let batches = epochs_of_batches(cluster, view.leader, topic, records);
    assert_eq!(batches.len() as i64, records);
}

#[test]
fn a_crash_of_all_replicas_that_have_synced_is_no_unclean_election() {
    for_highwater_cluster(&options(), |cluster| {
        cluster.create_topic("t", &[&ALL], &[]);
        cluster.create_topic("single", &[&[1]], &[]);
        write(cluster, "t", 5);
        write(cluster, "single", 5);
        crash_all(cluster, &["t"]);
        start(cluster, &ALL);
        assert_recovers(cluster, "t", &ALL, 5);
        assert_recovers(cluster, "single", &[1], 5);
        assert!(!has_logged(cluster, WARNING));
    });
}

#[test]
fn two_of_three_go_on_only_where_the_witness_has_synced_every_write() {
    for_highwater_cluster(&options(), |cluster| {
        let topics = ["always", "off", "on-again"];
        for topic in topics {
            cluster.create_topic(topic, &[&ALL], &[]);
            write(cluster, topic, 1);
        }
        let evidence = |cluster: &Cluster, topic| {
            let file = format!("{topic}-0/synced");
            cluster.data(2).unwrap().join(file).exists()
        };
        for topic in ["off", "on-again"] {
            set_topic_config(cluster, topic, SYNCS, "false");
            until("a write is not synced", || {
                write(cluster, topic, 1);
                !evidence(cluster, topic)
            });
        }
        set_topic_config(cluster, "on-again", SYNCS, "true");
        until("all is synced again", || {
            write(cluster, "on-again", 1);
            evidence(cluster, "on-again")
        });
        let last = produce_all(&mut cluster.connect(1).unwrap(), "on-again", "value");
        crash_all(cluster, &topics);
        start(cluster, &[2, 3]);
        assert_recovers(cluster, "always", &[2, 3], 1);
        assert_recovers(cluster, "on-again", &[2, 3], last + 1);
        assert!(has_logged(cluster, "gave up waiting for a replica"));
        assert!(!has_logged(cluster, WARNING));

        // Today's setting makes no witness.
        set_topic_config(cluster, "off", SYNCS, "true");
        cluster.kill(2).unwrap();
        start(cluster, &[2]);
        assert_recovers(cluster, "always", &[2, 3], 1);
        assert_eq!(cluster.partition(2, "off", 0).unwrap().leader, -1);
    });
}

#[test]
fn a_witness_that_is_a_snapshot_costs_no_record_also_under_a_new_controller() {
    for_highwater_cluster(&options(), |cluster| {
        cluster.create_topic("t", &[&ALL], &[]);
        write(cluster, "t", 2);
        let snapshot = cluster.copy_partitions(2).unwrap();
        write(cluster, "t", 3);
        crash_all(cluster, &["t"]);
        cluster.put_back(&snapshot).unwrap();
        start(cluster, &[2]);
        until("the election waits beyond its timeout", || {
            has_logged(cluster, "elections wait without a limit")
        });
        let controller = cluster.shape().controllers()[0];
        cluster.kill(controller).unwrap();
        start(cluster, &[controller, 3]);
        assert_recovers(cluster, "t", &[2, 3], 5);
    });
}

#[test]
fn a_single_broker_warns_after_a_kill_only_of_logs_that_it_has_not_synced() {
    let options = ClusterOptions::with_defaults(Shape::Combined(1));
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic("synced", &[&[1]], &[]);
        write(cluster, "synced", 1);
        cluster.kill(1).unwrap();
        start(cluster, &[1]);
        assert!(!has_logged(cluster, WARNING));

        cluster.create_topic("unsynced", &[&[1]], &[(SYNCS, "false")]);
        write(cluster, "unsynced", 1);
        cluster.kill(1).unwrap();
        start(cluster, &[1]);
        let log = cluster.ends_of_logs(usize::MAX);
        let warning = log.lines().find(|line| line.contains(WARNING)).unwrap();
        assert!(warning.ends_with("partitions=unsynced-0"), "{warning}");
    });
}
