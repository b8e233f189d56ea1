//! Reads the schemas from the registry's topic, so that `produce` and `consume` need no second address or login.

use std::time::Duration;

use anyhow::{Context as _, Error, Result, ensure};
use highwater_cluster_client::admin::{ClientProperties, KafkaError, ResourceType, TopicPartition};
use highwater_cluster_client::consumer::{Consumer, ConsumerConfig, Start, Subscription};
use highwater_subjects::{KEY_HEADER, Subjects, TOPIC, VALUE_HEADER};
use tokio::time::{Instant, timeout};

use crate::error::warn;

/// The parts of a record that can have a schema, each with the header that can name it.
pub(crate) const FIELDS: [(&str, &str); 2] = [("key", KEY_HEADER), ("value", VALUE_HEADER)];
pub(crate) const UNREADABLE: &str = "Cannot read the schemas in the topic _schemas";
pub(crate) const NO_TOPIC: &str = "UnknownTopicOrPartitionException";
/// The longest wait for a broker: enough for a failover, and less than a consumer group's session timeout.
const TIMEOUT: Duration = Duration::from_secs(20);

pub(crate) struct Schemas {
    consumer: Consumer,
    next_offset: i64,
    pub(crate) subjects: Subjects,
}

impl Schemas {
    pub(crate) fn new(servers: &str, properties: &ClientProperties) -> Result<Self, KafkaError> {
        let committed = ClientProperties::load_with(None, &[("isolation.level", "read_committed")]);
        let config = ConsumerConfig::of(&committed?)?;
        let partition = Subscription::Partition(TopicPartition::new(TOPIC, 0), Start::Earliest);
        Ok(Schemas {
            consumer: Consumer::connect(servers, properties, "schema-reader", config, partition)?,
            next_offset: 0,
            subjects: Subjects::default(),
        })
    }

    /// Whether any broker runs the built-in registry. Fails if none says so and one has not answered.
    pub(crate) async fn is_built_in(&self) -> Result<bool> {
        let (cluster, mut answer) = (self.consumer.cluster(), Ok(false));
        for node in timeout(TIMEOUT, cluster.nodes()).await?? {
            let names = [&*node.id.to_string()];
            let asked = cluster.describe_configs(ResourceType::Broker, &names, false);
            match timeout(TIMEOUT / 4, asked).await {
                Ok(configs) => {
                    let mut configs = configs?.into_iter().flatten();
                    let found = configs.find(|it| &*it.name == "schema.registry.listeners");
                    if found.is_some_and(|it| !it.value.unwrap_or_default().is_empty()) {
                        return Ok(true);
                    }
                }
                Err(late) => answer = Err(late).context("a broker has not answered"),
            }
        }
        answer
    }

    /// Replays the new records of the topic, without creating it. Returns whether there were any.
    pub(crate) async fn catch_up(&mut self) -> Result<bool> {
        let (consumer, start) = (&mut self.consumer, self.next_offset);
        let bounds = timeout(TIMEOUT, async {
            // This fails at once if there is no such topic, whereas `bounds` would wait for it.
            consumer.cluster().partitions_of(&[TOPIC]).await?;
            consumer.bounds(None).await
        });
        let ends = bounds.await.context("timed out")??.ends;
        consumer.seek(&[(TopicPartition::new(TOPIC, 0), start)].into());
        consumer.stop_at(ends);
        let mut replayed = Ok(());
        while let Some(received) = consumer.next(Some(Instant::now() + TIMEOUT)).await? {
            let record = received.fetched.record;
            let key = record.key.unwrap_or_default();
            replayed = replayed.and(self.subjects.replay(&key, record.value.as_deref()));
            self.next_offset = record.offset + 1;
        }
        replayed.unwrap_or_else(|reason| warn(&format!("Skipped records of {TOPIC}: {reason}")));
        ensure!(consumer.is_at_end(), "timed out");
        Ok(self.next_offset > start)
    }
}

/// Whether `error` is the Kafka exception with this name.
pub(crate) fn has_class(error: &Error, class: &str) -> bool {
    matches!(error.downcast_ref::<KafkaError>(), Some(it) if it.class == class)
}
