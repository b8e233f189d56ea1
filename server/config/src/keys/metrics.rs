//! Keys: metrics and the HTTP port.

use crate::key::ConfigKey;
use crate::value::ConfigType::{Int, List, Long, Password, Text};

pub(super) const KEYS: &[ConfigKey] = &[
    ConfigKey::new("http.listeners", List, Some("")).doc(
        "Addresses of the HTTP port as host:port or https://host:port, with the console, /metrics (Prometheus), \
             /health and /ready. Empty: no HTTP port. Highwater's own key.",
    ),
    ConfigKey::new("http.username", Text, Some("admin")).doc("The user of `http.password`. Highwater's own key."),
    ConfigKey::new("http.password", Password, None).doc("Password that the console and /metrics ask for, by HTTP Basic. Highwater's own key."),
    ConfigKey::new("http.bearer.token.file", Text, None).doc("File with a bearer token that opens the console and /metrics. Highwater's own key."),
    ConfigKey::new("http.ssl.keystore.location", Text, None).doc("Key store of the HTTP port: JKS, PKCS#12 or PEM. Default: that of `ssl.keystore.*`. Highwater's own key."),
    ConfigKey::new("http.ssl.keystore.password", Password, None).doc("Password of that key store. Highwater's own key."),
    ConfigKey::new("http.ssl.key.password", Password, None).doc("Password of its private key. Highwater's own key."),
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
