//! The console's pages and actions, on one broker and on three. `console.js` drives them.

use std::net::SocketAddr;
use std::time::Duration;

use compat_tests::broker::{Broker, BrokerOptions};
use compat_tests::cluster::{Cluster, ClusterOptions};
use compat_tests::node::BrokerKind;
use compat_tests::process::{eventually, free_port};
use compat_tests::raw::{Batch, Connection, Record, TxnProducer, code, produce_request};
use compat_tests::{highwater, own_tools};
use kafka_protocol::messages::ProduceRequest;

use crate::support::node;

/// As in `console.js`.
pub(crate) const MARKUP: &str = "<img src=x onerror=window.hacked=1>/?&#\"";
const LIMIT: Duration = Duration::from_secs(60);
/// The console's principal may use what has no ACL.
pub(crate) const SETTINGS: [(&str, &str); 7] = [
    ("http.console.access", "write"),
    ("http.console.principal", "User:console"),
    (
        "authorizer.class.name",
        "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    ),
    ("allow.everyone.if.no.acl.found", "true"),
    ("super.users", "User:ANONYMOUS"),
    ("message.max.bytes", "11000000"),
    ("ssl.keystore.password", "hunter2"),
];

#[test]
fn every_page_and_action_works_on_one_broker() {
    let http = format!("127.0.0.1:{}", free_port().unwrap());
    let options = BrokerOptions::new().set("http.listeners", &http);
    let options = SETTINGS
        .iter()
        .fold(options, |options, (key, value)| options.set(key, value));
    let broker = Broker::start(BrokerKind::Highwater, options).unwrap();
    drive(&http, &[broker.address()]);
}

#[test]
fn every_page_and_action_works_on_three_brokers() {
    let http = format!("127.0.0.1:{}", free_port().unwrap());
    let options = ClusterOptions::new()
        .unset("replica.lag.time.max.ms")
        .unset("broker.session.timeout.ms");
    let options = options.set_on(1, "http.listeners", &http);
    let options = SETTINGS
        .iter()
        .fold(options, |options, (key, value)| options.set(key, value));
    let cluster = Cluster::start(BrokerKind::Highwater, &options).unwrap();
    drive(&http, &[1, 2, 3].map(|id| cluster.address(id).unwrap()));
}

/// The console is that of the first broker, and the last one leads all topics but `orders`.
fn drive(http: &str, brokers: &[SocketAddr]) {
    let bootstrap = brokers[0].to_string();
    let tool = |line: &str| {
        let words = format!("{line} --bootstrap-server {bootstrap}");
        let words = Vec::from_iter(words.split(' ').map(|word| word.replace("MARKUP", MARKUP)));
        let words = Vec::from_iter(words.iter().map(String::as_str));
        let ran = own_tools::run(words[0], &words[1..], b"").unwrap();
        assert_eq!(ran.status, 0, "{line}: {}{}", ran.out, ran.err);
    };
    let count = brokers.len();
    let led_by = |index: usize| {
        Vec::from_iter((0..count).map(|next| ((index + next) % count + 1).to_string())).join(":")
    };
    let spread = [0, 1, 2].map(led_by).join(",");
    tool(&format!(
        "topics --create --topic orders --replica-assignment {spread} --config retention.ms=86400000"
    ));
    for topic in ["odd", "many", "secret", "payments", "typed"] {
        tool(&format!(
            "topics --create --topic {topic} --replica-assignment {}",
            led_by(count - 1)
        ));
    }
    let mut connections = Vec::from_iter(
        brokers
            .iter()
            .map(|address| Connection::open(*address).unwrap()),
    );
    for partition in 0..3 {
        let request = produce_request(
            "orders",
            vec![(partition as i32, orders(partition).encode())],
        );
        write(&mut connections[partition % count], &request);
    }
    let leader = &mut connections[count - 1];
    write_odd_records(leader);
    write_ten_million(leader);
    for (topic, batch) in [("payments", payments()), ("typed", typed_records())] {
        write(leader, &produce_request(topic, vec![(0, batch.encode())]));
    }
    tool(
        "consumer-groups --reset-offsets --group MARKUP --topic orders:0 --to-offset 30 --execute",
    );
    tool("acls --add --allow-principal User:MARKUP --operation Read --topic secret");
    tool(
        "configs --alter --entity-type users --entity-name MARKUP --add-config SCRAM-SHA-256=[password=hunter2]",
    );
    tool(
        "configs --alter --entity-type clients --entity-name MARKUP --add-config producer_byte_rate=1024",
    );
    let binary = highwater::binary().unwrap();
    let arguments = [
        &format!("http://{http}/"),
        binary.to_str().unwrap(),
        &bootstrap,
        &count.to_string(),
    ];
    node("console.js", &arguments).unwrap();
}

/// Tries again while the leader is not ready.
pub(crate) fn write(leader: &mut Connection, request: &ProduceRequest) {
    eventually(LIMIT, "a write", || {
        let response = leader.call(9, request).unwrap();
        (response.responses[0].partition_responses[0].error_code == code::NONE).then_some(())
    });
}

/// Forty records of the last minutes, whose times take turns with those of the other two partitions.
fn orders(partition: usize) -> Batch {
    let record = |offset: usize| {
        let number = offset * 3 + partition;
        let item = ["tea", "rice", "lamp", "rope", "soap"][number % 5];
        let value = format!(
            r#"{{"order":{},"item":"{item}","quantity":{},"paid":{}}}"#,
            1000 + number,
            number % 7 + 1,
            !number.is_multiple_of(4)
        );
        let mut record = Record::new(&format!("customer-{}", number * 7 % 23), &value);
        record.timestamp_delta =
            (number as f64 * 2.0 + (number as f64 / 9.0).sin() * 8.0) as i64 * 1000;
        record
    };
    let mut batch = Batch::of((0..40).map(record).collect());
    batch.base_timestamp = batch.base_timestamp / 1000 * 1000 - 245_000;
    batch
}

/// Keys of type Long, JSON with blanks and escapes as Python writes it, and headers.
fn payments() -> Batch {
    let record = |number: usize| {
        let status = ["FAILED", "PAID", "PENDING"][number % 3];
        let name = ["Amir Haddad", r"Zo\u00eb M\u00fcller"][number % 2];
        let items = [r#"{"sku": "tea-500g", "quantity": 2, "price": 4.9}"#; 12].join(", ");
        let value = format!(
            r#"{{"status": "{status}", "total": {}.5, "customer": {{"name": "{name}"}}, "items": [{items}], "carrier": "post-{number}"}}"#,
            number * 10
        );
        let mut record = Record::new("", &value);
        record.key = Some((5_000_000_000 + number as i64).to_be_bytes().into());
        let headers = [
            ("id", format!("trace-{number}")),
            ("type", "application/json".to_owned()),
        ];
        record.headers = headers
            .map(|(name, value)| (name.to_owned(), Some(value.into())))
            .into();
        record.timestamp_delta = number as i64 * 7300;
        record
    };
    let mut batch = Batch::of((0..30).map(record).collect());
    batch.base_timestamp -= 215_000;
    batch
}

/// What Kafka's serializers write, the 16 bytes of a UUID, and Protobuf without and with Confluent's prefix.
fn typed_records() -> Batch {
    let minus_one = [&[0xff; 9][..], &[1]].concat();
    let inner = [&[0x08][..], &minus_one, &[0x11], &0.25_f64.to_le_bytes()].concat();
    let message = [
        &b"\x08\x96\x01\x12\x03tea\x1a\x14"[..],
        &inner,
        b"\x22\x02\xff\0",
    ]
    .concat();
    let with_schema = [
        &b"\0\0\0\0\x07\0\x0a\x04rice\x15"[..],
        &1.1_f32.to_le_bytes(),
    ]
    .concat();
    let pairs: [(&[u8], &[u8]); 6] = [
        (
            &(-7_i32).to_be_bytes(),
            &9_007_199_254_740_993_i64.to_be_bytes(),
        ),
        (
            &1_767_225_600_000_i64.to_be_bytes(),
            &(-12.5_f64).to_be_bytes(),
        ),
        (
            b"f81d4fae-7dec-11d0-a765-00a0c91e6bf6",
            &0x0f8fad5b_d9cb_469f_a165_70867728950e_u128.to_be_bytes(),
        ),
        (&300_i16.to_be_bytes(), &message),
        (b"", &with_schema),
        // Avro: "order-5954", 12, 1712.
        (b"", b"\0\0\0\0\x07\x14order-5954\x18\xe0\x1a"),
    ];
    let record = |(key, value): (&[u8], &[u8])| Record {
        key: Some(key.into()),
        value: Some(value.into()),
        ..Record::default()
    };
    Batch::of(pairs.map(record).into())
}

/// Markup, a tombstone, bytes, a schema id, 10 MB, and a committed, an aborted and an open transaction.
fn write_odd_records(leader: &mut Connection) {
    let of = |value: &[u8]| Record {
        value: Some(value.to_vec()),
        ..Record::default()
    };
    let mut markup = Record::new(&format!("key {MARKUP}"), &format!("value {MARKUP}"));
    markup.headers.push((
        format!("name {MARKUP}"),
        Some(format!("header {MARKUP}").into()),
    ));
    let records = [
        markup,
        Record {
            key: Some(b"gone".into()),
            ..Record::default()
        },
        of(&[0xff, 0, 0x80]),
        of(b"\0\0\0\x01\x02{\"id\":9007199254740993}"),
        of(&[&b"a long text. ".repeat(800_000)[..9_999_993], b"the end"].concat()),
    ];
    for record in records {
        write(
            leader,
            &produce_request("odd", vec![(0, Batch::of(vec![record]).encode())]),
        );
    }
    let mut coordinator = TxnProducer::coordinator(leader, MARKUP);
    let producer = TxnProducer::start(&mut coordinator, MARKUP);
    for (sequence, end) in [(0, Some(true)), (1, Some(false)), (2, None)] {
        eventually(LIMIT, "a transaction", || {
            let added = coordinator
                .call(3, &producer.add_partitions(3, "odd", &[0]))
                .unwrap();
            let added = &added.results_by_topic_v3_and_below[0].results_by_partition[0];
            (added.partition_error_code == code::NONE).then_some(())
        });
        write(
            leader,
            &producer.produce("odd", 0, sequence, Batch::small(0).base_timestamp),
        );
        if let Some(is_commit) = end {
            assert_eq!(
                coordinator
                    .call(3, &producer.end(is_commit))
                    .unwrap()
                    .error_code,
                code::NONE
            );
        }
    }
}

/// The one at offset 1234 is `needle`.
fn write_ten_million(leader: &mut Connection) {
    let record = Record {
        value: Some(b"hay".into()),
        ..Record::default()
    };
    let mut batch = Batch::of(vec![record; 50_000]);
    let hay = produce_request("many", vec![(0, batch.encode())]);
    batch.records[1234].value = Some(b"needle".into());
    write(leader, &produce_request("many", vec![(0, batch.encode())]));
    (1..200).for_each(|_| write(leader, &hay));
}
