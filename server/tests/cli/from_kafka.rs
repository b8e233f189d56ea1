//! Set-ups and requests that were written for Apache Kafka and its images.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{
    DescribeQuorumRequest, FindCoordinatorRequest, MetadataRequest, describe_quorum_request,
};
use kafka_protocol::protocol::StrBytes;
use test_kit::wait::finish;

use super::child::{RunToEnd as _, Running, program};
use super::client::Client;
use super::process::{highwater, printed, reserve_port, start_with, stderr, tool, until_printed};

const CLUSTER_ID: &str = "5L6g3nShT-eMCtK--X86sw";

fn alone(dir: &Path) -> Command {
    highwater(&["--port", "0", "--data-dir", dir.to_str().unwrap()])
}

/// Node 9 is only a controller, and the others are only brokers.
fn node(dir: &Path, id: i32, controller: SocketAddr) -> Command {
    let (roles, listeners) = match id {
        9 => ("controller", format!("CONTROLLER://{controller}")),
        _ => ("broker", "PLAINTEXT://127.0.0.1:0".to_owned()),
    };
    let mut command = highwater(&["--cluster-id", CLUSTER_ID, "--data-dir"]);
    command.arg(dir.join(id.to_string())).envs([
        ("KAFKA_NODE_ID", &*id.to_string()),
        ("KAFKA_PROCESS_ROLES", roles),
        ("KAFKA_LISTENERS", &listeners),
        ("KAFKA_CONTROLLER_LISTENER_NAMES", "CONTROLLER"),
        ("KAFKA_CONTROLLER_QUORUM_VOTERS", &format!("9@{controller}")),
        ("KAFKA_BROKER_HEARTBEAT_INTERVAL_MS", "100"),
    ]);
    command
}

#[track_caller]
fn until_described(server: &str, topic: &str, expected: &[&str]) {
    until_printed(
        || tool(server, &format!("topics --describe --topic {topic}")),
        expected,
    );
}

fn ask_for(server: &str, topic: &'static str) {
    let topic = MetadataRequestTopic::default().with_name(Some(StrBytes::from(topic).into()));
    Client::to(server).call(
        &MetadataRequest::default().with_topics(Some(vec![topic])),
        9,
    );
}

#[test]
fn a_sighup_that_was_ignored_at_the_start_stays_ignored() {
    for (action, cause) in [(libc::SIG_IGN, "SIGTERM"), (libc::SIG_DFL, "SIGHUP")] {
        let dir = tempfile::tempdir().unwrap();
        let mut command = alone(dir.path());
        start_with(&mut command, libc::SIGHUP, action);
        let mut broker = Running::start(command);
        broker.signal("HUP");
        if action == libc::SIG_IGN {
            tool(&broker.address("PLAINTEXT://"), "topics --create --topic t").unwrap();
            broker.signal("TERM");
        }
        let (status, log) = broker.wait();
        assert!(status.success() && log.contains(cause), "{log}");
    }
}

#[test]
fn a_script_stops_its_background_job_with_a_signal_that_the_job_began_to_ignore() {
    for (number, name) in [(libc::SIGINT, "INT"), (libc::SIGTERM, "TERM")] {
        let dir = tempfile::tempdir().unwrap();
        let mut command = alone(dir.path());
        start_with(&mut command, number, libc::SIG_IGN);
        let mut broker = Running::start(command);
        broker.signal(name);
        let (status, log) = broker.wait();
        assert!(status.success() && log.contains(name), "{log}");
    }
}

#[test]
fn a_script_stops_its_background_job_while_that_still_reads_its_settings() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("server.properties");
    assert!(program("mkfifo").arg(&file).run_to_end().status.success());
    let mut command = highwater(&["start", file.to_str().unwrap(), "--port", "0", "--data-dir"]);
    start_with(
        command.arg(dir.path().join("data")),
        libc::SIGINT,
        libc::SIG_IGN,
    );
    let mut broker = Running::spawn(&mut command);
    // Opening waits for the reader, which then waits for the end of the file.
    let _writer = finish("the broker opens its settings", || {
        std::fs::File::create(file).unwrap()
    });
    broker.signal("INT");
    assert_eq!(broker.wait().0.code(), Some(130));
}

#[cfg(target_os = "linux")]
#[test]
#[expect(unsafe_code)]
fn ctrl_c_reaches_no_background_job() {
    use std::io::{Read as _, Write as _};
    use std::os::unix::process::CommandExt as _;

    for (action, cause) in [(libc::SIG_IGN, "SIGTERM"), (libc::SIG_DFL, "SIGINT")] {
        let [mut keyboard, terminal] = super::process::open_terminal();
        let dir = tempfile::tempdir().unwrap();
        let mut command = alone(dir.path());
        start_with(command.stdin(terminal), libc::SIGINT, action);
        // SAFETY: both are system calls that may be made between fork and exec.
        unsafe {
            command.pre_exec(|| {
                rustix::process::setsid()?;
                Ok(rustix::process::ioctl_tiocsctty(
                    std::os::fd::BorrowedFd::borrow_raw(0),
                )?)
            });
        }
        let mut broker = Running::start(command);
        keyboard.write_all(b"\x03").unwrap();
        // The terminal echoes `^C` after it has sent the signal.
        let mut screen = keyboard.try_clone().unwrap();
        finish("the echo", move || screen.read_exact(&mut [0; 2])).unwrap();
        if action == libc::SIG_IGN {
            tool(&broker.address("PLAINTEXT://"), "topics --create --topic t").unwrap();
            broker.signal("TERM");
        }
        let (status, log) = broker.wait();
        assert!(status.success() && log.contains(cause), "{log}");
    }
}

#[test]
fn topics_get_the_controllers_defaults_and_replicas_on_a_broker_that_was_stopped() {
    let (dir, (_reserved, address)) = (tempfile::tempdir().unwrap(), reserve_port());
    let mut controller = node(dir.path(), 9, address);
    controller.envs([
        ("KAFKA_NUM_PARTITIONS", "5"),
        ("KAFKA_DEFAULT_REPLICATION_FACTOR", "2"),
    ]);
    let _controller = Running::start(controller);
    let first = Running::start(node(dir.path(), 1, address));
    let mut second = node(dir.path(), 2, address);
    second.env("KAFKA_NUM_PARTITIONS", "1");
    let second = Running::start(second);
    let server = first.address("PLAINTEXT://");

    ask_for(&second.address("PLAINTEXT://"), "chosen");
    until_described(
        &server,
        "chosen",
        &["PartitionCount: 1", "ReplicationFactor: 2"],
    );
    // A broker only goes through a controlled shutdown while it leads something.
    tool(
        &server,
        "topics --create --topic led --replica-assignment 2:1",
    )
    .unwrap();
    second.stop();
    ask_for(&server, "later");
    until_described(
        &server,
        "later",
        &["PartitionCount: 5", "ReplicationFactor: 2"],
    );
    Client::to(&*server).call(&FindCoordinatorRequest::default().with_key("g".into()), 2);
    until_described(&server, "__consumer_offsets", &["ReplicationFactor: 2"]);
}

#[test]
fn a_node_that_is_only_a_controller_takes_settings_of_its_own() {
    let (dir, (_reserved, address)) = (tempfile::tempdir().unwrap(), reserve_port());
    let _controller = Running::start(node(dir.path(), 9, address));
    let configs = |line: &str| {
        printed(&format!(
            "configs --bootstrap-controller {address} --broker 9 {line}"
        ))
    };
    until_printed(
        || configs("--alter --add-config max.connections=1000"),
        &["Completed"],
    );
    until_printed(|| configs("--describe"), &["max.connections=1000"]);
}

#[test]
fn with_listed_voters_kraft_version_can_be_raised_and_lowered_again() {
    let (dir, (_reserved, address)) = (tempfile::tempdir().unwrap(), reserve_port());
    let _controller = Running::start(node(dir.path(), 9, address));
    let features =
        |line: &str| printed(&format!("features --bootstrap-controller {address} {line}"));
    for (change, level) in [("upgrade", 1), ("downgrade", 0)] {
        features(&format!("{change} --feature kraft.version={level}")).unwrap();
        let kraft = || {
            Ok(features("describe")?
                .lines()
                .filter(|it| it.contains("kraft"))
                .collect())
        };
        until_printed(kraft, &[&format!("FinalizedVersionLevel: {level}")]);
    }
}

#[test]
fn settings_and_features_are_taken_and_shown_as_by_kafka() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(alone(dir.path()));
    let server = broker.address("PLAINTEXT://");
    let prints = |line: &str, words: &str| until_printed(|| tool(&server, line), &[words]);
    tool(
        &server,
        "configs --alter --group g --add-config streams.num.warmup.replicas=5",
    )
    .unwrap();
    prints(
        "configs --describe --all --group g",
        "synonyms={DEFAULT_CONFIG:share.auto.offset.reset=latest}",
    );
    prints(
        "configs --describe --group g",
        "streams.num.warmup.replicas=5",
    );
    tool(
        &server,
        "configs --alter --client-metrics m --add-config interval.ms=6000",
    )
    .unwrap();
    prints("configs --describe --client-metrics m", "interval.ms=6000");
    tool(
        &server,
        "topics --create --topic t --config internal.segment.bytes=1000",
    )
    .unwrap();
    prints(
        "configs --describe --topic t",
        "internal.segment.bytes=1000",
    );

    let features = |line: &str| printed(&format!("features --bootstrap-server {server} {line}"));
    let levels = features("describe").unwrap();
    let kraft = levels
        .lines()
        .find(|line| line.contains("kraft.version"))
        .unwrap();
    assert!(kraft.contains("FinalizedVersionLevel: 1"), "{kraft}");
    let refusal = features("downgrade --feature kraft.version=0").unwrap_err();
    assert!(refusal.contains("Can't downgrade"), "{refusal}");

    let log = describe_quorum_request::TopicData::default()
        .with_topic_name(StrBytes::from("__cluster_metadata").into())
        .with_partitions(vec![Default::default()]);
    let quorum =
        Client::to(&*server).call(&DescribeQuorumRequest::default().with_topics(vec![log]), 2);
    let messages = [
        &quorum.error_message,
        &quorum.topics[0].partitions[0].error_message,
    ];
    assert_eq!(messages.map(|message| message.as_deref()), [Some(""); 2]);
}

#[test]
fn kafka_create_topics_never_stops_a_broker() {
    let dir = tempfile::tempdir().unwrap();
    let mut command = alone(dir.path());
    let topics = r#""a:3:1:delete --config=retention.ms=60000,wide:2:3,odd:x,b/c:1:1,huge:200000000:1,b:1:1 --partitions 3""#;
    command
        .env("KAFKA_CREATE_TOPICS", topics)
        .args(["--topic", "c"]);
    let mut broker = Running::start(command);
    let server = broker.address("PLAINTEXT://");
    assert_eq!(tool(&server, "topics --list").unwrap(), "a\nb\nc\n");
    until_described(&server, "a", &["PartitionCount: 3", "retention.ms=60000"]);
    // An entry that cannot be met does not stand in the way of a client.
    ask_for(&server, "wide");
    until_described(
        &server,
        "wide",
        &["PartitionCount: 2", "ReplicationFactor: 1"],
    );
    broker.signal("TERM");
    let (_, log) = broker.wait();
    for entry in ["wide:2:3", "odd:x", "b/c:1:1", "huge:", "--partitions 3"] {
        assert!(
            log.lines()
                .any(|line| line.contains("WARN") && line.contains(entry)),
            "{log}"
        );
    }
}

#[test]
fn a_topic_of_kafka_create_topics_comes_with_the_brokers_that_it_needs() {
    let (dir, (_reserved, address)) = (tempfile::tempdir().unwrap(), reserve_port());
    let _controller = Running::start(node(dir.path(), 9, address));
    let mut first = node(dir.path(), 1, address);
    first.env("KAFKA_CREATE_TOPICS", "t:4:2");
    let first = Running::start(first);
    ask_for(&first.address("PLAINTEXT://"), "t");
    let _second = Running::start(node(dir.path(), 2, address));
    until_described(
        &first.address("PLAINTEXT://"),
        "t",
        &["PartitionCount: 4", "ReplicationFactor: 2"],
    );
}

#[test]
fn bitnamis_initial_controllers_form_one_quorum() {
    const DIRECTORIES: [&str; 3] = [
        "L3jPa0RvQEuGkRBnUkJ0Aw",
        "u7cH4yYpTcWm2oQxZ1dF8g",
        "bXk9sT2nR4eVw6hJ0pLq5A",
    ];
    let (dir, ports) = (
        tempfile::tempdir().unwrap(),
        [(); 3].map(|()| reserve_port()),
    );
    let voters = [0, 1, 2].map(|id| format!("{id}@{}:{}", ports[id].1, DIRECTORIES[id]));
    let list = dir.path().join("voters");
    std::fs::write(&list, voters.join(",") + "\n").unwrap();
    let starts = [0, 1, 2].map(|id| {
        let mut command = highwater(&["--container", "--data-dir"]);
        command.arg(dir.path().join(id.to_string())).envs([
            (
                "KAFKA_NODE_ID_COMMAND",
                &*format!("echo kafka-{id} | cut -d- -f2"),
            ),
            ("KAFKA_INITIAL_CONTROLLERS_FILE", list.to_str().unwrap()),
            ("KAFKA_CFG_PROCESS_ROLES", "controller,broker"),
            (
                "KAFKA_CFG_LISTENERS",
                &format!("PLAINTEXT://127.0.0.1:0,CONTROLLER://{}", ports[id].1),
            ),
            ("KAFKA_CFG_CONTROLLER_LISTENER_NAMES", "CONTROLLER"),
            (
                "KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS",
                &ports[0].1.to_string(),
            ),
            ("KAFKA_HTTP_LISTENERS", ""),
            ("KAFKA_JMX_PORT", "9101"),
        ]);
        command
    });
    let mut nodes = Running::start_all(starts);
    let first = &mut nodes[0];
    let server = first.address("PLAINTEXT://");
    until_printed(
        || {
            printed(&format!(
                "metadata-quorum --bootstrap-server {server} describe --replication"
            ))
        },
        &DIRECTORIES,
    );
    first.signal("KILL");
    let (_, log) = first.wait();
    assert!(
        !log.contains("unknown configuration key")
            && log.contains("no effect here: KAFKA_JMX_PORT"),
        "{log}"
    );
}

#[test]
fn a_directory_is_not_formatted_where_bitnamis_variable_forbids_it() {
    let dir = tempfile::tempdir().unwrap();
    let forbidden = || {
        let mut command = alone(dir.path());
        command.env("KAFKA_SKIP_KRAFT_STORAGE_INIT", "true");
        command
    };
    assert!(stderr(&forbidden().run_to_end()).contains("KAFKA_SKIP_KRAFT_STORAGE_INIT is set"));
    Running::start(alone(dir.path())).stop();
    Running::start(forbidden()).stop();
}
