//! Many requests of one connection in flight: replies keep their order.

use compat_tests::broker::BrokerOptions;
use compat_tests::each_broker::{for_each_broker, for_each_broker_with};
use compat_tests::raw::{Batch, Connection, Record, encode_frame};
use kafka_protocol::messages::{
    ApiKey, ApiVersionsRequest, FetchRequest, ListOffsetsRequest, MetadataRequest, ProduceRequest,
    ResponseKind,
};
use kafka_protocol::protocol::Request;

use crate::support::{
    FETCH, NOW_MS, PRODUCE, batch, code, connect, create_topic, fetch_partition, fetch_request,
    list_offsets, list_offsets_request, produce_request, s,
};

/// Writes several frames at once, then expects their replies in that order; acks=0 has none.
struct Pipeline {
    bytes: Vec<u8>,
    expected: Vec<(i32, ApiKey, i16)>,
    next_id: i32,
}

impl Pipeline {
    fn new() -> Self {
        Self {
            bytes: Vec::new(),
            expected: Vec::new(),
            next_id: 1000,
        }
    }

    fn add<R: Request>(&mut self, version: i16, request: &R) {
        self.expected.push((
            self.next_id,
            ApiKey::try_from(R::KEY).expect("a known key"),
            version,
        ));
        self.add_unanswered(version, request);
    }

    fn add_unanswered<R: Request>(&mut self, version: i16, request: &R) {
        self.bytes
            .extend(encode_frame(version, self.next_id, request).expect("it encodes"));
        self.next_id += 1;
    }

    fn run(self, connection: &mut Connection) {
        connection.write(&self.bytes).unwrap();
        for (id, key, version) in self.expected {
            let frame = connection.read_frame().unwrap().expect("an answer");
            assert_eq!(
                frame.correlation_id(),
                id,
                "the answer to {key:?} v{version} comes next"
            );
            frame.decode_kind(key, version).unwrap();
        }
    }
}

fn api_versions() -> ApiVersionsRequest {
    ApiVersionsRequest::default()
        .with_client_software_name(s("raw"))
        .with_client_software_version(s("1"))
}

fn parked_fetch(topic: &str, max_wait_ms: i32) -> FetchRequest {
    fetch_request(topic, vec![fetch_partition(1, 0)]).with_max_wait_ms(max_wait_ms)
}

#[test]
fn replies_behind_a_parked_fetch_follow_its_reply() {
    for_each_broker(|broker| {
        create_topic(broker, "pipeline-parked", 2);
        let mut connection = connect(broker);
        let mut pipeline = Pipeline::new();
        pipeline.add(FETCH, &parked_fetch("pipeline-parked", 1500));
        pipeline.add(9, &MetadataRequest::default());
        // A version of the future is answered as version 0.
        pipeline
            .expected
            .push((pipeline.next_id, ApiKey::ApiVersions, 0));
        let future = compat_tests::raw::frame_of(18, 99, pipeline.next_id, b"garbage");
        pipeline.bytes.extend(future);
        pipeline.next_id += 1;
        let records = batch(1).encode();
        pipeline.add(
            PRODUCE,
            &produce_request("pipeline-parked", vec![(0, records)]),
        );
        pipeline.add(
            FETCH,
            &fetch_request("no-such-topic", vec![fetch_partition(0, 0)]),
        );
        pipeline.run(&mut connection);
    });
}

#[test]
fn acks_0_leaves_no_hole_between_replies() {
    for_each_broker(|broker| {
        create_topic(broker, "pipeline-acks-0", 1);
        let mut connection = connect(broker);
        let mut pipeline = Pipeline::new();
        let fire = produce_request("pipeline-acks-0", vec![(0, batch(1).encode())]).with_acks(0);
        for _ in 0..5 {
            pipeline.add(9, &MetadataRequest::default());
            pipeline.add_unanswered(PRODUCE, &fire);
            pipeline.add_unanswered(PRODUCE, &fire);
            pipeline.add(3, &api_versions());
        }
        pipeline.run(&mut connection);
        let end = list_offsets(&mut connection, "pipeline-acks-0", 0, -1);
        assert_eq!((end.error_code, end.offset), (code::NONE, 10));
    });
}

#[test]
fn acks_0_with_an_error_closes_the_connection() {
    for_each_broker(|broker| {
        create_topic(broker, "pipeline-closed", 1);
        let mut corrupt = batch(1).encode().to_vec();
        corrupt[30] ^= 1;
        let fires = [
            (
                "unknown topic",
                produce_request("no-such-topic", vec![(0, batch(1).encode())]),
            ),
            (
                "unknown partition",
                produce_request("pipeline-closed", vec![(7, batch(1).encode())]),
            ),
            (
                "flipped bit",
                produce_request("pipeline-closed", vec![(0, corrupt.into())]),
            ),
        ];
        for (what, fire) in fires {
            let mut connection = connect(broker);
            connection.send(PRODUCE, &fire.with_acks(0)).unwrap();
            let answer = connection.read_frame().unwrap();
            assert!(answer.is_none(), "{what} was answered: {answer:?}");
        }
    });
}

#[test]
fn nothing_is_stored_behind_an_acks_0_that_closes_the_connection() {
    for_each_broker(|broker| {
        let topic = "pipeline-behind-closed";
        create_topic(broker, topic, 1);
        let request = |partition| produce_request(topic, vec![(partition, batch(1).encode())]);
        let (mut connection, mut pipeline) = (connect(broker), Pipeline::new());
        pipeline.add_unanswered(PRODUCE, &request(7).with_acks(0));
        pipeline.add(PRODUCE, &request(0));
        pipeline.add(PRODUCE, &request(0));
        connection.write(&pipeline.bytes).unwrap();
        assert!(!matches!(connection.read_frame(), Ok(Some(_))));
        assert_eq!(list_offsets(&mut connect(broker), topic, 0, -1).offset, 0);
    });
}

#[test]
fn acks_1_waits_for_its_flush_whatever_its_timeout() {
    let options = BrokerOptions::new().set("log.flush.interval.messages", 1);
    for_each_broker_with(&options, |broker| {
        let topic = "pipeline-flushed";
        create_topic(broker, topic, 1);
        let mut connection = connect(broker);
        let request = produce_request(topic, vec![(0, batch(1).encode())]);
        let request = request.with_acks(1).with_timeout_ms(0);
        for _ in 0..20 {
            connection.send(PRODUCE, &request).unwrap();
        }
        for offset in 0..20 {
            let reply = connection.receive::<ProduceRequest>(PRODUCE).unwrap();
            let entry = &reply.responses[0].partition_responses[0];
            assert_eq!((entry.error_code, entry.base_offset), (code::NONE, offset));
        }
        assert_eq!(list_offsets(&mut connection, topic, 0, -1).offset, 20);
    });
}

#[test]
fn hundred_mixed_requests_are_answered_in_order() {
    for_each_broker(|broker| {
        let topic = "pipeline-mixed";
        create_topic(broker, topic, 2);
        let mut appended = 0;
        for seed in 1..=5_u64 {
            let mut generator = fastrand::Rng::with_seed(seed);
            let mut random = |below: u64| generator.u64(..below);
            let mut pipeline = Pipeline::new();
            for _ in 0..100 {
                match random(8) {
                    0 => pipeline.add(FETCH, &parked_fetch(topic, random(40) as i32)),
                    1 => pipeline.add(
                        FETCH,
                        &fetch_request(topic, vec![fetch_partition(0, random(3) as i64)]),
                    ),
                    2 => pipeline.add(3, &api_versions()),
                    3 => pipeline.add(9, &MetadataRequest::default()),
                    4 => pipeline.add(9, &list_offsets_request(topic, 0, -1)),
                    5 => {
                        let wrong = produce_request(topic, vec![(9, batch(1).encode())]);
                        pipeline.add(PRODUCE, &wrong);
                    }
                    kind => {
                        let good = produce_request(topic, vec![(0, batch(1).encode())]);
                        appended += 1;
                        if kind == 6 {
                            pipeline.add(PRODUCE, &good);
                        } else {
                            pipeline.add_unanswered(PRODUCE, &good.with_acks(0));
                        }
                    }
                }
            }
            pipeline.add::<ListOffsetsRequest>(9, &list_offsets_request(topic, 0, -1));
            pipeline.run(&mut connect(broker));
        }
        let end = list_offsets(&mut connect(broker), topic, 0, -1);
        assert_eq!(end.offset, appended, "each produce was appended once");
    });
}

#[test]
fn pipelined_appends_keep_their_order() {
    for_each_broker(|broker| {
        let topic = "pipeline-order";
        create_topic(broker, topic, 1);
        let mut connection = connect(broker);
        for _ in 0..50 {
            connection
                .send(
                    PRODUCE,
                    &produce_request(topic, vec![(0, batch(3).encode())]),
                )
                .unwrap();
        }
        for i in 0..50 {
            let reply = connection.receive::<ProduceRequest>(PRODUCE).unwrap();
            let partition = &reply.responses[0].partition_responses[0];
            assert_eq!(
                (partition.error_code, partition.base_offset),
                (code::NONE, i * 3)
            );
        }
    });
}

#[test]
fn small_produces_that_arrive_together_are_judged_one_by_one() {
    judge_one_by_one("pipeline-together", 10);
}

#[test]
fn large_produces_that_arrive_together_are_judged_one_by_one() {
    judge_one_by_one("pipeline-together-large", 35_000);
}

fn judge_one_by_one(topic: &str, value_bytes: usize) {
    let record = Record::new("key", &"v".repeat(value_bytes));
    let batch = |records| Batch::of(vec![record.clone(); records]).at(*NOW_MS, &[]);
    for_each_broker(|broker| {
        create_topic(broker, topic, 2);
        let mut connection = connect(broker);
        let at = |sequence| batch(2).from_producer(81_000, 0, sequence).encode();
        let mut corrupt = at(6).to_vec();
        *corrupt.last_mut().unwrap() ^= 1;
        let behind_corrupt = if broker.is_highwater() {
            code::NOT_ENOUGH_REPLICAS
        } else {
            code::OUT_OF_ORDER_SEQUENCE_NUMBER
        };
        let requests = [
            (0, at(0), (code::NONE, 0)),
            (0, at(2), (code::NONE, 2)),
            (1, at(0), (code::NONE, 0)),
            (0, at(4), (code::NONE, 4)),
            (0, at(2), (code::NONE, 2)),
            (0, corrupt.into(), (code::CORRUPT_MESSAGE, -1)),
            (0, at(8), (behind_corrupt, -1)),
            (0, at(10), (behind_corrupt, -1)),
            (0, at(8), (code::OUT_OF_ORDER_SEQUENCE_NUMBER, -1)),
            (0, at(10), (code::OUT_OF_ORDER_SEQUENCE_NUMBER, -1)),
            (9, at(0), (code::UNKNOWN_TOPIC_OR_PARTITION, -1)),
            (0, at(6), (code::NONE, 6)),
            (0, batch(1).encode(), (code::NONE, 8)),
            (1, at(2), (code::NONE, 2)),
        ];
        let mut pipeline = Pipeline::new();
        for (partition, records, _) in &requests {
            let request = produce_request(topic, vec![(*partition, records.clone())]);
            pipeline.add(PRODUCE, &request);
        }
        connection.write(&pipeline.bytes).unwrap();
        for ((id, ..), (partition, _, expected)) in pipeline.expected.into_iter().zip(requests) {
            let frame = connection.read_frame().unwrap().expect("an answer");
            assert_eq!(frame.correlation_id(), id);
            let ResponseKind::Produce(reply) = frame.decode_kind(ApiKey::Produce, PRODUCE).unwrap()
            else {
                panic!("not the answer to a produce");
            };
            let entry = &reply.responses[0].partition_responses[0];
            assert_eq!(entry.index, partition);
            assert_eq!(
                (entry.error_code, entry.base_offset),
                expected,
                "request {id}"
            );
        }
    });
}
