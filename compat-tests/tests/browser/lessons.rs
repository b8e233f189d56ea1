//! What a guided script leaves behind, and that it bears pauses. `pages` runs each of them in the browser.

use std::thread;
use std::time::Duration;

use compat_tests::http::get;
use compat_tests::process::eventually;
use serde_json::{Value, json};

use crate::support::Playground;

const PATIENCE: Duration = Duration::from_secs(90);
/// The scripts, with their numbers of steps.
const SCRIPTS: [(&str, usize); 11] = [
    ("high-watermark", 4),
    ("slow-follower", 5),
    ("leader-crash", 6),
    ("network-partition", 5),
    ("epoch-fencing", 6),
    ("min-isr", 9),
    ("after-append", 2),
    ("epoch-truncation", 6),
    ("eligible-replicas", 4),
    ("unclean-recovery", 4),
    ("follower-fetch", 4),
];
/// How many pauses one playground sits through. A longer script is shared among several, which keeps the test short.
const MAX_PAUSES: usize = 3;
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
            lesson["stage"] != "stuck" && lesson["stage"] != "not ready",
            "{lesson}"
        );
        (lesson["stage"] == "ready" || lesson["stage"] == "finished").then_some(lesson)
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

/// Runs a script to its end, and pauses after each of the steps `paused`, which count from 1.
fn run_with_pauses(
    playground: &Playground,
    script: (&str, usize),
    paused: &[usize],
    pause: Duration,
) {
    let (name, steps) = script;
    let mut lesson = run_steps(playground, name, 0);
    for step in 1..=steps {
        playground.act(NEXT);
        lesson = until_ready(playground);
        if paused.contains(&step) {
            thread::sleep(pause);
        }
    }
    assert_eq!(lesson["stage"], "finished", "{lesson}");
}

#[test]
fn every_script_bears_pauses_of_5_seconds() {
    let playground = Playground::start();
    let headers = [("Host", &*format!("127.0.0.1:{}", playground.port))];
    let page = playground.ask(
        "GET",
        &format!("/?token={}", playground.token),
        &headers,
        "",
    );
    assert_eq!(page.body.matches("data-lesson=").count(), SCRIPTS.len());
    for script in SCRIPTS {
        let paused = Vec::from_iter(1..script.1);
        run_with_pauses(&playground, script, &paused, Duration::from_secs(5));
    }
}

#[test]
fn every_script_bears_pauses_of_130_seconds() {
    thread::scope(|scope| {
        for script in SCRIPTS {
            for paused in Vec::from_iter(1..script.1)
                .chunks(MAX_PAUSES)
                .map(<[_]>::to_vec)
            {
                // They start one after the other, since all at once would starve each other's heartbeats.
                let playground = Playground::start();
                scope.spawn(move || {
                    run_with_pauses(&playground, script, &paused, Duration::from_secs(130))
                });
            }
        }
    });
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
    eventually(PATIENCE, "the leader has the record", || {
        (playground.rows()["broker/1"]["log_end_offset"] == 1).then_some(())
    });
    playground.act(LEAVE);
    assert_restored(&playground, &settings);

    // Without a lesson.
    playground.act(LEAVE);
    assert_restored(&playground, &settings);

    // After a change of lessons, and a step that is stuck because the broker that is to lead is down.
    run_steps(&playground, "slow-follower", 1);
    run_steps(&playground, "epoch-truncation", 2);
    playground.act(r#"{"do":"kill","broker":2}"#);
    playground.act(NEXT);
    eventually(PATIENCE, "the step is stuck", || {
        (playground.rows()["lesson"]["stage"] == "stuck").then_some(())
    });
    playground.act(LEAVE);
    assert_restored(&playground, &settings);
}

#[test]
fn the_brokers_themselves_refuse_the_stale_fetch_of_the_lesson_on_fencing() {
    let playground = Playground::start();
    let settings = playground.rows()["settings"].take();
    let lesson = run_steps(&playground, "epoch-fencing", 6);
    assert_eq!(lesson["stage"], "finished", "{lesson}");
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
