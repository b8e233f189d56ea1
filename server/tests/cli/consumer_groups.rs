//! Groups with the consumer protocol, as an operator sets and sees them.

use test_kit::wait::{PATIENCE, eventually, until_ok};

use super::child::Running;
use super::node::Node;
use super::pages::{Events, get};
use super::process::{highwater, reserve_port, tool, until_printed};

const NEW: &str = "--command-property group.protocol=consumer";

/// A console consumer that stays in its group. Returns once it has printed a record.
fn join(server: &str, options: &str) -> Running {
    let line = format!(
        "console-consumer --bootstrap-server {server} --from-beginning --timeout-ms 120000 {options}"
    );
    let mut member = Running::spawn(&mut highwater(&Vec::from_iter(line.split(' '))));
    member.lines().next().expect("a record");
    member
}

fn topic_with_a_record(server: &str, topic: &str) {
    tool(server, &format!("topics --create --topic {topic}")).unwrap();
    produce(server, topic);
}

fn produce(server: &str, topic: &str) {
    let produce = "producer-perf-test --num-records 1 --record-size 1 --throughput -1";
    tool(server, &format!("{produce} --topic {topic}")).unwrap();
}

#[test]
fn a_shorter_assignment_interval_of_the_broker_or_the_group_takes_effect() {
    let broker = Node::start(&[
        ("group.consumer.assignment.interval.ms", "86400000"),
        ("group.consumer.max.assignment.interval.ms", "86400000"),
    ]);
    let server = broker.bootstrap_servers();
    topic_with_a_record(&server, "first");
    topic_with_a_record(&server, "second");
    for (group, change) in [
        (
            "own",
            "--group own --add-config consumer.assignment.interval.ms=0",
        ),
        (
            "any",
            "--broker-defaults --add-config group.consumer.assignment.interval.ms=0",
        ),
    ] {
        let _first = join(&server, &format!("--group {group} --topic first {NEW}"));
        tool(&server, &format!("configs --alter {change}")).unwrap();
        // Without the change it would wait a day for its partition.
        join(&server, &format!("--group {group} --topic second {NEW}"));
    }
}

#[test]
fn a_console_consumer_that_was_put_out_joins_again() {
    let broker = Node::start(&[
        ("group.consumer.min.session.timeout.ms", "1"),
        ("group.consumer.session.timeout.ms", "2000"),
        ("group.consumer.min.heartbeat.interval.ms", "1"),
        ("group.consumer.heartbeat.interval.ms", "100"),
    ]);
    let server = broker.bootstrap_servers();
    let wait_for_state = |state: &str| {
        until_printed(|| tool(&server, "consumer-groups --list --state"), &[state]);
    };
    topic_with_a_record(&server, "t");
    let mut member = join(&server, &format!("--group g --topic t {NEW}"));
    member.signal("STOP");
    wait_for_state("Empty");
    member.signal("CONT");
    wait_for_state("Stable");
    produce(&server, "t");
    member.lines().next().expect("a record");
}

#[test]
fn console_and_metrics_show_groups_of_both_types() {
    let (_reserved, http) = reserve_port();
    let (_also_reserved, address) = reserve_port();
    let dir = tempfile::tempdir().unwrap();
    let mut command = highwater(&["start"]);
    for setting in [
        format!("listeners=PLAINTEXT://{address}"),
        format!("http.listeners={http}"),
        format!("log.dirs={}", dir.path().display()),
    ] {
        command.args(["--override", &setting]);
    }
    let _broker = Running::start(command);
    let server = address.to_string();
    topic_with_a_record(&server, "t");
    let commit = "--topic t --command-property auto.commit.interval.ms=1";
    let _members = ["--group old".to_owned(), format!("--group new {NEW}")]
        .map(|group| join(&server, &format!("{group} {commit}")));
    let mut events = Events::watch(http);
    let mut missing = vec![("old", "classic", "range"), ("new", "consumer", "uniform")];
    until_ok("both groups are shown", || {
        let event = eventually(PATIENCE, "an event", || events.poll());
        let event: serde_json::Value = serde_json::from_str(&event).unwrap();
        missing.retain(|(group, type_, assignor)| {
            let row = &event["set"][format!("group/{group}")];
            let is_described =
                row["type"] == *type_ && row["protocol"] == *assignor && row["state"] == "Stable";
            !(is_described && row["members"] == 1 && row["lag"] == 0)
        });
        missing.is_empty().then_some(()).ok_or(missing.clone())
    });
    let metrics = get(http, "/metrics").body;
    for line in [
        r#"group_count{protocol="classic"} 1"#,
        r#"group_count{protocol="consumer"} 1"#,
        r#"consumer_group_count{state="stable"} 1"#,
        r#"consumer_group_count{state="empty"} 0"#,
        "consumer_group_rebalance_count_total 1",
    ] {
        let line = format!("kafka_server_group_coordinator_metrics_{line}");
        assert!(
            metrics.lines().any(|found| found == line),
            "{line} is missing: {metrics}"
        );
    }
}

#[test]
fn the_console_consumer_gives_each_partition_its_turn() {
    let broker = Node::start(&[]);
    let server = broker.bootstrap_servers();
    topic_with_a_record(&server, "busy");
    produce(&server, "busy");
    tool(&server, "topics --create --topic quiet").unwrap();
    let write = "producer-perf-test --num-records 1 --record-size 5 --throughput -1 --topic quiet";
    tool(&server, write).unwrap();
    // Each response has one batch.
    let read = "console-consumer --include busy|quiet --from-beginning --max-messages 2 \
        --timeout-ms 120000 --command-property max.partition.fetch.bytes=1";
    let printed = tool(&server, read).unwrap();
    assert_eq!(Vec::from_iter(printed.lines().map(str::len)), [1, 5]);
}
