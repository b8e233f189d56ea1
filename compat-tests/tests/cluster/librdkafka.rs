//! confluent-kafka, that is librdkafka, beside a cluster (`clients/confluent-kafka/replication.py`).

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;

use compat_tests::cache::client_sources;
use compat_tests::clients::Client;
use compat_tests::cluster::Cluster;
use compat_tests::own_tools;
use compat_tests::process::eventually;
use serde_json::{Value, json};

fn program(cluster: &Cluster, command: &str, args: &[&str]) -> Command {
    let client = Client::ConfluentKafka
        .command()
        .unwrap_or_else(|error| panic!("{error:#}"));
    let mut program = Command::new(client.get_program());
    program
        .arg(client_sources("confluent-kafka").join("replication.py"))
        .args([command, &cluster.bootstrap()])
        .args(args)
        .stderr(Stdio::inherit());
    program
}

#[track_caller]
fn output(program: Command) -> Value {
    let line = format!("{program:?}");
    let run = own_tools::output(program, b"").expect(&line);
    assert_eq!(run.status, 0, "{line}: {}", run.err);
    serde_json::from_str(&run.out).unwrap()
}

/// What librdkafka's Metadata shows: the brokers, and leader, replicas and sorted ISR of each partition.
#[track_caller]
pub(crate) fn observe(cluster: &Cluster, topic: &str) -> Value {
    output(program(cluster, "observe", &[topic]))
}

/// Waits until librdkafka's Metadata shows these brokers and partitions.
#[track_caller]
pub(crate) fn wait_until_observed(
    cluster: &Cluster,
    topic: &str,
    brokers: Value,
    partitions: Value,
) {
    let wanted = json!({"brokers": brokers, "partitions": partitions});
    eventually(
        Cluster::PATIENCE,
        &format!("librdkafka shows {wanted}"),
        || (observe(cluster, topic) == wanted).then_some(()),
    );
}

/// Fills the disks through `topic` while a transaction is open in it, commits that, and has a new group read its
/// record. Gives the producer's error, the value that was read, and the group's committed offset.
#[track_caller]
pub(crate) fn fill_in_transaction(cluster: &Cluster, topic: &str) -> Value {
    output(program(cluster, "fill_in_transaction", &[topic]))
}

/// Writes to three partitions with `acks=1` as fast as possible, and gives the first error.
#[track_caller]
pub(crate) fn flood(cluster: &Cluster, topic: &str) -> Value {
    output(program(cluster, "flood", &[topic]))
}

/// A consumer without a group, which reads partition 0 from its start and gives the values once it has `count`. It
/// has read the first when this returns.
#[track_caller]
pub(crate) fn read_later(cluster: &Cluster, topic: &str, count: usize) -> JoinHandle<Vec<String>> {
    let mut program = program(cluster, "read", &[topic, &count.to_string()]);
    let mut child = program.stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let first = lines.next();
    std::thread::spawn(move || {
        let values = first.into_iter().chain(lines).map(Result::unwrap).collect();
        child.wait().unwrap();
        values
    })
}

/// What became of records.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(crate) struct Deliveries {
    pub(crate) ok: u64,
    pub(crate) failed: u64,
    /// How often each of librdkafka's errors was told.
    pub(crate) errors: Value,
}

impl Deliveries {
    fn of(line: &Value) -> Self {
        Self {
            ok: line["ok"].as_u64().unwrap(),
            failed: line["failed"].as_u64().unwrap(),
            errors: line["errors"].clone(),
        }
    }
}

/// Sends `count` records with acks=all and idempotence; what is not delivered after `patience_ms` is given up.
#[track_caller]
pub(crate) fn burst(cluster: &Cluster, topic: &str, count: u32, patience_ms: u32) -> Deliveries {
    let args = [topic, &count.to_string(), &patience_ms.to_string()];
    Deliveries::of(&output(program(cluster, "burst", &args)))
}

/// Sends a batch of each size to partition 0, with acks=all and idempotence, all of them in flight at once. Each value
/// begins with its number.
pub(crate) fn in_flight(cluster: &Cluster, topic: &str, sizes: &[usize]) -> JoinHandle<Deliveries> {
    let mut program = program(cluster, "in_flight", &[topic]);
    program.args(sizes.iter().map(usize::to_string));
    std::thread::spawn(move || Deliveries::of(&output(program)))
}

/// A producer with acks=all and idempotence at a steady pace, killed when dropped.
pub(crate) struct Background {
    child: Child,
    deliveries: Arc<Mutex<Deliveries>>,
    reader: Option<JoinHandle<()>>,
    errors: tempfile::NamedTempFile,
}

impl Background {
    /// Starts sending records of this size to a partition.
    #[track_caller]
    pub(crate) fn start(
        cluster: &Cluster,
        topic: &str,
        partition: i32,
        size_bytes: usize,
        per_second: usize,
    ) -> Self {
        let args = [
            partition.to_string(),
            size_bytes.to_string(),
            per_second.to_string(),
        ];
        let args = [topic, &args[0], &args[1], &args[2]];
        let errors = tempfile::NamedTempFile::new().unwrap();
        let mut child = program(cluster, "background", &args)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(File::create(errors.path()).unwrap())
            .spawn()
            .unwrap();
        let deliveries = Arc::new(Mutex::new(Deliveries::default()));
        let shared = Arc::clone(&deliveries);
        let output = BufReader::new(child.stdout.take().unwrap());
        let reader = std::thread::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                let line = serde_json::from_str(&line).unwrap();
                *shared.lock().unwrap() = Deliveries::of(&line);
            }
        });
        Self {
            child,
            deliveries,
            reader: Some(reader),
            errors,
        }
    }

    pub(crate) fn deliveries(&self) -> Deliveries {
        self.deliveries.lock().unwrap().clone()
    }

    /// Waits until so many more records than now were delivered.
    #[track_caller]
    pub(crate) fn wait_for_more(&self, count: u64) {
        let now = self.deliveries().ok;
        eventually(
            Cluster::PATIENCE,
            &format!("{count} records more than {now}"),
            || (self.deliveries().ok >= now + count).then_some(()),
        );
    }

    /// Ends it and gives what became of all its records.
    #[track_caller]
    pub(crate) fn end(mut self) -> Deliveries {
        drop(self.child.stdin.take());
        let status = eventually(Cluster::PATIENCE, "the producer ends", || {
            self.child.try_wait().unwrap()
        });
        assert!(status.success(), "{status}");
        self.reader.take().unwrap().join().unwrap();
        self.deliveries()
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
        if std::thread::panicking() {
            eprintln!(
                "a producer said {:?} and on stderr:\n{}",
                self.deliveries(),
                std::fs::read_to_string(self.errors.path()).unwrap_or_default()
            );
        }
    }
}
