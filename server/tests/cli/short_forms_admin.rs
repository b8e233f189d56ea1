//! The short commands for topics and groups, and how all commands connect.

use std::net::TcpListener;

use highwater_test_cluster::{EmbeddedCluster, Requests, When};

use super::child::{RunToEnd as _, Running};
use super::process::{highwater, reserve_port, stderr, tool};
use super::short_forms::Broker;

/// These cells of each row that is about the topic `t`, as in `0 3, 1 2`.
fn cells(table: &str, columns: &[usize]) -> String {
    let rows = table
        .lines()
        .map(|it| Vec::from_iter(it.split_whitespace()));
    let rows = rows.filter(|row| row.contains(&"t"));
    let chosen = rows.map(|row| Vec::from_iter(columns.iter().map(|at| row[*at])).join(" "));
    Vec::from_iter(chosen).join(", ")
}

fn spawn(server: &str, line: &str) -> Running {
    let mut command = highwater(&Vec::from_iter(line.split(' ')));
    let (input, mut writer) = std::io::pipe().unwrap();
    std::io::Write::write_all(&mut writer, b"x\n").unwrap();
    Running::spawn(command.args(["--bootstrap-server", server]).stdin(input))
}

/// The topic `t` has 3 and 2 records. The consumer group `g` and the share group `s` have an offset only in the first
/// partition.
fn broker_with_groups() -> Broker {
    let broker = Broker::start("--topic t:2");
    broker.run_with("produce t -p 0", b"a\nb\nc\n");
    broker.run_with("produce t -p 1", b"d\ne\n");
    broker.run("groups reset g --create -t t:0 --to-offset 2");
    let line = "share-groups --reset-offsets --group s --topic t:0 --to-offset 2 --execute";
    tool(&broker.running.address("://"), line).unwrap();
    broker
}

#[test]
fn kafkas_tool_changes_only_the_topic_of_that_name() {
    let broker = Broker::start("--topic pay.eu --topic pay-eu --topic x1 --topic x2");
    broker.run("topics --alter --topic pay.eu --partitions 3");
    let other = broker.run("topics describe pay-eu");
    assert!(other.contains("PartitionCount: 1"), "{other}");
    broker.run("topics --delete --topic pay.eu,x.*");
    broker.run("topics --delete --topic pay.eu --if-exists");
    assert_eq!(broker.run("topics list"), "pay-eu\n");
}

#[test]
fn a_name_means_only_that_topic_and_each_change_is_named() {
    let broker = Broker::start("--topic pay.eu --topic pay-eu --topic x1 --topic x2");
    for (topics, expected) in [
        ("pay.eu", "pay.eu\n"),
        ("-t pay.eu,x.*", "pay.eu\nx1\nx2\n"),
        ("pay.eu,x(1|3)", "pay.eu\nx1\n"),
        ("x(1|3),pay.eu", "pay.eu\nx1\n"),
        ("(a|pay.eu|b)", "pay-eu\npay.eu\n"),
        ("(pay.eu)", "pay-eu\npay.eu\n"),
    ] {
        assert_eq!(broker.run(&format!("topics list {topics}")), expected);
    }
    let kafkas = tool(
        &broker.running.address("://"),
        "topics --list --topic pay.eu",
    );
    assert_eq!(kafkas.unwrap(), "pay-eu\npay.eu\n");
    assert!(!broker.run("topics describe pay.eu").contains("pay-eu"));
    assert_eq!(
        broker.run("topics alter pay.eu --partitions 3"),
        "Topic pay.eu now has 3 partitions instead of 1.\n"
    );
    broker.assert_fails(
        "topics alter pay.* --partitions 2",
        "Topic pay-eu now has 2",
    );
    assert_eq!(
        broker.run("topics delete pay.eu"),
        "Deleted topic pay.eu.\n"
    );
    broker.assert_fails("topics delete pay.eu", "write '(pay.eu)'");
    broker.assert_fails("topics delete --topic=", "does not exist");
    assert_eq!(broker.run("topics delete pay.eu --if-exists"), "");
    let output = broker.try_with("topics delete x.*,absent", b"");
    assert_eq!(output.stdout, b"Deleted topic x1.\nDeleted topic x2.\n");
    assert_eq!(stderr(&output), "No topic is named absent.\n");
    assert_eq!(broker.run("topics list"), "pay-eu\n");
}

#[test]
fn only_its_exact_name_changes_an_internal_topic() {
    let broker = Broker::start("--topic t --topic _schemas --topic _schemas2 --topic orders");
    broker.run("groups reset g --create -t t --to-latest");
    assert_eq!(
        broker.run("topics alter .*s --partitions 99"),
        "Topic orders now has 99 partitions instead of 1.\n"
    );
    broker.assert_fails(
        "topics --alter --topic .schemas --partitions 2",
        "does not exist",
    );
    broker.assert_fails(
        "topics delete __.*",
        "Skipped the internal topic __consumer_offsets",
    );
    broker.run("topics --delete --topic .*s");
    broker.run("topics delete .*");
    assert_eq!(
        broker.run("topics list .*"),
        "__consumer_offsets\n_schemas\n"
    );
    broker.run("topics alter _schemas --partitions 2");
    broker.run("topics --delete --topic x.*,_schemas");
    assert_eq!(broker.run("topics list"), "__consumer_offsets\n");
}

#[test]
fn several_filters_describe_the_partitions_of_any_of_them() {
    let broker = Broker::start("--topic t");
    for describe in ["topics describe", "topics --describe"] {
        let one = format!("{describe} --unavailable-partitions");
        assert_eq!(broker.run(&one), "");
        let both = broker.run(&format!("{one} --at-min-isr-partitions"));
        assert_eq!(cells(&both, &[3]), "0");
        broker.assert_fails(&format!("{one} --topics-with-overrides"), "be used with");
    }
}

#[test]
fn a_missing_topic_is_reported_once() {
    let broker = Broker::start("");
    for action in ["describe", "delete", "alter --partitions 2"] {
        let output = broker.try_with(&format!("topics {action} nope"), b"");
        let said = stderr(&output) + &String::from_utf8_lossy(&output.stdout);
        assert_eq!(said.matches("nope").count(), 1, "{said}");
        assert_eq!(output.status.code(), Some(1));
    }
}

#[test]
fn the_lag_includes_partitions_without_a_commit() {
    let broker = broker_with_groups();
    let server = broker.running.address("://");
    let lag = || cells(&broker.run("groups describe g"), &[3, 5]);
    assert_eq!(lag(), "2 1, - 2");
    let plan = br#"{"version":1,"partitions":[{"topic":"t","partition":1,"offset":1}]}"#;
    broker.run_with(
        &format!("delete-records --bootstrap-server {server} --offset-json-file input"),
        plan,
    );
    assert_eq!(lag(), "2 1, - 1");
    let output = broker.try_with("groups describe g -g s", b"");
    assert!(output.status.success(), "{output:?}");
    assert_eq!(stderr(&output).matches("offset in t:1").count(), 2);
    let kafkas = tool(&server, "consumer-groups --describe --group g").unwrap();
    assert_eq!(cells(&kafkas, &[3, 5]), "2 1");
}

#[test]
fn a_group_is_reset_and_deleted() {
    let broker = broker_with_groups();
    for group in ["g", "s"] {
        for (options, old_and_new) in [
            ("--to-latest --dry-run", "2 3, - 2"),
            ("--to-earliest", "2 0, - 0"),
            ("--to-latest", "0 3, 0 2"),
            ("--to-datetime 1d", "3 0, 2 0"),
            ("--to-offset 99 -t t:1", "0 2"),
            ("--to-datetime 2200-01-01", "0 3, 2 2"),
            ("--to-offset 2 -t t", "3 2, 2 2"),
        ] {
            let table = broker.run(&format!("groups reset {group} {options}"));
            assert_eq!(cells(&table, &[2, 3]), old_and_new, "{group} {options}");
        }
    }
    for (line, cause) in [
        ("g", "to-earliest"),
        ("g --to-earliest --to-latest", "can't be used"),
        ("g --to-offset -1", "Cannot parse"),
        (
            "g --to-earliest -t t -t absent",
            "topic absent does not exist",
        ),
        ("g --to-earliest -t t:0,7", "t-7"),
        ("--group= --create -t t --to-latest", "must not be empty"),
        ("absent --to-earliest -t t", "--create"),
    ] {
        broker.assert_fails(&format!("groups reset {line}"), cause);
    }
    assert_eq!(broker.run("consume t -g g -e"), "c\n");
    broker.assert_fails("groups delete absent g", "Deleted group g.");
    assert_eq!(
        broker.run("groups delete g s --if-exists"),
        "Deleted group s.\n"
    );
    assert_eq!(broker.run("groups list").lines().count(), 1);
}

#[test]
fn a_group_with_members_is_not_changed() {
    let broker = broker_with_groups();
    for (group, line) in [
        ("g", "consume t"),
        ("new", "consume t -X group.protocol=consumer"),
        ("s", "console-share-consumer --topic t"),
    ] {
        let mut member = spawn(
            &broker.running.address("://"),
            &format!("{line} --group {group}"),
        );
        member.line();
        let reset = format!("groups reset {group} -t t --to-earliest");
        broker.assert_fails(&reset, "it has members");
        broker.assert_fails(&format!("groups delete {group}"), "it has members");
        assert!(
            broker
                .run(&format!("{reset} --dry-run"))
                .contains("Nothing was changed")
        );
    }
}

#[test]
fn a_refusal_fails_the_command_even_if_nobody_reads_its_output() {
    let cluster = EmbeddedCluster::start(1).unwrap();
    cluster.create_topic("t", Some(1), None, &[]).unwrap();
    let server = cluster.bootstrap_servers();
    tool(&server, "groups reset g --create -t t --to-latest").unwrap();
    for (api, line) in [
        ("OffsetCommit", "groups reset g --to-earliest"),
        ("OffsetFetch", "groups describe g"),
        ("DeleteTopics", "topics delete t"),
    ] {
        let requests = Requests::of(api).count(1);
        cluster
            .fail_requests(requests, "GROUP_AUTHORIZATION_FAILED", When::Before)
            .unwrap();
        let mut command = highwater(&Vec::from_iter(line.split(' ')));
        let (_, closed) = std::io::pipe().unwrap();
        let output = command.args(["-b", &server]).stdout(closed).run_to_end();
        assert_eq!(output.status.code(), Some(1), "{line}: {output:?}");
    }
}

#[test]
fn an_option_wins_over_its_variable_and_one_without_effect_gets_a_warning() {
    let broker = Broker::start("--topic t");
    let server = broker.running.address("://");
    for (line, succeeds) in [
        ("topics list", false),
        ("topics list -F /dev/null", true),
        ("consume t -e", false),
        ("consume t -e --consumer.config /dev/null", true),
        ("produce t -f /dev/null --producer.config /dev/null", true),
    ] {
        let mut command = highwater(&Vec::from_iter(line.split(' ')));
        command.env("HIGHWATER_COMMAND_CONFIG", "absent");
        let output = command.args(["-b", &server]).run_to_end();
        assert_eq!(output.status.success(), succeeds, "{line}: {output:?}");
    }
    for line in ["topics list --topic-id x", "groups describe --shift-by -1"] {
        let output = broker.try_with(line, b"");
        assert!(
            output.status.success() && stderr(&output).contains("has no effect"),
            "{output:?}"
        );
    }
}

#[test]
fn every_tool_names_an_advertised_address_that_does_not_answer() {
    let (_held, closed) = reserve_port();
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    for advertised in [closed, silent.local_addr().unwrap()] {
        let (dir, (_port, server)) = (tempfile::tempdir().unwrap(), reserve_port());
        let line = format!(
            "--topic t --override listeners=PLAINTEXT://{server} --override advertised.listeners=PLAINTEXT://{advertised}"
        );
        let mut command = highwater(&Vec::from_iter(line.split(' ')));
        command.current_dir(dir.path());
        let _broker = Running::start(command);
        let lines = [
            "produce t",
            "consume t",
            "consume t -g g",
            "consume t --timeout-ms 4000",
            "console-consumer --topic t --timeout-ms 4000",
            "groups list",
            "console-producer --topic t",
            "console-share-consumer --topic t",
            "consumer-groups --describe --group g",
            "get-offsets --topic t",
            "log-dirs --describe",
            "broker-api-versions",
        ];
        for child in lines.map(|line| spawn(&server.to_string(), line)) {
            child.until_logged(&format!("Reached {server}, which advertises {advertised}"));
        }
    }
}

#[test]
fn a_reset_outlasts_a_broker_that_fails_meanwhile() {
    let cluster = EmbeddedCluster::start(3).unwrap();
    cluster.create_topic("t", Some(1), Some(3), &[]).unwrap();
    let server = cluster.bootstrap_servers();
    let requests = Requests::of("ListGroups").broker(2).count(1000);
    cluster.disconnect_requests(requests, When::Before).unwrap();
    let mut reset = spawn(&server, "groups reset g --create -t t --to-latest");
    reset.until_logged("trying again");
    cluster.stop_broker(2).unwrap();
    let output = reset.output();
    assert!(output.status.success(), "{output:?}");
    cluster.clear_request_faults();
}

#[test]
fn a_refused_reset_says_which_offsets_it_changed() {
    let broker = Broker::start(
        "--topic t --topic denied --override allow.everyone.if.no.acl.found=true \
         --override authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    );
    broker.run_with("produce t", b"a\n");
    broker.run_with("produce denied", b"a\n");
    broker.run("groups reset g --create -t t -t denied --to-earliest");
    let allow_only_describe = |resource: &str| {
        let line = format!("acls --add --allow-principal User:* --operation Describe {resource}");
        tool(&broker.running.address("://"), &line).unwrap();
    };
    allow_only_describe("--topic denied");
    let said = stderr(&broker.try_with("groups reset g --to-latest", b""));
    assert!(
        said.contains("Only these") && !said.contains("denied"),
        "{said}"
    );
    assert_eq!(cells(&said, &[2, 3]), "0 1");
    broker.assert_fails("groups reset g --to-latest", "Nothing was changed");
    allow_only_describe("--group g");
    broker.assert_fails("groups reset g --to-earliest", "Nothing was changed");
}

#[test]
fn an_offset_whose_record_was_deleted_gets_a_warning() {
    let broker = broker_with_groups();
    let server = broker.running.address("://");
    let delete = format!("delete-records --bootstrap-server {server} --offset-json-file input");
    for (start, is_outside) in [(2, false), (3, true)] {
        let plan = format!(r#"{{"partitions":[{{"topic":"t","partition":0,"offset":{start}}}]}}"#);
        broker.run_with(&delete, plan.as_bytes());
        let said = stderr(&broker.try_with("groups describe g", b""));
        assert_eq!(
            said.contains("t:0 is outside the log"),
            is_outside,
            "{said}"
        );
    }
}
