//! What `produce` finds out about its topic before the first record.

use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use highwater_cluster_client::admin::{Cluster, ResourceType, requests};
use highwater_cluster_client::producer::Producer;
use highwater_contents::json_lines::Target;
use highwater_diagnosis::Client;
use highwater_diagnosis::text::duration;
use highwater_host::clock::now_ms;
use highwater_subjects::{Subjects, TOPIC};
use highwater_tool_basics::error::warn;
use kafka_protocol::ResponseError;
use tokio::time::timeout;

use super::{Mode, Work};
use crate::misspelling::suggestion;
use crate::schemas::{NO_TOPIC, Schemas, UNREADABLE, has_class};

/// How long records wait for a check that can only warn.
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);
const DENIED: &str = "TopicAuthorizationException";
/// Bits among a topic's authorized operations.
const READ: i32 = 1 << 3;
const DESCRIBE_CONFIGS: i32 = 1 << 10;
const BATCH_BYTES: usize = 256 << 10;

impl Work {
    /// `needs_schemas` says whether an option names a subject.
    pub(super) async fn target(&mut self, needs_schemas: bool) -> Result<Target> {
        let subjects = Box::pin(self.look_around(needs_schemas));
        let subjects = if needs_schemas || self.mode == Mode::Json {
            subjects.await?
        } else {
            let subjects = timeout(CHECK_TIMEOUT.min(self.config.max_block), subjects).await;
            let subjects = subjects.unwrap_or_else(|_| Err(anyhow!("Timed out")));
            subjects.unwrap_or_else(|cause| {
                warn(&format!(
                    "Cannot check whether the topic has a schema. {cause}"
                ));
                None
            })
        };
        let schemas = subjects.map(highwater_subjects::files::json_lines::schemas);
        Ok(Target::new(&self.arguments.topic, 1, schemas))
    }

    /// Warns if the topic is new, and reads the schemas. If they cannot change what is written, this avoids any request
    /// that would leave a denial in the brokers' audit log.
    async fn look_around(&self, needs_schemas: bool) -> Result<Option<Subjects>> {
        let topic = &self.arguments.topic;
        let cluster = self.cluster.as_ref().context("the producer has begun")?;
        let topics = cluster.list_topics().await?;
        let exists = |name: &str| topics.iter().any(|it| it.name == name);
        // The list also lacks the topics that the client may not describe.
        if !exists(topic) && is_unknown(cluster, topic).await? {
            // A broker's answer does not tell whether it is creating the topic.
            warn(&format!(
                "The topic {topic} does not exist; waiting up to {} for it. The brokers create it only if \
                 auto.create.topics.enable is true.{}",
                duration(self.config.max_block.as_millis() as u64),
                suggestion(topic, &topics)
            ));
        }
        let only_checks = !needs_schemas && self.mode != Mode::Json;
        if only_checks && (!exists(TOPIC) || lacks(cluster, TOPIC, READ).await) {
            return Ok(None);
        }
        let mut properties = self.properties.clone();
        // By this id, the doctor knows that a denial is no problem.
        if !needs_schemas && let Some(id) = self.properties.get("client.id") {
            properties.set("client.id", &format!("{id}-{}", Client::SCHEMA_READER));
        }
        let mut schemas = Schemas::new(&self.arguments.bootstrap_server, &properties)?;
        match Box::pin(schemas.catch_up()).await {
            Err(error) if has_class(&error, DENIED) && !needs_schemas => {
                if !only_checks {
                    warn(&format!(
                        "Without the Read permission on {TOPIC}, JSON is written as text, even if {topic} has a schema."
                    ));
                }
                Ok(None)
            }
            // Until the first schema is registered, there is no topic, and so no subject is found.
            Err(error) if !has_class(&error, NO_TOPIC) => bail!("{UNREADABLE}: {error:#}"),
            _ => Ok(Some(schemas.subjects)),
        }
    }

    /// Starts the producer, and fits `target` and the size of batches to the topic.
    pub(super) async fn begin_loading(&mut self, target: &mut Target) -> Result<()> {
        let mut producer = self.begin().await?;
        target.partitions = producer.partition_count();
        let topic = &self.arguments.topic;
        let configs = configs(&producer, topic).await?.unwrap_or_else(|| {
            warn(&format!(
                "Without the DescribeConfigs permission on {topic}, timestamps are not compared with its retention."
            ));
            Vec::new()
        });
        let deletes =
            |(name, value): &(String, String)| name == "cleanup.policy" && value != "compact";
        ensure!(
            self.arguments.topic != TOPIC || target.partitions == 1,
            "No registry can use {TOPIC} unless it has one partition. If it is empty, delete it, and create it with \
             --partitions 1 --config cleanup.policy=compact."
        );
        ensure!(
            self.arguments.topic != TOPIC || !configs.iter().any(deletes),
            "Retention would delete the schemas in {TOPIC}. First run `highwater configs --bootstrap-server HOST:PORT \
             --alter --topic {TOPIC} --add-config cleanup.policy=compact`."
        );
        target.configure(
            configs.iter().map(|(name, value)| (&**name, &**value)),
            now_ms(),
        );
        self.fit_batches(&mut producer, &configs);
        self.producer = Some(producer);
        Ok(())
    }

    /// Fits the buffer to the topic, and the size of batches too if its limit can be found out.
    pub(super) async fn fit_to_topic(&self, producer: &mut Producer) {
        if ["buffer.memory", "batch.size"]
            .iter()
            .all(|key| self.properties.get(key).is_none())
        {
            producer.shrink_buffer();
        }
        let topic = &self.arguments.topic;
        if !lacks(producer.cluster(), topic, DESCRIBE_CONFIGS).await
            && let Ok(Ok(Some(configs))) = timeout(CHECK_TIMEOUT, configs(producer, topic)).await
        {
            self.fit_batches(producer, &configs);
        }
    }

    fn fit_batches(&self, producer: &mut Producer, configs: &[(String, String)]) {
        let limit = configs.iter().find(|(name, _)| name == "max.message.bytes");
        if let Some(Ok(limit)) = limit.map(|(_, it)| it.parse::<usize>())
            && self.properties.get("batch.size").is_none()
        {
            // Compression can make a batch larger.
            producer.resize_batches(BATCH_BYTES.min(limit / 2));
        }
    }
}

async fn is_unknown(cluster: &Cluster, topic: &str) -> Result<bool> {
    let topics = cluster.metadata(Some(&[topic])).await?.topics;
    let unknown = ResponseError::UnknownTopicOrPartition.code();
    Ok(topics.iter().any(|it| it.error_code == unknown))
}

/// Whether a broker says that the client lacks an `operation` on a topic. Before Kafka 2.3, brokers cannot be asked.
async fn lacks(cluster: &Cluster, topic: &str, operation: i32) -> bool {
    let request = requests::metadata(Some(&[topic])).with_include_topic_authorized_operations(true);
    let response = cluster.call_any("describeTopics", &request).await;
    let topics = response.into_iter().flat_map(|it| it.topics);
    // A negative number means that the broker does not say.
    topics
        .map(|it| it.topic_authorized_operations)
        .any(|bits| bits >= 0 && bits & operation == 0)
}

/// The topic's settings, or `None` if the client may not describe them.
async fn configs(producer: &Producer, topic: &str) -> Result<Option<Vec<(String, String)>>> {
    let (cluster, names) = (producer.cluster(), [topic]);
    // Another broker may not know a new topic yet.
    let described = cluster.retry("describeConfigs", async || {
        cluster
            .describe_configs(ResourceType::Topic, &names, false)
            .await
    });
    let configs = match Box::pin(described).await {
        Err(error) if error.class == DENIED => return Ok(None),
        result => result?.into_iter().flatten(),
    };
    let configs = configs.filter_map(|it| Some((it.name.to_string(), it.value?.to_string())));
    Ok(Some(configs.collect()))
}
