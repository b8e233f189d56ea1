//! Reads the schemas from the registry's topic, so that `produce` and `consume` need no second address or login.

use std::ops::ControlFlow;
use std::time::Duration;

use anyhow::{Error, Result, anyhow, ensure};
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use highwater_cluster_client::admin::{
    ClientProperties, Cluster, EARLIEST, KafkaError, LATEST, ResourceType, TopicPartition,
};
use highwater_cluster_client::outage::{Wait, WaitKind};
use highwater_contents::fetched::replay::{
    BY_TOPIC_ID, Leader, Position, READ_COMMITTED, Replay, ReplayError, Step, is_diverging,
};
use highwater_diagnosis::Client;
use highwater_storage::{BrokerId, LeaderEpoch, TopicId};
use highwater_subjects::{KEY_HEADER, Subjects, TOPIC, VALUE_HEADER};
use highwater_tool_basics::error::warn;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::fetch_response::PartitionData;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// The parts of a record that can have a schema, each with the header that can name it.
pub(crate) const FIELDS: [(&str, &str); 2] = [("key", KEY_HEADER), ("value", VALUE_HEADER)];
pub(crate) const UNREADABLE: &str = "Cannot read the schemas in the topic _schemas";
pub(crate) const NO_TOPIC: &str = "UnknownTopicOrPartitionException";
/// Enough for a failover, and less than a consumer group's session timeout.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(20);
const RETRY_BACKOFF: Duration = Duration::from_millis(100);
/// How often the metadata is asked whether a silent broker has left the cluster.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);
const OLDEST_FETCH: i16 = 4;
/// How often one reading may find that the topic has been truncated or compacted under it.
const MAX_RESTARTS: usize = 5;

/// What a broker's settings say about the built-in registry.
enum Registry {
    On,
    Off,
    /// It has no such setting, like Apache Kafka.
    Unsupported,
}

pub(crate) struct Schemas {
    cluster: Cluster,
    /// The longest wait without progress.
    timeout: Duration,
    /// Up to where `subjects` has the topic's records.
    position: Option<Position>,
    pub(crate) subjects: Subjects,
}

impl Schemas {
    pub(crate) fn new(servers: &str, properties: &ClientProperties) -> Result<Self, KafkaError> {
        Self::with_timeout(servers, properties, None)
    }

    pub(crate) fn with_timeout(
        servers: &str,
        properties: &ClientProperties,
        timeout: Option<Duration>,
    ) -> Result<Self, KafkaError> {
        let mut properties = properties.clone();
        if let Some(longer) = timeout.filter(|it| *it > DEFAULT_TIMEOUT) {
            let millis = i32::try_from(longer.as_millis()).unwrap_or(i32::MAX);
            properties.set("default.api.timeout.ms", &millis.to_string());
        }
        Ok(Schemas {
            cluster: Cluster::new(servers, &properties, Client::SCHEMA_READER)?,
            timeout: timeout.unwrap_or(DEFAULT_TIMEOUT),
            position: None,
            subjects: Subjects::default(),
        })
    }

    /// Whether any broker runs the built-in registry. Fails if none says so and one has not answered, unless its answer
    /// cannot matter: the brokers are Apache Kafka's, or there are no schemas that this client could read.
    pub(crate) async fn is_built_in(&self) -> Result<bool> {
        let nodes = self.in_time(self.cluster.nodes()).await?;
        let mut answers = FuturesUnordered::from_iter(nodes.iter().map(async |node| {
            let asked = self.unless_gone(node.id, self.registry_of(node.id));
            (node.id, self.in_time(asked).await)
        }));
        let (mut failure, mut is_supported) = (None, true);
        while let Some((id, answer)) = answers.next().await {
            match answer {
                Ok(Some(Registry::On)) => return Ok(true),
                Ok(Some(Registry::Unsupported)) => is_supported = false,
                Ok(Some(Registry::Off) | None) => {}
                Err(error) if is_refusal(&error) => return Err(error),
                Err(error) => failure = Some(error.context(format!("broker {id}"))),
            }
        }
        if !is_supported {
            return Ok(false);
        }
        let Some(failure) = failure else {
            if let Some(id) = self.fenced_broker().await? {
                warn(&format!(
                    "Broker {id} is down, and no other runs the schema registry. Printing bytes; add --decode for JSON."
                ));
            }
            return Ok(false);
        };
        match self.in_time(self.leader()).await {
            Err(error) if has_class(&error, NO_TOPIC) => Ok(false),
            Err(error) if is_denial(&error) => Err(error),
            _ => Err(failure),
        }
    }

    /// A broker that the metadata leaves out, and that may have written schemas.
    async fn fenced_broker(&self) -> Result<Option<i32>> {
        let described = self.in_time(async {
            self.leader().await?;
            self.cluster.describe(true).await
        });
        match Box::pin(described).await {
            Ok(cluster) => {
                let fenced = cluster.brokers.iter().find(|it| it.is_fenced);
                Ok(fenced.map(|it| it.broker_id.0))
            }
            Err(error) if has_class(&error, NO_TOPIC) || is_refusal(&error) => Ok(None),
            Err(error) => Err(error),
        }
    }

    async fn registry_of(&self, broker: i32) -> Result<Registry, KafkaError> {
        let names = [&*broker.to_string()];
        let configs = self
            .cluster
            .describe_configs(ResourceType::Broker, &names, false);
        let mut configs = configs.await?.into_iter().flatten();
        let found = configs.find(|it| &*it.name == "schema.registry.listeners");
        Ok(match found.map(|it| it.value.unwrap_or_default()) {
            None => Registry::Unsupported,
            Some(listeners) if listeners.is_empty() => Registry::Off,
            Some(_) => Registry::On,
        })
    }

    /// Drops the subjects and returns `true` if the topic is no longer the one that was read, because its ids may now
    /// mean other schemas. Any broker can tell, even while the topic has no leader.
    pub(crate) async fn forget_if_recreated(&mut self) -> Result<bool> {
        let Some(position) = self.position else {
            return Ok(false);
        };
        match self.in_time(self.leader()).await {
            Err(error) if has_class(&error, NO_TOPIC) => Ok(false),
            Err(error) => Err(error),
            Ok(leader) if leader.topic_id == position.leader.topic_id => Ok(false),
            Ok(_) => {
                (self.position, self.subjects) = Default::default();
                Ok(true)
            }
        }
    }

    /// Replays the new records of the topic, without creating it. Returns whether the subjects may have changed.
    pub(crate) async fn catch_up(&mut self) -> Result<bool> {
        let _wait = Wait::begin(WaitKind::Blocked);
        let (before, mut restarts) = (self.position, 0);
        let mut deadline = Instant::now() + self.timeout;
        loop {
            match Box::pin(self.attempt(&mut deadline)).await {
                Ok(true) => return Ok(self.position != before || restarts > 0),
                Ok(false) => {
                    (self.position, self.subjects) = Default::default();
                    restarts += 1;
                    ensure!(
                        restarts <= MAX_RESTARTS,
                        "it keeps being truncated or compacted while it is read"
                    );
                }
                Err(error) if !is_passing(&error) => return Err(error),
                Err(error) if Instant::now() + RETRY_BACKOFF >= deadline => {
                    return Err(error.context(self.timed_out()));
                }
                Err(_) => sleep(RETRY_BACKOFF).await,
            }
        }
    }

    /// Reads to the end from the present leader, and moves the `deadline` with each progress. Returns `false` if the
    /// log does not continue the subjects.
    async fn attempt(&mut self, deadline: &mut Instant) -> Result<bool> {
        let whole = timeout_at(*deadline, self.whole_replay()).await;
        let whole = whole.map_err(|_| self.timed_out())??;
        let mut step = self
            .position
            .map_or(Step::Fetch(whole), |it| whole.after(it));
        let mut has_warned = false;
        while let Step::Fetch(replay) = step {
            let fetched = self.in_time(self.fetch(replay.position)).await?;
            if is_diverging(&fetched) {
                return Ok(false);
            }
            check(fetched.error_code)?;
            step = replay.take(&fetched, |_, key, value| {
                if let Err(reason) = self.subjects.replay(key, Some(value))
                    && !std::mem::replace(&mut has_warned, true)
                {
                    warn(&format!("Skipped records of {TOPIC}: {reason}"));
                }
                ControlFlow::Continue(())
            })?;
            if let Step::Fetch(reached) | Step::Done(reached) = step {
                self.position = Some(reached.position);
            }
            *deadline = Instant::now() + self.timeout;
        }
        Ok(step != Step::StartOver)
    }

    /// Fails at once if there is no such topic.
    async fn leader(&self) -> Result<Leader, KafkaError> {
        let topic = first(self.cluster.metadata(Some(&[TOPIC])).await?.topics)?;
        check(topic.error_code)?;
        let partition = first(topic.partitions.iter().filter(|it| it.partition_index == 0))?;
        Ok(Leader {
            topic_id: TopicId(topic.topic_id),
            broker: Some(BrokerId(partition.leader_id.0)).filter(|it| it.0 >= 0),
            epoch: LeaderEpoch(partition.leader_epoch),
        })
    }

    async fn whole_replay(&self) -> Result<Replay, KafkaError> {
        let leader = self.leader().await?;
        let offset = async |timestamp| {
            let partition = [TopicPartition::new(TOPIC, 0)];
            let listed = self
                .cluster
                .list_offsets(partition, timestamp, READ_COMMITTED);
            first(Box::pin(listed).await?.into_values())?
        };
        let offsets = async { tokio::try_join!(offset(EARLIEST), offset(LATEST)) };
        let offsets = self.unless_gone(broker_of(leader)?, offsets).await?;
        let (start, end) = offsets.ok_or(ResponseError::LeaderNotAvailable)?;
        Ok(Replay::from_start(leader, start..end))
    }

    async fn fetch(&self, from: Position) -> Result<PartitionData, KafkaError> {
        let broker = broker_of(from.leader)?;
        let client = self.cluster.client(broker).await?;
        // Old clusters have no topic ids.
        let newest = BY_TOPIC_ID - i16::from(from.leader.topic_id.0.is_nil());
        loop {
            let call = client.call_within(OLDEST_FETCH..=newest, |it| from.fetch(TOPIC, it));
            let answer = self.unless_gone(broker, async { Ok(call.await?) }).await?;
            let (_, response) = answer.ok_or(ResponseError::LeaderNotAvailable)?;
            client.on_throttle(response.throttle_time_ms);
            KafkaError::check(response.error_code, None)?;
            let mut partitions = response.responses.into_iter().flat_map(|it| it.partitions);
            let data = partitions.next();
            // A throttled fetch is answered without partitions.
            if data.is_some() || response.throttle_time_ms == 0 {
                return first(data);
            }
        }
    }

    /// The answer of a broker, or `None` once it has left the cluster without giving one.
    async fn unless_gone<T>(
        &self,
        broker: i32,
        answer: impl Future<Output = Result<T, KafkaError>>,
    ) -> Result<Option<T>, KafkaError> {
        let gone = async {
            loop {
                sleep(WATCH_INTERVAL).await;
                if self.cluster.nodes().await?.iter().all(|it| it.id != broker) {
                    return Ok(None);
                }
            }
        };
        tokio::select! {
            biased;
            answer = Box::pin(answer) => answer.map(Some),
            gone = Box::pin(gone) => gone,
        }
    }

    async fn in_time<T>(&self, call: impl Future<Output = Result<T, KafkaError>>) -> Result<T> {
        let answer = timeout(self.timeout, Box::pin(call)).await;
        Ok(answer.map_err(|_| self.timed_out())??)
    }

    fn timed_out(&self) -> Error {
        anyhow!("timed out after {} ms", self.timeout.as_millis())
    }
}

fn check(code: i16) -> Result<(), KafkaError> {
    KafkaError::check(code, None).map_err(|error| error.about_topic(TOPIC))
}

fn broker_of(leader: Leader) -> Result<i32, KafkaError> {
    Ok(leader.broker.ok_or(ResponseError::LeaderNotAvailable)?.0)
}

/// The entry of a response about the topic, which a broker leaves out only while the topic has no leader yet.
fn first<T>(entries: impl IntoIterator<Item = T>) -> Result<T, KafkaError> {
    Ok(entries
        .into_iter()
        .next()
        .ok_or(ResponseError::LeaderNotAvailable)?)
}

/// Whether another attempt may succeed.
fn is_passing(error: &Error) -> bool {
    matches!(error.downcast_ref::<KafkaError>(), Some(it) if it.is_retriable && it.class != NO_TOPIC)
        || matches!(error.downcast_ref(), Some(ReplayError::NoRecords))
}

/// Whether a broker has answered, and would give the same answer again.
pub(crate) fn is_refusal(error: &Error) -> bool {
    let error = error.downcast_ref::<KafkaError>();
    error.is_some_and(|it| !it.is_retriable && it.class != "TimeoutException")
}

pub(crate) fn is_denial(it: &Error) -> bool {
    has_class(it, "ClusterAuthorizationException") || has_class(it, "TopicAuthorizationException")
}

/// Whether `error` is the Kafka exception with this name.
pub(crate) fn has_class(error: &Error, class: &str) -> bool {
    matches!(error.downcast_ref::<KafkaError>(), Some(it) if it.class == class)
}
