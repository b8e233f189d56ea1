//! The requests that acts send.

use std::fmt::Display;

use highwater_replication::cluster::ClusterImage;
use highwater_storage::record_batch::RecordBatchBuilder;
use kafka_protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{
    BrokerId, CreateTopicsRequest, DeleteTopicsRequest, ProduceRequest, TopicName,
};
use kafka_protocol::protocol::Request;
use uuid::Uuid;

use crate::acts::eventually;
use crate::admin::with_node;
use crate::cluster::Cluster;
use crate::plan::CLIENT_PORT;

pub(super) const TIMEOUT_MS: i32 = 2000;

pub(super) fn config(name: &'static str, value: &'static str) -> CreatableTopicConfig {
    CreatableTopicConfig::default()
        .with_name(name.into())
        .with_value(Some(value.into()))
}

/// A topic with one partition, which the first of `replicas` leads.
pub(super) fn topic_on(replicas: &[i32]) -> CreatableTopic {
    let assignment = CreatableReplicaAssignment::default()
        .with_broker_ids(replicas.iter().copied().map(BrokerId).collect());
    CreatableTopic::default()
        .with_num_partitions(-1)
        .with_replication_factor(-1)
        .with_assignments(vec![assignment])
}

/// Returns the topic's id once some node has it in its metadata.
pub(crate) fn create_topic(cluster: &Cluster, name: &'static str, topic: CreatableTopic) -> Uuid {
    let request = CreateTopicsRequest::default()
        .with_topics(vec![topic.with_name(TopicName(name.into()))])
        .with_timeout_ms(TIMEOUT_MS);
    repeat(cluster, "a topic is created", &request, |image| {
        Some(image.topic(name)?.id.0)
    })
}

pub(super) fn delete_topic(cluster: &Cluster, name: &'static str) {
    let topic = DeleteTopicState::default().with_name(Some(TopicName(name.into())));
    let request = DeleteTopicsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(TIMEOUT_MS);
    repeat(cluster, "a topic is deleted", &request, |image| {
        image.topic(name).is_none().then_some(())
    });
}

/// Sends `request` until `effect` finds its effect.
fn repeat<R: Request, T>(
    cluster: &Cluster,
    what: impl Display,
    request: &R,
    effect: impl Fn(&ClusterImage) -> Option<T>,
) -> T {
    let found = || effect(&*cluster.observer.image()?);
    eventually(what, || {
        found().or_else(|| {
            ask_broker(cluster, request);
            found()
        })
    })
}

/// Asks the first broker that runs.
pub(super) fn ask_broker<R: Request>(cluster: &Cluster, request: &R) -> Option<R::Response> {
    let runs = |id: &i32| cluster.node(*id).process().is_some();
    let (id, timeout_ms) = (cluster.plan.brokers().find(runs)?, TIMEOUT_MS as u64);
    with_node(
        &cluster.network,
        id,
        CLIENT_PORT,
        timeout_ms,
        async |broker| broker.call(request).await,
    )
}

/// One record of so many bytes for the first partition.
pub(super) fn produce(topic_id: Uuid, bytes: usize, acks: i16) -> ProduceRequest {
    let mut batch = RecordBatchBuilder::new();
    batch.append(highwater_host::clock::now_ms(), None, Some(&vec![1; bytes]));
    produce_batch(topic_id, batch, acks)
}

pub(super) fn produce_batch(
    topic_id: Uuid,
    batch: RecordBatchBuilder,
    acks: i16,
) -> ProduceRequest {
    let partition = PartitionProduceData::default()
        .with_records(Some(batch.build().expect("one record fits into a batch")));
    let topic = TopicProduceData::default()
        .with_topic_id(topic_id)
        .with_partition_data(vec![partition]);
    ProduceRequest::default()
        .with_acks(acks)
        .with_timeout_ms(TIMEOUT_MS)
        .with_topic_data(vec![topic])
}
