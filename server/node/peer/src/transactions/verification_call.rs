//! One transaction's partitions, as part of an AddPartitionsToTxn request between brokers.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use highwater_coordinator::transactions::{ProducerIdAndEpoch, TxnIdentity, TxnPosition};
use highwater_storage::TopicPartition;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use kafka_protocol::messages::{AddPartitionsToTxnRequest, AddPartitionsToTxnResponse};
use kafka_protocol::protocol::StrBytes;

use super::positions::{with_inherited, with_positions};
use crate::links::Call;

/// What the coordinator says about each partition, or about all of them.
pub(super) type Verdicts = Result<Vec<Result<(), ResponseError>>, ResponseError>;

pub(super) struct VerificationCall {
    pub(super) transactional_id: StrBytes,
    pub(super) producer: ProducerIdAndEpoch,
    pub(super) verify_only: bool,
    pub(super) partitions: Vec<(TopicPartition, TxnPosition)>,
    pub(super) inherited: Vec<(TopicPartition, TxnIdentity)>,
}

impl VerificationCall {
    fn transaction(&self) -> AddPartitionsToTxnTransaction {
        let mut topics: BTreeMap<&str, (Vec<i32>, Vec<TxnPosition>)> = BTreeMap::new();
        for (TopicPartition { topic, partition }, position) in &self.partitions {
            topics
                .entry(topic)
                .or_default()
                .extend([(*partition, *position)]);
        }
        let topics = topics.into_iter().map(|(name, (indexes, positions))| {
            let topic = AddPartitionsToTxnTopic::default()
                .with_name(StrBytes::from_string(name.to_owned()).into())
                .with_partitions(indexes);
            let topic = with_inherited(topic, &self.inherited);
            if self.verify_only {
                with_positions(topic, &positions)
            } else {
                topic
            }
        });
        AddPartitionsToTxnTransaction::default()
            .with_transactional_id(self.transactional_id.clone().into())
            .with_producer_id(self.producer.id.into())
            .with_producer_epoch(self.producer.epoch)
            .with_verify_only(self.verify_only)
            .with_topics(topics.collect())
    }
}

impl Call for VerificationCall {
    type Request = AddPartitionsToTxnRequest;
    type Key = StrBytes;
    type Outcome = Verdicts;

    const VERSIONS: RangeInclusive<i16> = 4..=5;
    const NAME: &str = "a transaction verification request";

    fn lacks_cluster_action(outcome: &Self::Outcome) -> bool {
        matches!(outcome, Err(ResponseError::ClusterAuthorizationFailed))
    }

    fn key(&self) -> StrBytes {
        self.transactional_id.clone()
    }

    fn request(calls: &[Self]) -> AddPartitionsToTxnRequest {
        let transactions = calls.iter().map(Self::transaction);
        AddPartitionsToTxnRequest::default().with_transactions(transactions.collect())
    }

    fn outcomes(calls: &[Self], response: &AddPartitionsToTxnResponse) -> Vec<Verdicts> {
        if let Some(error) = ResponseError::try_from_code(response.error_code) {
            return vec![Err(error); calls.len()];
        }
        let mut codes = BTreeMap::new();
        for transaction in &response.results_by_transaction {
            let id = transaction.transactional_id.as_str();
            for topic in &transaction.topic_results {
                for entry in &topic.results_by_partition {
                    let key = (id, topic.name.as_str(), entry.partition_index);
                    codes.insert(key, entry.partition_error_code);
                }
            }
        }
        let outcomes = calls.iter().map(|call| {
            let id = call.transactional_id.as_str();
            let verdicts = call.partitions.iter().map(|(partition, _)| {
                let code = codes.get(&(id, &*partition.topic, partition.partition));
                let code = code.ok_or(ResponseError::NetworkException)?;
                ResponseError::try_from_code(*code).map_or(Ok(()), Err)
            });
            Ok(verdicts.collect())
        });
        outcomes.collect()
    }
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::add_partitions_to_txn_response::*;

    use super::*;

    #[test]
    fn only_what_the_response_confirms_for_that_transaction_is_verified() {
        let text = StrBytes::from_static_str;
        let calls = ["a", "b"].map(|id| VerificationCall {
            transactional_id: text(id),
            producer: ProducerIdAndEpoch { id: 1, epoch: 0 },
            verify_only: true,
            inherited: Vec::new(),
            partitions: [0, 1]
                .map(|index| (TopicPartition::new("t", index), TxnPosition::UNKNOWN))
                .into(),
        });
        let partitions = [(1, 120), (0, 0)].map(|(index, code)| {
            AddPartitionsToTxnPartitionResult::default()
                .with_partition_index(index)
                .with_partition_error_code(code)
        });
        let topic = AddPartitionsToTxnTopicResult::default()
            .with_name(text("t").into())
            .with_results_by_partition(partitions.into());
        let result = AddPartitionsToTxnResult::default()
            .with_transactional_id(text("b").into())
            .with_topic_results(vec![topic]);
        let response =
            AddPartitionsToTxnResponse::default().with_results_by_transaction(vec![result]);
        assert_eq!(
            VerificationCall::outcomes(&calls, &response),
            [
                Ok(vec![Err(ResponseError::NetworkException); 2]),
                Ok(vec![Ok(()), Err(ResponseError::TransactionAbortable)])
            ]
        );
        assert_eq!(
            VerificationCall::outcomes(
                &calls,
                &response.with_error_code(ResponseError::ClusterAuthorizationFailed.code())
            ),
            vec![Err(ResponseError::ClusterAuthorizationFailed); 2]
        );
    }
}
