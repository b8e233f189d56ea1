use std::io::Cursor;
use std::sync::mpsc;

use super::*;

/// The records for a topic of two partitions at the time 1000, and the warnings.
fn load(text: &str, configs: &[(&str, &str)]) -> (anyhow::Result<Vec<Entry>>, Vec<String>) {
    let mut target = Target::new("t", 2, None);
    target.configure(configs.iter().copied(), 1000);
    let (sender, warnings) = mpsc::channel();
    let warn = move |text: &str| sender.send(text.to_owned()).unwrap();
    let entries = read(Cursor::new(text.to_owned()), target, warn).collect();
    (entries, warnings.try_iter().collect())
}

#[test]
fn a_person_writes_only_what_matters() {
    let line = r#" {"key": 7, "value": {"id": 12345678901234567890.10}, "headers": {"a": "\"\\", "b": null}}"#;
    let expected = Entry {
        line: 2,
        key: Some("7".into()),
        value: Some(r#"{"id": 12345678901234567890.10}"#.into()),
        headers: vec![("a".into(), Some("\"\\".into())), ("b".into(), None)],
        ..Entry::default()
    };
    let (entries, warnings) = load(&format!("\u{feff}\r\n{line}\r\n \r\n"), &[]);
    assert_eq!((entries.unwrap(), warnings), (vec![expected], vec![]));
}

#[test]
fn a_bad_line_is_named_with_its_cause() {
    for (line, cause) in [
        ("hello", "one object"),
        (r#"[[{"value":1}]]"#, "one object"),
        ("{", "cut off"),
        ("{\n\"value\": x}", "at line 3 column"),
        (r#"{"key":"a"}"#, "`value` is missing"),
        (r#"{"values":1}"#, "found `values`"),
        (r#"{"value":1} {"valu":2}"#, "in its record 2, expected"),
        (r#"{"value":1,"value_base64":""}"#, "twice"),
        (r#"{"value_base64":"!"}"#, "Base64"),
        (r#"{"value":"\ud800"}"#, "surrogate"),
        (r#"{"value":1,"timestamp":-2}"#, "since 1970"),
        (r#"{"value":1,"headers":[{"value":1}]}"#, "needs a `key`"),
        (r#"{"value":1,"value_schema_id":1}"#, "needs a schema"),
    ] {
        let error = load(&format!("\n{line}"), &[]).0.unwrap_err().to_string();
        assert!(
            error.starts_with("Line 2: ") && error.contains(cause),
            "{error}"
        );
    }
}

#[test]
fn what_the_topic_does_with_timestamps_is_said_once() {
    let text = "{\"key\":1,\"value\":1,\"timestamp\":500}\n".repeat(2);
    for (configs, count) in [
        (&[("retention.ms", "499")][..], 1),
        (&[("retention.ms", "500")], 0),
        (&[("retention.ms", "-1")], 0),
        (&[("retention.ms", "1"), ("cleanup.policy", "compact")], 0),
        (&[("message.timestamp.type", "LogAppendTime")], 1),
    ] {
        assert_eq!(load(&text, configs).1.len(), count, "{configs:?}");
    }
}
