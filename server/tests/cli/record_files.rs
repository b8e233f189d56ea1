//! A user's own JSON, and the values that other tools have decoded.

use serde_json::{Value, json};

use super::child::RunToEnd as _;
use super::process::{highwater, stderr};
use super::short_forms::Broker;
use super::short_forms_schemas::{BUILT_IN, broker as broker_with_schemas, register};

const ORDERS: &str = "[{\n  \"id\": \"a\"\n},\n{\"id\":\"b\"}]";

fn folder_with_orders() -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("orders.json"), ORDERS).unwrap();
    dir
}

/// Registers a record with the field `id` as the schema of the topic `t`.
fn register_value(broker: &Broker, version: i32, kind: &Value) {
    let schema = json!({"type": "record", "name": "R", "fields": [{"name": "id", "type": kind}]});
    register(broker, "t-value", version, "AVRO", &schema.to_string());
}

#[test]
fn produce_and_a_starting_broker_load_own_objects() {
    let dir = folder_with_orders();
    let path = dir.path().display();
    let broker = Broker::start(&format!(
        "--records {path}:key-field=id --records plain={path}/orders.json"
    ));
    broker
        .running
        .until_logged("add :key-field=NAME to the path");
    broker.assert_says("produce t --json", ORDERS, 0, &["--key-field NAME"]);
    broker.run_with("produce keyed --json --key-field id", ORDERS.as_bytes());
    for (topics, expected) in [
        (["plain", "t"], r#"{"id":"a"}{"id":"b"}"#),
        (["orders", "keyed"], r#"a{"id":"a"}b{"id":"b"}"#),
    ] {
        for topic in topics {
            assert_eq!(broker.run(&format!("consume {topic} -e -f %k%s")), expected);
        }
    }
    broker.assert_says("produce t --json --as records", ORDERS, 1, &["found `id`"]);
    broker.assert_fails(
        "produce t --json --as values --base64 key",
        "are for saved records",
    );
}

#[test]
fn the_drill_says_how_it_has_read_its_input() {
    let dir = folder_with_orders();
    for (options, count) in [("", 1), (":key-field=id", 0)] {
        // With one topic for both, it stops once it has read the input.
        let line = format!(
            "drill --input orders.json{options} --output orders --expect at-least-once -- true"
        );
        let output = highwater(&Vec::from_iter(line.split(' ')))
            .current_dir(&dir)
            .run_to_end();
        let said = stderr(&output) + &String::from_utf8_lossy(&output.stdout);
        assert!(said.contains("both an --input and an --output"), "{said}");
        assert_eq!(said.matches(":as=records").count(), count, "{said}");
    }
}

#[test]
fn a_load_says_that_it_overrides_the_brokers_retention() {
    let dir = folder_with_orders();
    let path = dir.path().display();
    let records =
        ["new", "listed", "own"].map(|topic| format!("--records {topic}={path}/orders.json "));
    for (setting, counts) in [
        ("--override log.retention.hours=1", [1, 1, 0]),
        ("", [0; 3]),
    ] {
        let broker = Broker::start(&format!(
            "{} --topic listed --topic own:retention.ms=-1 {setting}",
            records.concat()
        ));
        broker.running.until_logged("into the topic own");
        let log = broker.running.log();
        let count = |topic| {
            log.matches(&format!("--topic {topic}:retention.ms="))
                .count()
        };
        assert_eq!(["new", "listed", "own"].map(count), counts, "{log}");
    }
}

#[test]
fn own_objects_and_what_rpk_has_decoded_get_the_topics_schemas() {
    let broker = broker_with_schemas(BUILT_IN);
    register_value(&broker, 2, &json!("string"));
    register(&broker, "t-key", 3, "AVRO", r#""string""#);
    let of_rpk = r#"{"topic":"x","key":"\"a\"","value":"{\"id\":\"a\"}","headers":[{"key":"h","value":"1"}],
        "timestamp":-1,"partition":0,"offset":0}"#;
    let saved_text = r#"{"topic":"x","partition":0,"offset":0,"timestamp":-1,"key":"a","headers":[],"value":"{\"id\":\"a\"}"}"#;
    let without_headers = saved_text.replace(r#""headers":[],"#, "");
    let encoded = "\0\0\0\0\x03\x02a\0\0\0\0\x02\x02a";
    for (options, line, expected) in [
        ("-j --key-field id", r#"{"id":"a"}"#, encoded),
        ("-j", of_rpk, encoded),
        ("-j --schema t-value", of_rpk, encoded),
        ("-j", saved_text, r#"a{"id":"a"}"#),
        ("-j", without_headers.as_str(), r#"a{"id":"a"}"#),
        (
            "-j --schema t-value --key-schema t-key",
            saved_text,
            encoded,
        ),
    ] {
        broker.run_with(&format!("produce t {options}"), line.as_bytes());
        assert_eq!(
            broker.run("consume t --last 1 --no-decode -f %k%s"),
            expected,
            "{options} {line}"
        );
    }
}

#[test]
fn the_tool_decides_how_decimals_and_bytes_are_spelt() {
    let broker = broker_with_schemas(BUILT_IN);
    let decimal = json!({"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2});
    register_value(&broker, 2, &json!(["null", decimal]));
    let check = |shape: &str, printed: Value, expected: Value, is_guess: bool| {
        let value = json!({"id": printed}).to_string();
        let line = shape
            .replace("JSON", &value)
            .replace("TEXT", &json!(value).to_string());
        let output = broker.try_with("produce t -j --schema t-value", line.as_bytes());
        assert!(output.status.success(), "{line}: {output:?}");
        assert_eq!(
            stderr(&output).contains("whether that was meant"),
            is_guess,
            "{line}"
        );
        assert_eq!(
            broker.records("t --last 1")[0]["value"]["id"],
            expected,
            "{line}"
        );
    };
    let kcat = r#"{"topic":"x","partition":0,"offset":0,"value_schema_id":9,"payload":JSON}"#;
    let kcat_without_id = r#"{"topic":"x","partition":0,"offset":0,"payload":JSON}"#;
    let kafka_ui = r#"{"Value":TEXT,"Offset":0,"Partition":0}"#;
    let kaf = r#"{"partition":0,"offset":0,"timestamp":-1,"payload":JSON}"#;
    let kafkactl = r#"{"Partition":0,"Offset":0,"valueSchemaId":9,"Value":TEXT}"#;
    let rpk = r#"{"topic":"x","value":TEXT,"timestamp":-1,"partition":0,"offset":0}"#;
    let proxy = r#"{"topic":"x","value":JSON,"partition":0,"offset":0}"#;
    let console = r#"{"partitionID":0,"offset":0,"value":{"payload":JSON,"encoding":"avro"}}"#;
    let without_time = r#"{"topic":"x","partition":0,"offset":0,"value":JSON}"#;
    let reordered = r#"{"topic":"x","value":JSON,"timestamp":-1,"partition":0,"offset":0}"#;
    for (shape, printed, amount, is_guess) in [
        (r#"{"value":JSON}"#, json!("2"), 2.0, false),
        ("JSON", json!("2"), 2.0, false),
        (without_time, json!("20"), 20.0, false),
        (reordered, json!("20"), 20.0, false),
        (
            &kcat_without_id.replace("JSON", "TEXT"),
            json!("2"),
            2.0,
            false,
        ),
        (kcat, json!({"bytes": "2"}), 0.5, false),
        (kcat, json!("ÿ"), -0.01, false),
        (kcat, json!(7), 7.0, false),
        (kcat_without_id, json!("2"), 0.5, true),
        (kcat_without_id, json!("0.50"), 0.5, true),
        (kafka_ui, json!("20"), 20.0, true),
        (kafka_ui, json!("\u{7}Ï"), 19.99, false),
        (r#"{"records":[{"value":JSON}]}"#, json!("20"), 20.0, true),
        (kafkactl, json!("09"), 123.45, false),
        (kafkactl, json!("19.99"), 19.99, false),
        (kaf, json!({"bytes.decimal": "\u{7}Ï"}), 19.99, false),
        (kaf, json!("2"), 0.5, true),
        (kaf, json!("0.50"), 0.5, true),
        (rpk, json!("\u{7}Ï"), 19.99, false),
        (proxy, json!("\u{7}Ï"), 19.99, false),
        (console, json!("\u{7}Ï"), 19.99, false),
        (console, json!("1999/100"), 19.99, false),
        (console, json!("2"), 2.0, true),
    ] {
        check(shape, printed, json!(amount), is_guess);
    }
    let lines = [r#"{"id":"0.50"}"#, r#"{"id":"20"}"#].map(|value| kaf.replace("JSON", value));
    let output = broker.try_with("produce t -j", lines.concat().as_bytes());
    for expected in ["is read as 128.48", "remove the quotes"] {
        assert!(stderr(&output).contains(expected), "{output:?}");
    }
    let ambiguous = proxy.replace("JSON", r#"{"id":"20"}"#);
    let options = ["--decimals digits", "--decimals bytes", "128.48"];
    broker.assert_says("produce t -j", &ambiguous, 1, &options);
    let no_number = proxy.replace("JSON", r#"{"id":"1,50"}"#);
    broker.assert_says("produce t -j --decimals digits", &no_number, 1, &["1,50"]);
    for line in [&ambiguous, &lines[1], r#"{"value":{"id":"20"}}"#] {
        for (decimals, amount) in [("digits", 20.0), ("bytes", 128.48)] {
            let command = format!("produce t -j --decimals {decimals}");
            let output = broker.try_with(&command, line.as_bytes());
            assert!(output.status.success(), "{line}: {output:?}");
            assert!(!stderr(&output).contains("decimal"), "{output:?}");
            assert_eq!(broker.records("t --last 1")[0]["value"]["id"], amount);
        }
    }
    register_value(
        &broker,
        3,
        &json!(["null", {"type": "fixed", "name": "shop.Id", "size": 2}]),
    );
    let akhq = r#"{"partition":0,"offset":0,"valueSchemaId":9,"value":TEXT}"#;
    check(akhq, json!("aGk="), json!("hi"), false);
    check(kcat, json!({"Id": "hi"}), json!("hi"), false);
    register_value(&broker, 4, &json!(["null", "long"]));
    check(console, json!(i64::MAX.to_string()), json!(i64::MAX), false);
}
