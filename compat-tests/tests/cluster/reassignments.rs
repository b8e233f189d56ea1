//! A partition stays writable while it is reassigned. A hand-made broker that never fetches stands for a long copy.

use compat_tests::cluster::{Cluster, ClusterOptions, HandMadeBroker, for_highwater_cluster};
use compat_tests::raw::code;

use crate::following::MIN_ISR_2;
use crate::support::{LONG, one, produce, produce_all, set_topic_config};

const TOPIC: &str = "reassigned";

fn options() -> ClusterOptions {
    ClusterOptions::new().with_controller_apart()
}

#[track_caller]
fn reassign(cluster: &Cluster, target: &[i32]) {
    let error = crate::replicas::reassign(cluster, TOPIC, Some(target));
    assert_eq!(error, code::NONE);
}

#[track_caller]
fn wait_for_replicas(cluster: &Cluster, replicas: &[i32]) {
    cluster.wait_for_partition(TOPIC, 0, "the replicas", |view| view.replicas == replicas);
}

#[track_caller]
fn write(cluster: &Cluster) -> i64 {
    produce_all(&mut cluster.connect(1).unwrap(), TOPIC, "paid")
}

#[test]
fn a_single_replica_takes_writes_while_it_moves_and_when_its_target_changes() {
    for_highwater_cluster(&options(), |cluster| {
        cluster.create_topic(TOPIC, &[&[1]], MIN_ISR_2);
        let _copying = [101, 102].map(|id| HandMadeBroker::running(cluster, id));
        reassign(cluster, &[101]);
        wait_for_replicas(cluster, &[101, 1]);
        assert_eq!(write(cluster), 0);
        reassign(cluster, &[102]);
        wait_for_replicas(cluster, &[102, 1, 101]);
        assert_eq!(write(cluster), 1);
        reassign(cluster, &[2]);
        wait_for_replicas(cluster, &[2]);
        assert_eq!(
            produce_all(&mut cluster.connect(2).unwrap(), TOPIC, "moved"),
            2
        );
    });
}

#[test]
fn the_minimum_follows_the_replication_factor_only_when_its_change_is_complete() {
    for_highwater_cluster(&options(), |cluster| {
        cluster.create_topic(TOPIC, &[&[1]], MIN_ISR_2);
        cluster.stop(3).unwrap();
        reassign(cluster, &[1, 2, 3]);
        cluster.wait_for_leader_and_isr(TOPIC, 0, 1, &[1, 2]);
        cluster.stop(2).unwrap();
        cluster.wait_for_leader_and_isr(TOPIC, 0, 1, &[1]);
        assert_eq!(write(cluster), 0);

        for id in [2, 3] {
            cluster.start_again(id).unwrap();
        }
        cluster.wait_for_leader_and_isr(TOPIC, 0, 1, &[1, 2, 3]);
        for id in [2, 3] {
            cluster.stop(id).unwrap();
        }
        cluster.wait_for_leader_and_isr(TOPIC, 0, 1, &[1]);
        let reply = produce(
            &mut cluster.connect(1).unwrap(),
            TOPIC,
            -1,
            LONG,
            one("alone"),
        );
        assert_eq!(reply.error_code, code::NOT_ENOUGH_REPLICAS);

        reassign(cluster, &[1]);
        wait_for_replicas(cluster, &[1]);
        assert_eq!(write(cluster), 1);
    });
}

#[test]
fn a_move_does_not_wait_for_a_stopped_broker_that_it_neither_adds_nor_removes() {
    for_highwater_cluster(&options(), |cluster| {
        cluster.create_topic(TOPIC, &[&[1, 3]], &[("min.insync.replicas", "1")]);
        assert_eq!(write(cluster), 0);
        cluster.stop(3).unwrap();
        reassign(cluster, &[2, 3]);
        wait_for_replicas(cluster, &[2, 3]);
        assert_eq!(
            produce_all(&mut cluster.connect(2).unwrap(), TOPIC, "moved"),
            1
        );
    });
}

#[test]
fn lowering_the_minimum_completes_a_move_that_has_waited_for_it() {
    for_highwater_cluster(&options(), |cluster| {
        cluster.create_topic(TOPIC, &[&[1, 3]], MIN_ISR_2);
        cluster.stop(3).unwrap();
        reassign(cluster, &[2, 3]);
        cluster.wait_for_leader_and_isr(TOPIC, 0, 1, &[1, 2]);
        assert_eq!(write(cluster), 0);
        set_topic_config(cluster, TOPIC, "min.insync.replicas", "1");
        wait_for_replicas(cluster, &[2, 3]);
        assert_eq!(
            produce_all(&mut cluster.connect(2).unwrap(), TOPIC, "moved"),
            1
        );
    });
}
