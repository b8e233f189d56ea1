//! `--tls --sasl`: Apache Kafka's tools and kcat get in with the files that the ready message names.

use std::path::Path;
use std::process::Command;

use compat_tests::broker::BrokerKind;
use compat_tests::each_broker::selected_brokers;
use compat_tests::own_tools;
use compat_tests::process::{ManagedProcess, eventually, free_ports_in_a_row};

use crate::secure_broker::{SECRET, assert_no_secret};
use crate::support::{LIMIT, java_tool};

/// Starts `highwater COMMAND` with what `arguments` makes of a folder and of the first of six free ports.
fn check(command: &str, arguments: impl Fn(&Path, u16) -> [String; 2]) {
    if !selected_brokers().contains(&BrokerKind::Highwater) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let port = free_ports_in_a_row(6).unwrap();
    let mut command = own_tools::command(command).unwrap();
    // With what a properties file and a JAAS entry must escape.
    let user = format!(r#"alice:{SECRET} "\;"#);
    command.args(["--tls", "--sasl", &user]);
    command.args(arguments(&folder.path().join("data"), port));
    let log = folder.path().join("log");
    let mut running = ManagedProcess::spawn(command, &log, folder.path()).unwrap();
    let [java, librdkafka] = [" --command-config ", " and kcat, as in "].map(|option| {
        eventually(LIMIT, "the ready message", || {
            assert_eq!(running.exited().unwrap(), None, "{}", running.log());
            let log = running.log();
            let (file, _) = log.split_once(option)?.1.split_once([':', '\n'])?;
            Some(file.to_owned())
        })
    });

    let bootstrap = format!("localhost:{port}");
    let tool = |name, args: &[&str]| {
        let common = [
            "--bootstrap-server",
            &bootstrap,
            "--command-config",
            &java,
            "--topic",
            "orders",
        ];
        let run = java_tool(name, &[&common, args].concat(), b"of java\n");
        assert_eq!(run.status, 0, "{run:?}\n{}", running.log());
        run.out
    };
    let kcat = |args: &[&str]| {
        let mut command = Command::new("kcat");
        command
            .args(["-b", &bootstrap, "-F", &librdkafka, "-t", "orders"])
            .args(args);
        own_tools::output(command, b"of kcat\n").unwrap()
    };
    tool("topics", &["--create", "--partitions", "1"]);
    tool("console-producer", &[]);
    let produced = kcat(&["-P"]);
    assert_eq!(produced.status, 0, "{produced:?}");
    let both = "of java\nof kcat\n";
    assert_eq!(kcat(&["-C", "-c", "2"]).out, both);
    assert_eq!(
        tool(
            "console-consumer",
            &["--from-beginning", "--max-messages", "2"]
        ),
        both
    );
    let refused = kcat(&["-C", "-c", "2", "-X", "sasl.password=wrong"]);
    assert!(
        refused.status != 0 && refused.err.contains("invalid credentials"),
        "{refused:?}"
    );
    assert_no_secret(&running.log());
}

#[test]
fn one_node() {
    check("start", |data, port| {
        [
            format!("--override=log.dirs={}", data.display()),
            format!("--override=listeners=PLAINTEXT://127.0.0.1:{port}"),
        ]
    });
}

#[test]
fn three_nodes() {
    check("cluster", |data, port| {
        [
            format!("--data-dir={}", data.display()),
            format!("--port={port}"),
        ]
    });
}
