//! Logins, certificates, limits and quotas.

use std::fmt;
use std::sync::atomic::Ordering::Relaxed;

use highwater_quotas::QuotaKind;

use super::families::Families;
use crate::node::Broker;

const DAY_MS: i64 = 24 * 3_600_000;

pub(super) fn encode(families: &mut Families<'_>, broker: &Broker) -> fmt::Result {
    let network = &broker.network_metrics;
    for (name, help, count) in [
        (
            "kafka_server_socket_server_metrics_successful_authentication",
            "Logins by TLS or SASL, renewals included.",
            &network.logins,
        ),
        (
            "kafka_server_socket_server_metrics_failed_authentication",
            "TLS handshakes and SASL logins that failed.",
            &network.logins_failed,
        ),
        (
            "highwater_network_accept_pauses",
            "Times that a listener paused for max.connection.creation.rate.",
            &network.accept_pauses,
        ),
        (
            "highwater_network_memory_waits",
            "Requests that waited for queued.max.request.bytes, or for other heavy ones.",
            &network.memory_waits,
        ),
    ] {
        families.counter(name, help, count.load(Relaxed))?;
    }
    families.counter(
        "highwater_decompression_waits",
        "Batches that waited for decompression.max.bytes.",
        highwater_storage::record_batch::decoder_waits(),
    )?;
    let certificates = broker.security.certificates();
    families.gauges(
        "highwater_tls_certificate_days_left",
        "Whole days until a listener's certificate expires.",
        certificates.iter().map(|(listener, ends_ms)| {
            let days = (ends_ms - broker.now_ms()).div_euclid(DAY_MS);
            ([("listener", listener.as_str())], days)
        }),
    )?;
    let throttled =
        QuotaKind::ALL.map(|kind| ([("quota", kind.key())], broker.quotas.throttled(kind)));
    families.counters(
        "highwater_quota_throttled_responses",
        "Responses with a throttle time, by quota.",
        throttled.map(|(labels, counts)| (labels, counts.responses.load(Relaxed))),
    )?;
    families.counters(
        "highwater_quota_throttle_time_ms",
        "Milliseconds that clients were told to wait, by quota.",
        throttled.map(|(labels, counts)| (labels, counts.total_ms.load(Relaxed))),
    )
}
