//! `produce --schema`, and how `consume` prints records that have a schema.

use highwater_test_cluster::{EmbeddedCluster, Requests, When};
use serde_json::{Value, json};
use test_kit::wait::until;

use super::child::Running;
use super::process::{highwater, printed, reserve_port, run, stderr};
use super::short_forms::Broker;

pub(super) const BUILT_IN: &str = "--override schema.registry.listeners=127.0.0.1:0";
const ORDER: &str =
    r#"{"type":"record","name":"Order","fields":[{"name":"total","type":"int","default":0}]}"#;
const ACLS: &str = "--override authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer \
                    --override allow.everyone.if.no.acl.found=true";
const PRINCIPAL: &str = "--override schema.registry.principal=User:registry";
/// `{"total":7}` by the schema with id 1.
const SEVEN: &str = "\0\0\0\0\x01\x0e\n";

/// A broker with the topics `t` and `copy`, and with [`ORDER`] under the subject `order`.
pub(super) fn broker(options: &str) -> Broker {
    let broker = Broker::start(&format!("--topic t --topic copy {options}"));
    broker.run("topics create _schemas --config cleanup.policy=compact");
    register(&broker, "order", 1, "AVRO", ORDER);
    broker
}

/// Writes a schema to the topic, as any registry does. Its version is its id.
pub(super) fn register(broker: &Broker, subject: &str, id: i32, format: &str, schema: &str) {
    let key = json!({"keytype": "SCHEMA", "subject": subject, "version": id, "magic": 1});
    let value = json!({"subject": subject, "version": id, "id": id, "schemaType": format, "schema": schema});
    broker.run_with(
        "produce _schemas -K \\t",
        format!("{key}\t{value}").as_bytes(),
    );
}

/// An ACL for Alter alone leaves no other permission on the topic, except Describe.
fn deny_reading_schemas(broker: &Broker) {
    let server = broker.running.address("://");
    broker.run(&format!(
        "acls --bootstrap-server {server} --add --allow-principal User:ANONYMOUS --operation Alter --topic _schemas"
    ));
}

fn produce(server: &str, options: &str, input: &str) {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, input).unwrap();
    let path = file.path().display();
    printed(&format!("produce {options} -b {server} -f {path}")).unwrap();
}

#[test]
fn each_format_is_written_printed_and_filtered() {
    let broker = broker(BUILT_IN);
    let proto = "syntax = \"proto3\"; message A { string a = 1; } message B { int32 total = 1; }";
    register(&broker, "order", 2, "PROTOBUF", proto);
    register(&broker, "json", 3, "JSON", r#"{"type":"object"}"#);
    for (options, input) in [
        ("order --schema-version 1", "\u{feff}{\"total\":7}\r\n\r\n"),
        ("order --schema-message B --raw", "{\"total\":8}\n"),
        ("json --whole", "\u{feff}{\n\"total\": 9\n}\n"),
    ] {
        broker.run_with(&format!("produce t --schema {options}"), input.as_bytes());
    }
    for (options, expected) in [
        ("-e", "{\"total\":7}\n{\"total\":8}\n{\"total\":9}\n"),
        ("-e --filter total~=~8", "{\"total\":8}\n"),
        ("-n 1 -g g --filter total", "{\"total\":7}\n"),
        ("-n 1 --timeout-ms 9999999999", "{\"total\":7}\n"),
        ("--last 1", "{\"total\":9}\n"),
        ("--last 1 --filter total~<~8", "{\"total\":7}\n"),
        ("-n 1 --decode --no-decode", SEVEN),
        (
            "-n 1 --value-deserializer org.apache.kafka.common.serialization.StringDeserializer",
            SEVEN,
        ),
    ] {
        assert_eq!(
            broker.run(&format!("consume t {options}")),
            expected,
            "{options}"
        );
    }
    let record = &broker.records("t -e")[1];
    assert_eq!(record["value"], json!({"total": 8}));
    assert_eq!(record["value_schema_id"], 2);
    let server = broker.running.address("://");
    let kafkas = format!(
        "console-consumer --bootstrap-server {server} --topic t --from-beginning --max-messages 1"
    );
    assert_eq!(broker.run(&kafkas), SEVEN);
}

#[test]
fn what_is_printed_is_produced_again_with_the_same_bytes() {
    let broker = broker(BUILT_IN);
    let schemas = "--schema order --key-schema order -H a=b";
    let input = b"{\"total\":1}:{\"total\":7}\n{\"total\":1}:null\nnull:{}\n";
    broker.run_with(&format!("produce t {schemas} -K :"), input);
    let dump = broker.run("consume t -e --formatter-property print.key=true");
    broker.run_with(&format!("produce copy {schemas} -K \\t"), dump.as_bytes());
    for topic in ["t", "copy"] {
        let records = broker.records(&format!("{topic} -e --no-decode"));
        assert_eq!(records[0]["headers"], json!([{"key": "a", "value": "b"}]));
        let pairs = Value::from_iter(records.iter().map(|it| json!([it["key"], it["value"]])));
        let [zero, one, seven] = ['\0', '\x02', '\x0e'].map(|it| format!("\0\0\0\0\x01{it}"));
        assert_eq!(pairs, json!([[one, seven], [one, null], [null, zero]]));
    }
    // Although every field has a default, the wrapping object of `--json` is no order.
    let dump = broker.run("consume t -e --json");
    let output = broker.try_with("produce copy --schema order", dump.as_bytes());
    assert!(
        stderr(&output).contains("add --json.\nLine 1: the value does not fit"),
        "{output:?}"
    );

    register(&broker, "optional", 2, "AVRO", r#"["null","int"]"#);
    broker.run_with(
        "produce t --schema optional --reader-property null.marker=NONE",
        b"null\nNONE\n",
    );
    assert_eq!(
        broker.run("consume t --last 2 --formatter-property null.literal=NONE"),
        "null\nNONE\n"
    );
}

#[test]
fn produce_stops_at_a_line_that_does_not_fit() {
    let broker = broker("");
    let output = broker.try_with(
        "produce t --schema order",
        b"{\"total\":7}\n\n{\"total\":\"x\"}\n{}\n",
    );
    let said = stderr(&output);
    assert!(
        said.starts_with("Line 3: the value") && said.contains("total"),
        "{said}"
    );
    assert_eq!(output.status.code(), Some(1));
    for (options, cause) in [
        ("--schema absent", "absent"),
        ("--schema order --schema-version 9", "9"),
        ("--schema order --schema-message B", "Protobuf"),
        ("--schema order -H __value_schema_id=x", "would override"),
        ("--schema-version 1", "schema"),
        ("--key-schema order", "needs keys"),
        ("--key-schema order -k x", "Line 1: the key"),
    ] {
        broker.assert_fails(&format!("produce t {options}"), cause);
    }
    assert_eq!(broker.run("consume t -e"), SEVEN);
}

#[test]
fn a_header_names_the_schema() {
    let broker = broker(BUILT_IN);
    // The guid of this schema is all ASCII, so it can be an argument.
    register(&broker, "json", 2, "JSON", r#"{"title":"234577"}"#);
    let guid = "\x7b\x41\x60\x28\x12\x10\x7a\x4c\x3c\x77\x72\x23\x76\x28\x7d\x21";
    broker.run_with(
        &format!("produce t -H __value_schema_id=\x01{guid} -H a=b"),
        b"[1]",
    );
    let record = &broker.records("t -e")[0];
    assert_eq!(record["value"], json!([1]));
    assert_eq!(record["value_schema_id"], 2);
    assert_eq!(record["headers"], json!([{"key": "a", "value": "b"}]));
}

#[test]
fn with_an_external_registry_a_pipe_gets_bytes_unless_it_asks() {
    let broker = broker("");
    broker.run_with("produce t --raw", SEVEN.as_bytes());
    let output = broker.try_with("consume t -e", b"");
    assert_eq!(output.stdout, SEVEN.as_bytes());
    assert_eq!(stderr(&output), "Processed a total of 1 messages\n");
    assert_eq!(broker.run("consume t -e --decode"), "{\"total\":7}\n");
}

#[test]
fn a_load_warns_if_the_schemas_are_unreadable_or_hidden() {
    let broker = broker(ACLS);
    let server = broker.running.address("://");
    let said = |line| stderr(&broker.try_with(line, br#"{"value":{"total":7}}"#));
    deny_reading_schemas(&broker);
    for operation in ["Read", "Describe"] {
        broker.run(&format!(
            "acls --bootstrap-server {server} --add --deny-principal User:ANONYMOUS --operation {operation} --topic _schemas"
        ));
        assert_eq!(said("produce t"), "");
        assert!(said("produce t -j").contains("JSON is written as text"));
    }
}

#[test]
fn a_missing_permission_is_reported_once() {
    let broker = broker(&format!("{BUILT_IN} {ACLS} {PRINCIPAL}"));
    broker.run_with("produce t --raw", SEVEN.repeat(3).as_bytes());
    let server = broker.running.address("://");
    // An ACL for Alter alone leaves no other permission on the resource, except Describe.
    for (resource, line, cause) in [
        ("--cluster", "consume t -e", "--decode"),
        (
            "--topic _schemas",
            "consume t -e --decode",
            "Not authorized",
        ),
    ] {
        assert_eq!(broker.run(line), "{\"total\":7}\n".repeat(3));
        broker.run(&format!(
            "acls --bootstrap-server {server} --add --allow-principal User:ANONYMOUS --operation Alter {resource}"
        ));
        let output = broker.try_with(line, b"");
        let goes_on = resource == "--cluster";
        assert_eq!(output.status.success(), goes_on);
        assert_eq!(output.stdout == SEVEN.repeat(3).as_bytes(), goes_on);
        let filtered = broker.try_with(&format!("{line} --filter total"), b"");
        assert_eq!(filtered.status.success(), goes_on, "{filtered:?}");
        assert_eq!(stderr(&output).matches(cause).count(), 1, "{output:?}");
    }
}

#[test]
fn a_schema_that_is_registered_meanwhile_decodes() {
    let broker = broker(BUILT_IN);
    let server = broker.running.address("://");
    let mut command = highwater(&["consume", "t", "-n3", "--timeout-ms=60000", "-b", &server]);
    let mut child = Running::spawn(&mut command);
    let mut shown = |value: &str| {
        broker.run_with("produce t --whole", value.as_bytes());
        child.line().strip_suffix('\n').unwrap().to_owned()
    };
    let (text, truncated) = ("\0\0\0\0\x02\x06a\u{9b}", "\0\0\0\0\x02\x06a");
    assert_eq!(shown(text), text);
    register(&broker, "text", 2, "AVRO", r#""string""#);
    assert_eq!(shown(text), r#""a\u009b""#);
    assert_eq!(shown(truncated), truncated);
    let output = child.output();
    let is_reported = |offset| stderr(&output).contains(&format!("offset {offset} of t-0"));
    assert_eq!([0, 1, 2].map(is_reported), [true, false, true]);
    assert!(output.status.success());
}

#[test]
fn an_id_gets_its_new_meaning_when_the_schemas_topic_is_recreated() {
    let broker = broker("");
    let server = broker.running.address("://");
    let mut command = highwater(&["consume", "t", "-n2", "--decode", "-b", &server]);
    let mut child = Running::spawn(&mut command);
    broker.run_with("produce t --raw", SEVEN.as_bytes());
    assert_eq!(child.line(), "{\"total\":7}\n");
    broker.run("topics delete _schemas");
    broker.run("topics create _schemas --config cleanup.policy=compact");
    register(&broker, "order", 1, "AVRO", &ORDER.replace("total", "age"));
    broker.run_with("produce t --raw", SEVEN.as_bytes());
    assert_eq!(child.line(), "{\"age\":7}\n");
    assert!(stderr(&child.output()).contains("_schemas was recreated"));
}

#[test]
fn a_silent_broker_fails_consume_at_its_timeout_and_never_changes_the_format() {
    let registry = [("schema.registry.listeners", "127.0.0.1:0")];
    let cluster = EmbeddedCluster::start_with(1, &registry).unwrap();
    let server = cluster.bootstrap_servers();
    let compacted = [("cleanup.policy", "compact")];
    cluster
        .create_topic("_schemas", Some(1), None, &compacted)
        .unwrap();
    let key = json!({"keytype": "SCHEMA", "subject": "s", "version": 1, "magic": 1});
    let schema = format!("{key}|{}", json!({"id": 1, "schema": ORDER}));
    for (options, input) in [("_schemas -K |", &*schema), ("t --raw", SEVEN)] {
        produce(&server, options, input);
    }
    let consume = |timeout| run(&["consume", "t", "-e", "--timeout-ms", timeout, "-b", &server]);
    for api in ["DescribeConfigs", "Fetch"] {
        let requests = || Requests::of(api).client_id("schema-reader");
        cluster
            .disconnect_requests(requests().count(2), When::Before)
            .unwrap();
        assert_eq!(consume("60000").stdout, b"{\"total\":7}\n", "{api}");

        cluster
            .disconnect_requests(requests().count(10_000), When::Before)
            .unwrap();
        let output = consume("4000");
        assert!(
            stderr(&output).contains("timed out after 4000 ms"),
            "{output:?}"
        );
        assert_eq!((output.status.code(), output.stdout), (Some(1), vec![]));
        cluster.clear_request_faults();
    }
}

#[test]
fn a_silent_broker_does_not_fail_a_client_that_would_get_bytes_anyway() {
    let acls = [
        (
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        ),
        ("allow.everyone.if.no.acl.found", "true"),
    ];
    let cluster = EmbeddedCluster::start_with(1, &acls).unwrap();
    let server = cluster.bootstrap_servers();
    produce(&server, "t --raw", SEVEN);
    printed(&format!(
        "acls --bootstrap-server {server} --add --allow-principal User:other --operation Read --topic _schemas"
    ))
    .unwrap();
    let requests = Requests::of("DescribeConfigs").count(10_000);
    cluster.disconnect_requests(requests, When::Before).unwrap();
    let output = run(&["consume", "t", "-e", "--timeout-ms=4000", "-b", &server]);
    assert!(output.status.success(), "{output:?}");
    assert_eq!(output.stdout, SEVEN.as_bytes());
}

#[test]
fn bytes_come_with_a_warning_while_a_broker_that_may_run_the_registry_is_down() {
    let cluster = EmbeddedCluster::start(3).unwrap();
    let server = cluster.bootstrap_servers();
    cluster.create_topic("t", Some(1), Some(3), &[]).unwrap();
    produce(&server, "t --raw", SEVEN);
    let is_warned = || {
        let output = run(&["consume", "t", "-e", "-b", &server]);
        assert_eq!(output.stdout, SEVEN.as_bytes(), "{output:?}");
        stderr(&output).contains("Broker 2 is down")
    };
    cluster.stop_broker(2).unwrap();
    cluster.wait_for_failover().unwrap();
    assert!(!is_warned());
    cluster
        .create_topic("_schemas", Some(1), Some(1), &[])
        .unwrap();
    assert!(is_warned());
}

#[test]
fn a_tail_that_loses_access_to_the_schemas_warns_once() {
    let broker = broker(ACLS);
    let server = broker.running.address("://");
    let mut command = highwater(&["consume", "t", "-n4", "--decode", "-b", &server]);
    let mut child = Running::spawn(&mut command);
    for _ in 0..4 {
        broker.run_with("produce t --raw", SEVEN.as_bytes());
        assert_eq!(child.line(), "{\"total\":7}\n");
        broker.run(&format!(
            "acls --bootstrap-server {server} --add --allow-principal User:other --operation Read --topic _schemas"
        ));
    }
    assert_eq!(stderr(&child.output()).matches("read earlier").count(), 1);
}

#[test]
fn plain_numbers_cost_few_requests_and_messages_and_text_costs_none() {
    let cluster = EmbeddedCluster::start(1).unwrap();
    let server = cluster.bootstrap_servers();
    let numbers = (0..5000u64).map(|it| (it << 24).to_be_bytes());
    let numbers = Vec::from_iter(numbers.filter(|it| !it.contains(&b'\n'))).join(&b'\n');
    let input = [b"text\n", &numbers[..], b"\n"].concat();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), &input).unwrap();
    printed(&format!(
        "produce t --raw -b {server} -f {}",
        file.path().display()
    ))
    .unwrap();
    let consume = |count: &str| {
        cluster.clear_requests();
        let output = run(&["consume", "t", "--decode", "-n", count, "-b", &server]);
        assert!(output.status.success() && input.starts_with(&output.stdout));
        let requests = cluster.requests().into_iter();
        let requests = requests.filter(|it| it.client_id.as_deref() == Some("schema-reader"));
        (requests.count(), stderr(&output).lines().count())
    };
    assert_eq!(consume("1"), (0, 1));
    let output = run(&["consume", "t", "--decode", "-e", "-b", &server]);
    assert_eq!(output.status.code(), Some(1));
    // This would fail if reading had created the topic.
    cluster
        .create_topic("_schemas", Some(1), None, &[])
        .unwrap();
    assert!(matches!(consume("4000"), (1..20, 2..=11)));
}

#[test]
fn a_record_is_not_committed_while_the_schemas_are_unreadable() {
    let broker = Broker::start(&format!("--topic t {BUILT_IN} {ACLS} {PRINCIPAL}"));
    broker.run_with(
        "produce t --raw",
        format!("text\n{SEVEN}{SEVEN}").as_bytes(),
    );
    let output = broker.try_with("consume t -e --filter text", b"");
    assert_eq!(stderr(&output), "Processed a total of 1 messages\n");
    broker.assert_fails(
        "consume t -e -g z --decode --filter total",
        "Cannot read the schemas",
    );
    broker.run("topics create _schemas --config cleanup.policy=compact");
    register(&broker, "order", 1, "AVRO", ORDER);
    deny_reading_schemas(&broker);
    broker.assert_fails("consume t -e -g z --filter total", "Not authorized");
    assert_eq!(broker.run("consume t -e -g z --no-decode"), SEVEN.repeat(2));
}

#[test]
fn a_failed_decoding_commits_no_record_of_the_other_partitions() {
    let broker = Broker::start("--topic t:3");
    for partition in 0..3 {
        let line = format!("produce t --raw -p {partition}");
        broker.run_with(&line, SEVEN.repeat(5).as_bytes());
    }
    broker.assert_fails("consume t -e -g z --decode", "Cannot read the schemas");
    assert_eq!(broker.run("consume t -e -g z"), SEVEN.repeat(15));
}

#[test]
fn before_the_first_schema_produce_misses_the_subject() {
    let broker = Broker::start(&format!("--topic t {BUILT_IN}"));
    broker.assert_fails("produce t --schema order", "Subject 'order' not found");
}

#[cfg(target_os = "linux")]
#[test]
fn a_terminal_gets_a_filters_matches_although_acls_deny_the_schemas() {
    use super::child::RunToEnd as _;

    let broker = broker(ACLS);
    broker.run_with(
        "produce t --raw -K :",
        b"\0\0\0\0\0\0\0\x01:hello\n\0\0\0\0\x07\0\0\x01:hello\n",
    );
    deny_reading_schemas(&broker);
    let [_screen, terminal] = super::process::open_terminal();
    let server = broker.running.address("://");
    let mut command = highwater(&[
        "consume",
        "t",
        "-e",
        "--filter=hello",
        "--json",
        "-b",
        &server,
    ]);
    let output = command.stdout(terminal).run_to_end();
    let said = stderr(&output);
    assert!(output.status.success(), "{said}");
    assert_eq!(said.matches("is not decoded").count(), 1, "{said}");
    assert!(said.contains("a total of 2 messages"), "{said}");
}

#[test]
fn eight_bytes_need_a_subject_a_header_or_a_request_to_be_decoded() {
    /// The Long 33841506, and also the string `ab` by the schema with id 2.
    const LONG: &str = "\0\0\0\0\x02\x04ab";
    let broker = broker(BUILT_IN);
    let fields = |line: &str| broker.run(&format!("consume {line} -e -f %k|%s,"));
    for subject in ["values-value", "keys-key", "named-shop.Text", "t-x-value"] {
        register(&broker, subject, 2, "AVRO", r#""string""#);
    }
    for (topic, expected) in [
        ("t", format!("{LONG}|{LONG},")),
        ("values", format!("{LONG}|\"ab\",")),
        ("keys", format!("\"ab\"|{LONG},")),
        ("named", "\"ab\"|\"ab\",".to_owned()),
    ] {
        let line = json!({"key": LONG, "value": LONG}).to_string();
        broker.run_with(&format!("produce {topic} --json"), line.as_bytes());
        assert_eq!(fields(topic), expected, "{topic}");
    }
    broker.assert_says(
        "consume t -e --json",
        "",
        0,
        &["no subject t-key", "no subject t-value"],
    );
    assert_eq!(broker.records("t -e")[0]["value"], LONG);
    assert_eq!(fields("t --filter \"ab\""), "");
    assert_eq!(fields("t --filter \"ab\" --decode"), "\"ab\"|\"ab\",");

    let header = json!({"__value_schema_id": "\0\0\0\0\x02"});
    let copies = [
        json!({"key": "\0\0\0\0\x02\x02a", "value": "\0\0\0\0\x02\x06abc"}),
        json!({"key": "k", "value": "\x0eabcdefg", "headers": header}),
    ];
    broker.run_with("produce copy --json", json!(copies).to_string().as_bytes());
    assert_eq!(fields("copy"), "\"a\"|\"abc\",k|\"abcdefg\",");
}

#[test]
fn a_filter_finds_a_long_that_would_decode_and_text_from_a_utf16_file() {
    let broker = broker(BUILT_IN);
    register(&broker, "text", 2, "AVRO", r#""string""#);
    register(&broker, "t-value", 2, "AVRO", r#""string""#);
    broker.run_with("produce t --whole", &33_841_506_i64.to_be_bytes());
    let text = "\u{feff}\"C:\\\\tmp\"\r\n".encode_utf16();
    broker.run_with(
        "produce t --schema text --whole",
        &Vec::from_iter(text.flat_map(u16::to_le_bytes)),
    );
    for (filter, expected) in [
        ("33841506", "\0\0\0\0\x02\x04ab\n"),
        ("ab", "\"ab\"\n"),
        (r"C:\\tmp", "\"C:\\\\tmp\"\n"),
    ] {
        assert_eq!(
            broker.run(&format!("consume t -e --filter {filter}")),
            expected
        );
    }
}

#[test]
fn a_load_without_a_registry_is_no_problem_for_the_doctor() {
    let broker = Broker::start(&format!("--topic t {ACLS}"));
    let server = broker.running.address("://");
    for _ in ["missing", "denied"] {
        for line in ["produce t -j", "produce t -j -X client.id=shop"] {
            broker.run_with(line, br#"{"value":{"total":7}}"#);
        }
        assert!(!broker.run("doctor").contains("_schemas"));
        broker.run(&format!(
            "acls --bootstrap-server {server} --add --allow-principal User:other --operation Read --topic _schemas"
        ));
    }
}

#[test]
fn a_full_disk_is_named_and_a_schema_is_registered_once_there_is_room() {
    const FLOOR: &str = "log.dir.min.free.bytes";
    let (_port, registry) = reserve_port();
    let broker = Broker::start(&format!(
        "--override schema.registry.listeners={registry} --override {FLOOR}={}",
        1_u64 << 60
    ));
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("order.avsc");
    std::fs::write(&file, ORDER).unwrap();
    let server = broker.running.address("://");
    let register = || run(&["schemas", "register", file.to_str().unwrap(), "-b", &server]);
    let refused = register();
    let said = stderr(&refused);
    assert_eq!(refused.status.code(), Some(1), "{said}");
    assert!(
        said.contains("the disk is full") && said.contains(FLOOR),
        "{said}"
    );
    broker.run(&format!(
        "configs --alter --broker-defaults --add-config {FLOOR}=0"
    ));
    until("the schema is registered", || register().status.success());
}
