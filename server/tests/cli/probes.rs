//! What a node tells Kubernetes and systemd while it starts and catches up.

use std::fs;
use std::net::TcpStream;
use std::os::unix::net::UnixDatagram;
use std::time::Duration;

use test_kit::http::HttpClient;
use test_kit::wait::{PATIENCE, poll_at_least_every, until_ok};

use super::child::{RunToEnd as _, Running, program};
use super::nodes::Nodes;
use super::pages::get;
use super::process::{highwater, reserve_port, stderr};

impl Nodes {
    /// The status and the body, as in `200 ready`.
    fn probe(&self, id: usize, path: &str) -> String {
        let response = get(&self.http[id], path);
        format!("{} {}", response.status, response.body.trim())
    }

    fn until_probe(&self, id: usize, path: &str, answer: &str) {
        until_ok("the HTTP port is open", || {
            TcpStream::connect(&self.http[id])
        });
        until_ok(&format!("{path} of node {id} says {answer}"), || {
            let said = self.probe(id, path);
            said.starts_with(answer).then_some(()).ok_or(said)
        });
    }

    /// What `highwater health` says against the node.
    fn health(&self, id: usize, flags: &[&str]) -> Result<(), String> {
        let mut command = highwater(&["health", &format!("{id}.properties")]);
        let output = command.args(flags).current_dir(&self.root).run_to_end();
        output.status.success().then_some(()).ok_or(stderr(&output))
    }

    fn assert_starting(&self, id: usize, reason: &str, metric: &str) {
        let answer = format!("503 starting: {reason}");
        self.until_probe(id, "/ready", &answer);
        assert_eq!(self.probe(id, "/health"), "200 healthy");
        for path in ["/caught-up", "/", "/events", "/console/topics"] {
            assert!(self.probe(id, path).starts_with(&answer), "{path}");
        }
        let metrics = self.probe(id, "/metrics");
        assert!(
            metrics.starts_with("200 ") && metrics.contains(metric),
            "{metrics}"
        );
        assert_eq!(self.health(id, &["--live"]), Ok(()));
        // Compose starts what depends on a broker when this succeeds.
        assert!(
            self.health(id, &[])
                .expect_err("not ready")
                .contains(reason)
        );
    }

    fn set_throttle(&self, change: &str) {
        self.tool(&format!(
            "configs --alter --entity-type brokers --entity-name 0 {change}"
        ));
    }
}

/// The properties of a node with both roles, without the broker.
fn only_a_controller(properties: &str) -> String {
    let (_, listener) = properties.split_once(",CONTROLLER://").expect("a listener");
    let address = listener.lines().next().expect("an address");
    format!("{properties}\nprocess.roles=controller\nlisteners=CONTROLLER://{address}\n")
}

#[test]
fn a_node_that_waits_for_the_others_is_alive_and_says_so() {
    let mut nodes = Nodes::new(3, 3, "");
    nodes.spawn(0);
    let state = "kafka_server_kafkaserver_brokerstate 1\n";
    nodes.assert_starting(0, "waiting for an active controller", state);
    nodes.start(&[1, 2]);
    for id in 0..3 {
        nodes.until_probe(id, "/caught-up", "200 caught up");
        assert_eq!(nodes.health(id, &["--caught-up"]), Ok(()));
    }
}

#[test]
fn a_node_that_waits_for_its_disk_is_alive_and_says_so() {
    let state = "kafka_server_kafkaserver_brokerstate 2\n";
    for (folder, reason, metric) in [
        ("t-0", "recovering the logs", state),
        (
            "__cluster_metadata-0",
            "reading the metadata",
            "highwater_build_info",
        ),
    ] {
        let mut nodes = Nodes::new(1, 1, "");
        nodes.start(&[0]);
        nodes.fill();
        nodes.kill(0);
        // Whoever opens a pipe waits for its other end.
        let file = nodes
            .root
            .path()
            .join(format!("0/{folder}/partition.metadata"));
        fs::remove_file(&file).expect("removed");
        assert!(program("mkfifo").arg(file).run_to_end().status.success());
        nodes.spawn(0);
        nodes.assert_starting(0, reason, metric);
    }
}

#[test]
fn a_broker_has_caught_up_when_it_is_back_in_sync_whoever_is_down_then() {
    let mut nodes = Nodes::new(3, 1, "");
    nodes.start(&[0, 1, 2]);
    nodes.tool("topics --create --topic t --replica-assignment 0:1:2 --config leader.replication.throttled.replicas=*");
    nodes.set_throttle("--add-config leader.replication.throttled.rate=1");
    nodes.kill(2);
    nodes
        .tool("producer-perf-test --topic t --num-records 40 --record-size 500000 --throughput -1");
    nodes.start(&[2]);
    assert_eq!(nodes.probe(2, "/ready"), "200 ready");
    let behind = "503 replicas that are not in sync yet: 1, such as t-0";
    nodes.until_probe(2, "/caught-up", behind);
    assert_eq!(nodes.health(2, &[]), Ok(()));
    let refused = nodes.health(2, &["--caught-up"]).expect_err("behind");
    assert!(refused.contains("such as t-0"), "{refused}");

    nodes.kill(1);
    nodes.set_throttle("--delete-config leader.replication.throttled.rate");
    nodes.until_probe(2, "/caught-up", "200 caught up");
    // Broker 1 may not be fenced yet.
    let described = nodes.tool("topics --describe --topic t");
    let is_in_sync = described.contains("Isr: 0,2") || described.contains("Isr: 0,1,2");
    assert!(is_in_sync, "{described}");
    assert_eq!(nodes.probe(0, "/caught-up"), "200 caught up");
    nodes.kill(0);
    assert_eq!(nodes.probe(2, "/caught-up"), "200 caught up");
}

#[test]
fn a_controller_with_a_new_disk_has_caught_up_when_it_votes_again() {
    let mut nodes = Nodes::new(3, 3, "");
    nodes.start(&[0, 1, 2]);
    nodes.kill(2);
    fs::remove_dir_all(nodes.root.path().join("2")).expect("removed");
    nodes.spawn(2);
    nodes.until_probe(2, "/caught-up", "200 caught up");
    // The other two are a majority only if it does.
    nodes.kill(1);
    nodes.tool("topics --create --topic t --replication-factor 1");
}

#[test]
fn a_node_that_is_only_a_controller_has_not_caught_up_without_a_quorum() {
    let mut nodes = Nodes::new(3, 3, "");
    let file = nodes.root.path().join("0.properties");
    let text = fs::read_to_string(&file).expect("read");
    fs::write(&file, only_a_controller(&text)).expect("written");
    nodes.spawn(0);
    nodes.until_probe(0, "/ready", "200 ready");
    nodes.until_probe(0, "/caught-up", "503 this controller does not vote yet");
    nodes.start(&[1, 2]);
    nodes.until_probe(0, "/caught-up", "200 caught up");
}

#[test]
fn an_emptied_voter_does_not_pass_for_an_observer_while_it_replays_the_time_before_it_joined() {
    let mut nodes = Nodes::new(3, 3, "");
    let files = [0, 2].map(|id| nodes.root.path().join(format!("{id}.properties")));
    let [of_first, of_last] = files
        .each_ref()
        .map(|it| fs::read_to_string(it).expect("read"));
    let list = of_first.lines().find(|it| it.contains(".voters="));
    let (alone, _) = list.and_then(|it| it.split_once(',')).expect("a list");
    fs::write(&files[0], format!("{of_first}\n{alone}\n")).expect("written");
    nodes.start(&[0]);
    nodes.kill(0);
    fs::write(&files[0], of_first).expect("written");
    fs::write(&files[1], only_a_controller(&of_last)).expect("written");
    nodes.start(&[0, 1, 2]);
    nodes.running[&2].until_logged("this controller is a voter");

    nodes.kill(2);
    fs::remove_dir_all(nodes.root.path().join("2")).expect("removed");
    nodes.start(&[2]);
    // Without a pause, because a wrong answer would last only a moment.
    let has_caught_up = || {
        nodes
            .probe(2, "/caught-up")
            .starts_with("200")
            .then_some(())
    };
    poll_at_least_every(Duration::ZERO, PATIENCE, has_caught_up).expect("it catches up");
    // The other two are a majority only if it votes.
    nodes.kill(1);
    nodes.tool("topics --create --topic t --replication-factor 1");
}

#[test]
fn a_controller_that_only_observes_needs_no_vote_to_have_caught_up() {
    let mut nodes = Nodes::new(2, 1, "");
    nodes.start(&[0]);
    let (_reserved, address) = reserve_port();
    let file = nodes.root.path().join("1.properties");
    let text = fs::read_to_string(&file).expect("read");
    let text = text
        .replace("roles=broker", "roles=broker,controller")
        .replace(
            "\nlisteners=",
            &format!("\nlisteners=CONTROLLER://{address},"),
        )
        .replace("voters=0@", "bootstrap.servers=");
    fs::write(&file, text).expect("written");
    nodes.start(&[1]);
    nodes.until_probe(1, "/caught-up", "200 caught up");
    let mut observer = nodes.running.remove(&1).expect("it runs");
    observer.signal("KILL");
    assert!(!observer.wait().1.contains("this controller is a voter"));
}

#[test]
fn without_an_http_port_nobody_can_say_whether_a_node_has_caught_up() {
    let output = highwater(&["health", "--caught-up"]).run_to_end();
    assert_eq!(output.status.code(), Some(1));
    assert!(stderr(&output).contains("http.listeners is not set"));
}

#[test]
fn systemd_hears_of_the_start_and_the_stop() {
    let dir = tempfile::tempdir().expect("a directory");
    let systemd = UnixDatagram::bind(dir.path().join("notify")).expect("bound");
    systemd.set_read_timeout(Some(PATIENCE)).expect("set");
    let mut command = highwater(&["start", "--port", "0"]);
    command
        .current_dir(&dir)
        .env("NOTIFY_SOCKET", dir.path().join("notify"));
    Running::start(command).stop();
    for expected in ["READY=1\n", "STOPPING=1\n"] {
        let mut message = [0; 64];
        let length = systemd.recv(&mut message).expect("a message");
        assert_eq!(String::from_utf8_lossy(&message[..length]), expected);
    }
}

/// HAProxy's health check sends such requests.
#[test]
fn http_1_0_without_a_host_gets_health_and_metrics() {
    let mut nodes = Nodes::new(1, 1, "");
    nodes.start(&[0]);
    nodes.until_probe(0, "/ready", "200");
    for (path, end) in [("/health", "healthy\n"), ("/metrics", "# EOF\n")] {
        let mut client = HttpClient::connect(&nodes.http[0]).expect("connected");
        let request = format!("GET {path} HTTP/1.0\r\n\r\n");
        client.write(request.as_bytes()).expect("sent");
        let response = client.receive().expect("a response");
        assert_eq!(response.status, 200, "{response:?}");
        assert_eq!(response.header("Transfer-Encoding"), None);
        assert!(response.body.ends_with(end), "{response:?}");
    }
}
