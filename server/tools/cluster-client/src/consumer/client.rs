//! [`Consumer`]: the loop that joins, fetches and commits.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use highwater_wire::client::requests;
use kafka_protocol::ResponseError;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

use super::bounds::{BoundedRead, Offsets};
use super::config::{ConsumerConfig, Reset};
use super::fetch;
use super::fetch::Wanted;
use super::group::{EVICTED, Membership};
use super::member::Member;
use super::position::{ListedOffsets, Position, no_offset};
use super::protocol::Protocol;
use super::records::{Records, corrupt};
use super::subscription::{Received, Subscription};
use crate::admin::{ClientProperties, Cluster, KafkaError, TopicPartition};
use crate::outage::{Wait, WaitKind};
use crate::warnings::warn;

/// How often the metadata is checked for new topics and partitions.
pub(super) const METADATA_INTERVAL: Duration = Duration::from_secs(5);

/// How much longer than the rebalance timeout a JoinGroup may take.
const JOIN_TIMEOUT_MARGIN: Duration = Duration::from_secs(5);

/// How long closing may take, as in Kafka.
pub(super) const CLOSE_TIMEOUT: Duration = Duration::from_secs(30);

/// A partition leader's response to Fetch or ListOffsets.
pub(super) enum Answer {
    Fetch(fetch::Answer),
    Offsets(ListedOffsets),
}

type InFlight = Pin<Box<dyn Future<Output = Answer>>>;

/// The fetched records of one partition that have not been returned.
pub(super) struct Buffered {
    pub(super) partition: Arc<TopicPartition>,
    records: Records,
    /// The partition's [end offset](Consumer::stop_at), which is not looked up for each record.
    pub(super) end: i64,
}

impl Buffered {
    /// The offset below which no record remains to be returned, or `None` if none remains at all.
    pub(super) fn first_unread(&self) -> Option<i64> {
        self.records.first_unread().filter(|it| *it < self.end)
    }
}

pub struct Consumer {
    pub(super) cluster: Cluster,
    pub(super) config: ConsumerConfig,
    pub(super) subscription: Subscription,
    pub(super) membership: Option<Protocol>,
    pub(super) has_joined: bool,
    pub(super) bounded: BoundedRead,
    /// When a member in the consumer protocol began to wait for its first partitions.
    pub(super) joining_since: Option<Instant>,
    pub(super) positions: BTreeMap<TopicPartition, Position>,
    /// The end offsets set by [`stop_at`](Self::stop_at).
    pub(super) ends: Option<BTreeMap<TopicPartition, i64>>,
    /// The highest [rank](Position::rank) so far.
    last_rank: u64,
    pub(super) in_flight: FuturesUnordered<InFlight>,
    /// The leaders with a request in flight.
    pub(super) busy: Vec<i32>,
    pub(super) received: VecDeque<Buffered>,
    pub(super) next_metadata: Instant,
    /// The earliest time for the next lookup of missing leaders and offsets.
    pub(super) next_look_up: Instant,
    pub(super) next_commit: Option<Instant>,
    /// The total time spent joining the group.
    pub(super) rebalance_time: Duration,
}

impl Consumer {
    /// Creates a consumer without connecting yet. A group member uses a separate client for group requests, because
    /// JoinGroup blocks until the other members have joined.
    ///
    /// # Errors
    /// When the addresses or the properties are wrong.
    pub fn connect(
        bootstrap_servers: &str,
        properties: &ClientProperties,
        client_id: &str,
        config: ConsumerConfig,
        subscription: Subscription,
    ) -> Result<Self, KafkaError> {
        let cluster = Cluster::new(bootstrap_servers, properties, client_id)?;
        let is_alone = matches!(subscription, Subscription::Partition(..));
        let membership = match config.group.as_deref().filter(|_| !is_alone) {
            Some(group) if config.is_consumer_protocol => {
                let cluster = Cluster::new(bootstrap_servers, properties, client_id)?;
                Some(Protocol::Consumer(Member::new(cluster, group, &config)))
            }
            Some(group) => {
                let longest = config.max_poll_interval + JOIN_TIMEOUT_MARGIN;
                let mut properties = properties.clone();
                properties.set("request.timeout.ms", &longest.as_millis().to_string());
                let cluster = Cluster::new(bootstrap_servers, &properties, client_id)?;
                Some(Protocol::Classic(Membership::new(cluster, group, &config)))
            }
            None => None,
        };
        Ok(Consumer {
            next_commit: config.auto_commit.map(|interval| Instant::now() + interval),
            cluster,
            config,
            subscription,
            membership,
            has_joined: false,
            bounded: BoundedRead::default(),
            joining_since: None,
            positions: BTreeMap::new(),
            ends: None,
            last_rank: 0,
            in_flight: FuturesUnordered::new(),
            busy: Vec::new(),
            received: VecDeque::new(),
            next_metadata: Instant::now(),
            next_look_up: Instant::now(),
            rebalance_time: Duration::ZERO,
        })
    }

    /// How long joining the group has taken so far.
    pub fn rebalance_time(&self) -> Duration {
        self.rebalance_time
    }

    /// Whether a fetched record is buffered, so that `next` neither waits nor commits.
    pub fn has_received(&mut self) -> bool {
        while let Some(first) = self.received.front_mut() {
            if first.records.has_next_before(first.end) {
                return true;
            }
            self.received.pop_front();
        }
        false
    }

    /// The next record, which counts as consumed once it is returned; `None` when there is none until the deadline.
    ///
    /// A join that the deadline interrupts begins anew with the next call, so the group is never joined if every
    /// deadline is shorter than a join takes.
    ///
    /// # Errors
    /// When a request fails with an error that retrying cannot fix.
    pub async fn next(
        &mut self,
        deadline: Option<Instant>,
    ) -> Result<Option<Received>, KafkaError> {
        let (mut idle, mut blocked) = (None, None);
        loop {
            if self.has_received()
                && let Some(first) = self.received.front_mut()
                && let Some(fetched) = first.records.next()
            {
                return Ok(Some(Received {
                    fetched: fetched.map_err(|error| corrupt(&first.partition, &error))?,
                    partition: Arc::clone(&first.partition),
                }));
            }
            if self.is_at_end() || deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                return Ok(None);
            }
            idle.get_or_insert_with(|| Wait::begin(WaitKind::Idle));
            Wait::hold(&mut blocked, self.is_blocked());
            let stepped = self.step(deadline).await;
            stepped.map_err(|error| error.about_group(self.group()))?;
            self.warn_of_partial_read();
        }
    }

    /// Whether the consumer waits for more than new records.
    fn is_blocked(&self) -> bool {
        self.ends.is_some()
            || (self.membership.is_some() && !self.has_joined)
            || self.positions.values().any(Position::is_incomplete)
    }

    fn group(&self) -> &str {
        self.config.group.as_deref().unwrap_or_default()
    }

    /// Updates the assignment, sends fetches, and waits for the first response or timer.
    pub(super) async fn step(&mut self, deadline: Option<Instant>) -> Result<(), KafkaError> {
        match deadline {
            Some(deadline) => match timeout_at(deadline, self.prepare()).await {
                Ok(result) => result?,
                Err(_) => return Ok(()),
            },
            None => self.prepare().await?,
        }
        if self.is_at_end() {
            return Ok(());
        }
        self.begin_fetches();
        let heartbeat = self.membership.as_ref().map(Protocol::next_heartbeat);
        let metadata = self.membership.is_none().then_some(self.next_metadata);
        let soon = self
            .positions
            .values()
            .any(Position::is_incomplete)
            .then_some(self.next_look_up);
        let wake = [heartbeat, metadata, deadline, soon].into_iter().flatten();
        let wake = wake
            .min()
            .unwrap_or_else(|| Instant::now() + METADATA_INTERVAL);
        let answer = if self.in_flight.is_empty() {
            sleep_until(wake).await;
            None
        } else {
            tokio::select! {
                answer = self.in_flight.next() => answer,
                () = sleep_until(wake) => None,
            }
        };
        match answer {
            Some(Answer::Fetch(answer)) => self.settle(answer),
            Some(Answer::Offsets(listed)) => self.on_offsets(listed),
            None => Ok(()),
        }
    }

    /// Updates the assignment, commits if that is due, and looks up leaders and offsets. If the future is dropped, what
    /// it has found so far is kept.
    pub(super) async fn prepare(&mut self) -> Result<(), KafkaError> {
        self.assign().await?;
        self.watch_group_if_unassigned().await?;
        self.maybe_commit().await?;
        self.look_up().await
    }

    /// The partitions of the subscribed topics that exist.
    pub(super) async fn partitions(&self) -> Result<Vec<TopicPartition>, KafkaError> {
        if self.ends.is_some() {
            // The partitions are already known, and the request below would create a deleted topic again.
            return Ok(self.bounded_partitions().cloned().collect());
        }
        let topics = match &self.subscription {
            Subscription::Topics(topics) => Some(Vec::from_iter(topics.iter().map(String::as_str))),
            Subscription::Pattern(_) | Subscription::Partition(..) => None,
        };
        let request = requests::metadata(topics.as_deref())
            .with_allow_auto_topic_creation(self.config.creates_topics);
        let cluster = &self.cluster;
        let metadata = cluster.retry("metadata", async || cluster.try_metadata(&request).await);
        let mut partitions = Vec::new();
        for topic in metadata.await?.topics {
            let Some(name) = topic.name.as_ref().map(|name| name.0.to_string()) else {
                continue;
            };
            let is_wanted = match &self.subscription {
                Subscription::Pattern(pattern) => {
                    pattern.is_match(&name) && (self.config.includes_internal || !topic.is_internal)
                }
                Subscription::Topics(_) | Subscription::Partition(..) => true,
            };
            match ResponseError::try_from_code(topic.error_code) {
                _ if !is_wanted => {}
                Some(
                    error @ (ResponseError::InvalidTopicException
                    | ResponseError::TopicAuthorizationFailed),
                ) => return Err(KafkaError::from(error).about_topic(&name)),
                Some(_) => {}
                None => {
                    let indexes = topic.partitions.iter().map(|found| found.partition_index);
                    partitions
                        .extend(indexes.map(|index| TopicPartition::new(name.as_str(), index)));
                }
            }
        }
        partitions.sort();
        Ok(partitions)
    }

    pub(super) async fn maybe_commit(&mut self) -> Result<(), KafkaError> {
        let Some(time) = self.next_commit else {
            return Ok(());
        };
        if Instant::now() >= time {
            self.next_commit = self.config.auto_commit.map(|rest| Instant::now() + rest);
            self.commit().await?;
        }
        Ok(())
    }

    /// The offset at which the next owner of each partition continues. It lies past the transaction markers and aborted
    /// records that follow the last returned record, or the group's lag would never reach zero.
    fn offsets_to_commit(&self) -> Offsets {
        let buffered = self.received.iter();
        let first_buffered = BTreeMap::from_iter(
            buffered.filter_map(|it| Some((&*it.partition, it.first_unread()?))),
        );
        let offsets = self.positions.iter().filter_map(|(partition, position)| {
            let next = first_buffered.get(partition).copied().or(position.fetch);
            // Records beyond the end offset were fetched, but dropped.
            let next = next.min(Some(self.end_of(partition)));
            Some((
                partition.clone(),
                next.max(position.consumed).filter(|it| *it >= 0)?,
            ))
        });
        offsets.collect()
    }

    /// Commits the offsets of the returned records. Ignores the errors of a rebalance or of this member's eviction,
    /// because the next heartbeat handles both.
    pub(super) async fn commit(&mut self) -> Result<(), KafkaError> {
        let Some(membership) = self.membership.as_ref().filter(|_| self.has_joined) else {
            return Ok(());
        };
        let offsets = self.offsets_to_commit();
        if offsets.is_empty() {
            return Ok(());
        }
        let topics = Vec::from_iter(BTreeSet::from_iter(
            offsets.keys().map(|it| it.topic.as_str()),
        ));
        let about_topics = |error: KafkaError| error.about_topic(&topics.join(", "));
        let committer = membership.committer();
        // A commit for a deleted topic would be retried until it times out.
        self.check_not_deleted(offsets.keys()).await?;
        match self.cluster.commit(&committer, &offsets).await {
            Err(error) if error.is(ResponseError::RebalanceInProgress) => Ok(()),
            Err(error) if error.is(ResponseError::StaleMemberEpoch) => Ok(()),
            Err(error) if error.is_any(&EVICTED) => Ok(()),
            result => result.map_err(about_topics),
        }
    }

    pub(super) fn begin_fetches(&mut self) {
        let mut of_leader: BTreeMap<i32, Wanted> = BTreeMap::new();
        for (partition, position) in &self.positions {
            if let (Some(leader), Some(offset)) = (position.leader, position.fetch)
                && !self.busy.contains(&leader)
                && !self.is_beyond_end(partition, offset)
            {
                let wanted = of_leader.entry(leader).or_default();
                wanted.push((partition.clone(), offset));
            }
        }
        for (leader, mut wanted) in of_leader {
            wanted.sort_by_key(|(partition, _)| self.positions[partition].rank);
            self.busy.push(leader);
            let client = self.cluster.connection(leader);
            let (ids, config) = (self.topic_ids(&wanted), self.config.clone());
            self.in_flight.push(Box::pin(async move {
                Answer::Fetch(fetch::fetch(client, leader, wanted, ids, config).await)
            }));
        }
    }

    pub(super) fn settle(&mut self, answer: fetch::Answer) -> Result<(), KafkaError> {
        self.busy.retain(|leader| *leader != answer.leader);
        // The last of several partitions with records may have got only the remainder of `fetch.max.bytes`. It keeps its
        // place, or it could be the last in every response.
        let served = (answer.partitions.iter())
            .filter(|found| matches!(found.result, Ok((_, next)) if next > found.offset));
        let mut turns = served.count().saturating_sub(1).max(1);
        for found in answer.partitions {
            let end = self.end_of(&found.partition);
            let Some(position) = self.positions.get_mut(&found.partition) else {
                continue;
            };
            // The position has changed since the fetch was sent.
            if position.fetch != Some(found.offset) {
                continue;
            }
            match found.result {
                Ok((records, next_offset)) => {
                    if next_offset > found.offset && turns > 0 {
                        turns -= 1;
                        self.last_rank += 1;
                        position.rank = self.last_rank;
                    }
                    position.fetch = Some(next_offset);
                    if records.first_unread().is_some() {
                        self.received.push_back(Buffered {
                            partition: Arc::new(found.partition),
                            records,
                            end,
                        });
                    }
                }
                Err(error) if error.is(ResponseError::OffsetOutOfRange) => {
                    let place = match self.config.reset {
                        Reset::None => return Err(no_offset(&[found.partition])),
                        Reset::Earliest => "start",
                        Reset::Latest => "end",
                    };
                    warn(&format!(
                        "The log of {} does not have offset {}; continuing at its {place}.",
                        found.partition, found.offset
                    ));
                    // A partition is fetched only when all its earlier records have been returned.
                    position.consumed = position.fetch.take();
                    if self.ends.is_some() {
                        // The topic may have been recreated, which the lookup of the leader detects.
                        position.leader = None;
                    }
                }
                // It is retriable for a producer, but a reader would get the same answer again.
                Err(error) if error.is(ResponseError::CorruptMessage) => {
                    let text = format!(
                        "The batch at offset {} of {} is damaged on the broker. `highwater doctor` names the remedy.",
                        found.offset, found.partition
                    );
                    return Err(KafkaError::with_text(ResponseError::CorruptMessage, &text));
                }
                Err(error) if error.is_retriable => position.leader = None,
                Err(error) => return Err(error.about_topic(&found.partition.topic)),
            }
        }
        Ok(())
    }

    /// Commits, and leaves the group.
    ///
    /// # Errors
    /// When the coordinator does not answer in time, or rejects the commit. After a rejected commit the consumer still
    /// leaves the group.
    pub async fn close(self) -> Result<(), KafkaError> {
        let _wait = Wait::begin(WaitKind::Blocked);
        let closed = timeout(CLOSE_TIMEOUT, self.commit_and_leave()).await;
        closed.unwrap_or_else(|_| {
            let text = "Timed out waiting for the coordinator of the group while closing";
            Err(KafkaError::of_client("TimeoutException", text))
        })
    }

    pub(super) async fn commit_and_leave(mut self) -> Result<(), KafkaError> {
        let committed = self.hand_over().await;
        let left = match &self.membership {
            Some(membership) => membership.leave().await,
            None => Ok(()),
        };
        (committed.and(left)).map_err(|error| error.about_group(self.group()))
    }
}
