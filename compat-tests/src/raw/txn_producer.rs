//! The requests of a transactional producer. Its fields are public, so that a test can make them wrong.

use std::net::ToSocketAddrs;
use std::time::Duration;

use kafka_protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use kafka_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use kafka_protocol::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic,
};
use kafka_protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, DescribeTransactionsRequest, EndTxnRequest,
    FindCoordinatorRequest, InitProducerIdRequest, ProduceRequest, ProducerId, TransactionalId,
    TxnOffsetCommitRequest, WriteTxnMarkersRequest,
};

use super::batch::Batch;
use super::code;
use super::connection::Connection;
use super::requests::{group_id, produce_request, s, topic_name};
use crate::process::eventually;

const LIMIT: Duration = Duration::from_secs(60);

/// Who a request claims to come from.
#[derive(Debug, Clone)]
pub struct TxnProducer {
    /// The transactional id.
    pub id: TransactionalId,
    /// The producer id.
    pub producer_id: ProducerId,
    /// The producer epoch.
    pub epoch: i16,
}

impl TxnProducer {
    /// One that has no producer id yet.
    #[must_use]
    pub fn new(id: &str) -> Self {
        Self {
            id: s(id).into(),
            producer_id: ProducerId(-1),
            epoch: -1,
        }
    }

    /// Waits for the coordinator of `id`, and connects to it.
    ///
    /// # Panics
    /// When there is none in time.
    pub fn coordinator(any: &mut Connection, id: &str) -> Connection {
        let request = FindCoordinatorRequest::default()
            .with_key(s(id))
            .with_key_type(1);
        eventually(LIMIT, "a transaction coordinator", || {
            let found = any.call(3, &request).expect("FindCoordinator is answered");
            let port = u16::try_from(found.port)
                .ok()
                .filter(|_| found.error_code == code::NONE)?;
            let mut addresses = (found.host.as_str(), port).to_socket_addrs().ok()?;
            addresses.find_map(|address| Connection::open(address).ok())
        })
    }

    /// Gets a producer id and epoch, which fences earlier ones.
    ///
    /// # Panics
    /// When there is none in time.
    pub fn start(coordinator: &mut Connection, id: &str) -> Self {
        let new = Self::new(id);
        let reply = eventually(LIMIT, "a producer id", || {
            let reply = coordinator
                .call(4, &new.init())
                .expect("InitProducerId is answered");
            (reply.error_code == code::NONE).then_some(reply)
        });
        Self {
            producer_id: reply.producer_id,
            epoch: reply.producer_epoch,
            ..new
        }
    }

    /// InitProducerId with the longest time-out that is allowed by default.
    #[must_use]
    pub fn init(&self) -> InitProducerIdRequest {
        InitProducerIdRequest::default()
            .with_transactional_id(Some(self.id.clone()))
            .with_transaction_timeout_ms(900_000)
            .with_producer_id(self.producer_id)
            .with_producer_epoch(self.epoch)
    }

    /// AddPartitionsToTxn; from version 4 on in the form that brokers send.
    #[must_use]
    pub fn add_partitions(
        &self,
        version: i16,
        topic: &str,
        partitions: &[i32],
    ) -> AddPartitionsToTxnRequest {
        let topic = AddPartitionsToTxnTopic::default()
            .with_name(topic_name(topic))
            .with_partitions(partitions.to_vec());
        let request = AddPartitionsToTxnRequest::default();
        if version < 4 {
            return request
                .with_v3_and_below_transactional_id(self.id.clone())
                .with_v3_and_below_producer_id(self.producer_id)
                .with_v3_and_below_producer_epoch(self.epoch)
                .with_v3_and_below_topics(vec![topic]);
        }
        let transaction = AddPartitionsToTxnTransaction::default()
            .with_transactional_id(self.id.clone())
            .with_producer_id(self.producer_id)
            .with_producer_epoch(self.epoch)
            .with_topics(vec![topic]);
        request.with_transactions(vec![transaction])
    }

    /// AddOffsetsToTxn.
    #[must_use]
    pub fn add_offsets(&self, group: &str) -> AddOffsetsToTxnRequest {
        AddOffsetsToTxnRequest::default()
            .with_transactional_id(self.id.clone())
            .with_producer_id(self.producer_id)
            .with_producer_epoch(self.epoch)
            .with_group_id(group_id(group))
    }

    /// TxnOffsetCommit for one partition, without a member.
    #[must_use]
    pub fn commit_offset(
        &self,
        group: &str,
        topic: &str,
        partition: i32,
        offset: i64,
    ) -> TxnOffsetCommitRequest {
        let partition = TxnOffsetCommitRequestPartition::default()
            .with_partition_index(partition)
            .with_committed_offset(offset);
        let topic = TxnOffsetCommitRequestTopic::default()
            .with_name(topic_name(topic))
            .with_partitions(vec![partition]);
        TxnOffsetCommitRequest::default()
            .with_transactional_id(self.id.clone())
            .with_producer_id(self.producer_id)
            .with_producer_epoch(self.epoch)
            .with_group_id(group_id(group))
            .with_topics(vec![topic])
    }

    /// Produce of one record with this timestamp.
    #[must_use]
    pub fn produce(
        &self,
        topic: &str,
        partition: i32,
        sequence: i32,
        timestamp: i64,
    ) -> ProduceRequest {
        const TRANSACTIONAL: i16 = 1 << 4;
        let mut batch = Batch::small(1).at(timestamp, &[]).from_producer(
            self.producer_id.0,
            self.epoch,
            sequence,
        );
        batch.attributes = TRANSACTIONAL;
        produce_request(topic, vec![(partition, batch.encode())])
            .with_transactional_id(Some(self.id.clone()))
    }

    /// EndTxn.
    #[must_use]
    pub fn end(&self, is_commit: bool) -> EndTxnRequest {
        EndTxnRequest::default()
            .with_transactional_id(self.id.clone())
            .with_producer_id(self.producer_id)
            .with_producer_epoch(self.epoch)
            .with_committed(is_commit)
    }

    /// WriteTxnMarkers with one abort marker.
    #[must_use]
    pub fn abort_marker(
        &self,
        topic: &str,
        partition: i32,
        coordinator_epoch: i32,
    ) -> WriteTxnMarkersRequest {
        let topic = WritableTxnMarkerTopic::default()
            .with_name(topic_name(topic))
            .with_partition_indexes(vec![partition]);
        let marker = WritableTxnMarker::default()
            .with_producer_id(self.producer_id)
            .with_producer_epoch(self.epoch)
            .with_coordinator_epoch(coordinator_epoch)
            .with_topics(vec![topic]);
        WriteTxnMarkersRequest::default().with_markers(vec![marker])
    }

    /// DescribeTransactions.
    #[must_use]
    pub fn describe(&self) -> DescribeTransactionsRequest {
        DescribeTransactionsRequest::default().with_transactional_ids(vec![self.id.clone()])
    }
}
