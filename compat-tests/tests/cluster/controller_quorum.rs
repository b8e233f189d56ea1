//! The quorum of controllers, with and without a majority.
//!
//! One test waits for a minute. Tests start in the order of their names, so this module's name should sort early.

use std::process::Command;
use std::time::Duration;

use compat_tests::cluster::{
    Cluster, ClusterOptions, Shape, for_each_cluster, for_highwater_cluster,
};
use compat_tests::process::eventually;
use compat_tests::raw::{
    Batch, Connection, ShareSession, code, create_topic_request, fetch_partition, fetch_request,
    topic_name,
};
use kafka_protocol::messages::CreateTopicsRequest;
use kafka_protocol::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic};

use crate::support::{
    LATEST, LONG, fetch, offset_at, one, produce, produce_all, wait_for_end_of_session,
};

/// A broker may have been fenced after so long without a controller.
const SESSION: Duration = Duration::from_secs(3);
/// Longer than a broker tries to hand a request on.
const FORWARDING: Duration = Duration::from_secs(90);

fn options(controllers: i32) -> ClusterOptions {
    let shape = Shape::Separate {
        controllers,
        brokers: 2,
    };
    ClusterOptions::new()
        .shape(shape)
        .set("broker.session.timeout.ms", SESSION.as_millis())
        .set("offsets.topic.replication.factor", "2")
}

#[test]
fn five_controllers_go_on_with_two_down() {
    for_each_cluster(&options(5), |cluster| {
        let all = [3001, 3002, 3003, 3004, 3005];
        let before = cluster.quorum(1).unwrap();
        assert!(before.voters.keys().eq(&all), "{before:?}");
        cluster.create_topic("before", &[&[1, 2]], &[]);
        // The active one, and one that is not.
        let other = all.into_iter().find(|id| *id != before.leader).unwrap();
        cluster.kill(other).unwrap();
        cluster.kill(before.leader).unwrap();
        let after = eventually(Cluster::PATIENCE, "another active controller", || {
            let now = cluster.quorum(1).ok()?;
            let is_other = now.leader > 0 && now.leader != before.leader && now.leader != other;
            is_other.then_some(now)
        });
        assert!(after.epoch > before.epoch, "{after:?}");
        cluster.create_topic("after", &[&[1, 2]], &[]);
        for id in [other, before.leader] {
            cluster.start_again(id).unwrap();
        }
        eventually(Cluster::PATIENCE, "all five have all", || {
            let now = cluster.quorum(1).ok()?;
            let have_all = now
                .voters
                .values()
                .all(|end| *end >= now.high_watermark - 1);
            (now.voters.len() == 5 && have_all).then_some(())
        });
        for topic in ["before", "after"] {
            assert_eq!(
                produce_all(&mut cluster.connect(1).unwrap(), topic, "one"),
                0
            );
        }
    });
}

#[test]
fn without_a_controller_brokers_serve_what_they_lead_and_change_nothing() {
    for_each_cluster(&options(1), |cluster| {
        let topic = "goes-on";
        cluster.create_topic(topic, &[&[1, 2]], &[("min.insync.replicas", "2")]);
        cluster.create_topic("alone", &[&[1]], &[("min.insync.replicas", "1")]);
        let mut connection = cluster.connect(1).unwrap();
        assert_eq!(produce_all(&mut connection, topic, "0"), 0);
        cluster.kill(3001).unwrap();
        // Past the session: the broker cannot know whether others lead by now.
        if cluster.is_highwater() {
            wait_for_end_of_session(cluster, 1);
        } else {
            // Apache Kafka gives no sign of it.
            std::thread::sleep(SESSION + Duration::from_secs(2));
        }
        for offset in 1..4 {
            let value = offset.to_string();
            assert_eq!(produce_all(&mut connection, topic, &value), offset);
        }
        assert_eq!(fetch(&mut connection, topic, 0).high_watermark, 4);
        // Nobody else can lead what has one replica.
        assert_eq!(
            produce(&mut connection, "alone", 1, LONG, one("0")).error_code,
            code::NONE
        );
        assert_eq!(offset_at(&mut connection, "alone", LATEST), (code::NONE, 1));
        // Its follower confirms the leader.
        assert_eq!(offset_at(&mut connection, topic, LATEST), (code::NONE, 4));
        let reply = produce(&mut connection, topic, 1, LONG, one("4"));
        assert_eq!(reply.error_code, code::NONE, "{reply:?}");
        let view = cluster.partition(2, topic, 0).unwrap();
        assert_eq!((view.leader, view.isr), (1, vec![1, 2]));
        assert_eq!(create_topic(cluster, "too-early"), code::REQUEST_TIMED_OUT);

        cluster.start_again(3001).unwrap();
        assert_eq!(create_topic(cluster, "in-time"), code::NONE);
    });
}

#[test]
fn a_broker_without_a_controller_does_not_tell_a_share_consumer_that_its_state_is_missing() {
    let options = options(1).set("share.coordinator.state.topic.replication.factor", "2");
    for_highwater_cluster(&options, |cluster| {
        let partition = (cluster.create_topic("jobs", &[&[1, 2]], &[]), 0);
        let mut connection = cluster.connect(1).unwrap();
        let share_fetch = |connection: &mut Connection| {
            let fetched = ShareSession::new("g", "m").fetch(connection, &[partition], &[]);
            fetched.unwrap().responses[0].partitions[0].error_code
        };
        eventually(Cluster::PATIENCE, "the error for a missing state", || {
            (share_fetch(&mut connection) == code::UNKNOWN_SERVER_ERROR).then_some(())
        });
        cluster.kill(3001).unwrap();
        wait_for_end_of_session(cluster, 1);
        // Another coordinator may have been elected, and have initialized the state.
        assert_eq!(share_fetch(&mut connection), code::NONE);
    });
}

#[test]
fn the_metadata_changes_while_a_log_directory_of_the_active_controller_hangs() {
    for_highwater_cluster(&ClusterOptions::new(), |cluster| {
        let active = cluster.quorum(1).unwrap().leader;
        let others = Vec::from_iter([1, 2, 3].into_iter().filter(|id| *id != active));
        // Whoever opens one of these pipes waits for ever.
        let folder = cluster.data(active).unwrap().join("hangs-0");
        std::fs::create_dir(&folder).unwrap();
        for name in ["partition.metadata", "leader-epoch-checkpoint"] {
            let made = Command::new("mkfifo").arg(folder.join(name)).status();
            assert!(made.unwrap().success());
        }
        let create = |name: &str, replicas: &[i32]| {
            let assignment = CreatableReplicaAssignment::default()
                .with_broker_ids(replicas.iter().map(|id| (*id).into()).collect());
            let topic = CreatableTopic::default()
                .with_name(topic_name(name))
                .with_num_partitions(-1)
                .with_replication_factor(-1)
                .with_assignments(vec![assignment]);
            let request = CreateTopicsRequest::default()
                .with_topics(vec![topic])
                .with_timeout_ms(1_000);
            let reply = cluster.connect(others[0]).ok()?.call(7, &request).ok()?;
            let is_created = [code::NONE, code::TOPIC_ALREADY_EXISTS];
            is_created
                .contains(&reply.topics[0].error_code)
                .then_some(())
        };
        eventually(Cluster::PATIENCE, "the topic exists", || {
            create("hangs", &[active])
        });
        eventually(Cluster::PATIENCE, "the metadata changes", || {
            create("after", &others)
        });
        eventually(Cluster::PATIENCE, "the new topic takes a write", || {
            let mut connection = cluster.connect(others[0]).ok()?;
            let reply = produce(&mut connection, "after", -1, LONG, one("one"));
            (reply.error_code == code::NONE).then_some(())
        });
        cluster.kill(active).unwrap();
    });
}

#[test]
fn an_active_controller_that_is_slow_to_stop_fences_no_other_broker() {
    for_each_cluster(&ClusterOptions::new(), |cluster| {
        let active = cluster.quorum(1).unwrap().leader;
        let others = Vec::from_iter([1, 2, 3].into_iter().filter(|id| *id != active));
        cluster.create_topic("elsewhere", &[&others], &[]);
        cluster.create_topic("large", &[&[active]], &[]);
        let mut stalled = cluster.connect(active).unwrap();
        let large = Batch::of_size(1_000_000).encode();
        assert_eq!(
            produce(&mut stalled, "large", -1, LONG, large).error_code,
            code::NONE
        );
        // The node waits for a consumer that does not read its answers, with the listeners closed.
        let request = fetch_request("large", vec![fetch_partition(0, 0)]);
        for _ in 0..50 {
            stalled.send(12, &request).unwrap();
        }
        stalled.stream().peek(&mut [0]).unwrap();
        let before = cluster.partition(others[0], "elsewhere", 0).unwrap();
        cluster.stop(active).unwrap();
        // Whoever shows this topic has heard of every earlier election.
        cluster.create_topic("after", &[&others], &[]);
        let after = cluster.partition(others[0], "elsewhere", 0).unwrap();
        assert_eq!(after.leader_epoch, before.leader_epoch, "{after:?}");
    });
}

/// The error of a request that only the controller can serve.
fn create_topic(cluster: &Cluster, name: &str) -> i16 {
    let mut connection: Connection = cluster.connect(1).unwrap();
    connection
        .stream()
        .set_read_timeout(Some(FORWARDING))
        .unwrap();
    let request = create_topic_request(name, 1, 2).with_timeout_ms(5_000);
    let reply = connection.call(7, &request).unwrap();
    reply.topics[0].error_code
}
