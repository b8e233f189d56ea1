//! The playground's process: who may control it, what it refuses, and that it leaves nothing behind.

use std::net::TcpListener;
use std::time::Duration;

use compat_tests::http::HttpClient;
use compat_tests::own_tools;
use compat_tests::process::free_ports_in_a_row;
use rustix::process::Signal;

use crate::support::{PORTS, Playground, command};

/// Time to stop three brokers and a controller.
const STOP: Duration = Duration::from_secs(40);

#[test]
fn only_the_page_with_the_token_may_control_it() {
    let playground = Playground::start();
    let host = format!("127.0.0.1:{}", playground.port);
    let token = playground.token.as_str();
    let produce = r#"{"do":"produce","count":1}"#;
    let post =
        |headers: &[(&'static str, &str)], body| playground.ask("POST", "/control", headers, body);
    for headers in [
        vec![("Host", host.as_str())],
        vec![
            ("Host", &host),
            ("X-Playground-Token", "0123456789abcdef0123456789abcdef"),
        ],
        vec![
            ("Host", "rebound.example:80"),
            ("X-Playground-Token", token),
        ],
        vec![
            ("Host", &host),
            ("X-Playground-Token", token),
            ("Origin", "http://elsewhere.example"),
        ],
    ] {
        let answer = post(&headers, produce);
        assert_eq!(answer.status, 403, "{headers:?}: {answer:?}");
    }
    let page = playground.ask("GET", "/", &[("Host", &host)], "");
    assert_eq!(page.status, 403, "{page:?}");
    let own = [("Host", host.as_str()), ("X-Playground-Token", token)];
    assert_eq!(post(&own, produce).status, 200);
    for (body, status) in [
        ("no action", 400),
        (r#"{"do":"kill","broker":9}"#, 409),
        (r#"{"do":"start","broker":1}"#, 409),
    ] {
        let answer = post(&own, body);
        assert_eq!(answer.status, status, "{body}: {answer:?}");
    }
    let huge = format!(r#"{{"do":"{}"}}"#, "x".repeat(10_000));
    assert_eq!(post(&own, &huge).status, 400);
    // No such calls on a broker's own port.
    let broker = HttpClient::connect(("127.0.0.1", playground.port + 8)).unwrap();
    let answer = broker
        .with_header("Host", "x")
        .call("POST /control", "")
        .unwrap();
    assert_eq!(answer.status, 405, "{answer:?}");
}

fn refused(arguments: &[&str]) -> String {
    let run = own_tools::output(command(arguments), b"").unwrap();
    assert_eq!((run.status, &*run.out), (1, ""), "{arguments:?}");
    let sentence = run.err;
    assert_eq!(sentence.lines().count(), 1, "{sentence}");
    sentence
}

#[test]
fn ports_in_use_and_folders_that_are_not_empty_are_refused_in_a_sentence() {
    let first = free_ports_in_a_row(PORTS).unwrap();
    let _taken = TcpListener::bind(("127.0.0.1", first + 7)).unwrap();
    let sentence = refused(&["--no-open", "--port", &first.to_string()]);
    assert!(
        sentence.starts_with("highwater: port ") && sentence.contains("choose others with --port"),
        "{sentence}"
    );
    assert!(refused(&["--no-open", "--port", "65530"]).contains("65536"));
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("precious"), "data").unwrap();
    let path = folder.path().to_str().unwrap();
    let free = free_ports_in_a_row(PORTS).unwrap().to_string();
    let sentence = refused(&["--no-open", "--port", &free, "--data-dir", path]);
    assert!(sentence.contains("is not empty"), "{sentence}");
    assert_eq!(
        std::fs::read(folder.path().join("precious")).unwrap(),
        b"data"
    );
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);
}

#[test]
fn a_signal_stops_all_and_removes_the_data() {
    let mut playground = Playground::start_at(0);
    let data = playground.data().expect("a folder with the data");
    playground.act(r#"{"do":"freeze","broker":2}"#);
    playground.process.signal(Signal::INT).unwrap();
    let status = playground.process.wait(STOP).unwrap();
    assert!(status.success(), "{status}: {}", playground.process.log());
    assert!(!data.exists());
}

#[test]
fn it_serves_the_control_api_of_a_test_cluster_to_whoever_has_the_token() {
    let playground = Playground::start();
    let host = format!("127.0.0.1:{}", playground.port);
    let headers = [
        ("Host", host.as_str()),
        ("X-Playground-Token", &playground.token),
    ];
    let call =
        |headers, name: &str, body| playground.ask("POST", &format!("/api/{name}"), headers, body);
    let state = || playground.ask("GET", "/api/state", &headers, "").body;
    let second = r#"{"broker":2}"#;
    assert_eq!(call(&headers[..1], "kill_broker", second).status, 403);
    assert_eq!(call(&headers, "kill_broker", second).status, 200);
    assert!(state().contains(r#""state":"stopped""#));
    // The page's own actions see the same cluster.
    playground.act(r#"{"do":"start","broker":2}"#);
    assert!(!state().contains(r#""state":"stopped""#));
    assert_eq!(call(&headers, "reset", "").status, 200);
    assert!(state().contains(r#""topic":"topic-2""#));
}
