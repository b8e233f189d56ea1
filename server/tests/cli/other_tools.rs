//! The files, settings and habits that people bring from other Kafka tools.

use kafka_protocol::messages::DescribeConfigsRequest;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;

use super::child::Running;
use super::client::Client;
use super::process::{highwater, printed, reserve_port, tool};
use super::short_forms::Broker;
use super::short_forms_schemas::{BUILT_IN, broker as broker_with_schemas, register};

/// A tombstone of rpk, and an array with a record of kcat.
const EXPORTS: &str = r#"{
  "topic": "x",
  "key": "a",
  "timestamp": -1,
  "partition": 0,
  "offset": 0
}
[{"topic":"x","partition":0,"offset":1,"headers":["h","1"],"key":"b","payload":""}]"#;

#[test]
fn produce_and_a_starting_broker_load_exports() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, EXPORTS).unwrap();
    let broker = Broker::start(&format!(
        "--topic t --records first={}",
        file.path().display()
    ));
    broker.assert_says("produce t --json", EXPORTS, 0, &["Line 1: ", "how rpk"]);
    for topic in ["first", "t"] {
        assert_eq!(
            broker.run(&format!("consume {topic} -e -f %k:%S:%h;")),
            "a:-1:;b:0:h=1;"
        );
    }
    broker.assert_says(
        "produce t --json",
        EXPORTS.trim_end_matches(']'),
        1,
        &["cut off"],
    );

    let of_proxy = r#"[{"topic":"x","key":"aw==","value":"aGk=","partition":0,"offset":0}]"#;
    broker.assert_says(
        "produce a --json",
        of_proxy,
        0,
        &["--base64 key", "--base64 value"],
    );
    broker.run_with("produce a --json --base64 key,value", of_proxy.as_bytes());
    assert_eq!(broker.run("consume a -e -f %k:%s;"), "aw==:aGk=;k:hi;");
}

#[test]
fn what_another_tool_has_decoded_gets_the_topics_schema_and_not_its_old_id() {
    let broker = broker_with_schemas(BUILT_IN);
    let schema = r#"{"type":"record","name":"A","fields":[{"name":"total","type":"long"}]}"#;
    register(&broker, "t-value", 2, "AVRO", schema);
    let exports = r#"
        {"topic":"x","partition":0,"offset":0,"payload":{"total":7},"value_schema_id":1}
        {"partition":0,"offset":0,"value":"{\"total\":7}","valueSchemaId":"1"}
        {"Partition":0,"Offset":0,"Value":"{\"total\":7}"}
        {"partitionID":0,"offset":0,"value":{"payload":{"total":7},"rawPayload":"AAAAAAEO","encoding":"avro","schemaId":1}}"#;
    broker.run_with("produce t --json", exports.as_bytes());
    assert_eq!(
        broker.run("consume t -e --no-decode"),
        "\0\0\0\0\x02\x0e\n".repeat(4)
    );
}

#[test]
fn produce_names_whole_for_indented_json_and_skips_a_blank_line_without_a_key() {
    let broker = broker_with_schemas(BUILT_IN);
    let indented = "\n{\n  \"total\": 7\n}\n";
    broker.assert_says("produce copy", indented, 0, &["--whole"]);
    broker.assert_says("produce copy --schema order", indented, 1, &["--whole"]);
    let output = broker.try_with("produce copy", b"[INFO] a\n{\"a\":1}\n");
    assert_eq!(output.stderr, b"");

    for options in [
        "-K :",
        "-K : --raw",
        "--reader-property parse.key=true --reader-property key.separator=:",
    ] {
        broker.run_with(&format!("produce t {options}"), b"a:1\n \r\n:\n\n");
    }
    assert_eq!(broker.run("consume t -e -f %k:%s;"), "a:1;:;".repeat(3));
    broker.assert_says(
        "produce t -K :",
        "\nb\n",
        1,
        &["Line 2 has no key separator"],
    );
}

#[test]
fn the_short_commands_log_in_with_librdkafkas_properties() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().display();
    printed(&format!("certs {path}/other --host localhost")).unwrap();
    for flags in [
        "--tls --override ssl.client.auth=required",
        r#"--tls --sasl alice:a\u"b"#,
    ] {
        let (_port, address) = reserve_port();
        let line =
            format!("{flags} --data-dir {path}/data --override listeners=PLAINTEXT://{address}");
        let running = Running::start(highwater(&Vec::from_iter(line.split(' '))));
        let run = |line: &str| {
            tool(
                &address.to_string(),
                &format!("{line} -F {path}/data/librdkafka.properties"),
            )
        };
        for line in [
            "topics list",
            "groups list",
            "produce t -f /dev/null",
            "doctor",
        ] {
            run(line).unwrap();
        }
        let other_ca = format!("topics list -X ssl.ca.location={path}/other/ca.pem");
        run(&format!(
            "{other_ca} -X enable.ssl.certificate.verification=false"
        ))
        .unwrap();
        run(
            "topics list -X ssl.endpoint.identification.algorithm=none -X metadata.broker.list=a:1",
        )
        .unwrap();
        for (line, cause) in [
            (&*other_ca, "certificate"),
            (
                "topics list -X ssl.ca.location=/no/such.pem",
                "ssl.ca.location: cannot read",
            ),
            (
                "topics list -X ssl.crl.location=crl.pem",
                "ssl.crl.location: ",
            ),
            (
                "topics list -X enable.ssl.certificate.verification=maybe",
                "true or false",
            ),
        ] {
            let error = run(line).unwrap_err();
            assert!(error.contains(cause), "{line}: {error}");
        }
        running.stop();
    }
}

#[test]
fn a_topic_lists_only_what_kafka_takes_and_stores_idle_tiering_settings() {
    const OWN: &str = "highwater.observer.replicas";
    let broker = Broker::start("--topic plain --override log.local.retention.bytes=9");
    broker.run("topics create set --config local.retention.ms=5");
    let address = broker.running.address("://");
    tool(
        &address,
        &format!("configs --alter --topic set --add-config {OWN}=[]"),
    )
    .unwrap();
    let described = |topic: &'static str, keys: Option<&'static str>, key: &str| {
        let resource = DescribeConfigsResource::default()
            .with_resource_type(2)
            .with_resource_name(topic.into())
            .with_configuration_keys(keys.map(|it| vec![it.into()]));
        let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
        let response = Client::to(&*address).call(&request, 4);
        let found = response.results[0]
            .configs
            .iter()
            .find(|it| &*it.name == key);
        found.map(|it| it.value.as_deref().unwrap().to_owned())
    };
    assert_eq!(described("plain", None, OWN), None);
    assert_eq!(described("plain", Some(OWN), OWN).as_deref(), Some(""));
    assert_eq!(described("set", None, OWN).as_deref(), Some(""));
    assert_eq!(
        described("set", None, "local.retention.ms").as_deref(),
        Some("5")
    );
    assert_eq!(
        described("set", None, "local.retention.bytes").as_deref(),
        Some("9")
    );
}
