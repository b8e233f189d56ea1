//! `--schemas` and `--records`, in each way to start.

use std::io::Write as _;
use std::path::Path;
use std::process::Command;

use highwater_test_cluster::EmbeddedCluster;

use crate::child::{RunToEnd as _, Running, program};
use crate::layout::Layout;
use crate::process::{highwater, printed, reserve_ports, stderr, tool, until_printed};

const SCHEMAS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/shop/schemas");
const RECORDS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/shop/records");

fn start(dir: &Path, options: &str) -> Command {
    let mut command = highwater(&["--port", "0", "--data-dir", "data"]);
    command.args(options.split(' ')).current_dir(dir);
    command
}

fn values(server: &str, topic: &str) -> Vec<String> {
    let lines = printed(&format!("consume {topic} -e -b {server}")).unwrap();
    lines.lines().map(str::to_owned).collect()
}

/// Writes `t.jsonl` with so many numbers and then `last`, and returns the numbers.
fn write_numbers(dir: &Path, count: usize, last: &str) -> Vec<String> {
    let numbers = Vec::from_iter((0..count).map(|it| it.to_string()));
    let lines = numbers
        .iter()
        .map(|it| format!("{{\"value\": \"{it}\", \"headers\": {{\"h\": null}}}}\n"));
    std::fs::write(dir.join("t.jsonl"), String::from_iter(lines) + last).unwrap();
    numbers
}

#[test]
fn the_shop_is_loaded_once_and_again_after_a_topic_is_deleted() {
    let dir = tempfile::tempdir().unwrap();
    for _ in 0..2 {
        let mut command = start(dir.path(), "--schema-registry=0");
        command.args(["--schemas", SCHEMAS, "--records", RECORDS]);
        let broker = Running::start(command);
        let server = broker.address("PLAINTEXT://");
        let counts = ["orders", "orders -p 2", "customers", "products", "_schemas"]
            .map(|it| values(&server, it).len());
        assert_eq!(counts, [12, 4, 6, 4, 5]);
        // Only the schema has this field.
        assert!(values(&server, "customers")[1].contains("\"email\":null"));
        tool(&server, "topics --delete --topic products").unwrap();
        broker.stop();
    }
}

#[test]
fn a_bad_line_stops_the_start_before_anything_is_written() {
    let dir = tempfile::tempdir().unwrap();
    let options = "--topic u:1:1:max.message.bytes=200 --records u=t.jsonl";
    for bad in [
        "{\"value\": ]".to_owned(),
        format!("{{\"value\": \"{:200}\"}}", ""),
    ] {
        write_numbers(dir.path(), 30, &bad);
        let output = start(dir.path(), options).run_to_end();
        assert!(stderr(&output).contains("t.jsonl: Line 31"), "{output:?}");
        assert_eq!(output.status.code(), Some(1));
    }
    let numbers = write_numbers(dir.path(), 20, "");
    let broker = Running::start(start(dir.path(), options));
    assert_eq!(values(&broker.address("://"), "u"), numbers);
}

#[test]
fn an_interrupted_load_goes_on_behind_the_records_of_a_client() {
    let dir = tempfile::tempdir().unwrap();
    // This fits until the leader compresses it, when the lines before it are written.
    let large = String::from_iter('&'..='z');
    let last = format!("{{\"value\": {large:?}}}\n{{\"value\": \"end\"}}");
    let mut expected = write_numbers(dir.path(), 20, &last);
    let options = "--topic t:1:1:max.message.bytes=160:compression.type=snappy --records t.jsonl";
    let said = stderr(&start(dir.path(), options).run_to_end());
    assert!(said.contains("from line 21 on"), "{said}");

    let broker = Running::start(start(dir.path(), "--topic t"));
    let server = broker.address("://");
    tool(
        &server,
        "producer-perf-test --topic t --num-records 1 --record-size 9 --throughput -1",
    )
    .unwrap();
    expected.extend([values(&server, "t").remove(20), large, "end".to_owned()]);
    tool(
        &server,
        "configs --alter --topic t --add-config max.message.bytes=1000",
    )
    .unwrap();
    broker.stop();

    let broker = Running::start(start(dir.path(), options));
    assert_eq!(values(&broker.address("://"), "t"), expected);
}

#[test]
fn health_without_an_http_port_fails_until_the_records_are_loaded() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name);
    let layout = Layout::new(&[2], &[1]);
    let [controller, broker] = [1, 2].map(|id| {
        let file = path(&format!("{id}.properties"));
        let settings = format!(
            "{}\nlog.dirs={id}\ninitial.records=t.jsonl\n",
            layout.properties(id)
        );
        std::fs::write(&file, settings).unwrap();
        file.display().to_string()
    });
    let node = |file: &str| {
        let mut command = highwater(&["start", file, "--cluster-id", "5L6g3nShT-eMCtK--X86sw"]);
        command.current_dir(&dir);
        command
    };
    let numbers = write_numbers(dir.path(), 3, "");
    let _broker = Running::spawn(&mut node(&broker));
    until_printed(|| printed(&format!("health --live {broker}")), &["healthy"]);
    // The broker has found the file and waits for its controller. A pipe in the file's place holds the load up.
    std::fs::rename(path("t.jsonl"), path("records")).unwrap();
    assert!(
        program("mkfifo")
            .arg(path("t.jsonl"))
            .run_to_end()
            .status
            .success()
    );
    let _controller = Running::start(node(&controller));
    let mut pipe = std::fs::File::options()
        .write(true)
        .open(path("t.jsonl"))
        .unwrap();

    let server = layout.broker(2).to_string();
    tool(&server, "topics --list").unwrap();
    let health = format!("health {broker} --timeout-ms 60000");
    let said = printed(&health).unwrap_err();
    assert!(
        said.contains("loading initial.schemas and initial.records"),
        "{said}"
    );

    std::fs::rename(path("records"), path("t.jsonl")).unwrap();
    pipe.write_all(&std::fs::read(path("t.jsonl")).unwrap())
        .unwrap();
    drop(pipe);
    until_printed(|| printed(&health), &["healthy"]);
    assert_eq!(values(&server, "t"), numbers);
}

#[test]
fn three_brokers_with_the_same_settings_load_once() {
    let dir = tempfile::tempdir().unwrap();
    let numbers = write_numbers(dir.path(), 3000, "");
    let (_reserved, address) = reserve_ports(9);
    let (port, server) = (address.port(), address.to_string());
    let options = format!(
        "--port {port} --schema-registry={} --topic t:1:3:max.message.bytes=2000 --records t.jsonl",
        port + 6
    );
    let mut command = highwater(&["cluster", "--schemas", SCHEMAS, "--records", RECORDS]);
    let mut cluster = Running::spawn(command.args(options.split(' ')).current_dir(&dir));
    assert!(
        cluster
            .lines()
            .any(|line| line.contains("brokers is ready"))
    );
    assert_eq!(values(&server, "t"), numbers);
    assert_eq!(
        ["orders", "_schemas"].map(|it| values(&server, it).len()),
        [12, 5]
    );
    cluster.stop();
}

#[test]
fn a_test_cluster_loads_again_after_a_reset() {
    let settings = [
        ("initial.schemas", SCHEMAS),
        ("initial.records", RECORDS),
        ("schema.registry.listeners", "127.0.0.1:0"),
    ];
    let refusal = EmbeddedCluster::start_strict(1, &settings[..2])
        .err()
        .unwrap();
    assert!(refusal.to_string().contains("schema.registry.listeners"));
    let cluster = EmbeddedCluster::start_strict(3, &settings).unwrap();
    let customers = values(&cluster.bootstrap_servers(), "customers");
    assert_eq!(customers.len(), 6);
    cluster.reset().unwrap();
    assert_eq!(values(&cluster.bootstrap_servers(), "customers"), customers);
}

#[test]
fn a_restart_neither_fails_for_a_change_in_the_registry_nor_undoes_it() {
    let dir = tempfile::tempdir().unwrap();
    let (_reserved, registry) = reserve_ports(1);
    let options = format!(
        "--schema-registry={} --schemas t-value.avsc",
        registry.port()
    );
    let restart_with = |schema: &str| {
        std::fs::write(dir.path().join("t-value.avsc"), format!("{schema:?}")).unwrap();
        Running::start(start(dir.path(), &options))
    };
    let schemas = |command: &str| printed(&format!("schemas {command} -r {registry}")).unwrap();
    restart_with("int").stop();
    let broker = restart_with("long");
    schemas("delete t-value 2");
    broker.stop();
    for (schema, said) in [("long", "stays deleted"), ("string", "it is incompatible")] {
        let broker = restart_with(schema);
        broker.until_logged(said);
        assert_eq!(schemas("get t-value").trim(), "\"int\"");
        broker.stop();
    }
}

#[test]
fn a_file_does_not_create_an_internal_topic() {
    let dir = tempfile::tempdir().unwrap();
    write_numbers(dir.path(), 1, "");
    let output = start(dir.path(), "--records __consumer_offsets=t.jsonl").run_to_end();
    assert!(stderr(&output).contains("only brokers write"), "{output:?}");
    assert!(!dir.path().join("data/__consumer_offsets-0").exists());
}

#[test]
fn a_file_that_is_not_in_its_topic_is_skipped_with_a_warning() {
    let dir = tempfile::tempdir().unwrap();
    let numbers = write_numbers(dir.path(), 2, "");
    let broker = Running::start(start(dir.path(), "--topic u --records t.jsonl"));
    let write = "producer-perf-test --topic u --num-records 1 --record-size 9 --throughput -1";
    tool(&broker.address("://"), write).unwrap();
    broker.stop();
    for (count, said) in [(2, "into the topic t earlier"), (3, "has changed since")] {
        write_numbers(dir.path(), count, "");
        let broker = Running::start(start(dir.path(), "--records t.jsonl --records u=t.jsonl"));
        broker.until_logged(said);
        broker.until_logged("a client wrote to the topic u first. To load it");
        assert_eq!(values(&broker.address("://"), "t"), numbers);
        broker.stop();
    }
}

#[test]
fn an_empty_receipt_does_not_mean_that_the_file_has_changed() {
    let dir = tempfile::tempdir().unwrap();
    write_numbers(dir.path(), 2, "");
    Running::start(start(dir.path(), "--records t.jsonl")).stop();
    let files = std::fs::read_dir(dir.path().join("data")).unwrap();
    let mut paths = files.map(|it| it.unwrap().path());
    let receipt = paths.find(|it| it.extension() == Some("done".as_ref()));
    std::fs::write(receipt.unwrap(), "").unwrap();
    let broker = Running::start(start(dir.path(), "--records t.jsonl"));
    broker.until_logged("into the topic t earlier");
    broker.stop();
}

/// Writes the schema `pay.avsc` with these fields.
fn write_schema(dir: &Path, fields: &str) {
    let schema = format!("{{'type': 'record', 'name': 'Pay', 'fields': [{fields}]}}");
    std::fs::write(dir.join("pay.avsc"), schema.replace('\'', "\"")).unwrap();
}

#[test]
fn a_failed_start_stores_no_schema_and_no_other_file() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("pay.jsonl"), r#"{"value": {"cents": 2}}"#).unwrap();
    let options =
        "--schema-registry=0 --schemas pay=pay.avsc --records t.jsonl --records pay.jsonl";
    write_numbers(dir.path(), 1, "");
    write_schema(dir.path(), "{'name': 'cents', 'type': 'string'}");
    let output = start(dir.path(), options).run_to_end();
    assert!(stderr(&output).contains("pay.jsonl: Line 1"), "{output:?}");

    let numbers = write_numbers(dir.path(), 2, "");
    write_schema(dir.path(), "{'name': 'cents', 'type': 'int'}");
    let broker = Running::start(start(dir.path(), options));
    let server = broker.address("PLAINTEXT://");
    assert_eq!(values(&server, "pay"), [r#"{"cents":2}"#]);
    assert_eq!(values(&server, "t"), numbers);
}

#[test]
fn a_saved_file_outlives_its_schema_and_the_default_retention() {
    let dir = tempfile::tempdir().unwrap();
    let options = "--schema-registry=0 --schemas t=pay.avsc --records t.jsonl";
    let cents = "{'name': 'cents', 'type': 'int'}";
    write_schema(
        dir.path(),
        &format!("{cents}, {{'name': 'gone', 'type': 'int'}}"),
    );
    let file = dir.path().join("t.jsonl");
    std::fs::write(
        &file,
        r#"{"timestamp": 1000, "value": {"cents": 5, "gone": 1}}"#,
    )
    .unwrap();
    let broker = Running::start(start(dir.path(), options));
    let server = broker.address("PLAINTEXT://");
    let described = tool(&server, "topics --describe --topic t").unwrap();
    assert!(described.contains("retention.ms=-1"), "{described}");
    std::fs::write(
        &file,
        printed(&format!("consume t -e --json -b {server}")).unwrap(),
    )
    .unwrap();
    broker.stop();

    let anew = |options: &str| {
        std::fs::remove_dir_all(dir.path().join("data")).unwrap();
        start(dir.path(), options)
    };
    write_schema(dir.path(), cents);
    let broker = Running::start(anew(options));
    let server = broker.address("PLAINTEXT://");
    broker.until_logged("encoded by the latest version of t-value");
    broker.until_logged("`gone` is left out");
    let said = printed(&format!(
        "produce t --json -f {} -b {server}",
        file.display()
    ))
    .unwrap_err();
    assert!(said.contains("saved with another schema"), "{said}");
    assert_eq!(values(&server, "t"), [r#"{"cents":5}"#]);
    broker.stop();

    write_schema(dir.path(), "{'name': 'cents', 'type': 'string'}");
    for (options, cause) in [
        (options, "the number 5 does not fit the type string"),
        (&options.replace("t=", ""), "Pass --schemas t-value=FILE"),
    ] {
        let said = stderr(&anew(options).run_to_end());
        assert!(said.contains(cause), "{said}");
    }
}

#[test]
fn a_listed_topic_keeps_old_records_unless_its_entry_has_a_retention() {
    let dir = tempfile::tempdir().unwrap();
    for name in ["t.jsonl", "own.jsonl"] {
        std::fs::write(dir.path().join(name), r#"{"timestamp": 1000, "value": 1}"#).unwrap();
    }
    let said = stderr(&start(dir.path(), "--topic own:retention.ms=5000 --records .").run_to_end());
    assert!(said.contains("older than retention.ms of own,"), "{said}");
    std::fs::write(dir.path().join("own.jsonl"), r#"{"value": 1}"#).unwrap();
    let topics = "t:3,own:retention.ms=5000,unfilled";
    let check = |server: &str| {
        let describe = |name| tool(server, &format!("topics --describe --topic {name}")).unwrap();
        let [kept, own, unfilled] = ["t", "own", "unfilled"].map(describe);
        assert!(
            kept.contains("retention.ms=-1") && kept.contains("PartitionCount: 3"),
            "{kept}"
        );
        assert!(own.contains("retention.ms=5000"), "{own}");
        assert!(!unfilled.contains("retention.ms"), "{unfilled}");
    };
    let broker = Running::start(start(dir.path(), &format!("--topic {topics} --records .")));
    check(&broker.address("PLAINTEXT://"));
    broker.until_logged("into the topic t");
    assert!(!broker.log().contains("older than retention.ms of t,"));

    let settings = [
        ("create.topics", topics),
        ("initial.records", dir.path().to_str().unwrap()),
    ];
    let cluster = EmbeddedCluster::start_strict(3, &settings).unwrap();
    check(&cluster.bootstrap_servers());
}

#[test]
fn records_that_lack_their_topics_schema_get_a_warning() {
    let dir = tempfile::tempdir().unwrap();
    write_schema(dir.path(), "{'name': 'cents', 'type': 'int'}");
    for (name, text) in [
        ("foreign-value.proto", "syntax = 'proto3'; message M {}"),
        (
            "foreign.jsonl",
            r#"{"value": {"cents": 5}, "value_subject": "own-value"}"#,
        ),
        ("own.jsonl", r#"{"value": {"cents": 5}}"#),
        ("text.jsonl", r#"{"value": "hello"}"#),
        ("unbound.jsonl", r#"{"value": {"cents": 5}}"#),
    ] {
        std::fs::write(dir.path().join(name), text).unwrap();
    }
    let options =
        "--schema-registry=0 --schemas . --schemas own=pay.avsc --records . --topic own:2";
    let broker = Running::start(start(dir.path(), options));
    broker.until_logged("pass --schemas unbound=FILE");
    broker.until_logged("no version of the subject foreign-value");
    assert_eq!(broker.log().matches("Line 1: ").count(), 2);
}
