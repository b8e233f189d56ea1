//! Open transactions as their coordinators describe them.

use highwater_client::{Client, ClientError};
use highwater_web::rows::Rows;
use kafka_protocol::messages::describe_transactions_response::TransactionState;
use kafka_protocol::messages::{DescribeTransactionsRequest, ListTransactionsRequest};
use kafka_protocol::protocol::StrBytes;
use serde_json::json;

const OPEN_STATES: [&str; 3] = ["Ongoing", "PrepareCommit", "PrepareAbort"];
/// Transactions of one coordinator among which the oldest are looked for.
const MAX_DESCRIBED: usize = 1000;
/// Transactions that are shown.
const MAX_SHOWN: usize = 50;
/// Partitions of a transaction that are shown.
const MAX_PARTITIONS: usize = 20;

/// Asks a broker for the open transactions that it coordinates.
pub(super) async fn of_coordinator(client: &Client) -> Result<Vec<TransactionState>, ClientError> {
    let states = OPEN_STATES.map(StrBytes::from_static_str);
    let list = ListTransactionsRequest::default().with_state_filters(states.into());
    let listed = client.call(&list).await?.transaction_states;
    if listed.is_empty() {
        return Ok(Vec::new());
    }
    let ids = listed.into_iter().map(|state| state.transactional_id);
    let describe = DescribeTransactionsRequest::default()
        .with_transactional_ids(ids.take(MAX_DESCRIBED).collect());
    Ok(client.call(&describe).await?.transaction_states)
}

/// The rows of the oldest transactions, which are those that hold readers back.
pub(super) fn rows(mut described: Vec<TransactionState>, now_ms: i64) -> Rows {
    // Some have ended since they were listed.
    described.retain(|state| OPEN_STATES.contains(&state.transaction_state.as_str()));
    described.sort_by_key(|state| state.transaction_start_time_ms);
    let row = |state: &TransactionState| {
        let partitions = state.topics.iter().flat_map(|topic| {
            let name = topic.topic.as_str();
            topic.partitions.iter().map(move |index| (name, index))
        });
        let shown = partitions.clone().take(MAX_PARTITIONS);
        let id = state.transactional_id.as_str();
        let row = json!({
            "id": id,
            "state": state.transaction_state.as_str(),
            // JavaScript's numbers end at 2^53.
            "producer_id": state.producer_id.to_string(),
            "producer_epoch": state.producer_epoch,
            "open_seconds": now_ms.saturating_sub(state.transaction_start_time_ms).max(0) / 1000,
            "timeout_ms": state.transaction_timeout_ms,
            "partition_count": partitions.count(),
            "partitions": Vec::from_iter(shown.map(|(topic, index)| format!("{topic}-{index}"))),
        });
        (format!("transaction/{id}"), row)
    };
    described.iter().take(MAX_SHOWN).map(row).collect()
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::describe_transactions_response::TopicData;

    use super::*;

    fn began_at(second: i64, state: &'static str) -> TransactionState {
        TransactionState::default()
            .with_transactional_id(StrBytes::from_string(second.to_string()).into())
            .with_transaction_state(StrBytes::from_static_str(state))
            .with_transaction_start_time_ms(second * 1000)
            .with_producer_id(i64::MAX.into())
            .with_topics(vec![
                TopicData::default().with_partitions((0..30).collect()),
            ])
    }

    #[test]
    fn the_oldest_open_transactions_are_shown() {
        let open = (1..=60).rev().map(|second| began_at(second, "Ongoing"));
        let rows = rows(
            open.chain([began_at(0, "CompleteCommit")]).collect(),
            100_000,
        );
        assert_eq!(rows.len(), MAX_SHOWN);
        assert!(rows.contains_key("transaction/50"));
        let oldest = &rows["transaction/1"];
        assert_eq!(oldest["open_seconds"], 99);
        assert_eq!(oldest["producer_id"], "9223372036854775807");
        assert_eq!(oldest["partition_count"], 30);
        assert_eq!(
            oldest["partitions"].as_array().map(Vec::len),
            Some(MAX_PARTITIONS)
        );
    }
}
