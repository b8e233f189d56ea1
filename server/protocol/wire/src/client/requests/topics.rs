//! Requests about topics and their replicas. `timeout_ms` is how long the controller may take for a change.

use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::create_partitions_request::{
    CreatePartitionsAssignment, CreatePartitionsTopic,
};
use kafka_protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::elect_leaders_request::TopicPartitions;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{
    AlterPartitionReassignmentsRequest, BrokerId, CreatePartitionsRequest, CreateTopicsRequest,
    DeleteTopicsRequest, ElectLeadersRequest, MetadataRequest,
};
use uuid::Uuid;

use super::per_topic;
use crate::strings::{text, topic_name};

/// A topic to create. The brokers' defaults stand for what is left out.
#[derive(Debug, Default)]
pub struct NewTopic<'a> {
    pub name: &'a str,
    pub partitions: Option<i32>,
    pub replication_factor: Option<i16>,
    /// The replicas of each partition, the preferred leader first. It takes the place of the two counts.
    pub assignment: &'a [Vec<i32>],
    pub configs: &'a [(String, String)],
}

/// Which replicas may become leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ElectionType {
    /// The first replica, if it is in sync.
    Preferred = 0,
    /// Any replica of a partition without a leader.
    Unclean = 1,
}

/// Asks for the brokers and for these topics, or for all. A topic that does not exist is not created.
pub fn metadata(topics: Option<&[&str]>) -> MetadataRequest {
    let asked = |name: &&str| MetadataRequestTopic::default().with_name(Some(topic_name(name)));
    MetadataRequest::default()
        .with_topics(topics.map(|topics| topics.iter().map(asked).collect()))
        .with_allow_auto_topic_creation(false)
}

pub fn create_topic(topic: &NewTopic<'_>, timeout_ms: i32) -> CreateTopicsRequest {
    let assignments = (0..).zip(topic.assignment).map(|(index, replicas)| {
        CreatableReplicaAssignment::default()
            .with_partition_index(index)
            .with_broker_ids(broker_ids(replicas))
    });
    let configs = topic.configs.iter().map(|(key, value)| {
        CreatableTopicConfig::default()
            .with_name(text(key))
            .with_value(Some(text(value)))
    });
    let topic = CreatableTopic::default()
        .with_name(topic_name(topic.name))
        .with_num_partitions(topic.partitions.unwrap_or(-1))
        .with_replication_factor(topic.replication_factor.unwrap_or(-1))
        .with_assignments(assignments.collect())
        .with_configs(configs.collect());
    CreateTopicsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(timeout_ms)
}

/// Gives each topic `count` partitions in all. With its name come the replicas of its new partitions, or `None` for the
/// controller to choose them.
pub fn create_partitions(
    topics: &[(&str, Option<&[Vec<i32>]>)],
    count: i32,
    timeout_ms: i32,
) -> CreatePartitionsRequest {
    let assigned =
        |ids: &Vec<i32>| CreatePartitionsAssignment::default().with_broker_ids(broker_ids(ids));
    let topics = topics.iter().map(|(name, replicas)| {
        CreatePartitionsTopic::default()
            .with_name(topic_name(name))
            .with_count(count)
            .with_assignments(replicas.map(|replicas| replicas.iter().map(assigned).collect()))
    });
    CreatePartitionsRequest::default()
        .with_topics(topics.collect())
        .with_timeout_ms(timeout_ms)
}

/// For version 6 and later: earlier ones name topics in another field.
pub fn delete_topics(names: &[&str], timeout_ms: i32) -> DeleteTopicsRequest {
    let named = |name: &&str| DeleteTopicState::default().with_name(Some(topic_name(name)));
    DeleteTopicsRequest::default()
        .with_topics(names.iter().map(named).collect())
        .with_timeout_ms(timeout_ms)
}

/// Unlike [`delete_topics`], this spares a topic that has been created anew under the same name.
pub fn delete_topic_by_id(id: Uuid, timeout_ms: i32) -> DeleteTopicsRequest {
    DeleteTopicsRequest::default()
        .with_topics(vec![DeleteTopicState::default().with_topic_id(id)])
        .with_timeout_ms(timeout_ms)
}

/// Holds an election in these partitions, or in all that need one.
pub fn elect_leaders(
    election_type: ElectionType,
    partitions: Option<&[(&str, i32)]>,
    timeout_ms: i32,
) -> ElectLeadersRequest {
    let topics = partitions.map(|partitions| {
        per_topic(partitions.iter().copied(), |name, indexes| {
            TopicPartitions::default()
                .with_topic(name)
                .with_partitions(indexes)
        })
    });
    ElectLeadersRequest::default()
        .with_election_type(election_type as i8)
        .with_topic_partitions(topics)
        .with_timeout_ms(timeout_ms)
}

/// Moves each partition to its new replicas. `None` in their place cancels the reassignment that is under way.
pub fn reassign<'a>(
    partitions: impl IntoIterator<Item = (&'a str, i32, Option<&'a [i32]>)>,
    timeout_ms: i32,
) -> AlterPartitionReassignmentsRequest {
    let partitions = partitions.into_iter().map(|(topic, index, replicas)| {
        let partition = ReassignablePartition::default()
            .with_partition_index(index)
            .with_replicas(replicas.map(broker_ids));
        (topic, partition)
    });
    let topics = per_topic(partitions, |name, partitions| {
        ReassignableTopic::default()
            .with_name(name)
            .with_partitions(partitions)
    });
    AlterPartitionReassignmentsRequest::default()
        .with_topics(topics)
        .with_timeout_ms(timeout_ms)
}

fn broker_ids(ids: &[i32]) -> Vec<BrokerId> {
    ids.iter().copied().map(BrokerId).collect()
}
