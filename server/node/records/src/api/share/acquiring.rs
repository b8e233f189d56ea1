//! The acquiring part of a share fetch: tries its partitions, and waits, until it has records or its time is over.
//!
//! A new record wakes only one waiting fetch, which wakes the next one if it leaves any records behind. Waking a
//! hundred members for a record that only one of them gets would cost a hundred times as much.

use std::borrow::Cow;
use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::select_all;
use highwater_controller::authorizer::Resource;
use highwater_coordinator::share::{Acquired, Demand, Failure, Member, SessionPartition};
use highwater_host::{clock, task};
use highwater_network::RequestContext;
use kafka_protocol::ResponseError;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::{bare, check_partition};
use crate::share::{Delivery, LedPartition, NO_MEMORY, Reading, Settings, SharePart};

/// A ShareFetch request whose session is updated, from its first attempt to acquire until its response is sent.
pub(super) struct Fetch {
    pub(super) part: Arc<SharePart>,
    pub(super) ctx: RequestContext,
    pub(super) member: Member,
    pub(super) settings: Settings,
    /// How many records the member wants, of all partitions together.
    pub(super) demand: Demand,
    pub(super) min_bytes: usize,
    pub(super) max_bytes: usize,
    pub(super) deadline: Instant,
    /// Whether the wait ends when another kind of request is behind the fetch.
    pub(super) may_answer_early: bool,
    /// The offset of the metadata that the permissions and `settings` were taken from.
    pub(super) checked_at: i64,
    /// Set if this fetch makes share partitions load; it then returns records of one partition only. Apache Kafka
    /// answers such a fetch as soon as the first partition is ready, and librdkafka's tests count on that. Here the
    /// loads end almost together.
    pub(super) takes_one_partition: bool,
    pub(super) targets: Vec<Target>,
}

/// One partition of a share fetch, and what the fetch has got from it.
pub(super) struct Target {
    pub(super) in_session: SessionPartition,
    /// `None` if the request asks for no records, or the partition has failed its checks.
    led: Option<Arc<LedPartition>>,
    pub(super) failure: Option<Failure>,
    pub(super) records: Bytes,
    pub(super) acquired: Vec<Acquired>,
}

/// What a fetch does after an attempt on its partitions. Of several outcomes, the latest variant wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Next {
    Wait,
    TryAgain,
    ReadFromDisk,
    Answer,
}

impl Fetch {
    /// Prepares one partition of the share session for this fetch: checks that the client may read it and that this
    /// broker leads it, and finds its share partition or starts to load it. A failure is kept in the result, for the
    /// response. For a partition that is new to the session, a loaded state is verified with the share coordinator.
    pub(super) fn target(&mut self, in_session: SessionPartition) -> Target {
        let id = in_session.id;
        let wants_any = self.demand.max_records > 0 && self.max_bytes > 0;
        let led = check_partition(&self.part, &self.ctx, id).and_then(|partition| {
            if !in_session.was_served {
                match self.part.find(&self.member, id) {
                    Some(led) => led.verify(&self.settings),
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
        // Kafka's session keeps the name of a deleted topic, so it reports this error instead.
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

    /// The share partitions that this fetch can acquire from.
    fn led_partitions(&self) -> impl Iterator<Item = &Arc<LedPartition>> {
        self.targets.iter().filter_map(|target| target.led.as_ref())
    }

    fn has_failure(&self, error: ResponseError) -> bool {
        let mut failures = self.targets.iter().filter_map(|it| it.failure.as_ref());
        failures.any(|failure| failure.error == error)
    }

    /// Acquires records into the targets, waiting until there are any, the deadline passes, the client disconnects or
    /// the broker stops. Returns `None` if the read from disk panicked.
    pub(super) async fn acquire(mut self) -> Option<Self> {
        // A client that has come to the wrong broker is told so at once.
        let is_misdirected = self.has_failure(ResponseError::NotLeaderOrFollower);
        let mut is_over = is_misdirected || self.led_partitions().next().is_none();
        // One that is refused for lack of memory would ask again without a pause.
        if is_over && !is_misdirected && self.has_failure(NO_MEMORY) {
            let pause = self.ctx.session.long_poll(sleep_until(self.deadline));
            self.part.context.records.stop.until_set(pause).await;
        }
        let gathered = (self.min_bytes > 1).then(|| Arc::new(Notify::new()));
        let notifies = gathered.iter();
        let _registrations: Vec<_> = notifies
            .flat_map(|notify| self.led_partitions().map(|led| led.gather(notify)))
            .collect();
        loop {
            let mut next = if is_over || self.has_min_bytes() {
                self.try_acquire(false)
            } else {
                Next::Wait
            };
            if next == Next::ReadFromDisk {
                let read = task::spawn_blocking(move || (self.try_acquire(true), self)).await;
                (next, self) = read
                    .inspect_err(|error| tracing::error!(%error, "reading records from disk for a share fetch failed"))
                    .ok()?;
            }
            match next {
                Next::Answer => return Some(self),
                _ if is_over => return Some(self),
                Next::Wait => is_over = !self.wait(gathered.as_deref()).await,
                Next::TryAgain | Next::ReadFromDisk => {
                    tokio::task::yield_now().await;
                    is_over =
                        clock::now() >= self.deadline || self.part.context.records.stop.is_set();
                }
            }
        }
    }

    /// Waits until a partition may have records: on `gathered` for a fetch with `min_bytes`, or else for this fetch's
    /// turn at any partition. Returns false if the deadline passes, the client disconnects, memory is short, the fetch
    /// gives way to another request, or the broker stops.
    async fn wait(&self, gathered: Option<&Notify>) -> bool {
        if clock::now() >= self.deadline {
            return false;
        }
        let woken = async {
            match gathered {
                Some(gathered) => gathered.notified().await,
                // A wake-up that is not used here passes to the next waiting fetch when its future is dropped.
                None => drop(
                    select_all(
                        self.led_partitions()
                            .map(|led| Box::pin(led.turn.notified())),
                    )
                    .await,
                ),
            }
        };
        let (early_answers, woken) = (self.ctx.session.early_answers(), pin!(woken));
        let woken = early_answers.until_in_the_way(self.may_answer_early, woken);
        let waited = (self.ctx.session).long_poll(timeout_at(self.deadline, woken));
        matches!(
            self.part.context.records.stop.until_set(waited).await,
            Some(Some(Ok(Some(()))))
        )
    }

    /// Whether the partitions together have at least `min_bytes` of records available.
    fn has_min_bytes(&self) -> bool {
        let available =
            |led: &Arc<LedPartition>| led.available_bytes(&self.settings, self.min_bytes);
        self.min_bytes <= 1 || self.led_partitions().map(available).sum::<usize>() >= self.min_bytes
    }

    /// Makes one attempt to acquire records from each partition in order, within the fetch's limits, and says what to
    /// do next. Only with `may_wait` does it read records that are not in the page cache.
    fn try_acquire(&mut self, may_wait: bool) -> Next {
        self.follow_metadata();
        let (part, member, settings) = (&self.part, &self.member, &self.settings);
        // Acquire nothing for a client that is gone: each delivery counts, so a few dead clients would use up a
        // record's delivery limit.
        if self.ctx.session.closed().is_set()
            || self.led_partitions().next().is_none()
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
                .led_partitions()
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
                match led.deliver(settings, &member.member_id, demand, reading) {
                    Ok(Delivery::Nothing) => Next::Wait,
                    Ok(Delivery::Missed) => Next::TryAgain,
                    // Go to the disk at once, or partitions that are in memory would always be served instead of this
                    // one.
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
        // If the session has ended on another connection meanwhile, its release may have missed these records.
        if next == Next::Answer && !part.registry.lock().sessions.has(member) {
            self.take_back();
        }
        next
    }

    /// Tells the connection whether this fetch [was of use](highwater_network::Session::set_served).
    pub(super) fn note_served(&self) {
        let has_records = self.targets.iter().filter_map(|target| {
            let is_cut_off = target.led.as_ref()?.partition.check_not_cut_off().is_err();
            is_cut_off.then_some(!target.acquired.is_empty())
        });
        self.ctx
            .session
            .set_served(has_records.max() != Some(false));
    }

    /// Makes the records that this fetch has acquired available again, without counting their delivery, and drops them
    /// from the response.
    fn take_back(&mut self) {
        for target in self
            .targets
            .iter_mut()
            .filter(|target| !target.acquired.is_empty())
        {
            if let Some(led) = &target.led {
                led.take_back((&self.member.member_id, &self.settings), &target.acquired);
            }
            (target.records, target.acquired) = Default::default();
        }
    }

    /// Once the response is encoded: wakes the next waiting fetches, and drops the partitions without acquired records.
    /// The rest stay so that the delivery can be undone if the response is never sent.
    pub(super) fn keep_only_delivery(&mut self) {
        self.led_partitions()
            .for_each(|led| led.pass_turn(&self.settings));
        self.targets.retain(|target| !target.acquired.is_empty());
        self.targets.shrink_to_fit();
    }

    /// If the metadata has changed during the wait, reloads the group's settings, and drops the partitions that the
    /// client may no longer read.
    fn follow_metadata(&mut self) {
        let records = &self.part.context.records;
        let offset = records.controller.publisher().peek().offset();
        if std::mem::replace(&mut self.checked_at, offset) == offset {
            return;
        }
        self.settings = self.part.context.settings(&self.member.group_id);
        if !records.authorizer.is_enabled() {
            return;
        }
        let of_group = records
            .authorizer
            .check(&self.ctx, Resource::Group(&self.member.group_id));
        for target in &mut self.targets {
            let of_topic = check_partition(&self.part, &self.ctx, target.in_session.id).err();
            // Without the permission on the group, the client gets no more records, and its next request is refused.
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
    /// Undoes the delivery if the connection has closed before the response began to leave. Also wakes the next waiting
    /// fetches, since this one may have been woken for records that it did not take.
    fn drop(&mut self) {
        if self.ctx.session.closed().is_set() {
            self.take_back();
        }
        self.led_partitions()
            .for_each(|led| led.pass_turn(&self.settings));
    }
}
