//! The commands that ask coordinators: `list`, `describe` and `forceTerminateTransaction`.

use std::io::Write;

use anyhow::{Result, bail};
use clap::Args;
use highwater_cluster::topic_name::TRANSACTION_STATE_TOPIC;
use highwater_cluster_client::admin::{Cluster, KafkaError, REQUEST_TIMEOUT_MS};
use highwater_host::clock::now_ms;
use highwater_tool_basics::error::warn_and_fail;
use kafka_protocol::messages::ListTransactionsRequest;
use kafka_protocol::protocol::StrBytes;

use super::failure::failed_to;
use crate::java_order::{DEFAULT_CAPACITY, hash_map_order_by, partition_hash};
use crate::lists::joined;
use crate::table::Table;

#[derive(Debug, Args)]
pub(super) struct List {
    /// List only transactions that have been running for longer than this many milliseconds; a negative value lists all
    #[arg(long, value_name = "MS", default_value_t = -1)]
    duration_filter: i64,

    /// List only transactional ids that fully match this regular expression
    #[arg(long, value_name = "REGEX")]
    transactional_id_pattern: Option<String>,
}

impl List {
    pub(super) async fn run(self, cluster: &Cluster, out: &mut dyn Write) -> Result<()> {
        let pattern = self
            .transactional_id_pattern
            .filter(|pattern| !pattern.is_empty());
        let request = ListTransactionsRequest::default()
            .with_duration_filter(self.duration_filter.max(-1))
            .with_transactional_id_pattern(pattern.map(StrBytes::from_string));
        let listed = cluster
            .list_transactions(&request)
            .await
            .map_err(failed_to("list transactions"))?;
        report_unlisted(cluster).await?;
        let mut table = Table::new(&listed);
        table.column("TransactionalId", |(_, state)| &state.transactional_id.0);
        table.column("Coordinator", |(coordinator, _)| coordinator);
        table.column("ProducerId", |(_, state)| state.producer_id.0);
        table.column("TransactionState", |(_, state)| &state.transaction_state);
        Ok(table.print_with_tabs(out)?)
    }
}

/// Fails the command if the transactions that the brokers list are not all.
pub(super) async fn report_unlisted(cluster: &Cluster) -> Result<(), KafkaError> {
    if let Some(outage) = cluster
        .missing_coordinators(TRANSACTION_STATE_TOPIC, None)
        .await?
    {
        warn_and_fail(&format!(
            "{outage} The transactions that are stored there have no coordinator, and are not listed."
        ));
    }
    Ok(())
}

pub(super) async fn describe(cluster: &Cluster, id: &str, out: &mut dyn Write) -> Result<()> {
    let action = format!("describe transaction state of transactional-id `{id}`");
    let described = cluster.describe_transaction(id).await;
    let Some(description) = described.map_err(failed_to(&action))? else {
        bail!("Failed to {action}: the ID could not be found.");
    };
    let mut partitions = Vec::from_iter(description.partitions());
    hash_map_order_by(&mut partitions, DEFAULT_CAPACITY, partition_hash);

    let state = &description.state;
    let [start, duration] = match state.transaction_start_time_ms {
        ..0 => ["None"; 2].map(str::to_owned),
        start => [start, now_ms() - start].map(|ms| ms.to_string()),
    };
    let mut table = Table::new(std::slice::from_ref(state));
    table.column("CoordinatorId", |_| description.coordinator);
    table.column("TransactionalId", |_| id);
    table.column("ProducerId", |state| state.producer_id.0);
    table.column("ProducerEpoch", |state| state.producer_epoch);
    table.column("TransactionState", |state| &state.transaction_state);
    table.column("TransactionTimeoutMs", |state| state.transaction_timeout_ms);
    table.column("CurrentTransactionStartTimeMs", |_| &start);
    table.column("TransactionDurationMs", |_| &duration);
    table.column("TopicPartitions", |_| joined(&partitions));
    Ok(table.print_with_tabs(out)?)
}

pub(super) async fn force_terminate(cluster: &Cluster, id: &str) -> Result<()> {
    let action = format!("force terminate transactionalId `{id}`");
    let fenced = cluster.init_transactions(id, REQUEST_TIMEOUT_MS).await;
    fenced.map(drop).map_err(failed_to(&action))
}
