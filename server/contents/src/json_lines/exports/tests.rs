use std::io::Cursor;
use std::sync::mpsc;

use bytes::Bytes;

use crate::json_lines::input::{Format, Piece, Pieces, Reading};
use crate::json_lines::order::Order;
use crate::json_lines::{Contents, Entry, Reader, Target, read};

const TIME: i64 = 1_700_000_000_123;

/// The records and the warnings. `TIME` and `ISO` in the text stand for one moment.
fn load(text: impl AsRef<[u8]>) -> Result<(Vec<Entry>, String), String> {
    load_as(Some(Contents::Records), text)
}

fn load_as(
    contents: Option<Contents>,
    text: impl AsRef<[u8]>,
) -> Result<(Vec<Entry>, String), String> {
    let bytes = match str::from_utf8(text.as_ref()) {
        Ok(text) => (text.replace("ISO", "2023-11-14T23:13:20.123+01:00"))
            .replace(":TIME", &format!(":{TIME}"))
            .into_bytes(),
        Err(_) => text.as_ref().to_vec(),
    };
    let (sender, warnings) = mpsc::channel();
    let warn = move |text: &str| sender.send(text.to_owned()).unwrap();
    let mut target = Target::new("t", 2, None);
    target.options.contents = contents;
    let entries = read(Cursor::new(bytes), target, warn);
    let entries = entries
        .and_then(Iterator::collect)
        .map_err(|it| it.to_string())?;
    Ok((entries, warnings.try_iter().collect()))
}

#[test]
fn every_tool_gives_the_same_record() {
    let expected = Entry {
        line: 1,
        partition: Some(1),
        timestamp: Some(TIME),
        key: Some("k".into()),
        value: Some(r#"{"a":"é b"}"#.into()),
        headers: vec![("h".into(), Some("é".into()))],
    };
    for export in [
        r#"{"topic":"x","partition":1,"offset":5,"tstype":"create","ts":TIME,"broker":1,"headers":["h","é"],"key":"k","payload":TEXT}"#,
        r#"{"topic":"x","partition":1,"offset":5,"ts":TIME,"headers":{"h":["é"]},"key":"k","payload":TEXT}"#,
        r#"{"topic":"x","key":"k","value":TEXT,"headers":[{"key":"h","value":"é"}],"timestamp":TIME,"partition":1,"offset":5}"#,
        r#"{"headers":[{"Key":"aA==","Value":"w6k="}],"key":"k","offset":5,"partition":1,"payload":JSON,"timestamp":"ISO"}"#,
        r#"{"topic":"x","partition":1,"offset":5,"timestamp":"ISO","headers":[{"key":"h","value":"é"}],"key":"k","payload":TEXT}"#,
        r#"{"Value":TEXT,"Offset":5,"Key":"k","Partition":1,"Headers":{"h":"é"},"Timestamp":"2023-11-14T22:13:20.123Z"}"#,
        r#"[{"partitionID":1,"offset":5,"timestamp":TIME,"compression":"lz4","isTransactional":false,
            "headers":[{"key":"h","value":{"payload":"\"é\"","encoding":"text","size":2}}],
            "key":{"payload":"?","rawPayload":"aw==","encoding":"binary"},"value":{"payload":JSON,"encoding":"json"}}]"#,
        r#"[{"partition":1,"offset":5,"timestamp":1700000000.123000000,"keySchemaId":null,"valueSchemaId":null,
            "headers":[{"key":"h","value":"é"}],"key":"k","value":TEXT}]"#,
        r#"[{"partition":1,"offset":5,"message":TEXT,"key":"k","headers":{"h":"é"},
            "timestamp":"2023-11-14T22:13:20.123+0000","headersFormatted":"h: é"}]"#,
        r#"[{"partition":1,"offset":5,"timestamp":TIME,"timestampType":"CREATE_TIME","key":"k","value":JSON,
            "headers":[{"key":"h","stringValue":"é"}],"exceededFields":null}]"#,
        r#"{"eventSource":"aws:kafka","records":{"x-1":[{"topic":"x","partition":"1","offset":5,"timestamp":TIME,
            "timestampType":"CREATE_TIME","key":"aw==","value":"eyJhIjoiw6kgYiJ9","headers":[{"h":[-61,-87]}]}]}}"#,
        r#"[{"eventSource":"aws:kafka","partition":1,"offset":5,"timestamp":TIME,"timestampType":"CREATE_TIME",
            "key":"aw==","value":"eyJhIjoiw6kgYiJ9","headers":[{"h":[195,169]}]}]"#,
    ] {
        let text = export.replace("TEXT", r#""{\"a\":\"é b\"}""#);
        let text = text.replace("JSON", "{\r\n  \"a\": \"é b\"\r\n}");
        let loaded = load_as(None, text);
        assert_eq!(
            loaded,
            Ok((vec![expected.clone()], String::new())),
            "{export}"
        );
    }
}

#[test]
fn null_and_empty_are_kept_apart_and_what_is_open_is_said() {
    let ours = r#""topic":"x","partition":0,"offset":0"#;
    for (members, value, warning) in [
        (r#"AT,"payload":null"#, None, ""),
        (r#""value":"\\ufffd""#, Some(r"\ufffd"), ""),
        (
            r#""partitionID":0,"offset":0,"value":{"payload":"a","encoding":"json","size":3}"#,
            Some("\"a\""),
            "",
        ),
        (
            r#""partitionID":0,"offset":0,"value":{"payload":[1],"encoding":"json","size":5}"#,
            Some("[1]"),
            "another size",
        ),
        (r#"AT,"payload":"""#, Some(""), ""),
        (r#"AT,"timestamp":TIME"#, None, "how rpk shows a tombstone"),
        (
            r#"AT,"timestamp":"ISO","payload":"""#,
            Some(""),
            "written as empty",
        ),
        (
            r#""partition":0,"offset":0,"message":"empty""#,
            None,
            "Kafdrop",
        ),
        (
            r#""Partition":0,"Offset":0,"Timestamp":"ISO""#,
            None,
            "as a tombstone",
        ),
        (
            r#""Partition":0,"Offset":0,"Value":"/w==""#,
            Some("/w=="),
            "--base64 value",
        ),
        (
            r#""Partition":0,"Offset":0,"Value":"paid""#,
            Some("paid"),
            "",
        ),
        (
            r#""Partition":0,"Offset":0,"Value":null,"Headers":{"h":"/w=="}"#,
            None,
            "a header",
        ),
        (
            r#""Partition":0,"Offset":0,"Value":null,"Headers":{"h":"51ed0e68"}"#,
            None,
            "",
        ),
        (r#"AT,"value":"aGk=""#, Some("aGk="), "--base64 value"),
        (r#"AT,"timestamp":TIME,"value":"aGk=""#, Some("aGk="), ""),
        (
            r#""records":[{"value":"aGk="}]"#,
            Some("aGk="),
            "--base64 value",
        ),
        (
            r#"AT,"timestamp":TIME,"value":"\ufffd""#,
            Some("\u{fffd}"),
            "U+FFFD",
        ),
        (r#""timestamp":1700000000,"value":1"#, Some("1"), "seconds"),
        (
            r#"AT,"payload":{"a":1},"value_schema_id":7"#,
            Some(r#"{"a":1}"#),
            "no subject t-value",
        ),
    ] {
        let (entries, warnings) = load(format!("{{{}}}", members.replace("AT", ours))).unwrap();
        assert_eq!(entries[0].value, value.map(Bytes::from), "{members}");
        let is_as_told = warnings.contains(warning) && warnings.is_empty() == warning.is_empty();
        assert!(is_as_told, "{members}: {warnings}");
    }
}

/// Replaces each word such as `a07` by a record of the topic `a`, the partition 0 and the offset 7.
fn records(layout: &str, shape: &str) -> String {
    let word = |word: &str| match word.as_bytes() {
        [b'a' | b'b', _, _] => {
            let (topic, partition, offset) = (&word[..1], &word[1..2], &word[2..]);
            let at = format!(r#""topic":"{topic}","partition":{partition},"offset":{offset}"#);
            (shape.replace("AT", &at)).replace("WORD", &format!("\"{word}\""))
        }
        _ => word.to_owned(),
    };
    Vec::from_iter(layout.split(' ').map(word)).join("\n")
}

const OWN: &str = r#"{AT,"value":WORD}"#;
const KCAT: &str = r#"{AT,"payload":WORD}"#;
const RPK: &str = r#"{"value":WORD,"timestamp":TIME,AT}"#;
const PROXY: &str = r#"{"value":WORD,AT}"#;

#[test]
fn records_are_written_in_the_order_of_their_offsets() {
    for (layout, expected) in [
        ("[ a02 , a01 , a00 ]", "a00 a01 a02"),
        ("[ a02 , a15 , a02 , a01 ]", "a01 a02 a15 a02"),
        ("[ a01 , a00 ][ a03 , a02 ] a04", "a00 a01 a02 a03 a04"),
        ("[ a02 , a11 , b00 ]", "a02 a11 b00"),
        ("[ a02 , a02 , a09 ]", "a02 a02 a09"),
        ("a02 a11 b00 a02", "a02 a11 b00 a02"),
    ] {
        for shape in [OWN, KCAT, RPK, PROXY] {
            let (entries, warnings) = load(records(layout, shape)).unwrap();
            let values = entries.into_iter().filter_map(|it| it.value);
            assert!(values.eq(expected.split(' ')), "{layout} {shape}");
            assert!(!warnings.contains("sort them by offset"), "{warnings}");
        }
    }
}

#[test]
fn other_falling_offsets_stop_an_export_and_get_one_warning_in_our_format() {
    for layout in [
        "a02 a01 a00",
        "a02 a15 a01",
        "[ a02 , a01 , a03 ]",
        "[ a01 , a02 , a00 ]",
        "[ a02 , a01 , a10 , a11 ]",
        "[ a03 , a02 ][ a01 , a00 ]",
    ] {
        for shape in [KCAT, RPK, PROXY] {
            let error = load(records(layout, shape)).unwrap_err();
            assert!(error.contains("sort them by offset"), "{layout}: {error}");
        }
        let (_, warnings) = load(records(layout, OWN)).unwrap();
        assert_eq!(
            warnings.matches("sort them by offset").count(),
            1,
            "{layout}"
        );
    }
}

#[test]
fn only_a_falling_array_must_fit_into_the_memory() {
    let count = |layout: &str| -> anyhow::Result<usize> {
        let input = Box::new(Cursor::new(records(layout, KCAT)));
        let mut pieces = Pieces::new(input, Reading::of(Format::Json))?;
        let (mut reader, mut count) = (Reader::new(Target::new("t", 1, None)), 0);
        reader.order = Order::new(600);
        while let Some(piece) = pieces.read()? {
            reader.read(piece, &mut |_| count += 1)?;
        }
        Ok(count)
    };
    assert_eq!(count("[ a01 , a00 ]").unwrap(), 2);
    assert_eq!(count("[ a00 , a01 , a02 , a03 ]").unwrap(), 4);
    assert_eq!(count("[ a00 , a10 , a20 , a30 ]").unwrap(), 4);
    let error = count("[ a03 , a02 , a01 , a00 ]").unwrap_err();
    assert!(error.to_string().contains("too much to reverse"), "{error}");
}

#[test]
fn binary_data_of_kcat_keeps_its_bytes_and_other_files_are_text() {
    let kcat = b"{\"topic\":\"x\",\"partition\":0,\"offset\":0,\"headers\":[\"h\",\"\xff\"],\"key\":\"\xc3\xa9\",\"payload\":\"\\u0000\x80\"}";
    let entry = load(kcat).unwrap().0.remove(0);
    assert_eq!(entry.key, Some("é".into()));
    assert_eq!(entry.value.as_deref(), Some(&b"\0\x80"[..]));
    assert_eq!(entry.headers[0].1.as_deref(), Some(&b"\xff"[..]));
    for refused in [
        load(b"{\"value\":\"\x80\"}"),
        load_as(Some(Contents::Values), kcat),
    ] {
        assert!(refused.unwrap_err().contains("line 1 is not UTF-8"));
    }
}

#[test]
fn a_typo_or_a_damaged_export_is_refused() {
    let ours = r#""topic":"x","partition":0,"offset":0"#;
    for (members, cause) in [
        (r#"AT,"timestamp":1,"vaule":1"#, "found `vaule`"),
        (
            r#"AT,"timestamp":1,"key":"k","headers":[]"#,
            "`value` is missing",
        ),
        (r#"AT,"ts":1,"value":1"#, "found `ts`"),
        (r#"AT,"timestamp":1,"value_size":3"#, "found `value_size`"),
        (r#""key":"k","payload":1"#, "found `payload`"),
        (r#""Key":"k","Value":1"#, "found `Key`"),
        (r#""records":[{"key":1}]"#, "no value"),
        (
            r#"AT,"eventSource":"aws:kafka","headers":[{"h":[300]}]"#,
            "no byte",
        ),
        (
            r#"AT,"payload":null,"payload_error":"bad""#,
            "of kcat, but it has the unknown field `payload_error`",
        ),
        (r#"AT,"payload":null,"headers":["h"]"#, "no value"),
        (
            r#""Partition":0,"Offset":0,"Timestamp":"2023-11-14 22:13:20""#,
            "time zone",
        ),
        (
            r#""partitionID":0,"offset":0,"value":{"payload":{},"encoding":"xml"}"#,
            "raw data",
        ),
        (
            r#""partitionID":0,"offset":0,"value":{"payload":"","encoding":"text","size":9}"#,
            "too large",
        ),
        (
            r#"AT,"timestampType":"","value":null,"exceededFields":["value"]"#,
            "cut off",
        ),
        (r#"AT,"eventSource":"aws:kafka","value":"text!""#, "Base64"),
    ] {
        let error = load(format!("{{{}}}", members.replace("AT", ours))).unwrap_err();
        assert!(error.contains(cause), "{members}: {error}");
    }
}

#[test]
fn a_value_that_is_said_to_be_base64_is_decoded_or_refused() {
    for (text, expected) in [
        (r#"{"value":"aGk="}"#, Some(Some("hi"))),
        (r#"{"value":null}"#, Some(None)),
        (r#"{"value":{"a":1}}"#, None),
        (
            r#"{"topic":"x","partition":0,"offset":0,"payload":{"a":1}}"#,
            None,
        ),
        (
            r#"{"partitionID":0,"offset":0,"value":{"payload":"aGk=","encoding":"text"}}"#,
            Some(Some("hi")),
        ),
    ] {
        let (mut reader, mut value) = (Reader::new(Target::new("t", 1, None)), None);
        reader.is_base64 = [false, true];
        let read = reader.read(
            Piece {
                line: 1,
                bytes: text.as_bytes(),
                array: None,
            },
            &mut |it| value = Some(it.value),
        );
        assert_eq!(read.is_ok(), expected.is_some(), "{text}");
        assert_eq!(value, expected.map(|it| it.map(Bytes::from)), "{text}");
    }
}
