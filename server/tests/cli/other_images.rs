//! Commands and settings that were written for other images.

use std::path::Path;
use std::process::Command;

use super::child::{RunToEnd as _, Running};
use super::process::{highwater, reserve_port, stderr};

const ZOOKEEPER: &str = "KAFKA_ZOOKEEPER_CONNECT=zookeeper:2181";
const FACTOR: &str = "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR";

/// A container's node with these `NAME=value` variables, which are separated by blanks.
fn container(dir: &Path, variables: &str) -> Command {
    let mut command = highwater(&["entrypoint", "start", "--container", "--data-dir"]);
    let defaults = "KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0 KAFKA_HTTP_LISTENERS=";
    let variables = defaults.split(' ').chain(variables.split_whitespace());
    command
        .arg(dir)
        .envs(variables.map(|it| it.split_once('=').expect("a value")));
    command
}

#[test]
fn a_broker_of_a_zookeeper_cluster_does_not_start_as_a_cluster_of_its_own() {
    let dir = tempfile::tempdir().unwrap();
    let (data, file) = (dir.path().join("data"), dir.path().join("mounted"));
    let settings = "zookeeper.connect=zookeeper:2181\noffsets.topic.replication.factor=3\n";
    std::fs::write(&file, settings).unwrap();
    let assert_refused = |command: &mut Command| {
        let output = command.arg("--until-stdin-closes").run_to_end();
        let said = stderr(&output);
        assert_eq!(output.status.code(), Some(1), "{said}");
        assert!(said.contains("set controller.quorum.voters"), "{said}");
    };
    let bitnami = "KAFKA_CFG_ZOOKEEPER_CONNECT=zookeeper:2181";
    let confluent = format!("KAFKA_BROKER_ID=2 {ZOOKEEPER} {FACTOR}=3");
    for variables in [
        &confluent,
        &format!("{bitnami} KAFKA_CFG_OFFSETS_TOPIC_REPLICATION_FACTOR=2"),
        &format!("{bitnami} {FACTOR}=3 KAFKA_CONTROLLER_QUORUM_VOTERS="),
    ] {
        assert_refused(&mut container(&data, variables));
    }
    assert_refused(container(&data, "").arg(&file));
    assert!(!data.exists());

    // The way out that the message names, and a node that has data.
    let single = format!("{confluent} {FACTOR}=1");
    Running::start(container(&data, &single)).stop();
    assert_refused(&mut container(&data, &confluent));
    Running::start(container(&data, &single)).stop();
}

#[test]
fn zookeepers_variable_is_no_obstacle_for_a_single_broker_or_with_a_quorum() {
    let (_held, controller) = reserve_port();
    let quorum = format!(
        "KAFKA_CONTROLLER_QUORUM_VOTERS=1@{controller} KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER \
         KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0,CONTROLLER://{controller}"
    );
    for variables in [
        ZOOKEEPER,
        &format!("{ZOOKEEPER} {FACTOR}=3 {quorum}"),
        &format!("KAFKA_ZOOKEEPER_CONNECT= {FACTOR}=3"),
    ] {
        let dir = tempfile::tempdir().unwrap();
        Running::start(container(dir.path(), variables)).stop();
    }
}

#[test]
#[cfg(all(target_os = "linux", feature = "schema-registry"))]
fn cub_takes_a_registry_with_a_login_for_ready() {
    let (dir, (_held, registry)) = (tempfile::tempdir().unwrap(), reserve_port());
    let is_ready = |seconds: &str| {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../docker/rootfs/usr/bin/cub");
        let port = registry.port().to_string();
        let mut cub = super::child::program("bash");
        cub.args([script, "sr-ready", "127.0.0.1", &port, seconds]);
        cub.run_to_end().status.success()
    };
    assert!(!is_ready("0"));
    let variables =
        format!("KAFKA_SCHEMA_REGISTRY_LISTENERS={registry} KAFKA_SCHEMA_REGISTRY_PASSWORD=p");
    let node = Running::start(container(dir.path(), &variables));
    assert!(is_ready("60"));
    node.stop();
}

fn refusal(command: &[&str]) -> String {
    let mut entrypoint = highwater(&["entrypoint"]);
    // This machine may have Redpanda.
    let output = entrypoint
        .args(command)
        .env("PATH", "/nowhere")
        .run_to_end();
    assert_eq!(output.status.code(), Some(2), "{command:?}");
    stderr(&output)
}

#[test]
fn redpandas_command_is_named_however_it_is_written() {
    for command in [
        &["redpanda", "start", "--kafka-addr", "a:1"][..],
        &["redpanda start", "--kafka-addr in://a:1"],
        &["/nowhere/rpk", "redpanda", "start", "--kafka-addr=a:1"],
        &["start", "--schema-registry-addr=a:2", "--kafka-addr=a:1"],
        &["--kafka-addr=a:1"],
    ] {
        let said = refusal(command);
        assert!(said.contains("Redpanda's image"), "{said}");
        assert!(said.contains("--kafka-addr: set KAFKA_LISTENERS"), "{said}");
        assert!(!said.contains("--seeds"), "{said}");
    }
    assert!(refusal(&["rpk", "topic", "list"]).contains("In place of rpk"));
    for ours in [["start", "--prot"], ["cluster", "--smp"]] {
        assert!(!refusal(&ours).contains("Redpanda"), "{ours:?}");
    }
}

#[test]
fn each_flag_of_the_manuals_table_gets_its_advice() {
    let manual = include_str!("../../../docker/README.md");
    let (_, section) = manual
        .split_once("## Redpanda's flags")
        .expect("the section");
    let rows = Vec::from_iter(section.lines().filter(|line| line.starts_with("| `--")));
    assert!(!rows.is_empty());
    for row in rows {
        let flags = Vec::from_iter(row.split('`').filter(|word| word.starts_with("--")));
        let said = refusal(&[&["start"], flags.as_slice()].concat());
        assert!(
            said.contains(&format!("  {}: ", flags.join(", "))),
            "{said}"
        );
    }
}
