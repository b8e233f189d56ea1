//! A share fetch from its first look at its partitions until it has records or its time is over.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::select_all;
use highwater_authorizer::Resource;
use highwater_host::{clock, task};
use highwater_network::RequestContext;
use highwater_share::{Acquired, Demand, Failure, Member, SessionPartition};
use kafka_protocol::ResponseError;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

use super::{bare, led_partition};
use crate::share::{Delivery, Led, Reading, Settings, SharePart};

pub(super) struct Fetch {
    pub(super) part: Arc<SharePart>,
    pub(super) ctx: RequestContext,
    pub(super) member: Member,
    pub(super) settings: Settings,
    /// Of all partitions together.
    pub(super) demand: Demand,
    pub(super) min_bytes: usize,
    pub(super) max_bytes: usize,
    pub(super) deadline: Instant,
    /// The offset of the metadata by which the rights were judged.
    pub(super) judged_at: i64,
    /// Set if it has share partitions loaded. Apache Kafka answers such a fetch as soon as the first is ready, and
    /// librdkafka's tests count on that. Here the loads end almost together.
    pub(super) takes_one_partition: bool,
    pub(super) targets: Vec<Target>,
}

pub(super) struct Target {
    pub(super) in_session: SessionPartition,
    /// `None` if the request asks for no records.
    led: Option<Arc<Led>>,
    pub(super) failure: Option<Failure>,
    pub(super) records: Bytes,
    pub(super) acquired: Vec<Acquired>,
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
    pub(super) fn target(&mut self, in_session: SessionPartition) -> Target {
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

    /// Acquires records, and waits until there are any, the time is over, the client has gone or the broker stops.
    /// `None` after a panic.
    pub(super) async fn acquire(mut self) -> Option<Self> {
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
            let mut next = if is_over || self.has_min_bytes() {
                self.look(false)
            } else {
                Next::Wait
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

    /// Returns false when the time is over, the client has gone, memory is short or the broker stops.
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
        let waited = (self.ctx.session).long_poll(timeout_at(self.deadline, woken));
        matches!(
            self.part.records.stop.until_set(waited).await,
            Some(Some(Ok(())))
        )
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
        // Each delivery counts, so the fetches of a few dead clients would use up those of a record.
        if self.ctx.session.closed().is_set()
            || self.leds().next().is_none()
            || !part.registry.lock().sessions.is_current(member)
        {
            return Next::Answer;
        }
        // While memory is short, a window takes new records only when it is empty.
        let mut settings = Cow::Borrowed(settings);
        if part.is_full(&part.registry.lock()) {
            settings.to_mut().limits.max_record_locks = 1;
        }
        let settings = &*settings;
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
            self.take_back();
        }
        next
    }

    fn take_back(&mut self) {
        for target in self
            .targets
            .iter_mut()
            .filter(|target| !target.acquired.is_empty())
        {
            if let Some(led) = &target.led {
                led.take_back(
                    &self.part,
                    (&self.member.member_id, &self.settings),
                    &target.acquired,
                );
            }
            (target.records, target.acquired) = Default::default();
        }
    }

    /// Lets others have their turn, and keeps only what is needed to undo the delivery.
    pub(super) fn keep_only_delivery(&mut self) {
        self.leds().for_each(|led| led.pass_turn(&self.settings));
        self.targets.retain(|target| !target.acquired.is_empty());
        self.targets.shrink_to_fit();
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
}

impl Drop for Fetch {
    /// It is dropped when its response begins to leave, or else with its connection. It may have had the turn of a
    /// partition whose records it has left, or not looked at.
    fn drop(&mut self) {
        if self.ctx.session.closed().is_set() {
            self.take_back();
        }
        self.leds().for_each(|led| led.pass_turn(&self.settings));
    }
}
