//! A registry that cannot read its topic: what it still serves, what it forgets afterwards, and what operators see.

use std::time::Duration;

use compat_tests::cluster::{Cluster, for_highwater_cluster};
use compat_tests::process::eventually;
use serde_json::json;

use super::faults::{ALONE, compact_away};
use super::support::{
    Registry, TOPIC, assert_refused, free_address, labelled, labelled_text, one_broker,
    registration, three_brokers,
};
use crate::support::set_topic_config;

#[test]
fn without_the_leader_and_the_controller_all_known_schemas_are_served() {
    for_highwater_cluster(&three_brokers(), |cluster| {
        cluster.create_topic(TOPIC, &[&[1]], &ALONE);
        let registry = Registry::of(cluster, 2);
        registry.register("a");
        let (known, schema) = (registry.get("/subjects/a/versions/1"), &*labelled("a"));
        cluster.kill(3).unwrap();
        cluster.pause(1).unwrap();
        for (route, body) in [
            ("GET /subjects/a/versions/1?deleted=true", ""),
            ("GET /subjects/a/versions/latest", ""),
            ("POST /subjects/a", schema),
            ("POST /subjects/a/versions", schema),
        ] {
            assert_eq!(registry.ok(route, body), known, "{route}");
        }
        cluster.resume(1).unwrap();
    });
}

#[test]
fn a_broker_that_was_frozen_until_a_tombstone_had_gone_forgets_the_schema() {
    let options = three_brokers()
        .with_controller_apart()
        .set("log.cleaner.backoff.ms", 100);
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic(TOPIC, &[&[1]], &ALONE);
        let [leader, frozen, _] = Registry::of_each(cluster);
        assert_eq!(["gone", "kept"].map(|it| frozen.register(it)), [1, 2]);
        cluster.pause(2).unwrap();
        leader.delete_permanently("gone");
        compact_away(cluster, &[1], "gone");
        cluster.resume(2).unwrap();
        frozen.wait_for_status(404, "GET /schemas/ids/1", "");
        assert_eq!(frozen.get("/subjects?deleted=true"), json!(["kept"]));
    });
}

#[test]
fn the_metrics_and_the_console_show_a_registry_that_fails() {
    let http = Registry(free_address());
    for_highwater_cluster(&one_broker().set("http.listeners", http.0), |cluster| {
        let shows = |series: &str| {
            eventually(Cluster::PATIENCE, series, || {
                let page = http.call("GET /metrics", "").body;
                page.contains(&format!("\nhighwater_schema_registry_{series}\n"))
                    .then_some(())
            });
        };
        let registry = Registry::of(cluster, 1);
        cluster.create_topic(TOPIC, &[&[1]], &[]);
        shows("available 0");
        assert_refused(
            &registry.call(&registration("a"), &labelled("a")),
            50001,
            "cleanup.policy",
        );
        shows(r#"responses_total{status="5xx"} 1"#);
        let health = http.call("POST /console/health", "{}").body;
        assert!(health.contains("Set cleanup.policy=compact"), "{health}");

        set_topic_config(cluster, TOPIC, "cleanup.policy", "compact");
        shows("available 1");
    });
}

#[test]
fn the_ids_of_a_deleted_topic_are_not_served_while_its_successor_cannot_be_read() {
    for_highwater_cluster(&three_brokers().with_controller_apart(), |cluster| {
        cluster.create_topic(TOPIC, &[&[1]], &ALONE);
        let frozen = Registry::of(cluster, 2);
        assert_eq!(frozen.register("old"), 1);
        cluster.pause(2).unwrap();
        cluster.delete_topic(TOPIC).unwrap();
        cluster.create_topic(TOPIC, &[&[1]], &[]);
        cluster.resume(2).unwrap();
        frozen.wait_for_status(500, "GET /subjects", "");
        assert_refused(
            &frozen.call("GET /schemas/ids/1", ""),
            50001,
            "cleanup.policy",
        );
    });
}

#[test]
fn a_request_to_become_the_latest_version_is_not_acknowledged_from_memory() {
    for_highwater_cluster(&one_broker(), |cluster| {
        let registry = Registry::of(cluster, 1);
        let as_latest = json!({"schema": labelled_text("a"), "version": -1}).to_string();
        assert_eq!(registry.register("a"), 1);
        assert_eq!(registry.ok(&registration("a"), &as_latest)["version"], 1);
        set_topic_config(cluster, TOPIC, "cleanup.policy", "delete");
        registry.wait_for_status(500, "GET /subjects", "");
        assert_eq!(registry.register("a"), 1);
        assert_refused(
            &registry.call(&registration("a"), &as_latest),
            50001,
            "cleanup.policy",
        );
    });
}

#[test]
fn a_registry_without_a_topic_notices_the_end_of_an_outage_unasked() {
    /// For so long, a broker tries to reach the controller.
    const FORWARDING: Duration = Duration::from_secs(60);
    let http = Registry(free_address());
    let options = three_brokers()
        .with_controller_apart()
        .set_on(1, "http.listeners", http.0);
    for_highwater_cluster(&options, |cluster| {
        let (registry, controller) = (Registry::of(cluster, 1), cluster.shape().controllers()[0]);
        let shows = |text: &str| http.call("POST /console/health", "{}").body.contains(text);
        assert_eq!(registry.get("/subjects"), json!([]));
        cluster.kill(controller).unwrap();
        assert_eq!(registry.get("/subjects"), json!([]));
        eventually(
            FORWARDING + Cluster::PATIENCE,
            "the read has failed",
            || shows("did not answer CreateTopics").then_some(()),
        );
        cluster.start_again(controller).unwrap();
        eventually(Cluster::PATIENCE, "the outage is over", || {
            (!shows("The schema registry")).then_some(())
        });
    });
}
