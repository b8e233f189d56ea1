//! Stage 1 of a produce: checks and validates the entries of a request, and then appends them. Checking stops at a
//! batch that is too expensive for a network thread, and resumes when that is validated. The checked entries of several
//! requests can be appended together.

use std::sync::Arc;

use bytes::Bytes;
use highwater_diagnosis::About;
use highwater_diagnosis::text::clip;
use highwater_host::clock;
use highwater_network::RequestContext;
use highwater_replication::runtime::commit_wait::CommitWait;
use highwater_replication::runtime::error::PartitionError;
use highwater_replication::runtime::partition::{AppendOptions, AppendPlace, Appended, Partition};
use highwater_replication::state::commit::Acks;
use highwater_storage::record_batch::{
    EXPENSIVE_COST, EXTREME_COST, Effort, ValidatedBatch, inflating_cost,
};
use highwater_storage::{AppendError, AppendOrigin, TxnCheck};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::produce_response::{
    BatchIndexAndErrorMessage, PartitionProduceResponse, TopicProduceResponse,
};
use kafka_protocol::messages::{ProduceRequest, TransactionalId};
use kafka_protocol::protocol::StrBytes;
use smallvec::SmallVec;

use super::admission::admit;
use super::conditional::{CONFLICT, Condition, condition_of};
use super::refusal::{Checks, Refusal, about_topic};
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

/// A list that allocates only beyond eight items.
type Few<T> = SmallVec<[T; 8]>;

/// The position of an entry in its request, and the producer and sequence of its batch if it has them.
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

/// An entry with its records that must not be handled on a network thread: the batch is costly to decompress, or its
/// partition is locked by someone who waits for the disk, or has to wait for its followers.
pub(super) struct Expensive(Admitted, Bytes);

/// An entry with the outcome of its validation.
pub(super) struct Validated(Admitted, Result<ValidatedBatch, AppendError>);

impl Expensive {
    /// Whether decompressing the batch may take seconds, so that it must not queue with the batches of ordinary
    /// producers.
    pub(super) fn is_extreme(&self) -> bool {
        let Expensive(entry, records) = self;
        inflating_cost(records, &entry.partition.log().config()) > EXTREME_COST
    }

    /// The partition that this batch, which still has to be validated, is for.
    pub(super) fn partition(&self) -> &Arc<Partition> {
        &self.0.partition
    }

    /// Validates the batch, however much decompression that takes, and returns it with the outcome. Meant for a
    /// blocking thread.
    pub(super) fn validate(self) -> Validated {
        let Expensive(entry, records) = self;
        let log = entry.partition.log();
        let batch = log.validate(
            &records,
            AppendOrigin::Client,
            clock::now_ms(),
            Effort::Unlimited,
        );
        let Some(batch) = batch.transpose() else {
            unreachable!("unbounded effort suffices for every batch");
        };
        Validated(entry, batch)
    }
}

/// An appended batch that is not committed or flushed yet.
pub(super) type Wait = (CommitWait, Option<Sequenced>);

/// The progress of one request through stage 1.
pub(super) struct Appending {
    /// `None` if the request's `acks` is invalid.
    pub(super) acks: Option<Acks>,
    /// The responses of the entries that were checked. Those in `validated` hold only their partition index so far.
    pub(super) responses: Vec<TopicProduceResponse>,
    pub(super) waits: Vec<(EntryIndex, Wait)>,
    checks: Checks,
    condition: Option<Condition>,
    transactional_id: Option<TransactionalId>,
    /// The entries that have passed their checks and are still to be appended.
    validated: Vec<Validated>,
    /// How many errors of single records `responses` holds.
    pub(super) record_errors: usize,
}

impl Appending {
    /// Begins to append `request`, with none of its partitions handled yet. `checks` has the outcomes of authorization
    /// and of the verification of transactions.
    pub(super) fn new(request: &ProduceRequest, checks: Checks) -> Self {
        let condition = condition_of(request);
        Appending {
            acks: condition.map_or(Acks::from_wire(request.acks), |_| Some(Acks::All)),
            condition,
            transactional_id: request.transactional_id.clone(),
            responses: Vec::with_capacity(request.topic_data.len()),
            waits: Vec::new(),
            checks,
            validated: Vec::new(),
            record_errors: 0,
        }
    }

    /// Queues for appending the batch that was validated on a blocking thread, after [`Self::append_remaining`] or
    /// [`Self::check`] stopped.
    pub(super) fn resume_with(&mut self, validated: Validated) {
        self.validated.push(validated);
    }

    /// Appends or rejects, in order, the batches of `request` that are not handled yet; `None` when all are. Stops at
    /// one that is too expensive for the network thread and returns it: the caller validates it elsewhere, passes it to
    /// [`Self::resume_with`], and calls this again.
    pub(super) fn append_remaining(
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

    /// Checks and validates the batches of `request` that are not handled yet, without appending them; `None` when all
    /// are done. `effort` is the budget for decompression on this thread, and is reduced. Stops at a batch that would
    /// exceed it, or whose partition is locked for long or too far ahead of its followers, and returns that batch.
    pub(super) fn check(
        &mut self,
        part: &RecordsPart,
        ctx: &RequestContext,
        request: &ProduceRequest,
        effort: &mut usize,
    ) -> Option<Expensive> {
        let now_ms = clock::now_ms();
        let begun = self.responses.len().saturating_sub(1);
        for (position, topic) in request.topic_data.iter().enumerate().skip(begun) {
            if position == self.responses.len() {
                let response = TopicProduceResponse::default()
                    .with_name(topic.name.clone())
                    .with_topic_id(topic.topic_id)
                    .with_partition_responses(Vec::with_capacity(topic.partition_data.len()));
                self.responses.push(response);
            }
            let done = self.responses[position].partition_responses.len();
            for (partition, data) in topic.partition_data.iter().enumerate().skip(done) {
                let index = EntryIndex {
                    topic: position,
                    partition,
                };
                let response = PartitionProduceResponse::default().with_index(data.index);
                self.responses[position].partition_responses.push(response);
                let sequenced = data.records.as_deref().and_then(Sequenced::of);
                let entry = Entry { index, sequenced };
                match self.admit(part, ctx, topic, data, entry) {
                    Ok((entry, records))
                        if entry.partition.is_held_up() || entry.partition.is_too_far_ahead() =>
                    {
                        return Some(Expensive(entry, records.clone()));
                    }
                    Ok((entry, records)) => {
                        let log = entry.partition.log();
                        let batch = log.validate(
                            records,
                            AppendOrigin::Client,
                            now_ms,
                            Effort::Within(effort),
                        );
                        let Some(batch) = batch.transpose() else {
                            return Some(Expensive(entry, records.clone()));
                        };
                        self.validated.push(Validated(entry, batch));
                    }
                    Err(refusal) => self.settle(part, ctx, entry, Err(refusal)),
                }
            }
        }
        None
    }

    /// Decides whether `entry` may go on to validation: it is authorized and verified, `acks` is valid, it passes
    /// [`admit`], and this broker leads its partition.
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

    /// Appends the entries of a conditional request. Each is checked against the log end, so they share no write.
    fn append_conditionally(
        &mut self,
        part: &RecordsPart,
        ctx: &RequestContext,
        condition: &Condition,
    ) {
        for Validated(admitted, batch) in std::mem::take(&mut self.validated) {
            let partition = &admitted.partition;
            let options = AppendOptions {
                check: admitted.check,
                place: AppendPlace::At(*condition),
                ..AppendOptions::new(Acks::All)
            };
            let mut settle = |outcome| self.settle(part, ctx, admitted.entry, outcome);
            match partition.append_validated(batch.map(|it| [it]), options, clock::now_ms()) {
                Ok(appended) => appended.map(Ok).for_each(settle),
                Err(PartitionError::ConditionNotMet) => settle(Err(CONFLICT.into())),
                Err(error) => settle(Err(Refusal::of_append(part, partition, error))),
            }
        }
    }

    /// Refuses the batch if an earlier batch of its producer was refused on this connection and is still missing from
    /// the log, so that the producer retries both in order. See [`retries`].
    fn check_order(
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

    /// Writes the `outcome` of an entry into its response. An append that is not committed yet is added to `waits`, and
    /// a refusal is remembered for [`retries`].
    fn settle(
        &mut self,
        part: &RecordsPart,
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
                let about = About {
                    transactional_id: self.transactional_id.as_ref().map(|id| clip(id)),
                    ..about_topic(part, &self.responses[index.topic])
                };
                (self.refused(ctx, about, refusal), log_start_offset)
            }
        };
        let has_log_start = ctx.api_version >= LOG_START_OFFSET_FROM;
        let entry = &mut self.responses[index.topic].partition_responses[index.partition];
        *entry = response
            .with_index(entry.index)
            .with_log_start_offset(if has_log_start { log_start_offset } else { -1 });
    }

    /// Converts `refusal` to an entry of the response, in the form that the request's version has, and counts the
    /// error.
    fn refused(
        &mut self,
        ctx: &RequestContext,
        about: About,
        mut refusal: Refusal,
    ) -> PartitionProduceResponse {
        if refusal.error == ResponseError::KafkaStorageError && ctx.api_version < STORAGE_ERROR_FROM
        {
            refusal.error = ResponseError::NotLeaderOrFollower;
        }
        if self.condition.is_some() && refusal.error == CONFLICT {
            ctx.count_quietly(CONFLICT);
        } else {
            refusal.count(ctx, about);
        }
        let response = PartitionProduceResponse::default()
            .with_error_code(refusal.error.code())
            .with_base_offset(-1);
        if ctx.api_version < RECORD_ERRORS_FROM {
            return response;
        }
        debug_assert!(
            self.record_errors <= MAX_RECORD_ERRORS,
            "each refusal adds only what still fits"
        );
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

/// Appends the validated entries of `requests`, and writes their outcomes into the responses. The requests came on one
/// connection in this order, all in the version of `ctx`. Each partition gets its batches in order, in as few writes as
/// possible.
pub(super) fn append_together(
    part: &RecordsPart,
    ctx: &RequestContext,
    requests: &mut [Appending],
) {
    let mut entries = Few::new();
    for (position, request) in requests.iter_mut().enumerate() {
        if let Some(condition) = request.condition {
            request.append_conditionally(part, ctx, &condition);
        }
        entries.extend(request.validated.drain(..).map(|entry| (position, entry)));
    }
    // The sort is stable, so each partition's batches keep the order of their requests.
    if requests.len() > 1 {
        entries.sort_by_key(|(_, Validated(entry, _))| {
            let partition = &entry.partition;
            (partition.topic_id(), partition.topic_partition().partition)
        });
    }
    let now_ms = clock::now_ms();
    let (mut positions, mut batches) = (Few::new(), Few::new());
    let mut entries = entries.into_iter().peekable();
    while let Some((position, Validated(first, batch))) = entries.next() {
        // Appends as many of `batches` as the log takes in one write, settles their entries, and returns how many.
        let mut append = |positions: &[(usize, Entry)], batches: Result<&[ValidatedBatch], _>| {
            let (partition, mut taken) = (&first.partition, 0);
            // Only the first batch is checked: the log writes others with it only if they follow without a gap.
            let (position, entry) = positions[0];
            let turn = requests[position].check_order(ctx, entry, partition);
            let mut settle = |outcome| {
                let (position, entry) = positions[taken];
                requests[position].settle(part, ctx, entry, outcome);
                taken += 1;
            };
            let leading = batches.as_ref().ok().and_then(|all| all.first());
            let codec = leading.and_then(|batch| batch.header().compression().ok());
            let options = AppendOptions {
                check: first.check,
                ..AppendOptions::new(first.acks)
            };
            let appended = turn.and_then(|()| {
                partition
                    .append_validated(batches, options, now_ms)
                    .map_err(|error| Refusal::of_append(part, partition, error))
            });
            match appended {
                Ok(all) => {
                    for appended in all {
                        (part.readers).on_written(ctx, partition, &appended.info, codec, now_ms);
                        let records = appended.info.last_offset - appended.info.base_offset + 1;
                        ctx.on_written(&partition.topic_partition().topic, records);
                        settle(Ok(appended));
                    }
                }
                Err(refusal) => settle(Err(refusal)),
            }
            debug_assert!(
                taken > 0,
                "each attempt settles a batch, or the loop below would not end"
            );
            taken
        };
        match batch {
            Ok(batch) => batches.push(batch),
            Err(error) => {
                append(&[(position, first.entry)], Err(error));
                continue;
            }
        }
        positions.push((position, first.entry));
        let is_alike = |(_, Validated(next, batch)): &(usize, Validated)| {
            Arc::ptr_eq(&next.partition, &first.partition)
                && (next.acks, next.check) == (first.acks, first.check)
                && batch.is_ok()
        };
        while let Some((position, Validated(next, Ok(batch)))) = entries.next_if(is_alike) {
            positions.push((position, next.entry));
            batches.push(batch);
        }
        let mut done = 0;
        while done < batches.len() {
            done += append(&positions[done..], Ok(&batches[done..]));
        }
        positions.clear();
        batches.clear();
    }
}
