//! The console as a developer uses it, on the example shop and on records that are hard to send again. `shop.js` drives it.
//! To renew the manual's picture, run this test with `HIGHWATER_SCREENSHOTS`, and save `shop.png` as `docs/images/console.png`.

use std::net::TcpStream;

use compat_tests::cache::workspace_root;
use compat_tests::cluster::{Cluster, ClusterOptions, Shape, for_highwater_cluster};
use compat_tests::highwater;
use compat_tests::process::{eventually, free_port};
use compat_tests::raw::{Batch, Record, produce_request};
use serde_json::json;

use crate::calls::{call, send};
use crate::console::{MARKUP, write};
use crate::support::node;

#[test]
fn records_are_shown_opened_and_sent_again() {
    let [console, registry] = [(); 2].map(|()| free_port().unwrap());
    let shop = workspace_root().join("examples/shop");
    let options = ClusterOptions::new()
        .shape(Shape::Combined(1))
        .unset("broker.session.timeout.ms")
        .set("min.insync.replicas", 1)
        .set("default.replication.factor", 1)
        .set("offsets.topic.replication.factor", 1)
        .set("message.max.bytes", 2_000_000)
        .set("http.console.access", "write")
        .set("http.listeners", format!("127.0.0.1:{console}"))
        .set("schema.registry.listeners", format!("127.0.0.1:{registry}"))
        .set("initial.schemas", shop.join("schemas").display())
        .set("initial.records", shop.join("records").display());
    for_highwater_cluster(&options, |cluster| {
        eventually(Cluster::PATIENCE, "the shop", || {
            TcpStream::connect(("127.0.0.1", console)).ok()?;
            (send(console, "GET /ready", "").status == 200).then_some(())
        });
        let mut leader = cluster.connect(1).unwrap();
        for (topic, records) in [("tricky", tricky()), ("wide", wide()), ("large", large())] {
            cluster.create_topic(topic, &[&[1]], &[]);
            for record in records {
                let batch = Batch::of(vec![record]).encode();
                write(&mut leader, &produce_request(topic, vec![(0, batch)]));
            }
        }
        let order = json!({"topic": "orders", "partition": 0, "offset": 0});
        let id = call(console, "record", &order)["value"]["schema_id"].take();
        let id = i32::try_from(id.as_i64().unwrap()).unwrap().to_be_bytes();
        // The count comes before the customer, which no encoder would repeat.
        let unordered = value([&[0][..], &id, b"\0\x18\x02\x0a\x03eva"].concat());
        let by_header = with_headers(&[("__value_schema_id", Some(&[&[0][..], &id].concat()))]);
        let by_header = Record {
            value: Some(b"\0\x0a\x03eva".into()),
            ..by_header
        };
        let batch = Batch::of(vec![unordered, by_header]).encode();
        cluster.create_topic("framed", &[&[1]], &[]);
        write(&mut leader, &produce_request("framed", vec![(0, batch)]));

        for kind in ["int", "long"] {
            let schema = json!({"schema": json!(kind).to_string()}).to_string();
            let registered = send(registry, "POST /subjects/retired-value/versions", &schema);
            assert_eq!(registered.status, 200, "{registered:?}");
        }
        cluster.create_topic("retired", &[&[1]], &[]);
        let schema = json!({"subject": "retired-value", "version": 1});
        let record = json!({"topic": "retired", "value": "MQ==", "value_schema": schema});
        eventually(Cluster::PATIENCE, "a record of version 1", || {
            call(console, "produce", &record)["offset"].as_i64()
        });
        send(registry, "DELETE /subjects/retired-value/versions/1", "");

        let (url, binary) = (
            format!("http://127.0.0.1:{console}/"),
            highwater::binary().unwrap(),
        );
        node(
            "shop.js",
            &[&url, binary.to_str().unwrap(), &cluster.bootstrap()],
        )
        .unwrap();

        let record = json!({"topic": "_schemas", "key": ""}).to_string();
        let refusal = send(console, "POST /console/produce", &record).body;
        assert!(refusal.contains("This topic is internal"), "{refusal}");
    });
}

fn value(bytes: impl Into<Vec<u8>>) -> Record {
    Record {
        value: Some(bytes.into()),
        ..Record::default()
    }
}

fn with_headers(headers: &[(&str, Option<&[u8]>)]) -> Record {
    let headers = headers.iter();
    let headers = headers.map(|(name, value)| ((*name).to_owned(), value.map(Vec::from)));
    Record {
        headers: headers.collect(),
        ..value("v")
    }
}

/// The first seven can be sent again, and the other two exceed a limit each.
fn tricky() -> Vec<Record> {
    let keyed = |key: &[u8], record| Record {
        key: Some(key.into()),
        ..record
    };
    vec![
        keyed(b"\xff\0\x80", value(*b"\xc3\x28\0\r\n")),
        keyed(b"", value("")),
        keyed(b"gone", Record::default()),
        keyed(
            b" two\r\nlines ",
            value("\u{feff}{ \"id\": 9007199254740993,\r\n\"rate\": 1.10 }\r"),
        ),
        with_headers(&[
            ("twice", Some(b"1")),
            ("null", None),
            ("twice", Some(b"")),
            (" a=b\n", Some(b"c\r\n")),
            ("", Some(b"\xff\0")),
            ("trace", Some(&[b'x'; 16 << 10])),
        ]),
        value(vec![0xfe; 1 << 20]),
        value(format!(
            r#"{{"id":9007199254740993,"2":1e400,"1":{{"a":[1,{{}}]}},"id":-0.0,{0:?}:{0:?}}}"#,
            MARKUP
        )),
        value(vec![b'x'; (1 << 20) + 1]),
        with_headers(&[("many", None::<&[u8]>); 201]),
    ]
}

/// Fields beyond the bytes that a list has of a value, odd names, and values that lack fields or are no JSON.
fn wide() -> Vec<Record> {
    let note = "n".repeat(600);
    vec![
        value(format!(
            r#"{{"id":9007199254740993,"note":"{note}","items":[{{"sku":"tea"}}],"a.b,c":null}}"#
        )),
        value(r#"{"id": "7", "a": {"b,c": 1}}"#),
        value("no JSON"),
    ]
}

/// A page of values of a megabyte: many members, one long string, and deep nesting.
fn large() -> Vec<Record> {
    let items = [r#"{"sku":"tea","n":1}"#; 50_000].join(",");
    let values = [
        format!(r#"{{"items":[{items}],"last":"a"}}"#),
        format!(r#"{{"text":"{}","last":"b"}}"#, r"word\n".repeat(166_000)),
        format!(
            r#"{{"deep":{}{},"last":"c"}}"#,
            "[".repeat(500_000),
            "]".repeat(500_000)
        ),
    ];
    values.into_iter().cycle().take(51).map(value).collect()
}
