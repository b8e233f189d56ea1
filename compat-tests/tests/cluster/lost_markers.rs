//! A partition loses the marker of a transaction that is complete.

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::process::eventually;
use compat_tests::raw::{
    Connection, TxnProducer, code, fetch_partition, fetch_request, group_id, s, topic_name,
};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use kafka_protocol::messages::{FindCoordinatorRequest, OffsetFetchRequest};

use crate::support::{elect_preferred, produce_all, reassign, set_topic_config};

const OFFSETS: &str = "__consumer_offsets";
const STATES: &str = "__transaction_state";

fn options() -> ClusterOptions {
    ClusterOptions::new()
        .with_controller_apart()
        .set("min.insync.replicas", 1)
        .set("offsets.topic.num.partitions", 1)
        .set("offsets.topic.replication.factor", 1)
        .set("transaction.state.log.num.partitions", 1)
        .set("transaction.state.log.replication.factor", 1)
        .set("transaction.state.log.min.isr", 1)
}

/// A producer whose transactional id is also the name of its topic and of its group.
struct Application {
    name: String,
    producer: TxnProducer,
    is_version_2: bool,
    sequence: i32,
}

impl Application {
    fn start(cluster: &Cluster, name: &str, leader: i32, is_version_2: bool) -> Self {
        cluster.create_topic(name, &[&[leader]], &[]);
        let mut coordinator = TxnProducer::coordinator(&mut cluster.connect(1).unwrap(), name);
        Self {
            name: name.to_owned(),
            producer: TxnProducer::start(&mut coordinator, name),
            is_version_2,
            sequence: 0,
        }
    }

    fn add_partition(&self, cluster: &Cluster, topic: &str) {
        let request = self.producer.add_partitions(3, topic, &[0]);
        succeed(cluster, STATES, |coordinator| {
            let added = coordinator.call(3, &request).unwrap();
            added.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code
        });
    }

    fn write(&mut self, cluster: &Cluster) {
        if !self.is_version_2 {
            self.add_partition(cluster, &self.name);
        }
        let now_ms = std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as i64;
        let request = self.producer.produce(&self.name, 0, self.sequence, now_ms);
        let version = if self.is_version_2 { 12 } else { 11 };
        succeed(cluster, &self.name, |leader| {
            leader.call(version, &request).unwrap().responses[0].partition_responses[0].error_code
        });
        self.sequence += 1;
    }

    fn send_offset(&self, cluster: &Cluster, offset: i64) {
        if !self.is_version_2 {
            let request = self.producer.add_offsets(&self.name);
            succeed(cluster, STATES, |coordinator| {
                coordinator.call(3, &request).unwrap().error_code
            });
        }
        let request = self
            .producer
            .commit_offset(&self.name, &self.name, 0, offset);
        let version = if self.is_version_2 { 5 } else { 4 };
        succeed(cluster, OFFSETS, |coordinator| {
            coordinator.call(version, &request).unwrap().topics[0].partitions[0].error_code
        });
    }

    fn begin_to_end(&mut self, cluster: &Cluster, is_commit: bool) {
        let request = self.producer.end(is_commit);
        let version = if self.is_version_2 { 5 } else { 4 };
        succeed(cluster, STATES, |coordinator| {
            coordinator.call(version, &request).unwrap().error_code
        });
        if self.is_version_2 {
            self.producer.epoch += 1;
            self.sequence = 0;
        }
    }

    fn end(&mut self, cluster: &Cluster, is_commit: bool) {
        self.begin_to_end(cluster, is_commit);
        let mut coordinator = cluster.connect(leader_of(cluster, STATES)).unwrap();
        eventually(Cluster::PATIENCE, "the markers", || {
            let described = coordinator.call(0, &self.producer.describe()).unwrap();
            let state = &described.transaction_states[0].transaction_state;
            state.starts_with("Complete").then_some(())
        });
    }

    /// The first offsets of the aborted transactions, once none is open.
    fn aborted(&self, cluster: &Cluster) -> Vec<i64> {
        let request = fetch_request(&self.name, vec![fetch_partition(0, 0)])
            .with_isolation_level(1)
            .with_max_wait_ms(0);
        eventually(Cluster::PATIENCE, "the end of all transactions", || {
            let mut leader = cluster.connect(leader_of(cluster, &self.name)).unwrap();
            let response = leader.call(12, &request).unwrap();
            let data = &response.responses[0].partitions[0];
            let aborted = data.aborted_transactions.iter().flatten();
            (data.high_watermark > 0 && data.last_stable_offset == data.high_watermark)
                .then(|| aborted.map(|txn| txn.first_offset).collect())
        })
    }

    fn stable_group_offset(&self, cluster: &Cluster) -> i64 {
        let topic = OffsetFetchRequestTopic::default()
            .with_name(topic_name(&self.name))
            .with_partition_indexes(vec![0]);
        let request = OffsetFetchRequest::default()
            .with_group_id(group_id(&self.name))
            .with_topics(Some(vec![topic]))
            .with_require_stable(true);
        eventually(Cluster::PATIENCE, "a stable offset", || {
            let mut coordinator = cluster.connect(leader_of(cluster, OFFSETS)).unwrap();
            let response = coordinator.call(7, &request).unwrap();
            let found = response.topics.first()?.partitions.first()?;
            ([response.error_code, found.error_code] == [code::NONE; 2])
                .then_some(found.committed_offset)
        })
    }
}

fn leader_of(cluster: &Cluster, topic: &str) -> i32 {
    eventually(Cluster::PATIENCE, "a leader", || {
        let view = cluster
            .partition(cluster.awake_brokers()[0], topic, 0)
            .ok()?;
        (view.leader >= 0).then_some(view.leader)
    })
}

/// Calls the leader of `topic` until the error code is 0. Fails on an error that clients do not retry.
fn succeed(cluster: &Cluster, topic: &str, call: impl Fn(&mut Connection) -> i16) {
    eventually(Cluster::PATIENCE, "success", || {
        let mut leader = cluster.connect(leader_of(cluster, topic)).unwrap();
        let Some(error) = ResponseError::try_from_code(call(&mut leader)) else {
            return Some(());
        };
        assert!(
            error.is_retriable() || error == ResponseError::ConcurrentTransactions,
            "{topic}: {error}"
        );
        None
    });
}

/// The broker that coordinates all transactions, and another one.
fn coordinator_and_other(cluster: &Cluster) -> [i32; 2] {
    TxnProducer::coordinator(&mut cluster.connect(1).unwrap(), "any");
    let coordinator = leader_of(cluster, STATES);
    [coordinator, coordinator % 3 + 1]
}

#[test]
fn a_transaction_keeps_its_outcome_whether_or_not_its_producer_goes_on() {
    for_highwater_cluster(&options(), |cluster| {
        for leader in coordinator_and_other(cluster) {
            let mut cases = Vec::new();
            for case in 0..8 {
                let [is_version_2, is_abort, is_idle] = [1, 2, 4].map(|bit| case & bit != 0);
                let name = format!("case-{case}-on-{leader}");
                let mut application = Application::start(cluster, &name, leader, is_version_2);
                application.write(cluster);
                application.end(cluster, !is_abort);
                cases.push((application, is_abort, is_idle));
            }
            cluster.kill(leader).unwrap();
            for (application, ..) in &cases {
                cluster.lose_tail(leader, &application.name, 0, 1).unwrap();
            }
            cluster.start_again(leader).unwrap();
            for (mut application, is_abort, is_idle) in cases {
                if !is_idle {
                    application.write(cluster);
                    application.end(cluster, true);
                }
                let expected = Vec::from_iter(is_abort.then_some(0));
                assert_eq!(
                    application.aborted(cluster),
                    expected,
                    "{}",
                    application.name
                );
            }
        }
    });
}

#[test]
fn a_commit_is_kept_whose_marker_was_sent_twice() {
    for_highwater_cluster(&options(), |cluster| {
        let [_, leader] = coordinator_and_other(cluster);
        let follower = leader % 3 + 1;
        let mut application = Application::start(cluster, "slow", leader, false);
        reassign(cluster, "slow", &[leader, follower]);
        cluster.wait_for_partition("slow", 0, "a second replica", |view| view.isr.len() == 2);
        cluster.create_topic("fast", &[&[leader]], &[]);
        application.write(cluster);
        // Once this partition has its marker, the leader stops waiting for the other one.
        application.add_partition(cluster, "fast");
        cluster.pause(follower).unwrap();
        application.end(cluster, true);
        cluster.kill(follower).unwrap();
        cluster.kill(leader).unwrap();
        cluster.lose_tail(leader, "slow", 0, 1).unwrap();
        cluster.start_again(follower).unwrap();
        cluster.start_again(leader).unwrap();
        application.write(cluster);
        application.end(cluster, true);
        assert!(application.aborted(cluster).is_empty());
    });
}

#[test]
fn the_marker_of_the_next_transaction_does_not_decide_it() {
    for_highwater_cluster(&options(), |cluster| {
        let [_, leader] = coordinator_and_other(cluster);
        for is_commit in [true, false] {
            let mut application =
                Application::start(cluster, &format!("commits-{is_commit}"), leader, false);
            application.write(cluster);
            application.end(cluster, is_commit);
            application.write(cluster);
            cluster.kill(leader).unwrap();
            cluster.lose_tail(leader, &application.name, 0, 1).unwrap();
            application.begin_to_end(cluster, !is_commit);
            cluster.start_again(leader).unwrap();
            assert_eq!(application.aborted(cluster).is_empty(), is_commit);
        }
    });
}

#[test]
fn a_commit_does_not_count_for_another_transaction_at_the_same_offset() {
    for_highwater_cluster(&options(), |cluster| {
        let [_, leader] = coordinator_and_other(cluster);
        let mut applications =
            ["truncated", "recreated"].map(|name| Application::start(cluster, name, leader, false));
        for application in &mut applications {
            application.write(cluster);
            application.end(cluster, true);
        }
        cluster.delete_topic("recreated").unwrap();
        cluster.create_topic("recreated", &[&[leader]], &[]);
        applications[1].write(cluster);
        cluster.kill(leader).unwrap();
        cluster.lose_tail(leader, "truncated", 0, 0).unwrap();
        cluster.start_again(leader).unwrap();
        applications[0].write(cluster);
        cluster.kill(leader).unwrap();
        cluster.start_again(leader).unwrap();
        for application in &mut applications {
            application.end(cluster, false);
            assert_eq!(application.aborted(cluster), [0], "{}", application.name);
        }
    });
}

#[test]
fn offsets_in_a_transaction_keep_their_outcome() {
    for_highwater_cluster(&options(), |cluster| {
        let find = FindCoordinatorRequest::default().with_key(s("any"));
        cluster.connect(1).unwrap().call(3, &find).unwrap();
        let leader = leader_of(cluster, OFFSETS);
        let mut applications = [false, true].map(|is_version_2| {
            Application::start(
                cluster,
                &format!("bumps-{is_version_2}"),
                leader,
                is_version_2,
            )
        });
        for application in &applications {
            application.send_offset(cluster, 5);
        }
        for application in &mut applications {
            application.end(cluster, true);
        }
        cluster.kill(leader).unwrap();
        cluster.lose_tail(leader, OFFSETS, 0, 2).unwrap();
        cluster.start_again(leader).unwrap();
        for application in &mut applications {
            application.send_offset(cluster, 9);
            application.end(cluster, false);
            assert_eq!(application.stable_group_offset(cluster), 5);
        }
    });
}

#[test]
fn a_replica_that_copied_a_stand_in_marker_copies_the_log_again_once_the_lost_segment_is_back() {
    for_highwater_cluster(&options(), |cluster| {
        let mut application = Application::start(cluster, "t", 1, false);
        set_topic_config(cluster, "t", "segment.bytes", "1048576");
        let folder = cluster.data(1).unwrap().join("t-0");
        let roll = || {
            eventually(Cluster::PATIENCE, "a new segment", || {
                let offset =
                    produce_all(&mut cluster.connect(1).unwrap(), "t", &"x".repeat(600_000));
                Some(folder.join(format!("{offset:020}.log"))).filter(|path| path.exists())
            })
        };
        application.write(cluster);
        let with_marker = roll();
        application.end(cluster, true);
        roll();
        cluster.stop(1).unwrap();
        let backup = std::fs::read(&with_marker).unwrap();
        std::fs::remove_file(&with_marker).unwrap();
        cluster.start_again(1).unwrap();
        assert_eq!(application.aborted(cluster), [0]);
        reassign(cluster, "t", &[1, 2]);
        cluster.wait_for_partition("t", 0, "a second replica", |view| view.isr.len() == 2);

        cluster.stop(1).unwrap();
        std::fs::write(&with_marker, backup).unwrap();
        cluster.start_again(1).unwrap();
        let elect = |cluster: &Cluster, replicas: [i32; 2]| {
            reassign(cluster, "t", &replicas);
            eventually(Cluster::PATIENCE, "the preferred leader", || {
                elect_preferred(cluster, "t");
                (leader_of(cluster, "t") == replicas[0]).then_some(())
            });
        };
        elect(cluster, [1, 2]);
        eventually(Cluster::PATIENCE, "broker 2 copies the log again", || {
            let log = cluster.node(2).unwrap().log();
            log.contains("has got a lost segment back").then_some(())
        });
        // Its acknowledgement shows that the copy is complete, or that it has left the ISR.
        produce_all(&mut cluster.connect(1).unwrap(), "t", "last");
        elect(cluster, [2, 1]);
        assert!(application.aborted(cluster).is_empty());
    });
}
