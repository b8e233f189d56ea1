//! Each lasting fault of the test cluster, under a producer and a consumer: it is named, and gone after its healing.

use std::process::{Command, Stdio};

use compat_tests::doctor::{Diagnosis, Doctor};
use compat_tests::highwater;
use compat_tests::http::HttpClient;
use compat_tests::process::{printed_lines, wait_for_exit};
use serde_json::{Value, json};

use crate::support::{Running, librdkafka};

/// The replicas of `orders`, the call that breaks, its arguments, what the doctor says, and the call that heals.
/// Broker 2 leads `orders`, whose `min.insync.replicas` is 2.
type Fault = (
    u8,
    &'static str,
    &'static str,
    &'static [&'static str],
    &'static str,
);

const BROKER: &str = r#"{"broker": 2}"#;
const FOLLOWER: &str = r#"{"topic": "orders", "partition": 0, "broker": 3}"#;

#[rustfmt::skip]
const FAULTS: &[Fault] = &[
    (1, "stop_broker", BROKER, &["no_leader", "orders", "Start broker 2"], "start_broker"),
    (2, "kill_broker", BROKER, &["too_few_replicas", "orders", "Missing: broker 2"], "start_broker"),
    (1, "pause_broker", BROKER, &["no_leader", "orders", "Missing: broker 2"], "resume_broker"),
    (2, "hold_follower", FOLLOWER, &["too_few_replicas", "orders", "Missing: broker 3"], "release_follower"),
    (3, "hold_follower", FOLLOWER, &["orders", "out of sync", "Missing: broker 3"], "release_follower"),
    (3, "cut_link", r#"{"broker": 2, "peer": "clients"}"#, &[r#""broker":2"#, r#""is_fenced":false"#], "heal_links"),
    (3, "cut_link", r#"{"broker": 2, "peer": "brokers"}"#, &["too_few_replicas", "orders"], "heal_links"),
    (1, "cut_link", r#"{"broker": 2, "peer": "controller"}"#, &["no_leader", "out of reach of broker 2"], "heal_links"),
    (2, "delay_link", r#"{"broker": 2, "peer": 3, "ms": 20000}"#, &["too_few_replicas", "broker 3"], "heal_links"),
    (3, "fail_requests", r#"{"api": "Produce", "error": 56, "count": 9999}"#, &["KAFKA_STORAGE_ERROR", "injects"], "clear_request_faults"),
    (3, "disconnect_requests", r#"{"api": "Produce", "count": 9999}"#, &["NETWORK_EXCEPTION", "injects"], "clear_request_faults"),
    (3, "hold_requests", r#"{"api": "Fetch", "count": 9999}"#, &["stuck_at_offset", "orders"], "clear_request_faults"),
];

fn is_named(diagnosis: &Diagnosis, words: &[&str]) -> bool {
    let said = json!([diagnosis.findings, diagnosis.not_asked, diagnosis.notes]).to_string();
    words.iter().all(|word| said.contains(word))
}

fn check(&(replicas, fault, arguments, words, healing): &Fault) {
    // It ends when its standard input closes, also if this test panics.
    let mut cluster = Command::new(highwater::binary().unwrap())
        .args(["test-cluster", "--brokers=3", "--log=error"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = printed_lines(cluster.stdout.take().unwrap(), "the test cluster");
    let ready: Value = serde_json::from_str(&lines.next().unwrap()).unwrap();
    let [bootstrap, url] =
        ["bootstrap_servers", "control_url"].map(|key| ready[key].as_str().unwrap());
    let call = |name: &str, arguments: &str| {
        let mut control = HttpClient::connect(url.split('/').nth(2).unwrap()).unwrap();
        let response = control
            .call(&format!("POST /api/{name}"), arguments)
            .unwrap();
        assert_eq!(response.status, 200, "{name}: {:?}", response.json());
    };
    let assignment = ["2", "3", "1"][..replicas.into()].join(":");
    let create = format!(
        "create orders -b {bootstrap} --replica-assignment {assignment} --config min.insync.replicas=2"
    );
    let created =
        compat_tests::own_tools::run("topics", &Vec::from_iter(create.split(' ')), b"").unwrap();
    assert_eq!(created.status, 0, "{created:?}");
    let mut command = librdkafka("quiet.py");
    command.args([bootstrap, "steady", "orders"]);
    let clients = Running::start(command);
    clients.wait_for_output("ready");
    call("wait_for_committed", r#"{"group": "orders"}"#);
    let doctor = Doctor::new(bootstrap);
    doctor.assert_healthy();

    call(fault, arguments);
    doctor.wait(&format!("{fault} {arguments} is named"), |diagnosis| {
        is_named(diagnosis, words).then_some(())
    });
    let heals_all = matches!(healing, "heal_links" | "clear_request_faults");
    call(healing, if heals_all { "{}" } else { arguments });
    doctor.wait(&format!("{fault} {arguments} is gone"), |diagnosis| {
        let is_well = diagnosis.findings.is_empty()
            && diagnosis.not_asked.is_empty()
            && !diagnosis.has_noted_problem;
        (is_well && !is_named(diagnosis, words)).then_some(())
    });
    drop((clients, cluster.stdin.take()));
    assert!(wait_for_exit(&mut cluster, "the test cluster").success());
}

/// They mostly wait, so they run side by side.
#[test]
fn each_lasting_fault_is_named_until_it_is_healed() {
    std::thread::scope(|scope| {
        for fault in FAULTS {
            scope.spawn(move || check(fault));
        }
    });
}
