mod formats;
mod verdicts;

use std::pin::{Pin, pin};
use std::sync::Mutex;
use std::task::{self, Poll, Waker};

use tempfile::TempDir;

use super::*;
use crate::{Allowance, Cache, Call, Context, Effort, Level, Subjects};

#[derive(Default)]
struct InMemory(Mutex<Subjects>);

impl Registry for InMemory {
    fn call<'a>(
        &'a self,
        method: &'a str,
        target: &'a str,
        body: String,
    ) -> Pin<Box<dyn Future<Output = Result<String, CallError>> + Send + 'a>> {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let context = Context {
            cluster_id: String::new(),
            default_level: Level::Backward,
            rebuilds: 0,
            random: 0,
            cache: Cache::new(0),
        };
        let mut subjects = self.0.lock().unwrap();
        let call = Call::parse(method, path, query, body.into()).unwrap();
        let answer = match call.decide(&subjects, &context, Allowance::new(Effort::Full, 1 << 30)) {
            Ok(decision) => {
                *subjects = decision.after;
                Ok(decision.body)
            }
            Err(error) => Err(CallError {
                error_code: Some(error.code() as u32),
                message: error.to_string(),
            }),
        };
        Box::pin(std::future::ready(answer))
    }
}

fn now<T>(future: impl Future<Output = T>) -> T {
    match pin!(future).poll(&mut task::Context::from_waker(Waker::noop())) {
        Poll::Ready(value) => value,
        Poll::Pending => panic!("nothing waits"),
    }
}

/// Reads `given` in a new folder with these files.
fn read(given: &str, files: &[(&str, impl AsRef<[u8]>)]) -> Result<SchemaFiles, Error> {
    let folder = TempDir::new().unwrap();
    for (name, text) in files {
        let path = folder.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    SchemaFiles::read(&[folder.path().join(given)], &[], None)
}

/// The subjects that have got a new version.
fn register(registry: &InMemory, files: &SchemaFiles) -> Vec<String> {
    let mut new = Vec::new();
    let note = |it: &Outcome<'_>| {
        if matches!(it.verdict, Verdict::Registered { .. }) {
            new.push(it.file.subject.clone());
        }
    };
    now(files.register(registry, Options::default(), note)).unwrap();
    new
}

fn record(name: &str, types: &[&str]) -> String {
    let fields = types.iter().enumerate();
    let fields = Vec::from_iter(
        fields.map(|(n, it)| serde_json::json!({"name": format!("f{n}"), "type": it})),
    );
    serde_json::json!({"type": "record", "name": name, "fields": fields}).to_string()
}

#[test]
fn references_are_followed_in_each_format_and_registered_once() {
    let order =
        "syntax = 'proto3'; import 'shop/money.proto'; import 'google/protobuf/timestamp.proto';
        message Order { Money total = 1; google.protobuf.Timestamp at = 2; }";
    let files = [
        ("shop/a-value.proto", order),
        (
            "shop/money.proto",
            "syntax = 'proto3'; message Money { int64 cents = 1; }",
        ),
        (
            "b-value.avsc",
            &record("shop.B", &["Home", "geo.Point", "Bare"]),
        ),
        ("types/1.AVSC", &record("shop.Home", &["geo.Point"])),
        ("types/2.avsc", &record("geo.Point", &["int"])),
        ("types/3.avsc", &record("Bare", &["int"])),
        (
            "c/c-key.schema.json",
            r#"{"allOf": [{"$ref": "../d/e%20f.json#/definitions/x"}, {"$ref": "urn:g"}], "examples": [{"$ref": "data"}]}"#,
        ),
        (
            "d/e f.json",
            r#"{"definitions": {"x": {"properties": {"default": {"$ref": "./h.json"}}}}}"#,
        ),
        ("d/h.json", r#"{"type": "string"}"#),
        ("c/g.json", r#"{"$id": "urn:g", "type": "object"}"#),
        (".#b-value.avsc", "an editor's lock"),
    ];
    for (given, subjects) in [
        ("shop/a-value.proto", &["shop/money.proto", "a-value"][..]),
        ("shop", &["shop/money.proto", "a-value"]),
        (
            "b-value.avsc",
            &["geo.Point", "shop.Home", "Bare", "b-value"],
        ),
        (
            "c/c-key.schema.json",
            &["d/h.json", "d/e f.json", "g.json", "c-key"],
        ),
    ] {
        let (registry, files) = (InMemory::default(), read(given, &files).unwrap());
        assert_eq!(register(&registry, &files), subjects);
        assert!(register(&registry, &files).is_empty());
    }
    assert_eq!(
        register(&InMemory::default(), &read("", &files).unwrap()).len(),
        10
    );
}

#[test]
fn a_change_in_an_unregistered_reference_is_checked_at_the_level_of_its_referrer() {
    let with = |inner| {
        let files = [
            ("t-value.avsc", record("T", &["Inner"])),
            ("inner.avsc", record("Inner", &[inner])),
        ];
        read("", &files).unwrap()
    };
    let registry = InMemory::default();
    register(&registry, &with("int"));
    let wider = with("long");
    let verdicts = || {
        Vec::from_iter(
            now(wider.check(&registry, Options::default()))
                .unwrap()
                .outcomes
                .into_iter()
                .map(|it| it.verdict),
        )
    };
    assert!(matches!(
        verdicts()[..],
        [Verdict::Compatible { .. }, Verdict::Compatible { .. }]
    ));

    now(registry.call(
        "PUT",
        "/config/t-value",
        r#"{"compatibility": "FULL"}"#.into(),
    ))
    .unwrap();
    let refusal = now(wider.register(&registry, Options::default(), |_| {}))
        .unwrap_err()
        .to_string();
    assert!(
        refusal.contains("Forward check of version 1 of subject 't-value'"),
        "{refusal}"
    );
    assert!(matches!(
        verdicts()[..],
        [Verdict::Compatible { .. }, Verdict::Incompatible(_)]
    ));
}

#[test]
fn a_file_is_the_same_schema_however_it_was_saved() {
    let text = "syntax = 'proto3';\n// ä\noption java_package = 'ä';\nmessage M {}\n";
    let registry = InMemory::default();
    register(&registry, &read("", &[("m.proto", text)]).unwrap());
    for saved in [
        format!("\u{feff}{}", text.replace('\n', "\r\n")).into_bytes(),
        text.replace('\n', "\r").into_bytes(),
        (format!("\u{feff}{text}").encode_utf16())
            .flat_map(u16::to_le_bytes)
            .collect(),
        text.chars().map(|it| it as u8).collect(),
    ] {
        assert!(register(&registry, &read("", &[("m.proto", saved)]).unwrap()).is_empty());
    }
}

#[test]
fn a_mistake_is_named_with_its_file() {
    let (a, b) = (&*record("A", &["B"]), &*record("B", &[]));
    let both = r#"{"allOf": [{"$ref": "c.json"}, {"$ref": "x/b.json"}]}"#;
    for (files, expected) in [
        (&[("a.txt", "")][..], "has no .avsc"),
        (
            &[("a.proto", "import 'b.proto';")],
            "a.proto: it refers to 'b.proto'",
        ),
        (
            &[
                ("a.proto", "import 'b.proto';"),
                ("b.proto", "import 'a.proto';"),
            ],
            "a.proto -> b.proto -> a.proto",
        ),
        (&[("a.avsc", a), ("b.avsc", "{")], "b.avsc: "),
        (
            &[("a.avsc", a), ("b.avsc", b), ("c.avsc", b)],
            "'B' stands for both",
        ),
        (
            &[("t-key.avsc", b), ("t-key.json", "{}")],
            "'t-key' is also that of",
        ),
        (
            &[
                ("a.json", both),
                ("c.json", "{}"),
                ("x/b.json", r#"{"$ref": "c.json"}"#),
                ("x/c.json", "false"),
            ],
            "'c.json' stands for both",
        ),
    ] {
        let error = read("", files).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_proto_file_has_the_same_subject_alone_as_with_its_tree() {
    let files = [("shop/v1/m.proto", "package shop.v1; message M {}")];
    for given in ["", "shop", "shop/v1", "shop/v1/m.proto"] {
        assert_eq!(
            read(given, &files).unwrap().files[0].subject,
            "shop/v1/m.proto"
        );
    }
    let flat = read(
        "myshop",
        &[("myshop/m.proto", "package shop; message M {}")],
    );
    assert_eq!(flat.unwrap().files[0].subject, "m.proto");
}

#[test]
fn a_normalized_file_is_found_as_generated_code_spells_it() {
    let text = |name| format!("syntax = 'proto3'; package p; message M {{ {name} next = 1; }}");
    let (registry, files) = (
        InMemory::default(),
        read("", &[("t-value.proto", text("M"))]).unwrap(),
    );
    let options = Options {
        normalizes: true,
        ..Options::default()
    };
    now(files.register(&registry, options, |_| {})).unwrap();
    let body = serde_json::json!({"schemaType": "PROTOBUF", "schema": text(".p.M")});
    now(registry.call("POST", "/subjects/t-value?normalize=true", body.to_string())).unwrap();
    let checked = now(files.check(&registry, options)).unwrap();
    assert!(matches!(checked.outcomes[0].verdict, Verdict::Known { .. }));
}
