//! The outcomes that `replication/README.md` states for the settings that come nearest to other systems' replication.
//! The client is kcat, that is librdkafka.

use std::process::Command;

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::java_tools::ToolRun;
use compat_tests::own_tools::output;
use compat_tests::process::eventually;

use crate::support::{reassign, sizes_on_disk};

const TOPIC: &str = "compared";
const TWO_FLUSHED_COPIES: &[(&str, &str)] = &[("min.insync.replicas", "2")];
const ONE_COPY_IS_ENOUGH: &[(&str, &str)] = &[
    ("min.insync.replicas", "1"),
    ("unclean.leader.election.enable", "true"),
];

/// A cluster whose slow followers leave the ISR after `lag_ms`.
fn options(lag_ms: u32) -> ClusterOptions {
    ClusterOptions::new()
        .with_controller_apart()
        .with_network()
        .set("replica.lag.time.max.ms", lag_ms)
}

/// Longer than any test, so that a slow follower stays in the ISR.
const NEVER_MS: u32 = 3_600_000;

fn kcat(cluster: &Cluster, options: &str, input: &str) -> ToolRun {
    let brokers = cluster.bootstrap_of(&cluster.awake_brokers());
    let mut kcat = Command::new("kcat");
    kcat.args(["-b", &brokers, "-t", TOPIC, "-p", "0"])
        .args(options.split(' '));
    output(kcat, input.as_bytes()).unwrap()
}

#[track_caller]
fn assert_acknowledged(cluster: &Cluster, acks: &str, value: &str) {
    let run = kcat(cluster, &format!("-P -X acks={acks}"), value);
    assert_eq!(run.status, 0, "{value}: {}", run.err);
}

/// Sends one record with acks=all, once.
#[track_caller]
fn assert_fails_with(cluster: &Cluster, value: &str, error: &str) {
    let options = "-P -X acks=all -X retries=0 -X request.timeout.ms=1000";
    let run = kcat(cluster, options, value);
    assert!(run.status != 0 && run.err.contains(error), "{}", run.err);
}

#[track_caller]
fn wait_until_consumers_read(cluster: &Cluster, values: &[&str]) {
    let what = format!("a consumer reads {values:?}");
    eventually(Cluster::PATIENCE, &what, || {
        let run = kcat(cluster, "-C -e -o beginning", "");
        run.out.lines().eq(values.iter().copied()).then_some(())
    });
}

#[test]
fn unlike_majority_commit_one_slow_replica_holds_writes_up_and_like_it_two_dead_ones_stop_them() {
    for_highwater_cluster(&options(NEVER_MS), |cluster| {
        cluster.create_topic(TOPIC, &[&[1, 2, 3]], TWO_FLUSHED_COPIES);
        assert_acknowledged(cluster, "all", "three");

        cluster.network().unwrap().cut(1, 3);
        assert_fails_with(cluster, "majority", "Request timed out");
        eventually(Cluster::PATIENCE, "a majority has the record", || {
            (sizes_on_disk(cluster, 2, TOPIC) == sizes_on_disk(cluster, 1, TOPIC)).then_some(())
        });
        wait_until_consumers_read(cluster, &["three"]);

        cluster.kill(3).unwrap();
        assert_acknowledged(cluster, "all", "two");

        cluster.kill(1).unwrap();
        cluster.wait_for_leader_and_isr(TOPIC, 0, 2, &[2]);
        assert_fails_with(cluster, "one", "Not enough in-sync replicas");

        cluster.network().unwrap().heal();
        cluster.start_again(3).unwrap();
        wait_until_consumers_read(cluster, &["three", "majority", "two"]);
    });
}

#[test]
fn unlike_an_ack_quorum_a_spare_broker_replaces_a_dead_one_only_by_a_reassignment() {
    for_highwater_cluster(&options(NEVER_MS), |cluster| {
        cluster.create_topic(TOPIC, &[&[1, 2]], TWO_FLUSHED_COPIES);
        assert_acknowledged(cluster, "all", "before");

        cluster.kill(2).unwrap();
        cluster.wait_for_leader_and_isr(TOPIC, 0, 1, &[1]);
        assert_fails_with(cluster, "refused", "Not enough in-sync replicas");

        reassign(cluster, TOPIC, &[1, 3]);
        assert_acknowledged(cluster, "all", "after");
        wait_until_consumers_read(cluster, &["before", "after"]);
    });
}

#[test]
fn like_semi_synchronous_replication_the_leader_goes_on_alone_and_its_loss_then_loses_writes() {
    for_highwater_cluster(&options(2000), |cluster| {
        cluster.create_topic(TOPIC, &[&[1, 2, 3]], ONE_COPY_IS_ENOUGH);
        assert_acknowledged(cluster, "all", "replicated");
        eventually(Cluster::PATIENCE, "all have the record", || {
            let sizes = [1, 2, 3].map(|id| sizes_on_disk(cluster, id, TOPIC));
            (sizes == [sizes[0]; 3]).then_some(())
        });

        cluster.network().unwrap().partition(&[1], &[2, 3]);
        assert_acknowledged(cluster, "all", "alone");
        cluster.wait_for_leader_and_isr(TOPIC, 0, 1, &[1]);
        wait_until_consumers_read(cluster, &["replicated", "alone"]);

        cluster.kill(1).unwrap();
        assert_acknowledged(cluster, "all", "next");
        wait_until_consumers_read(cluster, &["replicated", "next"]);
    });
}

#[test]
fn like_asynchronous_replication_acks_1_waits_for_nobody_and_a_failover_loses_writes() {
    for_highwater_cluster(&options(NEVER_MS), |cluster| {
        cluster.create_topic(TOPIC, &[&[1, 2, 3]], ONE_COPY_IS_ENOUGH);
        assert_acknowledged(cluster, "all", "replicated");

        cluster.network().unwrap().partition(&[1], &[2, 3]);
        assert_acknowledged(cluster, "1", "lost");
        assert_eq!(cluster.partition(1, TOPIC, 0).unwrap().isr, [1, 2, 3]);

        cluster.kill(1).unwrap();
        cluster.kill(3).unwrap();
        cluster.wait_for_leader_and_isr(TOPIC, 0, 2, &[2]);
        assert_acknowledged(cluster, "1", "alone");
        wait_until_consumers_read(cluster, &["replicated", "alone"]);
    });
}
