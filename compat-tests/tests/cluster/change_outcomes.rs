//! A change of the metadata that is refused has not taken effect, whatever happens to the controllers meanwhile.

use std::time::Duration;

use compat_tests::cluster::{Cluster, ClusterOptions, Shape, for_highwater_cluster};
use compat_tests::process::{eventually, until};
use compat_tests::raw::{Connection, code, create_topic_request, topic_name};
use kafka_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use kafka_protocol::messages::{
    CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest, FindCoordinatorRequest,
};
use kafka_protocol::protocol::Request;

const CONTROLLERS: [i32; 3] = [3001, 3002, 3003];

fn options() -> ClusterOptions {
    let shape = Shape::Separate {
        controllers: 3,
        brokers: 1,
    };
    ClusterOptions::new()
        .shape(shape)
        .set("min.insync.replicas", 1)
        .set("offsets.topic.replication.factor", 1)
        .unset("controller.quorum.election.timeout.ms")
}

/// Creates `topic`, so that the broker is connected to the active controller and has all its records. Returns that node.
fn settled_controller(cluster: &Cluster, topic: &str) -> i32 {
    cluster.wait_for_registered_controllers();
    cluster.create_topic(topic, &[&[1]], &[]);
    eventually(Cluster::PATIENCE, "an active controller", || {
        Some(cluster.quorum(1).ok()?.leader).filter(|id| *id > 0)
    })
}

fn partitions(cluster: &Cluster, topic: &str) -> usize {
    let metadata = cluster.metadata(1, &[topic]).unwrap();
    metadata.topics[0].partitions.len()
}

/// Sends `request` once while the other controllers stand still. When the active one has lost its lease, `meanwhile` runs,
/// and they go on.
fn across_a_lapse<R: Request>(
    cluster: &mut Cluster,
    active: i32,
    (version, request): (i16, &R),
    meanwhile: impl FnOnce(&mut Cluster),
) -> R::Response {
    let others = CONTROLLERS.into_iter().filter(|id| *id != active);
    let mut connection = cluster.connect(1).unwrap();
    for id in others.clone() {
        cluster.pause(id).unwrap();
    }
    connection.send(version, request).unwrap();
    let mut direct = Connection::open(cluster.controller_address(active).unwrap()).unwrap();
    // This request changes nothing, so it is not held.
    let probe = create_topic_request("probe", 1, 1).with_validate_only(true);
    until("the lease has lapsed", || {
        direct.call(7, &probe).unwrap().topics[0].error_code == code::NOT_CONTROLLER
    });
    meanwhile(cluster);
    for id in others {
        cluster.resume(id).unwrap();
    }
    connection.receive::<R>(version).unwrap()
}

#[test]
fn a_change_that_outlasts_the_lease_is_answered_with_success() {
    for_highwater_cluster(&options(), |cluster| {
        let active = settled_controller(cluster, "old");
        let created = across_a_lapse(
            cluster,
            active,
            (7, &create_topic_request("new", 1, 1)),
            |_| {},
        );
        assert_eq!(created.topics[0].error_code, code::NONE, "{created:?}");

        let active = settled_controller(cluster, "other");
        let deletion = DeleteTopicsRequest::default()
            .with_topic_names(vec![topic_name("old")])
            .with_timeout_ms(30_000);
        let deleted = across_a_lapse(cluster, active, (5, &deletion), |_| {});
        assert_eq!(deleted.responses[0].error_code, code::NONE, "{deleted:?}");
    });
}

#[test]
fn a_change_that_the_successor_of_a_killed_controller_commits_is_not_refused() {
    for_highwater_cluster(&options(), |cluster| {
        let active = settled_controller(cluster, "before");
        let request = create_topic_request("new", 1, 1);
        let kill = |cluster: &mut Cluster| cluster.kill(active).unwrap();
        let created = across_a_lapse(cluster, active, (7, &request), kill);
        // It succeeds at the successor if the entry had not left the old controller.
        let error = created.topics[0].error_code;
        assert!(
            [code::NONE, code::REQUEST_TIMED_OUT].contains(&error),
            "{created:?}"
        );
        cluster.connect(1).unwrap().wait_until_served("new", 1);
    });
}

#[test]
fn changes_that_a_frozen_controller_never_read_go_to_its_successor() {
    for_highwater_cluster(&options(), |cluster| {
        let active = settled_controller(cluster, "before");
        cluster.pause(active).unwrap();
        let clients = ["a", "b", "c"].map(|topic| {
            let mut connection = cluster.connect(1).unwrap();
            connection
                .send(7, &create_topic_request(topic, 1, 1))
                .unwrap();
            connection
        });
        for mut connection in clients {
            let created = connection.receive::<CreateTopicsRequest>(7).unwrap();
            assert_eq!(created.topics[0].error_code, code::NONE, "{created:?}");
        }
        cluster.resume(active).unwrap();
    });
}

#[test]
fn a_change_that_a_killed_controller_never_read_outlasts_a_slow_election() {
    for_highwater_cluster(&options(), |cluster| {
        let active = settled_controller(cluster, "before");
        let mut connection = cluster.connect(1).unwrap();
        // The connection to the controller has just been used, so the next change is sent without a probe.
        let first = connection.call(7, &create_topic_request("first", 1, 1));
        assert_eq!(first.unwrap().topics[0].error_code, code::NONE);
        cluster.pause(active).unwrap();
        // Without this voter, the third has no majority.
        let voter = CONTROLLERS.into_iter().find(|id| *id != active).unwrap();
        cluster.pause(voter).unwrap();
        let request = create_topic_request("new", 1, 1);
        connection.send(7, &request).unwrap();
        std::thread::sleep(Duration::from_millis(500));
        cluster.kill(active).unwrap();
        // Longer than the broker waits for a change's fate while a controller is there.
        std::thread::sleep(Duration::from_secs(7));
        cluster.resume(voter).unwrap();
        let created = connection.receive::<CreateTopicsRequest>(7).unwrap();
        assert_eq!(created.topics[0].error_code, code::NONE, "{created:?}");
    });
}

#[test]
fn changes_that_queue_at_a_broker_survive_the_orderly_stop_of_the_controller() {
    for_highwater_cluster(&options(), |cluster| {
        let active = settled_controller(cluster, "before");
        let clients = Vec::from_iter((0..4).map(|client| {
            let mut connection = cluster.connect(1).unwrap();
            std::thread::spawn(move || {
                for topic in 0..20 {
                    let request = create_topic_request(&format!("t{client}-{topic}"), 1, 1);
                    let created = connection.call(7, &request).unwrap();
                    assert_eq!(created.topics[0].error_code, code::NONE, "{created:?}");
                }
            })
        }));
        cluster.connect(1).unwrap().wait_until_served("t0-0", 1);
        cluster.stop(active).unwrap();
        for client in clients {
            client.join().unwrap();
        }
    });
}

#[test]
fn the_offsets_topic_keeps_the_partitions_that_it_has() {
    const OFFSETS: &str = "__consumer_offsets";
    let options = ClusterOptions::new().set("offsets.topic.num.partitions", 2);
    for_highwater_cluster(&options, |cluster| {
        // As after it was grown: it has more partitions than the setting says. Only the last is on broker 2.
        let compacted = [("cleanup.policy", "compact"), ("min.insync.replicas", "1")];
        cluster.create_topic(OFFSETS, &[&[1], &[1], &[2]], &compacted);
        let mut connection = cluster.connect(1).unwrap();
        let more = CreatePartitionsTopic::default()
            .with_name(topic_name(OFFSETS))
            .with_count(4)
            .with_assignments(None);
        let request = CreatePartitionsRequest::default()
            .with_topics(vec![more])
            .with_timeout_ms(30_000);
        let result = connection.call(3, &request).unwrap().results.remove(0);
        assert_eq!(result.error_code, code::INVALID_REQUEST, "{result:?}");
        assert_eq!(partitions(cluster, OFFSETS), 3);
        // Java's hash of "b" is 98, which leaves 2 of three partitions, and 0 of two.
        let find = FindCoordinatorRequest::default().with_key("b".into());
        assert_eq!(connection.call(3, &find).unwrap().node_id.0, 2);
    });
}
