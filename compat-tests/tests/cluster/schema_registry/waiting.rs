//! Many changes that wait for the topic at the same time.

use std::collections::BTreeSet;
use std::time::Duration;

use compat_tests::cluster::for_highwater_cluster;
use compat_tests::http::HttpClient;
use compat_tests::process::raise_open_file_limit;
use compat_tests::raw::batch_ranges;
use serde_json::json;

use super::support::{
    BROKERS, COMPACTED, Registry, TOPIC, assert_refused, labelled, registration, small_broker,
    three_brokers,
};
use super::writers::assert_consistent;
use crate::support::fetch;

fn send_registration(registry: Registry, subject: &str, body: &str) -> HttpClient {
    let mut client = registry.connect();
    client
        .begin(&registration(subject), Some(body.len()))
        .unwrap();
    client.write(body.as_bytes()).unwrap();
    client
}

#[test]
fn simultaneous_changes_at_a_distance_share_batches_that_fit_the_topic() {
    const WRITES: usize = 60;
    let options = three_brokers().with_distance(Duration::from_millis(50));
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic(
            TOPIC,
            &[&BROKERS],
            &[COMPACTED, ("max.message.bytes", "2000")],
        );
        let registries = Registry::of_each(cluster);
        let mut clients =
            Vec::from_iter((0..WRITES).map(|n| {
                send_registration(registries[n % 3], "shared", &labelled(&n.to_string()))
            }));
        let acknowledged = Vec::from_iter(clients.iter_mut().map(|client| {
            serde_json::from_value(client.receive().unwrap().json().unwrap()).unwrap()
        }));
        assert_consistent(cluster, &acknowledged);
        assert_eq!(BTreeSet::from_iter(acknowledged).len(), WRITES);

        let stored = fetch(&mut cluster.connect(1).unwrap(), TOPIC, 0);
        let batches = batch_ranges(&stored.records.unwrap());
        assert_eq!(batches.last().unwrap().1 + 1, stored.high_watermark);
        assert!(batches.len() < WRITES, "{batches:?}");
    });
}

#[test]
fn simultaneous_slow_changes_of_one_subject_each_get_one_version() {
    for_highwater_cluster(&small_broker(), |cluster| {
        let registry = Registry::of(cluster, 1);
        // Too large for the writer to check them again by itself.
        let send = |n: usize| {
            send_registration(
                registry,
                "a",
                &labelled(&(n % 4).to_string().repeat(50_000)),
            )
        };
        let mut clients = Vec::from_iter((0..20).map(send));
        let answers = clients
            .iter_mut()
            .map(|it| it.receive().unwrap().json().unwrap());
        let ids = Vec::from_iter(answers.map(|it| it["id"].as_i64()));
        assert_eq!(ids, ids[..4].repeat(5));
        assert_eq!(registry.get("/subjects/a/versions"), json!([1, 2, 3, 4]));
    });
}

#[test]
fn waiting_requests_with_many_json_values_do_not_fill_the_memory() {
    raise_open_file_limit().unwrap();
    // One broker cannot create a topic with three replicas, so changes wait until the test creates it.
    let options = small_broker().set("offsets.topic.replication.factor", 3);
    for_highwater_cluster(&options, |cluster| {
        let registry = Registry::of(cluster, 1);
        // 48 KB as text, and megabytes once it is parsed.
        let body = json!({"schema": r#""int""#, "extra": vec![json!({"a": 0}); 6000]}).to_string();
        let clients = Vec::from_iter((0..300).map(|_| send_registration(registry, "a", &body)));
        // Similar requests for one subject are decided in order, so this one waits for those before it.
        registry.wait_for_status(404, "POST /subjects/a", &body);

        cluster.create_topic(TOPIC, &[&[1]], &[COMPACTED]);
        for mut client in clients {
            let response = client.receive().unwrap();
            // On a slow machine, a request may run out of time.
            if response.status != 200 {
                assert_refused(&response, 50002, "Timed out");
            }
        }
        assert_eq!(registry.ok(&registration("a"), &body)["id"], 1);
    });
}
