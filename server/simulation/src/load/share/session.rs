//! A consumer's share session at one broker: its requests, and the records that it holds.

use std::collections::BTreeMap;

use highwater_storage::TopicId;
use highwater_wire::messages::share_acknowledge_request::{
    self, AcknowledgePartition, AcknowledgeTopic,
};
use highwater_wire::messages::share_fetch_request::{
    AcknowledgementBatch, FetchPartition, FetchTopic, ForgottenTopic,
};
use highwater_wire::messages::share_fetch_response::PartitionData;
use highwater_wire::messages::{ShareAcknowledgeRequest, ShareFetchRequest};
use kafka_protocol::ResponseError::{InvalidRecordState, InvalidRequest, UnknownServerError};
use kafka_protocol::protocol::{Request, StrBytes};

use super::group::{GROUP, ShareGroup};
use super::records;
use crate::history::{Acknowledge, Answer, DeliveryId, LeaderAnswer};
use crate::load::client::{Client, Failure, Outcome, check, expect_retriable};
use crate::load::topics::{Partition, PartitionId};
use crate::story;

const CLOSING_EPOCH: i32 = -1;
/// The errors of a partition that the Java consumer survives in a fetch, but for UNKNOWN_SERVER_ERROR.
const SURVIVED_ERRORS: [i16; 9] = [3, 6, 9, 56, 74, 75, 78, 100, 103];

struct Held {
    id: DeliveryId,
    has_record: bool,
    /// Whether it came in the present session, so that each answer in that session shows that it is still held.
    is_of_session: bool,
}

/// By partition and offset.
pub(super) type Acknowledgements = BTreeMap<PartitionId, BTreeMap<i64, (DeliveryId, Acknowledge)>>;

pub(super) struct Session {
    broker: i32,
    version: i16,
    member_id: StrBytes,
    member_since_ms: u64,
    /// Of the next request.
    epoch: i32,
    /// When the request that opened it was answered.
    opened_ms: u64,
    /// Those in the session.
    wanted: Vec<PartitionId>,
    /// All that it has ever wanted.
    partitions: BTreeMap<PartitionId, Partition>,
    held: BTreeMap<(PartitionId, i64), Held>,
    /// A request without an answer may arrive at any later time, and replace the session or release records.
    has_lost_request: bool,
}

/// An answer, with the leader epochs of each partition.
struct Answered<T> {
    response: T,
    answer: Answer,
    leaders: BTreeMap<PartitionId, LeaderAnswer>,
}

impl Session {
    pub(super) fn new(
        broker: i32,
        version: i16,
        member_id: StrBytes,
        member_since_ms: u64,
    ) -> Self {
        Self {
            broker,
            version,
            member_id,
            member_since_ms,
            epoch: 0,
            opened_ms: 0,
            wanted: Vec::new(),
            partitions: BTreeMap::new(),
            held: BTreeMap::new(),
            has_lost_request: false,
        }
    }

    pub(super) fn is_open(&self) -> bool {
        self.epoch > 0
    }

    /// The next fetch opens a new session. What is held may still be acknowledged in that one.
    pub(super) fn start_over(&mut self) {
        self.epoch = 0;
        self.wanted.clear();
        for held in self.held.values_mut() {
            held.is_of_session = false;
        }
    }

    /// Asks `decide` about the offset of each record that is held in a partition of the session.
    pub(super) fn decide(
        &self,
        mut decide: impl FnMut(i64) -> Option<Acknowledge>,
    ) -> Acknowledgements {
        let mut all = Acknowledgements::new();
        for (&(partition, offset), held) in &self.held {
            let Some(kind) = decide(offset).filter(|_| self.wanted.contains(&partition)) else {
                continue;
            };
            let kind = if held.has_record {
                kind
            } else {
                Acknowledge::Gap
            };
            all.entry(partition)
                .or_default()
                .insert(offset, (held.id, kind));
        }
        all
    }

    /// Fetches from `wanted` with the limits of `request`. Returns how many offsets were acquired, or the first error.
    pub(super) async fn fetch(
        &mut self,
        client: &Client,
        group: &ShareGroup,
        mut request: ShareFetchRequest,
        wanted: &[Partition],
        acknowledgements: &Acknowledgements,
    ) -> Outcome<usize> {
        client.connection(self.broker).connect().await?;
        request.is_renew_ack = has_renewal(acknowledgements);
        if request.is_renew_ack {
            (request.max_wait_ms, request.min_bytes) = (0, 0);
            (request.max_bytes, request.max_records) = (0, 0);
        }
        self.set_partitions(&mut request, wanted, acknowledgements);
        let fetched = self.wanted.clone();
        for id in &fetched {
            group.history(&self.partitions[id], |history| history.on_fetch_sent());
        }
        let Answered {
            response,
            answer,
            leaders,
        } = self.call(client, group, &request, acknowledgements).await?;
        for id in &fetched {
            group.history(&self.partitions[id], |history| history.on_fetch_answered());
        }
        self.on_answer(group, response.error_code, answer, acknowledgements)?;
        let mut codes = BTreeMap::new();
        let mut all = Vec::new();
        for topic in &response.responses {
            for data in &topic.partitions {
                let id = (topic.topic_id, data.partition_index);
                codes.insert(id, data.acknowledge_error_code);
                all.push((id, data));
            }
        }
        let mut outcome = self
            .on_acknowledged(client, group, acknowledgements, &codes, &leaders)
            .map(|()| 0);
        for (id, data) in all {
            let taken = self.take(client, group, id, data, leaders[&id]);
            outcome = outcome.and_then(|sum| Ok(sum + taken?));
        }
        outcome
    }

    /// Names the partitions that are new or have acknowledgements, and forgets those that are not wanted any more.
    fn set_partitions(
        &mut self,
        request: &mut ShareFetchRequest,
        wanted: &[Partition],
        acknowledgements: &Acknowledgements,
    ) {
        request.group_id = Some(GROUP.into());
        request.member_id = Some(self.member_id.clone());
        request.share_session_epoch = self.epoch;
        self.partitions
            .extend(wanted.iter().map(|it| (it.id(), it.clone())));
        let before = std::mem::take(&mut self.wanted);
        for &id in self.partitions.keys() {
            let acknowledged = acknowledgements.get(&id);
            let is_wanted = acknowledged.is_some() || wanted.iter().any(|it| it.id() == id);
            if is_wanted {
                self.wanted.push(id);
            }
            if is_wanted && (acknowledged.is_some() || !before.contains(&id)) {
                let partition = FetchPartition {
                    partition_index: id.1,
                    acknowledgement_batches: acknowledged.map(batches).unwrap_or_default(),
                };
                match request
                    .topics
                    .last_mut()
                    .filter(|topic| topic.topic_id == id.0)
                {
                    Some(topic) => topic.partitions.push(partition),
                    None => request.topics.push(FetchTopic {
                        topic_id: id.0,
                        partitions: vec![partition],
                    }),
                }
            } else if !is_wanted && before.contains(&id) {
                self.held.retain(|(partition, _), _| *partition != id);
                request.forgotten_topics_data.push(ForgottenTopic {
                    topic_id: id.0,
                    partitions: vec![id.1],
                });
            }
        }
    }

    /// Sends ShareAcknowledge in a session that is open.
    pub(super) async fn acknowledge(
        &mut self,
        client: &Client,
        group: &ShareGroup,
        acknowledgements: &Acknowledgements,
        closes: bool,
    ) -> Outcome<()> {
        client.connection(self.broker).connect().await?;
        let partition = |(id, offsets): &(&PartitionId, &BTreeMap<_, _>)| AcknowledgePartition {
            partition_index: id.1,
            acknowledgement_batches: Vec::from_iter(batches(offsets).into_iter().map(|batch| {
                share_acknowledge_request::AcknowledgementBatch {
                    first_offset: batch.first_offset,
                    last_offset: batch.last_offset,
                    acknowledge_types: batch.acknowledge_types,
                }
            })),
        };
        let all = Vec::from_iter(acknowledgements);
        let topics = all.chunk_by(|(one, _), (next, _)| one.0 == next.0);
        let request = ShareAcknowledgeRequest {
            group_id: Some(GROUP.into()),
            member_id: Some(self.member_id.clone()),
            share_session_epoch: if closes { CLOSING_EPOCH } else { self.epoch },
            is_renew_ack: has_renewal(acknowledgements),
            topics: Vec::from_iter(topics.map(|partitions| AcknowledgeTopic {
                topic_id: partitions[0].0.0,
                partitions: partitions.iter().map(partition).collect(),
            })),
        };
        let Answered {
            response,
            answer,
            leaders,
        } = self.call(client, group, &request, acknowledgements).await?;
        self.on_answer(group, response.error_code, answer, acknowledgements)?;
        if closes {
            self.start_over();
        }
        let codes = response.responses.iter().flat_map(|topic| {
            let partitions = topic.partitions.iter();
            partitions.map(|data| ((topic.topic_id, data.partition_index), data.error_code))
        });
        self.on_acknowledged(client, group, acknowledgements, &codes.collect(), &leaders)
    }

    async fn call<R: Request + Clone>(
        &mut self,
        client: &Client,
        group: &ShareGroup,
        request: &R,
        acknowledgements: &Acknowledgements,
    ) -> Outcome<Answered<R::Response>> {
        for (partition, offsets) in acknowledgements {
            group.history(&self.partitions[partition], |history| {
                for &(id, kind) in offsets.values() {
                    history.on_acknowledgement_sent(id, kind);
                }
            });
        }
        let (broker, exposure) = (self.broker, &group.context.exposure);
        let epoch = |id: &PartitionId| exposure.leader_epoch(broker, TopicId(id.0), id.1);
        let before = Vec::from_iter(self.partitions.keys().map(|id| (*id, epoch(id))));
        let outcome = client.call_in(self.version, broker, request).await;
        let (response, answer) = outcome.inspect_err(|_| {
            self.has_lost_request = true;
            self.let_go(acknowledgements);
            self.start_over();
        })?;
        if !self.is_open() {
            self.opened_ms = answer.answered_ms;
        }
        let leaders = before.into_iter().map(|(id, epoch_when_asked)| {
            let leader = LeaderAnswer {
                answer,
                epoch_when_asked,
                epoch_when_answered: epoch(&id),
                session_since_ms: (!self.has_lost_request).then_some(self.opened_ms),
                member_since_ms: self.member_since_ms,
            };
            (id, leader)
        });
        Ok(Answered {
            response,
            answer,
            leaders: leaders.collect(),
        })
    }

    fn let_go(&mut self, acknowledgements: &Acknowledgements) {
        self.held.retain(|(partition, offset), _| {
            let sent = acknowledgements
                .get(partition)
                .and_then(|all| all.get(offset));
            sent.is_none_or(|(_, kind)| *kind == Acknowledge::Renew)
        });
    }

    /// Takes the error code of the whole answer.
    fn on_answer(
        &mut self,
        group: &ShareGroup,
        error_code: i16,
        answer: Answer,
        acknowledgements: &Acknowledgements,
    ) -> Outcome<()> {
        if let Err(failure) = check(error_code) {
            expect_retriable(&failure, format_args!("share session, {answer}"));
            for (partition, offsets) in acknowledgements {
                group.history(&self.partitions[partition], |history| {
                    offsets.values().for_each(|(id, _)| history.on_dropped(*id));
                });
            }
            self.let_go(acknowledgements);
            self.start_over();
            return Err(failure);
        }
        self.epoch += 1;
        for ((partition, _), held) in &self.held {
            if held.is_of_session && !self.has_lost_request {
                group.judge(&self.partitions[partition], |history, losses| {
                    history.on_held(held.id, answer.asked_ms, losses)
                });
            }
        }
        self.let_go(acknowledgements);
        Ok(())
    }

    fn on_acknowledged(
        &self,
        client: &Client,
        group: &ShareGroup,
        acknowledgements: &Acknowledgements,
        error_codes: &BTreeMap<PartitionId, i16>,
        leaders: &BTreeMap<PartitionId, LeaderAnswer>,
    ) -> Outcome<()> {
        let mut result = Ok(());
        for (id, offsets) in acknowledgements {
            let (partition, by) = (&self.partitions[id], leaders[id]);
            let Some(&error_code) = error_codes.get(id) else {
                story::fail(
                    "brokers keep to the protocol",
                    format_args!("{by} left out the acknowledgements of {partition}"),
                );
            };
            let kinds = offsets
                .iter()
                .map(|(offset, (_, kind))| format!("{offset} {kind:?}"));
            let details = format!(
                "{partition} [{}] at {}",
                Vec::from_iter(kinds).join(", "),
                self.broker
            );
            let outcome = check(error_code).map(|()| "done");
            client.report("share acknowledge", &details, &outcome);
            let ids = Vec::from_iter(offsets.values().map(|(id, _)| *id));
            match outcome {
                Ok(_) => group.judge(partition, |history, losses| {
                    ids.iter()
                        .try_for_each(|id| history.on_confirmed(*id, by, losses))
                }),
                // A new leader's window may end before the offsets.
                Err(Failure::Error(InvalidRecordState | InvalidRequest)) => {
                    group.judge(partition, |history, losses| {
                        history.on_refused(&ids, by, losses)
                    });
                }
                Err(failure) => {
                    if !is_without_state(group, partition, &failure, by) {
                        expect_retriable(&failure, format_args!("share acknowledge {details}"));
                    }
                    result = Err(failure);
                }
            }
        }
        result
    }

    fn take(
        &mut self,
        client: &Client,
        group: &ShareGroup,
        id: PartitionId,
        data: &PartitionData,
        by: LeaderAnswer,
    ) -> Outcome<usize> {
        let partition = &self.partitions[&id];
        let ranges = data.acquired_records.iter().map(|range| {
            let (first, last) = (range.first_offset, range.last_offset);
            format!("{first}..={last} for time {}", range.delivery_count)
        });
        let outcome =
            check(data.error_code).map(|()| format!("[{}]", Vec::from_iter(ranges).join(", ")));
        client.report("share fetch", format_args!("{partition} by {by}"), &outcome);
        if let Err(failure) = outcome {
            let is_excused = is_without_state(group, partition, &failure, by);
            if !is_excused && !SURVIVED_ERRORS.contains(&data.error_code) {
                story::fail(
                    "faults cause only retriable errors",
                    format_args!(
                        "share fetch of {partition}, {by}: {failure}, {:?}",
                        data.error_message
                    ),
                );
            }
            return Err(failure);
        }
        let all = records::acquired(group, partition, data, by.answer);
        for &acquired in &all {
            let held = Held {
                id: group.judge(partition, |history, losses| {
                    history.on_delivered(acquired, by, losses)
                }),
                has_record: acquired.record.is_some(),
                is_of_session: true,
            };
            self.held.insert((id, acquired.offset), held);
        }
        Ok(all.len())
    }
}

fn has_renewal(acknowledgements: &Acknowledgements) -> bool {
    let mut all = acknowledgements.values().flat_map(BTreeMap::values);
    all.any(|(_, kind)| *kind == Acknowledge::Renew)
}

/// A batch for each run of consecutive offsets, with a single type where all have the same.
fn batches(offsets: &BTreeMap<i64, (DeliveryId, Acknowledge)>) -> Vec<AcknowledgementBatch> {
    let all = Vec::from_iter(
        offsets
            .iter()
            .map(|(offset, (_, kind))| (*offset, *kind as i8)),
    );
    let batch = |run: &[(i64, i8)]| {
        let mut acknowledge_types = Vec::from_iter(run.iter().map(|(_, kind)| *kind));
        if run.iter().all(|(_, kind)| *kind == run[0].1) {
            acknowledge_types.truncate(1);
        }
        AcknowledgementBatch {
            first_offset: run[0].0,
            last_offset: run[run.len() - 1].0,
            acknowledge_types,
        }
    };
    all.chunk_by(|one, next| one.0 + 1 == next.0)
        .map(batch)
        .collect()
}

/// A share partition whose state is lost has no better error.
fn is_without_state(
    group: &ShareGroup,
    partition: &Partition,
    failure: &Failure,
    by: LeaderAnswer,
) -> bool {
    matches!(failure, Failure::Error(UnknownServerError))
        && group.may_lack_state(partition, by.answer.asked_ms)
}
