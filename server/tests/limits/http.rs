//! Requests and connections of the HTTP port.

use std::net::SocketAddr;

use highwater::broker::BrokerPages;
use highwater::web::{BrokerSite, WebServer};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time;

use super::*;

/// Runs `test` beside the HTTP port of a broker that has one record in the topic `t`. Both share one thread and its clock.
fn with_port(test: impl AsyncFnOnce(SocketAddr)) {
    let node = Node::with(&[
        ("http.console.access", "read"),
        ("http.listeners", "127.0.0.1:0"),
    ]);
    node.create_topic("t", 1, &[]);
    assert_eq!(node.append("t", &zeros(Compression::None, 1)), 0);
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = highwater_host::task::build_runtime(&mut builder).unwrap();
    runtime.block_on(async {
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let pages = BrokerPages::new(Arc::clone(node.broker.broker()));
        let server = WebServer::on_socket(socket, BrokerSite::new(Arc::new(pages))).unwrap();
        test(server.addresses()[0]).await;
    });
}

async fn send(address: SocketAddr, request: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(request.as_bytes()).await.unwrap();
    stream
}

async fn status(stream: &mut TcpStream) -> u16 {
    let mut line = [0; 12];
    stream.read_exact(&mut line).await.unwrap();
    str::from_utf8(&line[9..]).unwrap().parse().unwrap()
}

/// The head of a call of the console, without the empty line at its end.
fn head(name: &str, body_bytes: usize) -> String {
    format!(
        "POST /console/{name} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n\
         Content-Length: {body_bytes}\r\n"
    )
}

fn call(name: &str, body: &str) -> String {
    format!("{}\r\n{body}", head(name, body.len()))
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
    let call_of = |bytes: usize| call("topics", &format!("{}{{}}", " ".repeat(bytes - 2)));
    with_port(async |address| {
        for (request, expected) in [
            (head_of("\r\n\r\n"), 200),
            (head_of(""), 431),
            (call_of(2 * MIB), 200),
            (call_of(2 * MIB + 1), 400),
        ] {
            assert_eq!(status(&mut send(address, &request).await).await, expected);
        }
    });
}

#[test]
fn a_call_whose_body_never_comes_is_closed_at_the_end_of_its_lifetime() {
    with_port(async |address| {
        let request = head("topics", 2) + "Expect: 100-continue\r\n\r\n";
        let mut stream = send(address, &request).await;
        assert_eq!(status(&mut stream).await, 100);
        time::pause();
        time::advance(Duration::from_secs(30)).await;
        time::resume();
        let mut rest = String::new();
        let closed = time::timeout(PATIENCE, stream.read_to_string(&mut rest));
        closed.await.unwrap().unwrap();
        assert_eq!(rest, " Continue\r\n\r\n");
    });
}

#[test]
fn two_calls_read_records_at_the_same_time() {
    with_port(async |address| {
        let request = call("records", r#"{"topic": "t", "start": "newest"}"#);
        for mut stream in [send(address, &request).await, send(address, &request).await] {
            assert_eq!(status(&mut stream).await, 200);
            let mut page = String::new();
            stream.read_to_string(&mut page).await.unwrap();
            assert!(page.contains(r#""offset":0"#), "{page}");
        }
    });
}

#[test]
fn a_third_call_that_reads_records_waits_and_gives_up() {
    with_port(async |address| {
        // With all threads for blocking work taken, no call gets to its end.
        let gate = Arc::new(tokio::sync::RwLock::new(()));
        let closed = gate.write().await;
        for gate in vec![Arc::clone(&gate); 512] {
            highwater_host::task::spawn_blocking(move || drop(gate.blocking_read()));
        }
        let request = call("records", r#"{"topic": "t", "start": "newest"}"#);
        let mut calls = tokio::task::JoinSet::new();
        for _ in 0..3 {
            let mut stream = send(address, &request).await;
            calls.spawn(async move { status(&mut stream).await });
        }
        assert_eq!(calls.join_next().await.unwrap().unwrap(), 503);
        drop(closed);
        assert_eq!(calls.join_all().await, [200; 2]);
    });
}
