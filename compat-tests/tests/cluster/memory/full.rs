//! One broker in a container of 256 MiB, with every kind of state at its limit.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use compat_tests::cluster::Shape;
use compat_tests::raw::create_topic_request;
use kafka_protocol::messages::{ListGroupsRequest, ListTransactionsRequest};

use super::cgroup::Cgroup;
use super::*;
use crate::metrics::page::get;

const PARTITIONS: i32 = 100;

/// Runs `fill` beside two clients that scrape the HTTP `port` all the time. Their last scrapes have ended afterwards.
fn beside_scrapes<T: Send>(port: u16, fill: impl FnOnce() -> T + Send) -> T {
    let is_full = AtomicBool::new(false);
    std::thread::scope(|scope| {
        for _ in 0..2 {
            scope.spawn(|| {
                while !is_full.load(Relaxed) && get(port, "/metrics").is_ok() {
                    std::thread::sleep(std::time::Duration::from_millis(500));
                }
            });
        }
        let filled = scope.spawn(fill).join();
        is_full.store(true, Relaxed);
        filled.unwrap()
    })
}

/// Runs `fill`, which gets the HTTP port. Then clients that were there before are served, also after a crash. The kernel
/// kills the broker if it takes more than its memory.
fn in_container(name: &str, fill: impl Fn(&Cluster, u16)) {
    let Some(cgroup) = Cgroup::new(name, 256 * MIB) else {
        assert!(compat_tests::may_skip(), "no control group can be made");
        return compat_tests::report_skipped("only root may make a control group");
    };
    let options =
        ClusterOptions::with_defaults(Shape::Combined(1)).started_after(1, &cgroup.entering());
    let (options, ports) = with_http(options.set("group.initial.rebalance.delay.ms", 0), &[1]);
    for_highwater_cluster(&options, |cluster| {
        let mut connection = cluster.connect(1).unwrap();
        connection
            .call(7, &create_topic_request(TOPIC, PARTITIONS, 1))
            .unwrap();
        cluster.wait_for_leader_and_isr(TOPIC, PARTITIONS - 1, 1, &[1]);
        flood::commit_once(cluster, "known", PARTITIONS);
        let known = TxnProducer::start(
            &mut TxnProducer::coordinator(&mut connection, "known"),
            "known",
        );
        let of_known = |sequence| {
            Batch::small(1)
                .from_producer(i64::MAX, 0, sequence)
                .encode()
        };
        assert_eq!(
            produce(&mut connection, TOPIC, -1, LONG, of_known(0)).error_code,
            code::NONE
        );

        fill(cluster, ports[&1]);
        for sequence in [1, 2] {
            if sequence == 2 {
                cluster.kill(1).unwrap();
                cluster.start_again(1).unwrap();
            }
            let mut connection = cluster.connect(1).unwrap();
            eventually(Cluster::PATIENCE, "the lists", || {
                let groups = connection.call(4, &ListGroupsRequest::default()).unwrap();
                let ids = connection
                    .call(0, &ListTransactionsRequest::default())
                    .unwrap();
                ([groups.error_code, ids.error_code] == [code::NONE; 2]).then_some(())
            });
            flood::commit_once(cluster, "known", PARTITIONS);
            assert_eq!(
                produce(&mut connection, TOPIC, -1, LONG, of_known(sequence)).error_code,
                code::NONE
            );
            eventually(Cluster::PATIENCE, "a transaction", || {
                let added = connection.call(3, &known.add_offsets("known")).unwrap();
                (added.error_code == code::NONE).then_some(())
            });
            assert_eq!(
                connection.call(3, &known.end(true)).unwrap().error_code,
                code::NONE
            );
            assert!(share(&Page::of(ports[&1]), "process") > 0.75);
        }
    });
}

#[test]
fn after_a_flood_of_groups_every_other_kind_gets_its_share() {
    in_container("groups", |cluster, port| {
        beside_scrapes(port, || {
            let connection = &mut cluster.connect(1).unwrap();
            assert!(flood::groups(connection, PARTITIONS, 0..) > 6_000);
            connection
                .call(7, &create_topic_request("new", PARTITIONS, 1))
                .unwrap();
            cluster.wait_for_leader_and_isr("new", 0, 1, &[1]);
            assert_eq!(
                flood::producers(connection, PARTITIONS, flood::short_lived().take(200)),
                200
            );
            flood::fetch_sessions(connection, PARTITIONS);
            flood::transactional_ids(connection);
            flood::producers(connection, PARTITIONS, flood::short_lived().skip(200));
            flood::topics(connection);
            assert!(flood::members(connection, |it| it % 6_000) > 10);
        });
    });
}

#[test]
fn beside_the_most_partitions_every_other_kind_gets_its_share() {
    in_container("partitions", |cluster, port| {
        let connection = &mut cluster.connect(1).unwrap();
        let _sessions = beside_scrapes(port, || {
            assert!(flood::topics(connection) > 90);
            let sessions = flood::share_groups(cluster, PARTITIONS as usize);
            assert!(sessions.len() > 50);
            assert!(flood::fetch_sessions(connection, PARTITIONS) > 100);
            sessions
        });
        // The memory of a scrape counts too, and so close to the mark it would decide what is refused.
        assert_eq!(flood::groups(connection, PARTITIONS, 0..300), 300);
        assert!(flood::producers(connection, PARTITIONS, flood::short_lived()) > 300);
        beside_scrapes(port, || {
            flood::transactional_ids(connection);
            flood::groups(connection, PARTITIONS, 0..);
            flood::members(connection, |it| it % 300);
        });
    });
}
