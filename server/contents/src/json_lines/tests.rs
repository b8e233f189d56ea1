use std::io::Cursor;
use std::sync::mpsc;

use super::*;

/// The records for a topic of two partitions at the time 1000, and the warnings.
fn load(text: &str, configs: &[(&str, &str)]) -> (anyhow::Result<Vec<Entry>>, Vec<String>) {
    let mut target = Target::new("t", 2, None);
    target.configure(configs.iter().copied(), 1000);
    let (sender, warnings) = mpsc::channel();
    let warn = move |text: &str| sender.send(text.to_owned()).unwrap();
    let entries = read(Cursor::new(text.to_owned()), target, warn).and_then(Iterator::collect);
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
        (&[("retention.ms", "500")][..], 0),
        (&[("retention.ms", "-1")], 0),
        (&[("retention.ms", "1"), ("cleanup.policy", "compact")], 0),
        (
            &[
                ("retention.ms", "1"),
                ("message.timestamp.type", "LogAppendTime"),
            ],
            1,
        ),
    ] {
        let (entries, warnings) = load(&text, configs);
        assert_eq!(
            (entries.unwrap().len(), warnings.len()),
            (2, count),
            "{configs:?}"
        );
    }
    for policy in ["delete", "compact,delete"] {
        let (entries, _) = load(
            &text,
            &[("retention.ms", "499"), ("cleanup.policy", policy)],
        );
        assert!(
            entries
                .unwrap_err()
                .to_string()
                .contains("older than retention.ms")
        );
    }
}

/// The records of a file whose path ends in `options`, and all that is said about it.
fn load_with(options: &str, text: &str) -> anyhow::Result<(Vec<Entry>, String)> {
    let mut target = Target::new("t", 2, None);
    target.options = Options::split_off(options)?.1;
    let (sender, said) = mpsc::channel();
    let say = move |text: &str| sender.send(text.to_owned()).unwrap();
    target.inform = Some(std::sync::Arc::new(say.clone()));
    let entries =
        read(Cursor::new(text.to_owned()), target, say)?.collect::<anyhow::Result<_>>()?;
    Ok((entries, said.try_iter().collect()))
}

#[test]
fn objects_that_are_no_saved_records_are_the_values_of_the_whole_file() {
    let second = r#"{"value":1}"#;
    for first in [
        r#"{"id": 1, "total": 12345678901234567890.10}"#,
        r#"{"sensor":"a","value":21.5,"timestamp":1}"#,
        r#"{"valve":3,"value":21.5}"#,
        r#"{"timestamp":"2020-11-23T09:02:00Z"}"#,
        r#"{"schema":null,"payload":{"id":1}}"#,
        r#"{"records":[{"id":1}]}"#,
        "{}",
    ] {
        for text in [
            format!("{first}\n{second}"),
            format!("\u{feff}[{first},\r\n{second}]"),
        ] {
            let (entries, said) = load_with("", &text).unwrap();
            let values = Vec::from_iter(entries.into_iter().filter_map(|entry| entry.value));
            assert_eq!(values, [first, second]);
            assert_eq!(said.matches("--as records").count(), 1, "{said}");
        }
    }
}

#[test]
fn a_saved_record_with_a_mistake_does_not_become_a_value() {
    for text in [
        r#"{"key":"a","vlaue":1}"#,
        r#"{"kye":"a","value":1}"#,
        r#"{"Key":"a","Value":1}"#,
        r#"{"value":1,"header":{},"partiton":0}"#,
        r#"{"value":1,"valueSchemaId":1}"#,
        r#"{"value":1,"timestamp":"2020-11-23 09:02:00"}"#,
        r#"{"partition":0,"offset":0,"value":1,"note":""}"#,
        r#"{"topic":"x","partition":0,"offset":0,"ts":1,"paylod":""}"#,
        r#"{"value_schema_id":1,"records":[{"value":1}]}"#,
        r#"{"value":1} {"id":1}"#,
    ] {
        let error = load_with("", text).unwrap_err().to_string();
        assert!(error.contains("--as values"), "{text}: {error}");
        assert_eq!(load_with(":as=values", text).unwrap().1, "");
    }
}

#[test]
fn the_user_is_told_once_if_an_event_may_have_been_taken_apart() {
    for (line, count) in [
        (r#"{"topic":"kitchen","timestamp":1,"value":21.5}"#, 1),
        (r#"{"partition":0,"offset":1,"message":"no price"}"#, 1),
        (r#"{"key":"colour","value":"red"}"#, 1),
        (r#"{"key":"a","value":{"id":1}}"#, 0),
        (
            r#"{"topic":"t","partition":0,"offset":0,"timestamp":1,"value":1}"#,
            0,
        ),
    ] {
        let (entries, said) = load_with("", &line.repeat(2)).unwrap();
        assert_eq!(said.matches("--as values").count(), count, "{line}");
        assert_eq!(
            load_with(":as=records", &line.repeat(2)).unwrap(),
            (entries, String::new())
        );
    }
}

#[test]
fn an_option_says_where_the_key_is() {
    let value = r#"{"id":7,"a":{"b":"x\ty"},"a.c":"dot","none":null}"#;
    for (options, prefix, key) in [
        (":key-field=id", "", Some("7")),
        (":key-field=a.b:as=values", "", Some("x\ty")),
        (":key-field=a.c", "", Some("dot")),
        (":key-field=none", "", None),
        (":key-separator=:", "k:", Some("k")),
        (r":key-separator=\t", "k\t", Some("k")),
    ] {
        let (entries, _) = load_with(options, &format!("{prefix}{value}\r\n\r\n")).unwrap();
        let expected = Entry {
            line: 1,
            key: key.map(Bytes::from),
            value: Some(value.into()),
            ..Entry::default()
        };
        assert_eq!(entries, [expected], "{options}");
    }
    for (options, cause) in [
        (":key-field=a.d", "`a.d` is missing"),
        (":key-separator=|", "\"|\" is missing"),
        (":key-field=", "needs a value"),
        (":key-field=id:as=records", "only one of"),
        (":as=lines", "`lines`"),
        (":encoding=ansi", "`ansi` is not supported"),
    ] {
        let error = load_with(options, value).unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn a_timestamp_may_be_iso_text() {
    let (entries, _) = load_with(
        "",
        r#"{"value":1,"timestamp":"2023-11-14T23:13:20.123+01:00"}"#,
    )
    .unwrap();
    assert_eq!(entries[0].timestamp, Some(1_700_000_000_123));
}

#[test]
fn a_long_list_of_the_rest_proxy_is_read_in_parts_unless_it_is_a_value() {
    let values = Vec::from_iter((0..300).map(|number| format!("[{number},\"{:1000}\"]", "],")));
    let records = Vec::from_iter(values.iter().map(|value| format!("{{\"value\":{value}}}")));
    let list = format!("{{ \"records\": [{}]}}", records.join(",\n"));
    let (entries, _) = load_with("", &list).unwrap();
    assert_eq!(entries[299].line, 300);
    assert!(
        entries
            .into_iter()
            .filter_map(|entry| entry.value)
            .eq(values)
    );
    for end in ["", ",", ",\n"] {
        let error = load_with("", &format!("{}{end}", &list[..list.len() - 2])).unwrap_err();
        assert!(error.to_string().contains("cut off"), "{error}");
    }

    let list = list.replace('\n', "");
    for (options, before, value) in [
        (":as=values", "", &list),
        ("", "{}", &list),
        ("", "", &list.replace("value", "id")),
    ] {
        let (mut entries, _) = load_with(options, &format!("{before}{value}")).unwrap();
        assert!(entries.pop().unwrap().value.unwrap() == *value);
    }
}
