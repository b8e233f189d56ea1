//! Schemas that are large, deep or recursive, on a broker with 256 MiB. Each limit is tested from both sides.

use std::io::ErrorKind;
use std::net::TcpListener;

use compat_tests::cluster::for_highwater_cluster;
use serde_json::json;

use super::support::{
    Registry, assert_refused, labelled, labelled_text, registration, request, small_broker,
};

const FORMATS: [&str; 3] = ["AVRO", "JSON", "PROTOBUF"];
const PROTO3: &str = r#"syntax = "proto3";"#;

fn joined(count: usize, separator: &str, part: impl Fn(usize) -> String) -> String {
    Vec::from_iter((0..count).map(part)).join(separator)
}

#[test]
fn a_schema_that_does_not_fit_a_record_is_refused() {
    for_highwater_cluster(&small_broker(), |cluster| {
        let registry = Registry::of(cluster, 1);
        let route = &registration("large");
        for bytes in [1_500_000, 100_000_000] {
            let body = labelled("LABEL").replace("LABEL", &"x".repeat(bytes));
            assert_refused(&registry.call(route, &body), 42209, "");

            let mut client = registry.connect();
            client.begin(route, None).unwrap();
            for part in [&*format!("{:x}\r\n", body.len()), &body, "\r\n0\r\n\r\n"] {
                client.write(part.as_bytes()).unwrap();
            }
            assert_refused(&client.receive().unwrap(), 42209, "");
        }
        assert_eq!(registry.register("small"), 1);
    });
}

/// A record of optional fields, each of which takes about 180 bytes.
fn wide(format: &str, fields: usize) -> String {
    let padding = "x".repeat(170);
    let text = match format {
        "AVRO" => {
            let field = |n| format!(r#"{{"name":"{padding:.140}{n}","type":"int","default":0}}"#);
            format!(
                r#"{{"type":"record","name":"R","fields":[{}]}}"#,
                joined(fields, ",", field)
            )
        }
        "JSON" => {
            let field = |n| format!(r#""{padding:.156}{n}":{{"type":"string"}}"#);
            format!(
                r#"{{"type":"object","additionalProperties":false,"properties":{{{}}}}}"#,
                joined(fields, ",", field)
            )
        }
        _ => {
            let field = |n| format!("int32 {padding:.160}{n} = {};", n + 1);
            format!("{PROTO3} message M {{ {} }}", joined(fields, "\n", field))
        }
    };
    request(format, &text)
}

#[test]
fn a_schema_of_900_kb_with_5000_fields_is_accepted_and_can_evolve() {
    for_highwater_cluster(&small_broker(), |cluster| {
        let registry = Registry::of(cluster, 1);
        for format in FORMATS {
            for version in 1..=2 {
                let answer = registry.ok(&registration(format), &wide(format, 5000 + version));
                assert_eq!(answer["version"], version);
                let served =
                    registry.call(&format!("GET /schemas/ids/{}/schema", answer["id"]), "");
                assert!(
                    served.body.len() >= 900_000,
                    "{format}: {}",
                    served.body.len()
                );
            }
        }
    });
}

fn nested(format: &str, depth: usize) -> String {
    let (head, open, innermost) = match format {
        "AVRO" => ("", r#"{"type":"array","items":"#, r#""int""#),
        "JSON" => ("", r#"{"type":"array","items":"#, "{}"),
        _ => (PROTO3, "message M {", ""),
    };
    request(
        format,
        &[head, &open.repeat(depth), innermost, &"}".repeat(depth)].concat(),
    )
}

#[test]
fn very_deep_nesting_is_refused() {
    for_highwater_cluster(&small_broker(), |cluster| {
        let registry = Registry::of(cluster, 1);
        for format in FORMATS {
            let route = &registration(format);
            assert_refused(
                &registry.call(route, &nested(format, 25_000)),
                42201,
                "nest",
            );
            assert_eq!(registry.ok(route, &nested(format, 25))["version"], 1);
        }
        let body = format!(r#"{{"metadata":{}"#, "[".repeat(500_000));
        assert_refused(&registry.call(&registration("body"), &body), 400, "");
    });
}

/// Named types without deep nesting. Each refers twice to the previous one, and the first to the root, so a comparison
/// that does not remember visited pairs never ends. `leaf` is the type of one field of the first.
fn ring(format: &str, types: usize, leaf: &str) -> String {
    let text = match format {
        "AVRO" => {
            let record = |name: &str, a: &str, b: &str| json!({"type": "record", "name": name, "fields": [{"name": "a", "type": ["null", a]}, {"name": "b", "type": b}]});
            let mut union = vec![record("T0", "Root", leaf)];
            union.extend(
                (0..types)
                    .map(|n| record(&format!("T{}", n + 1), &format!("T{n}"), &format!("T{n}"))),
            );
            json!({"type": "record", "name": "Root", "fields": [{"name": "any", "type": union}]})
                .to_string()
        }
        "JSON" => {
            let link = |n| json!({"$ref": format!("#/definitions/T{n}")});
            let object = |a, b| json!({"type": "object", "properties": {"a": a, "b": b}});
            let mut root = link(types);
            root["definitions"]["T0"] = object(link(types), json!({"type": leaf}));
            for n in 0..types {
                root["definitions"][format!("T{}", n + 1)] = object(link(n), link(n));
            }
            root.to_string()
        }
        _ => {
            let message = |n| format!("message T{} {{ T{n} a = 1; T{n} b = 2; }}", n + 1);
            format!(
                "{PROTO3} message T0 {{ T{types} a = 1; {leaf} b = 2; }} {}",
                joined(types, "\n", message)
            )
        }
    };
    request(format, &text)
}

#[test]
fn recursive_schemas_are_compared_and_a_very_long_ring_does_not_end_the_broker() {
    let widenings = [["int", "long"], ["integer", "number"], ["int32", "int64"]];
    for_highwater_cluster(&small_broker(), |cluster| {
        let registry = Registry::of(cluster, 1);
        for (format, leaves) in FORMATS.into_iter().zip(widenings) {
            let register = |types, leaf| {
                registry.call(
                    &registration(&format!("{format}-{types}")),
                    &ring(format, types, leaf),
                )
            };
            for (version, leaf) in (1..).zip(leaves) {
                assert_eq!(register(40, leaf).json().expect(format)["version"], version);
                // The registry may refuse this much work, but has to answer.
                let response = register(5000, leaf);
                assert!(
                    [200, 409, 422].contains(&response.status),
                    "{format}: {response:?}"
                );
            }
            assert_refused(&register(40, "string"), 40901, "");
        }
    });
}

#[test]
fn a_reference_is_never_fetched_from_a_url_or_a_file() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let url = format!("http://{}/part.json", listener.local_addr().unwrap());
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "{}").unwrap();
    for_highwater_cluster(&small_broker(), |cluster| {
        let registry = Registry::of(cluster, 1);
        registry.ok(&registration("part"), &request("JSON", "{}"));
        for target in [&url, &format!("file://{}", file.path().display())] {
            let text = json!({"$ref": target}).to_string();
            assert_refused(
                &registry.call(&registration("whole"), &request("JSON", &text)),
                42201,
                target,
            );

            let references = [json!({"name": target, "subject": "part", "version": 1})];
            let body = json!({"schemaType": "JSON", "schema": text, "references": references});
            registry.ok(&registration("whole"), &body.to_string());
        }
    });
    assert_eq!(listener.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
}

#[test]
fn a_full_registry_refuses_new_schemas_while_reads_and_deletes_go_on() {
    const MAX_BYTES: &str = "schema.registry.max.bytes";
    for_highwater_cluster(&small_broker().set(MAX_BYTES, 2_000_000), |cluster| {
        let registry = Registry::of(cluster, 1);
        let label = |number: usize| format!("{number}{}", "x".repeat(50_000));
        let register = |number| {
            registry.call(
                &registration(&format!("s{number}")),
                &labelled(&label(number)),
            )
        };
        let accepted = (0..50)
            .take_while(|number| register(*number).status == 200)
            .count();
        assert!((15..=40).contains(&accepted), "{accepted}");
        assert_refused(&register(accepted), 50001, MAX_BYTES);

        // A serializer registers its schema at every start.
        assert_eq!(register(0).json().unwrap()["id"], 1);
        assert!(registry.get("/subjects/s0/versions/1")["schema"] == labelled_text(&label(0)));
        registry.delete_permanently("s0");
        registry.delete_permanently("s1");
        assert_eq!(register(accepted).json().unwrap()["id"], accepted + 1);
    });
}
