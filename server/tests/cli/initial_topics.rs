//! `--topic`, `create.topics` and `KAFKA_CREATE_TOPICS`, in each way to start.

use std::path::Path;
use std::process::Command;

use crate::child::{RunToEnd as _, Running};
use crate::process::{highwater, reserve_port, reserve_ports, stderr, tool};

fn start(dir: &Path, arguments: &[&str]) -> Command {
    let mut command = highwater(&["--port", "0", "--data-dir", dir.to_str().unwrap()]);
    command.args(arguments);
    command
}

#[track_caller]
fn assert_topic(server: &str, topic: &str, expected: &[&str]) -> String {
    let described = tool(server, &format!("topics --describe --topic {topic}")).unwrap();
    for words in expected {
        assert!(described.contains(words), "{words}: {described}");
    }
    described
}

#[test]
fn topics_exist_when_the_broker_is_ready_and_a_later_start_only_adds_settings_that_remove_nothing()
{
    let dir = tempfile::tempdir().unwrap();
    let mut command = start(
        dir.path(),
        &["--topic", "c:2:retention.ms=5000", "--topic", "d"],
    );
    command.env("KAFKA_CREATE_TOPICS", "a:3:1,b:1:1:compact");
    let broker = Running::start(command);
    let server = broker.address("PLAINTEXT://");
    assert_topic(&server, "a", &["PartitionCount: 3"]);
    assert_topic(&server, "b", &["cleanup.policy=compact"]);
    assert_topic(&server, "c", &["PartitionCount: 2", "retention.ms=5000"]);
    assert_topic(&server, "d", &["PartitionCount: 1"]);
    // A client that asks for a missing one gets it as its entry says, as it does while a cluster starts.
    tool(&server, "topics --delete --topic c").unwrap();
    tool(
        &server,
        "producer-perf-test --topic c --num-records 1 --record-size 1 --throughput -1",
    )
    .unwrap();
    assert_topic(&server, "c", &["PartitionCount: 2", "retention.ms=5000"]);
    broker.stop();

    for (entry, settings) in [
        ("a:compact", "cleanup.policy=compact"),
        ("d:retention.ms=5", "retention.ms=5"),
    ] {
        let said = stderr(&start(dir.path(), &["--topic", entry]).run_to_end());
        let command = format!("--alter --topic {} --add-config {settings}", &entry[..1]);
        assert!(said.contains(&command), "{said}");
    }
    let broker = Running::start(start(
        dir.path(),
        &[
            "--override",
            "create.topics=a:9:3:retention.ms=-1,c:retention.ms=1,e",
        ],
    ));
    let server = broker.address("PLAINTEXT://");
    assert!(
        !assert_topic(&server, "a", &["PartitionCount: 3", "retention.ms=-1"]).contains("compact")
    );
    assert_topic(&server, "c", &["retention.ms=5000"]);
    assert_topic(&server, "e", &["PartitionCount: 1"]);
}

#[test]
fn a_bad_entry_stops_each_kind_of_start_with_its_position() {
    for (entry, reason) in [
        ("b:many", "no number of partitions"),
        ("b/c", "b/c"),
        ("b:1:2", "eplication factor"),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let topics = ["--topic", "a", "--topic", entry];
        let mut for_tests = highwater(&["test-cluster", "--ignore-stdin"]);
        for_tests.args(topics).env("TMPDIR", dir.path());
        for mut command in [for_tests, start(&dir.path().join("data"), &topics)] {
            assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
            let output = command.run_to_end();
            let (said, position) = (
                stderr(&output),
                format!("create.topics, entry 2 ('{entry}'): "),
            );
            let (_, rest) = said.split_once(&position).expect(&said);
            assert!(rest.contains(reason), "{said}");
            assert_eq!((output.status.code(), &*output.stdout), (Some(1), &b""[..]));
        }
    }
}

#[test]
fn a_broker_that_others_can_join_waits_for_them_but_not_for_ever() {
    let (dir, (_reserved, controller)) = (tempfile::tempdir().unwrap(), reserve_port());
    let node = |id: i32, patience_ms: i32| {
        let data = dir.path().join(id.to_string());
        let mut command = highwater(&[
            "--topic",
            "t:1:2",
            "--cluster-id",
            "5L6g3nShT-eMCtK--X86sw",
            "--data-dir",
        ]);
        let (roles, listener) = match id {
            1 => ("broker,controller", format!(",CONTROLLER://{controller}")),
            _ => ("broker", String::new()),
        };
        command.arg(data).envs([
            ("KAFKA_NODE_ID", id.to_string()),
            ("KAFKA_PROCESS_ROLES", roles.to_owned()),
            (
                "KAFKA_LISTENERS",
                format!("PLAINTEXT://127.0.0.1:0{listener}"),
            ),
            ("KAFKA_CONTROLLER_LISTENER_NAMES", "CONTROLLER".to_owned()),
            ("KAFKA_CONTROLLER_QUORUM_VOTERS", format!("1@{controller}")),
            (
                "KAFKA_INITIAL_BROKER_REGISTRATION_TIMEOUT_MS",
                patience_ms.to_string(),
            ),
        ]);
        command
    };
    let said = stderr(&node(1, 300).run_to_end());
    assert!(
        said.contains("Waiting up to 300 ms for more brokers"),
        "{said}"
    );
    assert!(
        said.contains("highwater: create.topics, entry 1 ('t:1:2'): "),
        "{said}"
    );

    let nodes = Running::start_all([node(1, 60_000), node(2, 60_000)]);
    assert_topic(
        &nodes[0].address("PLAINTEXT://"),
        "t",
        &["ReplicationFactor: 2"],
    );
}

#[test]
fn the_brokers_of_a_new_cluster_share_the_partitions() {
    let dir = tempfile::tempdir().unwrap();
    let (_reserved, address) = reserve_ports(6);
    let mut command = highwater(&[
        "cluster",
        "--log",
        "off",
        "--topic",
        "t:3:1",
        "--topic",
        "u:1:3:[compact,delete]",
    ]);
    command
        .args(["--port", &address.port().to_string(), "--data-dir"])
        .arg(dir.path());
    let mut cluster = Running::spawn(&mut command);
    assert!(
        cluster
            .lines()
            .any(|line| line.contains("brokers is ready"))
    );
    let server = address.to_string();
    let described =
        ["t", "u"].map(|topic| tool(&server, &format!("topics --describe --topic {topic}")));
    cluster.stop();
    let [t, u] = described.map(Result::unwrap);
    assert!(
        (1..=3).all(|id| t.contains(&format!("Leader: {id}"))),
        "{t}"
    );
    assert!(
        u.contains("ReplicationFactor: 3") && u.contains("compact,delete"),
        "{u}"
    );
}
