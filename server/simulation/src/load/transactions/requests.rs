//! The requests of a transactional producer, in both versions of the protocol.

use std::fmt;

use bytes::Bytes;
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use kafka_protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, GroupId,
    InitProducerIdRequest, OffsetFetchRequest, ProduceRequest, TopicName, TransactionalId,
    TxnOffsetCommitRequest,
};
use kafka_protocol::protocol::Request;

use crate::load::client::TIMEOUT_MS;
use crate::load::topics::{LEDGER_TOPIC, Partition, PartitionId};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Destination {
    TransactionCoordinator,
    GroupCoordinator,
    Leader(PartitionId),
}

pub(super) struct Call<R: Request> {
    pub(super) operation: &'static str,
    pub(super) destination: Destination,
    pub(super) version: i16,
    pub(super) request: R,
    pub(super) error_code: fn(&R::Response) -> i16,
}

/// Who writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Identity {
    /// The transactional id, and the group whose offset it commits.
    pub(super) name: &'static str,
    pub(super) producer_id: i64,
    pub(super) epoch: i16,
    /// KIP-890: partitions are added by their leaders, and each transaction has its own epoch.
    pub(super) is_version_2: bool,
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let version = 1 + u8::from(self.is_version_2);
        write!(f, "{}/{} TV{version}", self.producer_id, self.epoch)
    }
}

impl Identity {
    fn transactional_id(self) -> TransactionalId {
        TransactionalId(self.name.into())
    }

    pub(super) fn init(self, timeout_ms: i32) -> Call<InitProducerIdRequest> {
        Call {
            operation: "init transactions",
            destination: Destination::TransactionCoordinator,
            version: 5,
            request: InitProducerIdRequest::default()
                .with_transactional_id(Some(self.transactional_id()))
                .with_transaction_timeout_ms(timeout_ms)
                .with_producer_id(self.producer_id.into())
                .with_producer_epoch(self.epoch),
            error_code: |response| response.error_code,
        }
    }

    pub(super) fn add_partition(self, partition: &Partition) -> Call<AddPartitionsToTxnRequest> {
        let topic = AddPartitionsToTxnTopic::default()
            .with_name(partition.topic.wire_name())
            .with_partitions(vec![partition.index]);
        Call {
            operation: "add to transaction",
            destination: Destination::TransactionCoordinator,
            version: 3,
            request: AddPartitionsToTxnRequest::default()
                .with_v3_and_below_transactional_id(self.transactional_id())
                .with_v3_and_below_producer_id(self.producer_id.into())
                .with_v3_and_below_producer_epoch(self.epoch)
                .with_v3_and_below_topics(vec![topic]),
            error_code: |response| {
                response.results_by_topic_v3_and_below[0].results_by_partition[0]
                    .partition_error_code
            },
        }
    }

    pub(super) fn add_offsets(self) -> Call<AddOffsetsToTxnRequest> {
        Call {
            operation: "add to transaction",
            destination: Destination::TransactionCoordinator,
            version: 4,
            request: AddOffsetsToTxnRequest::default()
                .with_transactional_id(self.transactional_id())
                .with_producer_id(self.producer_id.into())
                .with_producer_epoch(self.epoch)
                .with_group_id(GroupId(self.name.into())),
            error_code: |response| response.error_code,
        }
    }

    pub(super) fn produce(self, partition: &Partition, batch: Bytes) -> Call<ProduceRequest> {
        let data = PartitionProduceData::default()
            .with_index(partition.index)
            .with_records(Some(batch));
        let topic = TopicProduceData::default().with_partition_data(vec![data]);
        let (version, topic) = if self.is_version_2 {
            (13, topic.with_topic_id(partition.topic_id))
        } else {
            (11, topic.with_name(partition.topic.wire_name()))
        };
        Call {
            operation: "produce in transaction",
            destination: Destination::Leader(partition.id()),
            version,
            request: ProduceRequest::default()
                .with_transactional_id(Some(self.transactional_id()))
                .with_acks(-1)
                .with_timeout_ms(TIMEOUT_MS)
                .with_topic_data(vec![topic]),
            error_code: |response| response.responses[0].partition_responses[0].error_code,
        }
    }

    pub(super) fn commit_offset(self, offset: i64) -> Call<TxnOffsetCommitRequest> {
        let partition = TxnOffsetCommitRequestPartition::default().with_committed_offset(offset);
        let topic = TxnOffsetCommitRequestTopic::default()
            .with_name(TopicName(LEDGER_TOPIC.into()))
            .with_partitions(vec![partition]);
        Call {
            operation: "offset in transaction",
            destination: Destination::GroupCoordinator,
            version: if self.is_version_2 { 5 } else { 4 },
            request: TxnOffsetCommitRequest::default()
                .with_transactional_id(self.transactional_id())
                .with_group_id(GroupId(self.name.into()))
                .with_producer_id(self.producer_id.into())
                .with_producer_epoch(self.epoch)
                .with_topics(vec![topic]),
            error_code: |response| response.topics[0].partitions[0].error_code,
        }
    }

    pub(super) fn end(self, is_commit: bool) -> Call<EndTxnRequest> {
        Call {
            operation: if is_commit {
                "commit transaction"
            } else {
                "abort transaction"
            },
            destination: Destination::TransactionCoordinator,
            version: if self.is_version_2 { 5 } else { 4 },
            request: EndTxnRequest::default()
                .with_transactional_id(self.transactional_id())
                .with_producer_id(self.producer_id.into())
                .with_producer_epoch(self.epoch)
                .with_committed(is_commit),
            error_code: |response| response.error_code,
        }
    }
}

pub(super) fn fetch_offset(group: &'static str, require_stable: bool) -> Call<OffsetFetchRequest> {
    let topic = OffsetFetchRequestTopics::default()
        .with_name(TopicName(LEDGER_TOPIC.into()))
        .with_partition_indexes(vec![0]);
    let group = OffsetFetchRequestGroup::default()
        .with_group_id(GroupId(group.into()))
        .with_topics(Some(vec![topic]));
    Call {
        operation: if require_stable {
            "fetch stable offsets"
        } else {
            "fetch offsets"
        },
        destination: Destination::GroupCoordinator,
        version: 9,
        request: OffsetFetchRequest::default()
            .with_groups(vec![group])
            .with_require_stable(require_stable),
        error_code: |response| match response.groups[0].error_code {
            0 => response.groups[0].topics[0].partitions[0].error_code,
            code => code,
        },
    }
}
