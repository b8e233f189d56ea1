//! Each lasting fault of the test cluster, under a producer and a consumer: it is named with its remedy, and that
//! heals it without a loss. The remedies that are more than a repair are in `replicas.rs`.

use crate::site::{Site, said};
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
    (2, "kill_broker", BROKER, &["too_few_replicas", "orders", "Missing: broker 2", "Start broker 2"], "start_broker"),
    (1, "pause_broker", BROKER, &["no_leader", "orders", "Missing: broker 2", "a broker that hangs"], "resume_broker"),
    (2, "hold_follower", FOLLOWER, &["too_few_replicas", "orders", "replica on broker 3", "logged by broker 2"], "release_follower"),
    (3, "hold_follower", FOLLOWER, &["orders", "out of sync", "broker 3"], "release_follower"),
    (3, "cut_link", r#"{"broker": 2, "peer": "clients"}"#, &[r#""broker":2"#, r#""is_fenced":false"#], "heal_links"),
    (3, "cut_link", r#"{"broker": 2, "peer": "brokers"}"#, &["too_few_replicas", "orders"], "heal_links"),
    (1, "cut_link", r#"{"broker": 2, "peer": "controller"}"#, &["no_leader", "out of reach of broker 2", "Check the network"], "heal_links"),
    (2, "delay_link", r#"{"broker": 2, "peer": 3, "ms": 20000}"#, &["too_few_replicas", "broker 3"], "heal_links"),
    (3, "fail_requests", r#"{"api": "Produce", "error": 56, "count": 9999}"#, &["KAFKA_STORAGE_ERROR", "injects"], "clear_request_faults"),
    (3, "disconnect_requests", r#"{"api": "Produce", "count": 9999}"#, &["NETWORK_EXCEPTION", "injects"], "clear_request_faults"),
    (3, "hold_requests", r#"{"api": "Fetch", "count": 9999}"#, &["stuck_at_offset", "orders"], "clear_request_faults"),
];

fn check(&(replicas, fault, arguments, words, healing): &Fault) {
    let site = Site::start(&[]);
    site.create_orders(1, replicas.into(), 2);
    let mut command = librdkafka("quiet.py");
    command.args([&site.bootstrap, "steady", "orders"]);
    let clients = Running::start(command);
    clients.wait_for_output("ready");
    site.call("wait_for_committed", r#"{"group": "orders"}"#);
    site.doctor.assert_healthy();
    let acknowledged = site.values();

    site.call(fault, arguments);
    let advice = site.until_said(words);
    // In each case, the complete log is on a broker that runs, or no replica runs.
    assert!(!advice.contains("unclean"), "{fault} {arguments}: {advice}");
    if !fault.ends_with("_broker") {
        assert!(
            !advice.contains("Missing") && !advice.contains("Lowering"),
            "{fault} {arguments}: {advice}"
        );
    }
    let heals_all = matches!(healing, "heal_links" | "clear_request_faults");
    site.call(healing, if heals_all { "{}" } else { arguments });
    site.doctor
        .wait(&format!("{fault} {arguments} is gone"), |diagnosis| {
            let is_well = diagnosis.findings.is_empty()
                && diagnosis.not_asked.is_empty()
                && !diagnosis.has_noted_problem;
            (is_well && !words.iter().all(|word| said(diagnosis).contains(word))).then_some(())
        });
    assert!(
        site.values().starts_with(&acknowledged),
        "{fault} {arguments}"
    );
    drop(clients);
    site.stop();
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
