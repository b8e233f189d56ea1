//! `highwater drill` passes correct applications on other clients than librdkafka, with the clients' default timeouts,
//! and finds the bug of the README's example. `relay_drills` has the other tests with confluent-kafka.

use std::process::{Command, Stdio};

use compat_tests::cache::workspace_root;
use compat_tests::clients::{Client, streams_relay};
use compat_tests::highwater;
use serde_json::json;

use crate::drill_room::Room;

fn assert_passes(guarantee: &str, relay: anyhow::Result<Command>) {
    let relay = relay.unwrap_or_else(|error| panic!("{error:#}"));
    let folder = tempfile::tempdir().unwrap();
    let record = |n| {
        format!(
            "{}\n",
            json!({"key": format!("k{}", n % 7), "value": format!("v{n}")})
        )
    };
    std::fs::write(
        folder.path().join("in.jsonl"),
        String::from_iter((0..60).map(record)),
    )
    .unwrap();

    let mut drill = Command::new(highwater::binary().unwrap());
    drill
        .args(["drill", "--input", "in=in.jsonl", "--output", "out"])
        .args(["--expect", guarantee, "--"])
        .arg(relay.get_program())
        .args(relay.get_args())
        .envs(
            relay
                .get_envs()
                .filter_map(|(key, value)| Some((key, value?))),
        )
        .current_dir(folder.path())
        .stdin(Stdio::null());
    let _room = Room::wait_for(&drill);
    let output = drill.output().unwrap();
    assert_eq!(
        output.status.code(),
        Some(0),
        "{}{}",
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    );
}

#[test]
fn a_relay_on_javas_client_passes() {
    assert_passes("at-least-once", Client::Java.relay_command());
}

#[test]
fn a_relay_on_kafka_streams_passes_exactly_once() {
    assert_passes("exactly-once", streams_relay());
}

#[test]
fn a_relay_on_franz_go_passes() {
    assert_passes("at-least-once", Client::FranzGo.relay_command());
}

#[test]
fn a_relay_on_kafkajs_passes() {
    assert_passes("at-least-once", Client::KafkaJs.relay_command());
}

#[test]
fn the_example_with_confluent_kafka_fails_as_the_manual_says() {
    let arguments = "drill --input orders=orders.jsonl --output invoices --expect at-least-once --scenario final-error";
    let python = Client::ConfluentKafka.command().unwrap();
    let mut drill = Command::new(highwater::binary().unwrap());
    drill.args(arguments.split(' ')).arg("--");
    drill.arg(python.get_program()).arg("billing.py");
    drill.current_dir(workspace_root().join("examples/drill"));
    let _room = Room::wait_for(&drill);
    let output = drill.output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{text}");
    let page = std::fs::read_to_string(workspace_root().join("docs/drill.md")).unwrap();
    for label in [
        "final-error: lost",
        "  Fault:",
        "  Missing:",
        "  Likely:",
        "  Remedy:",
    ] {
        let line = text.lines().find(|line| line.starts_with(label));
        assert!(
            line.is_some_and(|line| page.contains(line)),
            "{label} in {text}"
        );
    }
    assert!(text.contains("INVALID_RECORD  <- the fault"), "{text}");
    assert!(text.contains(&format!("{arguments} -- ")), "{text}");
}
