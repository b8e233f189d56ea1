//! The commands that ask coordinators: `list`, `describe` and `forceTerminateTransaction`.

use std::io::Write;

use clap::Args;
use highwater_cluster_client::admin::{Cluster, REQUEST_TIMEOUT_MS};
use highwater_host::clock::now_ms;
use kafka_protocol::messages::ListTransactionsRequest;
use kafka_protocol::protocol::StrBytes;

use super::failure::failed_to;
use crate::error::ToolError;
use crate::java_order::{DEFAULT_CAPACITY, hash_map_order_by, partition_hash};
use crate::table;

#[derive(Debug, Args)]
pub(super) struct List {
    /// Only transactions that began longer ago than this; negative for all
    #[arg(long, value_name = "MS", default_value_t = -1)]
    duration_filter: i64,

    /// Only ids that match this as a whole
    #[arg(long, value_name = "REGEX")]
    transactional_id_pattern: Option<String>,
}

impl List {
    pub(super) async fn run(self, cluster: &Cluster, out: &mut dyn Write) -> Result<(), ToolError> {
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
        let rows = listed.iter().map(|(coordinator, state)| {
            vec![
                state.transactional_id.to_string(),
                coordinator.to_string(),
                state.producer_id.to_string(),
                state.transaction_state.to_string(),
            ]
        });
        let headers = [
            "TransactionalId",
            "Coordinator",
            "ProducerId",
            "TransactionState",
        ];
        Ok(table::print(&headers, &Vec::from_iter(rows), out)?)
    }
}

pub(super) async fn describe(
    cluster: &Cluster,
    id: &str,
    out: &mut dyn Write,
) -> Result<(), ToolError> {
    let action = format!("describe transaction state of transactional-id `{id}`");
    let described = cluster.describe_transaction(id).await;
    let Some(description) = described.map_err(failed_to(&action))? else {
        return ToolError::refuse(format!("Failed to {action}: the ID could not be found."));
    };
    let mut partitions = Vec::from_iter(description.partitions());
    hash_map_order_by(&mut partitions, DEFAULT_CAPACITY, partition_hash);
    let partitions = Vec::from_iter(partitions.iter().map(ToString::to_string));
    let state = &description.state;
    let [start, duration] = match state.transaction_start_time_ms {
        ..0 => ["None"; 2].map(str::to_owned),
        start => [start, now_ms() - start].map(|ms| ms.to_string()),
    };
    let columns = [
        ("CoordinatorId", description.coordinator.to_string()),
        ("TransactionalId", id.to_owned()),
        ("ProducerId", state.producer_id.to_string()),
        ("ProducerEpoch", state.producer_epoch.to_string()),
        ("TransactionState", state.transaction_state.to_string()),
        (
            "TransactionTimeoutMs",
            state.transaction_timeout_ms.to_string(),
        ),
        ("CurrentTransactionStartTimeMs", start),
        ("TransactionDurationMs", duration),
        ("TopicPartitions", partitions.join(",")),
    ];
    let (headers, row): (Vec<_>, Vec<_>) = columns.into_iter().unzip();
    Ok(table::print(&headers, &[row], out)?)
}

pub(super) async fn force_terminate(cluster: &Cluster, id: &str) -> Result<(), ToolError> {
    let action = format!("force terminate transactionalId `{id}`");
    let fenced = cluster.init_transactions(id, REQUEST_TIMEOUT_MS).await;
    fenced.map(drop).map_err(failed_to(&action))
}
