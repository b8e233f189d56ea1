//! Topics that are made because somebody asks for them: `auto.create.topics.enable`, Kafka's internal topics, and those
//! of Streams groups.

mod failures;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use highwater_config::{DynamicConfig, InitialTopic};
use highwater_controller::metadata::MetadataPublisher;
use highwater_host::{clock, task};
use highwater_replication::cluster::lowered::Wanted;
use highwater_replication::runtime::outage::CONTROLLER_WAIT;
use highwater_storage::tags::WANTED_TAG;
use highwater_wire::kafka_names::error_text;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::create_topics_response::CreatableTopicResult;
use kafka_protocol::messages::{CreateTopicsRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use self::failures::Failures;
use super::controller_channel::{ChannelError, ControllerChannel};
use super::internal_topics::{ClusterSize, InternalTopic};

/// How long the controller may take, as in Kafka.
const TIMEOUT_MS: i32 = 30_000;

/// Half of the time for which a diagnosis tells that the controller has refused a topic.
const REFUSAL_REST: Duration = Duration::from_secs(150);

/// While this many topics are being made, no more are begun that come with their own description.
const MAX_IN_FLIGHT: usize = 10_000;

/// How many topics that come with their own description are held back after a failure.
const MAX_FAILURES: usize = 10_000;

/// How many refusals are kept, which is as many problems as a diagnosis has. Any client can cause them, and no budget
/// counts their memory.
const MAX_REFUSALS: usize = 1024;

#[derive(Debug, Clone, thiserror::Error)]
pub enum AutoTopicError {
    /// The controller did not answer.
    #[error(transparent)]
    Channel(#[from] ChannelError),
    /// The controller does not make the topic.
    #[error("{0}")]
    Refused(String),
}

/// Has the controller make topics on demand, each once at a time.
#[derive(Debug, Clone)]
pub struct AutoTopicCreation {
    channel: ControllerChannel,
    config: Arc<DynamicConfig>,
    cluster: ClusterSize,
    metadata: Arc<MetadataPublisher>,
    in_flight: Arc<Mutex<HashMap<String, InFlight>>>,
    failures: Arc<Mutex<Failures<MAX_FAILURES>>>,
    /// Of all creations, for a diagnosis. They hold nothing back.
    refusals: Arc<Mutex<Failures<MAX_REFUSALS>>>,
}

type Results = Result<Vec<CreatableTopicResult>, ChannelError>;

/// A creation that has begun.
#[derive(Debug, Clone)]
struct InFlight {
    /// Changes when the creation has ended, to the topics that it has made.
    ended: watch::Receiver<HashSet<String>>,
    deadline: Instant,
}

impl AutoTopicCreation {
    /// Creation over `channel`, with the defaults of `config`. The brokers in `metadata` decide the replication factor
    /// of internal topics where none is configured.
    pub fn new(
        channel: ControllerChannel,
        config: Arc<DynamicConfig>,
        metadata: Arc<MetadataPublisher>,
    ) -> Self {
        Self {
            channel,
            config,
            cluster: ClusterSize::new(Arc::clone(&metadata)),
            metadata,
            in_flight: Arc::default(),
            failures: Arc::default(),
            refusals: Arc::default(),
        }
    }

    /// Begins at once to make those of the topics that are not being made already. Failures are logged. The future
    /// completes when each topic is in this node's metadata, was refused, or takes too long. It gives those that were
    /// made on demand: the controller may have had a topic that this node's metadata lacked.
    pub fn create_and_wait(&self, names: &[&str]) -> impl Future<Output = Vec<String>> + use<> {
        let creations = self.begin(names, |this, new| async move { this.create(&new).await });
        let names = Vec::from_iter(names.iter().map(|&name| name.to_owned()));
        async move {
            let mut made = Vec::new();
            for (name, mut creation) in names.into_iter().zip(creations) {
                // The caller finds the outcome in the metadata.
                let _ = timeout_at(creation.deadline, creation.ended.changed()).await;
                if creation.ended.borrow().contains(&name) {
                    made.push(name);
                }
            }
            made
        }
    }

    /// Whether [`create_described`](Self::create_described) is of use for this topic now: it is not being made, and has
    /// not just failed.
    pub fn is_due(&self, name: &str) -> bool {
        let in_flight = self.in_flight.lock();
        let is_free = in_flight.len() < MAX_IN_FLIGHT && !in_flight.contains_key(name);
        drop(in_flight);
        is_free && !self.failures.lock().holds_back(name, clock::now())
    }

    /// Begins to make topics as they are described, and does not wait. A replication factor of -1 is the default, as
    /// for any topic that is made on demand. A topic that fails is not [due](Self::is_due) for `rest`, and has its
    /// [error](Self::last_error) for twice as long.
    pub fn create_described(&self, mut topics: Vec<CreatableTopic>, rest: Duration) {
        let (_, default) = self.default_counts();
        for topic in topics.iter_mut().filter(|it| it.replication_factor == -1) {
            topic.replication_factor = default;
        }
        let names = Vec::from_iter(topics.iter().map(|topic| topic.name.to_string()));
        let names = Vec::from_iter(names.iter().map(String::as_str));
        self.begin(&names, move |this, new| async move {
            let is_new = HashSet::<&str>::from_iter(new.iter().map(String::as_str));
            topics.retain(|topic| is_new.contains(topic.name.as_str()));
            let results = this.send(topics).await;
            let (now, mut failures) = (clock::now(), this.failures.lock());
            match &results {
                Ok(results) => results.iter().for_each(|result| {
                    failures.note(&result.name, refusal(result).as_deref(), now, rest);
                }),
                Err(error) => new.iter().for_each(|name| {
                    failures.note(name, Some(&error.to_string()), now, rest);
                }),
            }
            results
        });
    }

    /// Why [`create_described`](Self::create_described) has lately failed for this topic.
    pub fn last_error(&self, name: &str) -> Option<Arc<str>> {
        self.failures.lock().reason(name, clock::now())
    }

    /// Why the controller has lately refused to make this topic on demand.
    pub fn last_refusal(&self, name: &str) -> Option<Arc<str>> {
        self.refusals.lock().reason(name, clock::now())
    }

    /// Has `create` make those of the topics that are not being made yet.
    fn begin<F>(
        &self,
        names: &[&str],
        create: impl FnOnce(Self, Arc<[String]>) -> F,
    ) -> Vec<InFlight>
    where
        F: Future<Output = Results> + Send + 'static,
    {
        let (running, ended) = watch::channel(HashSet::new());
        // Counted from the creation's start, so that a controller that is away does not delay every request.
        let deadline = clock::now() + CONTROLLER_WAIT;
        let own = InFlight { ended, deadline };
        let (mut new, mut creations) = (Vec::new(), Vec::new());
        let mut in_flight = self.in_flight.lock();
        for &name in names {
            let creation = in_flight.entry(name.to_owned()).or_insert_with(|| {
                new.push(name.to_owned());
                own.clone()
            });
            creations.push(creation.clone());
        }
        drop(in_flight);
        if !new.is_empty() {
            let (this, new) = (self.clone(), Arc::from(new));
            let creation = create(self.clone(), Arc::clone(&new));
            task::spawn(async move {
                running.send_replace(this.complete(&new, creation.await, deadline).await);
            });
        }
        creations
    }

    /// Ends a creation, and returns the topics that it has made.
    async fn complete(
        &self,
        names: &[String],
        results: Results,
        deadline: Instant,
    ) -> HashSet<String> {
        let mut results = results.unwrap_or_else(|error| {
            tracing::warn!(topics = ?names, %error, "automatic topic creation failed");
            Vec::new()
        });
        results.iter().for_each(log_result);
        results.retain(|result| refusal(result).is_none());
        self.until_arrived(&results, deadline).await;
        let mut in_flight = self.in_flight.lock();
        for name in names {
            in_flight.remove(name);
        }
        let made = results.iter().filter(|result| result.error_code == 0);
        made.map(|result| result.name.to_string()).collect()
    }

    async fn until_arrived(&self, results: &[CreatableTopicResult], deadline: Instant) {
        // The controller's answer can overtake its records. A topic that is deleted at once may never be seen.
        let arrived = self.metadata.wait_for(|image| {
            results
                .iter()
                .all(|topic| image.topic(&topic.name).is_some())
        });
        let _ = timeout_at(deadline, arrived).await;
    }

    /// Makes a topic and waits until it is there, or was there already.
    ///
    /// # Errors
    /// When the controller does not answer, or does not make it.
    pub async fn ensure(&self, name: &str) -> Result<(), AutoTopicError> {
        self.ensure_with(name, &[]).await
    }

    /// As [`ensure`](Self::ensure); a topic that is made gets `settings`, unless it is described with others.
    pub(crate) async fn ensure_with(
        &self,
        name: &str,
        settings: &[(&'static str, &'static str)],
    ) -> Result<(), AutoTopicError> {
        let mut topic = self.described(name).await;
        for &(key, value) in settings {
            if topic.configs.iter().all(|own| own.name.as_str() != key) {
                let setting = CreatableTopicConfig::default()
                    .with_name(key.into())
                    .with_value(Some(value.into()));
                topic.configs.push(setting);
            }
        }
        let results = self.send(vec![topic]).await?;
        match results.iter().find_map(refusal) {
            Some(refusal) => Err(AutoTopicError::Refused(refusal)),
            None => {
                self.until_arrived(&results, clock::now() + CONTROLLER_WAIT)
                    .await;
                Ok(())
            }
        }
    }

    /// `num.partitions` and `default.replication.factor` where this broker sets them. Otherwise -1, which asks for the
    /// controller's.
    fn default_counts(&self) -> (i32, i16) {
        let (config, given) = (self.config.current(), self.config.static_config().entries());
        let own = |key: &str, value: i32| if given.contains_key(key) { value } else { -1 };
        let factor = own(
            "default.replication.factor",
            config.default_replication_factor,
        );
        (
            own("num.partitions", config.num_partitions),
            i16::try_from(factor).unwrap_or(i16::MAX),
        )
    }

    /// A topic as it is made without being described: Kafka's internal ones by their own settings, others by the
    /// [defaults](Self::default_counts). An entry of `create.topics` comes first, since a client may ask before the start has created it.
    async fn described(&self, name: &str) -> CreatableTopic {
        let (config, given) = (self.config.current(), self.config.static_config());
        let mut entries = given.initial_topics().iter();
        if let Some(mut entry) = entries.find(|entry| entry.name == name).cloned() {
            // An optional entry must not keep a client from its topic for want of brokers.
            let brokers = self.cluster.settled(&config);
            let brokers = brokers.and_then(|count| i16::try_from(count).ok());
            if let Some(brokers) = brokers.filter(|it| entry.is_optional() && *it < entry.replicas)
            {
                tracing::warn!(
                    "{}",
                    entry.refusal(format!(
                        "a client has requested the topic, so it is created now with only {brokers} replica(s), \
                         and gets the others when more brokers join"
                    ))
                );
                let wanted = Wanted {
                    replicas: entry.replicas.unsigned_abs().into(),
                    min_isr: 1,
                    is_set: true,
                };
                entry.replicas = brokers;
                return lowered_from(creatable(&entry), wanted);
            }
            return creatable(&entry);
        }
        let topic = CreatableTopic::default().with_name(TopicName(name.to_owned().into()));
        let Some(internal) = InternalTopic::named(name, &self.config) else {
            let (partitions, factor) = self.default_counts();
            return topic
                .with_num_partitions(partitions)
                .with_replication_factor(factor);
        };
        let factor = match internal.configured_factor(&self.config) {
            Some(factor) => factor,
            None => self.cluster.replication_factor(&self.config).await,
        };
        let topic = match internal.wanted_beyond(&self.config, factor) {
            Some(wanted) => lowered_from(topic, wanted),
            None => topic,
        };
        let configs = internal.configs(&self.config, factor).into_iter();
        let configs = configs.map(|(key, value)| {
            CreatableTopicConfig::default()
                .with_name(StrBytes::from_static_str(key))
                .with_value(Some(StrBytes::from_string(value)))
        });
        topic
            .with_num_partitions(internal.partitions(&self.config))
            .with_replication_factor(factor)
            .with_configs(configs.collect())
    }

    async fn create(&self, names: &[String]) -> Results {
        let mut topics = Vec::with_capacity(names.len());
        for name in names {
            topics.push(self.described(name).await);
        }
        self.send(topics).await
    }

    async fn send(&self, topics: Vec<CreatableTopic>) -> Results {
        let request = CreateTopicsRequest::default()
            .with_topics(topics)
            .with_timeout_ms(TIMEOUT_MS);
        let results = self.channel.call(&request).await?.topics;
        for result in &results {
            let (reason, now) = (refusal(result), clock::now());
            (self.refusals.lock()).note(&result.name, reason.as_deref(), now, REFUSAL_REST);
        }
        Ok(results)
    }
}

/// An entry of `create.topics` as a request has it.
pub fn creatable(topic: &InitialTopic) -> CreatableTopic {
    let configs = topic.settings.iter().map(|(key, value)| {
        CreatableTopicConfig::default()
            .with_name(key.clone().into())
            .with_value(Some(value.clone().into()))
    });
    CreatableTopic::default()
        .with_name(TopicName(topic.name.clone().into()))
        .with_num_partitions(topic.partitions)
        .with_replication_factor(topic.replicas)
        .with_configs(configs.collect())
}

/// Asks the controller to raise `topic` to what is `wanted` when there are enough brokers.
fn lowered_from(topic: CreatableTopic, wanted: Wanted) -> CreatableTopic {
    topic.with_unknown_tagged_field(WANTED_TAG, wanted.to_string().into())
}

/// Why a topic is not there; `None` when it is.
fn refusal(result: &CreatableTopicResult) -> Option<String> {
    let (code, message) = (result.error_code, result.error_message.as_deref());
    let is_there = code == 0 || code == ResponseError::TopicAlreadyExists.code();
    (!is_there).then(|| message.map_or_else(|| error_text(code), str::to_owned))
}

fn log_result(result: &CreatableTopicResult) {
    let topic = result.name.as_str();
    match refusal(result) {
        None if result.error_code == 0 => {
            tracing::info!(topic, topic_id = %result.topic_id, partitions = result.num_partitions, "created topic on demand");
        }
        None => {}
        Some(error) => tracing::warn!(topic, error, "automatic topic creation failed"),
    }
}
