//! One client's connections and its own, possibly stale, view of the metadata.

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use highwater_wire::client::{Backoff, ClientConfig, ClientError};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{MetadataRequest, MetadataResponse};
use kafka_protocol::protocol::Request;
use simulation_machine::now_ms;

use super::context::Context;
use super::topics::{Partition, PartitionId, Topic};
use crate::history::Answer;
use crate::plan::one_of;
use crate::{plan, story};

/// The time that brokers are given in requests. Connections wait a little longer.
pub(super) const TIMEOUT_MS: i32 = 3000;
pub(super) const RETRY_BACKOFF: Duration = Duration::from_millis(300);
/// How far a node's time of day may be ahead of the clients'.
const MAX_CLOCK_SKEW_MS: i64 = 60_000;
const METADATA_MAX_AGE_MS: u64 = 10_000;

/// For a time or a size in a request: now and then one that no client would choose.
pub(super) fn usual_or_odd(rng: &mut Rng, usual: i32) -> i32 {
    match rng.u8(..12) {
        0 => one_of(rng, &[0, 1, -1, i32::MIN, i32::MAX]),
        _ => usual,
    }
}

/// Why an operation did not succeed.
#[derive(Debug, Clone)]
pub(super) enum Failure {
    Error(ResponseError),
    NoAnswer(ClientError),
}

impl Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::Error(error) => write!(f, "{error:?}"),
            Failure::NoAnswer(ClientError::Connect { .. }) => f.write_str("no connection"),
            Failure::NoAnswer(ClientError::TimedOut { .. }) => f.write_str("no answer in time"),
            Failure::NoAnswer(_) => f.write_str("connection lost"),
        }
    }
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Self {
        if !error.is_retriable() {
            story::fail("brokers keep to the protocol", error);
        }
        Failure::NoAnswer(error)
    }
}

pub(super) type Outcome<T> = Result<T, Failure>;

pub(super) fn check(error_code: i16) -> Outcome<()> {
    ResponseError::try_from_code(error_code).map_or(Ok(()), |error| Err(Failure::Error(error)))
}

/// Ends the seed on an error that Kafka's clients would throw at the application.
pub(super) fn expect_retriable(failure: &Failure, operation: impl Display) {
    if matches!(failure, Failure::Error(error) if !error.is_retriable() || *error == ResponseError::CorruptMessage)
    {
        story::fail(
            "faults cause only retriable errors",
            format_args!("{operation}: {failure}"),
        );
    }
}

pub(super) struct Client {
    pub(super) context: Arc<Context>,
    pub(super) rng: Rng,
    name: String,
    /// To each address that a broker can have.
    connections: BTreeMap<IpAddr, highwater_wire::client::Client>,
    partitions: BTreeMap<PartitionId, Partition>,
    uses_topic: fn(&Topic) -> bool,
    /// The broker that gets the requests which any can answer.
    contact: i32,
    refreshed_ms: Option<u64>,
    is_stale: bool,
    /// How long metadata is kept in spite of errors.
    pub(super) metadata_min_age_ms: u64,
}

impl Client {
    pub(super) fn new(context: &Arc<Context>, name: impl Into<String>) -> Self {
        let name = name.into();
        let mut rng = simulation_machine::rng();
        let config = Arc::new(ClientConfig {
            // Patient clients still hear what a broker answers after a pause.
            request_timeout: Duration::from_millis(one_of(&mut rng, &[3500, 3500, 8000])),
            connection_setup_timeout: Duration::from_secs(1),
            reconnect_backoff: Backoff::new(Duration::from_millis(200), RETRY_BACKOFF),
            ..ClientConfig::named(name.clone())
        });
        let connect = |ip: IpAddr| {
            highwater_wire::client::Client::new(
                ip.to_string(),
                plan::CLIENT_PORT,
                Arc::clone(&config),
            )
        };
        Client {
            context: Arc::clone(context),
            name,
            connections: context
                .brokers
                .iter()
                .flat_map(|&id| plan::ips(id))
                .map(|ip| (ip, connect(ip)))
                .collect(),
            partitions: BTreeMap::new(),
            uses_topic: |topic| !topic.is_transactional,
            contact: one_of(&mut rng, &context.brokers),
            refreshed_ms: None,
            is_stale: false,
            metadata_min_age_ms: 600,
            rng,
        }
    }

    /// Chooses the topics whose partitions it lists. The default is those without transactions.
    pub(super) fn with_topics(self, uses_topic: fn(&Topic) -> bool) -> Self {
        Client { uses_topic, ..self }
    }

    /// Counts an operation and writes its line of the story.
    pub(super) fn report<T: Display>(
        &self,
        operation: &'static str,
        details: impl Display,
        outcome: &Outcome<T>,
    ) {
        story::count(story::Kind::Operation, operation);
        let outcome: &dyn Display = match outcome {
            Ok(result) => result,
            Err(failure) => failure,
        };
        tracing::info!("{}: {operation} {details}: {outcome}", self.name);
    }

    /// Waits for a random time of at most `max_ms`.
    pub(super) async fn idle(&mut self, max_ms: u64) {
        let max_ms = max_ms * self.context.slowness;
        self.context.idle(self.rng.u64(1..=max_ms)).await;
    }

    pub(super) fn connection(&self, broker: i32) -> &highwater_wire::client::Client {
        &self.connections[&plan::ip(broker)]
    }

    pub(super) async fn call<R: Request>(
        &self,
        broker: i32,
        request: &R,
    ) -> Outcome<(R::Response, Answer)> {
        let asked_ms = now_ms();
        let response = Box::pin(self.connection(broker).call(request)).await?;
        Ok((response, self.answer(broker, asked_ms)))
    }

    pub(super) async fn call_in<R: Request + Clone>(
        &self,
        version: i16,
        broker: i32,
        request: &R,
    ) -> Outcome<(R::Response, Answer)> {
        let asked_ms = now_ms();
        let call = self
            .connection(broker)
            .call_within(version..=version, |_| request.clone());
        let (_, response) = Box::pin(call).await?;
        Ok((response, self.answer(broker, asked_ms)))
    }

    pub(super) fn answer(&self, broker: i32, asked_ms: u64) -> Answer {
        Answer {
            broker,
            leader_epoch: None,
            started_ms: self.context.exposure.started_ms(broker),
            asked_ms,
            answered_ms: now_ms(),
            max_wall_ms: max_wall_ms(),
        }
    }

    pub(super) async fn call_any<R: Request>(
        &mut self,
        request: &R,
    ) -> Outcome<(R::Response, Answer)> {
        let outcome = self.call(self.contact, request).await;
        if outcome.is_err() || self.rng.u32(..3) == 0 {
            let others: Vec<_> = self
                .context
                .brokers
                .iter()
                .filter(|id| **id != self.contact)
                .collect();
            self.contact = *one_of(&mut self.rng, &others);
        }
        outcome
    }

    /// Asks any broker and reports the outcome. `result` finds it in the response.
    pub(super) async fn administer<R: Request>(
        &mut self,
        operation: &'static str,
        details: &str,
        request: &R,
        result: impl FnOnce(&R::Response) -> Outcome<()>,
    ) -> Outcome<(R::Response, Answer)> {
        let outcome = self
            .call_any(request)
            .await
            .and_then(|answered| result(&answered.0).map(|()| answered));
        self.report(
            operation,
            details,
            &outcome
                .as_ref()
                .map(|(_, answer)| answer)
                .map_err(Failure::clone),
        );
        outcome
    }

    pub(super) fn mark_stale(&mut self) {
        self.is_stale = true;
    }

    /// The known partitions, after a refresh if one is due.
    pub(super) async fn partitions(&mut self) -> Vec<Partition> {
        let max_age_ms = if self.is_stale {
            self.metadata_min_age_ms
        } else {
            METADATA_MAX_AGE_MS
        };
        if self
            .refreshed_ms
            .is_none_or(|ms| now_ms() - ms >= max_age_ms)
        {
            self.refresh().await;
        }
        self.partitions
            .values()
            .filter(|partition| (self.uses_topic)(&partition.topic))
            .cloned()
            .collect()
    }

    pub(super) async fn led_partitions(&mut self) -> Vec<Partition> {
        let mut partitions = self.partitions().await;
        partitions.retain(|partition| partition.leader >= 0);
        partitions
    }

    pub(super) async fn any_partition(
        &mut self,
        is_wanted: impl Fn(&Partition) -> bool,
    ) -> Option<Partition> {
        let mut partitions = self.partitions().await;
        partitions.retain(is_wanted);
        self.rng.choice(partitions)
    }

    pub(super) async fn refresh(&mut self) -> Option<MetadataResponse> {
        let (broker, request) = (self.contact, MetadataRequest::default().with_topics(None));
        match self.call_any(&request).await {
            Ok((response, answer)) => {
                self.update(&response, answer);
                Some(response)
            }
            Err(failure) => {
                tracing::info!("{}: metadata at {broker}: {failure}", self.name);
                None
            }
        }
    }

    fn update(&mut self, response: &MetadataResponse, answer: Answer) {
        let mut previous = std::mem::take(&mut self.partitions);
        let mut listed_topics = 0;
        for listed in response.topics.iter().filter(|topic| topic.error_code == 0) {
            let Some(topic) = listed
                .name
                .as_ref()
                .and_then(|name| self.context.topic(name))
            else {
                continue;
            };
            listed_topics += 1;
            self.context.cluster.lock().on_topic(
                listed.topic_id,
                topic.name,
                listed.partitions.len(),
                answer,
            );
            for partition in &listed.partitions {
                let new = Partition {
                    topic: Arc::clone(topic),
                    topic_id: listed.topic_id,
                    index: partition.partition_index,
                    leader: partition.leader_id.0,
                    leader_epoch: partition.leader_epoch,
                    replicas: partition.replica_nodes.iter().map(|id| id.0).collect(),
                };
                // As Kafka's clients, never go back to an older leader epoch.
                let newer = previous
                    .remove(&new.id())
                    .filter(|old| old.leader_epoch > new.leader_epoch);
                self.partitions.insert(new.id(), newer.unwrap_or(new));
            }
        }
        self.refreshed_ms = Some(answer.answered_ms);
        self.is_stale = listed_topics < self.context.topics.len()
            || self
                .partitions
                .values()
                .any(|partition| partition.leader < 0);
    }
}

/// The latest time of day that any broker can have seen by now.
pub(super) fn max_wall_ms() -> i64 {
    highwater_host::clock::now_ms() + MAX_CLOCK_SKEW_MS
}
