//! A session that leaves out its idle partitions answers as if it had looked at all of them. Every partition gets its
//! turn, and no fetch waits in front of a backlog.

use std::sync::atomic::Ordering::Relaxed;

use highwater_storage::record_batch::{Batches, RecordBatchBuilder};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};

use super::*;

const PARTITIONS: i32 = 8;
const AN_HOUR_MS: i32 = 3_600_000;

fn topic() -> TopicName {
    StrBytes::from_static_str("t").into()
}

/// A consumer of all partitions from offset 0, and another client that changes them.
struct Scene<'a> {
    node: &'a Node,
    consumer: Client,
    other: Client,
    session: (i32, i32),
}

/// A partition's index, error code, high watermark and log start offset, and whether it has records.
type Told = (i32, i16, i64, i64, bool);

impl Scene<'_> {
    fn request(&mut self, offsets: &[(i32, i64)]) -> FetchRequest {
        let partitions = offsets.iter().map(|(index, offset)| {
            FetchPartition::default()
                .with_partition(*index)
                .with_fetch_offset(*offset)
                .with_partition_max_bytes(1000)
        });
        let named = FetchTopic::default().with_topic(topic());
        self.session.1 += 1;
        FetchRequest::default()
            .with_min_bytes(1)
            .with_session_id(self.session.0)
            .with_session_epoch(self.session.1)
            .with_topics(vec![named.with_partitions(partitions.collect())])
    }

    fn receive(&mut self) -> Vec<Told> {
        let response = self.consumer.receive::<FetchRequest>(12);
        assert_eq!(response.error_code, 0);
        self.session.0 = response.session_id;
        let partitions = response.responses.iter().flat_map(|it| &it.partitions);
        Vec::from_iter(partitions.map(|it| {
            let has_records = it.records.as_ref().is_some_and(|bytes| !bytes.is_empty());
            let (index, error) = (it.partition_index, it.error_code);
            (
                index,
                error,
                it.high_watermark,
                it.log_start_offset,
                has_records,
            )
        }))
    }

    fn fetch(&mut self, offsets: &[(i32, i64)]) -> Vec<Told> {
        let request = self.request(offsets);
        self.consumer.send(&request, 12);
        self.receive()
    }

    /// Sends a fetch that may wait for an hour, and returns once the broker has taken it up.
    fn begin_long_fetch(&mut self, request: FetchRequest) {
        let metrics = &self.node.broker().network_metrics;
        let fetches = &metrics.api(ApiKey::Fetch as i16).unwrap().requests;
        let before = fetches.load(Relaxed);
        self.consumer
            .send(&request.with_max_wait_ms(AN_HOUR_MS), 12);
        until("the fetch has arrived", || fetches.load(Relaxed) > before);
    }

    /// How often fetches have looked at a partition of the topic.
    fn looks(&self) -> u64 {
        let partition = self.node.broker().replicas.partition("t", 0);
        partition.unwrap().traffic().fetches.get()
    }

    fn fall_idle(&mut self) {
        assert_eq!([self.fetch(&[]), self.fetch(&[])], [[], []]);
        let before = self.looks();
        assert_eq!(self.fetch(&[]), []);
        assert_eq!(self.looks(), before);
    }

    /// Sends `request` from the consumer's `offsets` on, moves them behind what it gets, and returns the bytes of that.
    fn consume(&mut self, offsets: &mut [i64], request: fn(FetchRequest) -> FetchRequest) -> usize {
        let named = Vec::from_iter((0..).zip(offsets.iter().copied()));
        let request = request(self.request(&named));
        let response = self.consumer.call(&request, 12);
        let mut bytes = 0;
        for data in response.responses.iter().flat_map(|it| &it.partitions) {
            let records = data.records.as_deref().unwrap_or_default();
            offsets[data.partition_index as usize] += Batches::new(records).count() as i64;
            bytes += records.len();
        }
        bytes
    }

    fn append(&mut self, index: i32) {
        self.append_batch(index, 0);
    }

    /// Appends a batch of one record, which takes about 70 bytes more than its value.
    fn append_batch(&mut self, index: i32, value_bytes: usize) {
        let mut batch = RecordBatchBuilder::new();
        let value = vec![0; value_bytes];
        batch.append(highwater_host::clock::now_ms(), None, Some(&value));
        let data = produce_request::PartitionProduceData::default()
            .with_index(index)
            .with_records(Some(batch.build().unwrap()));
        let data = produce_request::TopicProduceData::default()
            .with_name(topic())
            .with_partition_data(vec![data]);
        let request = ProduceRequest::default().with_acks(1);
        let response = self.other.call(&request.with_topic_data(vec![data]), 9);
        assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
    }
}

fn with_idle_session(play: impl FnOnce(Scene<'_>)) {
    let node = Node::start(&[]);
    let mut scene = Scene {
        node: &node,
        consumer: node.connect(),
        other: node.connect(),
        session: (0, -1),
    };
    let created = create_topics_request::CreatableTopic::default()
        .with_name(topic())
        .with_num_partitions(PARTITIONS)
        .with_replication_factor(1);
    let request = CreateTopicsRequest::default().with_topics(vec![created]);
    assert_eq!(scene.other.call(&request, 7).topics[0].error_code, 0);
    scene.fetch(&Vec::from_iter((0..PARTITIONS).map(|index| (index, 0))));
    // A slow disk may still be making logs.
    until("all partitions are served", || scene.fetch(&[]).is_empty());
    scene.fall_idle();
    play(scene);
}

#[test]
fn a_fetch_looks_only_at_the_partition_that_has_changed() {
    with_idle_session(|mut scene| {
        let before = scene.looks();
        scene.append(3);
        assert_eq!(scene.fetch(&[]), [(3, 0, 1, 0, true)]);
        assert_eq!(scene.looks(), before + 1);
        // Until the consumer moves on, it gets the record again.
        assert_eq!(scene.fetch(&[]), [(3, 0, 1, 0, true)]);
        assert_eq!(scene.fetch(&[(3, 1)]), []);
        scene.fall_idle();
        assert_eq!(scene.fetch(&[(3, 0)]), [(3, 0, 1, 0, true)]);
    });
}

#[test]
fn a_fetch_of_idle_partitions_waits_for_a_record_of_any() {
    with_idle_session(|mut scene| {
        for index in 0..PARTITIONS {
            let request = scene.request(&[]);
            scene.begin_long_fetch(request);
            scene.append(index);
            assert_eq!(scene.receive(), [(index, 0, 1, 0, true)]);
            assert_eq!(scene.fetch(&[(index, 1)]), []);
        }
    });
}

#[test]
fn deleted_records_and_a_deleted_topic_are_told_of_idle_partitions() {
    use delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
    with_idle_session(|mut scene| {
        scene.append(0);
        assert_eq!(scene.fetch(&[(0, 1)]), [(0, 0, 1, 0, false)]);
        scene.fall_idle();
        let deleted = DeleteRecordsTopic::default()
            .with_name(topic())
            .with_partitions(vec![DeleteRecordsPartition::default().with_offset(1)]);
        let request = DeleteRecordsRequest::default().with_topics(vec![deleted]);
        scene.other.call(&request, 2);
        assert_eq!(scene.fetch(&[]), [(0, 0, 1, 1, false)]);
        scene.fall_idle();

        let request = DeleteTopicsRequest::default()
            .with_topic_names(vec![topic()])
            .with_timeout_ms(AN_HOUR_MS);
        assert_eq!(scene.other.call(&request, 5).responses[0].error_code, 0);
        let unknown = ResponseError::UnknownTopicOrPartition.code();
        let errors = Vec::from_iter(scene.fetch(&[]).iter().map(|told| told.1));
        assert_eq!(errors, [unknown; PARTITIONS as usize]);
    });
}

#[test]
fn another_reader_of_a_session_is_answered_for_its_idle_partitions_too() {
    with_idle_session(|mut scene| {
        let as_stranger = scene.request(&[]).with_replica_id(7.into());
        scene.consumer.send(&as_stranger, 12);
        let refused = scene.receive().into_iter().filter(|told| told.1 != 0);
        assert_eq!(refused.count(), PARTITIONS as usize);
    });
}

#[test]
fn a_forgotten_partition_leaves_the_others_in_their_order() {
    with_idle_session(|mut scene| {
        [7, 2, 1].into_iter().for_each(|index| scene.append(index));
        let indexes = |told: Vec<Told>| Vec::from_iter(told.iter().map(|told| told.0));
        assert_eq!(indexes(scene.fetch(&[])), [1, 2, 7]);
        let forgotten = ForgottenTopic::default()
            .with_topic(topic())
            .with_partitions(vec![1, 0]);
        let request = scene
            .request(&[])
            .with_forgotten_topics_data(vec![forgotten]);
        scene.append(0);
        scene.append(6);
        scene.consumer.send(&request, 12);
        assert_eq!(indexes(scene.receive()), [6, 2, 7]);
    });
}

#[test]
fn the_next_fetch_of_a_session_ends_the_wait_of_the_one_before() {
    with_idle_session(|mut scene| {
        let parked = scene.request(&[]).with_max_wait_ms(AN_HOUR_MS);
        scene.consumer.send(&parked, 12);
        // Its epoch is refused until the parked one has begun.
        let next = scene.request(&[]);
        until("the next fetch is taken", || {
            scene.other.call(&next, 12).error_code == 0
        });
        assert_eq!(scene.receive(), []);
    });
}

#[test]
fn a_batch_above_the_limit_gets_its_turn_between_busy_partitions() {
    with_idle_session(|mut scene| {
        let mut offsets = [0; 3];
        scene.append_batch(1, 2000);
        for _ in 0..2 {
            [0, 2].into_iter().for_each(|index| scene.append(index));
            scene.consume(&mut offsets, |request| request);
        }
        assert_eq!(offsets, [2, 1, 2]);
    });
}

#[test]
fn backlogs_share_the_limit_of_the_response_evenly() {
    with_idle_session(|mut scene| {
        for index in [0, 1].repeat(20) {
            scene.append_batch(index, 170);
        }
        // A response has room for the four batches of one partition's limit, one more, and the small one.
        let mut offsets = [0; 3];
        for _ in 0..4 {
            scene.append(2);
            scene.consume(&mut offsets, |request| request.with_max_bytes(1300));
        }
        assert_eq!(offsets, [10, 10, 4]);
    });
}

#[test]
fn records_that_do_not_fit_count_for_min_bytes() {
    with_idle_session(|mut scene| {
        (0..20).for_each(|_| scene.append_batch(0, 230));
        let mut offsets = [0; 2];
        let requests: [fn(FetchRequest) -> FetchRequest; 3] = [
            |it| it.with_max_wait_ms(AN_HOUR_MS).with_min_bytes(1000),
            |it| it.with_max_wait_ms(AN_HOUR_MS).with_min_bytes(5000),
            |it| (it.with_max_wait_ms(AN_HOUR_MS).with_min_bytes(5000)).with_max_bytes(1000),
        ];
        for request in requests {
            assert_eq!(scene.consume(&mut offsets, request), 900);
        }
        // So does a batch that has to wait for its turn at the front.
        scene.append(1);
        scene.append_batch(2, 2000);
        let request = scene.request(&[(0, 20)]).with_min_bytes(2000);
        scene.begin_long_fetch(request);
        assert_eq!(scene.receive(), [(1, 0, 1, 0, true), (2, 0, 1, 0, false)]);
    });
}

#[test]
fn a_fetch_waits_while_less_than_min_bytes_can_be_read() {
    with_idle_session(|mut scene| {
        (0..5).for_each(|_| scene.append_batch(0, 230));
        let request = scene.request(&[]).with_min_bytes(2000);
        scene.begin_long_fetch(request);
        (0..2).for_each(|_| scene.append_batch(0, 230));
        assert_eq!(scene.receive(), [(0, 0, 7, 0, true)]);
    });
}
