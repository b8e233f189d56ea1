//! Clients that know only what brokers tell them. They keep their leader or coordinator until it sends them away or
//! does not answer, and then ask any broker, healthy or not. Half of them ask their own leader for as long as its
//! connection lasts, as librdkafka and Java's clients do.

use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use highwater_storage::record_batch::RecordBatchBuilder;
use highwater_wire::client::ClientConfig;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::{
    EndTxnRequest, FetchRequest, FindCoordinatorRequest, GroupId, InitProducerIdRequest,
    ListOffsetsRequest, MetadataRequest, OffsetCommitRequest, ProducerId, TopicName,
    TransactionalId,
};
use kafka_protocol::protocol::Request;
use uuid::Uuid;

use crate::acts::requests;
use crate::plan::{CLIENT_PORT, ip, one_of};

/// Longer than a coordinator waits for its own write.
const PATIENCE: Duration = Duration::from_secs(6);
const FETCH_WAIT_MS: i32 = 500;
const RECORD_BYTES: usize = 100;
/// In ListOffsets, in place of a time.
const LATEST: i64 = -1;
/// The key types of FindCoordinator.
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
const TRANSACTION_TIMEOUT_MS: i32 = 60_000;

/// A topic with one partition.
#[derive(Debug, Clone, Copy)]
pub(super) struct Topic {
    pub(super) name: &'static str,
    pub(super) id: Uuid,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Work {
    Write {
        acks: i16,
    },
    /// A consumer that has begun at the end succeeds whenever it gets new records.
    Read,
    /// What each new consumer asks first.
    FindEnd,
    /// For the group with the topic's name.
    Commit,
    /// Commits a transaction of one record, with the topic's name as its id. After a failure it starts as a new producer.
    Transact,
}

/// A transactional producer between two transactions.
#[derive(Debug, Clone, Copy)]
struct Producer {
    coordinator: i32,
    id: ProducerId,
    epoch: i16,
}

#[derive(Debug)]
pub(super) enum Failure {
    Error(ResponseError),
    NoAnswer,
    NoRecords,
}

impl Failure {
    /// Whether Kafka's clients would look for another leader or coordinator.
    fn sends_away(&self) -> bool {
        use ResponseError::*;
        match self {
            Self::Error(error) => matches!(
                error,
                NotLeaderOrFollower | UnknownTopicId | NotCoordinator | CoordinatorNotAvailable
            ),
            Self::NoAnswer => true,
            Self::NoRecords => false,
        }
    }
}

fn check(error_code: i16) -> Result<(), Failure> {
    ResponseError::try_from_code(error_code).map_or(Ok(()), |error| Err(Failure::Error(error)))
}

pub(super) struct Client {
    pub(super) topic: Topic,
    pub(super) work: Work,
    /// Its leader or coordinator.
    pub(super) broker: i32,
    is_sent_away: bool,
    is_loyal: bool,
    /// Whether the last attempt had an answer.
    is_connected: bool,
    leader_epoch: i32,
    /// Of a reader, once it has found the end.
    position: Option<i64>,
    producer: Option<Producer>,
    connections: Vec<(i32, highwater_wire::client::Client)>,
    rng: Rng,
}

impl Client {
    pub(super) fn new(topic: Topic, work: Work, brokers: &[i32], mut rng: Rng) -> Self {
        let config = Arc::new(ClientConfig {
            request_timeout: PATIENCE,
            ..ClientConfig::named(topic.name)
        });
        let connect = |&id| {
            let (host, config) = (ip(id).to_string(), Arc::clone(&config));
            (
                id,
                highwater_wire::client::Client::new(host, CLIENT_PORT, config),
            )
        };
        Self {
            topic,
            work,
            broker: one_of(&mut rng, brokers),
            is_sent_away: true,
            is_loyal: rng.bool(),
            is_connected: false,
            leader_epoch: -1,
            position: None,
            producer: None,
            connections: brokers.iter().map(connect).collect(),
            rng,
        }
    }

    /// Does its work once.
    pub(super) async fn attempt(&mut self) -> Result<(), Failure> {
        let outcome = self.find_and_work().await;
        self.is_connected = !matches!(outcome, Err(Failure::NoAnswer));
        outcome
    }

    async fn find_and_work(&mut self) -> Result<(), Failure> {
        if self.is_sent_away {
            let mut others = Vec::from_iter(self.connections.iter().map(|(id, _)| *id));
            others.retain(|id| self.is_connected || *id != self.broker);
            let any = one_of(&mut self.rng, &others);
            match self.work {
                Work::Commit => self.broker = self.find_coordinator(any, GROUP).await?,
                _ if self.is_loyal && self.is_connected => self.find_leader(self.broker).await?,
                _ => self.find_leader(any).await?,
            }
        }
        let outcome = match self.work {
            Work::Write { acks } => self.write(acks).await,
            Work::Read => self.read().await,
            Work::FindEnd => self.find_end().await.map(drop),
            Work::Commit => self.commit().await,
            Work::Transact => self.transact().await,
        };
        self.is_sent_away = outcome.as_ref().is_err_and(Failure::sends_away);
        outcome
    }

    async fn call<R: Request>(&self, broker: i32, request: &R) -> Result<R::Response, Failure> {
        let found = self.connections.iter().find(|(id, _)| *id == broker);
        let (_, connection) = found.expect("only brokers lead");
        let response = Box::pin(connection.call(request)).await;
        response.map_err(|_| Failure::NoAnswer)
    }

    fn name(&self) -> TopicName {
        TopicName(self.topic.name.into())
    }

    async fn find_leader(&mut self, asked: i32) -> Result<(), Failure> {
        let topic = MetadataRequestTopic::default().with_name(Some(self.name()));
        let request = MetadataRequest::default()
            .with_topics(Some(vec![topic]))
            .with_allow_auto_topic_creation(false);
        let topic = self.call(asked, &request).await?.topics.remove(0);
        check(topic.error_code)?;
        let partition = &topic.partitions[0];
        check(partition.error_code)?;
        // As Kafka's clients, never go back to an older leader epoch.
        if partition.leader_epoch >= self.leader_epoch {
            (self.broker, self.leader_epoch) = (partition.leader_id.0, partition.leader_epoch);
        }
        Ok(())
    }

    async fn find_coordinator(&self, asked: i32, key_type: i8) -> Result<i32, Failure> {
        let keys = vec![self.topic.name.into()];
        let request = FindCoordinatorRequest::default()
            .with_key_type(key_type)
            .with_coordinator_keys(keys);
        let found = self.call(asked, &request).await?.coordinators.remove(0);
        check(found.error_code).map(|()| found.node_id.0)
    }

    pub(super) async fn write(&self, acks: i16) -> Result<(), Failure> {
        let request = requests::produce(self.topic.id, RECORD_BYTES, acks);
        let response = self.call(self.broker, &request).await?;
        check(response.responses[0].partition_responses[0].error_code)
    }

    async fn find_end(&self) -> Result<i64, Failure> {
        let topic = ListOffsetsTopic::default()
            .with_name(self.name())
            .with_partitions(vec![ListOffsetsPartition::default().with_timestamp(LATEST)]);
        let request = ListOffsetsRequest::default()
            .with_replica_id((-1).into())
            .with_topics(vec![topic]);
        let response = self.call(self.broker, &request).await?;
        let partition = &response.topics[0].partitions[0];
        check(partition.error_code).map(|()| partition.offset)
    }

    async fn read(&mut self) -> Result<(), Failure> {
        let position = match self.position {
            Some(position) => position,
            None => self.find_end().await?,
        };
        self.position = Some(position);
        let partition = FetchPartition::default()
            .with_fetch_offset(position)
            .with_partition_max_bytes(1 << 20);
        let topic = FetchTopic::default()
            .with_topic_id(self.topic.id)
            .with_partitions(vec![partition]);
        let request = FetchRequest::default()
            .with_max_wait_ms(FETCH_WAIT_MS)
            .with_min_bytes(1)
            .with_topics(vec![topic]);
        let response = self.call(self.broker, &request).await?;
        let partition = &response.responses[0].partitions[0];
        check(partition.error_code)?;
        if partition.high_watermark <= position {
            return Err(Failure::NoRecords);
        }
        self.position = Some(partition.high_watermark);
        Ok(())
    }

    async fn init_producer(&mut self, name: &TransactionalId) -> Result<Producer, Failure> {
        let (any, _) = self.connections[self.rng.usize(..self.connections.len())];
        let coordinator = self.find_coordinator(any, TRANSACTION).await?;
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(name.clone()))
            .with_transaction_timeout_ms(TRANSACTION_TIMEOUT_MS);
        let response = self.call(coordinator, &request).await?;
        check(response.error_code).map(|()| Producer {
            coordinator,
            id: response.producer_id,
            epoch: response.producer_epoch,
        })
    }

    async fn transact(&mut self) -> Result<(), Failure> {
        let name = TransactionalId(self.topic.name.into());
        let producer = match self.producer.take() {
            Some(producer) => producer,
            None => self.init_producer(&name).await?,
        };
        let mut batch =
            (RecordBatchBuilder::new().transactional()).producer(producer.id.0, producer.epoch, 0);
        batch.append(highwater_host::clock::now_ms(), None, Some(b"open"));
        let request = requests::produce_batch(self.topic.id, batch, -1)
            .with_transactional_id(Some(name.clone()));
        let response = self.call(self.broker, &request).await?;
        check(response.responses[0].partition_responses[0].error_code)?;
        let request = EndTxnRequest::default()
            .with_transactional_id(name)
            .with_producer_id(producer.id)
            .with_producer_epoch(producer.epoch)
            .with_committed(true);
        let response = self.call(producer.coordinator, &request).await?;
        check(response.error_code)?;
        self.producer = Some(Producer {
            id: response.producer_id,
            epoch: response.producer_epoch,
            ..producer
        });
        Ok(())
    }

    async fn commit(&self) -> Result<(), Failure> {
        let offsets = OffsetCommitRequestTopic::default()
            .with_name(self.name())
            .with_topic_id(self.topic.id)
            .with_partitions(vec![OffsetCommitRequestPartition::default()]);
        let request = OffsetCommitRequest::default()
            .with_group_id(GroupId(self.topic.name.into()))
            .with_topics(vec![offsets]);
        let response = self.call(self.broker, &request).await?;
        check(response.topics[0].partitions[0].error_code)
    }
}
