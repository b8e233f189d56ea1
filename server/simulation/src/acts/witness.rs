//! A topic with one partition whose records an act writes and reads back.

use std::fmt::Display;

use bytes::Bytes;
use highwater_storage::TopicId;
use highwater_storage::record_batch::{Batches, RecordBatchBuilder};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::create_topics_request::CreatableTopicConfig;
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic, ReplicaState};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{
    CreateTopicsRequest, DeleteRecordsRequest, DeleteTopicsRequest, FetchRequest, ProduceRequest,
    TopicName,
};
use kafka_protocol::protocol::Request;
use uuid::Uuid;

use super::{eventually, requests};
use crate::admin::{with_node, with_shipped_cleanup};
use crate::cluster::Cluster;
use crate::plan::CLIENT_PORT;
use crate::story;

/// The replica id with which a client may read from any replica.
const ANY_REPLICA: i32 = -2;
const TIMEOUT_MS: i32 = 2000;

pub(super) struct Witness<'a> {
    name: &'static str,
    cluster: &'a Cluster,
    replicas: Vec<i32>,
    topic_id: Uuid,
    /// The offset and the checksum of each batch.
    acknowledged: Vec<(i64, u32)>,
}

impl<'a> Witness<'a> {
    /// The first replica leads. All have to be registered.
    pub(super) fn create(cluster: &'a Cluster, replicas: &[i32]) -> Self {
        Self::named("witness", cluster, replicas)
    }

    pub(super) fn named(name: &'static str, cluster: &'a Cluster, replicas: &[i32]) -> Self {
        let min_isr = CreatableTopicConfig::default()
            .with_name("min.insync.replicas".into())
            .with_value(Some(replicas.len().min(2).to_string().into()));
        let topic = requests::topic_on(replicas)
            .with_name(TopicName(name.into()))
            .with_configs(with_shipped_cleanup([min_isr]));
        let request = CreateTopicsRequest::default().with_topics(vec![topic]);
        let mut witness = Self {
            name,
            cluster,
            replicas: replicas.to_vec(),
            topic_id: Uuid::nil(),
            acknowledged: Vec::new(),
        };
        witness.topic_id = witness.ask("a topic is created", &request, |response| {
            let topic = response.topics.first()?;
            (topic.error_code == 0).then_some(topic.topic_id)
        });
        witness
    }

    /// Writes a record with `acks=all`.
    pub(super) fn write(&mut self) {
        let mut builder = RecordBatchBuilder::new();
        let value = format!("record {}", self.acknowledged.len());
        builder.append(
            highwater_host::clock::now_ms(),
            None,
            Some(value.as_bytes()),
        );
        let batch = builder.build().expect("one record fits into a batch");
        let partition = PartitionProduceData::default().with_records(Some(batch.clone()));
        let topic = TopicProduceData::default()
            .with_topic_id(self.topic_id)
            .with_partition_data(vec![partition]);
        let request = ProduceRequest::default()
            .with_acks(-1)
            .with_timeout_ms(TIMEOUT_MS)
            .with_topic_data(vec![topic]);
        let offset = self.ask("a record is acknowledged", &request, |response| {
            let partition = response.responses.first()?.partition_responses.first()?;
            (partition.error_code == 0).then_some(partition.base_offset)
        });
        tracing::info!("{}: {value} is acknowledged at offset {offset}", self.name);
        self.acknowledged.push((offset, batches(&batch)[0].1));
    }

    /// Fails the seed unless the partition takes a write and has all that it has acknowledged.
    pub(super) fn check(&mut self) {
        self.write();
        let partition = FetchPartition::default().with_partition_max_bytes(i32::MAX);
        let mut found: Vec<(i64, u32)> = Vec::new();
        let last = self.acknowledged.last().map_or(0, |(offset, _)| *offset);
        while let next = found.last().map_or(0, |(offset, _)| offset + 1)
            && next <= last
        {
            let topic = FetchTopic::default()
                .with_topic_id(self.topic_id)
                .with_partitions(vec![partition.clone().with_fetch_offset(next)]);
            let request = FetchRequest::default().with_topics(vec![topic]);
            found.extend(self.ask("the records are read", &request, |response| {
                let partition = response.responses.first()?.partitions.first()?;
                Some(batches(partition.records.as_ref()?)).filter(|read| !read.is_empty())
            }));
        }
        if let Some((offset, _)) = self.acknowledged.iter().find(|it| !found.contains(it)) {
            story::fail(
                "acknowledged records stay",
                format_args!("{}: the record at offset {offset} is gone", self.name),
            );
        }
    }

    /// The offset behind the last acknowledged record.
    pub(super) fn end_offset(&self) -> i64 {
        self.acknowledged.last().map_or(0, |(offset, _)| offset + 1)
    }

    /// What `broker` serves from `offset` on, also as a follower; `None` if that is nothing.
    pub(super) fn read_replica(&self, broker: i32, offset: i64) -> Option<Bytes> {
        let partition = FetchPartition::default()
            .with_fetch_offset(offset)
            .with_partition_max_bytes(i32::MAX);
        let topic = FetchTopic::default()
            .with_topic_id(self.topic_id)
            .with_partitions(vec![partition]);
        let request = FetchRequest::default()
            .with_replica_state(ReplicaState::default().with_replica_id(ANY_REPLICA.into()))
            .with_topics(vec![topic]);
        let response = self.call(broker, &request)?;
        let records = response
            .responses
            .first()?
            .partitions
            .first()?
            .records
            .clone();
        records.filter(|records| !batches(records).is_empty())
    }

    pub(super) fn leader(&self) -> Option<i32> {
        Some(
            self.cluster
                .observer
                .image()?
                .partition(self.name, 0)?
                .leader?
                .0,
        )
    }

    /// Returns once the deletion of the records below `offset` is acknowledged.
    pub(super) fn delete_records(&self, offset: i64) {
        let exposure = &self.cluster.exposure;
        exposure.on_deletion_sent(TopicId(self.topic_id), 0, offset);
        let topic = DeleteRecordsTopic::default()
            .with_name(TopicName(self.name.into()))
            .with_partitions(vec![DeleteRecordsPartition::default().with_offset(offset)]);
        let request = DeleteRecordsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(TIMEOUT_MS);
        self.ask("records are deleted", &request, |response| {
            (response.topics.first()?.partitions.first()?.error_code == 0).then_some(())
        });
    }

    /// Fails the seed if a consumer gets the record before `offset` from `broker`, the only replica that runs.
    pub(super) fn check_deleted(&self, broker: i32, offset: i64) {
        let partition = FetchPartition::default()
            .with_fetch_offset(offset - 1)
            .with_partition_max_bytes(i32::MAX);
        let topic = FetchTopic::default()
            .with_topic_id(self.topic_id)
            .with_partitions(vec![partition]);
        let request = FetchRequest::default().with_topics(vec![topic]);
        let records = self.ask("a replica answers a consumer", &request, |response| {
            let partition = response.responses.first()?.partitions.first()?;
            let answers = [0, ResponseError::OffsetOutOfRange.code()];
            answers
                .contains(&partition.error_code)
                .then(|| partition.records.clone().unwrap_or_default())
        });
        if !records.is_empty() {
            story::fail(
                "deleted records stay deleted",
                format_args!(
                    "{}: broker {broker} serves records below offset {offset}",
                    self.name
                ),
            );
        }
    }

    pub(super) fn delete(self) {
        let topic = DeleteTopicState::default()
            .with_name(None)
            .with_topic_id(self.topic_id);
        let request = DeleteTopicsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(TIMEOUT_MS);
        self.ask("a topic is deleted", &request, |response| {
            (response.responses.first()?.error_code == 0).then_some(())
        });
    }

    /// Asks the replicas in turn until `accept` takes an answer.
    fn ask<R: Request + Clone, T>(
        &self,
        what: impl Display,
        request: &R,
        accept: impl Fn(R::Response) -> Option<T>,
    ) -> T {
        let ask = |&id| self.call(id, request);
        eventually(what, || {
            self.replicas.iter().filter_map(ask).find_map(&accept)
        })
    }

    fn call<R: Request + Clone>(&self, id: i32, request: &R) -> Option<R::Response> {
        let (network, timeout_ms) = (&self.cluster.network, 2 * TIMEOUT_MS as u64);
        with_node(network, id, CLIENT_PORT, timeout_ms, async |broker| {
            broker.call(request).await
        })
    }
}

/// The offset and the checksum of each.
pub(super) fn batches(bytes: &Bytes) -> Vec<(i64, u32)> {
    let valid = Batches::new(bytes).map_while(Result::ok);
    valid
        .map(|(header, _)| (header.base_offset, header.crc))
        .collect()
}
