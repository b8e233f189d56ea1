//! ShareFetch: a member acknowledges records that it has received, and acquires more from the partitions of its
//! session.
//!
//! The acknowledgements are stored first. That way the fetch sees the room that they make in the window, no acquisition
//! lock runs down while the request waits for that write, and a leader that the write shows to be fenced delivers
//! nothing.

use std::collections::BTreeMap;
use std::sync::Arc;

use highwater_coordinator::share::{
    Demand, FINAL_EPOCH, Failure, INITIAL_EPOCH, Member, SessionPartition, TopicIdPartition,
};
use highwater_network::RequestContext;
use highwater_security::quotas::QuotaKind;
use highwater_wire::messages::share_fetch_response::{
    AcquiredRecords, NodeEndpoint, PartitionData, ShareFetchableTopicResponse,
};
use highwater_wire::messages::{ShareFetchRequest, ShareFetchResponse};
use highwater_wire::{Reply, ResponseBody};
use kafka_protocol::ResponseError;
use tokio::time::Instant;

use super::acknowledgements::{PendingAcks, take_acknowledgements};
use super::acquiring::Fetch;
use super::{admit, bare, invalid, put_partitions, reply, report};
use crate::api::pending::deadline_after;
use crate::share::SharePart;

const BATCH_OPTIMIZED: i8 = 0;
const RECORD_LIMIT: i8 = 1;
const QUOTAS: [QuotaKind; 2] = [QuotaKind::Fetch, QuotaKind::Request];
/// The memory of a parked fetch for each of its partitions.
const PARKED_TARGET_BYTES: usize = 256;

/// Handles a ShareFetch request. It applies the request's acknowledgements and waits until they are stored. Then it
/// acquires records for the member, waiting up to `max_wait_ms` for some.
pub fn handle(
    part: &Arc<SharePart>,
    ctx: &RequestContext,
    mut request: ShareFetchRequest,
) -> Reply {
    let deadline = deadline_after(request.max_wait_ms);
    let mut acknowledgements = take_acknowledgements!(request);
    acknowledgements.retain(|_, of_partition| !of_partition.is_empty());
    let (member, partitions) = match enter(part, ctx, &request, !acknowledgements.is_empty()) {
        Ok(entered) => entered,
        Err(failure) => return refuse(part, ctx, failure, deadline),
    };
    let settings = part.context.settings(&member.group_id);
    let begun = PendingAcks::begin(
        part,
        ctx,
        (&member, &settings),
        acknowledgements,
        request.is_renew_ack,
    );
    if request.share_session_epoch == FINAL_EPOCH {
        part.close_session(&member);
    }
    let bytes = |value: i32| usize::try_from(value).unwrap_or(0);
    let mut max_bytes = bytes(request.max_bytes.min(part.context.records.fetch_max_bytes));
    // The quota is applied before anything is acquired, because acquired records must be sent.
    if let Some(allowance) = &ctx.allowance {
        max_bytes = if QUOTAS.iter().any(|kind| allowance.throttle_ms(*kind) > 0) {
            0
        } else {
            max_bytes.min(allowance.max_fetch_bytes().max(1))
        };
    }
    let mut fetch = Fetch {
        part: Arc::clone(part),
        ctx: ctx.clone(),
        member,
        settings,
        demand: Demand {
            max_records: request.max_records.into(),
            batch_size: request.batch_size.into(),
            is_record_limit: request.share_acquire_mode == RECORD_LIMIT,
        },
        min_bytes: bytes(request.min_bytes).min(max_bytes),
        max_bytes,
        deadline,
        may_answer_early: (part.context.records.timing).may_answer_early(request.min_bytes),
        checked_at: part.context.records.controller.publisher().peek().offset(),
        takes_one_partition: false,
        targets: Vec::new(),
    };
    if !request.is_renew_ack {
        fetch.targets = partitions
            .into_iter()
            .map(|one| fetch.target(one))
            .collect();
    }
    ctx.session
        .parks(PARKED_TARGET_BYTES * (1 + fetch.targets.len()));
    reply(async move {
        let acknowledged = begun.outcomes(&fetch.part).await;
        match fetch.acquire().await {
            Some(fetch) => fetch.answer(acknowledged),
            None => ResponseBody::unencodable(),
        }
    })
}

/// Validates `request`, and opens or continues its share session with the partitions that it adds and forgets. Returns
/// the member and the partitions to fetch from. `acknowledges` says whether the request carries acknowledgements.
fn enter(
    part: &Arc<SharePart>,
    ctx: &RequestContext,
    request: &ShareFetchRequest,
    acknowledges: bool,
) -> Result<(Member, Vec<SessionPartition>), Failure> {
    let ids = admit(
        part,
        ctx,
        request.group_id.as_deref(),
        request.member_id.as_deref(),
    )?;
    let epoch = request.share_session_epoch;
    let amounts = [
        request.max_wait_ms,
        request.min_bytes,
        request.max_bytes,
        request.max_records,
    ];
    if request.is_renew_ack && amounts != [0; 4] {
        return Err(invalid(
            "If IsRenewAck is set, then MaxWaitMs, MinBytes, MaxBytes and MaxRecords must be 0.",
        ));
    }
    if ![BATCH_OPTIMIZED, RECORD_LIMIT].contains(&request.share_acquire_mode) {
        return Err(invalid("The acquire mode is unknown."));
    }
    if epoch == INITIAL_EPOCH && acknowledges {
        return Err(invalid(
            "A request that opens a share session cannot acknowledge records.",
        ));
    }
    let (mut named, mut forgotten) = (Vec::new(), Vec::new());
    for topic in &request.topics {
        named.extend(
            topic
                .partitions
                .iter()
                .map(|one| (topic.topic_id, one.partition_index)),
        );
    }
    for topic in request
        .forgotten_topics_data
        .iter()
        .filter(|_| epoch != INITIAL_EPOCH)
    {
        forgotten.extend(
            topic
                .partitions
                .iter()
                .map(|index| (topic.topic_id, *index)),
        );
    }
    let mut registry = part.registry.lock();
    let sessions = &mut registry.sessions;
    let member = match epoch {
        INITIAL_EPOCH => sessions.open(ids, ctx.connection_id, part.max_sessions()),
        _ => sessions.go_on(ids, epoch),
    };
    let member = member.map_err(bare)?;
    if epoch == FINAL_EPOCH {
        return Ok((member, Vec::new()));
    }
    let partitions = sessions.update(&member, &named, &forgotten, part.context.max_bytes / 2);
    drop(registry);
    match partitions {
        Ok(partitions) => Ok((member, partitions)),
        Err(error) => {
            part.close_session(&member);
            Err(Failure::new(
                error,
                part.refusal("the session has too many partitions"),
            ))
        }
    }
}

/// Answers with the top-level error `failure`. If the limit of sessions is reached, the answer is held until
/// `deadline`, because the client would ask again at once.
fn refuse(part: &SharePart, ctx: &RequestContext, failure: Failure, deadline: Instant) -> Reply {
    let waits = failure.error == ResponseError::ShareSessionLimitReached;
    let (error_code, error_message) = report(ctx, Some(failure));
    let response = ShareFetchResponse {
        error_code,
        error_message,
        ..Default::default()
    };
    let (stop, ctx) = (part.context.records.stop.clone(), ctx.clone());
    ctx.session.parks(PARKED_TARGET_BYTES);
    reply(async move {
        if waits {
            stop.until_set(ctx.session.long_poll(tokio::time::sleep_until(deadline)))
                .await;
        }
        encode(&ctx, response, 0)
    })
}

impl Fetch {
    /// Encodes the response: the acquired records, the errors, and the outcomes in `acknowledged`. A partition with
    /// nothing to report is left out. If there are records, the response keeps this fetch alive until it is sent.
    fn answer(mut self, acknowledged: Vec<(TopicIdPartition, Option<Failure>)>) -> ResponseBody {
        self.note_served();
        let (part, ctx) = (&self.part, &self.ctx);
        let (mut partitions, mut changed) = (BTreeMap::new(), BTreeMap::new());
        let mut bytes = 0;
        if self.targets.len() > 1
            && let Some(first) = self.targets.iter().find(|it| !it.acquired.is_empty())
        {
            let sessions = &mut part.registry.lock().sessions;
            sessions.on_served_first(&self.member, first.in_session.id);
        }
        for target in &mut self.targets {
            let (id, has_error) = (target.in_session.id, target.failure.is_some());
            if has_error != target.in_session.must_report {
                changed.insert(id, has_error);
            }
            if has_error || target.in_session.must_report || !target.acquired.is_empty() {
                let (error_code, error_message) = report(ctx, target.failure.take());
                let acquired = target.acquired.iter().map(|one| AcquiredRecords {
                    first_offset: one.first_offset,
                    last_offset: one.last_offset,
                    delivery_count: one.delivery_count,
                });
                bytes += target.records.len();
                let data = PartitionData {
                    error_code,
                    error_message,
                    records: std::mem::take(&mut target.records),
                    acquired_records: acquired.collect(),
                    ..Default::default()
                };
                partitions.insert(id, data);
            }
        }
        if !changed.is_empty() {
            part.registry
                .lock()
                .sessions
                .on_reported(&self.member, &changed);
        }
        for (id, failure) in acknowledged {
            let data = partitions.entry(id).or_default();
            (data.acknowledge_error_code, data.acknowledge_error_message) = report(ctx, failure);
        }
        let mut response = ShareFetchResponse {
            acquisition_lock_timeout_ms: self.settings.limits.lock_duration_ms as i32,
            ..Default::default()
        };
        put_partitions!(part, ctx, partitions => response, ShareFetchableTopicResponse);
        let mut body = encode(ctx, response, bytes);
        if bytes > 0 {
            self.keep_only_delivery();
            body.keep_until_sent(self);
        }
        body
    }
}

/// Encodes `response`, and charges `records_bytes` to the client's quota. A client that is above it gets the records,
/// and is throttled afterwards.
fn encode(
    ctx: &RequestContext,
    mut response: ShareFetchResponse,
    records_bytes: usize,
) -> ResponseBody {
    if let Some(allowance) = &ctx.allowance {
        allowance.record(QuotaKind::Fetch, records_bytes as f64);
        response.throttle_time_ms = ctx.throttle(&QUOTAS).max(response.throttle_time_ms);
    }
    let mut writer = ctx.response_writer::<ShareFetchResponse>();
    response.write_to(&mut writer, ctx.api_version);
    writer.finish()
}
