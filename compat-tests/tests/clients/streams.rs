//! Kafka Streams: topics that it makes, deletes records of and restores its stores from; exactly-once processing.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Stdio};
use std::sync::{Arc, Mutex};

use compat_tests::apache_kafka;
use compat_tests::broker::BrokerOptions;
use compat_tests::clients::{Client, java_classes};
use compat_tests::cluster::{ClusterOptions, for_each_cluster};
use compat_tests::each_broker::for_each_broker_with;
use compat_tests::java_tools;
use compat_tests::process::{eventually, poll};
use serde_json::Value;

use crate::support::{Batch, LIMIT, create_topic, produce_at, tool, until_seen};
use crate::transact::{COMMITTED, Program};

const TOPIC: &str = "events";
const OUTPUT: &str = "counted";
const APPLICATION: &str = "counting";

/// The last count of each key.
type Counts = BTreeMap<String, i64>;

/// A running `Streams.java`.
struct Application {
    child: Child,
    counts: Arc<Mutex<Counts>>,
    errors: tempfile::NamedTempFile,
}

impl Application {
    fn start(bootstrap: &str, state: &Path, settings: &[&str]) -> Self {
        let errors = tempfile::NamedTempFile::new().unwrap();
        let mut child = apache_kafka::java(256, &[&java_classes().unwrap()])
            .unwrap()
            .args(["Streams", bootstrap, APPLICATION, TOPIC])
            .arg(state)
            .args(settings)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(File::create(errors.path()).unwrap())
            .spawn()
            .unwrap();
        let counts = Arc::new(Mutex::new(Counts::new()));
        let output = BufReader::new(child.stdout.take().unwrap());
        let shared = Arc::clone(&counts);
        std::thread::spawn(move || {
            let lines = output.lines().map_while(Result::ok);
            for line in lines.filter(|line| line.starts_with('{')) {
                let value: Value = serde_json::from_str(&line).unwrap();
                let [key, count] = [&value["count"][0], &value["count"][1]];
                let (key, count) = (key.as_str().unwrap(), count.as_i64().unwrap());
                shared.lock().unwrap().insert(key.to_owned(), count);
            }
        });
        Self {
            child,
            counts,
            errors,
        }
    }

    /// Waits until the counts of the ten keys are as they should be, and gives them.
    #[track_caller]
    fn until_counted(&self, what: &str, holds: impl Fn(&str, i64) -> bool) -> Counts {
        let counts = || self.counts.lock().unwrap().clone();
        let is_done = |counts: &Counts| {
            let mut counted = counts.iter();
            counts.len() == 10 && counted.all(|(key, count)| holds(key, *count))
        };
        let done = poll(LIMIT, || Some(counts()).filter(is_done));
        done.unwrap_or_else(|| panic!("not {what}: {:?}", counts()))
    }

    #[track_caller]
    fn end(mut self) {
        drop(self.child.stdin.take());
        let status = eventually(LIMIT, "it ends", || self.child.try_wait().unwrap());
        assert!(status.success(), "{status}");
    }
}

impl Drop for Application {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
        if std::thread::panicking() {
            let errors = std::fs::read_to_string(self.errors.path());
            eprintln!("on its stderr:\n{}", errors.unwrap_or_default());
        }
    }
}

/// Ten more of each key in each of the three partitions, beginning with record `first`.
fn produce_events(bootstrap: &str, first: usize) {
    for partition in 0..3 {
        let batch = Batch::new(TOPIC, first, 100);
        produce_at(Client::Java, bootstrap, Batch { partition, ..batch });
    }
}

/// Waits until the application has committed all that there is in both topics.
#[track_caller]
fn until_committed(bootstrap: &str) {
    let lags = || {
        let args = [
            "--bootstrap-server",
            bootstrap,
            "--describe",
            "--offsets",
            "--group",
            APPLICATION,
        ];
        let printed = java_tools::run("consumer-groups", &args, b"").unwrap().out;
        let lags = printed.lines().filter_map(|line| {
            let columns: Vec<&str> = line.split_whitespace().collect();
            (columns.first() == Some(&APPLICATION)).then(|| columns[5].to_owned())
        });
        lags.collect::<Vec<_>>()
    };
    until_seen(lags, vec!["0"; 6]);
}

#[test]
fn streams_lose_nothing_by_a_kill_of_the_broker_and_restore_their_state() {
    for_each_broker_with(&BrokerOptions::new(), |broker| {
        create_topic(broker, TOPIC, 3, &[]);
        create_topic(broker, OUTPUT, 1, &[]);
        produce_events(&broker.bootstrap(), 0);
        let state = tempfile::tempdir().unwrap();
        let application = Application::start(&broker.bootstrap(), state.path(), &[]);
        application.until_counted("30 each", |_, count| count == 30);
        until_committed(&broker.bootstrap());
        broker.kill().unwrap();
        broker.start_again().unwrap();
        produce_events(&broker.bootstrap(), 100);
        // Each at least once: a thread that loses its part meanwhile leaves it to be counted again.
        application.until_counted("60 each", |_, count| count >= 60);
        until_committed(&broker.bootstrap());
        let before = application.until_counted("60 each", |_, count| count >= 60);
        application.end();

        let describe = |topic: &str| tool(broker, "topics", &["--describe", "--topic", topic]);
        let changelog = describe("counting-counts-changelog");
        assert!(changelog.contains("PartitionCount: 3"), "{changelog}");
        assert!(changelog.contains("cleanup.policy=compact"), "{changelog}");
        let repartition = describe("counting-counts-repartition");
        assert!(repartition.contains("retention.ms=-1"), "{repartition}");

        let other_state = tempfile::tempdir().unwrap();
        let application = Application::start(&broker.bootstrap(), other_state.path(), &[]);
        produce_events(&broker.bootstrap(), 200);
        application.until_counted("30 more each", |key, count| count == before[key] + 30);
        application.end();
    });
}

/// Calls `kill` in each round but the last, as soon as the application is counting that round's events. In its committed
/// output each key must count up by one, to the number of its events.
fn counts_exactly_once(bootstrap: &str, kills: i32, mut kill: impl FnMut(i32)) {
    let state = tempfile::tempdir().unwrap();
    let settings = [
        "processing.guarantee=exactly_once_v2",
        // Without a cache every count is written.
        "statestore.cache.max.bytes=0",
        "consumer.heartbeat.interval.ms=500",
    ];
    let application = Application::start(bootstrap, state.path(), &settings);
    let mut events = 0;
    for round in 1..=kills + 1 {
        produce_events(bootstrap, 0);
        application.until_counted("counting", |_, count| count > events);
        events += 30;
        if round <= kills {
            kill(round);
        }
    }
    let mut program = Program::of(Client::FranzGo, bootstrap);
    let reader = program.reader(OUTPUT, COMMITTED);
    let mut counts = Counts::new();
    for _ in 0..10 * events {
        let value = program.step(&["poll", &reader]);
        let (key, count) = value.split_once('=').unwrap();
        let expected = counts.entry(key.to_owned()).or_default();
        *expected += 1;
        assert_eq!(count, expected.to_string(), "of key {key}");
    }
    assert_eq!(counts.into_values().collect::<Vec<_>>(), [events; 10]);

    // An event that was counted twice would leave more output.
    until_committed(bootstrap);
    application.end();
    let producer = program.producer("last");
    program.commit(&producer, &[OUTPUT], "end");
    program.reads(&reader, &["end"]);
}

#[test]
fn streams_count_exactly_once_over_kills_of_the_only_broker() {
    for_each_broker_with(&BrokerOptions::new(), |broker| {
        create_topic(broker, TOPIC, 3, &[]);
        create_topic(broker, OUTPUT, 1, &[]);
        counts_exactly_once(&broker.bootstrap(), 2, |_| {
            broker.kill().unwrap();
            broker.start_again().unwrap();
        });
    });
}

#[test]
fn streams_count_exactly_once_over_a_kill_of_each_of_three_brokers() {
    for_each_cluster(&ClusterOptions::new().with_controller_apart(), |cluster| {
        cluster.create_topic(TOPIC, &[&[1, 2, 3], &[2, 3, 1], &[3, 1, 2]], &[]);
        cluster.create_topic(OUTPUT, &[&[1, 2, 3]], &[]);
        counts_exactly_once(&cluster.bootstrap(), 3, |id| {
            cluster.kill(id).unwrap();
            cluster.start_again(id).unwrap();
        });
    });
}
