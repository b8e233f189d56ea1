//! Which format a file has, whatever its name.

use highwater_schema_formats::Format;

use super::*;

const DATA_FILE: &str = "Obj\u{1}\u{4}avro.schema{\"type\": \"record\", \"fields\": []}";

fn format(name: &str, text: &str) -> Result<Format, String> {
    let files = read(name, &[(name, text)]).map_err(|error| error.to_string())?;
    Ok(files.files[0].format)
}

#[test]
fn the_text_decides_and_the_extension_only_where_it_cannot() {
    for name in ["s.avsc", "s.avro", "s.json", "s.proto", "s.txt", "s"] {
        for (text, expected) in [
            (&*record("A", &["int"]), Format::Avro),
            (
                r#"{"type": "enum", "name": "E", "symbols": ["A"]}"#,
                Format::Avro,
            ),
            (r#"{"type": "object"}"#, Format::Json),
            ("// A comment\nmessage M {}", Format::Protobuf),
        ] {
            assert_eq!(format(name, text), Ok(expected), "{name}: {text}");
        }
    }
    for (name, text, expected) in [
        ("s.json", r#"{"type": "string"}"#, Format::Json),
        ("s.avro", r#"{"type": "string"}"#, Format::Avro),
        ("s.json", r#"{"type": "long"}"#, Format::Avro),
        ("s.json", r#""string""#, Format::Avro),
        ("s.txt", r#"["null", "int"]"#, Format::Avro),
    ] {
        assert_eq!(format(name, text), Ok(expected), "{name}: {text}");
    }
}

#[test]
fn a_named_file_without_a_valid_schema_is_refused() {
    for (name, text, cause) in [
        ("s.avro", DATA_FILE, "Avro data file"),
        ("s.txt", "", "not a schema"),
        ("s.md", "# Orders", "not a schema"),
        (
            "s.json",
            r#"{"type": "order.paid", "total": 3}"#,
            "looks like data",
        ),
        ("s.json", "[]", "looks like data"),
        ("s.json", r#"{"type": "record", "fields": []}"#, "name"),
    ] {
        let error = format(name, text).unwrap_err();
        assert!(error.contains(cause), "{text}: {error}");
    }
}

#[test]
fn a_folder_has_avro_under_each_extension_beside_data_and_copies() {
    let files = [
        ("t-value.json", &*record("T", &["A", "B", "C"])),
        ("a.avro", &record("A", &[])),
        ("b.json", &record("B", &[])),
        ("c.avsc", &record("C", &[])),
        ("copy.avro", &record("C", &[])),
        ("data.avro", DATA_FILE),
        ("row.json", r#"{"type": "record", "fields": ["a"]}"#),
        ("trade.json", r#"{"type": "long", "shares": 3}"#),
    ];
    for given in ["", "t-value.json"] {
        let subjects = register(&InMemory::default(), &read(given, &files).unwrap());
        assert_eq!(subjects, ["A", "B", "C", "t-value"]);
    }
}

#[test]
fn unusable_avro_files_fail_a_folder_only_if_it_has_no_other_schema() {
    let (order, user) = (record("Order", &[]), record("User", &[]));
    for unusable in [
        &*record("User", &["int"]),
        &record("Click", &["Absent"]),
        r#"{"type": "record", "fields": ["#,
    ] {
        let files = [
            ("order.avsc", &*order),
            ("a.avro", &*user),
            ("b.avro", unusable),
        ];
        let rest = read("", &files).unwrap();
        assert_eq!(register(&InMemory::default(), &rest), ["Order"]);
        assert!(rest.warnings.concat().contains("b.avro"), "{unusable}");
        assert!(read("", &files[1..]).is_err(), "{unusable}");
    }
}
