//! The properties of an application, given to `produce` and `consume`.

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
