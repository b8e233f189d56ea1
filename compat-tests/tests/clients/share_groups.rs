//! Share consumers of four client libraries with their default settings, on a broker with its own.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::process::{Child, Command, Stdio};

use compat_tests::broker::Broker;
use compat_tests::clients::{Client, spring_kafka};
use compat_tests::each_broker::for_each_healthy_broker;
use compat_tests::process::eventually;
use compat_tests::raw::{
    Batch, Connection, Record, code, fetch_partition, fetch_request, produce_request, share_lags,
};
use tempfile::NamedTempFile;

use crate::support::{LIMIT, create_topic, tool, unique, until_seen};
use crate::transact::Program;

/// What is done with a record at each delivery. The last is released until the group's limit.
const PLANS: [&str; 5] = [
    "accept",
    "release,accept",
    "reject",
    "release,release,reject",
    "release,release,release,release,release",
];

#[derive(Debug, Clone, Copy)]
struct Delivery {
    member: i64,
    partition: i64,
    offset: i64,
    count: i64,
    records_of_poll: i64,
}

/// A topic, and the share group of the same name.
struct Queue<'a> {
    broker: &'a Broker,
    name: String,
}

impl<'a> Queue<'a> {
    fn new(broker: &'a Broker, partitions: i32, settings: &[&str]) -> Self {
        let name = unique("queue");
        create_topic(broker, &name, partitions, &[]);
        let group = ["--entity-type", "groups", "--entity-name", &name];
        for setting in settings {
            tool(
                broker,
                "configs",
                &[&group[..], &["--alter", "--add-config", setting]].concat(),
            );
            let describe = [&group[..], &["--describe"]].concat();
            until_seen(
                || tool(broker, "configs", &describe).contains(setting),
                true,
            );
        }
        Self { broker, name }
    }

    fn connect(&self) -> Connection {
        Connection::open(self.broker.address()).unwrap()
    }

    /// Writes one batch, and gives the offset behind it.
    fn produce(&self, partition: i32, values: &[&str]) -> i64 {
        let batch = Batch::of(values.iter().map(|value| Record::new("", value)).collect());
        let request = produce_request(&self.name, vec![(partition, batch.encode())]);
        let reply = self.connect().call(11, &request).unwrap();
        let written = &reply.responses[0].partition_responses[0];
        assert_eq!(written.error_code, code::NONE);
        written.base_offset + values.len() as i64
    }

    /// Of each partition.
    fn lags(&self) -> Vec<i64> {
        share_lags(&mut self.connect(), &self.name).unwrap()
    }
}

/// A running `share` (`clients/README.md`), killed when dropped.
struct Members {
    child: Child,
    output: NamedTempFile,
}

impl Members {
    /// `arguments` are those after the group.
    fn start(mut program: Command, queue: &Queue<'_>, arguments: &[&str]) -> Self {
        let output = NamedTempFile::new().unwrap();
        let appending = || File::options().append(true).open(output.path()).unwrap();
        let child = program
            .args(["share", &queue.broker.bootstrap(), &queue.name, &queue.name])
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(appending())
            .stderr(appending())
            .spawn()
            .unwrap();
        Self { child, output }
    }

    fn printed(&self) -> String {
        fs::read_to_string(self.output.path()).unwrap()
    }

    fn deliveries(&self) -> Vec<Delivery> {
        let printed = self.printed();
        let lines = printed.split_inclusive('\n');
        let lines = lines.filter_map(|line| line.strip_prefix("delivered ")?.strip_suffix('\n'));
        Vec::from_iter(lines.map(|line| {
            let mut numbers = line.split(' ').map(|number| number.parse().unwrap());
            let mut next = || numbers.next().unwrap();
            Delivery {
                member: next(),
                partition: next(),
                offset: next(),
                count: next(),
                records_of_poll: next(),
            }
        }))
    }

    #[track_caller]
    fn run_until(&mut self, what: &str, holds: impl Fn(&[Delivery]) -> bool) {
        eventually(LIMIT, what, || {
            assert_eq!(self.child.try_wait().unwrap(), None, "it has ended");
            holds(&self.deliveries()).then_some(())
        });
    }

    /// Waits until the group has finished with every record, and ends the program.
    #[track_caller]
    fn finish(mut self, queue: &Queue<'_>) -> Vec<Delivery> {
        self.run_until("no lag", |_| {
            BTreeSet::from_iter(queue.lags()) == [0].into()
        });
        drop(self.child.stdin.take());
        let status = eventually(LIMIT, "the end", || self.child.try_wait().unwrap());
        assert!(status.success(), "{status}");
        self.deliveries()
    }
}

impl Drop for Members {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
        if std::thread::panicking() {
            eprintln!("the members printed:\n{}", self.printed());
        }
    }
}

/// Partition, offset and delivery count, in order.
fn sorted(deliveries: &[Delivery]) -> Vec<(i64, i64, i64)> {
    let mut all = Vec::from_iter(
        deliveries
            .iter()
            .map(|each| (each.partition, each.offset, each.count)),
    );
    all.sort_unstable();
    all
}

/// Nothing is set: the group begins at the end of the partition, and its three members accept by themselves.
fn members_share_one_partition(broker: &Broker, program: Command) {
    let queue = Queue::new(broker, 1, &[]);
    let before = queue.produce(0, &["old"; 10]);
    let mut members = Members::start(program, &queue, &["3", "implicit"]);
    members.run_until("each member has records", |deliveries| {
        for _ in 0..3 {
            queue.produce(0, &["new"; 2]);
        }
        BTreeSet::from_iter(deliveries.iter().map(|each| each.member)).len() == 3
    });
    let end = queue.produce(0, &["last"]);
    let delivered = sorted(&members.finish(&queue));
    let (_, first, _) = delivered[0];
    assert!(first >= before, "{first}");
    assert_eq!(
        delivered,
        Vec::from_iter((first..end).map(|offset| (0, offset, 1)))
    );
}

/// Each record comes as often as its plan says, and its letter is written if it ends otherwise than accepted.
fn plans_are_followed(broker: &Broker, program: Command, plans: &[&str]) {
    let letters = unique("dlq.letters");
    create_topic(
        broker,
        &letters,
        1,
        &[("errors.deadletterqueue.group.enable", "true")],
    );
    let name = format!("errors.deadletterqueue.topic.name={letters}");
    let queue = Queue::new(broker, 2, &["share.auto.offset.reset=earliest", &name]);
    let (mut expected, mut dead) = (Vec::new(), 0);
    for partition in 0..2 {
        for _ in 0..3 {
            let first = queue.produce(partition, plans) - plans.len() as i64;
            for (offset, plan) in (first..).zip(plans) {
                let counts = (1..).zip(plan.split(','));
                expected.extend(counts.map(|(count, _)| (partition.into(), offset, count)));
                dead += i64::from(plan.ends_with("reject") || plan.ends_with("release"));
            }
        }
    }
    let members = Members::start(program, &queue, &["1", "explicit"]);
    assert_eq!(sorted(&members.finish(&queue)), expected);
    let written = || {
        let request = fetch_request(&letters, vec![fetch_partition(0, 0)]);
        let reply = queue.connect().call(12, &request).unwrap();
        reply.responses[0].partitions[0].high_watermark
    };
    until_seen(written, dead);
}

fn a_batch_is_taken_in_pieces(broker: &Broker, program: Command) {
    let queue = Queue::new(broker, 1, &["share.auto.offset.reset=earliest"]);
    let end = queue.produce(0, &["accept"; 20]);
    let deliveries = Members::start(program, &queue, &["2", "explicit", "3"]).finish(&queue);
    assert_eq!(
        sorted(&deliveries),
        Vec::from_iter((0..end).map(|offset| (0, offset, 1)))
    );
    assert_eq!(
        deliveries.iter().map(|each| each.records_of_poll).max(),
        Some(3)
    );
}

/// `speaks_version_2`: the client can renew locks and limit records.
fn works(program: impl Fn() -> Command + Sync, speaks_version_2: bool) {
    let renewed = ["renew", "release,renew"]
        .iter()
        .filter(|_| speaks_version_2);
    let plans = Vec::from_iter(PLANS.iter().chain(renewed).copied());
    for_each_healthy_broker(|broker| {
        members_share_one_partition(broker, program());
        plans_are_followed(broker, program(), &plans);
        if speaks_version_2 {
            a_batch_is_taken_in_pieces(broker, program());
        }
    });
}

#[test]
fn java() {
    works(|| Client::Java.command().unwrap(), true);
}

#[test]
fn franz_go() {
    works(|| Client::FranzGo.command().unwrap(), true);
}

#[test]
fn confluent_kafka() {
    works(|| Client::ConfluentKafka.command().unwrap(), false);
}

#[test]
fn spring() {
    works(|| spring_kafka().unwrap(), false);
}

#[test]
fn java_is_given_only_what_is_committed() {
    for_each_healthy_broker(|broker| {
        let settings = [
            "share.auto.offset.reset=earliest",
            "share.isolation.level=read_committed",
        ];
        let queue = Queue::new(broker, 1, &settings);
        let mut writer = Program::of(Client::FranzGo, &broker.bootstrap());
        let producer = writer.producer(&queue.name);
        writer.commit(&producer, &[&queue.name], "accept");
        writer.write(&producer, &[&queue.name], "accept");
        writer.step(&["abort", &producer]);
        writer.write(&producer, &[&queue.name], "accept");
        let mut members =
            Members::start(Client::Java.command().unwrap(), &queue, &["1", "explicit"]);
        members.run_until("the first record", |deliveries| !deliveries.is_empty());
        // The open transaction is all that is left.
        until_seen(|| queue.lags(), [1]);
        writer.step(&["commit", &producer]);
        members.run_until("the last record", |deliveries| deliveries.len() > 1);
        assert_eq!(sorted(&members.finish(&queue)), [(0, 0, 1), (0, 4, 1)]);
    });
}
