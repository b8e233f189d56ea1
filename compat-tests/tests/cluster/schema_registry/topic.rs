//! The topic `_schemas`: when it is created, which topics are refused, and one that Confluent's registry wrote.

use std::fs;
use std::process::Command;

use compat_tests::cluster::{Cluster, ClusterOptions, Shape, for_highwater_cluster};
use compat_tests::http::Response;
use compat_tests::process::eventually;
use compat_tests::raw::{Batch, Record, code};
use serde_json::{Value, json};

use super::support::{
    BROKERS, COMPACTED, LISTENERS, Registry, TOPIC, assert_refused, fixture, free_address,
    labelled, labelled_text, one_broker, output, registration, small_broker, three_brokers, tool,
};
use crate::support::{LONG, produce, set_topic_config, sizes_on_disk};

fn has_topic(cluster: &Cluster, id: i32) -> bool {
    cluster.metadata(id, &[TOPIC]).unwrap().topics[0].error_code != code::UNKNOWN_TOPIC_OR_PARTITION
}

fn delete_topic(cluster: &Cluster) {
    cluster.delete_topic(TOPIC).unwrap();
    for id in cluster.awake_brokers() {
        cluster.connect(id).unwrap().wait_until_gone(TOPIC);
    }
}

/// The number of TCP sockets that node 1 listens on.
fn listening_sockets(cluster: &Cluster) -> usize {
    let owner = format!("pid={},", cluster.node(1).unwrap().id().unwrap());
    let mut program = Command::new("ss");
    program.args(["--listening", "--tcp", "--numeric", "--processes"]);
    output(program, "").matches(&owner).count()
}

#[test]
fn by_default_there_is_no_port_and_no_topic() {
    for_highwater_cluster(
        &ClusterOptions::with_defaults(Shape::Combined(1)),
        |cluster| {
            cluster.create_topic("orders", &[&[1]], &[]);
            assert!(!has_topic(cluster, 1));
            // The broker's listener and the controller's.
            assert_eq!(listening_sockets(cluster), 2);

            cluster.stop(1).unwrap();
            cluster.set_property(1, LISTENERS, free_address()).unwrap();
            cluster.start_again(1).unwrap();
            assert_eq!(Registry::of(cluster, 1).get("/"), json!({}));
            assert_eq!(listening_sockets(cluster), 3);
        },
    );
}

#[test]
fn the_first_write_creates_the_topic_like_the_offsets_topic() {
    let options = three_brokers()
        .set("auto.create.topics.enable", false)
        .set("default.replication.factor", 1)
        .set("num.partitions", 4);
    for_highwater_cluster(&options, |cluster| {
        let registry = Registry::of(cluster, 1);
        assert_eq!(registry.get("/subjects"), json!([]));
        assert_refused(&registry.call("GET /schemas/ids/1", ""), 40403, "");
        assert_refused(
            &registry.call("POST /subjects/a", &labelled("a")),
            40401,
            "",
        );
        assert_refused(&registry.call(&registration("a"), "{}"), 42201, "");
        assert!(!has_topic(cluster, 1));

        assert_eq!(registry.register("a"), 1);
        cluster.wait_for_partition(TOPIC, 0, "three replicas", |view| view.isr == BROKERS);
        let described = tool(cluster, "topics --describe --topic _schemas");
        for part in ["PartitionCount: 1", "cleanup.policy=compact"] {
            assert!(described.contains(part), "{described}");
        }
    });
}

#[test]
fn after_the_topic_is_deleted_every_broker_starts_afresh() {
    for_highwater_cluster(&three_brokers(), |cluster| {
        let registries = Registry::of_each(cluster);
        registries[0].register("old");
        for registry in registries {
            assert_eq!(registry.get("/subjects"), json!(["old"]));
        }
        delete_topic(cluster);
        registries[0].wait_for_status(404, "GET /schemas/ids/1", "");
        // The third registry gets no request until the new topic is longer than the old one was.
        assert_eq!(
            ["a", "b"].map(|label| registries[1].register(label)),
            [1, 2]
        );
        for registry in registries {
            assert_eq!(registry.get("/subjects"), json!(["a", "b"]));
            assert_eq!(registry.get("/schemas/ids/1")["schema"], labelled_text("a"));
        }
    });
}

#[test]
fn a_topic_that_could_lose_or_reorder_schemas_is_refused_until_it_is_corrected() {
    for_highwater_cluster(&one_broker(), |cluster| {
        let registry = Registry::of(cluster, 1);
        let register = || registry.call(&registration("a"), &labelled("a"));
        cluster.create_topic(TOPIC, &[&[1], &[1]], &[COMPACTED]);
        assert_refused(&register(), 50001, "partition");
        for policy in ["delete", "compact,delete"] {
            delete_topic(cluster);
            cluster.create_topic(TOPIC, &[&[1]], &[("cleanup.policy", policy)]);
            assert_refused(&register(), 50001, "cleanup.policy");
            assert_eq!(sizes_on_disk(cluster, 1, TOPIC), 0);

            set_topic_config(cluster, TOPIC, "cleanup.policy", "compact");
            registry.wait_for_status(200, &registration("a"), &labelled("a"));
            assert_eq!(registry.get("/subjects"), json!(["a"]));
        }
    });
}

#[test]
fn an_unreadable_record_is_skipped() {
    for_highwater_cluster(&one_broker(), |cluster| {
        let registry = Registry::of(cluster, 1);
        registry.register("a");
        let batch = Batch::of(vec![Record::new("not JSON", "{")]).encode();
        let reply = produce(&mut cluster.connect(1).unwrap(), TOPIC, -1, LONG, batch);
        assert_eq!(reply.error_code, code::NONE);
        assert_eq!(registry.register("b"), 2);
        assert_eq!(registry.get("/subjects"), json!(["a", "b"]));
    });
}

/// Writes lines of a key, a tab and a value to the topic.
fn produce_lines(cluster: &Cluster, codec: &str, lines: &str) {
    let mut kcat = Command::new("kcat");
    kcat.args(["-P", "-b", &cluster.bootstrap(), "-t", TOPIC, "-z", codec]);
    // With -Z, an empty value becomes a tombstone.
    kcat.args([
        "-K",
        "\t",
        "-Z",
        "-X",
        "batch.num.messages=100",
        "-X",
        "linger.ms=100",
    ]);
    output(kcat, lines);
}

/// Replaces `@` with 100 KB. An unoptimised build would be slow to serialise that much as JSON.
fn padded(text: &str) -> String {
    text.replace('@', &"x".repeat(100_000))
}

fn large_text(id: usize) -> String {
    padded(&labelled_text(&format!("{id}@")))
}

/// The record of a schema of 100 KB, for [`produce_lines`].
fn large_line(id: usize) -> String {
    let key = json!({"keytype": "SCHEMA", "subject": "s", "version": id, "magic": 1});
    let value = json!({"id": id, "schema": labelled_text(&format!("{id}@"))});
    padded(&format!("{key}\t{value}\n"))
}

/// The first response that is no timeout. On a busy machine, replaying hundreds of megabytes can outlast a request.
fn replayed(cluster: &Cluster, route: &str) -> Response {
    eventually(Cluster::PATIENCE, "the topic is replayed", || {
        let response = Registry::of(cluster, 1).call(route, "");
        (!response.body.contains("Timed out waiting")).then_some(response)
    })
}

#[test]
fn a_highly_compressed_topic_is_served_whole_or_refused_if_it_exceeds_the_memory() {
    for_highwater_cluster(&small_broker(), |cluster| {
        let registry = Registry::of(cluster, 1);
        cluster.create_topic(TOPIC, &[&[1]], &[COMPACTED]);
        // These 30 MB fit into one fetch.
        produce_lines(
            cluster,
            "zstd",
            &String::from_iter((1..=300).map(large_line)),
        );
        cluster.stop(1).unwrap();
        cluster.start_again(1).unwrap();
        let versions = replayed(cluster, "GET /subjects/s/versions")
            .json()
            .unwrap();
        assert_eq!(versions, Value::from_iter(1..=300));
        assert!(registry.get("/schemas/ids/300")["schema"] == large_text(300));

        // Records that overwrite each other take no memory, however many there are.
        produce_lines(cluster, "zstd", &large_line(1).repeat(1000));
        assert_eq!(
            replayed(cluster, "GET /subjects").json().unwrap(),
            json!(["s"])
        );

        produce_lines(
            cluster,
            "zstd",
            &String::from_iter((301..=2600).map(large_line)),
        );
        assert_refused(&replayed(cluster, "GET /subjects"), 50001, "memory");
        assert!(registry.get("/schemas/ids/1")["schema"] == large_text(1));
    });
}

#[test]
fn a_topic_that_exceeds_the_memory_is_not_replayed_for_each_request() {
    for_highwater_cluster(&small_broker(), |cluster| {
        let address = cluster.node(1).unwrap().property(LISTENERS);
        let address = address.unwrap().to_owned();
        let restart = |cluster: &mut Cluster, listeners: &str| {
            cluster.stop(1).unwrap();
            cluster.set_property(1, LISTENERS, listeners).unwrap();
            cluster.start_again(1).unwrap();
        };
        restart(cluster, "");
        cluster.create_topic(TOPIC, &[&[1]], &[COMPACTED]);
        // Each replay logs that it skips this record.
        produce_lines(cluster, "none", "not\tJSON\n");
        let lines = String::from_iter((1..=2600).map(large_line));
        produce_lines(cluster, "zstd", &lines);
        restart(cluster, &address);

        for _ in 0..3 {
            assert_refused(&replayed(cluster, "GET /subjects"), 50001, "memory");
        }
        let log = cluster.node(1).unwrap().log();
        assert_eq!(log.matches("skipping offset 0 ").count(), 1);

        cluster.delete_topic(TOPIC).unwrap();
        let registry = Registry::of(cluster, 1);
        registry.wait_for_status(200, "GET /subjects", "");
        assert_eq!(registry.register("a"), 1);
    });
}

fn produce_confluents_topic(cluster: &Cluster, codec: &str) {
    let records = fs::read_to_string(fixture("confluent-topic.tsv")).unwrap();
    produce_lines(cluster, codec, &records.replace("\tnull\n", "\t\n"));
    let is_compressed = sizes_on_disk(cluster, 1, TOPIC) < records.len() as i64;
    assert_eq!(is_compressed, codec != "none", "{codec}");
}

#[test]
fn confluents_topic_is_served_as_confluent_serves_it_with_every_codec() {
    let expected = fs::read_to_string(fixture("confluent-serves.jsonl")).unwrap();
    let expected: Vec<Value> = expected.lines().map(|line| line.parse().unwrap()).collect();
    let highest_id = expected
        .iter()
        .filter_map(|it| it["id"].as_i64())
        .max()
        .unwrap();
    for_highwater_cluster(&three_brokers(), |cluster| {
        for codec in ["none", "gzip", "snappy", "lz4", "zstd"] {
            cluster.create_topic(TOPIC, &[&BROKERS], &[COMPACTED]);
            produce_confluents_topic(cluster, codec);
            for registry in Registry::of_each(cluster) {
                let served = registry.get("/schemas?deleted=true");
                assert_eq!(served.as_array().unwrap().len(), expected.len(), "{codec}");
                for (index, schema) in expected.iter().enumerate() {
                    assert_eq!(&served[index], schema, "{codec}");
                }
            }
            assert_eq!(Registry::of(cluster, 2).register("next"), highest_id + 1);
            delete_topic(cluster);
        }
    });
}
