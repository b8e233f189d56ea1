//! What a guided script leaves behind. `pages` runs each of them in the browser.

use std::time::Duration;

use compat_tests::http::get;
use compat_tests::process::eventually;
use serde_json::{Value, json};

use crate::support::Playground;

const PATIENCE: Duration = Duration::from_secs(90);
const NEXT: &str = r#"{"do":"next"}"#;
const LEAVE: &str = r#"{"do":"leave"}"#;

fn begin(playground: &Playground, name: &str) {
    playground.act(&json!({"do": "lesson", "name": name}).to_string());
}

/// Waits until the lesson is prepared, or its step is done, and returns its row.
fn until_ready(playground: &Playground) -> Value {
    eventually(PATIENCE, "the lesson is ready for a step", || {
        let lesson = playground.rows()["lesson"].take();
        assert!(
            lesson["stage"] != "failed" && lesson["stage"] != "not ready",
            "{lesson}"
        );
        (lesson["stage"] == "ready").then_some(lesson)
    })
}

fn run_steps(playground: &Playground, name: &str, count: usize) -> Value {
    begin(playground, name);
    for _ in 0..count {
        until_ready(playground);
        playground.act(NEXT);
    }
    until_ready(playground)
}

#[track_caller]
fn assert_restored(playground: &Playground, settings: &Value) {
    let rows = playground.rows();
    assert_eq!(&rows["settings"], settings);
    assert_eq!(rows["lesson"], Value::Null);
    let links = rows["links"].as_array().unwrap();
    assert!(
        links
            .iter()
            .all(|link| link["cut"] != true && link["slow"] != true),
        "{links:?}"
    );
    assert_eq!(rows["partition"]["replicas"], json!([1, 2, 3]));
    for broker in 1..=3 {
        assert_eq!(rows[format!("broker/{broker}")]["process"], "running");
    }
}

#[test]
fn leaving_at_any_stage_restores_the_users_settings_and_removes_the_faults() {
    let playground = Playground::start();
    playground.act(r#"{"do":"acks","acks":1}"#);
    playground.act(r#"{"do":"min-isr","value":3}"#);
    playground.act(r#"{"do":"unclean","on":true}"#);
    playground.act(r#"{"do":"rate","per_second":1}"#);
    let settings = playground.rows()["settings"].take();

    // During the preparation.
    begin(&playground, "high-watermark");
    playground.act(LEAVE);
    assert_restored(&playground, &settings);

    // During a step that has yet to cut a link.
    run_steps(&playground, "high-watermark", 2);
    playground.act(NEXT);
    playground.act(LEAVE);
    assert_restored(&playground, &settings);

    // While a write waits on a connection that the restart of its broker closes.
    run_steps(&playground, "after-append", 0);
    playground.act(NEXT);
    std::thread::sleep(Duration::from_millis(1500));
    playground.act(LEAVE);
    assert_restored(&playground, &settings);

    // Without a lesson.
    playground.act(LEAVE);
    assert_restored(&playground, &settings);

    // After a change of lessons, and a step that has failed because its broker is already down.
    run_steps(&playground, "slow-follower", 1);
    run_steps(&playground, "epoch-truncation", 2);
    playground.act(r#"{"do":"kill","broker":1}"#);
    playground.act(NEXT);
    eventually(PATIENCE, "the step fails", || {
        (playground.rows()["lesson"]["stage"] == "failed").then_some(())
    });
    playground.act(LEAVE);
    assert_restored(&playground, &settings);
}

#[test]
fn the_brokers_themselves_refuse_the_stale_fetch_of_the_lesson_on_fencing() {
    let playground = Playground::start();
    let settings = playground.rows()["settings"].take();
    let lesson = run_steps(&playground, "epoch-fencing", 6);
    assert_eq!(lesson["finished"], true, "{lesson}");
    let metrics = get(("127.0.0.1", playground.port + 8), "/metrics")
        .unwrap()
        .body;
    let mut fenced = metrics
        .lines()
        .filter(|line| line.contains(r#"reason="stale_leader_epoch""#));
    assert!(fenced.any(|line| !line.ends_with(" 0")), "{metrics}");
    playground.act(LEAVE);
    assert_restored(&playground, &settings);
}
