//! What the responses around a failover tell librdkafka, and that they tell nobody else.
//!
//! The rules hold for about two seconds, so a test tries again if the machine was too slow to see one.

use std::cell::Cell;
use std::net::SocketAddr;

use compat_tests::cluster::{Cluster, for_highwater_cluster};
use compat_tests::raw::{
    Connection, fetch_partition, fetch_request, list_offsets_request, topic_name,
};
use highwater::{EmbeddedCluster, test_cluster};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{
    DescribeClusterRequest, FetchRequest, MetadataRequest, MetadataResponse,
};

use super::*;
use crate::waiting_fetches::{AN_HOUR_MS, JAVA, LIBRDKAFKA, connect_as, is_unanswered, one_record};

const ATTEMPTS: usize = 20;

/// As producers, admin clients and `kcat -L` ask.
fn about(topic: &str) -> MetadataRequest {
    let topic = MetadataRequestTopic::default().with_name(Some(topic_name(topic)));
    MetadataRequest::default().with_topics(Some(vec![topic]))
}

fn as_consumer(request: MetadataRequest) -> MetadataRequest {
    request.with_allow_auto_topic_creation(false)
}

fn lists_broker_1(response: &MetadataResponse) -> bool {
    response.brokers.iter().any(|broker| broker.node_id == 1)
}

/// A connection that has had a request for a leader, as those of consumers and admin clients have.
fn in_use(software: &str, address: SocketAddr) -> Connection {
    let mut connection = connect_as(software, address);
    connection
        .call(7, &list_offsets_request("stays", 0, -1))
        .unwrap();
    connection
}

fn options() -> ClusterOptions {
    ClusterOptions::new().set("auto.leader.rebalance.enable", "false")
}

#[test]
fn a_dead_leader_is_listed_once_to_librdkafkas_producers_and_consumers_alone() {
    for_highwater_cluster(&options(), |cluster| {
        cluster.create_topic("stays", &[&[2]], &[]);
        let address = cluster.address(2).unwrap();
        let was_listed = (0..ATTEMPTS).any(|_| {
            let topic = unique("moves");
            cluster.create_topic(&topic, &[&[1, 2, 3]], &[]);
            let (named, all) = (about(&topic), MetadataRequest::default().with_topics(None));
            let mut producer = connect_as("confluent-kafka-go", address);
            producer.call(9, &one_record("stays", 0)).unwrap();
            let mut clients = [
                (producer, named.clone()),
                (in_use(LIBRDKAFKA, address), as_consumer(named.clone())),
            ];
            let others = [
                (LIBRDKAFKA, 13, named.clone()),
                (LIBRDKAFKA, 13, as_consumer(all)),
                (LIBRDKAFKA, 13, as_consumer(MetadataRequest::default())),
                (LIBRDKAFKA, 13, as_consumer(about("stays"))),
                (LIBRDKAFKA, 12, as_consumer(named.clone())),
                (JAVA, 13, as_consumer(named.clone())),
            ]
            .map(|(software, version, request)| (in_use(software, address), version, request));

            cluster.kill(1).unwrap();
            eventually(LIMIT, "broker 1 is fenced", || {
                (!lists_broker_1(&cluster.metadata(2, &[&topic]).unwrap())).then_some(())
            });
            for (mut other, version, request) in others {
                assert!(
                    !lists_broker_1(&other.call(version, &request).unwrap()),
                    "{request:?}"
                );
            }
            let mut tool = connect_as(LIBRDKAFKA, address);
            assert!(!lists_broker_1(&tool.call(13, &named).unwrap()));
            let was_listed = clients.iter_mut().all(|(client, request)| {
                let described = client.call(1, &DescribeClusterRequest::default()).unwrap();
                assert_eq!(described.brokers.len(), 2);
                let first = client.call(13, request).unwrap();
                let partition = &first.topics[0].partitions[0];
                assert_eq!((partition.leader_id.0, first.controller_id.0), (2, 2));
                assert_eq!(partition.isr_nodes, [2, 3]);
                assert_eq!(partition.offline_replicas, [1]);
                assert!(!lists_broker_1(&client.call(13, request).unwrap()));
                lists_broker_1(&first)
            });
            cluster.start_again(1).unwrap();
            was_listed
        });
        assert!(was_listed);
    });
}

/// Kills a leader that gets no successor. Returns whether librdkafka's lone request was seen to wait for longer than
/// Java's, and than one with another request behind it.
fn only_a_lone_request_waits(cluster: &mut Cluster) -> bool {
    cluster.create_topic("moves", &[&[1, 2]], &[]);
    let address = cluster.address(2).unwrap();
    let [mut lone, mut busy, mut java] =
        [LIBRDKAFKA, LIBRDKAFKA, JAVA].map(|software| connect_as(software, address));
    // After this write, broker 2 is fetching.
    cluster
        .connect(1)
        .unwrap()
        .call(9, &one_record("moves", 0))
        .unwrap();
    for controller in cluster.shape().controllers() {
        cluster.kill(controller).unwrap();
    }
    cluster.kill(1).unwrap();
    let mut waits = || {
        lone.send(13, &about("moves")).unwrap();
        java.call(13, &about("moves")).unwrap();
        busy.send(13, &about("moves")).unwrap();
        busy.send(13, &MetadataRequest::default()).unwrap();
        for _ in 0..2 {
            busy.receive::<MetadataRequest>(13).unwrap();
        }
        let has_waited = is_unanswered(&lone);
        let response = lone.receive::<MetadataRequest>(13).unwrap();
        assert_eq!(response.topics[0].partitions[0].leader_id, 1);
        has_waited
    };
    // The first requests may arrive before broker 2 has noticed the loss.
    let has_waited = (0..100).any(|_| waits());
    eventually(LIMIT, "requests no longer wait", || {
        (!waits()).then_some(())
    });
    has_waited
}

#[test]
fn librdkafkas_request_waits_for_a_successor_but_not_for_ever_or_ahead_of_others() {
    assert!((0..ATTEMPTS).any(|_| {
        let was_missed = Cell::new(false);
        for_highwater_cluster(&options().with_controller_apart(), |cluster| {
            was_missed.set(!only_a_lone_request_waits(cluster));
        });
        !was_missed.get()
    }));
}

#[test]
fn a_leader_that_hands_over_names_its_successor_to_a_waiting_fetch() {
    for_highwater_cluster(&options(), |cluster| {
        // The fetch is answered while the broker is still giving up the other partitions.
        cluster.create_topic("moves", &[&[1, 2][..]; 100], &[]);
        let topic_id = cluster.metadata(1, &["moves"]).unwrap().topics[0].topic_id;
        let partition = fetch_partition(0, 0).with_current_leader_epoch(0);
        let mut request = fetch_request("", vec![partition]).with_max_wait_ms(AN_HOUR_MS);
        request.topics[0].topic_id = topic_id;
        let mut consumer = cluster.connect(1).unwrap();
        consumer.send(16, &request).unwrap();
        assert!(is_unanswered(&consumer));

        cluster.stop(1).unwrap();
        let response = consumer.receive::<FetchRequest>(16).unwrap();
        let hint = &response.responses[0].partitions[0].current_leader;
        assert_eq!((hint.leader_id.0, hint.leader_epoch), (2, 1));
        assert_eq!(response.node_endpoints[0].node_id, 2);
    });
}

#[test]
fn a_test_cluster_lists_no_former_leader_once_its_call_has_returned() {
    let lists_it = |options, end: fn(&EmbeddedCluster, i32)| {
        let topics = [("create.topics", "moves:1:2")];
        let cluster = EmbeddedCluster::start_with_options(2, &topics, options).unwrap();
        let state = cluster.state().unwrap();
        let moves = state
            .partitions
            .iter()
            .find(|partition| partition.topic == "moves");
        let leader = moves.unwrap().leader.unwrap();
        let other = &state.brokers[usize::from(leader == 1)];
        let mut consumer = in_use(LIBRDKAFKA, other.address.parse().unwrap());
        end(&cluster, leader);
        let response = consumer.call(13, &as_consumer(about("moves"))).unwrap();
        response.brokers.len() == 2
    };
    let stop = |cluster: &EmbeddedCluster, id: i32| cluster.stop_broker(id).unwrap();
    let kill = |cluster: &EmbeddedCluster, id: i32| {
        cluster.kill_broker(id).unwrap();
        cluster.wait_for_failover().unwrap();
    };
    let usual = test_cluster::ClusterOptions::default;
    assert!(!lists_it(usual(), stop));
    assert!(!lists_it(usual(), kill));
    assert!(!lists_it(usual().kafka_timing(), kill));
}
