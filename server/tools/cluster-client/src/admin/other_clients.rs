//! What becomes of the properties and values that only the Java client or librdkafka has.

use std::fmt;

const DEFAULT_PARTITIONER: &str = "org.apache.kafka.clients.producer.internals.DefaultPartitioner";
/// The package of interceptors that only count records.
const MONITORING: &str = "io.confluent.monitoring.clients.interceptor.";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ClientKind {
    Producer,
    Consumer,
    ShareConsumer,
}

impl fmt::Display for ClientKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Producer => "producer",
            Self::Consumer => "consumer",
            Self::ShareConsumer => "share consumer",
        })
    }
}

/// What it means that a client does not act on a property.
pub(super) enum Unused {
    Harmless,
    /// Kafka's tools ignore it too, but the user may expect other records. Says what happens instead.
    Misleading(&'static str),
    /// Says what could differ from Kafka's tools.
    Refused(&'static str),
}

impl Unused {
    pub(super) fn of(client: ClientKind, key: &str, value: &str) -> Self {
        const PLACEMENT: &str = "the records' partitions";
        let only_monitors = |class: &str| class.trim().starts_with(MONITORING);
        let keeps_bytes =
            value.ends_with(".StringSerializer") || value.ends_with(".ByteArraySerializer");
        match key {
            _ if value.is_empty() => Self::Harmless,
            "security.providers" => Self::Refused("whom the client trusts"),
            "interceptor.classes" if !value.split(',').all(only_monitors) => {
                Self::Refused("the records")
            }
            _ if client != ClientKind::Producer => Self::Harmless,
            "partitioner.class" if value != DEFAULT_PARTITIONER => Self::Refused(PLACEMENT),
            "partitioner.ignore.keys" if !value.eq_ignore_ascii_case("false") => {
                Self::Refused(PLACEMENT)
            }
            "key.serializer" | "value.serializer" if !keeps_bytes => {
                Self::Misleading("to encode records, use `produce` with --schema or --key-schema")
            }
            _ => Self::Harmless,
        }
    }
}

/// Java's spelling of a value that only librdkafka takes.
pub(super) fn java_value(key: &str, value: &str) -> Option<String> {
    Some(match (key, value) {
        ("auto.offset.reset", "smallest" | "beginning") => "earliest".to_owned(),
        ("auto.offset.reset", "largest" | "end") => "latest".to_owned(),
        ("auto.offset.reset", "error") => "none".to_owned(),
        (
            "allow.auto.create.topics" | "enable.auto.commit" | "enable.idempotence",
            "0" | "f" | "1" | "t",
        ) => matches!(value, "1" | "t").to_string(),
        // In librdkafka, 0 means no limit.
        ("delivery.timeout.ms", "0") => i32::MAX.to_string(),
        ("linger.ms", _) if value.contains('.') => value.parse::<f64>().ok()?.floor().to_string(),
        _ => return None,
    })
}
