//! What is written down holds, and what is left out weakens nothing.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use test_kit::http;

use super::child::{RunToEnd as _, Running};
use super::process::{highwater, printed, reserve_port, stderr, tool, until_printed};

const QUICK_RETENTION: &str = "log.retention.check.interval.ms=100 log.initial.task.delay.ms=0";

/// A node with these `key=value` settings, which are separated by blanks.
fn node(dir: &Path, settings: &str) -> Command {
    let mut command = highwater(&["--data-dir", dir.to_str().unwrap()]);
    for setting in ["listeners=PLAINTEXT://127.0.0.1:0"]
        .into_iter()
        .chain(settings.split_whitespace())
    {
        command.args(["--override", setting]);
    }
    command
}

fn started(dir: &Path, settings: &str) -> (Running, String) {
    let running = Running::start(node(dir, settings));
    let server = running.address("PLAINTEXT://");
    (running, server)
}

#[test]
fn a_start_names_and_keeps_what_it_leaves_out_until_a_value_is_written() {
    let dir = tempfile::tempdir().unwrap();
    let (_port, registry) = reserve_port();
    let always = format!("create.topics=t schema.registry.listeners={registry}");
    let keeping = "log.retention.hours=-1 log.cleanup.policy=compact offsets.retention.minutes=99999 \
        schema.registry.compatibility.level=FULL";
    let usual = "log.retention.minutes=5 log.cleanup.policy=delete offsets.retention.minutes=7 \
        schema.registry.compatibility.level=NONE";
    for (settings, [retention, policy, offsets, level], is_remembered) in [
        (keeping, ["-1", "compact", "99999", "FULL"], false),
        ("", ["-1", "compact", "99999", "FULL"], true),
        (
            "log.retention.days=365",
            ["-1", "compact", "99999", "FULL"],
            true,
        ),
        (usual, ["300000", "delete", "7", "NONE"], false),
        ("", ["604800000", "delete", "10080", "BACKWARD"], false),
    ] {
        let (mut running, server) = started(dir.path(), &format!("{always} {settings}"));
        let of_topic = tool(&server, "configs --describe --all --topic t").unwrap();
        let of_broker = tool(&server, "configs --describe --all --broker 1").unwrap();
        assert!(
            of_topic.contains(&format!(" retention.ms={retention} ")),
            "{of_topic}"
        );
        assert!(
            of_topic.contains(&format!(" cleanup.policy={policy} ")),
            "{of_topic}"
        );
        assert!(
            of_broker.contains(&format!(" offsets.retention.minutes={offsets} ")),
            "{settings}"
        );
        assert!(
            http::get(registry, "/config").unwrap().body.contains(level),
            "{settings}"
        );
        running.signal("TERM");
        let log = running.wait().1;
        assert_eq!(
            log.contains("log.retention.ms=-1 is remembered"),
            is_remembered,
            "{log}"
        );
    }
    let mut misspelt = node(dir.path(), "log.retention.days=365");
    let said = stderr(&misspelt.run_to_end());
    assert!(
        said.contains("write log.retention.ms=31536000000"),
        "{said}"
    );
}

#[test]
fn old_timestamps_expire_at_once_only_under_a_retention_that_somebody_has_chosen() {
    let dir = tempfile::tempdir().unwrap();
    let (data, record) = (dir.path().join("data"), dir.path().join("record"));
    let topics = "create.topics=chosen:retention.ms=-1,unchosen:retention.ms=-1";
    let (running, server) = started(&data, &format!("{topics} {QUICK_RETENTION}"));
    fs::write(&record, r#"{"timestamp": 1000000000000, "value": "old"}"#).unwrap();
    for (topic, change) in [
        ("unchosen", "--delete-config retention.ms"),
        ("chosen", "--add-config retention.ms=604800000"),
    ] {
        let mut produce = highwater(&["produce", topic, "--json", "-b", &server]);
        let output = produce.stdin(fs::File::open(&record).unwrap()).run_to_end();
        assert!(output.status.success(), "{}", stderr(&output));
        tool(
            &server,
            &format!("configs --alter --topic {topic} {change}"),
        )
        .unwrap();
    }
    let starts = || tool(&server, "get-offsets --time earliest");
    until_printed(starts, &["chosen:0:1\n", "unchosen:0:0\n"]);

    running.stop();
    let mut for_a_month = node(&data, "create.topics=unchosen:retention.ms=2592000000");
    let said = stderr(&for_a_month.run_to_end());
    assert!(said.contains("could remove records"), "{said}");

    let (_running, server) = started(&data, QUICK_RETENTION);
    let starts = || tool(&server, "get-offsets --time earliest");
    let segment = data.join("unchosen-0/00000000000000000000.log");
    let long_ago = std::time::SystemTime::UNIX_EPOCH;
    fs::File::open(segment)
        .unwrap()
        .set_modified(long_ago)
        .unwrap();
    until_printed(starts, &["unchosen:0:1\n"]);
}

/// A node of a cluster whose only controller is node 1.
fn member(dir: &Path, controller: SocketAddr, id: i32, settings: &str) -> Command {
    let role = match id {
        1 => format!("listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://{controller}"),
        _ => "process.roles=broker".to_owned(),
    };
    let settings = format!(
        "node.id={id} {role} controller.quorum.voters=1@{controller} controller.listener.names=CONTROLLER \
         listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT {settings}"
    );
    let mut command = node(&dir.join(id.to_string()), &settings);
    command.env("CLUSTER_ID", "growing");
    command
}

#[test]
fn a_start_chooses_no_retention_for_a_log_of_which_another_broker_may_have_more() {
    let dir = tempfile::tempdir().unwrap();
    let (_port, controller) = reserve_port();
    let member = |id, settings: &str| member(dir.path(), controller, id, settings);
    let first = Running::start(member(1, "create.topics=elsewhere:1:1"));
    let server = first.address("PLAINTEXT://");
    let second = Running::start(member(2, "create.topics=copied:1:2"));
    second.stop();

    for topic in ["elsewhere", "copied"] {
        let for_a_month = format!("create.topics={topic}:retention.ms=2592000000");
        let said = stderr(&member(2, &for_a_month).run_to_end());
        assert!(said.contains("could remove records"), "{topic}: {said}");
    }
    let _second = Running::start(member(2, "create.topics=copied:retention.ms=-1"));
    let described = || tool(&server, "topics --describe --topic copied");
    until_printed(described, &["retention.ms=-1"]);
}

#[test]
fn a_cluster_that_grows_from_one_broker_gets_three_replicas_and_needs_two() {
    let dir = tempfile::tempdir().unwrap();
    let (_port, controller) = reserve_port();
    let start = |id, settings| Running::start(member(dir.path(), controller, id, settings));
    let first = start(1, "log.retention.ms=-1");
    let server = first.address("PLAINTEXT://");
    let describe = |topic: &str| tool(&server, &format!("topics --describe --topic {topic}"));
    tool(&server, "topics --create --topic early").unwrap();
    tool(
        &server,
        "topics --create --topic single --replication-factor 1",
    )
    .unwrap();
    until_printed(
        || describe("early"),
        &["ReplicationFactor: 1", "min.insync.replicas=1"],
    );

    let [second, third] = [2, 3].map(|id| start(id, ""));
    third.until_logged("log.retention.ms=-1 is remembered");
    tool(&server, "topics --create --topic late").unwrap();
    for (topic, replicas) in [("early", 3), ("late", 3), ("single", 1)] {
        until_printed(
            || describe(topic),
            &[
                &format!("ReplicationFactor: {replicas}"),
                "min.insync.replicas=2",
            ],
        );
    }

    second.stop();
    let _second = start(2, "min.insync.replicas=3");
    until_printed(|| describe("late"), &["min.insync.replicas=3"]);
}

#[test]
fn the_users_of_bitnamis_variables_are_those_of_the_latest_start() {
    let dir = tempfile::tempdir().unwrap();
    let start = |users: &str, passwords: &str| {
        let mut command = highwater(&["--data-dir", dir.path().to_str().unwrap()]);
        command.envs([
            (
                "KAFKA_CFG_LISTENERS",
                "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0",
            ),
            ("KAFKA_CLIENT_USERS", users),
            ("KAFKA_CLIENT_PASSWORDS", passwords),
        ]);
        Running::start(command)
    };
    let logs_in = |running: &Running, (user, password): (&str, &str)| {
        let server = running.address("SASL_PLAINTEXT://");
        let login = format!(
            "topics list -b {server} -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-512 \
             -X sasl.username={user} -X sasl.password={password}"
        );
        printed(&login).is_ok()
    };
    let logins = [("a", "old"), ("b", "gone"), ("a", "new")];
    // As an earlier release has stored it.
    let mut first = highwater(&["--port", "0", "--data-dir", dir.path().to_str().unwrap()]);
    first.args(["--add-scram", "SCRAM-SHA-512=[name=a,password=old]"]);
    Running::start(first).stop();
    let running = start("a,b", "old,gone");
    assert_eq!(logins.map(|it| logs_in(&running, it)), [true, true, false]);
    running.stop();
    let running = start("a", "new");
    assert_eq!(logins.map(|it| logs_in(&running, it)), [false, false, true]);
}

#[test]
fn the_settings_that_certs_prints_can_be_pasted() {
    let dir = tempfile::tempdir().unwrap();
    let mut certs = highwater(&["certs", "my certs", "--host", "localhost,127.0.0.1"]);
    let said = String::from_utf8(certs.current_dir(&dir).run_to_end().stdout).unwrap();
    let of_node = said
        .lines()
        .skip(1)
        .take_while(|line| !line.starts_with("Client "));
    let lines = of_node.chain(["listeners=SSL://127.0.0.1:0", "log.dirs=data"]);
    fs::write(
        dir.path().join("node.properties"),
        Vec::from_iter(lines).join("\n"),
    )
    .unwrap();
    let mut start = highwater(&["start", "node.properties"]);
    start.current_dir(&dir);
    assert!(Running::start(start).ready_line.contains("SSL://"));
}
