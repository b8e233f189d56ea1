//! Transactions as their coordinators describe them.

use futures_util::future::join_all;
use highwater_cluster::topic_name::TRANSACTION_STATE_TOPIC;
use highwater_host::clock;
use highwater_storage::BrokerId;
use highwater_web::rows::Rows;
use highwater_wire::strings::text;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_transactions_response::TransactionState;
use kafka_protocol::messages::list_transactions_response::TransactionState as Listed;
use kafka_protocol::messages::{
    DescribeTransactionsRequest, ListTransactionsRequest, TransactionalId,
};
use serde_json::{Value, json};

use crate::caller::Caller;
use crate::calls::Named;
use crate::failure::{Failure, Result, check, only};
use crate::metadata::paged;

const OPEN_STATES: [&str; 3] = ["Ongoing", "PrepareCommit", "PrepareAbort"];
/// How many open transactions of one coordinator are described in search of the oldest.
const MAX_DESCRIBED: usize = 1000;
/// How many transactions the overview shows.
const MAX_SHOWN: usize = 50;
/// How many partitions of a transaction its row shows.
const MAX_PARTITIONS: usize = 20;

/// The rows of the overview. A broker that does not answer is shown as such in its own row.
pub(crate) async fn open_rows(caller: &Caller<'_>) -> Rows {
    let asked = caller.active_brokers().map(async |broker| {
        let listed = listed(caller, broker, &OPEN_STATES).await?.into_iter();
        let ids = listed
            .map(|state| state.transactional_id)
            .take(MAX_DESCRIBED);
        describe(caller, broker, ids.collect()).await
    });
    let described = join_all(asked).await.into_iter().flatten().flatten();
    rows(described.collect(), clock::now_ms())
}

/// The transactional ids that contain a text.
pub(crate) async fn list(caller: &Caller<'_>, asked: Named) -> Value {
    let list = |broker| listed(caller, broker, &[]);
    let name: fn(&Listed) -> &str = |state| &state.transactional_id;
    let (all, problems) = caller.list_everywhere(list, name, &asked.name).await;
    let mut page = paged(all, asked.skip, |(broker, state)| {
        json!({
            "id": state.transactional_id.as_str(),
            "state": state.transaction_state.as_str(),
            "producer_id": state.producer_id.to_string(),
            "coordinator": broker.0,
        })
    });
    page["problems"] = problems.into();
    page
}

/// A transactional id with a page of the partitions of its transaction.
pub(crate) async fn transaction(caller: &Caller<'_>, asked: Named) -> Result {
    let missing = || Failure::missing(format!("transactional id {}", asked.name));
    let coordinator = caller
        .coordinator(TRANSACTION_STATE_TOPIC, &asked.name)?
        .ok_or_else(missing)?;
    let state = only(describe(caller, coordinator, vec![text(&asked.name).into()]).await?)?;
    if state.error_code == ResponseError::TransactionalIdNotFound.code() {
        return Err(missing());
    }
    check(state.error_code, None)?;
    let mut row = row(&state, clock::now_ms());
    row["coordinator"] = coordinator.0.into();
    row["is_open"] = is_open(&state).into();
    row["page"] = paged(
        partitions(&state),
        asked.skip,
        |(topic, partition)| json!({"topic": topic, "partition": partition}),
    );
    Ok(row)
}

async fn listed(caller: &Caller<'_>, broker: BrokerId, states: &[&str]) -> Result<Vec<Listed>> {
    let states = states.iter().map(|state| text(state));
    let request = ListTransactionsRequest::default().with_state_filters(states.collect());
    let response = caller.call(broker, request).await?;
    check(response.error_code, None)?;
    Ok(response.transaction_states)
}

async fn describe(
    caller: &Caller<'_>,
    broker: BrokerId,
    ids: Vec<TransactionalId>,
) -> Result<Vec<TransactionState>> {
    if ids.is_empty() {
        return Ok(Vec::new());
    }
    let request = DescribeTransactionsRequest::default().with_transactional_ids(ids);
    Ok(caller.call(broker, request).await?.transaction_states)
}

fn is_open(state: &TransactionState) -> bool {
    OPEN_STATES.contains(&state.transaction_state.as_str())
}

fn partitions(state: &TransactionState) -> impl Iterator<Item = (&str, i32)> {
    state.topics.iter().flat_map(|topic| {
        topic
            .partitions
            .iter()
            .map(|index| (topic.topic.as_str(), *index))
    })
}

/// The rows of the oldest transactions, which are those that hold readers back.
fn rows(mut described: Vec<TransactionState>, now_ms: i64) -> Rows {
    // Some have ended since they were listed.
    described.retain(is_open);
    described.sort_by_key(|state| state.transaction_start_time_ms);
    let shown = described.iter().take(MAX_SHOWN);
    shown
        .map(|state| {
            (
                format!("transaction/{}", state.transactional_id.as_str()),
                row(state, now_ms),
            )
        })
        .collect()
}

fn row(state: &TransactionState, now_ms: i64) -> Value {
    let shown = partitions(state).take(MAX_PARTITIONS);
    json!({
        "id": state.transactional_id.as_str(),
        "state": state.transaction_state.as_str(),
        // JavaScript's numbers end at 2^53.
        "producer_id": state.producer_id.to_string(),
        "producer_epoch": state.producer_epoch,
        "open_seconds": now_ms.saturating_sub(state.transaction_start_time_ms).max(0) / 1000,
        "timeout_ms": state.transaction_timeout_ms,
        "partition_count": partitions(state).count(),
        "partitions": Vec::from_iter(shown.map(|(topic, index)| format!("{topic}-{index}"))),
    })
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::describe_transactions_response::TopicData;
    use kafka_protocol::protocol::StrBytes;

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
