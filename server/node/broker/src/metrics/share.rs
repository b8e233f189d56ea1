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
            "Records whose lock ran out before they were acknowledged.",
            stats.records.locks_expired,
        ),
        (
            "highwater_share_records_over_limit",
            "Records that were given up at their group's delivery limit.",
            stats.records.over_limit,
        ),
        (
            "highwater_share_dead_letters_lost",
            "Records that were archived without the dead letter that their group asks for.",
            stats.dead_letters_lost,
        ),
    ] {
        families.counter(name, help, count)?;
    }
    families.untyped(
        "kafka_server_sharegroupmetrics_deadletterqueuerecordcount_count",
        "Dead letters that were written.",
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
            "Pairs of a share group and a partition that this broker has in memory as leader.",
            stats.share_partitions,
        ),
        (
            "kafka_server_sharepartitionmetrics_inflightmessagecount",
            "Offsets from the start offset to the last delivered one, summed over the share partitions.",
            stats.records_in_window,
        ),
        (
            "highwater_share_dead_letters_waiting",
            "Records whose dead letter is still to be written.",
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
        "Writes of share state that were committed.",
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
        "Pairs of a share group and a partition whose state this broker coordinates.",
        number(metrics.share_partitions),
    )
}
