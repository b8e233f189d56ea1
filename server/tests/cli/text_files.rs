//! Files as Windows PowerShell saves them, given to the broker and to each tool that takes one.

use std::path::Path;

use super::child::{RunToEnd as _, Running};
use super::node::Node;
use super::process::{highwater, stderr, tool};

const ENV_PROVIDER: &str = "config.providers=env\n\
    config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider";

/// Writes `text` in UTF-16 with a byte-order mark; the path.
fn saved(dir: &Path, text: &str) -> String {
    let text = format!("\u{feff}{}\r\n", text.replace('\n', "\r\n"));
    let bytes: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let path = dir.join("saved");
    std::fs::write(&path, bytes).unwrap();
    path.display().to_string()
}

#[test]
fn a_broker_takes_its_settings_and_keeps_its_secrets() {
    let dir = tempfile::tempdir().unwrap();
    let text = "\u{a0}num.partitions=${env:COUNT}\nbroker.rack=a  # the rack\nssl.key.password=${env:SECRET}";
    let file = saved(dir.path(), &format!("{text}\n{ENV_PROVIDER}"));
    let mut command = highwater(&[
        "start",
        &file,
        "--override",
        "listeners=PLAINTEXT://127.0.0.1:0",
    ]);
    command.current_dir(&dir).envs([
        ("COUNT", "7"),
        ("SECRET", "s3cret"),
        ("HIGHWATER_LOG", "debug"),
    ]);
    let mut running = Running::start(command);
    let server = running.address("PLAINTEXT://");
    let settings = tool(&server, "configs --describe --broker 1 --all").unwrap();
    assert!(settings.contains(" num.partitions=7 "), "{settings}");
    let refusal = tool(
        &server,
        "configs --alter --broker 1 --add-config max.connections=${env:SECRET}",
    )
    .unwrap_err();
    running.signal("TERM");
    let (_, log) = running.wait();
    assert!(
        log.contains("saved, line 2: broker.rack: a comment needs its own line"),
        "{log}"
    );
    for text in [settings, refusal, log] {
        assert!(!text.contains("s3cret"), "{text}");
    }
}

#[test]
fn every_tool_reads_its_file() {
    let (dir, broker) = (
        tempfile::tempdir().unwrap(),
        Node::start(&[("offsets.topic.num.partitions", "1")]),
    );
    let server = broker.bootstrap_servers();
    tool(&server, "topics --create --topic t").unwrap();
    let json = "{\"partitions\":[\n\u{a0}{\"topic\":\"t\",\"partition\":0,\"offset\":2,\"replicas\":[1]}]}";
    for (line, text, expected) in [
        (
            "producer-perf-test --topic t --num-records 5 --throughput -1 --payload-file",
            "é",
            "5 records sent",
        ),
        (
            "console-consumer --topic t --partition 0 --offset 0 --max-messages 1 --formatter-config",
            "print.offset=true",
            "Offset:0\té",
        ),
        (
            "configs --alter --topic t --add-config-file",
            "retention.ms=123456789",
            "Completed",
        ),
        (
            "configs --describe --topic t --command-config",
            "client.id=a",
            "retention.ms=123456789",
        ),
        (
            "delete-records --offset-json-file",
            json,
            "low_watermark: 2",
        ),
        (
            "leader-election --election-type preferred --path-to-json-file",
            json,
            "t-0",
        ),
        (
            "reassign-partitions --verify --reassignment-json-file",
            json,
            "t-0 is completed",
        ),
        (
            "consumer-groups --reset-offsets --group g --dry-run --export --from-file",
            "sep=;\nt;0;3;",
            "t,0,3",
        ),
    ] {
        let output = tool(&server, &format!("{line} {}", saved(dir.path(), text))).expect(line);
        assert!(output.contains(expected), "{line}: {output}");
    }
    for (line, text) in [
        (
            "topics --list --command-config",
            "\nrequest.timeout.ms=5000 # short",
        ),
        (
            "configs --alter --topic t --add-config-file",
            "\nretention.ms=5 # short",
        ),
        ("delete-records --offset-json-file", "\n// none\n{}"),
    ] {
        let error = tool(&server, &format!("{line} {}", saved(dir.path(), text))).expect_err(line);
        assert!(
            error.contains("saved, line 2") && error.contains("comment"),
            "{error}"
        );
    }
    let mut reset = highwater(&[
        "consumer-groups",
        "--reset-offsets",
        "--group",
        "g",
        "--dry-run",
    ]);
    reset.args([
        "--bootstrap-server",
        &server,
        "--from-file",
        &saved(dir.path(), "t,0,3\nTotal,0,3"),
    ]);
    let error = stderr(&reset.run_to_end());
    assert!(
        error.contains("saved, line 2: there is no topic Total"),
        "{error}"
    );
}

#[test]
fn a_client_resolves_references_and_does_not_show_the_result() {
    let (dir, broker) = (tempfile::tempdir().unwrap(), Node::start(&[]));
    let (file, server) = (saved(dir.path(), ENV_PROVIDER), broker.bootstrap_servers());
    let produce = |key: &str, value: &str| {
        let mut command = highwater(&[
            "console-producer",
            "--topic",
            "t",
            "--bootstrap-server",
            &server,
        ]);
        command.args([
            "--command-config",
            &file,
            "--command-property",
            &format!("{key}=${{env:V}}"),
        ]);
        let output = command.env("V", value).run_to_end();
        (output.status.success(), stderr(&output))
    };
    for (key, value) in [
        ("acks", "all"),
        ("linger.ms", "1"),
        ("enable.idempotence", "True"),
        ("security.protocol", "PLAINTEXT"),
    ] {
        assert_eq!(produce(key, value), (true, String::new()));
        let (is_done, error) = produce(key, "s3cret");
        assert!(
            !is_done && error.contains("${env:V}") && !error.contains("s3cret"),
            "{error}"
        );
    }
}
