//! Requests to transaction coordinators.

use std::ops::RangeInclusive;

use highwater_wire::strings::transactional_id;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{
    DescribeTransactionsRequest, InitProducerIdRequest, ListTransactionsRequest, ProducerId,
    describe_transactions_response, list_transactions_response,
};
use kafka_protocol::protocol::Request;

use super::cluster::Cluster;
use super::error::KafkaError;
use super::topic_partition::TopicPartition;

/// The FindCoordinator key type for a transactional id.
const TRANSACTION_KEY: i8 = 1;

/// A transactional id as its coordinator describes it.
#[derive(Debug, Clone, PartialEq)]
pub struct TransactionDescription {
    /// The broker that answered.
    pub coordinator: i32,
    pub state: describe_transactions_response::TransactionState,
}

impl TransactionDescription {
    /// The transaction's partitions that have no commit or abort marker yet.
    pub fn partitions(&self) -> impl Iterator<Item = TopicPartition> {
        self.state.topics.iter().flat_map(|topic| {
            let indexes = topic.partitions.iter();
            indexes.map(|index| TopicPartition::new(topic.topic.as_str(), *index))
        })
    }
}

impl Cluster {
    /// The transactional ids that pass the request's filters, each with its coordinator. Retries on retriable errors.
    ///
    /// # Errors
    /// When a broker rejects the request or does not respond.
    pub async fn list_transactions(
        &self,
        request: &ListTransactionsRequest,
    ) -> Result<Vec<(i32, list_transactions_response::TransactionState)>, KafkaError> {
        let mut first_nodes = Some(self.nodes().await?);
        self.retry("listTransactions", async || {
            // Each attempt starts over, because the transactions of a broker that has failed move to the others.
            let nodes = match first_nodes.take() {
                Some(nodes) => nodes,
                None => self.nodes().await?,
            };
            let mut listed = Vec::new();
            for node in nodes {
                let response = self.try_node(node.id, request).await?;
                KafkaError::check(response.error_code, None)?;
                listed.extend(
                    response
                        .transaction_states
                        .into_iter()
                        .map(|state| (node.id, state)),
                );
            }
            Ok(listed)
        })
        .await
    }

    /// Describes a transactional id; `None` when the coordinator does not know it. Retries on retriable errors.
    ///
    /// # Errors
    /// When the coordinator rejects the request or does not respond.
    pub async fn describe_transaction(
        &self,
        id: &str,
    ) -> Result<Option<TransactionDescription>, KafkaError> {
        let request = DescribeTransactionsRequest::default()
            .with_transactional_ids(vec![transactional_id(id)]);
        self.retry("describeTransactions", async || {
            let coordinator = self.find_coordinator(TRANSACTION_KEY, id).await?;
            let mut response = self.try_node(coordinator, &request).await?;
            match response.transaction_states.pop() {
                Some(state)
                    if state.error_code != ResponseError::TransactionalIdNotFound.code() =>
                {
                    KafkaError::check(state.error_code, None)?;
                    Ok(Some(TransactionDescription { coordinator, state }))
                }
                _ => Ok(None),
            }
        })
        .await
    }

    /// Fences the producer of a transactional id and aborts its transaction. Returns the next producer id and epoch.
    ///
    /// # Errors
    /// When the coordinator rejects the request or does not respond.
    pub async fn init_transactions(
        &self,
        id: &str,
        timeout_ms: i32,
    ) -> Result<(i64, i16), KafkaError> {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(transactional_id(id)))
            .with_transaction_timeout_ms(timeout_ms)
            .with_producer_id(ProducerId(-1))
            .with_producer_epoch(-1);
        let response = self
            .call_transaction_coordinator(
                "initProducerId",
                id,
                &mut None,
                0..=5,
                &request,
                |response| response.error_code,
            )
            .await?;
        Ok((response.producer_id.0, response.producer_epoch))
    }

    /// Sends a request to the coordinator of the transactional id `id`, with retries. `known` caches the coordinator's
    /// broker id between calls.
    pub(crate) async fn call_transaction_coordinator<R: Request + Clone>(
        &self,
        call: &str,
        id: &str,
        known: &mut Option<i32>,
        versions: RangeInclusive<i16>,
        request: &R,
        error_code: fn(&R::Response) -> i16,
    ) -> Result<R::Response, KafkaError> {
        self.retry(call, async || {
            let coordinator = match known.take() {
                Some(coordinator) => coordinator,
                None => self.find_coordinator(TRANSACTION_KEY, id).await?,
            };
            let client = self.client(coordinator).await?;
            let (_, response) = client
                .call_within(versions.clone(), |_| request.clone())
                .await?;
            KafkaError::check(error_code(&response), None)?;
            *known = Some(coordinator);
            Ok(response)
        })
        .await
    }
}
