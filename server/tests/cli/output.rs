//! Output that cannot be written: a full disk, or a pipe whose reader has ended.

use std::process::Stdio;

use test_kit::http::get;
use test_kit::wait::until;

use super::child::{RunToEnd as _, Running};
use super::process::{highwater, reserve_port, tool};

/// The ways in which an output can be broken, each as a function that makes one.
fn broken_outputs() -> Vec<fn() -> Stdio> {
    let mut outputs: Vec<fn() -> Stdio> = vec![|| std::io::pipe().unwrap().1.into()];
    if cfg!(target_os = "linux") {
        outputs.push(|| std::fs::File::create("/dev/full").unwrap().into());
    }
    outputs
}

#[test]
fn a_broker_counts_the_lines_that_it_cannot_write_and_stops_cleanly() {
    for output in broken_outputs() {
        let dir = tempfile::tempdir().unwrap();
        let ((_kafka, kafka), (_http, http)) = (reserve_port(), reserve_port());
        let mut command = highwater(&["--port", &kafka.port().to_string(), "--data-dir"]);
        command.arg(dir.path()).stdout(output()).stderr(output());
        command.env("KAFKA_HTTP_LISTENERS", http.to_string());
        let mut broker = Running::spawn(&mut command);
        until("the broker is ready", || {
            assert!(!broker.has_ended());
            get(http, "/ready").is_ok_and(|response| response.status == 200)
        });
        tool(&kafka.to_string(), "topics --create --topic t").unwrap();
        let metrics = get(http, "/metrics").unwrap();
        let mut lines = metrics.body.lines();
        let count = lines.find_map(|it| it.strip_prefix("highwater_log_lines_left_out_total "));
        assert_ne!(count.unwrap().parse::<f64>().unwrap(), 0.0);

        broker.stop();
        assert!(dir.path().join(".kafka_cleanshutdown").exists());
    }
}

#[test]
fn no_command_panics_on_its_output() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().to_str().unwrap();
    let broker = Running::start(highwater(&["--port", "0", "--data-dir", data]));
    let server = broker.address("PLAINTEXT://");
    tool(&server, "topics --create --topic t").unwrap();
    let lines = [
        "--help".to_owned(),
        "--version".to_owned(),
        "--no-such-option".to_owned(),
        "config-docs".to_owned(),
        "completions bash".to_owned(),
        "storage random-uuid".to_owned(),
        format!("--port 0 --data-dir {data}"),
        format!("recover-metadata {data}"),
        format!("topics --describe --bootstrap-server {server}"),
        format!("topics --delete --topic none --bootstrap-server {server}"),
        format!("rebalance --bootstrap-server {server}"),
        format!("dump-log --files {data}/__cluster_metadata-0/00000000000000000000.log"),
    ];
    for line in lines {
        for output in broken_outputs() {
            let mut command = highwater(&Vec::from_iter(line.split(' ')));
            let status = command
                .stdout(output())
                .stderr(output())
                .run_to_end()
                .status;
            assert!(matches!(status.code(), Some(0..=2)), "{line}: {status}");
        }
    }
}

#[cfg(target_os = "linux")]
#[test]
fn a_command_says_that_its_result_was_not_written() {
    let full = std::fs::File::create("/dev/full").unwrap();
    let output = highwater(&["config-docs"]).stdout(full).run_to_end();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(said.contains("cannot write to stdout: No space"), "{said}");
    assert_eq!(output.status.code(), Some(1));
}
