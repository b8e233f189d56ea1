//! Stage 1 of a produce: its entries are checked, up to a batch that is too expensive for a network thread, and then
//! appended. The checked entries of several requests can be appended together.

use std::sync::Arc;

use bytes::Bytes;
use highwater_host::clock;
use highwater_network::RequestContext;
use highwater_replication::runtime::commit_wait::CommitWait;
use highwater_replication::runtime::partition::{Appended, Partition};
use highwater_replication::state::commit::Acks;
use highwater_storage::record_batch::{
    EXPENSIVE_COST, EXTREME_COST, ValidatedBatch, inflating_cost,
};
use highwater_storage::{AppendError, AppendOrigin, TxnCheck};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ProduceRequest;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::produce_response::{
    BatchIndexAndErrorMessage, PartitionProduceResponse, TopicProduceResponse,
};
use kafka_protocol::protocol::StrBytes;
use smallvec::SmallVec;

use super::admission::admit;
use super::refusal::{Checks, Refusal};
use super::retries::{self, Sequenced};
use crate::api::pending::EntryIndex;
use crate::part::RecordsPart;

/// The first version whose clients know KAFKA_STORAGE_ERROR; earlier ones look for the leader again.
const STORAGE_ERROR_FROM: i16 = 4;
/// The first version with log start offsets.
const LOG_START_OFFSET_FROM: i16 = 5;
/// The first version with an error message and the errors of single records (KIP-467).
const RECORD_ERRORS_FROM: i16 = 8;
/// Errors of single records in one response. A compressed batch of a hundred bytes can have a thousand.
const MAX_RECORD_ERRORS: usize = 5_000;

/// A list that seldom allocates.
type Few<T> = SmallVec<[T; 8]>;

/// A batch of a request.
#[derive(Clone, Copy)]
struct Entry {
    index: EntryIndex,
    sequenced: Option<Sequenced>,
}

/// An entry that may be appended if its batch is valid.
struct Admitted {
    entry: Entry,
    partition: Arc<Partition>,
    acks: Acks,
    check: TxnCheck,
}

/// An entry whose batch has to be validated on a blocking thread, or whose partition is held up.
pub(super) struct Expensive(Admitted, Bytes);

/// An entry with the outcome of its validation.
pub(super) struct Validated(Admitted, Result<ValidatedBatch, AppendError>);

impl Expensive {
    /// Whether it may take seconds, and so must not queue with the batches of ordinary producers.
    pub(super) fn is_extreme(&self) -> bool {
        let Expensive(entry, records) = self;
        inflating_cost(records, &entry.partition.log().config()) > EXTREME_COST
    }

    pub(super) fn partition(&self) -> &Arc<Partition> {
        &self.0.partition
    }

    pub(super) fn validate(self) -> Validated {
        let Expensive(entry, records) = self;
        let (log, mut unbounded) = (entry.partition.log(), usize::MAX);
        let batch = log.validate(
            &records,
            AppendOrigin::Client,
            clock::now_ms(),
            &mut unbounded,
        );
        let Some(batch) = batch.transpose() else {
            unreachable!("unbounded effort suffices for every batch");
        };
        Validated(entry, batch)
    }
}

/// An appended batch that is not committed or flushed yet.
pub(super) type Wait = (CommitWait, Option<Sequenced>);

/// How far a request has come.
pub(super) struct Appending {
    pub(super) acks: Option<Acks>,
    /// Of the entries that were checked. Those in `validated` have only their partition's number yet.
    pub(super) responses: Vec<TopicProduceResponse>,
    pub(super) waits: Vec<(EntryIndex, Wait)>,
    checks: Checks,
    /// The entries that have passed their checks and are still to be appended.
    validated: Vec<Validated>,
    /// Of single records, in `responses`.
    pub(super) record_errors: usize,
}

impl Appending {
    pub(super) fn new(request: &ProduceRequest, checks: Checks) -> Self {
        Appending {
            acks: Acks::from_wire(request.acks),
            responses: Vec::with_capacity(request.topic_data.len()),
            waits: Vec::new(),
            checks,
            validated: Vec::new(),
            record_errors: 0,
        }
    }

    /// Takes the entry at which [`go_on`](Self::go_on) has stopped.
    pub(super) fn resume_with(&mut self, validated: Validated) {
        self.validated.push(validated);
    }

    /// Appends or refuses the entries that are left, in order, and stops at one that is expensive.
    pub(super) fn go_on(
        &mut self,
        part: &RecordsPart,
        ctx: &RequestContext,
        request: &ProduceRequest,
    ) -> Option<Expensive> {
        let has_response = self.acks != Some(Acks::None);
        let _stopwatch = has_response.then(|| ctx.stopwatch());
        let mut effort = EXPENSIVE_COST;
        let expensive = self.check(part, ctx, request, &mut effort);
        append_together(part, ctx, std::slice::from_mut(self));
        expensive
    }

    /// Checks the entries that are left, and stops at one that costs more than is left of `effort`. Nothing is appended
    /// yet.
    pub(super) fn check(
        &mut self,
        part: &RecordsPart,
        ctx: &RequestContext,
        request: &ProduceRequest,
        effort: &mut usize,
    ) -> Option<Expensive> {
        let now_ms = clock::now_ms();
        let begun = self.responses.len().saturating_sub(1);
        for (place, topic) in request.topic_data.iter().enumerate().skip(begun) {
            if place == self.responses.len() {
                let response = TopicProduceResponse::default()
                    .with_name(topic.name.clone())
                    .with_topic_id(topic.topic_id)
                    .with_partition_responses(Vec::with_capacity(topic.partition_data.len()));
                self.responses.push(response);
            }
            let done = self.responses[place].partition_responses.len();
            for (partition, data) in topic.partition_data.iter().enumerate().skip(done) {
                let index = EntryIndex {
                    topic: place,
                    partition,
                };
                let response = PartitionProduceResponse::default().with_index(data.index);
                self.responses[place].partition_responses.push(response);
                let sequenced = data.records.as_deref().and_then(Sequenced::of);
                let entry = Entry { index, sequenced };
                match self.admit(part, ctx, topic, data, entry) {
                    Ok((entry, records)) if entry.partition.is_held_up() => {
                        return Some(Expensive(entry, records.clone()));
                    }
                    Ok((entry, records)) => {
                        let log = entry.partition.log();
                        let batch = log.validate(records, AppendOrigin::Client, now_ms, effort);
                        let Some(batch) = batch.transpose() else {
                            return Some(Expensive(entry, records.clone()));
                        };
                        self.validated.push(Validated(entry, batch));
                    }
                    Err(refusal) => self.settle(ctx, entry, Err(refusal)),
                }
            }
        }
        None
    }

    fn admit<'a>(
        &mut self,
        part: &RecordsPart,
        ctx: &RequestContext,
        topic: &TopicProduceData,
        data: &'a PartitionProduceData,
        entry: Entry,
    ) -> Result<(Admitted, &'a Bytes), Refusal> {
        let check = self
            .checks
            .remove(&entry.index)
            .transpose()?
            .unwrap_or_default();
        let acks = self.acks.ok_or(ResponseError::InvalidRequiredAcks)?;
        let (partition, records) = admit(part, ctx, topic, data)?;
        // Only the leader spends work on a batch.
        let leads = partition.check_leader(None);
        leads.map_err(|error| Refusal::of_append(part, &partition, error))?;
        Ok((
            Admitted {
                entry,
                partition,
                acks,
                check,
            },
            records,
        ))
    }

    /// Refuses a batch that has to wait for an earlier one, which the connection was told to send again.
    fn check_turn(
        &self,
        ctx: &RequestContext,
        Entry { index, sequenced }: Entry,
        partition: &Partition,
    ) -> Result<(), Refusal> {
        let log = partition.log();
        if let Some(batch) = sequenced
            && let Some(error) = retries::take_earlier(&ctx.session, &self.responses, index, batch)
            && batch.leaves_gap(log.last_sequence(batch.producer_id, batch.epoch))
        {
            return Err(Refusal::behind(partition, error));
        }
        Ok(())
    }

    /// Completes the response of an entry.
    fn settle(
        &mut self,
        ctx: &RequestContext,
        Entry { index, sequenced }: Entry,
        outcome: Result<Appended, Refusal>,
    ) {
        let (response, log_start_offset) = match outcome {
            Ok(Appended { info, commit }) => {
                self.waits
                    .extend(commit.map(|wait| (index, (wait, sequenced))));
                let response = PartitionProduceResponse::default()
                    .with_base_offset(info.base_offset)
                    .with_log_append_time_ms(info.log_append_time_ms);
                (response, info.log_start_offset)
            }
            Err(refusal) => {
                retries::on_refused(
                    &ctx.session,
                    &self.responses,
                    index,
                    sequenced,
                    refusal.error,
                );
                let log_start_offset = refusal.log_start_offset;
                (self.refused(ctx, refusal), log_start_offset)
            }
        };
        let has_log_start = ctx.api_version >= LOG_START_OFFSET_FROM;
        let entry = &mut self.responses[index.topic].partition_responses[index.partition];
        *entry = response
            .with_index(entry.index)
            .with_log_start_offset(if has_log_start { log_start_offset } else { -1 });
    }

    fn refused(&mut self, ctx: &RequestContext, mut refusal: Refusal) -> PartitionProduceResponse {
        if refusal.error == ResponseError::KafkaStorageError && ctx.api_version < STORAGE_ERROR_FROM
        {
            refusal.error = ResponseError::NotLeaderOrFollower;
        }
        ctx.count_error(refusal.error);
        let response = PartitionProduceResponse::default()
            .with_error_code(refusal.error.code())
            .with_base_offset(-1);
        if ctx.api_version < RECORD_ERRORS_FROM {
            return response;
        }
        let named = refusal
            .record_errors
            .len()
            .min(MAX_RECORD_ERRORS - self.record_errors);
        self.record_errors += named;
        let record_errors = refusal.record_errors.drain(..named).map(|record| {
            BatchIndexAndErrorMessage::default()
                .with_batch_index(record.batch_index)
                .with_batch_index_error_message(Some(StrBytes::from_string(record.message)))
        });
        response
            .with_error_message(refusal.message.map(StrBytes::from_string))
            .with_record_errors(record_errors.collect())
    }
}

/// Appends the checked entries of `requests`, which came in this order and all in the version of `ctx`. Each partition
/// gets its batches in their order, and in as few writes as its log can.
pub(super) fn append_together(
    part: &RecordsPart,
    ctx: &RequestContext,
    requests: &mut [Appending],
) {
    let mut entries = Few::new();
    for (place, request) in requests.iter_mut().enumerate() {
        entries.extend(request.validated.drain(..).map(|entry| (place, entry)));
    }
    if requests.len() > 1 {
        entries.sort_by_key(|(_, Validated(entry, _))| {
            let partition = &entry.partition;
            (partition.topic_id(), partition.topic_partition().partition)
        });
    }
    let now_ms = clock::now_ms();
    let (mut places, mut batches) = (Few::new(), Few::new());
    let mut entries = entries.into_iter().peekable();
    while let Some((place, Validated(first, batch))) = entries.next() {
        let mut append = |places: &[(usize, Entry)], batches: Result<&[_], _>| {
            let (partition, mut taken) = (&first.partition, 0);
            // Those that the log writes together with the first batch follow it without a gap.
            let (place, entry) = places[0];
            let turn = requests[place].check_turn(ctx, entry, partition);
            let mut settle = |outcome| {
                let (place, entry) = places[taken];
                requests[place].settle(ctx, entry, outcome);
                taken += 1;
            };
            let mut on_appended = |appended| settle(Ok(appended));
            let appended = turn.and_then(|()| {
                partition
                    .append_validated(batches, first.acks, first.check, now_ms, &mut on_appended)
                    .map_err(|error| Refusal::of_append(part, partition, error))
            });
            if let Err(refusal) = appended {
                settle(Err(refusal));
            }
            taken
        };
        match batch {
            Ok(batch) => batches.push(batch),
            Err(error) => {
                append(&[(place, first.entry)], Err(error));
                continue;
            }
        }
        places.push((place, first.entry));
        let is_alike = |(_, Validated(next, batch)): &(usize, Validated)| {
            Arc::ptr_eq(&next.partition, &first.partition)
                && (next.acks, next.check) == (first.acks, first.check)
                && batch.is_ok()
        };
        while let Some((place, Validated(next, Ok(batch)))) = entries.next_if(is_alike) {
            places.push((place, next.entry));
            batches.push(batch);
        }
        let mut done = 0;
        while done < batches.len() {
            done += append(&places[done..], Ok(&batches[done..]));
        }
        places.clear();
        batches.clear();
    }
}
