//! Idempotent producers with short epochs. They are the only writers of their partition, and so know every answer.

use std::collections::VecDeque;

use fastrand::Rng;
use highwater_storage::record_batch::RecordBatchBuilder;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{InitProducerIdRequest, ProduceRequest};
use uuid::Uuid;

use super::{TOPIC, leader};
use crate::acts::eventually;
use crate::acts::requests::{self, TIMEOUT_MS};
use crate::admin::with_node;
use crate::cluster::Cluster;
use crate::history::Sequence;
use crate::load::MAX_IN_FLIGHT;
use crate::plan::CLIENT_PORT;
use crate::story;

const PRODUCERS: usize = 4;

/// The base offset of a batch, or why it was refused.
type Answer = Result<i64, ResponseError>;

#[derive(Clone)]
struct Producer {
    next: Sequence,
    /// The last batches with their offsets, also those of earlier epochs.
    acknowledged: VecDeque<(Sequence, i64)>,
}

impl Producer {
    /// Each batch has one record, so the sequences of a new epoch repeat those of the last one.
    fn next_sequence(&mut self, rng: &mut Rng) -> Sequence {
        if rng.u8(..4) == 0 {
            self.next.epoch += 1;
            self.next.number = 0;
        }
        let sequence = self.next;
        self.next.number += 1;
        sequence
    }
}

pub(super) struct Producers<'a> {
    cluster: &'a Cluster,
    topic_id: Uuid,
    producers: Vec<Producer>,
    end_offset: i64,
}

impl<'a> Producers<'a> {
    pub(super) fn new(cluster: &'a Cluster, topic_id: Uuid) -> Self {
        let request = InitProducerIdRequest::default().with_transactional_id(None);
        let new_producer = |_| Producer {
            next: Sequence {
                producer_id: eventually("a producer gets an id", || {
                    let response = requests::ask_broker(cluster, &request)?;
                    (response.error_code == 0).then_some(response.producer_id.0)
                }),
                epoch: 0,
                number: 0,
            },
            acknowledged: VecDeque::new(),
        };
        Self {
            cluster,
            topic_id,
            producers: (0..PRODUCERS).map(new_producer).collect(),
            end_offset: 0,
        }
    }

    /// Fails the seed unless each batch is appended at the end of the log.
    pub(super) fn write(&mut self, batches: usize, rng: &mut Rng) {
        for _ in 0..batches {
            let producer = &mut self.producers[rng.usize(..PRODUCERS)];
            let sequence = producer.next_sequence(rng);
            producer
                .acknowledged
                .push_front((sequence, self.end_offset));
            producer.acknowledged.truncate(MAX_IN_FLIGHT);
            self.expect(sequence, Ok(self.end_offset));
            self.end_offset += 1;
        }
    }

    /// Writes to a leader that is cut off. The producers go on as if they had never sent these batches.
    pub(super) fn write_uncommitted(&self, broker: i32, batches: usize, rng: &mut Rng) {
        let mut producers = self.producers.clone();
        for _ in 0..batches {
            let sequence = producers[rng.usize(..PRODUCERS)].next_sequence(rng);
            let answer = self.send(broker, &self.request(sequence).with_timeout_ms(1));
            if let Some(Ok(offset)) = answer {
                story::fail(
                    "acknowledged records stay",
                    format_args!("{TOPIC}: {broker} alone acknowledges {sequence:?} at {offset}"),
                );
            }
        }
    }

    /// Sends the last batches again. Those of a producer's epoch keep their offsets, and the older ones are fenced.
    pub(super) fn check_retries(&self) {
        for producer in &self.producers {
            for &(sequence, offset) in &producer.acknowledged {
                let expected = if sequence.epoch == producer.next.epoch {
                    Ok(offset)
                } else {
                    Err(ResponseError::InvalidProducerEpoch)
                };
                self.expect(sequence, expected);
            }
        }
    }

    fn expect(&self, sequence: Sequence, expected: Answer) {
        let request = self.request(sequence);
        let answer = eventually("a batch gets a final answer", || {
            let answer = self.send(leader(self.cluster)?, &request)?;
            (!answer.is_err_and(|error| error.is_retriable())).then_some(answer)
        });
        tracing::info!("{TOPIC}: {sequence:?} gets {answer:?}");
        if answer != expected {
            story::fail(
                "a leader knows its producers",
                format_args!("{TOPIC}: {sequence:?} gets {answer:?}, not {expected:?}"),
            );
        }
    }

    fn request(&self, sequence: Sequence) -> ProduceRequest {
        let mut batch = RecordBatchBuilder::new().producer(
            sequence.producer_id,
            sequence.epoch,
            sequence.number,
        );
        // With equal sizes, a log that grows again would roll at the same offsets, and overwrite its old snapshots.
        let value = vec![1; 40 * (sequence.producer_id as usize % PRODUCERS)];
        batch.append(highwater_host::clock::now_ms(), None, Some(&value));
        requests::produce_batch(self.topic_id, batch, -1)
    }

    fn send(&self, broker: i32, request: &ProduceRequest) -> Option<Answer> {
        let (network, timeout_ms) = (&self.cluster.network, 2 * TIMEOUT_MS as u64);
        let response = with_node(network, broker, CLIENT_PORT, timeout_ms, async |client| {
            client.call(request).await
        })?;
        let partition = &response.responses[0].partition_responses[0];
        let error = ResponseError::try_from_code(partition.error_code);
        Some(error.map_or(Ok(partition.base_offset), Err))
    }
}
