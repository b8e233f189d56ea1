//! What the responses around a failover tell a waiting fetch, and the clients of a test cluster. The rules for Metadata
//! that last only two seconds are tested by the simulation's event `failover`.

use std::net::SocketAddr;

use compat_tests::cluster::for_highwater_cluster;
use compat_tests::raw::{
    Connection, TxnProducer, fetch_partition, fetch_request, list_offsets_request, s, topic_name,
};
use highwater::{EmbeddedCluster, test_cluster};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{ApiVersionsRequest, FetchRequest, MetadataRequest};

use super::*;
use crate::waiting_fetches::{AN_HOUR_MS, JAVA, LIBRDKAFKA, connect_as, is_unanswered};

/// What a consumer asks about `topic`.
fn about(topic: &str) -> MetadataRequest {
    let topic = MetadataRequestTopic::default().with_name(Some(topic_name(topic)));
    let request = MetadataRequest::default().with_topics(Some(vec![topic]));
    request.with_allow_auto_topic_creation(false)
}

/// A connection of librdkafka that has had a request for a leader, as that of a consumer has.
fn in_use(address: SocketAddr) -> Connection {
    let mut connection = connect_as(LIBRDKAFKA, address);
    connection
        .call(7, &list_offsets_request("stays", 0, -1))
        .unwrap();
    connection
}

#[test]
fn a_leader_that_hands_over_names_its_successor_to_a_waiting_fetch() {
    let options = ClusterOptions::new().set("auto.leader.rebalance.enable", "false");
    for_highwater_cluster(&options, |cluster| {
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
        let mut consumer = in_use(other.address.parse().unwrap());
        end(&cluster, leader);
        let response = consumer.call(13, &about("moves")).unwrap();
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

/// librdkafka looks for a group's new coordinator only when one of its connections changes its state.
#[test]
fn after_a_restart_a_producer_that_falls_silent_in_its_transaction_is_disconnected() {
    for_highwater_cluster(&ClusterOptions::new(), |cluster| {
        let mut any = cluster.connect(1).unwrap();
        let address = (TxnProducer::coordinator(&mut any, "t").stream().peer_addr()).unwrap();
        let producer = TxnProducer::start(&mut Connection::open(address).unwrap(), "t");
        let adding = |software| {
            let mut connection = connect_as(software, address);
            connection.call(3, &producer.add_offsets("g")).unwrap();
            connection
        };
        let before = adding(LIBRDKAFKA);
        let other = (1..=3).find(|id| cluster.address(*id).unwrap() != address);
        cluster.stop(other.unwrap()).unwrap();

        let (of_java, mut ended) = (adding(JAVA), adding(LIBRDKAFKA));
        let mut of_older = Connection::open(address).unwrap();
        let older = ApiVersionsRequest::default()
            .with_client_software_name(s("confluent-kafka-python"))
            .with_client_software_version(s("2.10.0-rdkafka-2.9.1"));
        of_older.call(3, &older).unwrap();
        of_older.call(3, &producer.add_offsets("g")).unwrap();
        ended.call(3, &producer.end(false)).unwrap();
        let used = in_use(address);
        for mut silent in [connect_as(LIBRDKAFKA, address), adding(LIBRDKAFKA)] {
            assert!(silent.read_frame().unwrap().is_none());
        }
        assert!(
            [before, of_java, of_older, ended, used]
                .iter()
                .all(is_unanswered)
        );
    });
}
