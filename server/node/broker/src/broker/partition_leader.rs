//! The requests that a broker sends to the leader of one partition, as a client.

use std::time::Duration;

use bytes::Bytes;
use highwater_contents::fetched::replay::{BY_TOPIC_ID, Leader};
use highwater_diagnosis::transport::unobserved;
use highwater_records::api::produce::conditional::{self, Condition};
use highwater_replication::cluster::ClusterImage;
use highwater_storage::BrokerId;
use highwater_wire::strings::topic_name;
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::list_offsets_response::ListOffsetsPartitionResponse;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::produce_response::PartitionProduceResponse;
use kafka_protocol::messages::{FetchRequest, ListOffsetsRequest};
use kafka_protocol::protocol::Request;

use super::OwnClient;

const LIST_OFFSETS_VERSION: i16 = 7;
const COMMIT_TIMEOUT_MS: i32 = 20_000;

/// The current leadership of a partition; `None` if there is no such partition.
pub fn leader_of(image: &ClusterImage, topic: &str, index: i32) -> Option<Leader> {
    let topic = image.topic(topic)?;
    let partition = topic.partition(index)?;
    Some(Leader {
        topic_id: topic.id,
        broker: partition.leader,
        epoch: partition.leader_epoch,
    })
}

/// Why there is no response for the partition. Each of these may pass by itself.
#[derive(Debug)]
pub enum NoResponse {
    NoLeader,
    /// The leadership has ended meanwhile.
    Replaced(BrokerId),
    Failed(BrokerId, String),
    /// The response does not list the partition.
    Empty,
}

/// A client of one leadership of a partition. Each request is sent once, and refusals are in its response.
#[derive(Clone, Copy)]
pub struct PartitionLeader<'a> {
    pub client: &'a OwnClient,
    pub topic: &'a str,
    pub index: i32,
    pub leader: Leader,
}

impl PartitionLeader<'_> {
    /// The first offset at or after `timestamp`. Unlike the high watermark in a fetch response, the latest offset is
    /// never stale: a leader refuses it just after its election, and when it may have been replaced.
    pub async fn list_offset(
        self,
        timestamp: i64,
        isolation_level: i8,
    ) -> Result<ListOffsetsPartitionResponse, NoResponse> {
        let partition = ListOffsetsPartition::default()
            .with_partition_index(self.index)
            .with_current_leader_epoch(self.leader.epoch.0)
            .with_timestamp(timestamp);
        let topic = ListOffsetsTopic::default()
            .with_name(topic_name(self.topic))
            .with_partitions(vec![partition]);
        let request = ListOffsetsRequest::default()
            .with_replica_id((-1).into())
            .with_isolation_level(isolation_level)
            .with_topics(vec![topic]);
        let response = self.call(LIST_OFFSETS_VERSION, request).await?;
        first(first(response.topics)?.partitions)
    }

    /// Sends a fetch that names only this partition. An error of the whole request is returned as the partition's.
    pub async fn fetch(self, request: FetchRequest) -> Result<PartitionData, NoResponse> {
        let response = self.call(BY_TOPIC_ID, unobserved(request)).await?;
        match response.error_code {
            0 => first(first(response.responses)?.partitions),
            code => Ok(PartitionData::default().with_error_code(code)),
        }
    }

    /// Appends `batch` if the log ends at `offset`, and waits for its commit. Otherwise the error is
    /// [`CONFLICT`](conditional::CONFLICT), and this broker asks for a `turn` of that length.
    pub async fn append_at(
        self,
        offset: i64,
        batch: Bytes,
        turn: Duration,
    ) -> Result<PartitionProduceResponse, NoResponse> {
        let condition = Condition {
            offset,
            leader_epoch: self.leader.epoch,
            writer: self.client.broker.controller.broker_id(),
            turn_ms: turn.as_millis().try_into().unwrap_or(u16::MAX),
        };
        let partition = PartitionProduceData::default()
            .with_index(self.index)
            .with_records(Some(batch));
        let topic = TopicProduceData::default()
            .with_topic_id(self.leader.topic_id.0)
            .with_partition_data(vec![partition]);
        let request = conditional::request(&condition)
            .with_timeout_ms(COMMIT_TIMEOUT_MS)
            .with_topic_data(vec![topic]);
        let response = self.call(BY_TOPIC_ID, request).await?;
        first(first(response.responses)?.partition_responses)
    }

    /// Stops waiting for a leader that has been replaced, which may never answer.
    async fn call<R: Request>(self, version: i16, request: R) -> Result<R::Response, NoResponse> {
        let id = self.leader.broker.ok_or(NoResponse::NoLeader)?;
        let metadata = self.client.broker.controller.publisher();
        let replaced = metadata
            .wait_for(|image| leader_of(image, self.topic, self.index) != Some(self.leader));
        let exchange = Box::pin(self.client.call(id, version, request));
        tokio::select! {
            biased;
            answer = exchange => answer.map_err(|error| NoResponse::Failed(id, error)),
            _ = replaced => Err(NoResponse::Replaced(id)),
        }
    }
}

fn first<T>(entries: Vec<T>) -> Result<T, NoResponse> {
    entries.into_iter().next().ok_or(NoResponse::Empty)
}
