//! Share groups: their records on the leaders of partitions, and their state at the share coordinator.

use std::fmt;

use super::families::{Families, number};
use crate::node::Broker;

pub(super) fn encode(families: &mut Families<'_>, broker: &Broker) -> fmt::Result {
    leader(families, broker)?;
    coordinator(families, broker)
}

fn leader(families: &mut Families<'_>, broker: &Broker) -> fmt::Result {
    let stats = broker.parts.share.stats();
    families.counters(
        "kafka_server_sharegroupmetrics_recordacknowledgements",
        "Records that share consumers have acknowledged, by type.",
        [
            ([("ackType", "Accept")], stats.records.accepted),
            ([("ackType", "Release")], stats.records.released),
            ([("ackType", "Reject")], stats.records.rejected),
            ([("ackType", "Renew")], stats.records.renewed),
        ],
    )?;
    for (name, help, count) in [
        (
            "highwater_share_deliveries",
            "Times that a record was delivered to a share consumer.",
            stats.records.delivered,
        ),
        (
            "kafka_server_sharepartitionmetrics_acquisitionlocktimeout",
            "Records whose acquisition lock timed out before they were acknowledged.",
            stats.records.locks_expired,
        ),
        (
            "highwater_share_records_over_limit",
            "Records that are no longer delivered because they reached their group's delivery count limit.",
            stats.records.over_limit,
        ),
        (
            "highwater_share_dead_letters_lost",
            "Records that were archived without being written to their group's dead-letter topic.",
            stats.dead_letters_lost,
        ),
    ] {
        families.counter(name, help, count)?;
    }
    families.untyped(
        "kafka_server_sharegroupmetrics_deadletterqueuerecordcount_count",
        "Records that were written to a dead-letter topic.",
        [([], stats.dead_letters_written)],
    )?;
    for (name, help, value) in [
        (
            "kafka_server_sharesessioncache_sharesessionscount",
            "Open share sessions.",
            stats.sessions,
        ),
        (
            "highwater_share_partitions",
            "Share partitions (pairs of a group and a partition) that this broker holds in memory as leader.",
            stats.share_partitions,
        ),
        (
            "kafka_server_sharepartitionmetrics_inflightmessagecount",
            "In-flight records: the offsets from the start offset to the last delivered record, summed over all \
             share partitions.",
            stats.records_in_window,
        ),
        (
            "highwater_share_dead_letters_waiting",
            "Records that are waiting to be written to a dead-letter topic.",
            stats.dead_letters_waiting,
        ),
    ] {
        families.gauge(name, help, value)?;
    }
    Ok(())
}

fn coordinator(families: &mut Families<'_>, broker: &Broker) -> fmt::Result {
    const PREFIX: &str = "kafka_server_share_coordinator_metrics";
    let metrics = broker.share_coordinator.metrics();
    families.counter(
        &format!("{PREFIX}_write"),
        "Committed writes of share group state.",
        metrics.writes,
    )?;
    families.gauges(
        &format!("{PREFIX}_num_partitions"),
        "Partitions of __share_group_state that this broker has loaded.",
        [([("state", "active")], number(metrics.partitions))],
    )?;
    let (max, average) = (metrics.load_time_max, metrics.load_time_avg);
    families.load_times(PREFIX, "__share_group_state", max, average)?;
    families.gauge(
        "highwater_share_partitions_stored",
        "Share partitions (pairs of a group and a partition) whose state this coordinator stores.",
        number(metrics.share_partitions),
    )
}
