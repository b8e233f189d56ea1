//! An administrator who keeps changing the topics.

use std::sync::Arc;

use kafka_protocol::ResponseError;
use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::{
    AlterPartitionReassignmentsRequest, BrokerId, CreatePartitionsRequest, CreateTopicsRequest,
    DeleteTopicsRequest, IncrementalAlterConfigsRequest,
};
use kafka_protocol::protocol::Request;
use simulation_machine::now_ms;

use super::client::{Client, Failure, Outcome, RETRY_BACKOFF, TIMEOUT_MS, check};
use super::context::Context;
use super::operator::{Election, elect};
use super::topics::{FLAPPING_TOPIC, Partition, TUNABLE_SETTINGS, Topic};
use crate::history::{Answer, Change};
use crate::plan::{Weights, one_of};
use crate::story;

pub(super) const TOPIC_RESOURCE: i8 = 2;
const MAX_PARTITIONS: usize = 7;
const FIRST_TOPICS_WITHIN_MS: u64 = 60_000;

#[derive(Debug, Clone, Copy)]
enum Operation {
    DeleteTopic,
    AddPartition,
    Reassign,
    CancelReassignment,
    ElectPreferred,
    ChangeSetting,
    ChangeMinIsr,
}

const OPERATIONS: &[(Operation, u32)] = &[
    (Operation::DeleteTopic, 3),
    (Operation::AddPartition, 1),
    (Operation::Reassign, 5),
    (Operation::CancelReassignment, 2),
    (Operation::ElectPreferred, 6),
    (Operation::ChangeSetting, 3),
    (Operation::ChangeMinIsr, 2),
];

/// The name under which the history keeps a partition's replicas.
pub(super) fn replicas_property(index: i32) -> String {
    format!("replicas of partition {index}")
}

pub(super) struct Admin {
    client: Client,
    context: Arc<Context>,
    /// Whether it gives up guarantees: by unclean elections, and `min.insync.replicas=1`.
    is_reckless: bool,
}

impl Admin {
    pub(super) fn new(context: &Arc<Context>) -> Self {
        let mut client = Client::new(context, "admin").with_topics(|_| true);
        Admin {
            is_reckless: client.rng.u32(..8) == 0,
            client,
            context: Arc::clone(context),
        }
    }

    pub(super) async fn create_first_topics(&mut self) {
        let deadline_ms = now_ms() + FIRST_TOPICS_WITHIN_MS;
        for topic in self.context.topics.clone() {
            loop {
                match self.create(&topic).await {
                    Ok(_) | Err(Failure::Error(ResponseError::TopicAlreadyExists)) => break,
                    Err(failure) if now_ms() > deadline_ms => story::fail(
                        "a new cluster creates topics",
                        format_args!("{}: {failure}", topic.name),
                    ),
                    Err(_) => tokio::time::sleep(RETRY_BACKOFF).await,
                }
            }
        }
    }

    pub(super) async fn run(mut self) {
        let operations = Weights::draw(&mut self.client.rng, OPERATIONS);
        let max_idle_ms = one_of(&mut self.client.rng, &[2000, 4000, 10_000]);
        loop {
            self.client.idle(max_idle_ms).await;
            let operation = operations.pick(&mut self.client.rng);
            self.client.mark_stale();
            if self.perform(operation).await.is_err() {
                tokio::time::sleep(RETRY_BACKOFF).await;
            }
        }
    }

    async fn perform(&mut self, operation: Operation) -> Outcome<()> {
        let partitions = self.client.partitions().await;
        let count = |topic: &Topic| {
            partitions
                .iter()
                .filter(|partition| partition.topic.name == topic.name)
                .count()
        };
        if let Some(missing) = self
            .context
            .topics
            .iter()
            .find(|topic| topic.is_transient && count(topic) == 0)
            .cloned()
        {
            return self.create(&missing).await;
        }
        if self.is_reckless
            && let Some(offline) = partitions.iter().find(|partition| partition.leader < 0)
        {
            return self.elect(Election::Unclean, offline).await;
        }
        let Some(partition) = self.client.rng.choice(&partitions) else {
            return Ok(());
        };
        match operation {
            Operation::DeleteTopic => match partitions
                .iter()
                .find(|partition| partition.topic.is_transient)
            {
                Some(transient) => self.delete(transient).await,
                None => Ok(()),
            },
            Operation::AddPartition if partitions.len() >= MAX_PARTITIONS => Ok(()),
            Operation::AddPartition => self.extend(partition, count(&partition.topic) + 1).await,
            Operation::Reassign => self.reassign(partition).await,
            Operation::CancelReassignment => {
                let moving = partitions
                    .iter()
                    .find(|other| other.replicas.len() > other.topic.replicas);
                if moving.is_none() {
                    self.reassign(partition).await?;
                }
                self.set_replicas("cancel reassignment", moving.unwrap_or(partition), None)
                    .await
            }
            Operation::ElectPreferred => {
                let displaced = partitions
                    .iter()
                    .filter(|other| other.replicas.first() != Some(&other.leader));
                let displaced = self.client.rng.choice(Vec::from_iter(displaced));
                if displaced.is_none() {
                    self.reassign(partition).await?;
                }
                self.elect(Election::Preferred, displaced.unwrap_or(partition))
                    .await
            }
            Operation::ChangeSetting => {
                let (key, values) = one_of(&mut self.client.rng, TUNABLE_SETTINGS);
                let value = one_of(&mut self.client.rng, values);
                self.set(partition, key, value.to_owned()).await
            }
            Operation::ChangeMinIsr => self.change_min_isr(partition).await,
        }
    }

    async fn create(&mut self, topic: &Topic) -> Outcome<()> {
        let settings = topic.settings();
        let text: Vec<_> = settings
            .iter()
            .map(|(key, value)| format!("{key}={value}"))
            .collect();
        let configs = settings.into_iter().map(|(key, value)| {
            CreatableTopicConfig::default()
                .with_name(key.into())
                .with_value(Some(value.into()))
        });
        let creatable = CreatableTopic::default()
            .with_name(topic.wire_name())
            .with_num_partitions(topic.partitions)
            .with_replication_factor(topic.replicas as i16)
            .with_configs(configs.collect());
        let request = CreateTopicsRequest::default()
            .with_topics(vec![creatable])
            .with_timeout_ms(TIMEOUT_MS);
        let details = format!(
            "{} with {} x {} replicas, {}",
            topic.name,
            topic.partitions,
            topic.replicas,
            text.join(" ")
        );
        let change = Change::Create {
            name: topic.name,
            partitions: topic.partitions as usize,
        };
        let (response, answer) = self
            .change(&change, "create topic", &details, &request, |response| {
                check(response.topics[0].error_code)
            })
            .await?;
        self.context.cluster.lock().on_topic(
            response.topics[0].topic_id,
            topic.name,
            topic.partitions as usize,
            answer,
        );
        Ok(())
    }

    async fn delete(&mut self, partition: &Partition) -> Outcome<()> {
        let (topic, id) = (&partition.topic, partition.topic_id);
        let state = DeleteTopicState::default()
            .with_name(None)
            .with_topic_id(id);
        let request = DeleteTopicsRequest::default()
            .with_topics(vec![state])
            .with_timeout_ms(TIMEOUT_MS);
        let details = format!("{} ({id})", topic.name);
        let (_, answer) = self
            .change(
                &Change::Delete(id),
                "delete topic",
                &details,
                &request,
                |response| check(response.responses[0].error_code),
            )
            .await?;
        self.context.cluster.lock().on_deleted(id, answer);
        // Often at once, so that some brokers learn of both changes together.
        if self.client.rng.u32(..3) > 0 {
            self.create(topic).await?;
        }
        Ok(())
    }

    async fn extend(&mut self, partition: &Partition, count: usize) -> Outcome<()> {
        let topic = &partition.topic;
        let extended = CreatePartitionsTopic::default()
            .with_name(topic.wire_name())
            .with_count(count as i32)
            .with_assignments(None);
        let request = CreatePartitionsRequest::default()
            .with_topics(vec![extended])
            .with_timeout_ms(TIMEOUT_MS);
        let details = format!("to {} for {count} in all", topic.name);
        let change = Change::Extend {
            name: topic.name,
            partitions: count,
        };
        let (_, answer) = self
            .change(&change, "add partition", &details, &request, |response| {
                check(response.results[0].error_code)
            })
            .await?;
        if !topic.is_transient {
            self.context
                .cluster
                .lock()
                .on_topic(partition.topic_id, topic.name, count, answer);
        }
        Ok(())
    }

    async fn reassign(&mut self, partition: &Partition) -> Outcome<()> {
        let mut replicas = self.context.brokers.clone();
        self.client.rng.shuffle(&mut replicas);
        replicas.truncate(partition.topic.replicas);
        self.set_replicas("reassign", partition, Some(replicas))
            .await
    }

    async fn set_replicas(
        &mut self,
        operation: &'static str,
        partition: &Partition,
        replicas: Option<Vec<i32>>,
    ) -> Outcome<()> {
        if partition.topic.name == FLAPPING_TOPIC {
            return Ok(());
        }
        let value = replicas.as_ref().map(|replicas| format!("{replicas:?}"));
        let target = ReassignablePartition::default()
            .with_partition_index(partition.index)
            .with_replicas(replicas.map(|replicas| replicas.into_iter().map(BrokerId).collect()));
        let topic = ReassignableTopic::default()
            .with_name(partition.topic.wire_name())
            .with_partitions(vec![target]);
        let request = AlterPartitionReassignmentsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(TIMEOUT_MS);
        let change = (replicas_property(partition.index), value);
        self.overwrite(operation, partition, change, &request, |response| {
            check(response.error_code)?;
            check(response.responses[0].partitions[0].error_code)
        })
        .await
    }

    async fn change_min_isr(&mut self, partition: &Partition) -> Outcome<()> {
        let topic = &partition.topic;
        let lowest = if self.is_reckless {
            1
        } else {
            topic.min_insync_replicas
        };
        let value = one_of(&mut self.client.rng, &[lowest, 2, 3]);
        self.set(partition, "min.insync.replicas", value.to_string())
            .await
    }

    async fn set(
        &mut self,
        partition: &Partition,
        key: &'static str,
        value: String,
    ) -> Outcome<()> {
        let config = AlterableConfig::default()
            .with_name(key.into())
            .with_value(Some(value.clone().into()));
        let resource = AlterConfigsResource::default()
            .with_resource_type(TOPIC_RESOURCE)
            .with_resource_name(partition.topic.name.into())
            .with_configs(vec![config]);
        let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        let change = (key.to_owned(), Some(value));
        self.overwrite("change setting", partition, change, &request, |response| {
            check(response.responses[0].error_code)
        })
        .await
    }

    /// Sends a request that gives a property of the partition's topic a new value.
    async fn overwrite<R: Request>(
        &mut self,
        operation: &'static str,
        partition: &Partition,
        (property, value): (String, Option<String>),
        request: &R,
        result: impl FnOnce(&R::Response) -> Outcome<()>,
    ) -> Outcome<()> {
        let Partition {
            topic, topic_id, ..
        } = partition;
        let change = Change::Overwrite(*topic_id, property.clone(), value.clone());
        let details = format!(
            "{}, {property} = {}",
            topic.name,
            value.as_deref().unwrap_or("as before")
        );
        let (_, answer) = self
            .change(&change, operation, &details, request, result)
            .await?;
        if !topic.is_transient {
            self.context
                .cluster
                .lock()
                .on_changed(*topic_id, &property, value, answer);
        }
        Ok(())
    }

    /// Sends the `request` for `change`. Every error but REQUEST_TIMED_OUT counts as a promise that nothing has changed.
    async fn change<R: Request>(
        &mut self,
        change: &Change,
        operation: &'static str,
        details: &str,
        request: &R,
        result: impl FnOnce(&R::Response) -> Outcome<()>,
    ) -> Outcome<(R::Response, Answer)> {
        self.context.cluster.lock().on_sent(change, now_ms());
        let outcome = self
            .client
            .administer(operation, details, request, result)
            .await;
        if matches!(outcome, Err(Failure::Error(error)) if error != ResponseError::RequestTimedOut)
        {
            self.context.cluster.lock().on_refused(change);
        }
        outcome
    }

    async fn elect(&mut self, election: Election, partition: &Partition) -> Outcome<()> {
        elect(
            &mut self.client,
            election,
            partition.topic.name,
            partition.index,
        )
        .await
    }
}
