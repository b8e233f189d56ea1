//! Fetch: reads record batches for consumers and followers.
//!
//! A fetch is *evaluated* at once: each of its partitions, the *targets*, is read. It is answered if they have
//! `min_bytes` to read, whether or not the byte limits let all of that into the response, if a hosted partition has an
//! error, or if the client does not want to wait. Otherwise it is parked on the offset watches of its partitions, and
//! evaluated again whenever one of them moves. Nothing polls. Of a session's partitions, only those that may have
//! changed are evaluated at all. Of many partitions without a session, those in which a consumer is
//! at the end are checked, but not read.
//!
//! # Invariants
//! - A consumer reads below the high watermark, or below the last stable offset for `read_committed`. Only a follower
//!   reads up to the log end.
//! - A network thread reads only from the page cache. A fetch of *cold* records moves to a blocking thread.
//! - A consumer waits at a batch that is being repaired as it does at the end, but is told the true end.
//! - A parked fetch registers on its watches before it evaluates, so it misses no append.
//!
//! # Example
//! `orders-0` has the ISR {1, 2}, and its log end and high watermark are both 50. A consumer and follower 2 both fetch
//! from offset 50, and are parked. A producer appends the offsets 50 to 52, which wakes only the follower. Its next
//! fetch, from 53, raises the high watermark to 53. That wakes the consumer, whose second evaluation returns the batch.

mod at_end;
mod authorization;
mod evaluate;
mod high_watermarks;
mod idle;
mod later;
mod notes;
mod quota;
mod response;
mod splice;
mod watches;
mod without_session;

use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use highwater_diagnosis::transport;
use highwater_host::clock;
use highwater_network::RequestContext;
use highwater_replication::cluster::disks::DiskReport;
use highwater_replication::runtime::read::ReadIsolation;
use highwater_replication::state::replica_progress::UNSPECIFIED_BROKER_EPOCH;
use highwater_security::quotas::QuotaKind;
use highwater_storage::tags::{HEADROOM_TAG, ROOM_TAG, SYNC_TIMES_TAG, SYNCED_TAG, decode_offset};
use highwater_storage::{BrokerEpoch, BrokerId, TopicId};
use highwater_wire::{DecodeError, Dispatched, Reply, ResponseBody, decode};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{FetchRequest, FetchResponse};
use kafka_protocol::protocol::StrBytes;
use tokio::sync::Notify;
use tokio::time::Instant;

use self::authorization::{Denials, is_broker};
use self::evaluate::{Evaluation, Limits, Pass, Reader};
use self::idle::SessionWait;
use crate::api::pending::deadline_after;
use crate::fetch_session::context::SessionError;
use crate::fetch_session::session::epoch_after;
use crate::fetch_session::{
    FetchContext, FetchEpoch, FetchTarget, PartitionKey, SessionRequest, TopicRef,
};
use crate::part::RecordsPart;
use crate::readers::cursor::Stage;

/// The first version that names topics by id.
const TOPIC_IDS_FROM: i16 = 13;
/// The first version in which a consumer names its rack and may read from followers (KIP-392).
const RACK_ID_FROM: i16 = 11;
/// The first version with the state of the replica that fetches in a field of its own.
const REPLICA_STATE_FROM: i16 = 15;
/// The `replica_id` of tools that compare replicas.
const DEBUGGING_CONSUMER: i32 = -2;
/// The `isolation_level` that means `read_committed`.
const READ_COMMITTED: i8 = 1;
/// The memory that a parked fetch holds for each partition, without the topic's name: the target, and its registration
/// on the partition's watch.
const PARKED_TARGET_BYTES: usize = size_of::<FetchTarget>() + 80;

/// Decodes and handles the body of a Fetch request.
///
/// # Errors
/// When it does not parse.
pub fn decode_and_handle(
    part: &Arc<RecordsPart>,
    ctx: &RequestContext,
    body: Bytes,
) -> Result<Dispatched, DecodeError> {
    Ok(handle(part, ctx, decode(ctx.api_version, body)?).into())
}

/// Handles a Fetch request: updates its session and evaluates it. Answers at once if that suffices, and otherwise parks
/// the request to wait for records or to read them from disk.
fn handle(part: &Arc<RecordsPart>, ctx: &RequestContext, request: FetchRequest) -> Reply {
    let mut reader = reader(&request, ctx.api_version);
    if let Some((follower, _)) = reader.follower {
        reader.answered_ms = *ctx.session.follower_answered_ms().lock();
        note_disks(part, ctx, follower, &request);
    }
    let mut fetch = Fetch {
        part: Arc::clone(part),
        ctx: ctx.clone(),
        may_answer_early: reader.follower.is_none()
            && part.timing.may_answer_early(request.min_bytes),
        reader,
        denials: Denials::default(),
        limits: limits(part, &request),
        next_epoch: epoch_after(request.session_epoch),
        has_idle: false,
        max_wait_ms: request.max_wait_ms,
        deadline: deadline_after(request.max_wait_ms),
    };
    ctx.session
        .fetches_as_follower(fetch.reader.follower.is_some());
    let (wait, now_ms) = (request.max_wait_ms > 0, clock::now_ms());
    let mut context =
        match part
            .fetch_sessions
            .begin(session_request(request, ctx.api_version), now_ms, |id| {
                part.controller
                    .image()
                    .topic_by_id(TopicId(id))
                    .map(|topic| Arc::clone(&topic.name))
            }) {
            Ok(context) => context,
            Err(error) => return Reply::Ready(refuse_session(ctx, error)),
        };
    let checked_at = fetch.metadata_offset();
    fetch.enter_session(&mut context);
    fetch.authorize(&context);
    fetch.apply_quota();
    let evaluation = fetch.evaluate(&context, Pass::First);
    let park = wait && !evaluation.is_due(&fetch.limits);
    if !park && !evaluation.is_cold() {
        return Reply::Ready(fetch.answer(context, evaluation));
    }
    if fetch.reader.follower.is_none() && fetch.reader.is_observed {
        fetch.move_cursors(&evaluation, Stage::Parked, now_ms);
    }
    if park {
        fetch.shorten_first_wait();
    }
    // Copy the rack, since a slice would keep the whole request frame alive while the fetch is parked.
    fetch.reader.rack = StrBytes::from_string(fetch.reader.rack.as_str().to_owned());
    let topics = (context.targets()).chunk_by(|one, next| one.key.topic == next.key.topic);
    let names = topics.flat_map(|of_topic| of_topic[0].topic_name.as_deref());
    let targets =
        context.targets().len() * PARKED_TARGET_BYTES + names.map(str::len).sum::<usize>();
    ctx.session.parks(targets + fetch.reader.rack.len());
    Reply::Parked(Box::pin(fetch.answer_later(context, park, checked_at)))
}

/// Tells this broker's leaders the states of the disks of `follower`. Its session may have no partition to check.
fn note_disks(
    part: &RecordsPart,
    ctx: &RequestContext,
    follower: BrokerId,
    request: &FetchRequest,
) {
    let field = |tag| {
        request
            .unknown_tagged_fields
            .get(&tag)
            .map_or(&[][..], |it| it)
    };
    let Ok(disks) = DiskReport::decode(field(ROOM_TAG), field(HEADROOM_TAG), field(SYNC_TIMES_TAG))
    else {
        return tracing::debug!(%follower, "cannot read what a fetch says about the follower's disks");
    };
    let context = part.replicas.context();
    (context.follower_disks()).report(follower, disks, || {
        follower != context.local_broker()
            && context.image().broker(follower).is_some()
            && is_broker(part, ctx)
    });
}

/// The state of one fetch request, apart from its session and targets.
struct Fetch {
    part: Arc<RecordsPart>,
    ctx: RequestContext,
    reader: Reader,
    denials: Denials,
    limits: Limits,
    max_wait_ms: i32,
    deadline: Instant,
    /// Whether the rules of [`highwater_network::EarlyAnswers`] apply.
    may_answer_early: bool,
    /// The epoch that the session expects next. If the session has another, a later request has begun.
    next_epoch: i32,
    /// Whether the session has idle partitions besides the targets.
    has_idle: bool,
}

impl Fetch {
    /// Checks the client's permission for the current targets, and stores the denials.
    fn authorize(&mut self, context: &FetchContext) {
        let is_replica = self.reader.isolation == ReadIsolation::LogEnd;
        self.denials = Denials::of(&self.part, &self.ctx, is_replica, context.targets());
        if !self.denials.is_empty() {
            // A denied client must not count as a follower, whose session could evict those of consumers.
            self.reader.follower = None;
        }
    }

    /// The offset of the current metadata, which changes whenever the ACLs may have; `None` without an authorizer.
    #[inline]
    fn metadata_offset(&self) -> Option<i64> {
        let part = &self.part;
        (part.authorizer.is_enabled()).then(|| part.controller.publisher().peek().offset())
    }

    /// Caps a consumer's byte limits at what its quota could ever let through, and exempts a follower from client
    /// quotas.
    fn apply_quota(&mut self) {
        if self.reader.follower.is_some() {
            self.ctx.allowance = None;
        }
        if let Some(allowance) = &self.ctx.allowance {
            let limits = &mut self.limits;
            limits.max_bytes = limits.max_bytes.min(allowance.max_fetch_bytes());
            limits.min_bytes = limits.min_bytes.min(limits.max_bytes.max(1));
        }
    }

    /// Moves the deadline forward if the client may be about to add partitions.
    fn shorten_first_wait(&mut self) {
        if self.may_answer_early
            && let Some(wait_ms) = self.ctx.session.early_answers().take_first_wait_ms()
            && self.ctx.is_librdkafka()
        {
            self.deadline = self.deadline.min(deadline_after(wait_ms));
        }
    }

    /// Makes one pass over the targets of `context`, and charges its time to the client's request quota.
    fn evaluate(&self, context: &FetchContext, pass: Pass) -> Evaluation {
        let _stopwatch = self.ctx.stopwatch();
        let mut evaluation = evaluate::evaluate(
            &self.part,
            &self.reader,
            &self.limits,
            context.targets(),
            &self.denials,
            pass,
            self.may_skip_at_end(context),
        );
        if self.has_idle {
            evaluation.count_idle();
        }
        evaluation
    }

    /// Waits until the fetch is due, and returns its last evaluation. The wait also ends at the deadline, when the
    /// client disconnects or sends the session's next fetch, when the fetch gives way to another request, when memory is
    /// short, and when the broker stops.
    async fn wait(&mut self, context: &mut FetchContext) -> Evaluation {
        let (notify, parked_at) = (Arc::new(Notify::new()), clock::now());
        let _session_wait = SessionWait::of(context, &notify);
        loop {
            let is_latest = self.add_changed(context, &notify);
            // Registered before the evaluation, so that no move falls between the two. Registered anew after each
            // wake-up, because another follower may be waiting for its turn.
            let _registrations = self.register(context.targets(), &notify);
            let _high_watermarks = self.watch_high_watermarks(context.targets(), &notify);
            let evaluation = self.evaluate(context, Pass::Again { may_wait: false });
            if !is_latest || evaluation.is_due(&self.limits) {
                return evaluation;
            }
            drop(evaluation);
            let early_answers = self.ctx.session.early_answers();
            let notified = pin!(notify.notified());
            let moved = early_answers.until_in_the_way(self.may_answer_early, notified);
            let due_at = self.due_at(parked_at);
            let moved = tokio::time::timeout_at(due_at, moved);
            let moved = self.part.stop.until_set(self.ctx.session.long_poll(moved));
            let is_over = match moved.await {
                Some(Some(Ok(Some(())))) => false,
                // The broker's session may have been renewed.
                Some(Some(Err(_))) => self.due_at(parked_at) <= due_at,
                _ => true,
            };
            // With `min_bytes` of 1, nearly every wake-up brings records, so evaluate before registering again.
            if is_over || self.limits.min_bytes <= 1 {
                self.add_changed(context, &notify);
                let evaluation = self.evaluate(context, Pass::Again { may_wait: false });
                if is_over || evaluation.is_due(&self.limits) {
                    return evaluation;
                }
            }
        }
    }

    /// Encodes the response, subject to the client's fetch quota. A client that is over its quota gets an empty
    /// response with a throttle time instead of the records.
    fn answer(&self, context: FetchContext, evaluation: Evaluation) -> ResponseBody {
        self.note_served(&evaluation);
        let Some(allowance) = &self.ctx.allowance else {
            return self.send(context, evaluation, 0);
        };
        let (_stopwatch, bytes) = (allowance.stopwatch(), evaluation.bytes());
        let verdict = quota::judge(&self.ctx, allowance, bytes);
        if !verdict.is_sent {
            // Record no response in the session, so that the next fetch reports these partitions again.
            let session_id = match context {
                FetchContext::Incremental { id, .. } => id,
                _ => 0,
            };
            let response = FetchResponse::default().with_session_id(session_id);
            return self
                .ctx
                .encode(&response.with_throttle_time_ms(verdict.throttle_ms));
        }
        let body = self.send(context, evaluation, verdict.throttle_ms);
        allowance.record(QuotaKind::Fetch, body.len().saturating_sub(bytes) as f64);
        body
    }

    /// Completes the fetch: counts the traffic, starts the read-ahead, records the results in the session, and encodes
    /// the entries that the session does not leave out.
    fn send(
        &self,
        context: FetchContext,
        evaluation: Evaluation,
        throttle_ms: i32,
    ) -> ResponseBody {
        evaluation.start_read_ahead();
        let results = evaluation.results();
        let from_follower = self.reader.follower.is_some();
        evaluation.count_as_sent(&self.part, from_follower);
        self.note_high_watermarks(&evaluation);
        if from_follower {
            let answered_ms = self.part.replicas.context().now_ms();
            *self.ctx.session.follower_answered_ms().lock() = Some(answered_ms);
        }
        if self.may_answer_early && evaluation.bytes() > 0 {
            let named = context.targets().iter().map(|target| target.key.partition);
            self.ctx.session.early_answers().on_records_returned(named);
        }
        let now_ms = clock::now_ms();
        if !from_follower && self.reader.is_observed {
            self.move_cursors(&evaluation, Stage::Answered, now_ms);
            self.take_notes(&evaluation);
        }
        let session = match &context {
            FetchContext::Incremental { session, .. } => Some(Arc::clone(session)),
            _ => None,
        };
        let answer = self.part.fetch_sessions.finish(
            context,
            &results,
            from_follower,
            now_ms,
            response::random_session_id,
        );
        if let Some(session) = session {
            self.leave_session(&mut session.lock(), &evaluation, &answer.send);
        }
        let isolation = self.reader.isolation;
        response::encode(
            &self.part,
            &self.ctx,
            isolation,
            evaluation,
            &answer,
            throttle_ms,
        )
    }
}

/// Who sends `request`. From v15 on, a follower's id is in a tagged field, together with its broker epoch (KIP-903).
fn reader(request: &FetchRequest, version: i16) -> Reader {
    let state = &request.replica_state;
    let (replica_id, broker_epoch) = if version >= REPLICA_STATE_FROM {
        (state.replica_id.0, BrokerEpoch(state.replica_epoch))
    } else {
        (request.replica_id.0, UNSPECIFIED_BROKER_EPOCH)
    };
    let is_of_broker = request.unknown_tagged_fields.contains_key(&ROOM_TAG);
    Reader {
        follower: (replica_id >= 0).then_some((BrokerId(replica_id), broker_epoch)),
        answered_ms: None,
        reports_blocked: is_of_broker,
        isolation: isolation(replica_id, is_of_broker, request.isolation_level),
        leader_only: version < RACK_ID_FROM,
        is_debugging: replica_id == DEBUGGING_CONSUMER,
        is_observed: !transport::is_unobserved(request),
        rack: request.rack_id.clone(),
    }
}

/// How far a fetcher may read, by its `replica_id` and the request's `isolation_level`. Reading to the log end takes the
/// permission of a broker.
fn isolation(replica_id: i32, is_of_broker: bool, level: i8) -> ReadIsolation {
    match replica_id {
        0.. => ReadIsolation::LogEnd,
        // A broker that repairs its log.
        DEBUGGING_CONSUMER if is_of_broker => ReadIsolation::LogEnd,
        // Any other negative id is a consumer: only replicas see uncommitted records.
        _ if level == READ_COMMITTED => ReadIsolation::LastStable,
        _ => ReadIsolation::HighWatermark,
    }
}

/// The byte limits of `request`, capped by the broker's `fetch.max.bytes`.
fn limits(part: &RecordsPart, request: &FetchRequest) -> Limits {
    let bytes = |value: i32| usize::try_from(value).unwrap_or(0);
    let max_bytes = bytes(request.max_bytes).min(bytes(part.fetch_max_bytes));
    Limits {
        max_bytes,
        min_bytes: bytes(request.min_bytes).min(max_bytes),
    }
}

/// Converts `request` to the form that the session cache takes: flat lists of the fetched and the forgotten partitions.
fn session_request(request: FetchRequest, version: i16) -> SessionRequest {
    let by_id = version >= TOPIC_IDS_FROM;
    let reference = |name: &str, id| {
        if by_id {
            TopicRef::Id(id)
        } else {
            TopicRef::Name(name.into())
        }
    };
    let named = request.topics.iter().map(|topic| topic.partitions.len());
    let mut targets = Vec::with_capacity(named.sum());
    for topic in request.topics {
        let reference = reference(&topic.topic, topic.topic_id);
        let topic_name = match &reference {
            TopicRef::Name(name) => Some(Arc::clone(name)),
            TopicRef::Id(_) => None,
        };
        targets.extend(topic.partitions.into_iter().map(|partition| {
            FetchTarget {
                key: PartitionKey {
                    topic: reference.clone(),
                    partition: partition.partition,
                },
                topic_name: topic_name.clone(),
                fetch_offset: partition.fetch_offset,
                max_bytes: partition.partition_max_bytes,
                current_leader_epoch: partition.current_leader_epoch,
                last_fetched_epoch: partition.last_fetched_epoch,
                log_start_offset: partition.log_start_offset,
                // A report that cannot be read acknowledges nothing.
                synced_offset: (partition.unknown_tagged_fields.get(&SYNCED_TAG))
                    .map(|value| decode_offset(value).unwrap_or(0)),
            }
        }));
    }
    let mut forgotten = Vec::new();
    for topic in request.forgotten_topics_data {
        let reference = reference(&topic.topic, topic.topic_id);
        let keys = topic.partitions.into_iter();
        forgotten.extend(keys.map(|partition| PartitionKey {
            topic: reference.clone(),
            partition,
        }));
    }
    SessionRequest {
        session_id: request.session_id,
        epoch: FetchEpoch::from_wire(request.session_epoch),
        uses_topic_ids: by_id,
        targets,
        forgotten,
    }
}

/// The response to a request that does not fit its session: a top-level error and no partitions.
fn refuse_session(ctx: &RequestContext, error: SessionError) -> ResponseBody {
    let error = match error {
        SessionError::IdNotFound => ResponseError::FetchSessionIdNotFound,
        SessionError::InvalidEpoch => ResponseError::InvalidFetchSessionEpoch,
        SessionError::TopicIdMix => ResponseError::FetchSessionTopicIdError,
    };
    ctx.count_error(error);
    ctx.encode(&FetchResponse::default().with_error_code(error.code()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_replicas_see_what_is_not_committed() {
        assert_eq!(isolation(0, false, READ_COMMITTED), ReadIsolation::LogEnd);
        for consumer in [-1, -2, i32::MIN] {
            assert_eq!(isolation(consumer, false, 0), ReadIsolation::HighWatermark);
            let committed = isolation(consumer, false, READ_COMMITTED);
            assert_eq!(committed, ReadIsolation::LastStable);
        }
    }
}
