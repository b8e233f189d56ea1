//! `cordoned.log.dirs` (KIP-1066), set and met by the tools.

use compat_tests::cluster::{
    Cluster, ClusterOptions, HandMadeBroker, Shape, for_each_cluster, for_each_kind,
    for_highwater_cluster,
};
use compat_tests::process::eventually;
use compat_tests::raw::messages::latest::DescribeLogDirsRequest;
use compat_tests::raw::{Connection, code, create_topic_request, s};
use compat_tests::{java_tools, own_tools};
use kafka_protocol::messages::FindCoordinatorRequest;
use kafka_protocol::messages::create_topics_request::CreatableReplicaAssignment;

use super::frame::{Both, both, both_plain, file_of, ours, path};

const KEY: &str = "cordoned.log.dirs";

fn options() -> ClusterOptions {
    ClusterOptions::new().shape(Shape::Separate {
        controllers: 1,
        brokers: 2,
    })
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

fn tool(cluster: &Cluster, name: &str, line: &str) -> Both {
    both(cluster, name, &words(line))
}

fn cordon(cluster: &Cluster, value: &str) -> Both {
    let line = format!("--alter --broker 1 --add-config {KEY}=[{value}]");
    tool(cluster, "configs", &line)
}

fn via_controller(cluster: &Cluster, change: &str) -> Both {
    let controllers = cluster.bootstrap_controllers();
    let line = format!("--bootstrap-controller {controllers} --alter --broker 1 {change}");
    both_plain("configs", &words(&line), b"")
}

/// Whether our tool alone succeeds: for what can be done only once.
fn succeeds(cluster: &Cluster, name: &str, line: &str) -> bool {
    let line = format!("--bootstrap-server {} {line}", cluster.bootstrap());
    own_tools::run(name, &words(&line), b"").unwrap().status == 0
}

/// Waits until broker 1 says so of its directories, in the order of their names: whether each is cordoned, and how
/// many replicas of `topic` it has.
#[track_caller]
fn until_dirs(cluster: &Cluster, topic: &str, expected: &[(bool, usize)]) {
    eventually(Cluster::PATIENCE, &format!("{expected:?}"), || {
        let request = DescribeLogDirsRequest { topics: None };
        let mut dirs = cluster.connect(1).ok()?.call(5, &request).ok()?.results;
        dirs.sort_by(|one, other| one.log_dir.cmp(&other.log_dir));
        let described = dirs.iter().map(|dir| {
            let topics = dir.topics.iter().filter(|each| each.name == topic);
            let replicas = topics.map(|each| each.partitions.len()).sum();
            (dir.is_cordoned, replicas)
        });
        described.eq(expected.iter().copied()).then_some(())
    });
}

/// A plan that puts these partitions of `topic` on one broker, in `dir`.
fn plan(topic: &str, partitions: &[i32], broker: i32, dir: &str) -> tempfile::NamedTempFile {
    let entries = Vec::from_iter(partitions.iter().map(|partition| {
        format!(
            r#"{{"topic":"{topic}","partition":{partition},"replicas":[{broker}],"log_dirs":["{dir}"]}}"#
        )
    }));
    let entries = entries.join(",");
    file_of(&format!(r#"{{"version":1,"partitions":[{entries}]}}"#))
}

fn execute(plan: &tempfile::NamedTempFile) -> String {
    format!("--execute --reassignment-json-file {}", path(plan))
}

#[test]
fn a_disk_is_cordoned_emptied_and_taken_out() {
    for_each_kind(|kind| {
        let folder = tempfile::tempdir().unwrap();
        let [kept, leaving] = ["a", "b"].map(|name| format!("{}/{name}", folder.path().display()));
        let options = options().set_on(1, "log.dirs", format!("{kept},{leaving}"));
        let cluster = &mut Cluster::start(kind, &options).unwrap();
        cluster.create_topic("old", &[&[1], &[1]], &[]);
        until_dirs(cluster, "old", &[(false, 1), (false, 1)]);

        for (value, reason) in [
            ("/elsewhere", "Missing entries : /elsewhere"),
            (&format!("*,{kept}"), "it must not contain other values"),
        ] {
            cordon(cluster, value).refused_with(reason);
        }
        let for_all = format!("--alter --broker-defaults --add-config {KEY}=*");
        tool(cluster, "configs", &for_all).refused_with("broker id must be specified");
        let unchecked = via_controller(cluster, &format!("--add-config {KEY}={leaving}"));
        unchecked.refused_with("must be a subset");

        cordon(cluster, &leaving).same();
        until_dirs(cluster, "old", &[(false, 1), (true, 1)]);
        cluster.create_topic("new", &[&[1], &[1], &[1], &[1]], &[]);
        until_dirs(cluster, "new", &[(false, 4), (true, 0)]);
        let into = plan("new", &[0], 1, &leaving);
        let line = format!(
            "--bootstrap-server {} {}",
            cluster.bootstrap(),
            execute(&into)
        );
        for tools in [java_tools::run, own_tools::run] {
            let run = tools("reassign-partitions", &words(&line), b"").unwrap();
            let is_refused = run.out.contains("InvalidReplicaAssignmentException");
            assert!(run.status == 1 && is_refused, "{run:?}");
        }
        let out = plan("old", &[0, 1], 1, &kept);
        assert!(succeeds(cluster, "reassign-partitions", &execute(&out)));
        until_dirs(cluster, "old", &[(false, 2), (true, 0)]);

        // The value holds after a restart, until a controller takes it away.
        cluster.stop(1).unwrap();
        cluster.start_again(1).unwrap();
        until_dirs(cluster, "old", &[(false, 2), (true, 0)]);
        cluster.stop(1).unwrap();
        let controllers = cluster.bootstrap_controllers();
        let line = format!(
            "--bootstrap-controller {controllers} --alter --broker 1 --delete-config {KEY}"
        );
        let deleted = own_tools::run("configs", &words(&line), b"").unwrap();
        assert_eq!(deleted.status, 0, "{deleted:?}");
        cluster.set_property(1, "log.dirs", &kept).unwrap();
        cluster.start_again(1).unwrap();
        until_dirs(cluster, "old", &[(false, 2)]);
        for partition in [0, 1] {
            cluster.wait_for_leader_and_isr("old", partition, 1, &[1]);
        }
    });
}

#[test]
fn a_broker_whose_directories_are_all_cordoned_gets_no_replicas() {
    for_each_cluster(&options().set_on(1, KEY, "*"), |cluster| {
        let topics = |line: &str| tool(cluster, "topics", line);
        let create = "--create --topic spread-@ --partitions 4 --replication-factor";
        assert!((topics(&format!("{create} 2")).refused()).contains("only 1 broker(s)"));
        topics(&format!("{create} 1")).same();
        topics("--alter --topic spread-@ --partitions 8").same();
        for partition in 0..8 {
            cluster.wait_for_leader_and_isr("spread-viaours", partition, 2, &[2]);
        }
        let onto = plan("spread-viaours", &[0], 1, "any");
        for refused in [
            topics("--create --topic manual --replica-assignment 2:1"),
            tool(cluster, "reassign-partitions", &execute(&onto)),
        ] {
            let reason = "includes broker 1, but all its log directories are cordoned.";
            assert!(refused.refused().contains(reason));
        }

        // Apache Kafka confirms a change before its controller has heard of it.
        let is_soon = |condition: &dyn Fn() -> bool| {
            if cluster.is_highwater() {
                assert!(condition())
            } else {
                eventually(Cluster::PATIENCE, "it is known", || {
                    condition().then_some(())
                })
            }
        };
        let set = |value: &str| {
            let line = format!("--alter --broker 1 --add-config {KEY}=[{value}]");
            assert!(succeeds(cluster, "configs", &line));
        };
        set("");
        is_soon(&|| {
            succeeds(
                cluster,
                "topics",
                "--create --topic on-1 --replica-assignment 1",
            )
        });
        set("*");
        let stay = plan("on-1", &[0], 1, "any");
        is_soon(&|| !succeeds(cluster, "reassign-partitions", &execute(&stay)));
        let away = plan("on-1", &[0], 2, "any");
        assert!(succeeds(cluster, "reassign-partitions", &execute(&away)));
        until_dirs(cluster, "on-1", &[(true, 0)]);
    });
}

/// Version 1 of BrokerHeartbeat cannot name directories, so its sender could never lift the cordon.
#[test]
fn a_broker_that_goes_back_to_a_release_without_cordons_gets_replicas_again() {
    for_highwater_cluster(&options(), |cluster| {
        let mut broker = HandMadeBroker::new(cluster, 7).unwrap();
        assert_eq!(broker.register().unwrap(), code::NONE);
        let cordoning = (broker.heartbeat()).with_cordoned_log_dirs(Some(vec![broker.directory]));
        let controller = cluster.controller_address(cluster.quorum(1).unwrap().leader);
        let mut controller = Connection::open(controller.unwrap()).unwrap();
        let reply = controller.call(2, &cordoning).unwrap();
        assert_eq!(reply.error_code, code::NONE);
        let create = || {
            let mut request = create_topic_request("t", -1, -1);
            let replicas =
                CreatableReplicaAssignment::default().with_broker_ids(vec![1.into(), 7.into()]);
            request.topics[0].assignments.push(replicas);
            let created = cluster.connect(1).unwrap().call(7, &request).unwrap();
            created.topics[0].error_code
        };
        assert_eq!(create(), code::INVALID_REPLICA_ASSIGNMENT);

        broker.unfence().unwrap();
        assert_eq!(create(), code::NONE);
    });
}

#[test]
fn a_cordon_does_not_lower_the_replication_factor_of_an_internal_topic() {
    let options = ClusterOptions::new().shape(Shape::Combined(3));
    for_highwater_cluster(&options.set_on(3, KEY, "*"), |cluster| {
        let is_coordinated = || {
            let request = FindCoordinatorRequest::default().with_key(s("g"));
            let found = cluster.connect(1).unwrap().call(3, &request).unwrap();
            found.error_code == 0
        };
        eventually(Cluster::PATIENCE, "the creation is refused", || {
            assert!(!is_coordinated());
            let log = cluster.node(1).unwrap().log();
            log.contains("only 2 broker(s)").then_some(())
        });
        let line = format!("--alter --broker 3 --add-config {KEY}=[]");
        assert!(succeeds(cluster, "configs", &line));
        eventually(Cluster::PATIENCE, "it is created", || {
            is_coordinated().then_some(())
        });
        let described = ours(
            cluster,
            "topics",
            &words("--describe --topic __consumer_offsets"),
        );
        assert!(described.contains("ReplicationFactor: 3"), "{described}");
    });
}
