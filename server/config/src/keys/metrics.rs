//! Keys: metrics and the HTTP port.

use crate::key::ConfigKey;
use crate::value::ConfigType::{Int, List, Long, Text};

pub(super) const KEYS: &[ConfigKey] = &[
    ConfigKey::new("http.listeners", List, Some("")).doc(
        "Addresses of the HTTP port as host:port, with the console, /metrics (Prometheus), \
             /health and /ready. Empty: no HTTP port. Highwater's own key.",
    ),
    ConfigKey::new("metrics.num.samples", Int, Some("2"))
        .at_least(1)
        .no_counterpart("Prometheus does the sampling")
        .doc("Samples kept for a metric."),
    ConfigKey::new("metrics.sample.window.ms", Long, Some("30000"))
        .at_least(1)
        .no_counterpart("Prometheus does the sampling")
        .doc("Length of one sample of a metric."),
    ConfigKey::new("metrics.recording.level", Text, Some("INFO"))
        .no_counterpart("every metric is kept")
        .doc("Least level of the metrics that are kept."),
];
