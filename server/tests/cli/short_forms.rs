//! `produce`, `consume`, `topics list`, `groups describe` and the other short forms.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::process::Output;

use highwater_test_cluster::{EmbeddedCluster, Requests, When};
use serde_json::{Value, json};
use test_kit::wait::until;

use super::child::{RunToEnd as _, Running, program};
use super::process::{highwater, printed, stderr};

pub(super) struct Broker {
    pub(super) running: Running,
    dir: tempfile::TempDir,
}

impl Broker {
    pub(super) fn start(options: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let line = format!("--port 0 --data-dir data {options}");
        let mut command = highwater(&Vec::from_iter(line.split_whitespace()));
        command.current_dir(dir.path());
        let running = Running::start(command);
        Broker { running, dir }
    }

    /// `~` stands for a blank inside an argument.
    pub(super) fn try_with(&self, line: &str, input: &[u8]) -> Output {
        let words = Vec::from_iter(line.split(' ').map(|word| word.replace('~', " ")));
        let mut command = highwater(&Vec::from_iter(words.iter().map(String::as_str)));
        std::fs::write(self.dir.path().join("input"), input).unwrap();
        command.stdin(std::fs::File::open(self.dir.path().join("input")).unwrap());
        command.env("HIGHWATER_BOOTSTRAP_SERVER", self.running.address("://"));
        command.current_dir(self.dir.path()).run_to_end()
    }

    #[track_caller]
    pub(super) fn run_with(&self, line: &str, input: &[u8]) -> String {
        let output = self.try_with(line, input);
        assert!(output.status.success(), "{line}: {}", stderr(&output));
        String::from_utf8(output.stdout).unwrap()
    }

    #[track_caller]
    pub(super) fn run(&self, line: &str) -> String {
        self.run_with(line, b"")
    }

    #[track_caller]
    pub(super) fn assert_fails(&self, line: &str, cause: &str) {
        let output = self.try_with(line, b"x\n");
        assert_eq!(output.status.code(), Some(1), "{line}: {output:?}");
        // Some of Kafka's tools report errors on stdout.
        let said = stderr(&output) + &String::from_utf8_lossy(&output.stdout);
        assert!(said.contains(cause), "{line}: {said}");
    }

    /// What `consume --json` prints, without the timestamps.
    pub(super) fn records(&self, options: &str) -> Vec<Value> {
        let record = |line: &str| {
            let mut record: Value = serde_json::from_str(line).unwrap();
            assert!(
                record
                    .as_object_mut()
                    .unwrap()
                    .remove("timestamp")
                    .unwrap()
                    .is_i64()
            );
            record
        };
        self.run(&format!("consume --json {options}"))
            .lines()
            .map(record)
            .collect()
    }
}

#[test]
fn produce_takes_keys_headers_a_partition_and_a_file() {
    let broker = Broker::start("--topic t:3");
    broker.run_with(
        "produce t -p 2 -K : -H a=b=c -H none",
        "\u{feff}k:v:w\r\n".as_bytes(),
    );
    broker.run_with("produce t -p 2 --whole -k image -f input", b"\xff\r\n\0");
    broker.run_with("produce t -p 2 --raw -K \\t", b"\xfe\tv\r\n");
    let headers = json!([{"key": "a", "value": "b=c"}, {"key": "none", "value": null}]);
    assert_eq!(
        broker.records("t -e"),
        [
            json!({"topic": "t", "partition": 2, "offset": 0, "key": "k", "headers": headers, "value": "v:w"}),
            json!({"topic": "t", "partition": 2, "offset": 1, "key": "image", "headers": [], "value_base64": "/w0KAA=="}),
            json!({"topic": "t", "partition": 2, "offset": 2, "key_base64": "/g==", "headers": [], "value": "v\r"}),
        ]
    );
    broker.assert_fails("produce t -p 3", "has no partition 3");
    broker.assert_fails("produce t -K :", "Line 1 has no key separator");
    broker.assert_fails("produce t -f absent", "Cannot read absent");
    broker.assert_fails(
        "produce t -X max.request.size=10",
        "1 record(s) were not written",
    );
    assert_eq!(broker.records("t -e").len(), 3);
}

#[test]
fn consume_chooses_records_by_count_time_and_filter() {
    let broker = Broker::start("--topic t:3 --topic empty");
    let numbers =
        |from: i32, to: i32| String::from_iter((from..to).map(|n| format!("{{\"n\":{n}}}\n")));
    broker.run_with("produce t -p 1", numbers(0, 200).as_bytes());
    broker.run_with("produce t -p 0", numbers(200, 202).as_bytes());
    let last: Value = serde_json::from_str(&broker.run("consume t -j -p 0 -n 1")).unwrap();
    let since = last["timestamp"].as_i64().unwrap();
    for (options, expected) in [
        ("t -e -p 1", numbers(0, 200)),
        ("t -p 1 -n 2", numbers(0, 2)),
        ("t --last 5", numbers(197, 202)),
        ("t --last 1000", numbers(0, 202)),
        ("t --last 0", String::new()),
        ("t --last 3 -p 1", numbers(197, 200)),
        ("t --last 3 --filter n~<~20", numbers(17, 20)),
        ("t -e --filter N~>=~10~and~n~<~12", numbers(10, 12)),
        ("t -n 1 --filter 199", numbers(199, 200)),
        (&format!("t -e --since {since}"), numbers(200, 202)),
        (&format!("t --last 5 --since {since}"), numbers(200, 202)),
        ("t -e --since 2200-01-01", String::new()),
        ("-t t -p 1 -o 198 -e", numbers(198, 200)),
        ("t -p 1 -X auto.offset.reset=latest -e", String::new()),
        ("empty -e", String::new()),
        ("empty --last 3", String::new()),
    ] {
        assert_eq!(
            broker.run(&format!("consume {options}")),
            expected,
            "{options}"
        );
    }
    assert_eq!(
        broker
            .run("consume --include t.* -e --since 1h")
            .lines()
            .count(),
        202
    );
    broker.assert_fails(
        "consume absent -e",
        "UnknownTopicOrPartitionException: The topic absent does not exist",
    );
    broker.assert_fails(
        "consume absent -e --timeout-ms 2900",
        "UnknownTopicOrPartition",
    );
    broker.assert_fails("consume t -e -p 3", "t-3 does not exist");
    broker.assert_fails("consume t --since yesterday", "expected an age");
    broker.assert_fails("consume t --last 1 -g g", "group");
    assert_eq!(broker.run("topics list"), "empty\nt\n");
}

#[test]
fn the_end_is_found_behind_the_marker_of_a_transaction() {
    let broker = Broker::start("--topic t");
    let server = broker.running.address("://");
    broker.run(&format!(
        "producer-perf-test --bootstrap-server {server} --topic t --num-records 3 --record-size 1 --throughput -1 \
         --transactional-id a"
    ));
    for options in ["-e", "--last 3", "-e -g g"] {
        assert_eq!(
            broker.records(&format!("t {options}")).len(),
            3,
            "{options}"
        );
    }
    assert_eq!(broker.records("t -e -g g").len(), 0);
    let offset_and_lag = |group: &str| {
        let table = broker.run(&format!("groups describe {group}"));
        let row = table.lines().find(|it| it.starts_with(group)).unwrap();
        let cells = Vec::from_iter(row.split_whitespace());
        [cells[3], cells[5]].map(|it| it.parse::<i64>().unwrap())
    };
    assert_eq!(offset_and_lag("g")[1], 0);
    broker.run("consume t -n 1 -g first");
    assert_eq!(offset_and_lag("first")[0], 1);
}

#[test]
fn consumer_and_share_groups_are_listed_and_described_with_their_lag() {
    let broker = Broker::start("--topic t");
    let server = broker.running.address("://");
    broker.run_with("produce t", b"a\nb\nc\n");
    broker.run("consume t -g billing -n 1");
    broker.assert_fails("groups describe absent", "does not exist");
    broker.run(&format!(
        "share-groups --bootstrap-server {server} --reset-offsets --group workers --topic t --to-earliest --execute"
    ));
    let rows = |line: &str| {
        Vec::from_iter(
            broker
                .run(line)
                .lines()
                .map(|it| Vec::from_iter(it.split_whitespace()).join(" ")),
        )
    };
    let has = |line: &str, start: &str| rows(line).iter().any(|row| row.starts_with(start));
    assert!(has("groups list", "billing Classic") && has("groups list", "workers Share"));
    for (group, row) in [
        ("billing", "billing t 0 1 3 2"),
        ("workers", "workers t 0 0 3"),
    ] {
        for line in [&format!("groups describe {group}"), "groups describe"] {
            assert!(has(line, row), "{:?}", rows(line));
        }
    }
}

#[test]
fn a_secured_listener_is_answered_with_what_is_missing() {
    for (options, missing) in [
        ("--tls", "requires TLS"),
        (
            "--sasl a:secret",
            "requires a SASL login: set security.protocol=SASL_PLAINTEXT",
        ),
    ] {
        let broker = Broker::start(options);
        for line in ["produce t", "consume t", "topics list", "groups describe"] {
            broker.assert_fails(line, missing);
        }
        broker.run("topics create t -F data/client.properties");
    }
}

#[test]
fn a_proxy_without_its_broker_is_tried_until_the_timeout() {
    for answer in ["", "HTTP/1.1 503 Service Unavailable\r\n\r\n"] {
        let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = proxy.local_addr().unwrap();
        std::thread::spawn(move || {
            for mut stream in proxy.incoming().flatten() {
                let read = stream.read(&mut [0; 1024]);
                read.and_then(|_| stream.write_all(answer.as_bytes())).ok();
            }
        });
        let mut settings = tempfile::NamedTempFile::new().unwrap();
        writeln!(
            settings,
            "default.api.timeout.ms=500\nrequest.timeout.ms=500"
        )
        .unwrap();
        let error = printed(&format!(
            "topics list -b {address} -F {}",
            settings.path().display()
        ))
        .unwrap_err();
        assert!(
            error.contains("Timed out") && !error.contains("requires"),
            "{error}"
        );
    }
}

/// Runs `consume t -e` with `options`, and does something to the broker before it has read all.
fn consume_around(options: &[&str], meanwhile: impl FnOnce(&Broker)) -> (Broker, Output) {
    let broker = Broker::start("--topic t:2");
    // More than a pipe and one fetch hold, so the consumer waits for this reader.
    let lines = format!("{}\n", "x".repeat(999)).repeat(2000);
    broker.run_with("produce t -p 0", lines.as_bytes());
    let mut command = highwater(&["consume", "t", "-e", "-b", &broker.running.address("://")]);
    let mut child = Running::spawn(command.args(options));
    assert_eq!(child.line().len(), 1000);
    meanwhile(&broker);
    let output = child.output();
    (broker, output)
}

#[test]
fn consume_stops_at_the_end_that_it_found() {
    for options in [&[][..], &["-g", "g"]] {
        let (broker, output) = consume_around(options, |broker| {
            broker.run_with("produce t -p 0", b"late\n");
            broker.run_with("produce t -p 1", b"late\n");
        });
        assert_eq!(
            (output.status.code(), output.stdout.len()),
            (Some(0), 1_999_000)
        );
        if !options.is_empty() {
            assert_eq!(broker.run("consume t -e -g g"), "late\nlate\n");
        }
    }
}

#[test]
fn consume_fails_if_it_cannot_reach_that_end() {
    let has_topic = |broker: &Broker| broker.run("topics list").lines().any(|it| it == "t");
    for options in [&[][..], &["-g", "g", "-X", "auto.commit.interval.ms=1"]] {
        let (broker, output) = consume_around(options, |broker| {
            broker.run("topics delete t");
            until("the topic is gone", || !has_topic(broker));
        });
        let said = stderr(&output);
        assert!(
            said.contains("UnknownTopicOrPartition") && !said.contains("timed out"),
            "{said}"
        );
        assert_eq!((output.status.code(), has_topic(&broker)), (Some(1), false));
    }
    let (_, output) = consume_around(&["--timeout-ms", "5000"], |broker| {
        broker.running.signal("KILL")
    });
    assert_eq!(output.status.code(), Some(1), "{}", stderr(&output));
}

#[test]
fn an_applications_file_does_not_make_consume_take_the_records_of_its_group() {
    let broker = Broker::start("--topic t");
    broker.run_with("produce t", b"a\nb\nc\n");
    std::fs::write(broker.dir.path().join("app"), "group.id=billing\n").unwrap();

    let output = broker.try_with("consume t -e -F app", b"");
    assert_eq!(output.stdout, b"a\nb\nc\n");
    assert!(stderr(&output).contains("add -g billing"), "{output:?}");
    assert_eq!(broker.run("consume t --last 1 -F app"), "c\n");
    assert_eq!(broker.run("consume t -n 1 -g other -F app"), "a\n");
    let streams = "application.id=billing\nauto.offset.reset=latest\n";
    std::fs::write(broker.dir.path().join("streams"), streams).unwrap();
    assert_eq!(broker.run("consume t -e -F streams"), "a\nb\nc\n");
    let output = broker.try_with("consume t -e -X group.id=mine -F streams", b"");
    assert_eq!(output.stdout, b"a\nb\nc\n");
    assert!(
        stderr(&output).contains("-X auto.offset.reset=latest"),
        "{output:?}"
    );

    let tailing = "group.id=billing\nauto.offset.reset=latest\n";
    std::fs::write(broker.dir.path().join("tailing"), tailing).unwrap();
    assert_eq!(broker.run("consume t -e -F tailing"), "a\nb\nc\n");
    let asked = "consume t -e -F tailing -X auto.offset.reset=latest";
    assert_eq!(broker.run(asked), "");

    for (asked, next) in [
        ("-g billing", "a\n"),
        ("-X group.id=billing", "b\n"),
        ("-o stored", "c\n"),
    ] {
        let output = broker.try_with(&format!("consume t -e -n 1 -F app {asked}"), b"");
        assert_eq!(output.stdout, next.as_bytes(), "{asked}");
        assert!(!stderr(&output).contains("add -g"), "{output:?}");
    }
}

#[test]
fn the_command_config_may_be_a_pipe() {
    let broker = Broker::start("--topic t --sasl a:secret");
    broker.run_with("produce t -F data/client.properties", b"a\n");
    broker.run("consume t -g billing -n 1 -F data/client.properties");
    let dir = broker.dir.path();
    std::fs::write(
        dir.join("meta.properties"),
        "directory.id=MkU3OEVBNTcwNTJENDM2Qg",
    )
    .unwrap();
    let client = std::fs::read_to_string(dir.join("data/client.properties")).unwrap();
    let controller = "node.id=7\nprocess.roles=controller\nlog.dirs=.\n\
                      controller.listener.names=C\nlisteners=C://127.0.0.1:0\n";
    let server = broker.running.address("://");
    for (tool, rest, properties, expected) in [
        (
            "groups describe",
            "billing",
            client.as_str(),
            "CURRENT-OFFSET",
        ),
        (
            "metadata-quorum",
            "add-controller --dry-run",
            controller,
            "adding controller 7",
        ),
    ] {
        let line = format!("{tool} --bootstrap-server {server} --command-config /dev/stdin {rest}");
        let (reader, mut writer) = std::io::pipe().unwrap();
        writer.write_all(properties.as_bytes()).unwrap();
        drop(writer);
        let mut command = highwater(&Vec::from_iter(line.split(' ')));
        let output = command.current_dir(dir).stdin(reader).run_to_end();
        let stdout = String::from_utf8_lossy(&output.stdout);
        assert!(stdout.contains(expected), "{line}: {output:?}");
    }
}

/// A cluster of one broker whose topic `t` has `count` records, each printed as 1,000 bytes.
fn cluster_with_records(count: usize) -> EmbeddedCluster {
    let cluster = EmbeddedCluster::start(1).unwrap();
    cluster.create_topic("t", Some(1), None, &[]).unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), format!("{}\n", "x".repeat(999)).repeat(count)).unwrap();
    let (server, path) = (cluster.bootstrap_servers(), file.path().display());
    printed(&format!("produce t -b {server} -f {path}")).unwrap();
    cluster
}

#[test]
fn consume_reaches_the_end_although_a_broker_briefly_does_not_know_the_topic() {
    let cluster = cluster_with_records(3000);
    let fail = |api: &str, count: u32| {
        let requests = Requests::of(api).count(count);
        cluster
            .fail_requests(requests, "UNKNOWN_TOPIC_OR_PARTITION", When::Before)
            .unwrap();
    };
    for options in [&[][..], &["-g", "g", "-X", "auto.commit.interval.ms=1"]] {
        fail("Metadata", 2);
        let mut command = highwater(&["consume", "t", "-e", "-b", &cluster.bootstrap_servers()]);
        let mut child = Running::spawn(command.args(options));
        assert_eq!(child.line().len(), 1000);
        // The full pipe blocks the consumer within the records of its first fetch.
        fail("Fetch", 1);
        fail("Metadata", 2);
        let output = child.output();
        assert_eq!(
            (output.status.code(), output.stdout.len()),
            (Some(0), 2_999_000)
        );
        cluster.wait_for_request_faults().unwrap();
    }
}

#[test]
fn a_member_without_partitions_exits_only_when_the_backlog_is_consumed() {
    let broker = Broker::start("--topic t");
    broker.run_with("produce t", b"a\n");
    let server = broker.running.address("://");
    for (protocol, commits) in [
        ("classic", true),
        ("classic", false),
        ("consumer", true),
        ("consumer", false),
    ] {
        let start = |options: &str| {
            let line = format!(
                "consume t -b {server} -g {protocol}-{commits} -X group.protocol={protocol} --timeout-ms 60000 \
                 -X enable.auto.commit={commits} -X auto.commit.interval.ms=100 {options}"
            );
            let mut command = highwater(&Vec::from_iter(line.split(' ')));
            Running::spawn(&mut command)
        };
        // The range assignor favours the lowest member id, which begins with the client id.
        let mut owner = start("-X client.id=a");
        assert_eq!(owner.line(), "a\n");
        let mut second = start("-X client.id=z -e");
        let waiting = "waiting for an assignment";
        if !commits {
            second.until_logged(waiting);
            owner.signal("TERM");
        }
        let output = second.output();
        let has_owner_stayed = !owner.has_ended();
        drop(owner);
        assert!(output.status.success(), "{protocol}: {output:?}");
        assert!(second.log().matches(waiting).count() <= 1, "{protocol}");
        if commits {
            assert!(has_owner_stayed && output.stdout.is_empty(), "{protocol}");
        } else {
            assert_eq!(output.stdout, b"a\n", "{protocol}");
        }
    }
}

#[test]
fn a_member_warns_if_it_reads_only_some_partitions() {
    let broker = Broker::start("--topic t:2");
    broker.run_with("produce t", b"a\n");
    let server = broker.running.address("://");
    let member = || {
        highwater(&[
            "consume",
            "t",
            "-b",
            &server,
            "-g",
            "g",
            "--timeout-ms",
            "60000",
        ])
    };
    let mut owner = Running::spawn(&mut member());
    assert_eq!(owner.line(), "a\n");
    let output = member().arg("-e").run_to_end();
    drop(owner);
    assert!(output.status.success(), "{output:?}");
    assert!(
        stderr(&output).contains("assigned 1 of 2 partitions"),
        "{output:?}"
    );
}

#[test]
fn consume_fails_if_the_topic_is_recreated() {
    // The new topic ends before the consumer's position, or beyond its end offset.
    for (records, limit) in [(1, "-1"), (3000, "-1"), (3000, "1900")] {
        let (_, output) = consume_around(&["--timeout-ms", "60000", "-n", limit], |broker| {
            broker.run("topics delete t");
            broker.run("topics create t --partitions 2");
            broker.run_with("produce t -p 0", &b"new\n".repeat(records));
        });
        let said = stderr(&output);
        assert!(said.contains("deleted and recreated"), "{said}");
        assert!(!output.stdout.contains(&b'n'));
        assert_eq!(output.status.code(), Some(1));
    }
}

#[test]
fn consume_needs_no_broker_after_its_last_fetch() {
    let cluster = cluster_with_records(1);
    printed(&format!("consume t -e -b {}", cluster.bootstrap_servers())).unwrap();
    assert_eq!(cluster.requests().last().unwrap().api, "Fetch");
}

#[test]
fn a_member_that_times_out_behind_a_killed_owner_names_the_group_and_leaves() {
    let broker = Broker::start("--topic t");
    broker.run_with("produce t", b"a\n");
    let server = broker.running.address("://");
    let mut owner = highwater(&["consume", "t", "-g", "g", "-b", &server]);
    owner.args(["-X", "session.timeout.ms=300000"]);
    let mut owner = Running::spawn(&mut owner);
    assert_eq!(owner.line(), "a\n");
    drop(owner);
    broker.assert_fails(
        "consume t -g g -e --timeout-ms 6000 -X client.id=late",
        "before the group assigned",
    );
    let members = broker.run("groups describe g --members");
    assert!(
        members.contains("console-consumer") && !members.contains("late"),
        "{members}"
    );
}

#[test]
fn consume_does_not_send_a_metadata_request_for_each_topic() {
    const TOPICS: usize = 40;
    let cluster = cluster_with_records(1);
    for index in 0..TOPICS {
        cluster
            .create_topic(&format!("t{index}"), Some(1), None, &[])
            .unwrap();
    }
    let server = cluster.bootstrap_servers();
    cluster.clear_requests();
    printed(&format!("consume --include t.* -e -g g -b {server}")).unwrap();
    let apis = Vec::from_iter(cluster.requests().iter().map(|it| it.api)).join(" ");
    assert!(apis.contains("OffsetCommit"), "{apis}");
    assert!(!apis.contains(&"Metadata ".repeat(TOPICS)), "{apis}");
}

#[test]
fn consume_finds_start_and_end_offsets_with_one_lookup_of_the_leaders() {
    let cluster = cluster_with_records(1);
    let server = cluster.bootstrap_servers();
    for options in ["--last 1", "--since 1h -e"] {
        cluster.clear_requests();
        let output = printed(&format!("consume t -b {server} {options}")).unwrap();
        assert_eq!(output.len(), 1000);
        let apis = Vec::from_iter(cluster.requests().iter().map(|it| it.api)).join(" ");
        assert!(apis.contains("ListOffsets ListOffsets"), "{apis}");
    }
}

#[test]
fn the_commands_of_the_ready_message_work_as_they_stand() {
    for options in ["", "--tls --sasl a:secret"] {
        let mut broker = Broker::start(options);
        let lines = broker.running.lines();
        let script = String::from_iter(lines.skip_while(|it| it != "Try it:\n").skip(1).take(2));
        let output = program("sh").args(["-ec", &script]).run_to_end();
        assert_eq!(output.stdout, b"hello\n", "{script}{output:?}");
    }
}

#[test]
fn each_has_a_help_of_its_own_and_is_completed() {
    let completions = printed("completions bash").unwrap();
    for (name, option) in [
        ("produce", "--whole"),
        ("consume", "--last"),
        ("topics create", "--partitions"),
        ("groups describe", "--members"),
    ] {
        let help = printed(&format!("{name} --help")).unwrap();
        assert!(
            help.contains(&format!("Usage: highwater {name} [OPTIONS] [")),
            "{help}"
        );
        assert!(
            help.contains(option) && help.contains("HIGHWATER_BOOTSTRAP_SERVER"),
            "{help}"
        );
        let case = format!(",{})", name.rsplit(' ').next().unwrap());
        assert!(
            completions.contains(&case) && completions.contains(option),
            "{name}"
        );
    }
}
