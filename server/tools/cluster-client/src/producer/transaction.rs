//! A producer's side of transactions, in the protocol that the cluster's `transaction.version` selects (KIP-890).

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use highwater_wire::strings::{topic_name, transactional_id};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, EndTxnRequest, TransactionalId,
};

use super::batch::ProducerId;
use crate::admin::{Cluster, KafkaError, requests};

/// The current transaction of a transactional id. It begins with its first partition.
pub(super) struct Transaction {
    pub(super) id: TransactionalId,
    pub(super) producer: ProducerId,
    coordinator: Option<i32>,
    /// Whether transaction version 2 is used, in which leaders add their partitions to the transaction, and each
    /// transaction gets a new producer epoch.
    is_version_2: bool,
    partitions: BTreeSet<i32>,
    /// The error of the first record that failed. Once this is set, the transaction cannot be committed.
    failure: Option<KafkaError>,
}

impl Transaction {
    pub(super) async fn init(
        cluster: &Cluster,
        id: &str,
        timeout_ms: i32,
    ) -> Result<Self, KafkaError> {
        let request = requests::api_versions();
        let response = cluster.call_any("describeFeatures", &request).await?;
        KafkaError::check(response.error_code, None)?;
        let is_version_2 = response.finalized_features.iter().any(|feature| {
            feature.name.as_str() == "transaction.version" && feature.max_version_level >= 2
        });
        Ok(Self {
            id: transactional_id(id),
            producer: cluster.init_transactions(id, timeout_ms).await?,
            coordinator: None,
            is_version_2,
            partitions: BTreeSet::new(),
            failure: None,
        })
    }

    /// The Produce versions to use. The leader infers the transaction version from the request version.
    pub(super) fn produce_versions(&self) -> RangeInclusive<i16> {
        if self.is_version_2 { 12..=12 } else { 3..=11 }
    }

    pub(super) fn fail(&mut self, error: &KafkaError) {
        self.failure.get_or_insert_with(|| error.clone());
    }

    pub(super) fn check(&self) -> Result<(), KafkaError> {
        self.failure.clone().map_or(Ok(()), Err)
    }

    /// Adds a partition to the transaction. Must succeed before a record is sent to that partition.
    pub(super) async fn add(
        &mut self,
        cluster: &Cluster,
        topic: &str,
        partition: i32,
    ) -> Result<(), KafkaError> {
        if !self.is_version_2 && !self.partitions.contains(&partition) {
            let topic = AddPartitionsToTxnTopic::default()
                .with_name(topic_name(topic))
                .with_partitions(vec![partition]);
            let request = AddPartitionsToTxnRequest::default()
                .with_v3_and_below_transactional_id(self.id.clone())
                .with_v3_and_below_producer_id(self.producer.0.into())
                .with_v3_and_below_producer_epoch(self.producer.1)
                .with_v3_and_below_topics(vec![topic]);
            let error_code = |response: &AddPartitionsToTxnResponse| {
                let topic = response.results_by_topic_v3_and_below.first();
                let result = topic.and_then(|topic| topic.results_by_partition.first());
                let missing = ResponseError::UnknownServerError.code();
                result.map_or(missing, |result| result.partition_error_code)
            };
            cluster
                .call_transaction_coordinator(
                    "addPartitionsToTxn",
                    &self.id,
                    &mut self.coordinator,
                    0..=3,
                    &request,
                    error_code,
                )
                .await?;
        }
        self.partitions.insert(partition);
        Ok(())
    }

    /// Commits the transaction. No record may be in flight.
    pub(super) async fn commit(&mut self, cluster: &Cluster) -> Result<(), KafkaError> {
        self.check()?;
        if self.partitions.is_empty() {
            return Ok(());
        }
        let request = EndTxnRequest::default()
            .with_transactional_id(self.id.clone())
            .with_producer_id(self.producer.0.into())
            .with_producer_epoch(self.producer.1)
            .with_committed(true);
        let versions = if self.is_version_2 { 5..=5 } else { 0..=4 };
        let response = cluster
            .call_transaction_coordinator(
                "endTxn",
                &self.id,
                &mut self.coordinator,
                versions,
                &request,
                |response| response.error_code,
            )
            .await?;
        if self.is_version_2 {
            self.producer = (response.producer_id.0, response.producer_epoch);
        }
        self.partitions.clear();
        Ok(())
    }
}
