//! The drill says only what its run has shown: in its verdicts, causes and advice.

use super::*;

fn words(text: &str) -> Vec<&str> {
    text.split(' ').collect()
}

fn kill_sink(relay: &str, records: usize) -> Value {
    let check = format!(r#"[ "$(sort -u "$TMPDIR/rows" | wc -l)" -eq {records} ]"#);
    let mut options = words("--json --expect at-least-once --scenario sigkill --check");
    options.push(&check);
    let (command, folder) = relay_command(relay, &options);
    let lines =
        (0..records).map(|number| format!("{}\n", json!({ "value": format!("v{number}") })));
    fs::write(folder.path().join("in.jsonl"), String::from_iter(lines)).unwrap();
    report(command)
}

#[test]
fn auto_commit_of_confluent_kafka_loses_the_record_in_hand() {
    let report = kill_sink("auto_committing", 20);
    assert_eq!(report["exit_code"], 1, "{report:#}");
    assert_cause(&report, "sigkill", "before their records were stored");
    let findings = row(&report, "sigkill")["failure"]["doctor"].to_string();
    assert!(!findings.contains("timed out"), "{findings}");
}

#[test]
fn auto_commit_of_confluent_kafka_passes_with_stored_offsets() {
    let report = kill_sink("offset_storing", 20);
    assert_eq!(report["exit_code"], 0, "{report:#}");
}

#[test]
fn a_kill_of_confluent_kafka_without_work_in_hand_is_no_pass() {
    let report = kill_sink("offset_storing", 1);
    assert_eq!(
        row(&report, "sigkill")["verdict"],
        "fault_not_reached",
        "{report:#}"
    );
}

#[test]
fn confluent_kafka_gets_one_sigterm_behind_a_launcher_that_passes_it_on() {
    let (mut command, _folder) = command(&words(
        "--output out --expect at-least-once --scenario sigterm --json",
    ));
    let launcher = r#"trap 'sleep 0.1; kill $!; wait' TERM; "$@" impatient & wait"#;
    command.args(["sh", "-c", launcher, "sh", &python()]);
    command.arg(client_sources("confluent-kafka").join("relays.py"));
    let report = report(command);
    assert_eq!(row(&report, "sigterm")["verdict"], "lost", "{report:#}");
}

#[test]
fn sigterm_that_a_script_keeps_from_confluent_kafka_is_not_judged() {
    let options = words("--output out --expect at-least-once --scenario sigterm --json");
    // The second script has ended the application, and is only slow.
    for (script, verdict, notes) in [
        (
            r#"trap 'echo cleaning up' TERM; "$@" flushing; exit"#,
            "not_judged",
            0,
        ),
        (
            r#"trap 'kill $!; wait; sleep 60' TERM; "$@" flushing & wait"#,
            "passed",
            1,
        ),
    ] {
        let (mut command, _folder) = command(&options);
        command.args(["sh", "-c", script, "sh", &python()]);
        command.arg(client_sources("confluent-kafka").join("relays.py"));
        let report = report(command);
        assert_eq!(row(&report, "sigterm")["verdict"], verdict, "{report:#}");
        let advice = report["notes"].to_string();
        assert_eq!(advice.matches("--topic in:3").count(), notes, "{advice}");
    }
}

#[test]
fn dead_letters_of_confluent_kafka_count_although_the_input_has_a_bad_record() {
    let options = "--expect at-least-once --output dead --id value.name";
    drill("diverting", options, &[("final-error", "passed")], 0);
}

#[test]
fn a_refused_commit_of_confluent_kafka_is_followed_by_a_rebalance() {
    let expected = [("refused-commit refused-first-commit", "passed")];
    drill("rejoining", "--expect exactly-once", &expected, 0);
}

#[test]
fn a_commit_of_confluent_kafka_is_also_refused_outside_of_a_group() {
    drill(
        "assigned",
        "--expect at-least-once",
        &[("refused-commit", "passed")],
        0,
    );
}

#[test]
fn one_bug_of_confluent_kafka_has_one_cause() {
    let options =
        "--output out --expect at-least-once --scenario final-error --scenario retriable-error";
    let (mut command, _folder) = relay_command("unacknowledged", &words(options));
    let _room = Room::wait_for(&command);
    let text = String::from_utf8(command.output().unwrap().stdout).unwrap();
    for once in [
        "Likely:",
        "has acks=0",
        "The same as in retriable-error",
        "24 records went in, and 24 came out",
    ] {
        assert_eq!(text.matches(once).count(), 1, "{once} in {text}");
    }
}

#[test]
fn state_that_confluent_kafka_has_left_needs_a_reset() {
    let report = drill("totalling", "--expect at-least-once", &[], 2);
    let detail = row(&report, "no-fault")["detail"].as_str().unwrap();
    assert!(
        detail.contains("--reset") && !detail.contains("--id value"),
        "{detail}"
    );
}

fn drill_without_input(relay: &str, options: &[&str]) -> Value {
    let mut command = Command::new(binary().unwrap());
    command.args(words("drill --json --output out --expect at-least-once"));
    command.args(options).args(["--", &python()]);
    command.arg(client_sources("confluent-kafka").join("relays.py"));
    command.arg(relay);
    report(command)
}

#[test]
fn an_outbox_of_confluent_kafka_meets_the_faults_of_writes() {
    let report = drill_without_input("outbox", &JOBS);
    for scenario in words("lost-ack retriable-error final-error sigkill sigterm killed-leader") {
        assert_eq!(row(&report, scenario)["verdict"], "passed", "{report:#}");
    }
    assert_eq!(report["exit_code"], 0, "{report:#}");
}

#[test]
fn a_loss_of_confluent_kafka_comes_with_counts_and_the_output_around_the_fault() {
    let report = drill_without_input("unchecked_outbox", &["--scenario", "final-error"]);
    assert_cause(&report, "final-error", "never repeated");
    let row = row(&report, "final-error");
    assert_eq!(row["output_records"], 59);
    let output = row["failure"]["application_output"].to_string();
    assert!(
        output.contains("not delivered") && !output.contains("row 59"),
        "{output}"
    );
}

#[test]
fn writing_everything_again_does_not_excuse_a_loss_of_confluent_kafka() {
    let report = drill_without_input("one_shot", &["--scenario", "final-error"]);
    assert_eq!(row(&report, "final-error")["verdict"], "lost", "{report:#}");
}

#[test]
fn an_interrupted_drill_of_confluent_kafka_reports_what_has_finished() {
    let options =
        "--output out --expect at-least-once --jobs 1 --scenario lost-ack --scenario final-error";
    let (command, folder) = relay_command("hanging", &words(options));
    let (path, log) = (folder.path(), folder.path().join("log"));
    let _room = Room::wait_for(&command);
    let mut drill = ManagedProcess::spawn(command, &log, path).unwrap();
    eventually(4 * LIMIT, "the fourth run", || {
        path.join("hangs").exists().then_some(())
    });
    drill.signal(Signal::INT).unwrap();
    assert_eq!(drill.wait(LIMIT).unwrap().code(), Some(130));
    let text = fs::read_to_string(log).unwrap();
    assert!(
        text.contains("lost-ack") && text.contains("interrupted. Until then: 1 passed."),
        "{text}"
    );
}
