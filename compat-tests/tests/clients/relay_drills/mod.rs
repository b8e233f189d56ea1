//! `highwater drill` on applications with confluent-kafka (`clients/confluent-kafka/relays.py`): a correct one passes
//! every scenario, and every scenario finds the bug that it is meant for.
//!
//! The drills keep the default `--timeout`: beside the other tests, an application can take over 10 s to start.

mod evidence;

use std::fs;
use std::process::Command;

use compat_tests::cache::client_sources;
use compat_tests::clients::Client;
use compat_tests::highwater::binary;
use compat_tests::process::{ManagedProcess, eventually};
use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::drill_room::Room;
use crate::support::LIMIT;

/// The default is for a drill that has the machine to itself.
const JOBS: [&str; 2] = ["--jobs", "4"];

fn python() -> String {
    let client = Client::ConfluentKafka.command().unwrap();
    client.get_program().to_str().unwrap().to_owned()
}

/// The command up to `--`, in a folder that has 24 records for the topic `in`.
fn command(options: &[&str]) -> (Command, TempDir) {
    let folder = tempfile::tempdir().unwrap();
    let line = |n| {
        format!(
            "{}\n",
            json!({"key": format!("k{}", n % 3), "value": format!("v{n}")})
        )
    };
    fs::write(
        folder.path().join("in.jsonl"),
        String::from_iter((0..24).map(line)),
    )
    .unwrap();
    let mut command = Command::new(binary().unwrap());
    command.args(["drill", "--input", "in.jsonl"]).args(options);
    command.arg("--").current_dir(&folder);
    (command, folder)
}

fn report(mut command: Command) -> Value {
    let _room = Room::wait_for(&command);
    let output = command.output().unwrap();
    let report: Value =
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    assert_eq!(report["exit_code"], output.status.code().unwrap());
    report
}

fn relay_command(relay: &str, options: &[&str]) -> (Command, TempDir) {
    let (mut command, folder) = command(options);
    let script = client_sources("confluent-kafka").join("relays.py");
    command.arg(python()).arg(script).arg(relay);
    (command, folder)
}

fn drill_with(relay: &str, options: &[&str]) -> Value {
    let (command, _folder) = relay_command(relay, &[options, &["--json"]].concat());
    report(command)
}

/// Runs the scenarios of `expected`, which are separated by spaces, and requires their verdicts.
#[track_caller]
fn drill(relay: &str, options: &str, expected: &[(&str, &str)], exit_code: i32) -> Value {
    let mut options = Vec::from_iter(options.split(' '));
    let mut verdicts = Vec::new();
    for (scenarios, verdict) in expected {
        for scenario in scenarios.split(' ') {
            options.extend(["--scenario", scenario]);
            verdicts.push((scenario, *verdict));
        }
    }
    let report = drill_with(relay, &[&options[..], &JOBS, &["--output", "out"]].concat());
    for (scenario, verdict) in verdicts {
        assert_eq!(
            row(&report, scenario)["verdict"],
            verdict,
            "{scenario} in {report:#}"
        );
    }
    assert_eq!(report["exit_code"], exit_code, "{report:#}");
    report
}

#[track_caller]
fn row<'a>(report: &'a Value, scenario: &str) -> &'a Value {
    let mut rows = report["scenarios"].as_array().unwrap().iter();
    let row = rows.find(|row| row["scenario"] == scenario);
    row.unwrap_or_else(|| panic!("no {scenario} in {report:#}"))
}

#[track_caller]
fn assert_cause(report: &Value, scenario: &str, words: &str) {
    let cause = row(report, scenario)["failure"]["cause"].as_str();
    assert!(
        cause.is_some_and(|cause| cause.contains(words)),
        "{scenario} in {report:#}"
    );
}

#[test]
fn a_correct_application_of_confluent_kafka_meets_every_fault_and_passes() {
    let options = "--output out --expect exactly-once --ordered --topic in:2 --topic out:2";
    let report = drill_with(
        "exactly_once",
        &Vec::from_iter(options.split(' ').chain(JOBS)),
    );
    let rows = report["scenarios"].as_array().unwrap();
    assert_eq!(rows.len(), 13, "{report:#}");
    assert!(
        rows.iter().all(|row| row["verdict"] == "passed"),
        "{report:#}"
    );
    assert_eq!(report["exit_code"], 0);
}

#[test]
fn an_early_commit_of_confluent_kafka_loses_records() {
    let lost = "sigkill sigterm new-partition killed-leader";
    let expected = [(lost, "lost"), ("aborted-transaction", "fault_not_reached")];
    let report = drill("careless", "--expect at-least-once", &expected, 1);
    assert_cause(&report, "sigkill", "committed before");
    assert_cause(&report, "new-partition", "started at the end");
    assert_cause(&report, "killed-leader", "acks=1");
}

#[test]
fn confluent_kafka_without_retries_meets_only_errors_that_fit_its_acks() {
    let options = "--expect at-least-once";
    let report = drill("unretried", options, &[("retriable-error", "lost")], 1);
    assert_cause(&report, "retriable-error", "never repeated");
    // With acks=1 the error is NOT_LEADER_OR_FOLLOWER, which librdkafka retries even with retries=0.
    drill("careless", options, &[("retriable-error", "passed")], 0);
}

#[test]
fn reading_on_after_a_failed_transaction_of_confluent_kafka_loses_records() {
    let expected = [("aborted-transaction", "lost")];
    let report = drill("no_rewind", "--expect exactly-once", &expected, 1);
    assert_cause(&report, "aborted-transaction", "read on");
}

#[test]
fn dropping_a_queue_in_a_rebalance_of_confluent_kafka_loses_records() {
    drill(
        "forgetful",
        "--expect at-least-once",
        &[("rebalance", "lost")],
        1,
    );
}

#[test]
fn a_buffer_of_confluent_kafka_must_be_sent_before_its_partitions_are_given_up() {
    let expected = [("rebalance sigterm", "lost")];
    drill("buffering", "--expect at-least-once", &expected, 1);
}

#[test]
fn a_buffer_that_confluent_kafka_sends_in_time_passes() {
    drill(
        "flushing",
        "--expect at-least-once",
        &[("rebalance sigterm", "passed")],
        0,
    );
}

#[test]
fn a_fault_is_repeated_until_confluent_kafka_has_the_fetched_records_in_hand() {
    drill(
        "dawdling",
        "--expect at-least-once",
        &[("sigterm", "lost")],
        1,
    );
}

#[test]
fn sigterm_reaches_confluent_kafka_behind_a_shell_and_lets_it_finish() {
    let options = "--output out --expect at-least-once --scenario sigterm --json";
    let (mut command, _folder) = command(&Vec::from_iter(options.split(' ')));
    let shell = r#"env -i KAFKA_BOOTSTRAP_SERVERS={bootstrap} setsid "$@" buffering; exit"#;
    command.args(["sh", "-c", shell, "sh", &python()]);
    command.arg(client_sources("confluent-kafka").join("relays.py"));
    let report = report(command);
    // This application loses records only in an orderly shutdown.
    assert_eq!(row(&report, "sigterm")["verdict"], "lost", "{report:#}");
}

#[test]
fn confluent_kafka_with_offsets_in_its_own_store_is_killed_after_a_fetch() {
    let check = r#"[ "$(wc -l <"$TMPDIR/rows")" -eq 24 ]"#;
    let options = "--expect exactly-once --scenario sigkill --check";
    let options = Vec::from_iter(options.split(' ').chain([check]));
    for (relay, verdict) in [("bookmarking", "check_failed"), ("counting", "passed")] {
        let report = drill_with(relay, &options);
        assert_eq!(row(&report, "sigkill")["verdict"], verdict, "{report:#}");
    }
}

#[test]
fn slow_restarts_of_confluent_kafka_do_not_add_up_to_a_time_out() {
    let options = "--expect exactly-once --scenario sigkill --check";
    let mut options = Vec::from_iter(options.split(' '));
    options.push(r#"[ "$(wc -l <"$TMPDIR/rows")" -eq 24 ]"#);
    options.push("--json");
    let (command, folder) = relay_command("recovering", &options);
    let report = report(command);
    // Each of the three runs starts the application once, and so does each kill.
    let kills = fs::read(folder.path().join("starts")).unwrap().len() - 3;
    assert_eq!(kills, 4, "{report:#}");
    assert_eq!(row(&report, "sigkill")["verdict"], "passed", "{report:#}");
}

#[test]
fn confluent_kafka_without_idempotence_doubles_and_reorders() {
    let expected = [
        ("lost-ack sigkill-before-commit", "doubled"),
        ("retriable-error", "reordered"),
    ];
    drill(
        "pipelining",
        "--expect exactly-once --ordered",
        &expected,
        1,
    );
}

#[test]
fn a_time_out_of_confluent_kafka_is_stuck_and_breaks_no_promise() {
    let report = drill(
        "hanging",
        "--expect at-least-once",
        &[("final-error", "stuck")],
        2,
    );
    let output = &row(&report, "final-error")["failure"]["application_output"];
    assert!(
        output.as_array().unwrap().contains(&json!("giving up")),
        "{report:#}"
    );
}

#[test]
fn confluent_kafka_without_commits_loses_what_a_restart_does_not_read() {
    let expected = [
        ("final-error", "lost"),
        ("refused-commit", "fault_not_reached"),
    ];
    drill("uncommitted", "--expect at-least-once", &expected, 1);
}

#[test]
fn a_filter_of_confluent_kafka_meets_the_fault_even_if_only_the_first_records_pass() {
    drill(
        "filtering",
        "--expect at-least-once",
        &[("final-error", "lost")],
        1,
    );
}

#[test]
fn what_confluent_kafka_sends_after_a_restart_is_not_lost() {
    drill(
        "spooling",
        "--expect at-least-once",
        &[("final-error", "passed")],
        0,
    );
}

#[test]
fn timestamps_in_the_output_of_confluent_kafka_need_an_id() {
    let report = drill("stamping", "--expect at-least-once", &[], 2);
    let detail = row(&report, "no-fault")["detail"].as_str().unwrap();
    assert!(
        detail.contains("differ in value.at") && detail.ends_with("--id value.name"),
        "{detail}"
    );

    let expected = [("sigkill-before-commit", "passed")];
    let report = drill(
        "stamping",
        "--expect at-least-once --id value.name",
        &expected,
        0,
    );
    assert_ne!(report["scenarios"][0]["duplicates"], 0);
}

#[test]
fn output_of_confluent_kafka_that_depends_on_a_batch_timer_gives_no_reference() {
    let options = "--output out --expect at-least-once --scenario lost-ack";
    let report = drill_with("bundling", &Vec::from_iter(options.split(' ')));
    let detail = row(&report, "no-fault")["detail"].as_str().unwrap();
    assert!(detail.starts_with("two runs without faults"), "{detail}");
}

#[test]
fn a_check_judges_what_confluent_kafka_stores_elsewhere() {
    let check = r#"echo "rows: $(wc -l <"$TMPDIR/rows")"; [ "$(wc -l <"$TMPDIR/rows")" -eq 24 ]"#;
    let options = "--expect exactly-once --jobs 2 --scenario new-partition --scenario sigkill-before-commit --check";
    let report = drill_with(
        "storing",
        &Vec::from_iter(options.split(' ').chain([check])),
    );
    assert_eq!(
        row(&report, "new-partition")["verdict"],
        "passed",
        "{report:#}"
    );
    let doubled = row(&report, "sigkill-before-commit");
    assert_eq!(doubled["verdict"], "check_failed", "{report:#}");
    assert_cause(&report, "sigkill-before-commit", "fetched records again");
    assert_eq!(doubled["failure"]["check_output"], json!(["rows: 30"]));
}

mod without_a_client {
    use super::*;

    const OPTIONS: [&str; 7] = [
        "--output",
        "out",
        "--expect",
        "at-least-once",
        "--json",
        "--jobs",
        "1",
    ];

    #[test]
    fn an_application_that_never_reads_cannot_be_judged() {
        let check = ["--check", "echo before the start; false"];
        let (mut command, _folder) = command(&[&OPTIONS[..], &check].concat());
        command.args([
            "sh",
            "-c",
            "test {bootstrap} = $KAFKA_BOOTSTRAP_SERVERS && echo same; exit 3",
        ]);
        let report = report(command);
        assert_eq!(report["exit_code"], 2);
        let row = row(&report, "no-fault");
        assert!(
            row["detail"]
                .as_str()
                .unwrap()
                .contains("exited 5 times without reading"),
            "{row}"
        );
        assert_eq!(row["failure"]["application_output"][0], "same");
        assert_eq!(row["failure"]["check_output"], json!([]));
    }

    #[test]
    fn a_start_that_outlasts_the_time_out_names_that_option() {
        let (mut command, _folder) = command(&[&OPTIONS[..], &["--timeout", "1"]].concat());
        command.args(["sleep", "1000"]);
        let report = report(command);
        assert_eq!(report["exit_code"], 2);
        let detail = row(&report, "no-fault")["detail"].as_str().unwrap();
        assert!(
            detail.contains("ran for 1 s") && detail.contains("raise --timeout"),
            "{detail}"
        );
    }

    #[test]
    fn a_program_that_does_not_exist_is_named() {
        let (mut command, _folder) = command(&OPTIONS);
        command.arg("./absent");
        let report = report(command);
        assert_eq!(report["exit_code"], 2);
        let detail = row(&report, "no-fault")["detail"].as_str().unwrap();
        assert!(detail.starts_with("cannot start ./absent: "), "{detail}");
    }

    #[test]
    fn the_arguments_of_the_application_are_not_taken_for_our_own() {
        let (mut command, _folder) = command(&OPTIONS);
        command.args(["echo", "--console", "8080"]);
        let report = report(command);
        let output = &row(&report, "no-fault")["failure"]["application_output"];
        assert_eq!(output[0], "--console 8080", "{report:#}");
    }

    #[test]
    fn an_application_that_exits_takes_its_daemon_with_it() {
        let (mut command, folder) = command(&OPTIONS);
        let script = "kill -0 $(cat daemon) && touch survived; env -i setsid sleep 600 & echo $! >daemon; sleep 0.2";
        command.args(["sh", "-c", script]);
        let report = report(command);
        let daemon = fs::read_to_string(folder.path().join("daemon")).unwrap();
        assert!(!fs::exists(format!("/proc/{}", daemon.trim())).unwrap());
        assert!(!folder.path().join("survived").exists(), "{report:#}");
    }

    #[test]
    fn a_malformed_input_is_named() {
        let (mut command, folder) = command(&OPTIONS);
        fs::write(folder.path().join("in.jsonl"), "{\"value\": 1}\n{oops\n").unwrap();
        command.arg("true");
        let report = report(command);
        assert_eq!(report["exit_code"], 2);
        assert!(
            report["error"].as_str().unwrap().contains("in.jsonl"),
            "{report}"
        );
    }

    #[test]
    fn no_process_outlives_an_interrupted_or_killed_drill() {
        for (signal, code) in [(Signal::INT, Some(130)), (Signal::KILL, None)] {
            let (mut command, folder) = command(&OPTIONS);
            // The orphan has neither the group, nor the session, nor the environment of the command.
            let script = "trap '' INT TERM; (env -i setsid sleep 600 & echo $! >new); \
                          sleep 600 & echo $$ $! >>new; mv new started; wait";
            command
                .args(["sh", "-c", script])
                .env("TMPDIR", folder.path());
            let path = folder.path();
            let _room = Room::wait_for(&command);
            let mut drill = ManagedProcess::spawn(command, &path.join("log"), path).unwrap();
            let started = eventually(LIMIT, "the start", || {
                fs::read_to_string(path.join("started")).ok()
            });
            drill.signal(signal).unwrap();
            assert_eq!(drill.wait(LIMIT).unwrap().code(), code);

            // A process that nobody reaps has no command line.
            let is_alive =
                |pid: &str| fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|it| !it.is_empty());
            let has_cluster = || {
                let mut names = fs::read_dir(path)
                    .unwrap()
                    .map(|it| it.unwrap().file_name());
                names.any(|name| name.to_string_lossy().starts_with("highwater-cluster-"))
            };
            let is_over = || !started.split_whitespace().any(is_alive) && !has_cluster();
            eventually(LIMIT, "the end of all processes", || {
                is_over().then_some(())
            });
        }
    }
}
