//! Requests that are sent only once, after a gateway has forgotten the connections between the nodes.

use std::thread::sleep;
use std::time::Duration;

use compat_tests::cluster::{ClusterOptions, for_highwater_cluster};
use compat_tests::http::HttpClient;
use compat_tests::process::{free_port, until};

/// Longer than a node trusts a connection that has answered.
const IDLE: Duration = Duration::from_millis(1100);

#[test]
fn the_console_reaches_another_broker_at_the_first_attempt() {
    let port = free_port().unwrap();
    let options = ClusterOptions::new()
        .with_network()
        .unset("broker.session.timeout.ms")
        .set_on(1, "http.console.access", "read")
        .set_on(1, "http.listeners", format!("127.0.0.1:{port}"));
    for_highwater_cluster(&options, |cluster| {
        let ask = || {
            let browser = HttpClient::connect(("127.0.0.1", port)).unwrap();
            let mut browser = browser.with_header("Host", "localhost");
            browser
                .call("POST /console/settings", r#"{"broker": "2"}"#)
                .unwrap()
        };
        until("broker 2 answers", || ask().status == 200);
        sleep(IDLE);
        cluster.network().unwrap().forget_connections();
        let answer = ask();
        assert_eq!(answer.status, 200, "{answer:?}");
    });
}
