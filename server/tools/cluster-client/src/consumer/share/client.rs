//! [`ShareConsumer`] runs heartbeats, metadata requests and share sessions concurrently, so that an unresponsive node
//! does not block the others.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;
use std::sync::Arc;

use futures_util::future::LocalBoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use highwater_wire::client::requests;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::MetadataResponse;
use tokio::time::{Instant, sleep_until, timeout};

use super::PartitionId;
use super::acknowledgements::{Acknowledgement, Run, sort_out};
use super::config::ShareConsumerConfig;
use super::member::{self, Beat, Member};
use super::session::{Found, Request, Session};
use crate::admin::{ClientProperties, Cluster, KafkaError, TopicPartition};
use crate::consumer::client::{CLOSE_TIMEOUT, METADATA_INTERVAL};
use crate::consumer::{Received, records};
use crate::outage::{Wait, WaitKind};
use crate::warnings::warn;

/// A record that the consumer holds until the record is acknowledged, its lock expires, or the consumer closes.
#[derive(Debug, Clone)]
pub struct Delivery {
    pub received: Received,
    /// How often the record was delivered in its group, including this delivery.
    pub count: i16,
    /// The handle with which the record is acknowledged.
    pub receipt: Receipt,
}

/// Identifies a delivered record and the leader that delivered it.
#[derive(Debug, Clone, Copy)]
pub struct Receipt {
    leader: i32,
    partition: PartitionId,
    offset: i64,
}

enum Answer {
    Heartbeat(Beat),
    Metadata(Result<MetadataResponse, KafkaError>),
    Leader(i32, Request, Result<Vec<Found>, KafkaError>),
}

/// A member of a share group that reads one topic.
pub struct ShareConsumer {
    cluster: Rc<Cluster>,
    /// A separate client, so that heartbeats do not queue behind fetches.
    coordinators: Rc<Cluster>,
    config: ShareConsumerConfig,
    topic: String,
    member: Member,
    /// The leaders that are known, and have not failed since.
    leaders: BTreeMap<PartitionId, i32>,
    sessions: BTreeMap<i32, Session>,
    in_flight: FuturesUnordered<LocalBoxFuture<'static, Answer>>,
    /// The leaders with a request in flight.
    busy: BTreeSet<i32>,
    deliveries: VecDeque<Delivery>,
    /// Whether the topic's metadata was requested, which may auto-create the topic. The group is joined only after
    /// that.
    has_asked: bool,
    /// When the next heartbeat is due; `None` while a heartbeat is in flight.
    next_heartbeat: Option<Instant>,
    /// The earliest time for the next lookup of leaders; `None` while a lookup is in flight.
    next_look_up: Option<Instant>,
    /// The last error that was warned of, so that the warning is not repeated.
    told: Option<KafkaError>,
    /// Why a leader first refused an acknowledgement.
    refusal: Option<KafkaError>,
}

impl ShareConsumer {
    /// A consumer of a topic. Nothing is connected yet.
    ///
    /// # Errors
    /// When the addresses or the properties are wrong.
    pub fn connect(
        bootstrap_servers: &str,
        properties: &ClientProperties,
        client_id: &str,
        config: ShareConsumerConfig,
        topic: &str,
    ) -> Result<Self, KafkaError> {
        let cluster = || Cluster::new(bootstrap_servers, properties, client_id).map(Rc::new);
        Ok(ShareConsumer {
            cluster: cluster()?,
            coordinators: cluster()?,
            member: Member::new(&config.group),
            config,
            topic: topic.to_owned(),
            leaders: BTreeMap::new(),
            sessions: BTreeMap::new(),
            in_flight: FuturesUnordered::new(),
            busy: BTreeSet::new(),
            deliveries: VecDeque::new(),
            has_asked: false,
            next_heartbeat: Some(Instant::now()),
            next_look_up: Some(Instant::now()),
            told: None,
            refusal: None,
        })
    }

    /// Whether a fetched record is buffered, so that `next` need not wait.
    pub fn has_received(&self) -> bool {
        !self.deliveries.is_empty()
    }

    /// Limits all later fetches to `records` records, because a record that is fetched but not processed still uses up
    /// a delivery attempt.
    pub fn ask_for_at_most(&mut self, records: u64) {
        let records = i32::try_from(records).unwrap_or(i32::MAX);
        self.config.max_records = self.config.max_records.min(records.max(1));
    }

    /// The next record; `None` when there is none until the deadline. Nothing is lost when the future is dropped.
    ///
    /// # Errors
    /// When a request fails with an error that retrying cannot fix.
    pub async fn next(
        &mut self,
        deadline: Option<Instant>,
    ) -> Result<Option<Delivery>, KafkaError> {
        let mut idle = None;
        loop {
            if let Some(delivery) = self.deliveries.pop_front() {
                return Ok(Some(delivery));
            }
            if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                return Ok(None);
            }
            idle.get_or_insert_with(|| Wait::begin(WaitKind::Idle));
            let wake = [self.beat(), self.look_up(), deadline];
            let wake = wake.into_iter().flatten().min();
            self.ask_leaders(self.member.assigned.clone());
            let wake = wake.unwrap_or_else(|| Instant::now() + METADATA_INTERVAL);
            tokio::select! {
                biased;
                Some(answer) = self.in_flight.next() => self.settle(answer)?,
                () = sleep_until(wake) => {}
            }
        }
    }

    /// Acknowledges a record. The acknowledgement is sent with the next fetch or on closing, and a failure is reported
    /// as a warning.
    pub fn acknowledge(&mut self, receipt: Receipt, acknowledgement: Acknowledgement) {
        let run = Run {
            first: receipt.offset,
            last: receipt.offset,
            type_: acknowledgement as i8,
        };
        let session = self.sessions.entry(receipt.leader).or_default();
        session.acknowledge(receipt.partition, run);
    }

    /// Starts a heartbeat if one is due. Otherwise returns when the next one is due.
    fn beat(&mut self) -> Option<Instant> {
        let due = self.next_heartbeat.filter(|_| self.has_asked)?;
        if Instant::now() < due {
            return Some(due);
        }
        self.next_heartbeat = None;
        let cluster = Rc::clone(&self.coordinators);
        let request = self.member.heartbeat(&self.topic);
        self.in_flight.push(Box::pin(async move {
            Answer::Heartbeat(member::send(&cluster, &request).await)
        }));
        None
    }

    /// Starts a lookup if a leader is missing. If the lookup is not due yet, returns when it will be.
    fn look_up(&mut self) -> Option<Instant> {
        let mut assigned = self.member.assigned.iter();
        let is_needed = !self.has_asked || assigned.any(|it| !self.leaders.contains_key(it));
        let due = self.next_look_up.filter(|_| is_needed)?;
        if Instant::now() < due {
            return Some(due);
        }
        self.next_look_up = None;
        let cluster = Rc::clone(&self.cluster);
        let request = requests::metadata(Some(&[&self.topic]))
            .with_allow_auto_topic_creation(!self.has_asked);
        self.in_flight.push(Box::pin(async move {
            Answer::Metadata(cluster.try_metadata(&request).await)
        }));
        None
    }

    /// Sends the next request of each idle share session. Closes the sessions that have none of `partitions`.
    fn ask_leaders(&mut self, partitions: BTreeSet<PartitionId>) {
        let mut of_leader: BTreeMap<i32, BTreeSet<PartitionId>> = BTreeMap::new();
        for partition in partitions {
            if let Some(leader) = self.leaders.get(&partition) {
                of_leader.entry(*leader).or_default().insert(partition);
                self.sessions.entry(*leader).or_default();
            }
        }
        for (&leader, session) in &mut self.sessions {
            if self.busy.contains(&leader) {
                continue;
            }
            let Some(request) = session.next(of_leader.remove(&leader).unwrap_or_default()) else {
                continue;
            };
            self.busy.insert(leader);
            let cluster = Rc::clone(&self.cluster);
            let (member_id, config) = (self.member.id.clone(), self.config.clone());
            self.in_flight.push(Box::pin(async move {
                let result = match cluster.client(leader).await {
                    Ok(client) => request.send(&client, member_id, &config).await,
                    Err(error) => Err(error),
                };
                Answer::Leader(leader, request, result)
            }));
        }
    }

    /// Handles a response. Fails only on a non-retriable error.
    fn settle(&mut self, answer: Answer) -> Result<(), KafkaError> {
        let after_backoff = Instant::now() + self.config.retry_backoff;
        let result = match answer {
            Answer::Heartbeat(beat) => {
                self.next_heartbeat = Some(after_backoff);
                let interval = self.member.on_beat(beat);
                interval.map(|interval| self.next_heartbeat = Some(Instant::now() + interval))
            }
            Answer::Metadata(response) => {
                self.next_look_up = Some(after_backoff);
                response.and_then(|response| self.on_metadata(&response))
            }
            Answer::Leader(leader, request, result) => {
                self.busy.remove(&leader);
                self.on_leader(leader, &request, result)
            }
        };
        result.or_else(|error| self.bear(error))
    }

    /// Returns `error` if retrying cannot fix it. Otherwise warns if the error is unusual: a failed connection, an
    /// unknown server error, or no free share session.
    fn bear(&mut self, error: KafkaError) -> Result<(), KafkaError> {
        use ResponseError::*;
        let is_notable = match error.kind() {
            // Apache Kafka answers UNKNOWN_SERVER_ERROR also for a partition that has no state yet.
            Some(UnknownServerError | ShareSessionLimitReached) => true,
            Some(ShareSessionNotFound | InvalidShareSessionEpoch) => false,
            // CORRUPT_MESSAGE is retriable for a producer, but a reader would get the same bytes again.
            kind if error.is_retriable && kind != Some(CorruptMessage) => kind.is_none(),
            _ => {
                let error = error.about_group(&self.config.group);
                return Err(error.about_topic(&self.topic));
            }
        };
        // Only the class is compared: with several nodes down, the messages would alternate and each would be printed
        // again.
        let is_told = |told: &KafkaError| told.class == error.class;
        if is_notable && !self.told.as_ref().is_some_and(is_told) {
            let text = error.message.trim_end_matches('.');
            warn(&format!("{text}; trying again"));
            self.told = Some(error);
        }
        Ok(())
    }

    fn on_metadata(&mut self, response: &MetadataResponse) -> Result<(), KafkaError> {
        self.has_asked = true;
        self.leaders.clear();
        for topic in &response.topics {
            KafkaError::check(topic.error_code, None)?;
            let led = topic.partitions.iter().filter(|it| it.leader_id.0 >= 0);
            self.leaders
                .extend(led.map(|it| ((topic.topic_id, it.partition_index), it.leader_id.0)));
        }
        Ok(())
    }

    fn on_leader(
        &mut self,
        leader: i32,
        request: &Request,
        result: Result<Vec<Found>, KafkaError>,
    ) -> Result<(), KafkaError> {
        let partitions = result.inspect_err(|error| {
            self.sessions.remove(&leader);
            self.leaders.retain(|_, known| *known != leader);
            for partition in request.acknowledged() {
                self.tell_unacknowledged(partition, error);
            }
        })?;
        let mut result = Ok(());
        for found in partitions {
            let partition = found.partition;
            if let Err(error) = self.on_partition(leader, found) {
                self.leaders.remove(&partition);
                result = result.and(self.bear(error));
            }
        }
        result
    }

    fn on_partition(&mut self, leader: i32, found: Found) -> Result<(), KafkaError> {
        let partition = found.partition;
        if let Err(error) = &found.acknowledged {
            self.tell_unacknowledged(partition, error);
            self.refusal.get_or_insert_with(|| error.clone());
        }
        let (bytes, acquired) = found.fetched?;
        let name = Arc::new(TopicPartition::new(self.topic.as_str(), partition.1));
        // The leader has left aborted transactions out, if the group's isolation level says so.
        let records = records::read(&bytes, 0, &[]).and_then(|(records, _)| records.collect());
        let records = records.map_err(|error| records::corrupt(&name, &error))?;
        let (own, gaps) = sort_out(records, &acquired);
        let session = self.sessions.entry(leader).or_default();
        for gap in gaps {
            session.acknowledge(partition, gap);
        }
        for (fetched, count) in own {
            self.told = None;
            let offset = fetched.record.offset;
            self.deliveries.push_back(Delivery {
                received: Received {
                    partition: Arc::clone(&name),
                    fetched,
                },
                count,
                receipt: Receipt {
                    leader,
                    partition,
                    offset,
                },
            });
        }
        Ok(())
    }

    fn tell_unacknowledged(&self, (_, index): PartitionId, error: &KafkaError) {
        let topic = &self.topic;
        warn(&format!(
            "Records of {topic}-{index} may be delivered again, because their acknowledgement failed: {error}"
        ));
    }

    /// Sends the last acknowledgements, releases all other records that were fetched, and leaves the group.
    ///
    /// # Errors
    /// When a leader has ever refused an acknowledgement, a node returns a non-retriable error, or the coordinator or a
    /// leader does not answer in time.
    pub async fn close(mut self) -> Result<(), KafkaError> {
        let closing = async {
            let mut result = Ok(());
            self.ask_leaders(BTreeSet::new());
            while let Some(answer) = self.in_flight.next().await {
                result = result.and(self.settle(answer));
                self.ask_leaders(BTreeSet::new());
            }
            result.and(self.member.leave(&self.coordinators).await)?;
            self.refusal.take().map_or(Ok(()), Err)
        };
        timeout(CLOSE_TIMEOUT, closing).await.unwrap_or_else(|_| {
            let text = "Timed out waiting for the brokers while closing";
            Err(KafkaError::of_client("TimeoutException", text))
        })
    }
}
