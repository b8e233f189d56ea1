//! `highwater drill` passes correct applications on other clients than librdkafka, with the clients' default timeouts.

use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};

use compat_tests::clients::{Client, streams_relay};
use compat_tests::highwater;
use serde_json::json;

fn assert_passes(guarantee: &str, relay: anyhow::Result<Command>) {
    // A drill runs several instances of its application at once.
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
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

    let _alone = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let output = Command::new(highwater::binary().unwrap())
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
        .stdin(Stdio::null())
        .output()
        .unwrap();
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
