//! A load gives the right records, or stops: encodings, the order of exports, and records that would expire.

use std::io::Write as _;
use std::process::Output;

use serde_json::json;

use super::child::RunToEnd as _;
use super::process::{highwater, stderr};
use super::short_forms::Broker;
use super::short_forms_schemas::{BUILT_IN, broker as broker_with_schemas, register};

/// `Łódź` in Windows-1250.
const TOWN: &[u8] = b"\xa3\xf3d\x9f";

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

/// A value in each line.
fn objects(values: &[&[u8]]) -> Vec<u8> {
    let line = |value: &&[u8]| [b"{\"value\":\"", *value, b"\"}\r\n"].concat();
    values.iter().flat_map(line).collect()
}

/// The records of AKHQ's download, whose values are their offsets.
fn export(offsets: &[u32]) -> String {
    let record = |n: &u32| json!({"partition": 0, "offset": n, "valueSchemaId": null, "value": n.to_string()});
    serde_json::to_string_pretty(&Vec::from_iter(offsets.iter().map(record))).unwrap()
}

#[track_caller]
fn assert_refused(output: &Output, causes: &[&str]) {
    let said = stderr(output);
    assert_eq!(output.status.code(), Some(1), "{said}");
    assert!(causes.iter().all(|it| said.contains(it)), "{said}");
}

impl Broker {
    /// `input` must fit into the pipe.
    fn through_pipe(&self, line: &str, input: &[u8]) -> Output {
        let (reader, mut writer) = std::io::pipe().unwrap();
        writer.write_all(input).unwrap();
        drop(writer);
        self.short_command(line).stdin(reader).run_to_end()
    }
}

#[test]
fn text_is_utf8_unless_a_mark_or_an_option_says_otherwise() {
    let broker = Broker::start("--topic t");
    let (lines, json) = ([b"Radom\r\n", TOWN].concat(), objects(&[b"Radom", TOWN]));
    let appended = [b"Radom\r\n", &utf16("Kielce\r\n")[..]].concat();
    for (options, input, cause) in [
        ("t", &lines, "line 2 is not UTF-8"),
        ("t -f input", &lines, "line 2 is not UTF-8"),
        ("t -j -f input", &json, "line 2 is not UTF-8"),
        ("t -j --as values", &json, "line 2 is not UTF-8"),
        ("t", &appended, "line 2 has a NUL byte, as in UTF-16"),
        ("t -j", &utf16("[{}]"), "line 1 has a NUL byte"),
    ] {
        let output = broker.try_with(&format!("produce {options}"), input);
        assert_refused(&output, &[cause, "--encoding NAME", "--raw"]);
    }
    let mixed = [&utf16("\u{feff}Radom\r\n")[..], b"Kielce\r\n"].concat();
    let output = broker.try_with("produce t", &mixed);
    assert_refused(&output, &["line 2 is not UTF-16"]);
    broker.assert_fails("produce t --encoding ansi", "`ansi` is not supported");
    assert_eq!(broker.run("consume t -e"), "");

    let output = broker.through_pipe("produce piped", &lines);
    assert_refused(&output, &["line 2 is", "1 record(s) were written"]);

    for (options, input) in [
        ("--encoding windows-1250", lines),
        ("--encoding cp1250 -j", json),
        ("--encoding utf-16le", utf16("Radom\r\nŁódź")),
        ("--encoding cp1250", utf16("\u{feff}Radom\r\nŁódź")),
    ] {
        broker.run_with(&format!("produce t {options}"), &input);
    }
    assert_eq!(broker.run("consume t -e"), "Radom\nŁódź\n".repeat(4));
}

#[test]
fn json_for_a_schema_is_text_also_if_it_is_whole() {
    let broker = broker_with_schemas(BUILT_IN);
    register(&broker, "text", 2, "AVRO", r#""string""#);
    let input = [b"\"", TOWN, b"\""].concat();
    for option in ["--whole", "--raw"] {
        let output = broker.try_with(&format!("produce t --schema text {option}"), &input);
        assert_refused(&output, &["not UTF-8", "--encoding NAME"]);
    }
    broker.run_with("produce t --schema text --whole --encoding cp1250", &input);
    assert_eq!(broker.run("consume t -e"), "\"Łódź\"\n");
}

#[test]
fn kafkas_tools_change_no_bytes_of_a_record() {
    let broker = Broker::start("--topic t");
    let to = format!(
        "--topic t --bootstrap-server {}",
        broker.running.address("://")
    );
    let parsed = "--reader-property parse.key=true --reader-property parse.headers=true";
    broker.run_with(
        &format!("console-producer {to} {parsed}"),
        b"h:\xfd,i:\t\xfe\t\xff\0\n",
    );
    let perf_test =
        format!("producer-perf-test {to} --num-records 1 --throughput -1 --payload-file input");
    assert_refused(&broker.try_with(&perf_test, TOWN), &["line 1", "not UTF-8"]);
    let printed = broker.try_with("consume t -e -f %h;%k;%s", b"").stdout;
    assert_eq!(printed, b"h=\xfd,i=;\xfe;\xff\0");
}

#[test]
fn schemas_are_loaded_only_into_a_topic_that_keeps_them() {
    let broker = Broker::start("--topic t");
    let record = r#"{"key": "k", "value": "v"}"#;
    broker.assert_says(
        "produce _schemas -j",
        record,
        1,
        &["--add-config cleanup.policy=compact"],
    );
    let server = broker.running.address("://");
    let compact = "configs --alter --topic _schemas --add-config cleanup.policy=compact";
    super::process::tool(&server, compact).unwrap();
    broker.assert_says("produce _schemas -j", record, 0, &[]);
    super::process::tool(&server, "topics --alter --topic _schemas --partitions 2").unwrap();
    broker.assert_says("produce _schemas -j", record, 1, &["one partition"]);
}

#[test]
fn a_refused_record_gives_exit_code_1() {
    let broker = Broker::start("--topic t:max.message.bytes=1000");
    let server = broker.running.address("://");
    let console = format!("console-producer --topic t --bootstrap-server {server}");
    for command in ["produce t", &console] {
        broker.assert_says(command, "a\n", 0, &[]);
        let input = format!("{}\nb\n", "x".repeat(20_000));
        broker.assert_says(command, &input, 1, &["RecordTooLarge"]);
    }
    assert_eq!(broker.run("consume t -e"), "a\nb\na\nb\n");
}

#[test]
fn an_export_is_written_in_the_order_of_its_offsets_or_not_at_all() {
    let broker = Broker::start("--topic t");
    for input in [export(&[1, 2, 0]), export(&[3, 2]) + &export(&[1, 0])] {
        broker.assert_says("produce t -j", &input, 1, &["sort them by offset"]);
    }
    for input in [&export(&[2, 1, 3]), export(&[2, 1]).trim_end_matches(']')] {
        let output = broker.through_pipe("produce t -j", input.as_bytes());
        assert_refused(&output, &["\n0 record(s) were written"]);
        assert!(!stderr(&output).contains("were sent"), "{output:?}");
    }
    let newest_first = export(&[2, 1, 0]);
    broker.assert_says("produce t -j", &newest_first, 0, &["in reverse"]);
    let output = broker.through_pipe("produce t -j", newest_first.as_bytes());
    assert!(output.status.success(), "{output:?}");
    assert_eq!(broker.run("consume t -e -f %s"), "012012");
}

#[test]
fn a_record_that_would_expire_stops_produce() {
    let broker = Broker::start(
        "--topic t --topic kept:retention.ms=-1 --topic compacted:cleanup.policy=compact \
         --topic stamped:message.timestamp.type=LogAppendTime",
    );
    let input = format!(
        "{}\n{}",
        json!({"key": 1, "value": "new"}),
        json!({"key": 2, "value": "old", "timestamp": 1_700_000_000})
    );
    let causes = ["Line 2", "seconds", "retention.ms", "--ignore timestamp"];
    assert_refused(&broker.try_with("produce t -j", input.as_bytes()), &causes);
    assert_refused(
        &broker.through_pipe("produce new -j", input.as_bytes()),
        &causes,
    );
    broker.run_with("produce t -j --ignore timestamp", input.as_bytes());
    for topic in ["kept", "compacted", "stamped"] {
        broker.run_with(&format!("produce {topic} -j"), input.as_bytes());
    }
    for topic in ["t", "kept", "compacted", "stamped"] {
        assert_eq!(broker.run(&format!("consume {topic} -e")), "new\nold\n");
    }
}

#[test]
fn a_starting_broker_has_the_same_rules_for_text_and_order() {
    let dir = tempfile::tempdir().unwrap();
    for (name, bytes) in [
        ("towns", objects(&[b"Radom", TOWN])),
        ("falling", export(&[2, 1, 0]).into()),
        ("mixed", export(&[1, 2, 0]).into()),
    ] {
        std::fs::write(dir.path().join(name), bytes).unwrap();
    }
    for (name, causes) in [
        ("towns", ["line 2 is not UTF-8", ":encoding=NAME"]),
        ("mixed", ["from 2 to 0", "sort them by offset"]),
    ] {
        let mut start = highwater(&["--port", "0", "--data-dir", "data", "--records", name]);
        assert_refused(&start.current_dir(&dir).run_to_end(), &causes);
    }
    let path = dir.path().display();
    let broker = Broker::start(&format!(
        "--records {path}/towns:encoding=windows-1250 --records {path}/falling"
    ));
    assert_eq!(broker.run("consume towns -e"), "Radom\nŁódź\n");
    assert_eq!(broker.run("consume falling -e -f %s"), "012");
}
