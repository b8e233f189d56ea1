//! When a fetch that could wait for an hour is answered without records, and when it is not.

use std::net::SocketAddr;
use std::time::Duration;

use compat_tests::broker::BrokerKind;
use compat_tests::each_broker::shared;
use compat_tests::raw::{
    self, Connection, ShareMember, ShareSession, code, create_topic_request, fetch_partition,
    fetch_request, list_offsets_request, produce_request, s,
};
use highwater::{EmbeddedCluster, test_cluster};
use kafka_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use kafka_protocol::messages::{
    AlterClientQuotasRequest, ApiVersionsRequest, FetchRequest, FetchResponse,
    FindCoordinatorRequest, ListOffsetsRequest, OffsetForLeaderEpochRequest, ProduceRequest,
};
use uuid::Uuid;

use super::*;

pub(crate) const AN_HOUR_MS: i32 = 3_600_000;
pub(crate) const LIBRDKAFKA: &str = "librdkafka";
pub(crate) const JAVA: &str = "apache-kafka-java";

/// A connection whose client has named its `software`.
pub(crate) fn connect_as(software: &str, address: SocketAddr) -> Connection {
    let mut connection = Connection::open(address).unwrap();
    let request = ApiVersionsRequest::default()
        .with_client_software_name(s(software))
        .with_client_software_version(s("1"));
    assert_eq!(connection.call(3, &request).unwrap().error_code, code::NONE);
    connection
}

/// Gives the broker the time to answer, and returns whether it has not.
pub(crate) fn is_unanswered(connection: &Connection) -> bool {
    let stream = connection.stream();
    stream
        .set_read_timeout(Some(Duration::from_millis(200)))
        .unwrap();
    let is_silent = stream.peek(&mut [0]).is_err();
    stream.set_read_timeout(Some(LIMIT)).unwrap();
    is_silent
}

fn one_record(topic: &str, partition: i32) -> ProduceRequest {
    produce_request(topic, vec![(partition, raw::Batch::of_size(200).encode())])
}

fn has_records(response: &FetchResponse) -> bool {
    let mut partitions = response
        .responses
        .iter()
        .flat_map(|topic| &topic.partitions);
    partitions.any(|partition| {
        partition
            .records
            .as_ref()
            .is_some_and(|records| !records.is_empty())
    })
}

/// A consumer of the first partition of an empty topic.
struct Scene {
    topic: String,
    topic_id: Uuid,
    consumer: Connection,
    producer: Connection,
}

impl Scene {
    fn new(software: &str) -> Self {
        Self::at(software, shared(BrokerKind::Highwater).address())
    }

    fn at(software: &str, address: SocketAddr) -> Self {
        let (topic, mut producer) = (unique("waiting"), connect_as(JAVA, address));
        let created = producer
            .call(7, &create_topic_request(&topic, 16, 1))
            .unwrap();
        producer.wait_until_served(&topic, 16);
        Scene {
            topic,
            topic_id: created.topics[0].topic_id,
            consumer: connect_as(software, address),
            producer,
        }
    }

    fn request(&self) -> FetchRequest {
        fetch_request(&self.topic, vec![fetch_partition(0, 0)]).with_max_wait_ms(AN_HOUR_MS)
    }

    fn send_fetch(&mut self) {
        self.consumer.send(12, &self.request()).unwrap();
    }

    fn send_list_offsets(&mut self) {
        self.consumer
            .send(7, &list_offsets_request(&self.topic, 0, -1))
            .unwrap();
    }

    #[track_caller]
    fn receive_offsets(&mut self) {
        let listed = self.consumer.receive::<ListOffsetsRequest>(7).unwrap();
        assert_eq!(listed.topics[0].partitions[0].error_code, code::NONE);
    }

    #[track_caller]
    fn receive_empty_fetch(&mut self) -> FetchResponse {
        let response = self.consumer.receive::<FetchRequest>(12).unwrap();
        assert_eq!(
            (response.error_code, has_records(&response)),
            (code::NONE, false)
        );
        response
    }

    #[track_caller]
    fn assert_fetch_waits_for_records(&mut self) {
        assert!(is_unanswered(&self.consumer));
        self.producer.call(9, &one_record(&self.topic, 0)).unwrap();
        assert!(has_records(
            &self.consumer.receive::<FetchRequest>(12).unwrap()
        ));
    }
}

#[test]
fn a_fetch_gives_way_to_another_request_and_its_session_goes_on() {
    let mut scene = Scene::new(JAVA);
    let mut request = scene.request().with_session_epoch(0);
    // More than give way without a pause.
    for _ in 0..70 {
        scene.consumer.send(12, &request).unwrap();
        scene.send_list_offsets();
        request.session_id = scene.receive_empty_fetch().session_id;
        scene.receive_offsets();
        request.session_epoch += 1;
        request.topics.clear();
    }
    scene.consumer.send(12, &request).unwrap();
    scene.assert_fetch_waits_for_records();
}

#[test]
fn pipelined_fetches_wait_until_another_kind_of_request_is_behind_them() {
    let mut scene = Scene::new(JAVA);
    scene.send_fetch();
    scene.send_fetch();
    assert!(is_unanswered(&scene.consumer));
    scene.send_list_offsets();
    scene.send_fetch();
    scene.receive_empty_fetch();
    scene.receive_empty_fetch();
    scene.receive_offsets();
    scene.assert_fetch_waits_for_records();
}

#[test]
fn a_fetch_gives_way_to_a_produce_only_if_that_has_a_response() {
    let mut scene = Scene::new(JAVA);
    let write = one_record(&scene.topic, 1);
    scene.send_fetch();
    scene.consumer.send(9, &write.clone().with_acks(0)).unwrap();
    assert!(is_unanswered(&scene.consumer));
    scene.consumer.send(9, &write).unwrap();
    scene.receive_empty_fetch();
    let written = scene.consumer.receive::<ProduceRequest>(9).unwrap();
    assert_eq!(
        written.responses[0].partition_responses[0].error_code,
        code::NONE
    );
}

#[test]
fn a_fetch_that_asks_for_batching_keeps_waiting() {
    let mut scene = Scene::new(LIBRDKAFKA);
    scene
        .consumer
        .send(12, &scene.request().with_min_bytes(2))
        .unwrap();
    scene.send_list_offsets();
    scene.assert_fetch_waits_for_records();
    scene.receive_offsets();
}

#[test]
fn a_fetch_that_gives_way_counts_against_the_quota() {
    let mut scene = Scene::new(JAVA);
    scene.consumer = scene.consumer.named("limited");
    let client = EntityData::default()
        .with_entity_type(s("client-id"))
        .with_entity_name(Some(s("limited")));
    let rate = OpData::default()
        .with_key(s("consumer_byte_rate"))
        .with_value(1.0);
    let quota = EntryData::default()
        .with_entity(vec![client])
        .with_ops(vec![rate]);
    let request = AlterClientQuotasRequest::default().with_entries(vec![quota]);
    assert_eq!(
        scene.producer.call(1, &request).unwrap().entries[0].error_code,
        code::NONE
    );
    eventually(LIMIT, "the consumer is throttled", || {
        scene.send_fetch();
        scene.send_list_offsets();
        if scene.receive_empty_fetch().throttle_time_ms > 0 {
            return Some(());
        }
        scene.receive_offsets();
        None
    });
    assert!(is_unanswered(&scene.consumer));
}

#[test]
fn a_share_fetch_gives_way_unless_it_asks_for_batching() {
    let mut scene = Scene::new(JAVA);
    let partitions = [(scene.topic_id, 0)];
    let group = unique("group");
    // Without an assignment the partition has no state, and each fetch fails.
    let mut member = ShareMember::new(&group, "member", &[&scene.topic]);
    let find = FindCoordinatorRequest::default().with_key(s(&group));
    eventually(LIMIT, "the partition is assigned", || {
        scene.producer.call(3, &find).unwrap();
        member.heartbeat(&mut scene.producer).unwrap();
        member.assigned.contains(&partitions[0]).then_some(())
    });
    let mut session = ShareSession::new(&group, "member");
    eventually(LIMIT, "a share fetch waits", || {
        let request = session
            .fetch_request(&partitions, &[])
            .with_max_wait_ms(AN_HOUR_MS);
        session
            .send_fetch(&mut scene.consumer, &request.with_min_bytes(1))
            .unwrap();
        let has_waited = is_unanswered(&scene.consumer);
        scene.send_list_offsets();
        let response = session.receive_fetch(&mut scene.consumer).unwrap();
        scene.receive_offsets();
        (has_waited && response.error_code == code::NONE && response.responses.is_empty())
            .then_some(())
    });
    let request = session
        .fetch_request(&partitions, &[])
        .with_max_wait_ms(AN_HOUR_MS);
    session
        .send_fetch(&mut scene.consumer, &request.with_min_bytes(2))
        .unwrap();
    scene.send_list_offsets();
    assert!(is_unanswered(&scene.consumer));
}

#[test]
fn librdkafka_gets_three_brief_fetches_after_connecting_and_after_looking_up_offsets() {
    let mut scene = Scene::new(LIBRDKAFKA);
    let fetch_briefly = |scene: &mut Scene| {
        for _ in 0..3 {
            scene.send_fetch();
            scene.receive_empty_fetch();
        }
    };
    fetch_briefly(&mut scene);
    scene.send_list_offsets();
    scene.receive_offsets();
    fetch_briefly(&mut scene);
    scene
        .consumer
        .call(4, &OffsetForLeaderEpochRequest::default())
        .unwrap();
    fetch_briefly(&mut scene);
    scene.send_fetch();
    scene.assert_fetch_waits_for_records();
}

#[test]
fn the_brief_fetches_end_with_the_first_records() {
    let mut scene = Scene::new(LIBRDKAFKA);
    let write = one_record(&scene.topic, 1);
    scene.producer.call(9, &write).unwrap();
    let read = fetch_request(&scene.topic, vec![fetch_partition(1, 0)]);
    assert!(has_records(&scene.consumer.call(12, &read).unwrap()));
    scene.send_fetch();
    scene.assert_fetch_waits_for_records();
}

#[test]
fn a_test_cluster_answers_early_unless_it_has_kafkas_timing() {
    let begin = |options| {
        let cluster = EmbeddedCluster::start_with_options(1, &[], options).unwrap();
        let mut scene = Scene::at(LIBRDKAFKA, cluster.bootstrap_servers().parse().unwrap());
        scene.send_fetch();
        scene.send_list_offsets();
        (cluster, scene)
    };
    let (_cluster, mut scene) = begin(test_cluster::ClusterOptions::default());
    scene.receive_empty_fetch();
    let (_cluster, mut scene) = begin(test_cluster::ClusterOptions::default().kafka_timing());
    scene.assert_fetch_waits_for_records();
}
