//! Share groups through the tools: what `console-share-consumer` leaves to the next reader, and what is stored.

use std::io::Write as _;
use std::process::Stdio;

use super::child::Running;
use super::node::Node;
use super::process::{highwater, run, tool, until_printed};

const READ: &str =
    "console-share-consumer --topic t --timeout-ms 120000 --formatter-property print.delivery=true";
const GROUP: &str = "--group console-share-consumer";

/// A broker whose topic has these lines, and a group that begins at the first.
struct Queue {
    _broker: Node,
    server: String,
}

impl Queue {
    fn of(lines: &str) -> Self {
        let broker = Node::start(&[]);
        let queue = Queue {
            server: broker.bootstrap_servers(),
            _broker: broker,
        };
        queue.tool("topics --create --topic t");
        let mut producer = queue.spawn("console-producer --topic t", Stdio::null());
        producer.take_stdin().write_all(lines.as_bytes()).unwrap();
        assert!(producer.wait().0.success());
        queue.tool(&format!(
            "configs --alter {GROUP} --add-config share.auto.offset.reset=earliest"
        ));
        queue
    }

    #[track_caller]
    fn tool(&self, line: &str) -> String {
        tool(&self.server, line).unwrap()
    }

    fn spawn(&self, line: &str, stdout: impl Into<Stdio>) -> Running {
        let words = line.split(' ').chain(["--bootstrap-server", &self.server]);
        let mut command = highwater(&Vec::from_iter(words));
        Running::spawn(command.stdin(Stdio::piped()).stdout(stdout))
    }

    #[track_caller]
    fn read(&self, count: &str) -> String {
        self.tool(&format!("{READ} --max-messages {count}"))
            .replace("Delivery:", "")
    }
}

#[test]
fn each_record_is_accepted_released_or_rejected_as_asked() {
    let queue = Queue::of("a\nb\nc\nd\n");
    assert_eq!(queue.read("1"), "1\ta\n");
    assert_eq!(queue.read("1 --release"), "1\tb\n");
    assert_eq!(queue.read("1 --reject"), "2\tb\n");
    let numbers = "--value-deserializer org.apache.kafka.common.serialization.LongDeserializer";
    let failed = tool(&queue.server, &format!("{READ} --max-messages 1 {numbers}"));
    assert!(failed.is_err(), "{failed:?}");
    assert_eq!(queue.read("1 --release"), "2\tc\n");
    assert_eq!(
        queue.read(&format!("1 {numbers} --reject-message-on-error")),
        ""
    );
    assert_eq!(
        queue.read("1 --enable-systest-events"),
        "1\td\nshutdown_complete\n"
    );

    let described = queue.tool(&format!("share-groups --describe {GROUP}"));
    assert!(described.ends_with(" 0\n"), "{described}");
    let reset = format!(
        "share-groups --reset-offsets {GROUP} --all-topics --to-offset 2 --execute --export"
    );
    assert_eq!(queue.tool(&reset), "t,0,2\n\n");
    assert_eq!(queue.read("2"), "1\tc\n1\td\n");
}

#[test]
fn what_a_closed_pipe_did_not_take_is_released_and_a_signal_loses_no_acceptance() {
    let queue = Queue::of("a\n");
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    assert!(queue.spawn(READ, writer).wait().0.success());

    let mut member = queue.spawn(READ, Stdio::piped());
    assert_eq!(member.line(), "Delivery:2\ta\n");
    member.signal("INT");
    assert_eq!(member.wait().0.code(), Some(130));
    let described = queue.tool(&format!("share-groups --describe {GROUP}"));
    assert!(described.ends_with(" 0\n"), "{described}");
    assert!(
        queue
            .tool("share-groups --list --state")
            .ends_with(" Empty\n")
    );
}

#[test]
fn the_other_tools_show_a_share_group_and_its_records() {
    let queue = Queue::of("a\n");
    queue.read("1");
    assert!(
        queue
            .tool("groups --list --share")
            .contains("console-share-consumer Share")
    );
    assert_eq!(queue.tool("consumer-groups --list"), "");
    let settings = queue.tool(&format!("configs --describe {GROUP}"));
    assert!(
        settings.contains("share.auto.offset.reset=earliest"),
        "{settings}"
    );
    for (topic, formatter, field) in [
        (
            "__consumer_offsets",
            "ShareGroupMessageFormatter",
            "subscribedTopicNames",
        ),
        (
            "__share_group_state",
            "group.share.ShareGroupStateMessageFormatter",
            "stateEpoch",
        ),
    ] {
        let printed = queue.tool(&format!(
            "console-consumer --topic {topic} --from-beginning --max-messages 1 --timeout-ms 120000 --formatter org.apache.kafka.tools.consumer.{formatter}"
        ));
        assert!(printed.contains(field), "{printed}");
    }
    let help = run(&["share-groups", "--help"]).stdout;
    assert!(help.starts_with(b"List, describe and delete share groups"));
    let deleted = queue.tool("share-groups --delete --all-groups");
    assert!(
        deleted.contains("('console-share-consumer') was successful"),
        "{deleted}"
    );
}

#[test]
fn a_queue_waits_for_its_dead_letter_topic_and_the_doctor_says_why() {
    let queue = Queue::of(&"job\n".repeat(150));
    queue.tool("topics --create --topic dlq.t");
    let settings = "errors.deadletterqueue.topic.name=dlq.t,share.partition.max.record.locks=100";
    queue.tool(&format!("configs --alter {GROUP} --add-config {settings}"));
    let rejecting = queue.spawn(&format!("{READ} --reject"), Stdio::null());
    let doctor = || tool(&queue.server, "doctor").or_else(Ok);
    until_printed(
        doctor,
        &["dlq.t does not have errors.deadletterqueue.group.enable=true"],
    );
    queue.tool(
        "configs --alter --topic dlq.t --add-config errors.deadletterqueue.group.enable=true",
    );
    until_printed(
        || tool(&queue.server, "get-offsets --topic dlq.t"),
        &["dlq.t:0:150\n"],
    );
    drop(rejecting);
}
