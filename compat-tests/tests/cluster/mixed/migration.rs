//! The live migration of `docs/from-apache-kafka.md`, and the way back, under a service that copies the topic `in` to
//! `out` exactly once.

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use compat_tests::broker::BrokerKind;
use compat_tests::cache::client_sources;
use compat_tests::clients::{Client, streams_relay};
use compat_tests::cluster::{Cluster, ClusterOptions, Shape};
use compat_tests::each_broker::turn;
use compat_tests::own_tools;
use compat_tests::process::{ManagedProcess, poll, until};
use tempfile::TempDir;

use crate::rebalance::tool;

const APACHE: [i32; 3] = [1, 2, 3];
const HIGHWATER: [i32; 3] = [4, 5, 6];

/// Writes the numbers from 0 on to `in`, until it is finished or dropped.
struct Source {
    acknowledged: Arc<AtomicUsize>,
    stop: Sender<()>,
    thread: JoinHandle<()>,
}

impl Source {
    fn start(cluster: &Cluster) -> Self {
        const AT_ONCE: usize = 12;
        const PAUSE: Duration = Duration::from_millis(100);
        let acknowledged = Arc::new(AtomicUsize::new(0));
        let (stop, stopped) = mpsc::channel();
        let (count, servers) = (Arc::clone(&acknowledged), cluster.bootstrap());
        let thread = thread::spawn(move || {
            while stopped.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout) {
                let first = count.load(Ordering::Relaxed);
                // The keys spread the records over the partitions.
                let lines = Vec::from_iter((first..first + AT_ONCE).map(|n| format!("{n}:{n}\n")));
                let args = ["in", "-K", ":", "-b", &servers];
                let run = own_tools::run("produce", &args, lines.concat().as_bytes()).unwrap();
                assert_eq!(run.status, 0, "{}", run.err);
                count.store(first + AT_ONCE, Ordering::Relaxed);
            }
        });
        Self {
            acknowledged,
            stop,
            thread,
        }
    }

    /// A count of records that includes some which are not written yet.
    fn some_more(&self) -> usize {
        self.acknowledged.load(Ordering::Relaxed) + 100
    }

    /// Returns how many records it has written.
    fn finish(self) -> usize {
        drop(self.stop);
        self.thread.join().unwrap();
        self.acknowledged.load(Ordering::Relaxed)
    }
}

/// The service. Nothing restarts it, so it has to outlast every step.
struct Service {
    process: ManagedProcess,
    _folder: TempDir,
}

impl Service {
    fn start(cluster: &Cluster, mut command: Command) -> Self {
        let folder = TempDir::new().unwrap();
        command.env("KAFKA_BOOTSTRAP_SERVERS", cluster.bootstrap());
        let log = folder.path().join("log");
        Self {
            process: ManagedProcess::spawn(command, &log, folder.path()).unwrap(),
            _folder: folder,
        }
    }

    /// Waits until `out` has the first `count` numbers, checks that it has no number twice, and returns how many it has.
    #[track_caller]
    fn wait_for(&mut self, cluster: &Cluster, count: usize, when: &str) -> usize {
        let mut copied = Vec::<usize>::new();
        let outcome = poll(Cluster::PATIENCE, || {
            let committed = tool(cluster, "consume", "out -e");
            copied = committed.lines().map(|it| it.parse().unwrap()).collect();
            copied.sort_unstable();
            if let Some([twice, _]) = copied.array_windows().find(|[a, b]| a == b) {
                return Some(Err(format!("has copied {twice} twice")));
            }
            if let Some(status) = self.process.exited().unwrap() {
                return Some(Err(format!("has ended with {status}")));
            }
            (copied.iter().copied().take(count).eq(0..count)).then_some(Ok(()))
        });
        if let Err(failure) = outcome.unwrap_or_else(|| Err("hangs or has lost a record".into())) {
            panic!(
                "{when}, the service {failure}: `out` has {} of {count} records\n{}\n{}",
                copied.len(),
                self.process.log(),
                cluster.ends_of_logs(25)
            );
        }
        copied.len()
    }
}

/// Starts brokers with empty disks.
fn add(cluster: &mut Cluster, brokers: [i32; 3]) {
    for id in brokers {
        cluster.spawn(id).unwrap();
    }
    let all = cluster.awake_brokers();
    for &id in &all {
        cluster.wait_until_ready(id, &all).unwrap();
    }
}

/// The cordon of a broker id outlasts its registration and its disk.
fn lift_cordons(cluster: &Cluster, brokers: [i32; 3]) {
    for id in brokers {
        let lift = format!("--alter --broker {id} --delete-config cordoned.log.dirs");
        tool(cluster, "configs", &lift);
    }
    // Apache Kafka confirms that before its controller knows.
    let replicas = brokers.map(|id| id.to_string()).join(":");
    let servers = cluster.bootstrap();
    let create = format!("-b {servers} --create --topic probe --replica-assignment {replicas}");
    let create = Vec::from_iter(create.split(' '));
    until("the controller puts replicas on these brokers", || {
        own_tools::run("topics", &create, b"").unwrap().status == 0
    });
}

fn drain(cluster: &Cluster, brokers: [i32; 3]) {
    for id in brokers {
        let cordon = format!("--alter --broker {id} --add-config cordoned.log.dirs=*");
        tool(cluster, "configs", &cordon);
    }
    let ids = brokers.map(|id| id.to_string()).join(",");
    tool(cluster, "rebalance", &format!("--drain {ids} --execute"));
}

/// Takes brokers out of the cluster for good, with their disks.
fn remove(cluster: &mut Cluster, brokers: [i32; 3]) {
    let servers = cluster.bootstrap();
    for id in brokers {
        cluster.stop(id).unwrap();
        let args = ["unregister", "--id", &id.to_string(), "-b", &servers];
        let run = own_tools::run("cluster-tool", &args, b"").unwrap();
        assert_eq!(run.status, 0, "{}", run.err);
        cluster.wipe(id).unwrap();
    }
}

fn migrate_and_go_back(service: Command) {
    let _turn = turn(BrokerKind::ApacheKafka);
    let mut options = ClusterOptions::new().shape(Shape::Separate {
        controllers: 3,
        brokers: 6,
    });
    for id in HIGHWATER {
        options = options.node_of(id, BrokerKind::Highwater);
    }
    let mut cluster = Cluster::start(BrokerKind::ApacheKafka, &options.with_shipped_timeouts())
        .unwrap_or_else(|error| panic!("{error:#}"));
    // The harness starts all nodes, but the internal topics have to begin on Apache Kafka.
    remove(&mut cluster, HIGHWATER);
    for topic in ["in", "out"] {
        cluster.create_topic(topic, &[&[1, 2, 3], &[2, 3, 1], &[3, 1, 2]], &[]);
    }
    let source = Source::start(&cluster);
    let mut service = Service::start(&cluster, service);
    service.wait_for(&cluster, source.some_more(), "before the migration");

    for (old, new) in [(APACHE, HIGHWATER), (HIGHWATER, APACHE)] {
        add(&mut cluster, new);
        if new == APACHE {
            lift_cordons(&cluster, new);
        }
        drain(&cluster, old);
        service.wait_for(&cluster, source.some_more(), &format!("{old:?} drained"));
        remove(&mut cluster, old);
        service.wait_for(&cluster, source.some_more(), &format!("{old:?} removed"));
    }

    let written = source.finish();
    assert_eq!(service.wait_for(&cluster, written, "at the end"), written);
}

#[test]
fn kafka_streams_copies_exactly_once_through_a_migration_and_back() {
    migrate_and_go_back(streams_relay().unwrap());
}

#[test]
fn librdkafka_copies_exactly_once_through_a_migration_and_back() {
    let mut python = Command::new(Client::ConfluentKafka.command().unwrap().get_program());
    python.arg(client_sources("confluent-kafka").join("relays.py"));
    python.arg("exactly_once");
    migrate_and_go_back(python);
}
