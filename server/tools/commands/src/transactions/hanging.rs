//! `find-hanging`: transactions that are open in a partition to which their coordinator will send no marker.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;

use anyhow::{Result, bail};
use clap::Args;
use highwater_cluster_client::admin::{Cluster, KafkaError, TopicPartition};
use highwater_host::clock::now_ms;
use kafka_protocol::messages::describe_producers_response::ProducerState;
use kafka_protocol::messages::{ListTransactionsRequest, ProducerId};

use super::coordinator::report_unlisted;
use super::failure::failed_to;
use crate::table::Table;

const PARTITIONS_PER_REQUEST: usize = 500;
const MINUTE_MS: i64 = 60_000;

type OpenTransactions = BTreeMap<(ProducerId, TopicPartition), ProducerState>;

#[derive(Debug, Args)]
pub(super) struct FindHanging {
    /// Search the replicas on this broker
    #[arg(long, value_name = "ID")]
    broker_id: Option<i32>,

    /// Search this topic
    #[arg(long)]
    topic: Option<String>,

    /// Search this partition of --topic
    #[arg(long, value_name = "INDEX")]
    partition: Option<i32>,

    /// Skip transactions whose last record is younger than this
    #[arg(long, value_name = "MINUTES", default_value_t = 15)]
    max_transaction_timeout: i32,
}

impl FindHanging {
    pub(super) async fn run(self, cluster: &Cluster, out: &mut dyn Write) -> Result<()> {
        let partitions = match (&self.topic, self.partition) {
            (None, _) if self.broker_id.is_none() => {
                bail!(
                    "The `find-hanging` command requires either --topic or --broker-id to limit the scope of the search"
                );
            }
            (None, Some(_)) => {
                bail!("The --partition argument requires --topic to be provided");
            }
            (Some(topic), Some(index)) => vec![TopicPartition::new(topic, index)],
            (_, None) => self
                .partitions(cluster)
                .await
                .map_err(failed_to("describe topics"))?,
        };
        let mut open = self
            .idle_transactions(cluster, &partitions)
            .await
            .map_err(failed_to("describe producers"))?;
        remove_coordinated(cluster, &mut open)
            .await
            .map_err(failed_to("describe transactions"))?;
        let rows = Vec::from_iter(
            open.iter()
                .map(|((_, partition), state)| (partition, state)),
        );
        let mut table = Table::new(&rows);
        table.column("Topic", |(partition, _)| &partition.topic);
        table.column("Partition", |(partition, _)| partition.partition);
        table.column("ProducerId", |(_, state)| state.producer_id.0);
        table.column("ProducerEpoch", |(_, state)| state.producer_epoch);
        table.column("CoordinatorEpoch", |(_, state)| state.coordinator_epoch);
        table.column("StartOffset", |(_, state)| state.current_txn_start_offset);
        table.column("LastTimestamp", |(_, state)| state.last_timestamp);
        table.column("Duration(min)", |(_, state)| {
            now_ms().saturating_sub(state.last_timestamp) / MINUTE_MS
        });
        Ok(table.print_with_tabs(out)?)
    }

    async fn partitions(&self, cluster: &Cluster) -> Result<Vec<TopicPartition>, KafkaError> {
        let only = self.topic.as_deref();
        let metadata = cluster
            .metadata(only.as_ref().map(std::slice::from_ref))
            .await?;
        let mut partitions = Vec::new();
        for topic in &metadata.topics {
            KafkaError::check(topic.error_code, None)?;
            let name = topic.name.as_ref().map_or("", |name| name.as_str());
            for partition in &topic.partitions {
                if self
                    .broker_id
                    .is_none_or(|id| partition.replica_nodes.contains(&id.into()))
                {
                    partitions.push(TopicPartition::new(name, partition.partition_index));
                }
            }
        }
        Ok(partitions)
    }

    async fn idle_transactions(
        &self,
        cluster: &Cluster,
        partitions: &[TopicPartition],
    ) -> Result<OpenTransactions, KafkaError> {
        let idle_before = now_ms() - i64::from(self.max_transaction_timeout) * MINUTE_MS;
        let mut open = OpenTransactions::new();
        for some in partitions.chunks(PARTITIONS_PER_REQUEST) {
            for (partition, producers) in cluster.describe_producers(some, self.broker_id).await? {
                for producer in producers? {
                    if producer.current_txn_start_offset >= 0
                        && producer.last_timestamp < idle_before
                    {
                        open.insert((producer.producer_id, partition.clone()), producer);
                    }
                }
            }
        }
        Ok(open)
    }
}

/// Removes from the candidates the transactions that a coordinator will still commit or abort.
async fn remove_coordinated(
    cluster: &Cluster,
    open: &mut OpenTransactions,
) -> Result<(), KafkaError> {
    // An empty filter would list every transactional id.
    if open.is_empty() {
        return Ok(());
    }
    let producers = BTreeSet::from_iter(open.keys().map(|(id, _)| *id));
    let request =
        ListTransactionsRequest::default().with_producer_id_filters(Vec::from_iter(producers));
    for (_, listed) in cluster.list_transactions(&request).await? {
        if let Some(description) = cluster
            .describe_transaction(&listed.transactional_id)
            .await?
        {
            for partition in description.partitions() {
                open.remove(&(listed.producer_id, partition));
            }
        }
    }
    // A transaction without a coordinator only seems to hang.
    if !open.is_empty() {
        report_unlisted(cluster).await?;
    }
    Ok(())
}
