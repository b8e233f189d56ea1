//! The shipped binary with little memory, so that its allocator decides who is refused.

mod cgroup;
mod fits;
mod flood;
mod full;

use std::fs;
use std::time::{SystemTime, UNIX_EPOCH};

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::groups::coordinator::{self, HEARTBEAT_VERSION};
use compat_tests::process::eventually;
use compat_tests::raw::{Batch, TxnProducer, code, group_id, s};
use kafka_protocol::messages::JoinGroupRequest;
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;

use crate::metrics::page::Page;
use crate::metrics::with_http;
use crate::support::{LONG, elect_preferred, produce};

const MIB: usize = 1 << 20;
/// What the small nodes have.
const MEMORY: usize = 64 * MIB;
const TOPIC: &str = "events";

fn with_little_memory(options: ClusterOptions, nodes: &[i32]) -> ClusterOptions {
    (nodes.iter()).fold(options, |options, id| {
        options.with_memory_mib(*id, MEMORY / MIB)
    })
}

fn anonymous_bytes(cluster: &Cluster, id: i32) -> usize {
    let process = cluster.node(id).unwrap().id().unwrap();
    let status = fs::read_to_string(format!("/proc/{process}/status")).unwrap();
    let line = status.lines().find_map(|it| it.strip_prefix("RssAnon:"));
    let kib: usize = line.unwrap().trim_end_matches("kB").trim().parse().unwrap();
    kib * 1024
}

fn used(page: &Page, budget: &str) -> f64 {
    page.one(
        "highwater_memory_used_bytes",
        &[&format!("budget={budget:?}")],
    )
}

fn share(page: &Page, budget: &str) -> f64 {
    used(page, budget)
        / page.one(
            "highwater_memory_limit_bytes",
            &[&format!("budget={budget:?}")],
        )
}

/// Waits until a member has joined `group` with the classic protocol, if `is_classic`, or else with the new one.
#[track_caller]
fn joins(cluster: &Cluster, group: &str, is_classic: bool) {
    let protocol = JoinGroupRequestProtocol::default().with_name(s("range"));
    let classic = JoinGroupRequest::default()
        .with_group_id(group_id(group))
        .with_session_timeout_ms(300_000)
        .with_protocol_type(s("consumer"))
        .with_protocols(vec![protocol]);
    eventually(Cluster::PATIENCE, &format!("{group} has a member"), || {
        let mut connection = coordinator::connect(cluster.address(1).unwrap(), group).ok()?;
        let error_code = if is_classic {
            connection.call(3, &classic).unwrap().error_code
        } else {
            let request = coordinator::join(group, "member", TOPIC);
            connection
                .call(HEARTBEAT_VERSION, &request)
                .unwrap()
                .error_code
        };
        (error_code == code::NONE).then_some(())
    });
}

#[test]
fn operators_are_warned_of_a_takeover_and_after_it_idle_groups_get_members() {
    let options = ClusterOptions::new().set("offsets.topic.num.partitions", 12);
    let (options, ports) = with_http(with_little_memory(options, &[1, 2, 3]), &[1, 2, 3]);
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic(TOPIC, &[&[1, 2, 3][..]; 50], &[]);
        let applications = Vec::from_iter((0..12).map(|number| format!("billing-{number}")));
        for group in &applications {
            flood::commit_once(cluster, group, 50);
        }
        for id in [1, 2, 3] {
            assert!(flood::groups(&mut cluster.connect(id).unwrap(), 50, 0..) > 500);
            let page = Page::of(ports[&id]);
            assert!(share(&page, "takeover") > 0.9 && share(&page, "process") < 0.75);
        }
        eventually(Cluster::PATIENCE, "a warning", || {
            let log = cluster.node(1).unwrap().log();
            let is_meant = |line: &str| line.contains("almost full") && line.contains("takeover");
            log.lines().any(is_meant).then_some(())
        });

        cluster.stop(3).unwrap();
        for (number, group) in applications.iter().enumerate() {
            joins(cluster, group, number % 2 == 0);
        }
        TxnProducer::start(
            &mut TxnProducer::coordinator(&mut cluster.connect(1).unwrap(), "new"),
            "new",
        );
        for id in [1, 2] {
            assert!(anonymous_bytes(cluster, id) < MEMORY);
        }
    });
}

/// The leader has memory for all producers, which are `age_ms` old. `check` gets the bytes that the follower counts for them.
fn copy_many_producers(age_ms: i64, check: impl Fn(f64)) {
    const PRODUCERS: i64 = 50_000;
    const PARTITIONS: i32 = 10;
    let options = with_little_memory(ClusterOptions::new(), &[2])
        .set("min.insync.replicas", 1)
        // The first retention check would remove all expired producers, also the latest.
        .set("log.initial.task.delay.ms", 86_400_000);
    let (options, ports) = with_http(options, &[2]);
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic(TOPIC, &[&[2, 1][..]; PARTITIONS as usize], &[]);
        cluster.stop(2).unwrap();
        cluster.wait_for_leader_and_isr(TOPIC, PARTITIONS - 1, 1, &[1]);
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        let timestamp = i64::try_from(now.as_millis()).unwrap() - age_ms;
        let batch = |id| {
            Batch::small(1)
                .from_producer(id, 0, 0)
                .at(timestamp, &[0])
                .encode()
        };
        let written = flood::producers(
            &mut cluster.connect(1).unwrap(),
            PARTITIONS,
            (0..PRODUCERS).map(batch),
        );
        assert_eq!(written, PRODUCERS as usize);

        for is_recovered in [false, true] {
            if is_recovered {
                cluster.kill(2).unwrap();
            }
            cluster.start_again(2).unwrap();
            for partition in 0..PARTITIONS {
                cluster
                    .wait_for_partition(TOPIC, partition, "it is in sync", |it| it.isr.len() == 2);
            }
            assert!(anonymous_bytes(cluster, 2) < MEMORY);
            check(used(&Page::of(ports[&2]), "producer.state.max.bytes"));
        }
        eventually(Cluster::PATIENCE, "the follower leads", || {
            elect_preferred(cluster, TOPIC);
            (cluster.partition(2, TOPIC, 0).ok()?.leader == 2).then_some(())
        });
        let recent = PRODUCERS - 1000;
        let repeated = produce(
            &mut cluster.connect(2).unwrap(),
            TOPIC,
            -1,
            LONG,
            batch(recent),
        );
        assert_eq!(
            (repeated.error_code, repeated.base_offset),
            (code::NONE, recent)
        );
    });
}

#[test]
fn a_new_replica_remembers_only_the_latest_of_expired_producers() {
    copy_many_producers(2 * 86_400_000, |bytes| {
        assert!(bytes < (5 * MIB) as f64, "{bytes}")
    });
}

#[test]
fn a_new_replica_remembers_the_latest_producers_that_fit() {
    copy_many_producers(0, |bytes| assert!(bytes > (MEMORY / 4) as f64, "{bytes}"));
}
