//! What the coordinators and the leaders of partitions know about consumers.

use std::sync::Arc;

use highwater_coordinator::transactions::{TransactionCoordinator, TransactionState};
use highwater_diagnosis::Query;
use highwater_diagnosis::groups::{GroupsReport, LONG_TRANSACTION_MS, OpenTransaction};
use highwater_diagnosis::text::clip;
use highwater_diagnosis::traffic::Traffic;
use highwater_host::{clock, task};

use crate::node::Broker;

const MAX_TRANSACTIONS: usize = 1000;
/// For how long a transaction that has timed out is reported.
const TIMED_OUT_KEPT_MS: u64 = 15 * 60_000;

pub(super) async fn report(broker: &Broker, query: &Query) -> (GroupsReport, Option<Traffic>) {
    let (groups, transactions) = (Arc::clone(&broker.groups), Arc::clone(&broker.transactions));
    let (records, query) = (Arc::clone(&broker.parts.records), query.clone());
    let stuck_letters = broker.parts.share.stuck_letters();
    let gathered = task::spawn_blocking(move || {
        let (readers, ends) = records.readers.report(&records.replicas);
        let report = GroupsReport {
            groups: groups.report(&query),
            timed_out: transactions.timed_out(TIMED_OUT_KEPT_MS, MAX_TRANSACTIONS),
            transactions: long_transactions(&transactions),
            stuck_letters,
            readers,
            ends,
        };
        let traffic = (records.readers).traffic(&records.replicas, query.topic.as_deref());
        (report, Some(traffic))
    });
    gathered.await.unwrap_or_else(|error| {
        tracing::error!(%error, "the diagnosis lacks groups and consumers");
        Default::default()
    })
}

fn long_transactions(coordinator: &TransactionCoordinator) -> Vec<OpenTransaction> {
    let (mut open, now_ms) = (Vec::new(), clock::now_ms());
    let listed = coordinator.for_each(&mut |id, metadata| {
        let age_ms = u64::try_from(now_ms.saturating_sub(metadata.start_ms)).unwrap_or(0);
        if metadata.state == TransactionState::Ongoing
            && age_ms >= LONG_TRANSACTION_MS
            && open.len() < MAX_TRANSACTIONS
        {
            open.push(OpenTransaction {
                id: clip(id),
                producer_id: metadata.producer.id,
                age_ms,
                timeout_ms: metadata.timeout_ms.unsigned_abs().into(),
            });
        }
    });
    if let Err(error) = listed {
        // A consumer that waits for one of the others is still found, with the id of the producer.
        tracing::debug!(%error, "the diagnosis lacks some transactions");
    }
    open
}
