//! Logins, certificates, limits and quotas.

use std::fmt;
use std::sync::atomic::Ordering::Relaxed;

use highwater_security::quotas::QuotaKind;

use super::families::Families;
use crate::node::Broker;

const DAY_MS: i64 = 24 * 3_600_000;

pub(super) fn encode(families: &mut Families<'_>, broker: &Broker) -> fmt::Result {
    let network = &broker.network_metrics;
    for (name, help, count) in [
        (
            "kafka_server_socket_server_metrics_successful_authentication",
            "Successful TLS or SASL authentications, including re-authentications.",
            &network.logins,
        ),
        (
            "kafka_server_socket_server_metrics_failed_authentication",
            "Failed TLS handshakes and SASL authentications.",
            &network.logins_failed,
        ),
        (
            "highwater_network_accept_pauses",
            "Times that a listener paused accepting connections because of max.connection.creation.rate.",
            &network.accept_pauses,
        ),
        (
            "highwater_network_memory_waits",
            "Requests that had to wait for memory (backpressure), because of queued.max.request.bytes or other \
             memory-intensive requests.",
            &network.memory_waits,
        ),
    ] {
        families.counter(name, help, count.load(Relaxed))?;
    }
    families.counter(
        "highwater_decompression_waits",
        "Batches that had to wait because decompression.max.bytes was used up.",
        highwater_storage::record_batch::decoder_waits(),
    )?;
    let certificates = broker.security.certificates(broker.now_ms());
    families.gauges(
        "highwater_tls_certificate_days_left",
        "Whole days until the first certificate in a listener's chain expires, up to its authority.",
        certificates.iter().map(|certificate| {
            let days = certificate.left_ms.div_euclid(DAY_MS);
            ([("listener", certificate.listener.as_str())], days)
        }),
    )?;
    let throttled =
        QuotaKind::ALL.map(|kind| ([("quota", kind.key())], broker.quotas.throttled(kind)));
    families.counters(
        "highwater_quota_throttled_responses",
        "Responses that were throttled, by quota.",
        throttled.map(|(labels, counts)| (labels, counts.responses.load(Relaxed))),
    )?;
    families.counters(
        "highwater_quota_throttle_time_ms",
        "Total throttle time imposed on clients in milliseconds, by quota.",
        throttled.map(|(labels, counts)| (labels, counts.total_ms.load(Relaxed))),
    )
}
