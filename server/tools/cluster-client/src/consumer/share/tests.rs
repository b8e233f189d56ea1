//! A share consumer against a node that answers by a script.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use highwater_storage::record_batch::RecordBatchBuilder;
use highwater_wire::client::fake_node::{FakeNode, Received as Request};
use highwater_wire::messages::share_fetch_response::{
    AcquiredRecords, PartitionData, ShareFetchableTopicResponse,
};
use highwater_wire::messages::{
    ShareAcknowledgeRequest, ShareAcknowledgeResponse, ShareFetchRequest, ShareFetchResponse,
};
use highwater_wire::strings::topic_name;
use kafka_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::share_group_heartbeat_response::{Assignment, TopicPartitions};
use kafka_protocol::messages::{
    ApiKey, BrokerId, FindCoordinatorResponse, MetadataResponse, ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse,
};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::*;
use crate::admin::{ClientProperties, KafkaError};

const TOPIC: Uuid = Uuid::from_u128(7);

/// How a fetch is answered.
enum Step {
    /// A batch of the offsets 0 to 3, and this range as acquired.
    Acquired(i64, i64),
    /// An error of the partition; node 2 leads from now on.
    Refused(i16),
    /// An error of the session.
    Failed(i16),
    HangUp,
}

/// Two nodes that lead the only partition in turn.
#[derive(Default)]
struct Script {
    ports: Vec<u16>,
    leader: i32,
    steps: VecDeque<Step>,
    /// Errors for the first heartbeats.
    beats: VecDeque<i16>,
    /// Fetches, acknowledgements and the leaving: node, epoch, and runs.
    seen: Vec<String>,
}

impl Script {
    fn answer(&mut self, node: i32, request: &Request) -> Option<Vec<u8>> {
        if request.is(ApiKey::Metadata) {
            request.answer(&self.metadata())
        } else if request.is(ApiKey::FindCoordinator) {
            request.answer(&FindCoordinatorResponse::default().with_node_id(BrokerId(1)))
        } else if request.is(ApiKey::ShareGroupHeartbeat) {
            request.answer(&self.heartbeat(&request.body()))
        } else if request.is(ApiKey::ShareFetch) {
            request.answer(&self.fetch(node, &request.body())?)
        } else {
            let asked: ShareAcknowledgeRequest = request.body();
            let partitions = asked.topics.iter().flat_map(|topic| &topic.partitions);
            let runs = partitions.flat_map(|partition| &partition.acknowledgement_batches);
            let runs = runs.map(|it| (it.first_offset, it.last_offset, it.acknowledge_types[0]));
            let (epoch, runs) = (asked.share_session_epoch, Vec::from_iter(runs));
            self.seen.push(format!("{node} ack {epoch} {runs:?}"));
            request.answer(&ShareAcknowledgeResponse::default())
        }
    }

    fn metadata(&self) -> MetadataResponse {
        let brokers = (1..).zip(&self.ports).map(|(id, port)| {
            MetadataResponseBroker::default()
                .with_node_id(BrokerId(id))
                .with_host("127.0.0.1".into())
                .with_port(i32::from(*port))
        });
        let partition = MetadataResponsePartition::default().with_leader_id(BrokerId(self.leader));
        let topic = MetadataResponseTopic::default()
            .with_name(Some(topic_name("t")))
            .with_topic_id(TOPIC)
            .with_partitions(vec![partition]);
        MetadataResponse::default()
            .with_brokers(brokers.collect())
            .with_topics(vec![topic])
    }

    fn heartbeat(&mut self, asked: &ShareGroupHeartbeatRequest) -> ShareGroupHeartbeatResponse {
        if asked.member_epoch < 0 {
            self.seen.push("left".to_owned());
        }
        let partitions = TopicPartitions::default()
            .with_topic_id(TOPIC)
            .with_partitions(vec![0]);
        let assignment = Assignment::default().with_topic_partitions(vec![partitions]);
        ShareGroupHeartbeatResponse::default()
            .with_error_code(self.beats.pop_front().unwrap_or(0))
            .with_member_epoch(1)
            .with_heartbeat_interval_ms(5_000)
            .with_assignment(Some(assignment))
    }

    fn fetch(&mut self, node: i32, asked: &ShareFetchRequest) -> Option<ShareFetchResponse> {
        let partitions = asked.topics.iter().flat_map(|topic| &topic.partitions);
        let runs = partitions.flat_map(|partition| &partition.acknowledgement_batches);
        let runs = runs.map(|it| (it.first_offset, it.last_offset, it.acknowledge_types[0]));
        let (epoch, runs) = (asked.share_session_epoch, Vec::from_iter(runs));
        self.seen.push(format!("{node} fetch {epoch} {runs:?}"));
        let (mut response, mut data) = (ShareFetchResponse::default(), PartitionData::default());
        match self.steps.pop_front().expect("no more fetches") {
            Step::Acquired(first_offset, last_offset) => {
                let mut batch = RecordBatchBuilder::new();
                for _ in 0..4 {
                    batch.append(1, None, Some(b"a"));
                }
                data.records = batch.build().unwrap();
                data.acquired_records = vec![AcquiredRecords {
                    first_offset,
                    last_offset,
                    delivery_count: 2,
                }];
            }
            Step::Refused(code) => (data.error_code, self.leader) = (code, 2),
            Step::Failed(code) => response.error_code = code,
            Step::HangUp => return None,
        }
        response.responses = vec![ShareFetchableTopicResponse {
            topic_id: TOPIC,
            partitions: vec![data],
        }];
        Some(response)
    }
}

/// Accepts so many records and closes. Returns their offsets, and what the nodes have seen.
async fn accept(
    count: usize,
    version: i16,
    beats: &[i16],
    steps: Vec<Step>,
) -> (Result<Vec<i64>, KafkaError>, Vec<String>) {
    let versions = [
        (ApiKey::Metadata, 10, 12),
        (ApiKey::FindCoordinator, 0, 2),
        (ApiKey::ShareGroupHeartbeat, 1, 1),
        (ApiKey::ShareFetch, 1, version),
        (ApiKey::ShareAcknowledge, 1, version),
    ];
    let script = Arc::new(Mutex::new(Script {
        leader: 1,
        steps: steps.into(),
        beats: beats.iter().copied().collect(),
        ..Script::default()
    }));
    let mut nodes = Vec::new();
    for id in [1, 2] {
        let shared = Arc::clone(&script);
        let answer = move |request| std::future::ready(shared.lock().answer(id, &request));
        let node = FakeNode::serving(&versions, answer).await;
        script.lock().ports.push(node.port);
        nodes.push(node);
    }
    let mut properties = ClientProperties::default();
    properties.set("group.id", "g");
    properties.set("retry.backoff.ms", "1");
    properties.set("share.acquire.mode", "record_limit");
    let config = ShareConsumerConfig::of(&properties).unwrap();
    let server = format!("127.0.0.1:{}", nodes[0].port);
    let mut consumer = ShareConsumer::connect(&server, &properties, "c", config, "t").unwrap();
    let deadline = Instant::now() + Duration::from_secs(120);
    let reading = async {
        let mut offsets = Vec::new();
        while offsets.len() < count {
            let delivery = consumer.next(Some(deadline)).await?.expect("in time");
            assert_eq!(delivery.count, 2);
            offsets.push(delivery.received.fetched.record.offset);
            consumer.acknowledge(delivery.receipt, Acknowledgement::Accept);
        }
        Ok(offsets)
    };
    let offsets = reading.await;
    consumer.close().await.unwrap();
    (offsets, std::mem::take(&mut script.lock().seen))
}

#[tokio::test]
async fn acknowledgements_go_with_the_next_fetch_and_the_last_ones_with_the_close() {
    for version in [1, 2] {
        let steps = vec![Step::Acquired(2, 5), Step::Acquired(0, 1)];
        let (offsets, seen) = accept(3, version, &[], steps).await;
        assert_eq!(offsets, Ok(vec![2, 3, 0]));
        let expected = [
            "1 fetch 0 []",
            "1 fetch 1 [(2, 3, 1), (4, 5, 0)]",
            "1 ack -1 [(0, 0, 1)]",
            "left",
        ];
        assert_eq!(seen, expected);
    }
}

#[tokio::test]
async fn a_lost_session_is_opened_again() {
    for loss in [122, 123, 133]
        .map(Step::Failed)
        .into_iter()
        .chain([Step::HangUp])
    {
        let steps = vec![Step::Acquired(0, 0), loss, Step::Acquired(0, 0)];
        let (offsets, seen) = accept(2, 2, &[], steps).await;
        assert_eq!(offsets, Ok(vec![0, 0]));
        assert_eq!(seen[1..3], ["1 fetch 1 [(0, 0, 1)]", "1 fetch 0 []"]);
    }
}

#[tokio::test]
async fn a_moved_coordinator_a_fence_and_a_moved_leader_are_survived() {
    let steps = vec![Step::Refused(6), Step::Acquired(1, 1)];
    let (offsets, mut seen) = accept(1, 2, &[16, 110, 25], steps).await;
    assert_eq!(offsets, Ok(vec![1]));
    seen.sort();
    let expected = [
        "1 ack -1 []",
        "1 fetch 0 []",
        "2 ack -1 [(1, 1, 1)]",
        "2 fetch 0 []",
        "left",
    ];
    assert_eq!(seen, expected);
}

#[tokio::test]
async fn what_does_not_pass_ends_the_reading_with_its_cause() {
    for (beats, steps, text) in [
        (&[30][..], vec![], "access group: g"),
        (&[35], vec![], "share.version"),
        (&[], vec![Step::Refused(29)], "access topics: [t]"),
        (&[], vec![Step::Refused(2)], "corrupt"),
    ] {
        let error = accept(1, 2, beats, steps).await.0.expect_err(text);
        assert!(error.message.contains(text), "{error}");
    }
}
