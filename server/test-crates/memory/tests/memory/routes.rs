//! Each route of the HTTP port, many times at once, on a broker that has a record of twice its memory; and the largest
//! chart.

use std::net::SocketAddr;

use highwater_assembly::BrokerPages;
use highwater_storage::record_batch::{Compression, RecordBatchBuilder};
use highwater_web::{BrokerSite, WebSecurity, WebServer};
use serde_json::{Value, json};
use test_kit::http::HttpClient;
use tokio::runtime::Runtime;

use super::*;

const PAGES: &str = include_str!("../../../../node/web/src/broker_pages.rs");
const CALLS: &str = include_str!("../../../../node/console/src/calls.rs");

/// The texts that begin the arms of the `match`es in a file.
fn arms(source: &str) -> impl Iterator<Item = &str> {
    let lines = source.lines().filter(|line| line.contains(" => "));
    lines.filter_map(|line| line.trim().strip_prefix('"')?.split('"').next())
}

/// Stores a value of so many zeros in a batch of a few kilobytes.
fn produce_zeros(node: &Metered, partition: i32, bytes: usize) {
    let mut batch = RecordBatchBuilder::new().compression(Compression::Zstd);
    batch.append(
        highwater_host::clock::now_ms(),
        Some(b"key"),
        Some(&vec![0; bytes]),
    );
    let data = produce_request::PartitionProduceData::default().with_index(partition);
    let topic = produce_request::TopicProduceData::default()
        .with_name(text(TOPIC).into())
        .with_partition_data(vec![data.with_records(Some(batch.build().unwrap()))]);
    let request = ProduceRequest::default()
        .with_acks(1)
        .with_topic_data(vec![topic]);
    let response = node.connect().call(&request, 9);
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
}

/// The status, and the length of the body. An endless one is left unread.
fn ask(address: SocketAddr, path: &str, arguments: Option<&Value>) -> (u16, usize) {
    let body = arguments.map(Value::to_string).unwrap_or_default();
    let route = format!("{} {path}", arguments.map_or("GET", |_| "POST"));
    let mut client = HttpClient::connect(address).unwrap();
    let response = if path == "/events" {
        client.begin(&route, Some(0)).unwrap();
        client.receive_head().unwrap()
    } else {
        client.call(&route, &body).unwrap()
    };
    (response.status, response.body.len())
}

fn serve_pages(node: &Metered) -> (Runtime, WebServer) {
    let runtime =
        highwater_host::task::build_runtime(&mut tokio::runtime::Builder::new_multi_thread())
            .unwrap();
    let server = runtime.block_on(async {
        let socket = highwater_host::net::listen_on_loopback(0).unwrap();
        let pages = BrokerPages::new(&node.broker().config);
        pages.show(node.broker());
        pages.on_ports_open();
        let site = BrokerSite::new(Arc::new(pages));
        WebServer::start(socket.into(), site, WebSecurity::default(), None).unwrap()
    });
    (runtime, server)
}

#[test]
#[cfg_attr(debug_assertions, ignore = "needs --release")]
fn no_route_takes_a_broker_beyond_its_budgets() {
    let _turn = take_turn();
    let node = Metered::start();
    produce_zeros(&node, 0, 2 * MEMORY);
    produce_zeros(&node, 1, MEMORY / 8);
    produce_zeros(&node, 2, MEMORY / 8 / 16 - "key".len());
    let _host = highwater_host::enter(Arc::new(Small(MEMORY, Some(node.meter))));
    let (_runtime, server) = serve_pages(&node);
    let address = server.addresses()[0];
    let record = |partition| json!({"topic": TOPIC, "partition": partition, "offset": 0});
    let export = |it| json!({"wanted": {"topic": TOPIC, "partition": it, "start": "newest"}});
    let page = json!({"topic": TOPIC, "start": "newest"});
    let search = json!({"topic": TOPIC, "start": "newest", "search": "bmVlZGxl"});
    let arguments = [
        json!({}),
        json!({"name": "x".repeat(MIB)}),
        record(0),
        record(1),
        page,
        search,
        json!({"topic": TOPIC, "start": "newest", "search": "YSA9IDE=", "ignore_case": true}),
        export(0),
        export(2),
    ];
    let pages = arms(PAGES).filter(|path| path.starts_with('/'));
    let calls = arms(CALLS).flat_map(|name| {
        arguments
            .iter()
            .map(move |it| (format!("/console/{name}"), Some(it)))
    });
    let routes = Vec::from_iter(pages.map(|path| (path.to_owned(), None)).chain(calls));
    assert!(routes.len() > 100, "the routes were not found");
    for (path, arguments) in routes {
        std::thread::scope(|scope| {
            for _ in 0..6 {
                scope.spawn(|| {
                    allocations::leave_out_this_thread();
                    ask(address, &path, arguments);
                });
            }
        });
        assert!(
            node.meter.peak() <= MEMORY * 3 / 4,
            "{path}: {}",
            node.meter.peak()
        );
    }
    // What fits into the budget is served.
    assert_eq!(ask(address, "/console/records", Some(&arguments[4])).0, 200);
    assert_eq!(ask(address, "/console/download", Some(&record(0))).0, 409);
    assert_eq!(ask(address, "/console/export", Some(&export(0))).0, 409);
    assert_eq!(ask(address, "/console/export", Some(&export(2))).0, 200);
    let (status, bytes) = ask(address, "/console/download", Some(&record(1)));
    assert!(status == 200 && bytes >= MEMORY / 8);
}

#[test]
#[cfg_attr(debug_assertions, ignore = "needs --release")]
fn a_chart_may_have_20_000_partitions() {
    let _turn = take_turn();
    let node = Metered::within(2048 * MIB);
    let (_runtime, server) = serve_pages(&node);
    let chart = |wanted| ask(server.addresses()[0], "/console/traffic", Some(&wanted)).0;
    let half = (20_000 - PARTITIONS) / 2;
    for (name, partitions, expected) in [("a", half, 200), ("b", half, 200), ("c", 1, 400)] {
        assert_eq!(
            create_topic(&mut node.connect(), name, partitions).error_code,
            0
        );
        until("the topic has a chart", || {
            chart(json!({"topic": name})) == 200
        });
        assert_eq!(chart(json!({})), expected, "with {name}");
    }
}
