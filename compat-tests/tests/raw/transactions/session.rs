//! A connection that sends single requests of transactions and keeps the answers.

use std::fmt::Display;
use std::time::{Duration, Instant};

use compat_tests::broker::Broker;
use compat_tests::golden::Answers;
use compat_tests::raw::{Connection, TxnProducer, replaced};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_transactions_response::TransactionState;
use kafka_protocol::messages::{
    AddPartitionsToTxnRequest, ProduceRequest, TxnOffsetCommitRequest, WriteTxnMarkersRequest,
};
use kafka_protocol::protocol::{Encodable, Request};
use uuid::Uuid;

use crate::support::{
    NOW_MS, connect, create_topic, wait_for_coordinator, wait_for_transaction_coordinator,
};

/// With its length, this name takes as many bytes as a topic id.
pub(super) const TOPIC: &str = "in-transactions";
pub(super) const OK: &str = "ok";

/// The versions that a client of one protocol sends.
#[derive(Clone, Copy)]
pub(super) struct Protocol {
    pub(super) number: i16,
    pub(super) produce: i16,
    /// Of EndTxn and TxnOffsetCommit.
    pub(super) end: i16,
}

pub(super) const PROTOCOLS: [Protocol; 2] = [
    Protocol {
        number: 1,
        produce: 11,
        end: 4,
    },
    Protocol {
        number: 2,
        produce: 12,
        end: 5,
    },
];

pub(super) fn error_name(code: i16) -> String {
    ResponseError::try_from_code(code).map_or_else(|| OK.to_owned(), |error| format!("{error:?}"))
}

pub(super) struct Session {
    connection: Connection,
    pub(super) topic_id: Uuid,
    producers: usize,
    pub(super) answers: Answers,
    /// What [`Session::note`] files answers under.
    pub(super) question: String,
}

impl Session {
    pub(super) fn new(broker: &Broker) -> Self {
        wait_for_coordinator(broker, "any");
        wait_for_transaction_coordinator(broker);
        Self {
            connection: connect(broker),
            topic_id: create_topic(broker, TOPIC, 2),
            producers: 0,
            answers: Answers::new(),
            question: String::new(),
        }
    }

    pub(super) fn note<T: Display>(&mut self, case: &str, ask: impl FnOnce(&mut Self) -> T) {
        let line = format!("{case}: {}\n", ask(self));
        *self.answers.entry(self.question.clone()).or_default() += &line;
    }

    pub(super) fn call<R: Request>(&mut self, version: i16, request: &R) -> R::Response {
        self.connection
            .call(version, request)
            .expect(&self.question)
    }

    /// A new transactional id at epoch 1, so that there is an older epoch.
    pub(super) fn producer(&mut self) -> TxnProducer {
        self.producers += 1;
        let id = format!("id-{}", self.producers);
        self.start(&id);
        self.start(&id)
    }

    pub(super) fn start(&mut self, id: &str) -> TxnProducer {
        TxnProducer::start(&mut self.connection, id)
    }

    /// A new producer with a transaction that has one record in partition 0.
    pub(super) fn ongoing(&mut self, protocol: Protocol) -> TxnProducer {
        let producer = self.producer();
        if protocol.number == 1 {
            assert_eq!(self.add(3, &producer.add_partitions(3, TOPIC, &[0])), OK);
        }
        assert_eq!(self.produce(protocol.produce, &producer, 0, 0), OK);
        producer
    }

    /// Ends a transaction and waits for its markers.
    pub(super) fn finish(
        &mut self,
        protocol: Protocol,
        producer: &mut TxnProducer,
        is_commit: bool,
    ) {
        assert_eq!(
            self.call(protocol.end, &producer.end(is_commit)).error_code,
            0
        );
        producer.epoch = self.settled(producer).producer_epoch;
    }

    /// The coordinator's state once no marker is on its way.
    pub(super) fn settled(&mut self, producer: &TxnProducer) -> TransactionState {
        let deadline = Instant::now() + Duration::from_secs(60);
        loop {
            let state = self
                .call(0, &producer.describe())
                .transaction_states
                .remove(0);
            if !state.transaction_state.starts_with("Prepare") {
                return state;
            }
            assert!(Instant::now() < deadline, "{}: {state:?}", self.question);
            std::thread::sleep(Duration::from_millis(2));
        }
    }

    /// The errors in the order of the partitions.
    pub(super) fn add(&mut self, version: i16, request: &AddPartitionsToTxnRequest) -> String {
        let reply = self.call(version, request);
        let batched = reply
            .results_by_transaction
            .iter()
            .flat_map(|result| &result.topic_results);
        let topics = batched.chain(&reply.results_by_topic_v3_and_below);
        let mut results = Vec::from_iter(topics.flat_map(|topic| &topic.results_by_partition));
        results.sort_by_key(|result| result.partition_index);
        Vec::from_iter(
            results
                .iter()
                .map(|result| error_name(result.partition_error_code)),
        )
        .join(" ")
    }

    pub(super) fn produce(
        &mut self,
        version: i16,
        who: &TxnProducer,
        partition: i32,
        sequence: i32,
    ) -> String {
        self.send_records(version, who.produce(TOPIC, partition, sequence, *NOW_MS))
    }

    /// The errors in the order of the partitions.
    pub(super) fn send_records(&mut self, version: i16, mut request: ProduceRequest) -> String {
        if version >= 13 {
            request.topic_data[0].topic_id = self.topic_id;
        }
        let mut results = self
            .call(version, &request)
            .responses
            .remove(0)
            .partition_responses;
        results.sort_by_key(|result| result.index);
        Vec::from_iter(results.iter().map(|result| error_name(result.error_code))).join(" ")
    }

    /// Version 6, which the codec lacks, is version 5 with the topic's id in place of its name.
    pub(super) fn commit_offset(
        &mut self,
        version: i16,
        request: &TxnOffsetCommitRequest,
    ) -> String {
        if version < 6 {
            return error_name(self.call(version, request).topics[0].partitions[0].error_code);
        }
        let (name, id) = (
            [&[16], TOPIC.as_bytes()].concat(),
            self.topic_id.into_bytes(),
        );
        let mut body = Vec::new();
        request.encode(&mut body, 5).unwrap();
        let with_topic = |bytes: &[u8], old: &[u8], new: &[u8]| {
            let changed = replaced(bytes, old, new);
            assert_ne!(changed, bytes, "the topic is missing");
            changed
        };
        self.connection
            .send_body(
                TxnOffsetCommitRequest::KEY,
                6,
                &with_topic(&body, &name, &id),
            )
            .unwrap();
        let mut frame = self.connection.read_frame().unwrap().expect("an answer");
        frame.0 = with_topic(&frame.0, &id, &name).into();
        let reply = frame.decode::<TxnOffsetCommitRequest>(5).unwrap();
        error_name(reply.topics[0].partitions[0].error_code)
    }

    /// With a transaction version it is version 2, which the codec lacks.
    pub(super) fn write_marker(
        &mut self,
        transaction_version: Option<u8>,
        request: &WriteTxnMarkersRequest,
    ) -> String {
        let mut body = Vec::new();
        request.encode(&mut body, 1).unwrap();
        // Before the tagged fields of the marker and of the request.
        let end = body.len() - 2;
        body.splice(end..end, transaction_version);
        let version = 1 + i16::from(transaction_version.is_some());
        self.connection
            .send_body(WriteTxnMarkersRequest::KEY, version, &body)
            .unwrap();
        let reply = self
            .connection
            .receive::<WriteTxnMarkersRequest>(1)
            .unwrap();
        error_name(reply.markers[0].topics[0].partitions[0].error_code)
    }
}
