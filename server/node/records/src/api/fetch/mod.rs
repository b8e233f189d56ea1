//! Fetch: reads record batches for consumers and followers.
//!
//! A fetch is evaluated at once. It is answered when it has `min_bytes`, when an entry has an
//! error, or when it need not wait; else it parks on the offset watches of its partitions and is
//! evaluated again whenever one of them moves. Nothing polls. Of a session's partitions, only those that may have
//! changed are evaluated at all.

mod authorization;
mod evaluate;
mod idle;
mod quota;
mod response;
mod splice;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use highwater_host::{clock, task};
use highwater_network::RequestContext;
use highwater_quotas::QuotaKind;
use highwater_replication::runtime::read::ReadIsolation;
use highwater_replication::state::replica_progress::UNSPECIFIED_BROKER_EPOCH;
use highwater_storage::{BrokerEpoch, BrokerId, TopicId};
use highwater_wire::{DecodeError, Dispatched, Reply, ResponseBody, decode};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{FetchRequest, FetchResponse};
use kafka_protocol::protocol::StrBytes;
use tokio::sync::Notify;
use tokio::time::Instant;

use self::authorization::Denials;
use self::evaluate::{Evaluation, Limits, Pass, Reader};
use crate::fetch_session::context::SessionError;
use crate::fetch_session::session::epoch_after;
use crate::fetch_session::{
    FetchContext, FetchEpoch, FetchTarget, PartitionKey, SessionRequest, TopicRef,
};
use crate::part::RecordsPart;

/// The first version that names topics by id.
const TOPIC_IDS_FROM: i16 = 13;
/// The first version in which a consumer names its rack and may read from followers (KIP-392).
const RACK_ID_FROM: i16 = 11;
/// The first version with the state of the replica that fetches in a field of its own.
const REPLICA_STATE_FROM: i16 = 15;
/// The wire's `read_committed`.
const READ_COMMITTED: i8 = 1;
/// The memory of a parked fetch for each of its partitions, without the topic's name: the target, and its place among
/// those who wait for the partition.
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

/// Handles a Fetch request.
fn handle(part: &Arc<RecordsPart>, ctx: &RequestContext, request: FetchRequest) -> Reply {
    let mut fetch = Fetch {
        part: Arc::clone(part),
        ctx: ctx.clone(),
        reader: reader(&request, ctx.api_version),
        denials: Denials::default(),
        limits: limits(part, &request),
        next_epoch: epoch_after(request.session_epoch),
        has_idle: false,
        deadline: clock::now()
            + Duration::from_millis(request.max_wait_ms.max(0).unsigned_abs().into()),
    };
    ctx.session
        .fetches_as_follower(fetch.reader.follower.is_some());
    let wait = request.max_wait_ms > 0;
    let mut context = match part.fetch_sessions.begin(
        session_request(request, ctx.api_version),
        clock::now_ms(),
        |id| {
            part.controller
                .image()
                .topic_by_id(TopicId(id))
                .map(|topic| Arc::clone(&topic.name))
        },
    ) {
        Ok(context) => context,
        Err(error) => return Reply::Ready(refuse_session(ctx, error)),
    };
    let judged_at = fetch.metadata_offset();
    fetch.enter_session(&mut context);
    fetch.authorize(&context);
    fetch.apply_quota();
    let evaluation = fetch.evaluate(&context, Pass::First);
    let park = wait && !evaluation.is_due(&fetch.limits);
    if !park && !evaluation.is_cold() {
        return Reply::Ready(fetch.answer(context, evaluation));
    }
    // A slice would keep the whole frame alive.
    fetch.reader.rack = StrBytes::from_string(fetch.reader.rack.as_str().to_owned());
    let topics = (context.targets()).chunk_by(|one, next| one.key.topic == next.key.topic);
    let names = topics.flat_map(|of_topic| of_topic[0].topic_name.as_deref());
    let targets =
        context.targets().len() * PARKED_TARGET_BYTES + names.map(str::len).sum::<usize>();
    ctx.session.parks(targets + fetch.reader.rack.len());
    Reply::Parked(Box::pin(async move {
        if park {
            let mut evaluation = fetch.wait(&mut context).await;
            // A right that was taken away meanwhile must not bring the records that were written since.
            if fetch.metadata_offset() != judged_at {
                fetch.authorize(&context);
                if !fetch.denials.is_empty() {
                    evaluation = fetch.evaluate(&context, Pass::Again { may_wait: false });
                }
            }
            if !evaluation.is_cold() {
                return fetch.answer(context, evaluation);
            }
        }
        fetch.answer_from_disk(context).await
    }))
}

/// One fetch, as far as it does not depend on its session.
struct Fetch {
    part: Arc<RecordsPart>,
    ctx: RequestContext,
    reader: Reader,
    denials: Denials,
    limits: Limits,
    deadline: Instant,
    /// That of its session, until a later request begins.
    next_epoch: i32,
    /// Whether its session has idle partitions besides the targets.
    has_idle: bool,
}

impl Fetch {
    fn authorize(&mut self, context: &FetchContext) {
        let is_replica = self.reader.isolation == ReadIsolation::LogEnd;
        self.denials = Denials::of(&self.part, &self.ctx, is_replica, context.targets());
        if !self.denials.is_empty() {
            // A replica's session could evict those of consumers.
            self.reader.follower = None;
        }
    }

    /// Changes whenever ACLs may have; `None` without an authorizer.
    #[inline]
    fn metadata_offset(&self) -> Option<i64> {
        let part = &self.part;
        (part.authorizer.is_enabled()).then(|| part.controller.publisher().peek().offset())
    }

    /// Replication has no client quota. A consumer asks for no more than its own could ever let through.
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

    fn evaluate(&self, context: &FetchContext, pass: Pass) -> Evaluation {
        let _stopwatch = self.ctx.stopwatch();
        let mut evaluation = evaluate::evaluate(
            &self.part,
            &self.reader,
            &self.limits,
            context.targets(),
            &self.denials,
            pass,
        );
        if self.has_idle {
            evaluation.count_idle();
        }
        evaluation
    }

    /// Reads on a thread that may wait for the disk, so that no other connection waits.
    async fn answer_from_disk(self, context: FetchContext) -> ResponseBody {
        let read = task::spawn_blocking(move || {
            let mut evaluation = self.evaluate(&context, Pass::Again { may_wait: true });
            evaluation.prefault();
            self.answer(context, evaluation)
        });
        read.await.unwrap_or_else(|error| {
            tracing::error!(%error, "reading from disk failed");
            ResponseBody::unencodable()
        })
    }

    /// Sleeps until the fetch is due, its time is over, its client has gone or has sent the session's next fetch, memory is
    /// short or the broker stops.
    async fn wait(&mut self, context: &mut FetchContext) -> Evaluation {
        let notify = Arc::new(Notify::new());
        loop {
            let is_latest = self.add_changed(context, &notify);
            // Registered before the evaluation, so that no move falls between the two.
            let _registrations = self.register(context.targets(), &notify);
            let evaluation = self.evaluate(context, Pass::Again { may_wait: false });
            if !is_latest || evaluation.is_due(&self.limits) {
                return evaluation;
            }
            drop(evaluation);
            let moved = tokio::time::timeout_at(self.deadline, notify.notified());
            let moved = self.part.stop.until_set(self.ctx.session.long_poll(moved));
            let is_over = !matches!(moved.await, Some(Some(Ok(()))));
            // Nearly every move ends a fetch for any bytes at all, which then need not register again.
            if is_over || self.limits.min_bytes <= 1 {
                self.add_changed(context, &notify);
                let evaluation = self.evaluate(context, Pass::Again { may_wait: false });
                if is_over || evaluation.is_due(&self.limits) {
                    return evaluation;
                }
            }
        }
    }

    fn register(
        &self,
        targets: &[FetchTarget],
        notify: &Arc<Notify>,
    ) -> Vec<highwater_replication::runtime::offset_watch::Registration> {
        let partitions = targets
            .iter()
            .filter_map(|target| evaluate::find(&self.part, target).ok());
        partitions
            .map(|partition| {
                // Read committed waits for the high watermark too: what ends a transaction is above it.
                let (watch, end) = match self.reader.isolation {
                    ReadIsolation::LogEnd => {
                        (partition.log_end_watch(), partition.log().log_end_offset())
                    }
                    ReadIsolation::HighWatermark | ReadIsolation::LastStable => (
                        partition.high_watermark_watch(),
                        partition.log().high_watermark(),
                    ),
                };
                watch.register(end + 1, Arc::clone(notify))
            })
            .collect()
    }

    fn answer(&self, context: FetchContext, evaluation: Evaluation) -> ResponseBody {
        let Some(allowance) = &self.ctx.allowance else {
            return self.send(context, evaluation, 0);
        };
        let (_stopwatch, bytes) = (allowance.stopwatch(), evaluation.bytes());
        let verdict = quota::judge(&self.ctx, allowance, bytes);
        if !verdict.is_sent {
            // The session is as before, but for its epoch.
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

    fn send(
        &self,
        context: FetchContext,
        evaluation: Evaluation,
        throttle_ms: i32,
    ) -> ResponseBody {
        evaluation.start_read_ahead();
        let results = evaluation.results();
        let from_follower = self.reader.follower.is_some();
        evaluation.count_as_sent(from_follower);
        let session = match &context {
            FetchContext::Incremental { session, .. } => Some(Arc::clone(session)),
            _ => None,
        };
        let answer = self.part.fetch_sessions.finish(
            context,
            &results,
            from_follower,
            clock::now_ms(),
            response::random_session_id,
        );
        if let Some(session) = session {
            self.leave_session(&mut session.lock(), &evaluation, &answer.send);
        }
        response::encode(&self.part, &self.ctx, evaluation, &answer, throttle_ms)
    }
}

/// Who fetches. The replica's id moved into a tagged field with v15, where the epoch of its run is
/// too (KIP-903).
fn reader(request: &FetchRequest, version: i16) -> Reader {
    let state = &request.replica_state;
    let (replica_id, broker_epoch) = if version >= REPLICA_STATE_FROM {
        (state.replica_id.0, BrokerEpoch(state.replica_epoch))
    } else {
        (request.replica_id.0, UNSPECIFIED_BROKER_EPOCH)
    };
    Reader {
        follower: (replica_id >= 0).then_some((BrokerId(replica_id), broker_epoch)),
        isolation: isolation(replica_id, request.isolation_level),
        leader_only: version < RACK_ID_FROM,
        rack: request.rack_id.clone(),
    }
}

fn isolation(replica_id: i32, level: i8) -> ReadIsolation {
    match replica_id {
        0.. => ReadIsolation::LogEnd,
        // Also the debugging consumer (-2): only replicas see what is not committed.
        _ if level == READ_COMMITTED => ReadIsolation::LastStable,
        _ => ReadIsolation::HighWatermark,
    }
}

fn limits(part: &RecordsPart, request: &FetchRequest) -> Limits {
    let bytes = |value: i32| usize::try_from(value).unwrap_or(0);
    let max_bytes = bytes(request.max_bytes).min(bytes(part.fetch_max_bytes));
    Limits {
        max_bytes,
        min_bytes: bytes(request.min_bytes).min(max_bytes),
    }
}

fn session_request(request: FetchRequest, version: i16) -> SessionRequest {
    let by_id = version >= TOPIC_IDS_FROM;
    let reference = |name: &str, id| {
        if by_id {
            TopicRef::Id(id)
        } else {
            TopicRef::Name(name.into())
        }
    };
    let mut targets = Vec::new();
    for topic in request.topics {
        let reference = reference(&topic.topic, topic.topic_id);
        let topic_name = match &reference {
            TopicRef::Name(name) => Some(Arc::clone(name)),
            TopicRef::Id(_) => None,
        };
        targets.extend(topic.partitions.into_iter().map(|partition| FetchTarget {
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
        assert_eq!(isolation(0, READ_COMMITTED), ReadIsolation::LogEnd);
        for consumer in [-1, -2, i32::MIN] {
            assert_eq!(isolation(consumer, 0), ReadIsolation::HighWatermark);
            let committed = isolation(consumer, READ_COMMITTED);
            assert_eq!(committed, ReadIsolation::LastStable);
        }
    }
}
