//! Every command names its cluster in the same way, and Kafka's scripts keep their own.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::net::SocketAddr;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Output};

use highwater_host::held_port::HeldPort;
use tempfile::TempDir;

use super::child::RunToEnd as _;
use super::process::{highwater, printed, reserve_port, stderr};
use super::short_forms::Broker;

const SERVER_VARIABLE: &str = "HIGHWATER_BOOTSTRAP_SERVER";
const CONFIG_VARIABLE: &str = "HIGHWATER_COMMAND_CONFIG";

/// The commands that connect to no cluster. `health` asks the node whose settings it is given.
const LOCAL: &str = "start cluster test-cluster drill playground health certs dump-log storage recover-metadata \
                     server-start server-stop link-tools config-docs completions";

/// Each short command, and arguments with which it succeeds in this order.
const SHORT: &[(&str, &str)] = &[
    ("topics create", "new"),
    ("topics alter", "new --partitions 2"),
    ("topics describe", "new"),
    ("topics list", ""),
    ("topics delete", "new"),
    ("produce", "t -f name.avsc"),
    ("consume", "t -e"),
    ("replicas", ""),
    ("groups reset", "g --create -t t --to-earliest"),
    ("groups describe", "g"),
    ("groups list", ""),
    ("groups delete", "g"),
    ("schemas register", "name.avsc --subject name"),
    ("schemas check", "name.avsc --subject name"),
    ("schemas list", ""),
    ("schemas get", "name"),
    ("schemas delete", "name"),
    ("doctor", "--topic t"),
];

/// Each tool, its arguments, and a part of what it prints once it has reached the broker.
#[rustfmt::skip]
const TOOLS: &[(&str, &str, &str)] = &[
    ("producer-perf-test", "--topic t --num-records 1 --throughput -1 --record-size 1", "1 records sent"),
    ("console-producer", "--topic t", ""),
    ("console-consumer", "--topic t --from-beginning --max-messages 1", "total of 1 "),
    ("console-share-consumer", "--topic t --timeout-ms 1", "total of 0 "),
    ("consumer-perf-test", "--topic t --num-records 1", "start.time"),
    ("topics", "--list", "t\n"),
    ("get-offsets", "", "t:0:"),
    ("delete-records", "--offset-json-file offsets.json", "low_watermark: 0"),
    ("consumer-groups", "--list", ""),
    ("share-groups", "--list", ""),
    ("streams-groups", "--list", ""),
    ("groups", "--list", "GROUP"),
    ("transactions", "list", "TransactionalId"),
    ("configs", "--describe --topic t", "configs for topic t"),
    ("acls", "--list", ""),
    ("delegation-tokens", "--describe -F /dev/null", "not allowed"),
    ("rebalance", "", ""),
    ("reassign-partitions", "--list", "No partition reassignments"),
    ("leader-election", "--election-type preferred --all-topic-partitions", ""),
    ("log-dirs", "--describe", "logDirs"),
    ("metadata-quorum", "describe --status", "LeaderId"),
    ("cluster-tool", "cluster-id", "Cluster ID"),
    ("features", "describe", "metadata.version"),
    ("broker-api-versions", "", "Produce"),
];

struct Site {
    _broker: Broker,
    _registry_port: HeldPort,
    registry: SocketAddr,
    server: String,
    dir: TempDir,
}

impl Site {
    fn start() -> Self {
        let (port, registry) = reserve_port();
        let broker = Broker::start(&format!(
            "--topic t --override schema.registry.listeners={registry} --override group.initial.rebalance.delay.ms=0 \
             --override authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer \
             --override super.users=User:ANONYMOUS --override schema.registry.principal=User:ANONYMOUS"
        ));
        let dir = tempfile::tempdir().unwrap();
        let offsets = r#"{"partitions": [{"topic": "t", "partition": 0, "offset": 0}]}"#;
        std::fs::write(dir.path().join("offsets.json"), offsets).unwrap();
        std::fs::write(dir.path().join("name.avsc"), r#""string""#).unwrap();
        Site {
            server: broker.running.address("://"),
            _broker: broker,
            _registry_port: port,
            registry,
            dir,
        }
    }

    fn write(&self, file: &str, text: &str) {
        std::fs::write(self.dir.path().join(file), text).unwrap();
    }

    /// `@` stands for the broker's address, which is also in the variable.
    fn command(&self, line: &str) -> Command {
        let line = line.replace('@', &self.server);
        let mut command = highwater(&Vec::from_iter(line.split_whitespace()));
        command
            .current_dir(&self.dir)
            .env(SERVER_VARIABLE, &self.server);
        command
    }
}

fn said(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &stderr(output)
}

#[track_caller]
fn assert_prints(command: &mut Command, words: &str) {
    let output = command.run_to_end();
    let is_refusal = words == "not allowed";
    assert!(
        output.status.success() != is_refusal && said(&output).contains(words),
        "{command:?}: {output:?}"
    );
}

#[track_caller]
fn assert_refused(command: &mut Command, words: &str) {
    let output = command.run_to_end();
    assert!(
        output.status.code() == Some(1) && said(&output).contains(words),
        "{command:?}: {output:?}"
    );
}

#[test]
fn every_command_of_the_help_is_tried_here_or_connects_to_nothing() {
    let help = printed("--help").unwrap();
    let (_, lists) = help.split_once("Everyday commands").unwrap();
    let (lists, _) = lists.split_once("Common options").unwrap();
    let names = lists
        .lines()
        .filter_map(|line| line.strip_prefix("  ")?.split("  ").next());
    let listed = BTreeSet::from_iter(names.filter(|name| !name.is_empty()));
    let short = SHORT.iter().map(|(name, _)| *name);
    let tools = TOOLS.iter().map(|(name, ..)| *name);
    assert_eq!(listed, short.chain(tools).chain(LOCAL.split(' ')).collect());
}

#[test]
fn every_short_command_takes_b() {
    let site = Site::start();
    for (name, arguments) in SHORT {
        let mut command = site.command(&format!("{name} {arguments} -b @"));
        assert_prints(command.env(SERVER_VARIABLE, "no address"), "");
    }
}

#[test]
fn every_tool_takes_b_and_then_ignores_the_variables_of_another_cluster() {
    let site = Site::start();
    for (name, arguments, words) in TOOLS {
        let mut command = site.command(&format!("{name} {arguments} -b @"));
        command.env(SERVER_VARIABLE, "no address");
        assert_prints(command.env(CONFIG_VARIABLE, "absent"), words);
    }
    for line in [
        "topics --bootstrap-server @ --list",
        "features -b @ describe",
    ] {
        let mut command = site.command(line);
        command.env(SERVER_VARIABLE, "no address");
        assert_prints(command.env(CONFIG_VARIABLE, "absent"), "");
    }
    // The broker's port answers, but is no controller's.
    let mut command = site.command("features --bootstrap-controller @ describe");
    command.env_remove(SERVER_VARIABLE);
    assert_refused(command.env(CONFIG_VARIABLE, "absent"), "ndpoint");
    let both = "features --bootstrap-controller @ describe -b @";
    assert_refused(&mut site.command(both), "can't be used with");
}

#[test]
fn every_tool_without_an_address_reads_the_variables() {
    let site = Site::start();
    for (name, arguments, words) in TOOLS {
        let line = format!("{name} {arguments}");
        assert_prints(&mut site.command(&line), words);
        let mut command = site.command(&line.replace("-F /dev/null", ""));
        assert_refused(command.env(CONFIG_VARIABLE, "absent"), "absent");
    }
    for line in [
        "configs --describe --topic t -F /dev/null",
        "console-producer --topic t --producer.config /dev/null",
        "cluster-tool cluster-id --config /dev/null",
    ] {
        assert_prints(site.command(line).env(CONFIG_VARIABLE, "absent"), "");
    }
    let no_login = "Missing required argument \"[command-config]\"";
    assert_refused(&mut site.command("delegation-tokens --describe"), no_login);
}

#[test]
fn kafkas_scripts_take_neither_b_nor_the_variables() {
    let site = Site::start();
    let line = "--describe --topic t";
    for (more, refusal) in [
        ("", "Missing required argument \"[bootstrap-server]\""),
        ("-b @", "b is not a recognized option"),
    ] {
        let mut as_link = site.command(&format!("{line} {more}"));
        assert_refused(as_link.arg0("kafka-configs.sh"), refusal);
        let mut as_argument = site.command(&format!("kafka-configs.sh {line} {more}"));
        assert_refused(&mut as_argument, refusal);
    }
    let mut features = site.command("kafka-features.sh describe");
    assert_refused(&mut features, "You must specify either");
}

/// The short commands and the tools, each with a part of what it prints.
fn every_line() -> impl Iterator<Item = (String, &'static str)> {
    let short = SHORT.iter().map(|&(name, arguments)| (name, arguments, ""));
    let all = short.chain(TOOLS.iter().copied());
    all.map(|(name, arguments, words)| {
        let arguments = arguments.replace("-F /dev/null", "");
        (format!("{name} {arguments}"), words)
    })
}

#[test]
fn every_command_follows_piped_properties_unless_the_variable_contradicts_them() {
    let site = Site::start();
    let (_held, other) = reserve_port();
    let piped = |line: &str| {
        let (reader, mut writer) = std::io::pipe().unwrap();
        writeln!(writer, "bootstrap.servers={}", site.server).unwrap();
        let mut command = site.command(&format!("{line} -F /dev/stdin"));
        command.stdin(reader);
        command
    };
    let both = format!(
        "name {}, but {SERVER_VARIABLE} names {other}. Choose the cluster with -b",
        site.server
    );
    for (line, words) in every_line() {
        assert_refused(piped(&line).env(SERVER_VARIABLE, other.to_string()), &both);
        assert_prints(piped(&line).env_remove(SERVER_VARIABLE), words);
    }
    assert_prints(&mut piped("topics list"), "t\n");
    let mut command = piped("topics list -b @");
    assert_prints(command.env(SERVER_VARIABLE, other.to_string()), "t\n");
}

#[test]
fn servers_count_under_each_of_their_names() {
    let site = Site::start();
    let (_held, other) = reserve_port();
    site.write("own", &format!("metadata.broker.list={}", site.server));
    site.write("other", &format!("bootstrap.servers={other}"));
    site.write(
        "provided",
        "config.providers=env\n\
         config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n\
         bootstrap.servers=${env:SERVERS}",
    );
    for line in [
        "topics list -F provided",
        "topics list -F other -X metadata.broker.list=@",
        "produce t -f name.avsc --producer.config own",
        "produce t -f name.avsc --producer-property bootstrap.servers=@",
        "consume t -e --consumer.config own",
        "consume t -e --consumer-property bootstrap.servers=@",
        "console-producer --topic t --producer-property bootstrap.servers=@",
        "producer-perf-test --topic t --num-records 1 --throughput -1 --record-size 1 \
         --producer-props bootstrap.servers=@",
    ] {
        let mut command = site.command(line);
        command.env("SERVERS", &site.server);
        assert_refused(command.env(SERVER_VARIABLE, other.to_string()), "with -b");
        assert_prints(command.env_remove(SERVER_VARIABLE), "");
    }
    // The broker's port answers, but is no controller's.
    site.write(
        "controllers",
        &format!("bootstrap.controllers={}", site.server),
    );
    for (line, words) in [
        ("features describe", "ndpoint"),
        ("topics --list", "needs brokers"),
        ("topics list", "needs brokers"),
    ] {
        let mut command = site.command(&format!("{line} -F controllers"));
        assert_refused(command.env_remove(SERVER_VARIABLE), words);
    }
}

#[test]
fn schemas_uses_the_registry_of_the_cluster_that_was_meant() {
    let site = Site::start();
    let (_held, other) = reserve_port();
    site.write(
        "other",
        &format!("bootstrap.servers={other}\nschema.registry.url=http://{other}"),
    );
    assert_refused(&mut site.command("schemas list -F other"), "with -b");
    let mut doubtful = site.command("schemas list -F other -b @");
    assert_refused(&mut doubtful, "with --registry");
    let mut ignoring = site.command("schemas list -b @");
    assert_prints(ignoring.env(CONFIG_VARIABLE, "other"), "");
}

#[test]
fn no_consumer_joins_the_group_of_the_variables_file_unasked() {
    let site = Site::start();
    site.write("app", "group.id=billing");
    for tool in ["console-consumer", "console-share-consumer"] {
        let line = format!("{tool} --topic orders --max-messages 0");
        let mut unasked = site.command(&line);
        assert_refused(unasked.env(CONFIG_VARIABLE, "app"), "--group billing");
    }
    let mut asked =
        site.command("console-consumer --topic orders --max-messages 0 --group billing");
    assert!(
        asked
            .env(CONFIG_VARIABLE, "app")
            .run_to_end()
            .status
            .success()
    );
}

#[test]
fn no_command_uses_the_variables_file_for_other_servers() {
    let site = Site::start();
    let (_held, other) = reserve_port();
    // A command that uses this fails.
    let unusable = "security.protocol=unusable";
    site.write("nameless", unusable);
    site.write("other", &format!("{unusable}\nbootstrap.servers={other}"));
    let of_other = |line: &str| {
        let mut command = site.command(line);
        command
            .env_remove(SERVER_VARIABLE)
            .env(CONFIG_VARIABLE, "other");
        command
    };
    for (line, words) in every_line().filter(|(line, _)| !line.starts_with("delegation")) {
        assert_prints(&mut of_other(&format!("{line} -b @")), words);
    }
    let output = of_other("topics list t -X bootstrap.servers=@").run_to_end();
    assert_eq!(said(&output), "t\n");
    for line in [
        "topics describe absent -b @",
        "topics --describe --topic absent -b @",
    ] {
        assert_refused(&mut of_other(line), "HIGHWATER_COMMAND_CONFIG was ignored");
        let mut command = site.command(line);
        let is_kafkas = line.contains("--describe");
        let words = if is_kafkas { "was ignored" } else { "unusable" };
        assert_refused(command.env(CONFIG_VARIABLE, "nameless"), words);
        command.env(SERVER_VARIABLE, other.to_string());
        assert_refused(&mut command, "add -F nameless");
    }
    let mut command = site.command("topics list -b @");
    command
        .env_remove(SERVER_VARIABLE)
        .env(CONFIG_VARIABLE, "nameless");
    assert_refused(&mut command, "unusable");

    site.write(
        "registry",
        &format!("{unusable}\nschema.registry.url=http://{other}"),
    );
    let mut command = site.command(&format!("schemas list -r http://{}", site.registry));
    assert_prints(command.env(CONFIG_VARIABLE, "registry"), "");
    let mut command = site.command(&format!("schemas list -r http://{other}"));
    assert_refused(command.env(CONFIG_VARIABLE, "registry"), "unusable");
}
