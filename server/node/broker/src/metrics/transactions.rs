//! Transactions: at the coordinator, on their way between brokers, and in the partitions.

use std::fmt;

use highwater_replication::runtime::partition::RoleView;

use super::families::{Families, number};
use crate::node::Broker;

/// Time beyond `transaction.max.timeout.ms` after which an open transaction counts as late (KIP-664).
const LATE_AFTER_MS: i64 = 5 * 60 * 1000;

pub(super) fn encode(families: &mut Families<'_>, broker: &Broker) -> fmt::Result {
    coordinator(families, broker)?;
    verification(families, broker)?;
    partitions(families, broker)
}

fn coordinator(families: &mut Families<'_>, broker: &Broker) -> fmt::Result {
    let (metrics, markers) = (broker.transactions.metrics(), broker.markers.metrics());
    families.gauges(
        "highwater_transactional_ids",
        "Transactional ids that this broker coordinates, by state.",
        metrics
            .ids_by_state
            .iter()
            .map(|(state, count)| ([("state", *state)], number(*count))),
    )?;
    let prefix = "kafka_server_transaction_coordinator_metrics";
    let (max, average) = (metrics.load_time_max, metrics.load_time_avg);
    families.load_times(prefix, "__transaction_state", max, average)?;
    let prefix = "kafka_coordinator_transaction_transactionmarkerchannelmanager";
    families.gauge(
        &format!("{prefix}_unknowndestinationqueuesize"),
        "Transaction markers that are queued for partitions without a leader.",
        number(markers.without_leader),
    )?;
    families.gauge(
        &format!("{prefix}_logappendretryqueuesize"),
        "Transactions whose completion record could not be written to the transaction log yet.",
        number(metrics.append_retries),
    )?;
    families.gauge(
        "highwater_transaction_markers_pending",
        "Transaction markers that the partition leader has not acknowledged yet.",
        number(markers.unfinished),
    )?;
    families.counter(
        "highwater_transaction_marker_retries",
        "Transaction markers that were retried.",
        markers.retries,
    )
}

fn verification(families: &mut Families<'_>, broker: &Broker) -> fmt::Result {
    let metrics = broker.verifier.metrics();
    let prefix = "kafka_server_addpartitionstotxnmanager";
    families.counter(
        &format!("{prefix}_verificationfailurerate"),
        "Failed verifications: partitions that the transaction coordinator did not confirm as part of a transaction.",
        metrics.failures,
    )?;
    families.counter(
        &format!("{prefix}_verificationtimems"),
        "Time in milliseconds that transactional writes waited for verification by the transaction coordinator.",
        metrics.total_time.as_secs_f64() * 1_000.0,
    )?;
    families.counter(
        "highwater_transaction_verifications",
        "Times that a transactional write was checked with the transaction coordinator.",
        metrics.count,
    )
}

fn partitions(families: &mut Families<'_>, broker: &Broker) -> fmt::Result {
    let max_age_ms = i64::from(broker.config.current().transaction_max_timeout_ms) + LATE_AFTER_MS;
    let now_ms = broker.now_ms();
    let (mut producers, mut late) = (0, 0);
    for partition in broker.replicas.partitions() {
        let log = partition.log();
        producers += log.producer_count();
        let is_led = matches!(partition.view().role, RoleView::Leader { .. });
        late += usize::from(is_led && log.has_late_transaction(now_ms, max_age_ms));
    }
    families.gauge(
        "kafka_server_replicamanager_produceridcount",
        "Producer ids, summed over the partitions of this broker.",
        number(producers),
    )?;
    families.gauge(
        "kafka_server_replicamanager_partitionswithlatetransactionscount",
        "Partitions led by this broker with a hanging transaction, which should have timed out at least five minutes \
         ago.",
        number(late),
    )
}
