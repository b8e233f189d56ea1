//! The properties of an application, given to `produce` and `consume`.

use std::collections::BTreeSet;

use serde_json::json;

use super::process::stderr;
use super::short_forms::Broker;

#[test]
fn a_property_that_changes_neither_records_nor_trust_gets_a_warning() {
    let broker = Broker::start("--topic t");
    let properties = [
        "client.dns.lookup=use_all_dns_ips",
        "compression.codec=lz4",
        "group.instance.id=a",
        "interceptor.classes=",
        "key.deserializer=org.apache.kafka.common.serialization.StringDeserializer",
        "max.poll.records=10",
        "metadata.max.age.ms=180000",
        "partitioner.ignore.keys=false",
        "socket.keepalive.enable=true",
        "value.serializer=io.confluent.kafka.serializers.KafkaAvroSerializer",
    ];
    for (command, printed) in [("produce t", ""), ("consume t -e", "x\n")] {
        let output = broker.try_with(&format!("{command} -X {}", properties.join(" -X ")), b"x\n");
        let said = stderr(&output);
        assert!(output.status.success(), "{said}");
        assert_eq!(output.stdout, printed.as_bytes());
        assert_eq!(
            said.matches("has no effect").count(),
            properties.len(),
            "{said}"
        );
    }
}

#[test]
fn a_property_that_changes_records_or_trust_is_refused() {
    let broker = Broker::start("--topic t");
    for line in [
        "produce t -X partitioner.class=shop.ByRegion",
        "produce t -X partitioner.ignore.keys=true",
        "produce t -X interceptor.classes=shop.Encrypt",
        "consume t -e -X interceptor.classes=shop.Decrypt",
        "consume t -e -X security.providers=shop.Provider",
    ] {
        broker.assert_fails(line, "ignoring it could change");
    }
    assert_eq!(
        broker.run("consume t -e -X partitioner.class=shop.ByRegion"),
        ""
    );
}

#[test]
fn keys_go_to_the_partitions_that_librdkafka_chooses() {
    const KEYS: [&str; 7] = ["NULL", "", "a", "alice", "foobar", "c-17", "żółć"];
    let broker = Broker::start("--topic t:7");
    // What librdkafka 2.16 does with each key. A `*` stands for several partitions.
    for (property, expected) in [
        ("partitioner=random", "*******"),
        ("partitioner=consistent", "0045661"),
        ("partitioner=consistent_random", "**45661"),
        ("topic.partitioner=consistent_random", "**45661"),
        ("partitioner=murmur2", "2251052"),
        ("partitioner=murmur2_random", "*251052"),
        ("partitioner=", "*251052"),
        ("partitioner=fnv1a", "2265465"),
        ("partitioner=fnv1a_random", "*265465"),
    ] {
        let line = format!("produce t --json -X batch.size=1 -X {property}");
        let record = |key| format!("{}\n", json!({"key": key, "value": property}));
        let input = KEYS
            .map(|key| record(Some(key).filter(|it| *it != "NULL")).repeat(20))
            .concat();
        let output = broker.try_with(&line, input.as_bytes());
        assert!(
            output.status.success() && !stderr(&output).contains("no effect"),
            "{output:?}"
        );
        let mut records = broker.records("t -e");
        records.retain(|it| it["value"] == property);
        let found = KEYS.map(|key| {
            let of_key = records
                .iter()
                .filter(|it| it["key"].as_str().unwrap_or("NULL") == key);
            let partitions = BTreeSet::from_iter(of_key.map(|it| it["partition"].to_string()));
            match partitions.len() {
                0 | 1 => String::from_iter(partitions),
                _ => "*".to_owned(),
            }
        });
        assert_eq!(found.concat(), expected, "{property}");
    }
    broker.assert_fails(
        "produce t -X partitioner=crc32",
        "must be one of: random, consistent,",
    );
}

#[test]
fn values_may_be_spelt_as_for_librdkafka() {
    let broker = Broker::start("--topic t");
    broker.run_with(
        "produce t -X linger.ms=0.5 -X delivery.timeout.ms=0 -X enable.idempotence=1",
        b"x\n",
    );
    for (reset, printed) in [("smallest", "x\n"), ("largest", "")] {
        assert_eq!(
            broker.run(&format!("consume t -e -X auto.offset.reset={reset}")),
            printed
        );
    }
}

#[test]
fn properties_decide_which_topics_a_consumer_reads_and_creates() {
    let broker = Broker::start("--topic t");
    broker.run_with("produce t", b"x\n");
    broker.run("consume t -e -g billing");
    let offsets = broker.try_with(
        "consume --include __consumer.* -n 1 -f %t -X exclude.internal.topics=false",
        b"",
    );
    assert_eq!(offsets.stdout, b"__consumer_offsets", "{offsets:?}");

    let server = broker.running.address("://");
    broker.run(&format!(
        "console-consumer --bootstrap-server {server} --topic absent --timeout-ms 500 \
         --command-property allow.auto.create.topics=false"
    ));
    assert_eq!(broker.run("topics list --exclude-internal"), "t\n");
}
