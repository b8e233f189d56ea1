//! A producer. Idempotent batches are retried until they are acknowledged or their epoch ends; all others are sent once.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use futures_util::future::join_all;
use highwater_storage::TopicId;
use highwater_storage::record_batch::Compression;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{InitProducerIdRequest, ProduceRequest, ProduceResponse};
use kafka_protocol::protocol::Message;
use simulation_machine::now_ms;

use super::batch::{self, Batch, describe, request};
use super::client::{Client, Failure, Outcome, check, expect_retriable};
use super::context::{Context, enforce};
use super::topics::{Partition, PartitionId, Topic};
use crate::history::{Answer, Record, RecordId, Sequence};
use crate::plan::{Weights, one_of};
use crate::story::{self, Kind};

const ACKS_ALL: i16 = -1;
/// As many batches as a broker remembers of a producer.
pub(crate) const MAX_IN_FLIGHT: usize = 5;

#[derive(Debug, Clone, Copy)]
enum Operation {
    Idempotent,
    /// Several requests in flight.
    Pipelined,
    /// The answer is thrown away, so that a retry meets a batch that is in the log already.
    LoseAnswer,
    Once {
        acks: i16,
    },
    /// Gives up what is pending and gets a new producer id.
    Restart,
}

const OPERATIONS: &[(Operation, u32)] = &[
    (Operation::Idempotent, 20),
    (Operation::Pipelined, 8),
    (Operation::LoseAnswer, 8),
    (Operation::Once { acks: ACKS_ALL }, 6),
    (Operation::Once { acks: 1 }, 12),
    (Operation::Once { acks: 0 }, 5),
    (Operation::Restart, 2),
];

/// The idempotent batches for one partition.
#[derive(Default)]
struct Queue {
    epoch: i16,
    next_sequence: i32,
    pending: VecDeque<Batch>,
    /// Whether the pending batches have been sent before.
    is_retried: bool,
}

impl Queue {
    /// Gives up the pending batches, and begins again at sequence 0 (KIP-360).
    fn bump_epoch(&mut self) {
        *self = Queue {
            epoch: self.epoch + 1,
            ..Queue::default()
        };
    }
}

pub(super) struct Producer {
    pub(super) client: Client,
    id: Option<i64>,
    queues: BTreeMap<PartitionId, Queue>,
    compression: Compression,
}

impl Producer {
    pub(super) fn new(context: &Arc<Context>, name: impl Into<String>) -> Self {
        Producer {
            client: Client::new(context, name),
            id: None,
            queues: BTreeMap::new(),
            compression: Compression::None,
        }
    }

    pub(super) async fn run(mut self) {
        let rng = &mut self.client.rng;
        let operations = Weights::draw(rng, OPERATIONS);
        let max_idle_ms = one_of(rng, &[500, 900, 1300]);
        self.compression = one_of(
            rng,
            &[
                Compression::Gzip,
                Compression::Snappy,
                Compression::Lz4,
                Compression::Zstd,
            ],
        );
        let operations_per_epoch = one_of(rng, &[4, 12, 100]);
        // Some keep writing to a deposed leader.
        self.client.metadata_min_age_ms = one_of(rng, &[500, 500, 6000]);
        loop {
            // Whatever the weights, a seed needs acknowledged records to judge.
            let operation = match self.client.rng.u32(..3) {
                0 => Operation::Idempotent,
                _ => operations.pick(&mut self.client.rng),
            };
            // As a client does when one of its batches expires.
            if self.client.rng.u32(..operations_per_epoch) == 0 {
                self.queues.values_mut().for_each(Queue::bump_epoch);
                story::count(Kind::Operation, "bump producer epoch");
            }
            let mut partitions = self.client.led_partitions().await;
            if let Some(first) = self.client.rng.choice(&partitions).cloned() {
                partitions.retain(|other| other.leader == first.leader);
                self.perform(operation, &partitions).await;
            }
            self.client.idle(max_idle_ms).await;
        }
    }

    /// All `partitions` have the same leader.
    async fn perform(&mut self, operation: Operation, partitions: &[Partition]) {
        match operation {
            Operation::Idempotent => self.send_idempotent(partitions, 1, false).await,
            Operation::Pipelined => {
                let batches = self.client.rng.usize(2..=MAX_IN_FLIGHT);
                self.send_idempotent(partitions, batches, false).await;
            }
            Operation::LoseAnswer => {
                let batches = one_of(&mut self.client.rng, &[1, 1, 3]);
                self.send_idempotent(partitions, batches, true).await;
            }
            Operation::Once { acks } => self.send_once(partitions, acks).await,
            Operation::Restart => {
                self.id = None;
                self.queues.clear();
            }
        }
    }

    /// One attempt at an idempotent write. Returns whether it was acknowledged.
    pub(super) async fn probe(&mut self, partition: &Partition) -> bool {
        self.send_idempotent(std::slice::from_ref(partition), 1, false)
            .await;
        self.queues
            .get(&partition.id())
            .is_some_and(|queue| queue.next_sequence > 0 && queue.pending.is_empty())
    }

    async fn producer_id(&mut self) -> Option<i64> {
        if self.id.is_none() {
            let request = InitProducerIdRequest::default().with_transactional_id(None);
            let outcome = self
                .client
                .call_any(&request)
                .await
                .and_then(|(response, answer)| {
                    check(response.error_code)?;
                    let id = response.producer_id.0;
                    let verdict = self
                        .client
                        .context
                        .cluster
                        .lock()
                        .on_producer_id(id, answer);
                    enforce("InitProducerId", verdict);
                    Ok(id)
                });
            self.client
                .report("init producer id", "without transactions", &outcome);
            self.id = outcome
                .inspect_err(|failure| expect_retriable(failure, "InitProducerId"))
                .ok();
        }
        self.id
    }

    async fn send_idempotent(
        &mut self,
        partitions: &[Partition],
        new_batches: usize,
        loses_answer: bool,
    ) {
        let Some(producer_id) = self.producer_id().await else {
            return;
        };
        let mut rounds = vec![Vec::new(); MAX_IN_FLIGHT];
        for partition in partitions {
            let queue = self.fill_queue(partition, producer_id, new_batches);
            for (round, batch) in rounds.iter_mut().zip(&queue.pending) {
                round.push((partition, batch.clone()));
            }
        }
        rounds.retain(|round| !round.is_empty());
        let requests: Vec<_> = rounds
            .iter()
            .map(|round| request(round, ACKS_ALL, &mut self.client.rng))
            .collect();
        let leader = partitions[0].leader;
        let responses = match self.client.connection(leader).connect().await {
            Ok(()) => {
                join_all(
                    requests
                        .iter()
                        .map(|request| self.client.call(leader, request)),
                )
                .await
            }
            Err(error) => vec![Err(error.into()); requests.len()],
        };
        let mut sent_back = BTreeSet::new();
        for (round, response) in rounds.iter().zip(&responses) {
            for (partition, batch) in round {
                let outcome = self.judge(partition, batch, ACKS_ALL, response);
                match outcome {
                    Err(Failure::Error(ResponseError::OutOfOrderSequenceNumber))
                        if sent_back.contains(&partition.id())
                            && !partition.topic.cleanup.is_compacted() =>
                    {
                        story::fail(
                            "no false sequence error",
                            format_args!(
                                "{}: the batch before it is still to be retried",
                                describe(partition, batch, ACKS_ALL)
                            ),
                        );
                    }
                    Err(Failure::Error(error)) if error.is_retriable() => {
                        sent_back.insert(partition.id());
                    }
                    _ => {}
                }
                if let (Ok((_, answer)), false) = (response, loses_answer) {
                    self.advance_queue(partition, batch, &outcome, *answer);
                }
            }
        }
    }

    fn fill_queue(&mut self, partition: &Partition, producer_id: i64, batches: usize) -> &Queue {
        let mut queue = self.queues.remove(&partition.id()).unwrap_or_default();
        queue.is_retried = !queue.pending.is_empty();
        if !queue.is_retried {
            for _ in 0..batches {
                let sequence = Sequence {
                    producer_id,
                    epoch: queue.epoch,
                    number: queue.next_sequence,
                };
                let batch = self.new_batch(partition, Some(sequence));
                queue.next_sequence += batch.records.len() as i32;
                queue.pending.push_back(batch);
            }
        }
        self.queues.entry(partition.id()).or_insert(queue)
    }

    fn advance_queue(
        &mut self,
        partition: &Partition,
        batch: &Batch,
        outcome: &Outcome<i64>,
        answer: Answer,
    ) {
        let queue = self.queues.entry(partition.id()).or_default();
        // Whatever follows a failed batch is sent again with it.
        let oldest = queue.pending.front().and_then(|oldest| oldest.sequence);
        let Some(sequence) = oldest.filter(|_| oldest == batch.sequence) else {
            return;
        };
        match outcome {
            Ok(_) => drop(queue.pending.pop_front()),
            Err(Failure::Error(ResponseError::OutOfOrderSequenceNumber)) => {
                // Of the batches below the log start, only a producer's last is recognised as a retry.
                // The history judges a deletion by the batch before, which the first of an epoch does not have.
                let exposure = &self.client.context.exposure;
                let log_start =
                    exposure.highest_log_start(TopicId(partition.topic_id), partition.index);
                let answer = answer.in_epoch(partition.leader_epoch);
                self.client.context.judge(partition, |history, lost| {
                    let is_first_again = queue.is_retried && sequence.number == 0;
                    let may_be_gone =
                        is_first_again && history.may_lie_below(sequence, log_start, lost);
                    if queue.pending.len() > 1 && may_be_gone {
                        Ok(())
                    } else {
                        history.on_out_of_order(sequence, answer, lost)
                    }
                });
                queue.bump_epoch();
            }
            Err(failure) => {
                expect_retriable(failure, format_args!("produce to {partition}, {answer}"))
            }
        }
    }

    async fn send_once(&mut self, partitions: &[Partition], acks: i16) {
        let batches: Vec<_> = partitions
            .iter()
            .map(|partition| (partition, self.new_batch(partition, None)))
            .collect();
        let (leader, request) = (
            partitions[0].leader,
            request(&batches, acks, &mut self.client.rng),
        );
        if acks == 0 {
            let version = ProduceRequest::VERSIONS.max;
            let sent = self
                .client
                .connection(leader)
                .send_unanswered_within(version..=version, |_| request)
                .await;
            let outcome = sent.map(|()| "sent").map_err(Failure::from);
            for (partition, batch) in &batches {
                self.client
                    .report("produce", describe(partition, batch, acks), &outcome);
            }
            return;
        }
        let response = self.client.call(leader, &request).await;
        for (partition, batch) in &batches {
            if let (Err(failure), Ok((_, answer))) =
                (self.judge(partition, batch, acks, &response), &response)
            {
                expect_retriable(&failure, format_args!("produce to {partition}, {answer}"));
                if rules_out_append(&failure) {
                    self.client.context.judge(partition, |history, _| {
                        history.on_refused(&batch.records, *answer)
                    });
                }
            }
        }
    }

    /// Reports what became of a batch, and returns its base offset.
    fn judge(
        &mut self,
        partition: &Partition,
        batch: &Batch,
        acks: i16,
        response: &Outcome<(ProduceResponse, Answer)>,
    ) -> Outcome<i64> {
        let outcome = response
            .as_ref()
            .map_err(Failure::clone)
            .and_then(|(response, _)| {
                let topics = response
                    .responses
                    .iter()
                    .filter(|topic| topic.topic_id == partition.topic_id);
                let entry = topics
                    .flat_map(|topic| &topic.partition_responses)
                    .find(|entry| entry.index == partition.index);
                let entry = entry.expect("a produce response has every partition of the request");
                check(entry.error_code).map(|()| entry.base_offset)
            });
        self.client.report(
            "produce",
            describe(partition, batch, acks),
            &outcome.clone().map(|offset| format!("offset {offset}")),
        );
        match (&outcome, response) {
            (Ok(offset), Ok((_, answer))) => {
                self.client
                    .context
                    .judge(partition, |history, lost| match acks {
                        ACKS_ALL => history.on_acknowledged(&batch.records, *offset, *answer, lost),
                        _ => history.on_appended(&batch.records, *offset, *answer, lost),
                    })
            }
            _ => self.client.mark_stale(),
        }
        outcome
    }

    fn new_batch(&mut self, partition: &Partition, sequence: Option<Sequence>) -> Batch {
        let records: Vec<_> = (0..self.client.rng.u32(1..=3))
            .map(|_| self.new_record(&partition.topic))
            .collect();
        let compression = if self.client.rng.u32(..12) == 0 {
            self.compression
        } else {
            Compression::None
        };
        let bytes = batch::encode(&records, sequence, compression);
        self.client.context.history(partition, |history| {
            history.on_sent(&records, sequence, bytes.len(), now_ms())
        });
        Batch {
            records,
            sequence,
            bytes,
        }
    }

    fn new_record(&mut self, topic: &Topic) -> Record {
        let (id, rng) = (self.client.context.unique(), &mut self.client.rng);
        let is_backdated = now_ms() < topic.backdated_until_ms || rng.u32(..8) == 0;
        let age_ms = topic
            .cleanup
            .retention_ms
            .filter(|_| is_backdated)
            .map_or(0, |ms| 2 * ms);
        Record {
            id: RecordId(id),
            // The keys in use drift, so that last values and tombstones get into old segments.
            key: id / 40 + rng.u64(..6),
            is_tombstone: topic.cleanup.is_compacted() && rng.u32(..4) == 0,
            timestamp: highwater_host::clock::now_ms() - age_ms - rng.i64(0..800),
        }
    }
}

/// Other errors, NOT_LEADER_OR_FOLLOWER among them, may come after the append.
fn rules_out_append(failure: &Failure) -> bool {
    use ResponseError::{NotEnoughReplicas, UnknownTopicId, UnknownTopicOrPartition};
    matches!(
        failure,
        Failure::Error(NotEnoughReplicas | UnknownTopicId | UnknownTopicOrPartition)
    )
}
