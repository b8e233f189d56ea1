//! ShareFetch: a member acknowledges what it has had, and acquires records of the partitions in its session.
//!
//! The acknowledgements are stored first. So the fetch sees the room that they make in the window, no lock runs while
//! the request waits for that write, and a leader that the write shows to be fenced delivers nothing.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::select_all;
use highwater_authorizer::Resource;
use highwater_host::{clock, task};
use highwater_network::RequestContext;
use highwater_quotas::QuotaKind;
use highwater_share::{
    Acquired, Demand, FINAL_EPOCH, Failure, INITIAL_EPOCH, Member, SessionPartition,
    TopicIdPartition,
};
use highwater_wire::messages::share_fetch_response::{
    AcquiredRecords, LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareFetchableTopicResponse,
};
use highwater_wire::messages::{ShareFetchRequest, ShareFetchResponse};
use highwater_wire::{Reply, ResponseBody};
use kafka_protocol::ResponseError;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

use super::acknowledgements::{Begun, take_acknowledgements};
use super::{Redirections, admit, bare, invalid, led_partition, reply, report};
use crate::share::{Delivery, Led, Reading, Settings, SharePart};

const BATCH_OPTIMIZED: i8 = 0;
const RECORD_LIMIT: i8 = 1;
const QUOTAS: [QuotaKind; 2] = [QuotaKind::Fetch, QuotaKind::Request];
/// The memory of a parked fetch for each of its partitions.
const PARKED_TARGET_BYTES: usize = 256;

/// Handles a ShareFetch request.
pub fn handle(
    part: &Arc<SharePart>,
    ctx: &RequestContext,
    mut request: ShareFetchRequest,
) -> Reply {
    let deadline =
        clock::now() + Duration::from_millis(request.max_wait_ms.max(0).unsigned_abs().into());
    let mut acknowledgements = take_acknowledgements!(request);
    acknowledgements.retain(|_, of_partition| !of_partition.is_empty());
    let (member, partitions) = match enter(part, ctx, &request, !acknowledgements.is_empty()) {
        Ok(entered) => entered,
        Err(failure) => return refuse(part, ctx, failure, deadline),
    };
    let settings = part.settings(&member.group_id);
    let begun = Begun::begin(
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
    let mut max_bytes = bytes(request.max_bytes.min(part.records.fetch_max_bytes));
    // Decided before anything is acquired, because what is acquired must be sent.
    if let Some(allowance) = &ctx.allowance {
        max_bytes = match QUOTAS.iter().any(|kind| allowance.throttle_ms(*kind) > 0) {
            true => 0,
            false => max_bytes.min(allowance.max_fetch_bytes().max(1)),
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
        judged_at: part.records.controller.publisher().peek().offset(),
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

/// Checks the request and takes it into its session. Returns the partitions to fetch from.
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
            "With IsRenewAck, MaxWaitMs, MinBytes, MaxBytes and MaxRecords must be 0.",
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
    let partitions = sessions.update(&member, &named, &forgotten);
    drop(registry);
    match partitions {
        Ok(partitions) => Ok((member, partitions)),
        Err(error) => {
            part.close_session(&member);
            Err(Failure::new(
                error,
                "The broker's share sessions have too many partitions.",
            ))
        }
    }
}

/// A client that finds no room for its session asks again at once, so that answer waits.
fn refuse(part: &SharePart, ctx: &RequestContext, failure: Failure, deadline: Instant) -> Reply {
    let waits = failure.error == ResponseError::ShareSessionLimitReached;
    let (error_code, error_message) = report(ctx, Some(failure));
    let response = ShareFetchResponse {
        error_code,
        error_message,
        ..Default::default()
    };
    let (stop, ctx) = (part.records.stop.clone(), ctx.clone());
    reply(async move {
        if waits {
            stop.until_set(tokio::time::sleep_until(deadline)).await;
        }
        encode(&ctx, response, 0)
    })
}

struct Fetch {
    part: Arc<SharePart>,
    ctx: RequestContext,
    member: Member,
    settings: Settings,
    /// Of all partitions together.
    demand: Demand,
    min_bytes: usize,
    max_bytes: usize,
    deadline: Instant,
    /// The offset of the metadata by which the rights were judged.
    judged_at: i64,
    /// Set if it has share partitions loaded. Apache Kafka answers such a fetch as soon as the first is ready, and
    /// librdkafka's tests count on that. Here the loads end almost together.
    takes_one_partition: bool,
    targets: Vec<Target>,
}

struct Target {
    in_session: SessionPartition,
    /// `None` if the request asks for no records.
    led: Option<Arc<Led>>,
    failure: Option<Failure>,
    records: Bytes,
    acquired: Vec<Acquired>,
}

/// What is to happen after a look at all partitions. A later one outranks an earlier one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Next {
    Wait,
    LookAgain,
    ReadFromDisk,
    Answer,
}

impl Fetch {
    fn target(&mut self, in_session: SessionPartition) -> Target {
        let id = in_session.id;
        let wants_any = self.demand.max_records > 0 && self.max_bytes > 0;
        let led = led_partition(&self.part, &self.ctx, id).and_then(|partition| {
            if !in_session.was_served {
                match self.part.find(&self.member, id) {
                    Some(led) => led.verify(&self.part, &self.settings),
                    None => self.takes_one_partition = true,
                }
            }
            partition.traffic().fetches.add(1);
            let led = wants_any.then(|| self.part.find_or_load(&self.member, id, partition));
            led.transpose()
        });
        let (led, mut failure) = match led {
            Ok(led) => (led, None),
            Err(failure) => (None, Some(failure)),
        };
        // Kafka's session keeps the name of a deleted topic.
        if in_session.was_served && failure == Some(bare(ResponseError::UnknownTopicId)) {
            failure = Some(bare(ResponseError::UnknownTopicOrPartition));
        }
        Target {
            in_session,
            led,
            failure,
            records: Bytes::new(),
            acquired: Vec::new(),
        }
    }

    fn leds(&self) -> impl Iterator<Item = &Arc<Led>> {
        self.targets.iter().filter_map(|target| target.led.as_ref())
    }

    /// Acquires records, and waits until there are any, the time is over or the broker stops. `None` after a panic.
    async fn acquire(mut self) -> Option<Self> {
        // A client that has come to the wrong broker is told so at once.
        let is_misdirected = |target: &Target| {
            let failure = target.failure.as_ref();
            failure.is_some_and(|failure| failure.error == ResponseError::NotLeaderOrFollower)
        };
        let mut is_over = self.leds().next().is_none() || self.targets.iter().any(is_misdirected);
        let gathered = (self.min_bytes > 1).then(|| Arc::new(Notify::new()));
        let notifies = gathered.iter();
        let _registrations: Vec<_> = notifies
            .flat_map(|notify| self.leds().map(|led| led.gather(notify)))
            .collect();
        loop {
            let mut next = match is_over || self.has_min_bytes() {
                true => self.look(false),
                false => Next::Wait,
            };
            if next == Next::ReadFromDisk {
                let read = task::spawn_blocking(move || (self.look(true), self)).await;
                (next, self) = read
                    .inspect_err(|error| tracing::error!(%error, "reading from disk failed"))
                    .ok()?;
            }
            match next {
                Next::Answer => return Some(self),
                _ if is_over => return Some(self),
                Next::Wait => is_over = !self.wait(gathered.as_deref()).await,
                Next::LookAgain | Next::ReadFromDisk => {
                    tokio::task::yield_now().await;
                    is_over = clock::now() >= self.deadline || self.part.records.stop.is_set();
                }
            }
        }
    }

    /// Returns false when the time is over or the broker stops.
    async fn wait(&self, gathered: Option<&Notify>) -> bool {
        if clock::now() >= self.deadline {
            return false;
        }
        let woken = async {
            match gathered {
                Some(gathered) => gathered.notified().await,
                // A turn that is not taken here goes on to the next fetch when its future is dropped.
                None => {
                    drop(select_all(self.leds().map(|led| Box::pin(led.turn.notified()))).await)
                }
            }
        };
        let waited = self
            .part
            .records
            .stop
            .until_set(timeout_at(self.deadline, woken));
        matches!(waited.await, Some(Ok(())))
    }

    fn has_min_bytes(&self) -> bool {
        let available =
            |led: &Arc<Led>| led.available_bytes(&self.part, &self.settings, self.min_bytes);
        self.min_bytes <= 1 || self.leds().map(available).sum::<usize>() >= self.min_bytes
    }

    /// Acquires what the partitions have, in their order.
    fn look(&mut self, may_wait: bool) -> Next {
        self.follow_metadata();
        let (part, member, settings) = (&self.part, &self.member, &self.settings);
        if self.leds().next().is_none() || !part.registry.lock().sessions.is_current(member) {
            return Next::Answer;
        }
        let sharing = match self.targets.len() {
            1 => 1,
            _ => self
                .leds()
                .filter(|led| led.has_available(settings))
                .count(),
        };
        let mut reading = Reading {
            max_bytes: self.max_bytes / sharing.max(1),
            at_least_one_batch: true,
            may_wait,
        };
        let (mut demand, mut left_bytes, mut next) = (self.demand, self.max_bytes, Next::Wait);
        for target in &mut self.targets {
            let Some(led) = target.led.as_ref().filter(|_| demand.max_records > 0) else {
                continue;
            };
            next = next.max(
                match led.deliver(part, settings, &member.member_id, demand, reading) {
                    Ok(Delivery::Nothing) => Next::Wait,
                    Ok(Delivery::Missed) => Next::LookAgain,
                    // At once, or partitions that are in memory would always be served in its place.
                    Ok(Delivery::Cold) if next < Next::Answer => return Next::ReadFromDisk,
                    Ok(Delivery::Cold) => Next::Answer,
                    Ok(Delivery::Records(records, acquired)) => {
                        let counts = acquired
                            .iter()
                            .map(|one| one.last_offset - one.first_offset + 1);
                        demand.max_records -= counts.sum::<i64>();
                        left_bytes = left_bytes.saturating_sub(records.len());
                        reading.max_bytes = reading.max_bytes.min(left_bytes);
                        reading.at_least_one_batch = false;
                        if self.takes_one_partition {
                            demand.max_records = 0;
                        }
                        (target.records, target.acquired) = (records, acquired);
                        Next::Answer
                    }
                    Err(failure) => {
                        target.failure = Some(failure);
                        Next::Answer
                    }
                },
            );
        }
        // The session has ended on another connection meanwhile, and its release may have missed these records.
        if next == Next::Answer && !part.registry.lock().sessions.has(member) {
            for target in &mut self.targets {
                (target.records, target.acquired) = Default::default();
                target
                    .led
                    .iter()
                    .for_each(|led| led.release_all(part, &member.member_id, settings));
            }
        }
        next
    }

    /// Takes up the settings and rights that have changed while the fetch has waited.
    fn follow_metadata(&mut self) {
        let records = &self.part.records;
        let offset = records.controller.publisher().peek().offset();
        if std::mem::replace(&mut self.judged_at, offset) == offset {
            return;
        }
        self.settings = self.part.settings(&self.member.group_id);
        if !records.authorizer.is_enabled() {
            return;
        }
        let of_group = records
            .authorizer
            .check(&self.ctx, Resource::Group(&self.member.group_id));
        for target in &mut self.targets {
            let of_topic = led_partition(&self.part, &self.ctx, target.in_session.id).err();
            // Without the right on the group it gets nothing more, and the next request is refused.
            if (of_group.is_err() || of_topic.is_some())
                && let Some(led) = target.led.take()
            {
                led.pass_turn(&self.settings);
                target.failure = of_topic;
            }
        }
    }

    fn answer(mut self, acknowledged: Vec<(TopicIdPartition, Option<Failure>)>) -> ResponseBody {
        let (part, ctx) = (&self.part, &self.ctx);
        let (mut partitions, mut changed) = (BTreeMap::new(), BTreeMap::new());
        let mut bytes = 0;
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
        let mut redirections = Redirections::new(part, ctx);
        for (id @ (topic_id, index), mut data) in partitions {
            let (leader_id, leader_epoch) = redirections.of(id, data.error_code);
            data.current_leader = LeaderIdAndEpoch {
                leader_id,
                leader_epoch,
            };
            data.partition_index = index;
            match response.responses.last_mut() {
                Some(topic) if topic.topic_id == topic_id => topic.partitions.push(data),
                _ => response.responses.push(ShareFetchableTopicResponse {
                    topic_id,
                    partitions: vec![data],
                }),
            }
        }
        let nodes = redirections.into_nodes().map(|node| NodeEndpoint {
            node_id: node.id.0,
            host: node.host,
            port: node.port,
            rack: node.rack,
        });
        response.node_endpoints = nodes.collect();
        encode(ctx, response, bytes)
    }
}

impl Drop for Fetch {
    /// It may have had the turn of a partition whose records it has left, or not looked at.
    fn drop(&mut self) {
        self.leds().for_each(|led| led.pass_turn(&self.settings));
    }
}

/// The records count against the client's quota, and it waits afterwards if they take it above that.
fn encode(
    ctx: &RequestContext,
    mut response: ShareFetchResponse,
    records_bytes: usize,
) -> ResponseBody {
    if let Some(allowance) = &ctx.allowance {
        allowance.record(QuotaKind::Fetch, records_bytes as f64);
        response.throttle_time_ms = ctx.throttle(&QUOTAS);
    }
    let mut writer = ctx.response_writer::<ShareFetchResponse>();
    response.write_to(&mut writer, ctx.api_version);
    writer.finish()
}
