//! The everyday event in which a leader dies, and what Metadata tells librdkafka then, and nobody else. These rules
//! hold for two seconds at most, so only simulated time meets them in every run.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use highwater_wire::client::{Client, ClientConfig};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{
    ApiVersionsRequest, DescribeClusterRequest, ListOffsetsRequest, MetadataRequest,
    MetadataResponse, TopicName,
};
use simulation_machine::network::LinkFault;
use simulation_machine::now_ms;
use tokio::time::sleep;

use super::pick;
use crate::acts::requests::{create_topic, produce, topic_on};
use crate::admin::on_own_machine;
use crate::cluster::Cluster;
use crate::plan::{CLIENT_PORT, ip};
use crate::story::announce;

const LIBRDKAFKA: &str = "librdkafka";
const JAVA: &str = "apache-kafka-java";
/// The version of Metadata that librdkafka sends since it removes brokers.
const VERSION: i16 = 13;
/// The longest round trip of the simulated network, and the rounding of timers.
const ROUND_TRIP_MS: u64 = 55;

pub(super) fn tell_librdkafka(cluster: &Cluster, rng: &mut Rng) {
    let leader = pick(cluster, rng, |node| node.plan.is_broker);
    let mut others = Vec::from_iter(cluster.plan.brokers().filter(|id| *id != leader));
    rng.shuffle(&mut others);
    let replicas = [leader, others[0], others[1]];
    announce("failover", format_args!("replicas {replicas:?}"));

    dead_leader_is_listed_once(cluster, replicas);
    cluster.node(leader).start();
    cluster.wait_until_whole();
    request_waits_briefly_for_a_successor(cluster, leader, others[0]);
    cluster.node(leader).start();
}

fn dead_leader_is_listed_once(cluster: &Cluster, replicas: [i32; 3]) {
    let [leader, successor, third] = replicas;
    create_topic(cluster, "moves", topic_on(&replicas));
    let stays = create_topic(cluster, "stays", topic_on(&[successor]));
    cluster.wait_until_whole();
    let lists_leader =
        |response: &MetadataResponse| response.brokers.iter().any(|node| node.node_id == leader);
    let (named, all) = (about("moves"), MetadataRequest::default().with_topics(None));

    on_own_machine(&cluster.network, async {
        let producer = connect_as("confluent-kafka-go", successor).await;
        let write = produce(stays, 100, 1);
        producer.call(&write).await.expect("a response");
        let told = [
            (producer, named.clone()),
            (in_use(LIBRDKAFKA, successor).await, as_consumer(&named)),
        ];
        let mut not_told = Vec::new();
        for (software, version, request) in [
            (LIBRDKAFKA, VERSION, named.clone()),
            (LIBRDKAFKA, VERSION, as_consumer(&all)),
            (LIBRDKAFKA, VERSION, as_consumer(&Default::default())),
            (LIBRDKAFKA, VERSION, as_consumer(&about("stays"))),
            (LIBRDKAFKA, VERSION - 1, as_consumer(&named)),
            (JAVA, VERSION, as_consumer(&named)),
        ] {
            not_told.push((in_use(software, successor).await, version, request));
        }

        let watcher = connect_as(JAVA, successor).await;
        cluster.node(leader).kill();
        let killed_ms = now_ms();
        while lists_leader(&ask(&watcher, VERSION, &all).await) {
            assert!(now_ms() < killed_ms + 30_000, "the leader is not fenced");
            sleep(Duration::from_millis(20)).await;
        }

        let tool = connect_as(LIBRDKAFKA, successor).await;
        not_told.push((tool, VERSION, named.clone()));
        for (client, version, request) in &not_told {
            let response = ask(client, *version, request).await;
            assert!(!lists_leader(&response), "{version}: {request:?}");
        }
        // These come last, which shows that the others have asked while the rule held.
        for (client, request) in &told {
            let described = client.call(&DescribeClusterRequest::default()).await;
            let brokers = described.expect("a response").brokers;
            assert!(brokers.iter().all(|node| node.broker_id != leader));
            let first = ask(client, VERSION, request).await;
            assert!(lists_leader(&first), "{request:?}");
            let partition = &first.topics[0].partitions[0];
            assert_eq!(partition.leader_id, successor);
            assert_eq!(partition.isr_nodes, [successor, third]);
            assert_eq!(partition.offline_replicas, [leader]);
            assert_ne!(first.controller_id, leader);
            assert!(!lists_leader(&ask(client, VERSION, request).await));
        }
    });
}

/// `follower` is cut off from all other nodes, so it notices the leader's death and never learns of a successor.
fn request_waits_briefly_for_a_successor(cluster: &Cluster, leader: i32, follower: i32) {
    let orphan = create_topic(cluster, "orphan", topic_on(&[leader, follower]));
    cluster.wait_until_whole();
    // After this write, the follower is fetching.
    let write = on_own_machine(&cluster.network, async {
        let producer = connect_as(JAVA, leader).await;
        producer.call(&produce(orphan, 100, -1)).await
    });
    let topics = write.expect("a response").responses;
    assert_eq!(topics[0].partition_responses[0].error_code, 0);
    let others = (cluster.nodes.iter().map(|node| node.plan.id))
        .filter(|id| ![leader, follower].contains(id))
        .flat_map(|id| [(ip(id), ip(follower)), (ip(follower), ip(id))]);
    let links = Vec::from_iter(others);
    let takes = async |who: &str, client: &Client, expected_ms: RangeInclusive<u64>| {
        let asked_ms = now_ms();
        let response = ask(client, VERSION, &about("orphan")).await;
        assert_eq!(response.topics[0].partitions[0].leader_id, leader);
        let waited_ms = now_ms() - asked_ms;
        assert!(expected_ms.contains(&waited_ms), "{who}: {waited_ms} ms");
    };

    let requests = async {
        let librdkafka = connect_as(LIBRDKAFKA, follower).await;
        let java = connect_as(JAVA, follower).await;
        cluster.node(leader).kill();
        sleep(Duration::from_millis(80)).await;
        tokio::join!(
            biased;
            takes("a request in the first 150 ms", &librdkafka, 70..=70 + 2 * ROUND_TRIP_MS),
            takes("Java's request", &java, 0..=ROUND_TRIP_MS),
        );
        takes("a later request", &librdkafka, 0..=ROUND_TRIP_MS).await;
    };
    cluster.network.with_link_fault(&links, LinkFault::Cut, || {
        on_own_machine(&cluster.network, requests);
    });
}

/// As producers, admin clients and `kcat -L` ask.
fn about(topic: &'static str) -> MetadataRequest {
    let topic = MetadataRequestTopic::default().with_name(Some(TopicName(topic.into())));
    MetadataRequest::default().with_topics(Some(vec![topic]))
}

fn as_consumer(request: &MetadataRequest) -> MetadataRequest {
    request.clone().with_allow_auto_topic_creation(false)
}

async fn ask(client: &Client, version: i16, request: &MetadataRequest) -> MetadataResponse {
    let call = client.call_within(version..=version, |_| request.clone());
    Box::pin(call).await.expect("a response").1
}

/// A connection whose client has named its `software`.
async fn connect_as(software: &'static str, broker: i32) -> Client {
    let config = Arc::new(ClientConfig::named(software));
    let client = Client::new(ip(broker).to_string(), CLIENT_PORT, config);
    let request = ApiVersionsRequest::default()
        .with_client_software_name(software.into())
        .with_client_software_version("1".into());
    let response = client.call_within(3..=3, |_| request.clone()).await;
    assert_eq!(response.expect("a response").1.error_code, 0);
    client
}

/// A connection that has had a request for a leader, as those of consumers and admin clients have.
async fn in_use(software: &'static str, broker: i32) -> Client {
    let client = connect_as(software, broker).await;
    let request = ListOffsetsRequest::default();
    client.call(&request).await.expect("a response");
    client
}
