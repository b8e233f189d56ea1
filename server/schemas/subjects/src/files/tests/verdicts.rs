//! What a passed check means, and which files are taken for schemas.

use serde_json::{Value, json};

use super::*;

impl InMemory {
    fn put(&self, target: &str, body: &Value) {
        now(self.call("PUT", target, body.to_string())).unwrap();
    }

    fn subjects(&self) -> String {
        now(self.call("GET", "/subjects", String::new())).unwrap()
    }

    /// The lines of a check, and then its warnings.
    fn check(&self, files: &[(&str, impl AsRef<[u8]>)]) -> (Vec<String>, String) {
        let files = read("", files).unwrap();
        let checked = now(files.check(self, Options::default())).unwrap();
        let line = |it: &Outcome<'_>| it.to_string().split_once(": ").unwrap().1.to_owned();
        (
            checked.outcomes.iter().map(line).collect(),
            checked.warnings.join("\n"),
        )
    }

    fn with(files: &[(&str, impl AsRef<[u8]>)]) -> Self {
        let registry = Self::default();
        register(&registry, &read("", files).unwrap());
        registry
    }
}

#[test]
fn a_file_is_checked_against_every_subject_that_holds_its_type() {
    for (extension, text, old, new) in [
        ("avsc", record("shop.Pay", &["TYPE"]), "long", "string"),
        (
            "proto",
            "package shop; message Pay { optional TYPE a = 1; }".to_owned(),
            "int64",
            "string",
        ),
        (
            "json",
            json!({"title": "Pay", "type": "TYPE"}).to_string(),
            "number",
            "string",
        ),
        (
            "json",
            json!({"$id": "urn:Pay", "type": "TYPE"}).to_string(),
            "number",
            "string",
        ),
    ] {
        let [old, new] = [old, new].map(|it| text.replace("TYPE", it));
        let [a, b, c, own, fresh] = ["a-value", "b-key", "c-value", "pay", "new-value"]
            .map(|it| format!("{it}.{extension}"));
        let registry = InMemory::with(&[(&*a, &old), (&*c, &old.replace("Pay", "Other"))]);
        let (lines, warnings) = registry.check(&[(&*own, &new)]);
        assert_eq!(lines.len(), 1, "{lines:?}");
        assert!(
            warnings.contains("compared with a-value, because that holds"),
            "{warnings}"
        );
        assert!(
            lines[0].starts_with("incompatible with a-value"),
            "{lines:?}"
        );

        // A new topic is the usual way to make a breaking change.
        let (lines, warnings) = registry.check(&[(&*fresh, &new)]);
        assert_eq!(
            lines,
            ["valid; there is no subject new-value to compare it with"]
        );
        assert!(
            warnings.contains("incompatible with a-value, which also"),
            "{warnings}"
        );

        register(&registry, &read("", &[(&*b, &new)]).unwrap());
        let (lines, warnings) = registry.check(&[(&*own, &new)]);
        assert_eq!(lines, ["is already version 1 of b-key, with id 3"]);
        assert!(
            warnings.contains("incompatible with a-value, which also"),
            "{warnings}"
        );
    }
}

#[test]
fn a_check_says_what_it_has_compared_and_what_not() {
    let inlined = json!({"type": "record", "name": "T", "fields": [
        {"name": "f0", "type": {"type": "record", "name": "Inner", "fields": [{"name": "f0", "type": "int"}]}}
    ]});
    let registry = InMemory::with(&[("t-value.avsc", inlined.to_string())]);
    let files = |inner| {
        [
            ("inner.avsc", record("Inner", &[inner])),
            ("t.avsc", record("T", &["Inner"])),
        ]
    };
    let (lines, warnings) = registry.check(&files("long"));
    let expected = "compatible with t-value, whose latest version is 1, at the level BACKWARD";
    assert_eq!((&*lines[1], &*warnings), (expected, ""));
    assert!(registry.check(&files("string")).0[1].starts_with("incompatible with t-value"));

    let (_, warnings) = registry.check(&[("u.avsc", record("U", &[]))]);
    assert!(warnings.starts_with("Nothing was compared with") && warnings.contains("u.avsc"));
    registry.put("/config/t-value", &json!({"compatibility": "NONE"}));
    assert!(registry.check(&files("string")).1.contains("t.avsc"));
}

#[test]
fn what_the_registry_would_refuse_fails_the_check_and_stops_all_files() {
    let with_doc = |bytes| {
        json!({"type": "fixed", "name": "B", "size": 1, "doc": "x".repeat(bytes)}).to_string()
    };
    for (second, mode, cause) in [
        (with_doc(1 << 20), "READWRITE", "too large"),
        (with_doc(1), "READONLY", "mode READONLY"),
        (with_doc(1), "IMPORT", "mode IMPORT"),
    ] {
        let registry = InMemory::default();
        registry.put("/mode/b-value", &json!({"mode": mode}));
        let files = [("a-value.avsc", record("A", &[])), ("b-value.avsc", second)];
        let line = &registry.check(&files).0[1];
        assert!(
            line.starts_with("cannot be registered") && line.contains(cause),
            "{line}"
        );
        let files = read("", &files).unwrap();
        let error = now(files.register(&registry, Options::default(), |_| {})).unwrap_err();
        assert!(error.to_string().contains(cause), "{error}");
        assert_eq!(registry.subjects(), "[]");
    }
    let registry = InMemory::with(&[("b-value.avsc", with_doc((1 << 20) - 1000))]);
    registry.put("/mode", &json!({"mode": "READONLY"}));
    let (lines, warnings) = registry.check(&[("b-value.avsc", with_doc(1))]);
    assert!(
        lines[0].starts_with("compatible") && warnings.contains("READONLY"),
        "{lines:?}"
    );
}

#[test]
fn a_file_that_protoc_refuses_stops_all_files_but_an_export_does_not() {
    let text = "syntax = 'proto3'; message M { int32 a = 1; int32 b = 1; }";
    let registry = InMemory::default();
    let files = read("", &[("a.avsc", &*record("A", &[])), ("m.proto", text)]).unwrap();
    now(files.check(&registry, Options::default())).unwrap_err();
    let error = now(files.register(&registry, Options::default(), |_| {})).unwrap_err();
    assert!(
        error
            .to_string()
            .contains("m.proto: invalid Protobuf at line 1"),
        "{error}"
    );
    assert_eq!(registry.subjects(), "[]");
    InMemory::with(&[(
        "m.json",
        json!({"id": 1, "schemaType": "PROTOBUF", "schema": text}).to_string(),
    )]);
}

#[test]
fn an_export_keeps_its_metadata_but_not_the_version_number_in_it() {
    let tags = json!({"tags": {"**.ssn": ["PII"]}, "sensitive": ["owner"]});
    let owner = json!({"properties": {"owner": "shop"}});
    let numbered = json!({"properties": {"owner": "shop", "confluent:version": "7"}});
    let only_number = json!({"properties": {"confluent:version": "7"}});
    for (exported, stored) in [
        (&tags, &tags),
        (&numbered, &owner),
        (&only_number, &Value::Null),
        (&json!({"tags": null, "properties": null}), &Value::Null),
    ] {
        let export = json!({"subject": "t", "schema": record("T", &[]), "metadata": exported});
        let files = read("", &[("t.json", export.to_string())]).unwrap();
        let registry = InMemory::default();
        assert_eq!(register(&registry, &files), ["t"]);
        let version: Value = now(<dyn Registry>::get(&registry, "/subjects/t/versions/1")).unwrap();
        assert_eq!(&version["metadata"], stored);
        assert!(files.warnings.is_empty(), "{:?}", files.warnings);
        assert!(register(&registry, &files).is_empty());
    }
}

#[test]
fn exports_are_registered_as_the_schemas_that_they_hold() {
    let source = InMemory::with(&[
        ("t-value.avsc", &*record("T", &["Inner"])),
        ("inner.avsc", &*record("Inner", &["int"])),
        (
            "u-value.proto",
            "import 'm.proto'; message U { optional M m = 1; }",
        ),
        ("m.proto", "message M {}"),
    ]);
    let export = |registry: &InMemory, subject: &str| {
        now(registry.call(
            "GET",
            &format!("/subjects/{subject}/versions/1"),
            String::new(),
        ))
        .unwrap()
    };
    let files = [
        ("1.json", "Inner"),
        ("2.json", "m.proto"),
        ("3.json", "t-value"),
        ("4.json", "u-value"),
    ];
    let exports = files.map(|(name, subject)| (name, export(&source, subject)));
    let copy = InMemory::with(&exports);
    for ((_, subject), (_, expected)) in files.iter().zip(&exports) {
        let [copied, expected] =
            [&export(&copy, subject), expected].map(|it| it.parse::<Value>().unwrap());
        assert_eq!(copied["guid"], expected["guid"].as_str().unwrap());
    }
    let error = read("", &exports[2..3]).unwrap_err().to_string();
    assert!(error.contains("version 1 of Inner"), "{error}");
    let error = read("", &[("all.json", format!("[{}]", exports[0].1))]).unwrap_err();
    assert!(error.to_string().contains("a list of"), "{error}");
}

#[test]
fn data_is_not_taken_for_a_schema_in_silence() {
    for data in [
        json!({"name": "tea", "price": 3}),
        json!({"schema": "public", "table": "orders"}),
        json!([{"a": 1}]),
        json!({"type": "order", "items": [{"sku": 1}], "total": 3}),
        json!({"$schema": "./s.json", "properties": {"a": 1}, "b": 2}),
        json!({"schema": {"type": "struct"}, "payload": {}}),
    ] {
        let files = [
            ("d.json", data.to_string()),
            ("s.json", json!({"type": "object"}).to_string()),
        ];
        assert!(
            read("d.json", &files)
                .unwrap_err()
                .to_string()
                .contains("looks like data")
        );
        read("", &[("t-value.json", data.to_string())]).unwrap_err();
        let folder = read("", &files).unwrap();
        assert!(folder.files.len() == 1 && folder.warnings[0].contains("d.json"));
    }
    for (schema, warnings) in [
        (json!({"id": "a", "title": "b"}), 1),
        (json!({"properties": {"schema": {}}, "javaType": "A"}), 1),
        (json!({"definitions": {}, "version": 1}), 0),
        (json!({"title": "a", "maxLength": 3, "pattern": "a"}), 1),
        (json!({"items": [{"sku": "a"}]}), 1),
        (json!({"type": "object", "javaType": "A"}), 0),
    ] {
        let files = read("s.json", &[("s.json", schema.to_string())]).unwrap();
        assert_eq!(files.warnings.len(), warnings, "{schema}");
    }
}

#[test]
fn a_reference_may_be_a_relative_file_url() {
    let files = [
        ("a.json", r#"{"$ref": "file://b.json"}"#),
        ("b.json", r#"{"type": "null"}"#),
    ];
    assert_eq!(InMemory::with(&files).subjects(), r#"["a.json","b.json"]"#);
}

#[test]
fn a_new_file_cannot_refer_to_a_version_that_stays_deleted() {
    let inner = |kind| ("inner.avsc", record("Inner", &[kind]));
    let registry = InMemory::with(&[inner("int")]);
    register(&registry, &read("", &[inner("long")]).unwrap());
    now(registry.call("DELETE", "/subjects/Inner/versions/2", String::new())).unwrap();
    let files = [
        ("a.avsc", record("A", &[])),
        inner("long"),
        ("t.avsc", record("T", &["Inner"])),
    ];
    let options = Options {
        keeps_deleted: true,
        ..Options::default()
    };
    let error = now(read("", &files)
        .unwrap()
        .register(&registry, options, |_| {}))
    .unwrap_err();
    assert!(
        error.to_string().contains("a deleted version of Inner"),
        "{error}"
    );
    assert_eq!(registry.subjects(), r#"["Inner"]"#);
}

#[test]
fn a_registration_that_fails_midway_says_so() {
    let registry = InMemory::default();
    let files = read(
        "",
        &[("a.avsc", record("A", &[])), ("b.avsc", record("B", &[]))],
    )
    .unwrap();
    let close = |_: &Outcome<'_>| registry.put("/mode", &json!({"mode": "READONLY"}));
    let error = now(files.register(&registry, Options::default(), close)).unwrap_err();
    assert!(
        error
            .to_string()
            .contains("The files before it are registered"),
        "{error}"
    );
}

#[test]
fn a_break_of_another_holder_is_named_even_if_the_files_own_subject_exists() {
    let file = |name, kind| (name, record("Order", &[kind]));
    let registry = InMemory::with(&[file("a-value.avsc", "long"), file("b-value.avsc", "string")]);
    let (_, warnings) = registry.check(&[file("b-value.avsc", "string")]);
    assert!(warnings.contains("incompatible with a-value"), "{warnings}");

    let item = json!({"type": "record", "name": "Item", "fields": []});
    let union = |kind| format!("[{}, {item}]", record("U", &[kind]));
    let registry = InMemory::with(&[
        ("u-value.avsc", union("int")),
        ("item.avsc", item.to_string()),
    ]);
    assert!(
        registry.check(&[("u.avsc", union("string"))]).0[0]
            .starts_with("incompatible with u-value")
    );
    let (_, warnings) = registry.check(&[("item.avsc", item.to_string())]);
    assert!(warnings.contains("not compared with u-value"), "{warnings}");
}

#[test]
fn neighbours_and_shared_names_do_not_change_a_verdict() {
    let (pay, ship) = (
        "message Pay {} message Header {}",
        "message Ship {} message Header {}",
    );
    let registry = InMemory::with(&[("pay-value.proto", pay), ("ship-value.proto", ship)]);
    assert_eq!(registry.check(&[("pay.proto", pay)]).0.len(), 1);
    let (lines, _) = registry.check(&[("a.proto", "message Pay {}"), ("old/a.proto", pay)]);
    assert!(
        lines[0].starts_with("incompatible with pay-value"),
        "{lines:?}"
    );

    let [a, b] = ["string", "number"].map(|it| json!({"title": "Event", "type": it}).to_string());
    let registry = InMemory::with(&[("a-value.json", &a), ("b-value.json", &b)]);
    let (lines, _) = registry.check(&[("a.json", &a), ("b.json", &b)]);
    assert!(
        lines.len() == 2 && lines.iter().all(|it| it.starts_with("is already")),
        "{lines:?}"
    );
    // A stale copy hides no break.
    let registry = InMemory::with(&[("a-value.json", &a)]);
    let (lines, _) = registry.check(&[("new.json", &b), ("old.json", &a)]);
    assert!(
        lines[0].starts_with("incompatible with a-value"),
        "{lines:?}"
    );
}

#[test]
fn the_body_of_a_request_gets_the_rules_of_protoc() {
    let body = json!({"schemaType": "PROTOBUF", "schema": "enum E { A = 1; B = 1; }"});
    let files = read("", &[("m.json", body.to_string())]).unwrap();
    now(files.check(&InMemory::default(), Options::default())).unwrap_err();
}
