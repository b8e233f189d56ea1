//! Requests and connections of the HTTP port.

use std::net::SocketAddr;
use std::sync::mpsc;

use highwater_assembly::BrokerPages;
use highwater_web::{BrokerSite, WebSecurity, WebServer};
use test_kit::http::HttpClient;
use test_kit::wait::PATIENCE;

use super::*;
use crate::runtime::{BLOCKING_THREADS, TestRuntime};

/// Runs `test` while `runtime` serves the HTTP port of a broker that has one record in the topic `t`.
fn with_port(runtime: &TestRuntime, test: impl FnOnce(SocketAddr)) {
    let node = node_with(&[
        ("http.console.access", "read"),
        ("http.listeners", "127.0.0.1:0"),
    ]);
    node.create_topic("t", 1, &[]);
    assert_eq!(node.append("t", &zeros(Compression::None, 1)), 0);
    let broker = Arc::clone(node.broker());
    let opening = runtime.handle.spawn(async move {
        let socket = highwater_host::net::listen_on_loopback(0).unwrap();
        let pages = BrokerPages::new(&broker.config);
        pages.show(&broker);
        pages.on_ports_open();
        let site = BrokerSite::new(Arc::new(pages));
        WebServer::start(socket.into(), site, WebSecurity::default(), None).unwrap()
    });
    let server = runtime.join("the HTTP port is open", opening);
    test(server.addresses()[0]);
}

/// Sends a call of the console, and leaves its response unread.
fn send(address: SocketAddr, name: &str, body: &str) -> HttpClient {
    let mut client = HttpClient::connect(address).unwrap();
    let route = format!("POST /console/{name}");
    client.begin(&route, Some(body.len())).unwrap();
    client.write(body.as_bytes()).unwrap();
    client
}

fn ask_for_records(address: SocketAddr) -> HttpClient {
    send(address, "records", r#"{"topic": "t", "start": "newest"}"#)
}

#[test]
fn a_head_may_have_16_kib_and_the_body_of_a_call_2_mib() {
    let begun = "GET /health HTTP/1.1\r\nHost: localhost\r\nFilling: ";
    let head_of = |end: &str| {
        format!(
            "{begun}{}{end}",
            "x".repeat(16 * KIB - begun.len() - end.len())
        )
    };
    with_port(&TestRuntime::paused(), |address| {
        for (end, expected) in [("\r\n\r\n", 200), ("", 431)] {
            let mut client = HttpClient::connect(address).unwrap();
            client.write(head_of(end).as_bytes()).unwrap();
            assert_eq!(client.receive_head().unwrap().status, expected);
        }
        for (bytes, expected) in [(2 * MIB, 200), (2 * MIB + 1, 400)] {
            let mut client = send(address, "topics", &(" ".repeat(bytes - 2) + "{}"));
            assert_eq!(client.receive_head().unwrap().status, expected);
        }
    });
}

#[test]
fn a_call_whose_body_never_comes_is_closed_at_the_end_of_its_lifetime() {
    let runtime = TestRuntime::paused();
    with_port(&runtime, |address| {
        let mut client = HttpClient::connect(address)
            .unwrap()
            .with_header("Expect", "100-continue");
        client.begin("POST /console/topics", Some(2)).unwrap();
        assert_eq!(client.receive().unwrap().status, 100);
        runtime.advance(Duration::from_secs(30));
        let end = client.receive().unwrap_err().to_string();
        assert_eq!(end, r#"the server closed the connection after """#);
    });
}

#[test]
fn two_calls_read_records_at_the_same_time() {
    with_port(&TestRuntime::paused(), |address| {
        for mut client in [ask_for_records(address), ask_for_records(address)] {
            let page = client.receive().unwrap().json().unwrap();
            assert_eq!(page["records"][0]["offset"], 0, "{page}");
        }
    });
}

#[test]
fn a_third_call_that_reads_records_waits_and_gives_up() {
    let runtime = TestRuntime::paused();
    with_port(&runtime, |address| {
        // With all threads for blocking work taken, no call gets to its end.
        let gate = Arc::new(parking_lot::RwLock::new(()));
        let closed = gate.write();
        for gate in vec![Arc::clone(&gate); BLOCKING_THREADS] {
            runtime.handle.spawn_blocking(move || drop(gate.read()));
        }
        let (answered, statuses) = mpsc::channel();
        for answered in vec![answered; 3] {
            let mut client = ask_for_records(address);
            std::thread::spawn(move || answered.send(client.receive().unwrap().status));
        }
        let mut first = None;
        runtime.advance_until("one call gives up", || {
            first = statuses.try_recv().ok();
            first.is_some()
        });
        assert_eq!(first, Some(503));
        drop(closed);
        let next_status = || statuses.recv_timeout(PATIENCE).expect("a response");
        assert_eq!([next_status(), next_status()], [200; 2]);
    });
}
