//! Kafka's scripts for a node, called from a shell. The expected texts are those of Apache Kafka 4.4.0.

use std::fs;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::process::Command;

use highwater_host::held_port::HeldPort;
use tempfile::TempDir;
use test_kit::wait::until;

use crate::child::{RunToEnd as _, Running, program};
use crate::process::{highwater, reserve_port, run, stderr};

const FORMAT: &str = "bin/kafka-storage.sh format -c server.properties";
const INFO: &str = "bin/kafka-storage.sh info -c server.properties";
const START: &str = "bin/kafka-server-start.sh";
const STOP: &str = "bin/kafka-server-stop.sh";

/// A directory with `bin` and Kafka's shipped settings, on ports of its own.
struct Installation {
    dir: TempDir,
    broker: String,
    controller: String,
    _ports: [HeldPort; 2],
}

impl Installation {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let bin = dir.path().join("bin");
        assert!(run(&["link-tools", bin.to_str().unwrap()]).status.success());
        let ((first, broker), (second, controller)) = (reserve_port(), reserve_port());
        let (broker, controller) = (broker.to_string(), controller.to_string());
        let settings = include_str!("kraft_single_node.properties")
            .replace("localhost", "")
            .replace(":9092", &broker)
            .replace(":9093", &controller)
            .replace("/tmp/kraft-combined-logs", "data");
        fs::write(
            dir.path().join("server.properties"),
            settings + "http.listeners=\n",
        )
        .unwrap();
        Self {
            dir,
            broker,
            controller,
            _ports: [first, second],
        }
    }

    fn shell(&self, line: &str) -> Command {
        let mut shell = program("sh");
        shell
            .args(["-c", line])
            .current_dir(&self.dir)
            .env_remove("LOG_DIR")
            .env_remove("SIGNAL")
            .env_remove("HIGHWATER_LOG")
            .env("HIGHWATER_PID_DIR", "pids")
            .env("BROKER", &self.broker)
            .env("CONTROLLER", &self.controller)
            // Kafka's scripts do not look at these.
            .env("KAFKA_NODE_ID", "none")
            .env("CLUSTER_ID", "another");
        shell
    }

    /// Standard output, then standard error.
    #[track_caller]
    fn exits(&self, code: i32, line: &str) -> String {
        let output = self.shell(line).run_to_end();
        let text = String::from_utf8_lossy(&output.stdout).into_owned() + &stderr(&output);
        assert_eq!(output.status.code(), Some(code), "{line}: {text}");
        text
    }

    fn set(&self, setting: &str) {
        self.exits(0, &format!("echo {setting} >> server.properties"));
    }

    fn start(&self) -> Running {
        Running::start(self.shell(&format!("exec {START} server.properties")))
    }

    fn wait_until(&self, line: &str) {
        until(line, || self.shell(line).run_to_end().status.success());
    }
}

impl Drop for Installation {
    fn drop(&mut self) {
        // The daemon of a test that failed.
        self.shell(STOP).env("SIGNAL", "KILL").run_to_end();
    }
}

#[test]
fn the_quick_start_runs() {
    let kafka = Installation::new();
    let id = kafka.exits(0, "bin/kafka-storage.sh random-uuid");
    assert_eq!(id.trim().len(), 22);
    let formatted = kafka.exits(0, &format!("{FORMAT} --standalone -t {id}"));
    let expected =
        "\nFormatting dynamic metadata voter directory data with metadata.version 4.4-IV2.\n";
    assert!(formatted.ends_with(expected), "{formatted}");
    let start = format!("{START} -daemon server.properties --override num.partitions");
    assert!(
        kafka
            .exits(1, &format!("{start}=x"))
            .contains("num.partitions")
    );
    assert_eq!(kafka.exits(0, &format!("{start}=2")), "");
    kafka.wait_until("grep -q 'is ready' logs/kafkaServer.out");

    let tool = |line: &str| kafka.exits(0, &format!("{line} --bootstrap-server $BROKER"));
    assert_eq!(
        tool("bin/kafka-cluster.sh cluster-id"),
        format!("Cluster ID: {id}")
    );
    tool("bin/kafka-topics.sh --create --topic events");
    assert!(tool("bin/kafka-topics.sh --describe --topic events").contains("PartitionCount: 2"));
    tool("echo first | bin/kafka-console-producer.sh --topic events");
    let read =
        tool("bin/kafka-console-consumer.sh --topic events --from-beginning --max-messages 1");
    assert!(read.starts_with("first\n"), "{read}");

    assert_eq!(kafka.exits(0, STOP), "");
    kafka.wait_until("test -z \"$(ls pids)\"");
    kafka.exits(0, "grep -q stopped logs/server.log");
    assert_eq!(kafka.exits(1, STOP), "No kafka server to stop\n");
}

#[test]
fn any_text_is_a_cluster_id() {
    for id in [
        "MkU3OEVBNTcwNTJENDM2Qk",
        "",
        "-a",
        " \"my\" id:é🌊\\=\nnode.id=2 ",
    ] {
        let kafka = Installation::new();
        let format = format!("{FORMAT} -s -g --cluster-id='{id}'");
        kafka.exits(0, &format);
        let _node = kafka.start();
        for bootstrap in ["-b $BROKER", "-C $CONTROLLER"] {
            let told = kafka.exits(0, &format!("bin/kafka-cluster.sh cluster-id {bootstrap}"));
            assert_eq!(told, format!("Cluster ID: {id}\n"));
        }
        assert_eq!(
            kafka.exits(0, &format),
            "All of the log directories are already formatted.\n"
        );
    }
}

#[test]
fn a_config_provider_sees_the_variables_that_set_no_keys() {
    let kafka = Installation::new();
    kafka.set("config.providers=env");
    kafka.set(
        "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
    );
    kafka.set("'log.dirs=${env:KAFKA_DATA}'");
    let told = kafka.exits(1, &format!("KAFKA_DATA=there {INFO}"));
    assert_eq!(told, "Found problem:\n  there does not exist\n\n");
}

#[test]
fn a_refused_format_writes_nothing() {
    let kafka = Installation::new();
    let refused = |options: &str, expected: &str| {
        let text = kafka.exits(1, &format!("{FORMAT} -t a {options}"));
        assert!(text.starts_with(expected), "{text}");
    };
    refused("", "Because controller.quorum.voters is not set");
    refused("-s -r 9.9", "Unknown metadata.version '9.9'.");
    refused("-s -f x=1", "Unsupported feature: x.");
    refused("-s -f streams.version=2", "No feature:streams.version with");
    refused("-s -f kraft.version=0", "Cannot set kraft.version to 0");
    refused(
        "-s -f transaction.version=3",
        "No feature:transaction.version with feature level 3",
    );
    refused("-s -S x", "Failed to find equals sign in SCRAM argument");
    kafka.set("controller.quorum.voters=1@$CONTROLLER");
    refused("-s", "You cannot specify controller.quorum.voters");
    assert_eq!(
        kafka.exits(1, INFO),
        "Found problem:\n  data does not exist\n\n"
    );
}

#[test]
fn a_new_cluster_has_the_feature_levels_that_it_was_formatted_with() {
    for (options, levels) in [
        ("", ["1", "2", "1", "2"]),
        ("-f transaction.version=0", ["1", "2", "1", "0"]),
        (
            "-f group.version=0 -f share.version=1",
            ["0", "1", "1", "2"],
        ),
        ("-f streams.version=0", ["1", "2", "0", "2"]),
        ("-r 3.9", ["0", "0", "0", "0"]),
        ("-r 3.9 -f transaction.version=1", ["0", "0", "0", "1"]),
    ] {
        let kafka = Installation::new();
        kafka.exits(0, &format!("{FORMAT} -s -t a {options}"));
        let _node = kafka.start();
        let listed = kafka.exits(
            0,
            "bin/kafka-transactions.sh --bootstrap-server $BROKER list",
        );
        assert_eq!(
            listed,
            "TransactionalId\tCoordinator\tProducerId\tTransactionState\t\n"
        );
        let rows = kafka.exits(
            0,
            "bin/kafka-features.sh --bootstrap-server $BROKER describe | grep -e group -e share -e streams -e transaction",
        );
        let found = rows.lines().filter_map(|row| row.split_whitespace().nth(7));
        assert_eq!(Vec::from_iter(found), levels, "{options}");
    }
}

#[test]
fn a_directory_is_added_beside_a_formatted_one() {
    let kafka = Installation::new();
    let format = |code, options: &str| kafka.exits(code, &format!("{FORMAT} -s {options}"));
    assert!(format(0, "-t a -r 4.0 -f group.version=0").contains("4.0-IV3 is not supported"));
    let before = kafka.exits(0, INFO);
    assert!(before.starts_with("Found log directory:\n  data\n\nFound metadata: {cluster.id=a, "));
    kafka.set("log.dirs=data,more");
    assert!(format(1, "-t a").starts_with("Log directory data is already formatted."));
    assert!(format(1, "-t b -g").ends_with("Expected b, but read a\n"));
    assert!(format(0, "-t a -g").contains(")\nFormatting data directory more with"));
    let after = before.replace("directory:\n  data", "directories:\n  data\n  more");
    assert_eq!(kafka.exits(0, INFO), after);
}

#[test]
fn a_daemon_starts_right_after_a_stop_and_not_beside_another() {
    let kafka = Installation::new();
    let start = format!("{START} -daemon server.properties");
    kafka.exits(0, &start);
    let refused = kafka.exits(1, &start);
    assert!(refused.contains("the daemon has ended"), "{refused}");
    kafka.exits(0, &format!("{STOP} && {start}"));
    kafka.exits(0, "bin/kafka-topics.sh --bootstrap-server $BROKER --list");
    kafka.exits(0, STOP);
    let printed = kafka.exits(0, "cat logs/kafkaServer.out");
    assert_eq!(printed.matches("Kafka Server started").count(), 1);
}

#[test]
fn only_selected_nodes_that_hold_their_pid_file_are_stopped() {
    let kafka = Installation::new();
    let mut node = kafka.start();
    for other in ["--node-id=2", "--process-role=broker"] {
        kafka.exits(0, &format!("SIGNAL=KILL {STOP} {other}"));
    }
    kafka.exits(0, &format!("{STOP} --process-role=broker,controller"));
    assert_eq!(node.wait().0.code(), Some(0));

    let mut node = kafka.start();
    kafka.exits(
        0,
        &format!("cp pids/*.pid left && SIGNAL=9 {STOP} --node-id=1"),
    );
    assert_eq!(node.wait().0.signal(), Some(9));

    // As if a node that was started in another way had got the pid of the killed one.
    let mut command = highwater(&["start", "server.properties"]);
    command.current_dir(&kafka.dir);
    let other = Running::start(command);
    let pid = other.pid();
    kafka.exits(
        0,
        &format!("mv left pids/{pid}-a.pid && echo {pid} > pids/foreign.pid"),
    );
    kafka.exits(1, &format!("SIGNAL=KILL {STOP}"));
    assert_eq!(kafka.exits(0, "ls pids"), "foreign.pid\n");
    other.stop();

    let refused = kafka.exits(1, &format!("chmod 777 pids; {STOP}"));
    assert!(refused.contains("everybody may write"), "{refused}");
}

#[test]
fn features_and_endpoints_are_described_and_changed() {
    const ELR: &str = "eligible.leader.replicas.version";
    let kafka = Installation::new();
    let _node = kafka.start();
    let features = |code, command: &str| {
        kafka.exits(
            code,
            &format!("bin/kafka-features.sh --bootstrap-server $BROKER {command}"),
        )
    };
    let has_level = |level: i16| {
        features(0, "describe").starts_with(&format!(
            "Feature: {ELR}          SupportedMinVersion: 0                SupportedMaxVersion: 1                \
             FinalizedVersionLevel: {level}                Epoch: "
        ))
    };
    let change = |command: &str| features(0, &command.replace("ELR", ELR)).replace(ELR, "ELR");
    assert_eq!(
        change("downgrade --feature ELR=0 --dry-run"),
        "ELR can be downgraded to 0.\n"
    );
    assert!(has_level(1));
    assert_eq!(change("disable --feature ELR"), "ELR was disabled.\n");
    assert!(has_level(0));
    assert_eq!(
        change("upgrade --feature ELR=1"),
        "ELR was upgraded to 1.\n"
    );
    let refused = features(1, "upgrade --feature a=1");
    assert!(refused.starts_with("Could not upgrade a to 1. The update failed"));
    assert!(refused.ends_with("\n1 out of 1 operation(s) failed.\n"));
    kafka.exits(0, "bin/kafka-features.sh version-mapping");

    let cluster = |code, command: &str| {
        kafka.exits(code, &format!("bin/kafka-cluster.sh {command} -b $BROKER"))
    };
    let port = kafka.broker.trim_start_matches("127.0.0.1:");
    let expected = format!(
        "ID         HOST      PORT       RACK       STATE      ENDPOINT_TYPE  \n\
         1          127.0.0.1 {port:10} null       unfenced   broker         \n"
    );
    assert_eq!(cluster(0, "list-endpoints"), expected);
    assert!(cluster(0, "api-versions").contains("\n\tProduce(0): 0 to "));
    let served = kafka.exits(0, "bin/kafka-cluster.sh api-versions -C $CONTROLLER");
    assert!(served.contains("\tEnvelope(58): 0 [usable: 0]"), "{served}");
    assert!(cluster(1, "unregister -i 7").contains("BrokerIdNotRegisteredException"));
    assert!(
        cluster(1, "unregister-controller -i 7").contains("ControllerIdNotRegisteredException")
    );
    assert_eq!(
        cluster(0, "unregister -i 1"),
        "Broker 1 is no longer registered.\n"
    );
}

#[test]
fn every_script_answers_without_its_suffix() {
    let kafka = Installation::new();
    for script in kafka.exits(0, "ls bin").lines() {
        let name = script.trim_end_matches(".sh");
        let help = highwater(&["--help"]).arg0(name).run_to_end();
        let help = String::from_utf8_lossy(&help.stdout);
        assert!(help.contains(&format!("Usage: {name} ")), "{help}");
        assert!(!help.contains("playground"), "{help}");
    }
}

#[test]
fn a_new_cluster_has_the_users_that_it_was_formatted_or_first_started_with() {
    let kafka = Installation::new();
    let user = |name: &str| format!("--add-scram 'SCRAM-SHA-512=[name={name},password=hunter2]'");
    let formatted = kafka.exits(0, &format!("{FORMAT} -s -t a {}", user("formatted")));
    assert!(!formatted.contains("hunter2"), "{formatted}");
    let start = |name: &str| {
        let program = env!("CARGO_BIN_EXE_highwater");
        let line = format!(
            "exec env -u KAFKA_NODE_ID -u CLUSTER_ID '{program}' start server.properties {}",
            user(name)
        );
        Running::start(kafka.shell(&line))
    };
    let configs = |options: &str| {
        kafka.exits(
            0,
            &format!("bin/kafka-configs.sh --bootstrap-server $BROKER {options}"),
        )
    };
    let line = |name: &str| {
        format!(
            "SCRAM credential configs for user-principal '{name}' are SCRAM-SHA-512=iterations=4096\n"
        )
    };

    let first = start("first");
    assert_eq!(
        configs("--describe --entity-type users"),
        line("first") + &line("formatted")
    );
    configs("--alter --user formatted --delete-config SCRAM-SHA-512");
    kafka.exits(1, "grep -r hunter2 data");
    drop(first);
    let _second = start("second");
    assert_eq!(configs("--describe --entity-type users"), line("first"));
}
