//! What the console's calls cause in the brokers, where no page can show it.

use compat_tests::cluster::{Cluster, ClusterOptions, Shape, for_highwater_cluster};
use compat_tests::http::{HttpClient, Response};
use compat_tests::process::{eventually, free_port};
use serde_json::{Value, json};

/// Three brokers, and the port of the first one's console.
fn with_console() -> (ClusterOptions, u16) {
    let port = free_port().unwrap();
    let options = ClusterOptions::new()
        .unset("replica.lag.time.max.ms")
        .unset("broker.session.timeout.ms")
        .set_on(1, "http.console.access", "write")
        .set_on(1, "http.listeners", format!("127.0.0.1:{port}"));
    (options, port)
}

fn connect(port: u16) -> HttpClient {
    let client = HttpClient::connect(("127.0.0.1", port)).unwrap();
    client.with_header("Host", "localhost")
}

pub(crate) fn send(port: u16, route: &str, body: &str) -> Response {
    connect(port).call(route, body).unwrap()
}

pub(crate) fn call(port: u16, name: &str, body: &Value) -> Value {
    let response = send(port, &format!("POST /console/{name}"), &body.to_string());
    response.json().unwrap()
}

/// The data of the first event that a page gets.
fn first_event(port: u16) -> String {
    let mut client = connect(port);
    client.begin("GET /events", Some(0)).unwrap();
    assert_eq!(client.receive_head().unwrap().status, 200);
    let mut received = Vec::new();
    eventually(Cluster::PATIENCE, "an event", || {
        received.extend(client.receive_chunk().unwrap().expect("an endless stream"));
        let text = String::from_utf8_lossy(&received);
        let (data, _) = text.split_once("data:")?.1.split_once('\n')?;
        Some(data.to_owned())
    })
}

/// The sum of the series that have all of `parts`.
fn metric(port: u16, parts: [&str; 2]) -> f64 {
    let page = send(port, "GET /metrics", "");
    assert_eq!(page.status, 200, "{page:?}");
    let lines = page.body.lines();
    let lines = lines.filter(|line| parts.iter().all(|part| line.contains(part)));
    let values = lines.map(|line| line.rsplit_once(' ').unwrap().1.parse::<f64>().unwrap());
    values.sum()
}

#[test]
fn a_change_is_logged_and_made_although_the_browser_hangs_up() {
    let (options, port) = with_console();
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic("t", &[&[1, 2, 3]], &[]);
        // The write waits for this follower, so the call has no answer yet when it ends.
        cluster.pause(2).unwrap();
        let record = json!({"topic": "t", "partition": 0, "value": "dg=="}).to_string();
        let mut browser = connect(port);
        browser
            .begin("POST /console/produce", Some(record.len()))
            .unwrap();
        browser.write(record.as_bytes()).unwrap();
        eventually(Cluster::PATIENCE, "the leader appends", || {
            (metric(port, ["kafka_log_log_logendoffset", r#"topic="t""#]) == 1.0).then_some(())
        });
        drop(browser);
        let lines = |cluster: &Cluster| {
            let log = cluster.node(1).unwrap().log();
            log.matches("to produce a record to t-0").count()
        };
        eventually(Cluster::PATIENCE, "the line", || {
            (lines(cluster) > 0).then_some(())
        });
        cluster.resume(2).unwrap();
        eventually(Cluster::PATIENCE, "the record is committed", || {
            let page = call(port, "records", &json!({"topic": "t", "start": "newest"}));
            (page["records"][0]["value"]["base64"] == "dg==").then_some(())
        });
        assert_eq!(lines(cluster), 1);
    });
}

#[test]
fn only_the_first_page_from_a_time_searches_for_it() {
    let (options, port) = with_console();
    let options = options
        .shape(Shape::Combined(1))
        .set("min.insync.replicas", 1);
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic("t", &[&[1]], &[]);
        call(port, "produce", &json!({"topic": "t", "value": ""}));
        let requests = || metric(port, ["_requests_total", r#""ListOffsets""#]);
        let page = |cursors: Value| {
            let before = requests();
            let wanted = json!({"topic": "t", "start": {"from": {"time": 1}}, "cursors": cursors});
            let page = call(port, "records", &wanted);
            let records = page["records"].as_array().unwrap().len();
            (records, page["cursors"].clone(), requests() - before)
        };
        // The start and the end of the log are asked for each time.
        assert_eq!(page(json!({})), (1, json!({"0": 1}), 3.0));
        assert_eq!(page(json!({"0": 1})), (0, json!({"0": 1}), 2.0));
    });
}

#[test]
fn a_controller_is_called_unreachable_while_it_hangs_and_not_after_its_return() {
    let ports = [1, 2, 3].map(|id| (id, free_port().unwrap()));
    let options = ports
        .iter()
        .fold(ClusterOptions::new(), |options, (id, port)| {
            options.set_on(*id, "http.listeners", format!("127.0.0.1:{port}"))
        });
    for_highwater_cluster(&options, |cluster| {
        let unreachable = |port| first_event(port).matches(r#""unreachable":true"#).count();
        // Both followers ask the dead leader for its vote, and one of them never sends to it again.
        let active = cluster.quorum(1).unwrap().leader;
        cluster.kill(active).unwrap();
        let others = Vec::from_iter(ports.iter().filter(|(id, _)| *id != active));
        let successor = eventually(Cluster::PATIENCE, "another leader", || {
            let leader = cluster.quorum(others[0].0).ok()?.leader;
            others.iter().find(|(id, _)| *id == leader)
        });
        cluster.start_again(active).unwrap();
        eventually(Cluster::PATIENCE, "all is well on every console", || {
            let is_well = |port| {
                // A restarted node answers Kafka's requests a moment before its console opens.
                send(port, "GET /ready", "").status == 200
                    && unreachable(port) == 0
                    && call(port, "health", &json!({}))
                        == json!({"doubt": null, "findings": [], "unreachable": []})
            };
            ports.iter().all(|(_, port)| is_well(*port)).then_some(())
        });
        cluster.pause(active).unwrap();
        eventually(Cluster::PATIENCE, "the one that hangs", || {
            (unreachable(successor.1) == 1).then_some(())
        });
    });
}
