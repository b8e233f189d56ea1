//! Saving and loading records, and what `produce` and `consume` say after a slip.

use std::io::Write as _;

use highwater_test_cluster::{EmbeddedCluster, Requests, When};
use serde_json::{Value, json};
use test_kit::wait::until;

use super::child::{RunToEnd as _, Running};
use super::process::{highwater, printed, stderr};
use super::short_forms::Broker;
use super::short_forms_schemas::{BUILT_IN, broker as broker_with_schemas, register};

impl Broker {
    pub(super) fn short_command(&self, line: &str) -> std::process::Command {
        let mut command = highwater(&Vec::from_iter(line.split(' ')));
        command.args(["--bootstrap-server", &self.running.address("://")]);
        command
    }

    /// Expects this exit code, and each of `texts` once on standard error.
    #[track_caller]
    pub(super) fn assert_says(&self, line: &str, input: &str, code: i32, texts: &[&str]) {
        let output = self.try_with(line, input.as_bytes());
        let said = stderr(&output);
        assert_eq!(output.status.code(), Some(code), "{line}: {said}");
        for text in texts {
            assert_eq!(said.matches(text).count(), 1, "{line}: {text}: {said}");
        }
    }
}

#[test]
fn no_tool_commits_what_it_could_not_write() {
    let broker = Broker::start("--topic t:2");
    // Without a limit, a write fails. With one, the last flush does.
    for partition in 0..2 {
        broker.run_with(
            &format!("produce t -p {partition}"),
            &[&[b'x'; 99][..], b"\n"].concat().repeat(1000),
        );
    }
    let run = |line: &str| broker.short_command(line).run_to_end();
    run("share-groups --reset-offsets --group e --topic t --to-earliest --execute");
    for (line, limit, code) in [
        ("consume t -g a", -1, 1),
        ("consume t -g b -e -X group.protocol=consumer", 5, 1),
        (
            "console-consumer --topic t --from-beginning --group c",
            -1,
            0,
        ),
        (
            "console-consumer --topic t --from-beginning --group d",
            5,
            0,
        ),
        ("console-share-consumer --topic t --group e", -1, 0),
    ] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        // A child of another test has the reading end between its fork and its exec.
        until("the pipe is closed", || (&writer).write(b" ").is_err());
        let mut command = broker.short_command(&format!("{line} --max-messages {limit}"));
        assert_eq!(
            command.stdout(writer).run_to_end().status.code(),
            Some(code),
            "{line}"
        );
        let again = run(&format!("{line} --max-messages 2000 --timeout-ms 30000"));
        assert_eq!(again.stdout.len(), 200_000, "{line}");
    }
    let unprintable = "--value-deserializer org.apache.kafka.common.serialization.LongDeserializer";
    broker.assert_says(&format!("consume t -g f {unprintable}"), "", 1, &[]);
    assert_eq!(broker.run("consume t -e -g f").len(), 200_000);
}

#[test]
fn consume_names_a_missing_topic_and_waits_without_creating_it() {
    let broker = Broker::start("--topic orders");
    let lines = ["-o end", "-p 0", "-g g -X auto.offset.reset=latest"];
    let children =
        lines.map(|it| Running::spawn(&mut broker.short_command(&format!("consume odrers {it}"))));
    for child in &children {
        child.until_logged("The topic odrers does not exist");
    }
    broker.assert_says(
        "produce odrers",
        "a",
        0,
        &["odrers does not exist", "Did you mean orders?"],
    );
    for mut child in children {
        assert_eq!(child.line(), "a\n");
    }
    Running::spawn(&mut broker.short_command("consume orders -p 7"))
        .until_logged("orders-7 does not exist");
    broker.assert_says(
        "consume odrers -e --filter (a~=~1",
        "",
        0,
        &["`)` is missing", "none of the 1"],
    );
}

#[test]
fn produce_says_at_once_that_its_topic_does_not_exist_and_waits_for_it() {
    let broker = Broker::start("--override auto.create.topics.enable=false");
    let mut command = broker.short_command("produce late --max-block-ms 600000");
    let mut producer = Running::spawn(command.stdin(std::process::Stdio::piped()));
    producer.take_stdin().write_all(b"a\n").unwrap();
    producer.until_logged("The topic late does not exist; waiting up to 10 min");
    broker.run("topics create late");
    assert!(producer.wait().0.success());
    assert_eq!(broker.run("consume late -e"), "a\n");
}

#[test]
fn until_ends_each_partition_before_a_time() {
    let broker = Broker::start("--topic t:2");
    let saved = String::from_iter((0..6).map(|hour| {
        let timestamp = 1_769_860_800_000_i64 + hour * 3_600_000;
        format!(
            "{}\n",
            json!({"partition": hour % 2, "timestamp": timestamp, "value": hour.to_string()})
        )
    }));
    broker.run("configs --alter --topic t --add-config retention.ms=-1");
    broker.run_with("produce t --json --as records", saved.as_bytes());
    let read = |options: &str| {
        let mut values = broker
            .run(&format!("consume t -f %s {options}"))
            .into_bytes();
        values.sort_unstable();
        String::from_utf8(values).unwrap()
    };
    assert_eq!(
        read("--since 2026-01-31T13:00 --until 2026-01-31T16:00"),
        "123"
    );
    assert_eq!(read("--last 2 --until 2026-01-31T16:00"), "23");
    assert_eq!(read("-g g --until 2026-01-31T14:00"), "01");
    assert_eq!(read("-g g --until 2999-01-01"), "2345");
    broker.assert_fails("consume t --since 1h --until 2h", "must be later");
    broker.assert_fails("consume t -o e@1h --until 2h", "cannot be used together");
}

#[test]
fn consume_reads_committed_records_and_names_an_open_transaction() {
    let cluster = EmbeddedCluster::start(1).unwrap();
    cluster.create_topic("t", Some(1), None, &[]).unwrap();
    let server = cluster.bootstrap_servers();
    // The size of a value tells which step has written it.
    let producer = |size: usize, options: &str| {
        format!(
            "producer-perf-test --bootstrap-server {server} --topic t --num-records 1 --throughput -1 \
             --record-size {size}{options}"
        )
    };
    let leave_open = |size: usize| {
        cluster
            .hold_requests(Requests::of("EndTxn"), When::Before)
            .unwrap();
        let line = producer(size, " --transactional-id a");
        let running = Running::spawn(&mut highwater(&Vec::from_iter(line.split(' '))));
        cluster.wait_for_held_requests(1).unwrap();
        drop(running);
        cluster.drop_requests().unwrap();
    };
    let consume = |options: &str| {
        let line = format!("consume t -b {server} -f %S {options}");
        let output = highwater(&Vec::from_iter(line.split(' '))).run_to_end();
        assert!(output.status.success(), "{output:?}");
        let is_named = stderr(&output).contains("open transaction, at offset 4 of t-0.");
        (String::from_utf8(output.stdout).unwrap(), is_named)
    };
    printed(&producer(1, "")).unwrap();
    leave_open(2);
    cluster.expire_transaction("a").unwrap();
    printed(&producer(3, "")).unwrap();
    assert_eq!(consume("-e"), ("13".to_owned(), false));
    leave_open(4);
    printed(&producer(5, "")).unwrap();
    for (options, sizes, is_named) in [
        ("-e", "13", true),
        ("-e -g g", "13", true),
        ("--last 2", "13", true),
        ("--since 1h -e", "13", true),
        ("-o e@2999-01-01", "13", true),
        ("-o e@0", "", false),
        ("-n 2", "13", false),
        ("-e --isolation-level read_uncommitted", "12345", false),
        ("-e -X isolation.level=read_uncommitted", "12345", false),
    ] {
        assert_eq!(consume(options), (sizes.to_owned(), is_named), "{options}");
    }
    let kafkas = format!(
        "console-consumer --bootstrap-server {server} --topic t --from-beginning --max-messages 5"
    );
    assert_eq!(printed(&kafkas).unwrap().lines().count(), 5);

    // A start after all records also lies after those that the transaction hides.
    let tails = [("since", "--since 2999-01-01"), ("end", "-o end")].map(|(id, start)| {
        let line = format!("consume t -b {server} -f %S -n 1 -X client.id={id} {start}");
        let tail = Running::spawn(&mut highwater(&Vec::from_iter(line.split(' '))));
        until("the tail has found its start", || {
            let requests = cluster.requests();
            let own = requests
                .iter()
                .filter(|it| it.client_id.as_deref() == Some(id));
            own.skip_while(|it| it.api != "ListOffsets")
                .any(|it| it.api == "Fetch")
        });
        tail
    });
    cluster.expire_transaction("a").unwrap();
    printed(&producer(6, "")).unwrap();
    for mut tail in tails {
        assert_eq!(tail.output().stdout, b"6");
    }
}

#[test]
fn offsets_and_templates_are_those_of_kcat() {
    let broker = Broker::start("--topic t:2:retention.ms=-1");
    let line = |n: i32| {
        format!(
            "{}\n",
            json!({"partition": n / 3, "timestamp": 10 * n, "value": n})
        )
    };
    broker.run_with(
        "produce t --json",
        String::from_iter((0..5).map(line)).as_bytes(),
    );
    for (options, expected) in [
        ("-o beginning", "01234"),
        ("-o end", ""),
        ("-o 1", "124"),
        ("-o -1", "24"),
        ("-o -9 -p 1", "34"),
        ("-o 9", ""),
        ("-o s@10 -o e@40", "123"),
        ("-o stored -g g -o e@20", "01"),
        ("-o stored -g g", "234"),
    ] {
        let mut values = broker
            .run(&format!("consume t -e -f %s {options}"))
            .into_bytes();
        values.sort_unstable();
        assert_eq!(values, expected.as_bytes(), "{options}");
    }
    broker.run_with(
        "produce t -j -p 1 -H b",
        br#"{"key":"k","value":null,"timestamp":7,"headers":{"a":1}}"#,
    );
    let printed = broker.run(r"consume t -e -p 1 -o 2 -f %t%p@%o~%T~%k%K~%s%S~%h%%\x41\n");
    assert_eq!(printed, "t1@2 7 k1 -1 a=1,b=NULL%A\n");
    broker.assert_says("consume t -e -p 0 -o 9", "", 0, &["outside t-0"]);
    let tail = broker.try_with("consume t -o 9 --timeout-ms 2000", b"");
    assert_eq!(tail.stdout, b"");
    broker.assert_fails("consume t -o 1 -g g", "groups reset");
    broker.assert_fails("consume t -f %v", "after %");
}

#[test]
fn a_deleted_offset_means_the_start_unless_a_reset_policy_is_set() {
    let broker = Broker::start("--topic t:1");
    broker.run_with("produce t", b"0\n1\n2\n");
    let server = broker.running.address("://");
    broker.run_with(
        &format!("delete-records --bootstrap-server {server} --offset-json-file input"),
        br#"{"version":1,"partitions":[{"topic":"t","partition":0,"offset":2}]}"#,
    );
    let line = "consume t -e -p 0 -o 1";
    assert_eq!(broker.run(line), "2\n");
    for (reset, expected) in [("earliest", "2\n"), ("latest", "")] {
        let printed = broker.run(&format!("{line} -X auto.offset.reset={reset}"));
        assert_eq!(printed, expected, "{reset}");
    }
}

#[test]
fn a_reader_that_a_deletion_overtakes_says_so_and_prints_what_is_left() {
    let cluster = EmbeddedCluster::start(1).unwrap();
    let server = cluster.bootstrap_servers();
    for (topic, start) in [("a", "-o beginning"), ("b", "-o 1"), ("c", "-o 1 -p 0")] {
        let dir = tempfile::tempdir().unwrap();
        let (input, offsets) = (dir.path().join("input"), dir.path().join("offsets"));
        let kept = json!({"partitions": [{"topic": topic, "partition": 0, "offset": 2}]});
        std::fs::write(&input, "0\n1\n2\n").unwrap();
        std::fs::write(&offsets, kept.to_string()).unwrap();
        cluster.create_topic(topic, Some(1), None, &[]).unwrap();
        let command = |line: &str| {
            let mut command = highwater(&Vec::from_iter(line.split(' ')));
            command.args(["-b", &server]);
            command
        };
        let produced = command(&format!("produce {topic}"))
            .arg("-f")
            .arg(&input)
            .run_to_end();
        assert!(produced.status.success(), "{produced:?}");

        let fetch = Requests::of("Fetch").topic(topic);
        cluster.hold_requests(fetch, When::Before).unwrap();
        let output = std::thread::scope(|scope| {
            let reader =
                scope.spawn(|| command(&format!("consume {topic} -e {start}")).run_to_end());
            cluster.wait_for_held_requests(1).unwrap();
            let mut delete = command("delete-records");
            let deleted = delete.arg("--offset-json-file").arg(&offsets).run_to_end();
            cluster.clear_request_faults();
            assert!(deleted.status.success(), "{deleted:?}");
            reader.join().unwrap()
        });
        assert_eq!(output.stdout, b"2\n", "{start}");
        assert!(
            stderr(&output).contains("continuing at its start"),
            "{output:?}"
        );
    }
}

#[test]
fn a_load_says_what_differs_and_where_it_stopped() {
    let broker = Broker::start("--topic t:2:retention.ms=-1 --topic fresh");
    let saved = "{\"partition\":5,\"timestamp\":9,\"value\":\"a\"}\n".repeat(2);
    broker.assert_says("produce t -j", &saved, 0, &["no partition 5"]);
    assert_eq!(broker.run("consume t -e -f %p%T%s"), "19a19a");
    let output = broker.try_with(
        "produce fresh -j --ignore partition,timestamp",
        saved.as_bytes(),
    );
    assert_eq!(stderr(&output), "2 record(s) were written.\n");
    assert_eq!(broker.run("consume fresh -e --since 1h"), "a\na\n");
    broker.assert_says(
        "produce t",
        &broker.run("consume t -e -j"),
        0,
        &["add --json"],
    );

    broker
        .run("topics create small --config max.message.bytes=1000 --config cleanup.policy=compact");
    let good = "{\"key\":1,\"value\":1}\n".repeat(500);
    for (bad, cause) in [
        (json!({"key": 1, "vlaue": 1}), "vlaue"),
        (json!({"value": 1}), "compacted"),
        (
            json!({"key": 1, "value": 1, "timestamp": i64::MAX}),
            "after.max.ms",
        ),
        (
            json!({"key": 1, "value": "x".repeat(1000)}),
            "RecordTooLarge",
        ),
    ] {
        let texts = ["Line 501: ", cause, "\n500 record(s) were written."];
        broker.assert_says("produce small -j", &format!("{good}{bad}"), 1, &texts);
    }
}

#[test]
fn produce_warns_of_records_that_consumers_with_a_schema_cannot_read() {
    let broker = broker_with_schemas(BUILT_IN);
    let field = |name, kind, logical| json!({"name": name, "type": ["null", {"type": kind, "logicalType": logical}], "default": null});
    let fields = [
        field("id", "string", "uuid"),
        field("at", "long", "timestamp-millis"),
        field("time", "int", "time-millis"),
    ];
    let schema = json!({"type": "record", "name": "R", "fields": fields});
    register(&broker, "t-value", 2, "AVRO", &schema.to_string());
    broker.assert_says("produce t", "{}\n{}", 0, &["--schema t-value"]);
    broker.assert_says(
        "produce t -j",
        r#"{"value":"{}"}"#,
        0,
        &["--schema t-value"],
    );
    for (name, bad, good) in [
        ("id", json!("order-1"), json!(uuid::Uuid::max().to_string())),
        (
            "at",
            json!(253_402_300_800_000_i64),
            json!(253_402_300_799_999_i64),
        ),
        ("time", json!(-1), json!(86_399_999)),
    ] {
        let texts = ["logical types", &format!("`{name}`")];
        broker.assert_says(
            "produce t --schema t-value",
            &json!({name: bad}).to_string(),
            0,
            &texts,
        );
        let output = broker.try_with(
            "produce t -j",
            json!({"value": {name: good}}).to_string().as_bytes(),
        );
        assert_eq!(stderr(&output), "1 record(s) were written.\n");
        assert_eq!(broker.records("t --last 1")[0]["value_schema_id"], 2);
    }
}

#[test]
fn an_edit_wins_over_the_original_bytes_and_an_unknown_schema_is_refused() {
    let broker = broker_with_schemas(BUILT_IN);
    let proto = "syntax = \"proto3\"; message A {} message B { int32 a = 1; int32 b = 2; }";
    register(&broker, "proto", 2, "PROTOBUF", proto);
    let b_before_a = "\0\0\0\0\x02\x02\x02\x10\x02\x08\x01";
    broker.run_with("produce t --whole", b_before_a.as_bytes());
    let mut line: Value = broker.run("consume t -e -j").parse().unwrap();
    for (a, expected) in [(1, b_before_a), (7, "\0\0\0\0\x02\x02\x02\x08\x07\x10\x02")] {
        line["value"]["a"] = a.into();
        broker.run_with(
            "produce copy -j",
            line.to_string().replace(':', ": ").as_bytes(),
        );
        assert_eq!(
            broker.run("consume copy --last 1 --no-decode -f %s"),
            expected
        );
    }
    line["value_schema_guid"] = uuid::Uuid::max().to_string().into();
    broker.assert_says(
        "produce copy -j",
        &line.to_string(),
        1,
        &["Line 1: this cluster has no schema"],
    );
    broker.assert_says("produce copy -j --schema proto", &line.to_string(), 0, &[]);
}

#[test]
fn a_saved_protobuf_record_stays_its_message_when_another_becomes_the_first() {
    let broker = broker_with_schemas(BUILT_IN);
    let proto = |names: &[&str]| {
        let message = |name| format!("message {name} {{ int32 a = 1; int32 b = 2; }}");
        let messages = String::from_iter(names.iter().map(message));
        format!("syntax = 'proto3'; package shop; {messages}")
    };
    register(&broker, "old", 2, "PROTOBUF", &proto(&["Order"]));
    register(
        &broker,
        "copy-value",
        3,
        "PROTOBUF",
        &proto(&["Customer", "Order"]),
    );
    register(&broker, "other-value", 4, "PROTOBUF", &proto(&["Customer"]));
    register(&broker, "json", 5, "JSON", "{}");
    broker.run("topics create other");
    // The second has its fields in an unusual order, so its line has the original bytes too.
    for record in [
        "\0\0\0\0\x02\0\x08\x01\x10\x02",
        "\0\0\0\0\x02\0\x10\x02\x08\x01",
    ] {
        broker.run_with("produce t --whole", record.as_bytes());
        let mut line: Value = broker.run("consume t --last 1 -j").parse().unwrap();
        line["value_schema_guid"] = uuid::Uuid::max().to_string().into();
        let saved = line.to_string();
        broker.assert_says("produce copy -j", &saved, 0, &[]);
        let copy: Value = broker.run("consume copy --last 1 -j").parse().unwrap();
        assert_eq!(copy["value_schema_message"], "Order");
        assert_eq!(copy["value"], json!({"a": 1, "b": 2}));

        broker.assert_says("produce other -j", &saved, 1, &["the message Order"]);
        let first = ["the schema's first message, Customer"];
        broker.assert_says("produce other -j --schema other-value", &saved, 0, &first);
        broker.assert_says("produce other -j --schema json", &saved, 0, &[]);

        // Release 0.1.22 did not name a first message.
        line.as_object_mut().unwrap().remove("value_schema_message");
        for command in ["produce copy -j", "produce copy -j --schema copy-value"] {
            broker.assert_says(command, &line.to_string(), 0, &first);
        }
    }
}

#[test]
fn a_signal_ends_produce_although_nothing_is_acknowledged() {
    let cluster = EmbeddedCluster::start(1).unwrap();
    let all = Requests::of("Produce").count(1_000_000);
    cluster
        .fail_requests(all, "NOT_LEADER_OR_FOLLOWER", When::Before)
        .unwrap();
    let mut command = highwater(&["produce", "t", "-j", "-b", &cluster.bootstrap_servers()]);
    let mut child = Running::spawn(command.stdin(std::process::Stdio::piped()));
    child.take_stdin().write_all(b"{\"value\":1}\n").unwrap();
    until("it is sent", || {
        cluster.requests().iter().any(|it| it.api == "Produce")
    });
    child.signal("TERM");
    let output = child.output();
    let said = stderr(&output);
    assert!(
        said.contains("Waiting for") && said.contains("1 record(s) were not acknowledged"),
        "{said}"
    );
    assert_eq!(output.status.code(), Some(143));
}
