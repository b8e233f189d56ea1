//! Several brokers take writes at once, while brokers die, links fail and the topic is compacted.

use std::time::Duration;

use compat_tests::cluster::{Cluster, for_highwater_cluster};
use compat_tests::process::eventually;
use serde_json::json;

use super::support::{
    BROKERS, COMPACTED, LISTENERS, Registry, TOPIC, assert_refused, labelled_text, three_brokers,
};
use super::writers::{Writer, assert_consistent, records, served};
use crate::support::set_topic_config;

/// For a topic with one replica.
pub(super) const ALONE: [(&str, &str); 2] = [COMPACTED, ("min.insync.replicas", "1")];

fn leader_with_full_isr(cluster: &Cluster) -> i32 {
    cluster
        .wait_for_partition(TOPIC, 0, "a full ISR", |view| view.isr == BROKERS)
        .leader
}

fn start_writers(cluster: &Cluster, brokers: &[i32], pause: Duration) -> Vec<Writer> {
    let start = |(name, broker): (usize, &i32)| Writer::start(cluster, *broker, name, pause);
    brokers.iter().enumerate().map(start).collect()
}

fn finish_and_check(cluster: &Cluster, writers: Vec<Writer>) {
    let acknowledged = Vec::from_iter(writers.into_iter().flat_map(Writer::finish));
    assert_consistent(cluster, &acknowledged);
}

#[test]
fn no_id_is_given_twice_and_no_schema_is_lost_under_faults() {
    let options = three_brokers()
        .with_network()
        .set("log.cleaner.backoff.ms", 100);
    for_highwater_cluster(&options, |cluster| {
        write_under_faults(cluster);

        let registry = Registry::of(cluster, 1);
        let highest = registry.register("highest");
        registry.delete_permanently("highest");
        registry.ok("DELETE /subjects/shared-0/versions/1", "");
        let before = served(registry);
        compact_away(cluster, &BROKERS, "highest");
        restart_all(cluster);

        for (id, registry) in (highest + 1..).zip(Registry::of_each(cluster)) {
            assert_eq!(served(registry), before);
            assert_refused(
                &registry.call("GET /subjects/shared-0/versions/1", ""),
                40402,
                "",
            );
            assert_refused(
                &registry.call(&format!("GET /schemas/ids/{highest}"), ""),
                40403,
                "",
            );
            assert_eq!(registry.register("next"), id);
            registry.delete_permanently("next");
        }
    });
}

/// Two writers on each broker race to create the topic. Its leader is killed, and the next leader is isolated.
fn write_under_faults(cluster: &mut Cluster) {
    let writers = start_writers(cluster, &BROKERS.repeat(2), Duration::from_millis(25));
    let wait_for_writes = |brokers: &[i32]| {
        let chosen = writers
            .iter()
            .filter(|writer| brokers.contains(&writer.broker));
        chosen.for_each(Writer::wait_for_progress);
    };
    let others = |id| Vec::from_iter(BROKERS.into_iter().filter(|other| *other != id));
    wait_for_writes(&BROKERS);

    let killed = leader_with_full_isr(cluster);
    cluster.kill(killed).unwrap();
    wait_for_writes(&others(killed));
    cluster.start_again(killed).unwrap();
    wait_for_writes(&BROKERS);

    let isolated = leader_with_full_isr(cluster);
    cluster
        .network()
        .unwrap()
        .partition(&[isolated], &others(isolated));
    wait_for_writes(&others(isolated));
    // The deposed leader must wait or fail, rather than answer from its stale log.
    let id = Registry::of(cluster, others(isolated)[0]).register("unseen");
    let mut reader = Registry::of(cluster, isolated).connect();
    reader
        .begin(&format!("GET /schemas/ids/{id}"), Some(0))
        .unwrap();
    wait_for_writes(&others(isolated));
    cluster.network().unwrap().heal();
    let response = reader.receive().unwrap();
    assert!([200, 500].contains(&response.status), "{response:?}");
    wait_for_writes(&BROKERS);
    leader_with_full_isr(cluster);
    finish_and_check(cluster, writers);
}

/// Waits until no replica has a schema record of `subject`, not even a tombstone.
pub(super) fn compact_away(cluster: &Cluster, replicas: &[i32], subject: &str) {
    for (key, value) in [
        ("segment.ms", "100"),
        ("min.cleanable.dirty.ratio", "0"),
        ("delete.retention.ms", "0"),
    ] {
        set_topic_config(cluster, TOPIC, key, value);
    }
    let registry = Registry::of(cluster, 1);
    let mut levels = ["FULL", "NONE"].into_iter().cycle();
    eventually(Cluster::PATIENCE, "the subject is compacted away", || {
        // A segment is rolled by the first record that comes after `segment.ms`.
        std::thread::sleep(Duration::from_millis(150));
        registry.ok(
            "PUT /config",
            &json!({"compatibility": levels.next()}).to_string(),
        );
        let mut all = replicas.iter().flat_map(|id| records(cluster, *id));
        all.all(|[key, _]| key["keytype"] != "SCHEMA" || key["subject"] != subject)
            .then_some(())
    });
}

fn restart_all(cluster: &mut Cluster) {
    for id in BROKERS {
        cluster.kill(id).unwrap();
    }
    for id in BROKERS {
        cluster.spawn(id).unwrap();
    }
    for id in BROKERS {
        cluster.wait_until_ready(id, &BROKERS).unwrap();
    }
    leader_with_full_isr(cluster);
}

#[test]
fn every_broker_reads_a_write_as_soon_as_it_is_acknowledged() {
    // With distance, followers learn of a commit, and of the new topic, well after the client does.
    let options = three_brokers().with_distance(Duration::from_millis(10));
    for_highwater_cluster(&options, |cluster| {
        let registries = Registry::of_each(cluster);
        for round in 0..18 {
            let (writer, reader) = (registries[round % 3], registries[(1 + round / 3) % 3]);
            let label = format!("round-{round}");
            let id = writer.register(&label);
            assert_eq!(
                reader.get(&format!("/schemas/ids/{id}"))["schema"],
                labelled_text(&label)
            );
            writer.ok(&format!("DELETE /subjects/{label}"), "");
            assert_eq!(reader.get("/subjects"), json!([]));
        }
    });
}

#[test]
fn without_a_leader_a_known_id_is_served_and_an_unknown_one_times_out() {
    for_highwater_cluster(&three_brokers().with_controller_apart(), |cluster| {
        cluster.create_topic(TOPIC, &[&[1]], &ALONE);
        let registry = Registry::of(cluster, 2);
        registry.register("known");
        let known = registry.get("/schemas/ids/1");
        cluster.kill(1).unwrap();
        cluster.wait_for_partition(TOPIC, 0, "no leader", |view| view.leader == -1);

        // A 404 would make a consumer skip a record whose schema may well exist.
        let mut waiting = registry.connect();
        waiting.begin("GET /schemas/ids/2", Some(0)).unwrap();
        assert_eq!(registry.get("/schemas/ids/1"), known);
        assert_eq!(registry.get("/schemas/ids/1?format=serialized"), known);
        assert_refused(&waiting.receive().unwrap(), 50002, TOPIC);

        cluster.start_again(1).unwrap();
        assert_eq!(registry.register("next"), 2);
    });
}

#[test]
fn a_distant_broker_gets_its_writes_in_while_the_leader_writes_without_pause() {
    let options = three_brokers().with_distance(Duration::from_millis(50));
    for_highwater_cluster(&options, |cluster| {
        // With one replica the leader's own writes wait for no round trip, which is the worst case for the others.
        cluster.create_topic(TOPIC, &[&[1]], &ALONE);
        let writers = start_writers(cluster, &[1, 1], Duration::ZERO);
        let distant = Registry::of(cluster, 2);
        for round in 0..3 {
            writers.iter().for_each(Writer::wait_for_progress);
            distant.register(&format!("distant-{round}"));
        }
        finish_and_check(cluster, writers);
    });
}

#[test]
fn a_leader_whose_registry_is_off_orders_the_writes_of_the_others() {
    for_highwater_cluster(&three_brokers().set_on(1, LISTENERS, ""), |cluster| {
        cluster.create_topic(TOPIC, &[&BROKERS], &[COMPACTED]);
        let writers = start_writers(cluster, &[2, 3, 2, 3], Duration::ZERO);
        writers.iter().for_each(Writer::wait_for_progress);
        finish_and_check(cluster, writers);
    });
}
