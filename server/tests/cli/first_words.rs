//! What a newcomer types first.

use std::io::Write as _;
use std::net::TcpListener;

use super::child::{RunToEnd as _, Running};
use super::process::{highwater, printed, run, stderr, tool};

#[test]
fn a_record_is_written_and_read_by_the_short_forms() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(highwater(&[
        "--port",
        "0",
        "--data-dir",
        dir.path().to_str().unwrap(),
    ]));
    let server = broker.address("PLAINTEXT://");
    let (input, mut writer) = std::io::pipe().unwrap();
    writer.write_all(b"hi\n").unwrap();
    drop(writer);
    let produced = highwater(&["produce", "orders", "--bootstrap-server", &server])
        .stdin(input)
        .run_to_end();
    assert!(produced.status.success());
    assert_eq!(
        tool(&server, "consume orders --max-messages 1").unwrap(),
        "hi\n"
    );
    tool(&server, "topics create users --partitions 2").unwrap();
    assert_eq!(tool(&server, "topics list").unwrap(), "orders\nusers\n");
}

#[test]
fn help_and_version_are_words_too() {
    for (word, option) in [("help", "--help"), ("version", "--version")] {
        assert_eq!(run(&[word]), run(&[option]));
    }
    assert_eq!(run(&["help", "consume"]), run(&["consume", "--help"]));
}

#[test]
fn the_help_opens_with_the_everyday_commands() {
    for (line, first) in [
        ("--help", "  produce "),
        ("groups --help", "  groups list "),
    ] {
        let help = printed(line).unwrap();
        let entry = help.lines().find(|it| it.starts_with("  ")).unwrap();
        assert!(entry.starts_with(first), "{help}");
    }
}

#[test]
fn the_help_shows_the_common_options_of_a_broker() {
    let help = printed("--help").unwrap();
    for option in ["--port", "--data-dir", "--console", "--schemas"] {
        assert!(help.contains(&format!("\n  {option} ")), "{option}: {help}");
    }
}

#[test]
fn the_name_of_a_kafka_script_is_a_command() {
    for (script, command) in [
        ("kafka-topics.sh", "topics"),
        ("kafka-configs", "configs"),
        ("kafka-cluster.sh", "cluster-tool"),
        ("kafka-storage.sh", "storage"),
    ] {
        let [of_script, own] =
            [script, command].map(|name| printed(&format!("{name} --help")).unwrap());
        assert_eq!(without_connection(&of_script), without_connection(&own));
        assert!(
            !of_script.contains("HIGHWATER_BOOTSTRAP_SERVER"),
            "{of_script}"
        );
    }
}

/// The lines of a help text, apart from the usage and the two options that a script's name takes as Kafka's does.
fn without_connection(help: &str) -> Vec<&str> {
    let mut is_left_out = false;
    let lines = help.lines().filter(|line| {
        let is_description = line.starts_with("          ");
        if !is_description {
            let words = ["Usage:", "--bootstrap-server <", "--command-config <"];
            is_left_out = words.iter().any(|word| line.contains(word));
        }
        !is_left_out
    });
    lines.collect()
}

#[test]
fn a_port_in_use_is_answered_with_the_flag_that_moves_it() {
    let dir = tempfile::tempdir().unwrap();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port();
    for (options, flag) in [
        ("--port ", Some("--port")),
        ("--port 0 --console=", Some("--console=PORT")),
        (
            "--port 0 --schema-registry=",
            Some("--schema-registry=PORT"),
        ),
        ("--override listeners=PLAINTEXT://127.0.0.1:", None),
    ] {
        let line = format!("--data-dir {} {options}{port}", dir.path().display());
        let error = printed(&line).unwrap_err();
        assert!(error.contains("Address already in use"), "{error}");
        let advised = error.trim().split("choose another port with ").nth(1);
        assert_eq!(advised, flag, "{error}");
    }
}

#[test]
fn a_mistake_is_answered_with_what_was_meant() {
    for (line, meant) in [
        ("prodce", "is produce meant?"),
        ("consumer", "is consume meant?"),
        ("groups rest", "is reset meant?"),
        ("stop", "server-stop"),
        ("console", "highwater --console"),
        ("--console 9000", "--console=9000"),
        ("cluster --console 9000", "--console=9000"),
        ("produce", "highwater produce --help"),
    ] {
        let output = run(&Vec::from_iter(line.split(' ')));
        assert!(
            !output.status.success() && stderr(&output).contains(meant),
            "{output:?}"
        );
    }
}
