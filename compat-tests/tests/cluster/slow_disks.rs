//! Disks whose syncs are slow, with the shipped timeouts: one of three costs its replicas, and nothing else.
//!
//! Apache Kafka waits for no sync, so it does not notice them.

use std::time::Duration;

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::process::eventually;
use compat_tests::raw::{TxnProducer, code};
use test_kit::http;

use crate::librdkafka::Background;
use crate::metrics::with_http;
use crate::support::{LATEST, LONG, offset_at, one, produce, produce_all, reassign};

const ALL: [i32; 3] = [1, 2, 3];
const SLOW: Duration = Duration::from_millis(700);
/// Longer than a coordinator waits for its records.
const VERY_SLOW: Duration = Duration::from_secs(6);

fn slow_disks() -> ClusterOptions {
    (ClusterOptions::new().with_shipped_timeouts()).with_sync_delays()
}

#[track_caller]
fn until_logged(cluster: &Cluster, id: i32, text: &str) {
    eventually(Cluster::PATIENCE, text, || {
        cluster.node(id).unwrap().log().contains(text).then_some(())
    });
}

#[track_caller]
fn until_led_without(cluster: &Cluster, topic: &str, partition: i32, slow: i32) {
    let others = Vec::from_iter(ALL.into_iter().filter(|id| *id != slow));
    cluster.wait_for_partition_via(&others, topic, partition, "the slow disk is out", |view| {
        view.isr == others && others.contains(&view.leader)
    });
}

#[test]
fn one_slow_disk_leaves_the_isr_and_gets_its_partitions_back_when_it_is_fast_again() {
    for_highwater_cluster(&slow_disks(), |cluster| {
        let slow = cluster.quorum(1).unwrap().leader;
        let others = Vec::from_iter(ALL.into_iter().filter(|id| *id != slow));
        let (led, followed) = ([slow, others[0], others[1]], [others[0], others[1], slow]);
        cluster.create_topic("orders", &[&led, &followed], &[]);
        cluster.create_topic("idle", &[&led], &[]);
        let producers = [0, 1].map(|index| Background::start(cluster, "orders", index, 100, 50));
        producers.iter().for_each(|it| it.wait_for_more(1));

        cluster.delay_syncs(slow, VERY_SLOW).unwrap();
        for (topic, partition) in [("orders", 0), ("orders", 1), ("idle", 0)] {
            until_led_without(cluster, topic, partition, slow);
        }
        // No sync of the slow disk ends now, so whatever succeeds has waited for none.
        cluster.delay_syncs(slow, Duration::MAX).unwrap();
        producers.iter().for_each(|it| it.wait_for_more(50));
        cluster.delay_syncs(slow, Duration::ZERO).unwrap();
        for producer in producers {
            assert_eq!(producer.end().failed, 0);
        }

        cluster.wait_for_leader_and_isr("idle", 0, slow, &ALL);
        cluster.wait_for_leader_and_isr("orders", 0, slow, &ALL);
        cluster.wait_for_leader_and_isr("orders", 1, others[0], &ALL);
    });
}

#[test]
fn a_leader_that_is_replaced_for_its_slow_disk_loses_no_record_with_acks_1() {
    for_highwater_cluster(&slow_disks(), |cluster| {
        let slow = cluster.quorum(1).unwrap().leader % 3 + 1;
        cluster.create_topic("clicks", &[&[slow, slow % 3 + 1, (slow + 1) % 3 + 1]], &[]);
        cluster.create_topic("alone", &[&[slow]], &[]);
        let mut old = cluster.connect(slow).unwrap();
        cluster.delay_syncs(slow, Duration::from_secs(3)).unwrap();
        produce_all(&mut old, "alone", "slow");
        let mut acknowledged = 0;
        eventually(Cluster::PATIENCE, "the leader is replaced", || {
            let answer = produce(&mut old, "clicks", 1, LONG, one("click"));
            acknowledged += i64::from(answer.error_code == code::NONE);
            (answer.error_code == code::NOT_LEADER_OR_FOLLOWER).then_some(())
        });
        until_led_without(cluster, "clicks", 0, slow);
        let leader = cluster.partition(slow % 3 + 1, "clicks", 0).unwrap().leader;
        let mut new = cluster.connect(leader).unwrap();
        let end = eventually(Cluster::PATIENCE, "the new leader knows its end", || {
            Some(offset_at(&mut new, "clicks", LATEST)).filter(|(error, _)| *error == code::NONE)
        });
        assert!(end.1 >= acknowledged, "{end:?} after {acknowledged}");
    });
}

#[test]
fn coordinators_go_on_without_a_slow_disk() {
    for_highwater_cluster(&slow_disks().with_controller_apart(), |cluster| {
        cluster.create_topic("orders", &[&ALL], &[]);
        let start = |id: &str| {
            let mut coordinator = TxnProducer::coordinator(&mut cluster.connect(1).unwrap(), id);
            TxnProducer::start(&mut coordinator, id)
        };
        let ids = ["a", "b", "c"];
        let before = ids.map(start);
        cluster.delay_syncs(3, VERY_SLOW).unwrap();
        let producer = Background::start(cluster, "orders", 0, 100, 10);
        for partition in 0..3 {
            until_led_without(cluster, "__transaction_state", partition, 3);
        }
        for (before, after) in before.into_iter().zip(ids.map(start)) {
            assert_eq!((after.producer_id, after.epoch), (before.producer_id, 1));
        }
        assert_eq!(producer.end().failed, 0);
    });
}

#[test]
fn a_slow_disk_is_found_by_one_write_and_rejoins_only_while_it_is_needed() {
    for_highwater_cluster(&slow_disks().with_controller_apart(), |cluster| {
        cluster.create_topic("orders", &[&ALL], &[]);
        cluster.delay_syncs(3, SLOW).unwrap();
        produce_all(&mut cluster.connect(1).unwrap(), "orders", "first");
        cluster.wait_for_leader_and_isr("orders", 0, 1, &[1, 2]);

        cluster.kill(2).unwrap();
        cluster.wait_for_leader_and_isr("orders", 0, 1, &[1, 3]);
        produce_all(&mut cluster.connect(1).unwrap(), "orders", "second");
        cluster.start_again(2).unwrap();
        cluster.wait_for_leader_and_isr("orders", 0, 1, &[1, 2]);

        reassign(cluster, "orders", &[1, 3]);
        cluster.wait_for_partition("orders", 0, "it is reassigned", |it| it.replicas == [1, 3]);
    });
}

#[test]
fn disks_that_are_all_slow_or_stall_once_change_no_isr_and_no_leader() {
    for_highwater_cluster(&slow_disks().with_controller_apart(), |cluster| {
        cluster.create_topic("orders", &[&ALL], &[]);
        cluster.create_topic("alone", &[&[1]], &[]);
        let mut leader = cluster.connect(1).unwrap();
        produce_all(&mut leader, "orders", "first");
        cluster.delay_syncs(1, Duration::from_secs(2)).unwrap();
        produce_all(&mut leader, "orders", "stalled");
        cluster.delay_syncs(1, Duration::ZERO).unwrap();
        produce_all(&mut leader, "orders", "fast");

        // Only one of the disks has traffic. The others have to be probed.
        (ALL.iter()).for_each(|id| cluster.delay_syncs(*id, SLOW).unwrap());
        produce_all(&mut leader, "alone", "slow");
        (ALL.iter()).for_each(|id| until_logged(cluster, *id, "this disk is slow"));
        produce_all(&mut leader, "orders", "slow");
        (ALL.iter()).for_each(|id| cluster.delay_syncs(*id, Duration::ZERO).unwrap());
        (ALL.iter()).for_each(|id| until_logged(cluster, *id, "this disk is fast again"));

        let view = cluster.partition(1, "orders", 0).unwrap();
        assert_eq!((view.leader_epoch, view.isr), (0, ALL.to_vec()));
        let controller = cluster.node(cluster.shape().controllers()[0]).unwrap();
        assert!(!controller.log().contains("away from full and slow disks"));
    });
}

#[test]
fn a_broker_that_has_not_caught_up_names_its_slow_disk() {
    let (options, ports) = with_http(slow_disks().with_controller_apart().with_network(), &[3]);
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic("orders", &[&ALL], &[]);
        cluster.create_topic("alone", &[&[3]], &[]);
        cluster.stop(3).unwrap();
        // Otherwise it could join before its disk is found slow.
        cluster.network().unwrap().cut(3, 1);
        cluster.start_again(3).unwrap();
        cluster.wait_for_leader_and_isr("alone", 0, 3, &[3]);
        cluster.delay_syncs(3, SLOW).unwrap();
        produce_all(&mut cluster.connect(3).unwrap(), "alone", "slow");
        let until_answered = |status, text: &str| {
            eventually(Cluster::PATIENCE, text, || {
                let answer = http::get(("127.0.0.1", ports[&3]), "/caught-up").unwrap();
                (answer.status == status && answer.body.contains(text)).then_some(())
            });
        };
        until_answered(503, "such as orders-0; a sync in ");
        cluster.network().unwrap().heal();
        cluster.delay_syncs(3, Duration::ZERO).unwrap();
        until_answered(200, "caught up");
    });
}
