//! Connections and their bytes.

use std::fmt;
use std::sync::atomic::Ordering::Relaxed;

use highwater_network::NetworkMetrics;
use highwater_wire::CloseReason;

use super::families::{Families, number};
use super::recent::Recent;

const BY_SOFTWARE: &str =
    "Open connections, by the software name and version that the client reported.";

pub(super) fn encode(
    families: &mut Families<'_>,
    metrics: &NetworkMetrics,
    recent: &mut Recent<'_>,
) -> fmt::Result {
    let refused = CloseReason::ALL.map(|reason| (reason.as_str(), metrics.refused(reason)));
    let refused = refused.into_iter().chain(metrics.refused_for_memory());
    families.counters(
        "highwater_network_refused",
        "Connections that the broker closed, by reason.",
        refused.map(|(reason, count)| ([("reason", reason)], count)),
    )?;
    families.counter(
        "kafka_server_socket_server_metrics_incoming_byte",
        "Bytes of requests received.",
        metrics.bytes_in.load(Relaxed),
    )?;
    families.counter(
        "kafka_server_socket_server_metrics_outgoing_byte",
        "Bytes of responses sent.",
        metrics.bytes_out.load(Relaxed),
    )?;
    families.counter(
        "kafka_server_socket_server_metrics_connection_creation",
        "Connections accepted.",
        metrics.connections_accepted.load(Relaxed),
    )?;
    let (listeners, by_software) = (metrics.census().listeners(), metrics.census().by_software());
    families.gauges(
        "kafka_server_socket_server_metrics_connection_count",
        "Connections that are open, by listener.",
        listeners.iter().map(|(name, totals)| {
            (
                [("listener", name.as_str())],
                number(totals.opened - totals.closed),
            )
        }),
    )?;
    let with_labels = |name_label, version_label| {
        by_software
            .iter()
            .map(move |([listener, name, version], count)| {
                let labels = [
                    ("listener", &**listener),
                    (name_label, name),
                    (version_label, version),
                ];
                (labels, number(*count))
            })
    };
    families.gauges(
        "kafka_server_socket_server_metrics_connections_software",
        BY_SOFTWARE,
        with_labels("clientSoftwareName", "clientSoftwareVersion"),
    )?;
    if !families.has_confluent_names {
        return Ok(());
    }
    families.gauges(
        "kafka_server_socketservermetrics_connections",
        BY_SOFTWARE,
        with_labels("client_software_name", "client_software_version"),
    )?;
    for (event, help, is_end) in [
        (
            "creation",
            "Recent rate of accepted connections per second.",
            false,
        ),
        (
            "close",
            "Recent rate of closed connections per second.",
            true,
        ),
    ] {
        let name = format!("kafka_server_socketservermetrics_connection_{event}_rate");
        let rates = listeners.iter().map(|(listener, totals)| {
            let count = if is_end { totals.closed } else { totals.opened };
            (
                [("listener", listener.as_str())],
                recent.rate(&format!("{name} {listener}"), count),
            )
        });
        families.gauges(&name, help, rates)?;
    }
    Ok(())
}
