//! During an outage, each command gives its result or names the state.
//!
//! That none is silent for five seconds is tested without a clock, in the `outage` module of the cluster client.

use std::path::Path;
use std::time::Duration;

use compat_tests::cluster::{Cluster, ClusterOptions, Shape, for_highwater_cluster};
use compat_tests::doctor::Doctor;
use compat_tests::own_tools;
use compat_tests::process::{ManagedProcess, free_port, poll, until};
use tempfile::{NamedTempFile, TempDir};

use self::Need::{EveryBroker, Isr, Leader, Quorum};

const CONTROLLER: i32 = 3001;
/// Commands that run at the same time. Many more starve the brokers of a small machine.
const AT_ONCE: usize = 12;
const INTERNAL_TOPICS: [&str; 3] = ["__consumer_offsets", "__transaction_state", "_schemas"];

/// What an outage takes away.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Need {
    /// That each broker in the metadata answers, which is not so until a lost one is fenced.
    EveryBroker,
    Leader,
    Isr,
    Quorum,
}

impl Need {
    fn is_named_in(self, text: &str) -> bool {
        let names: &[&str] = match self {
            EveryBroker => &["Node 2 at", "broker 2", "node 2"],
            Leader => &["has no leader"],
            Isr => &["min.insync.replicas=2", "NotEnoughReplicas"],
            Quorum => &["the quorum has no majority"],
        };
        names.iter().any(|name| text.contains(name))
    }
}

/// A command, a part of its result, and the outages that it must name instead.
#[rustfmt::skip]
const COMMANDS: &[(&str, &str, &[Need])] = &[
    ("produce orders --file record", "", &[Leader, Isr]),
    ("produce orders --json --file record", "1 record(s) were written", &[Leader, Isr]),
    ("consume orders -e", "paid", &[Leader]),
    ("consume orders -n 1", "paid", &[Leader]),
    ("consume orders -n 1 --group new", "paid", &[Leader, Isr]),
    ("doctor", "Asked", &[EveryBroker, Leader, Isr, Quorum]),
    ("doctor --topic orders", "Asked", &[EveryBroker, Leader, Isr, Quorum]),
    ("doctor --group billing", "Asked", &[EveryBroker, Leader, Isr, Quorum]),
    ("topics list", "orders", &[]),
    ("topics create new --replica-assignment 1", "Created", &[Quorum]),
    ("topics describe orders", "Isr:", &[]),
    ("topics describe grown", "Isr:", &[Quorum]),
    ("topics alter grown --partitions 2", "grown", &[Quorum]),
    ("topics delete unwanted", "Deleted", &[Quorum]),
    ("groups list", "billing", &[Leader]),
    ("groups describe billing", "orders", &[Leader]),
    ("groups reset moved --to-latest", "orders", &[Leader, Isr]),
    ("groups delete unwanted", "Deleted", &[Leader, Isr]),
    ("schemas register name.avsc --subject new", "new", &[Leader, Isr]),
    ("schemas check name.avsc --subject names", "names", &[]),
    ("schemas list", "names", &[]),
    ("schemas get names", "string", &[]),
    ("schemas delete unwanted", "unwanted", &[Leader, Isr]),
    ("topics --list", "orders", &[]),
    ("topics --describe --topic orders", "Isr:", &[Quorum]),
    ("configs --describe --topic orders", "min.insync.replicas", &[]),
    ("configs --describe --entity-type brokers", "broker 1", &[EveryBroker]),
    ("configs --describe --entity-type users", "", &[]),
    ("acls --list", "", &[]),
    ("delegation-tokens --describe --command-config /dev/null", "not allowed", &[]),
    ("groups --list", "billing", &[Leader]),
    ("consumer-groups --list", "billing", &[Leader]),
    ("consumer-groups --describe --group billing", "orders", &[Leader]),
    ("share-groups --list", "", &[Leader]),
    ("share-groups --describe --group billing", "not a share group", &[Leader]),
    ("streams-groups --list", "", &[Leader]),
    ("streams-groups --describe --group billing", "not a streams group", &[Leader]),
    ("reassign-partitions --list", "No partition reassignments", &[Quorum]),
    ("log-dirs --describe", "logDirs", &[EveryBroker]),
    ("get-offsets --topic orders", "orders:0:", &[Leader]),
    ("transactions @ list", "TransactionalId", &[Leader]),
    ("transactions @ describe --transactional-id none", "could not be found", &[Leader]),
    ("transactions @ describe-producers --topic orders --partition 0", "ProducerId", &[Leader]),
    ("metadata-quorum @ describe --status", "LeaderId", &[Quorum]),
    ("features @ describe", "metadata.version", &[]),
    ("cluster-tool list-endpoints", "127.0.0.1", &[]),
];

/// A command that runs until it is dropped.
struct Running {
    process: ManagedProcess,
    _log: NamedTempFile,
}

impl Running {
    /// The address of broker 1 replaces an `@` in `line`, or else comes last.
    fn start(cluster: &Cluster, folder: &Path, line: &str) -> Self {
        let (before, after) = line.split_once('@').unwrap_or((line, ""));
        let line = format!(
            "{before} --bootstrap-server {} {after}",
            cluster.bootstrap_of(&[1])
        );
        let mut words = line.split_whitespace();
        let mut command = own_tools::command(words.next().unwrap()).unwrap();
        command.args(words).current_dir(folder);
        let log = NamedTempFile::new().unwrap();
        Running {
            process: ManagedProcess::spawn(command, log.path(), folder).unwrap(),
            _log: log,
        }
    }

    /// Checks the exit code, and returns both outputs.
    #[track_caller]
    fn ends_with(mut self, code: i32) -> String {
        let status = self.process.wait(Cluster::PATIENCE).unwrap();
        let text = self.process.log();
        assert_eq!(status.code(), Some(code), "{text}");
        text
    }

    /// Waits until the command names the `lost` need if that is among its `needs`, and else for its `result`.
    fn is_right(&mut self, result: &str, needs: &[Need], lost: Need) -> bool {
        let is_affected = needs.contains(&lost);
        // The command may have begun only after the broker was fenced.
        let may_have_result = !is_affected || lost == EveryBroker;
        // Leaders serve only some requests without a controller.
        let may_name = is_affected || (lost == Quorum && needs.contains(&Leader));
        let verdict = poll(Cluster::PATIENCE, || {
            let (status, text) = (self.process.exited().unwrap(), self.process.log());
            if may_name && lost.is_named_in(&text) {
                return Some(true);
            }
            // These results are refusals in a healthy cluster too.
            let has_ended_well = status?.success() || result.contains("not ");
            Some(may_have_result && has_ended_well && text.contains(result))
        });
        verdict == Some(true)
    }
}

fn input_files() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("record"), r#"{"value":"paid"}"#).unwrap();
    std::fs::write(folder.path().join("name.avsc"), r#""string""#).unwrap();
    folder
}

/// Puts `orders` and the internal topics on `replicas`, and creates what the commands work on.
fn fill(cluster: &Cluster, folder: &Path, replicas: &[i32]) {
    let min_isr = ("min.insync.replicas", "2");
    cluster.create_topic("orders", &[replicas], &[min_isr]);
    for topic in INTERNAL_TOPICS {
        cluster.create_topic(
            topic,
            &[replicas],
            &[min_isr, ("cleanup.policy", "compact")],
        );
    }
    for line in [
        "topics create grown --replica-assignment 1",
        "topics create unwanted --replica-assignment 1",
        "produce orders --file record",
        "groups reset billing --create -t orders --to-earliest",
        "groups reset moved --create -t orders --to-earliest",
        "groups reset unwanted --create -t orders --to-earliest",
        "schemas register name.avsc --subject names",
        "schemas register name.avsc --subject unwanted",
    ] {
        Running::start(cluster, folder, line).ends_with(0);
    }
}

fn check_all_commands(lost: Need, fail: fn(&mut Cluster, i32) -> anyhow::Result<()>) {
    let (replicas, victim): (&[i32], _) = match lost {
        EveryBroker => (&[2, 3, 1], 2),
        Leader => (&[2], 2),
        Isr => (&[3, 2], 2),
        Quorum => (&[2, 3, 1], CONTROLLER),
    };
    let options = ClusterOptions::new()
        .with_controller_apart()
        .set("offsets.topic.num.partitions", 1)
        .set("transaction.state.log.num.partitions", 1)
        .set(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .set("super.users", "User:ANONYMOUS")
        .set("schema.registry.principal", "User:ANONYMOUS")
        .set_on(
            1,
            "schema.registry.listeners",
            format!("127.0.0.1:{}", free_port().unwrap()),
        );
    for_highwater_cluster(&options, |cluster| {
        let folder = input_files();
        fill(cluster, folder.path(), replicas);
        fail(cluster, victim).unwrap();
        match lost {
            EveryBroker => {}
            Leader => drop(
                cluster.wait_for_partition("orders", 0, "nobody leads", |view| view.leader == -1),
            ),
            Isr => drop(cluster.wait_for_leader_and_isr("orders", 0, 3, &[3])),
            Quorum => {
                drop(Doctor::new(&cluster.bootstrap()).wait_for(&["no_controller", "all clients"]))
            }
        }
        let mut wrong = Vec::new();
        for commands in COMMANDS.chunks(AT_ONCE) {
            let started = Vec::from_iter(
                commands
                    .iter()
                    .map(|(line, ..)| Running::start(cluster, folder.path(), line)),
            );
            for (mut running, (line, result, needs)) in started.into_iter().zip(commands) {
                if !running.is_right(result, needs, lost) {
                    wrong.push(format!("$ highwater {line}\n{}", running.process.log()));
                }
            }
        }
        assert!(wrong.is_empty(), "without {lost:?}:\n{}", wrong.join("\n"));
    });
}

/// One outage at a time, because of the many processes.
#[test]
fn each_command_gives_its_result_or_names_the_outage() {
    for lost in [EveryBroker, Leader, Isr, Quorum] {
        eprintln!("A killed node takes away {lost:?}.");
        check_all_commands(lost, Cluster::kill);
    }
    for lost in [EveryBroker, Quorum] {
        eprintln!("A frozen node takes away {lost:?}.");
        check_all_commands(lost, Cluster::pause);
    }
}

/// The leader has to tell the controller of a deletion that an offline replica misses.
#[test]
fn deleting_records_names_the_quorum_that_it_waits_for() {
    for_highwater_cluster(&ClusterOptions::new().with_controller_apart(), |cluster| {
        let folder = input_files();
        let offsets = r#"{"partitions": [{"topic": "orders", "partition": 0, "offset": 1}]}"#;
        std::fs::write(folder.path().join("offsets"), offsets).unwrap();
        cluster.create_topic("orders", &[&[1, 2, 3]], &[]);
        Running::start(cluster, folder.path(), "produce orders --file record").ends_with(0);
        cluster.kill(2).unwrap();
        cluster.wait_for_leader_and_isr("orders", 0, 1, &[1, 3]);
        cluster.kill(CONTROLLER).unwrap();
        let mut deleting = Running::start(
            cluster,
            folder.path(),
            "delete-records --offset-json-file offsets",
        );
        assert!(
            deleting.is_right("", &[Quorum], Quorum),
            "{}",
            deleting.process.log()
        );
    });
}

/// A cluster in which a frozen follower stays in the ISR.
fn without_timeouts() -> ClusterOptions {
    ClusterOptions::new()
        .with_controller_apart()
        .set("broker.session.timeout.ms", 600_000)
        .set("replica.lag.time.max.ms", 600_000)
}

#[test]
fn waiting_for_a_follower_adds_no_duplicates() {
    for_highwater_cluster(&without_timeouts(), |cluster| {
        let folder = input_files();
        // Key `a` belongs to partition 0, and `d` to partition 1.
        let lines = format!("a:first\nd:{}\na:last\n", "too large".repeat(100));
        std::fs::write(folder.path().join("lines"), lines).unwrap();
        let start = |cluster: &Cluster, line| Running::start(cluster, folder.path(), line);
        cluster.create_topic(
            "orders",
            &[&[1, 2], &[3, 2]],
            &[("max.message.bytes", "500")],
        );
        cluster.pause(2).unwrap();
        let plain =
            "produce orders -f record -X enable.idempotence=false -X request.timeout.ms=1000";
        start(cluster, plain).ends_with(1);
        // The refusal makes the producer take a new id while the first record is in doubt.
        let idempotent = start(
            cluster,
            "produce orders -f lines -K : -X batch.size=1 -X request.timeout.ms=1000",
        );
        until("a record is refused, and another has timed out", || {
            let said = idempotent.process.log();
            said.contains("RecordTooLarge") && said.contains("Still waiting")
        });
        cluster.resume(2).unwrap();
        let said = idempotent.ends_with(1);
        assert!(said.contains("2 record(s) were written"), "{said}");

        let read = start(cluster, "consume orders -e").ends_with(0);
        let [first, last, paid] =
            ["first", "last", "paid"].map(|value| read.matches(value).count());
        assert_eq!((first, last), (1, 1), "{read}");
        assert!(paid <= 4, "more than three retries: {read}");
    });
}

#[test]
fn a_record_is_refused_or_written_or_in_doubt() {
    for_highwater_cluster(&without_timeouts(), |cluster| {
        let folder = input_files();
        let produce = |cluster: &Cluster, more: &str| {
            Running::start(
                cluster,
                folder.path(),
                &format!("produce orders --file record {more}"),
            )
        };
        cluster.create_topic("orders", &[&[1, 2]], &[]);
        cluster.pause(2).unwrap();
        let said = produce(cluster, "-X retries=1 -X request.timeout.ms=3000").ends_with(1);
        assert!(
            said.contains("may have been written") && !said.contains("not written"),
            "{said}"
        );

        // By its second reminder, the command has used up the three retries of Kafka's tool.
        let patient = produce(cluster, "-X request.timeout.ms=1000");
        until("the command goes on waiting", || {
            patient.process.log().matches("Still waiting").count() >= 2
        });
        cluster.resume(2).unwrap();
        assert!(patient.ends_with(0).contains("Node 2 at"));

        cluster.stop(2).unwrap();
        cluster.wait_for_leader_and_isr("orders", 0, 1, &[1]);
        // An answer that a busy machine delays would leave the record in doubt.
        let said = produce(cluster, "-X request.timeout.ms=60000").ends_with(1);
        assert!(
            said.contains("1 record(s) were not written") && !said.contains("may have"),
            "{said}"
        );
        let read = Running::start(cluster, folder.path(), "consume orders -e").ends_with(0);
        assert_eq!(read.matches("paid").count(), 2, "{read}");
    });
}

#[test]
fn the_lost_broker_of_the_only_registry_is_named() {
    let listener = format!("127.0.0.1:{}", free_port().unwrap());
    let options = ClusterOptions::new().set_on(2, "schema.registry.listeners", listener);
    for_highwater_cluster(&options, |cluster| {
        cluster.stop(2).unwrap();
        until("broker 2 is fenced", || {
            cluster.metadata(1, &[]).unwrap().brokers.len() == 2
        });
        let said = Running::start(cluster, input_files().path(), "schemas list").ends_with(1);
        assert!(said.contains("Broker 2 is down"), "{said}");
    });
}

#[test]
fn distant_nodes_are_no_outage() {
    let options = ClusterOptions::new()
        .with_controller_apart()
        .with_distance(Duration::from_millis(300))
        .set("group.initial.rebalance.delay.ms", 5000);
    for_highwater_cluster(&options, |cluster| {
        let folder = input_files();
        cluster.create_topic("orders", &[&[1, 2, 3]], &[]);
        for line in [
            "produce orders --file record",
            "consume orders -g g -n 1",
            "topics describe",
            "doctor",
        ] {
            let said = Running::start(cluster, folder.path(), line).ends_with(0);
            assert!(
                !Quorum.is_named_in(&said) && !Leader.is_named_in(&said),
                "{said}"
            );
        }
    });
}

#[test]
fn the_doctor_names_an_offsets_topic_that_needs_more_brokers() {
    let options = ClusterOptions::with_defaults(Shape::Combined(1))
        .set("offsets.topic.replication.factor", 3);
    for_highwater_cluster(&options, |cluster| {
        let folder = input_files();
        cluster.create_topic("orders", &[&[1]], &[]);
        let _consumer = Running::start(cluster, folder.path(), "consume orders --group billing");
        Doctor::new(&cluster.bootstrap())
            .wait_for(&["topic_not_created", "offsets.topic.replication.factor"]);
    });
}
