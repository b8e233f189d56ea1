//! The properties of a producer.

use std::time::Duration;

use highwater_storage::record_batch::Compression;

use super::partitioner::Partitioning;
use crate::admin::{ClientKind, ClientProperties, KafkaError};

/// Properties that this producer knows, besides those of every client.
const KNOWN: &[&str] = &[
    "acks",
    "batch.size",
    "buffer.memory",
    "compression.type",
    "delivery.timeout.ms",
    "enable.idempotence",
    "linger.ms",
    "max.block.ms",
    "max.in.flight.requests.per.connection",
    "max.request.size",
    "partitioner",
    "retries",
    "topic.partitioner",
    "transaction.timeout.ms",
    "transactional.id",
];

#[derive(Debug, Clone, PartialEq)]
pub struct ProducerConfig {
    /// Which replicas must have a batch before it is acknowledged: -1 for all in-sync replicas, and 1 for the leader.
    /// With 0, a batch counts as acknowledged as soon as it is written to the socket.
    pub acks: i16,
    /// Size at which a batch is sent, in bytes before compression.
    pub batch_size: usize,
    /// How long a batch waits for more records.
    pub linger: Duration,
    pub compression: Compression,
    pub(super) partitioning: Partitioning,
    /// Whether batches have sequence numbers, so that a retried batch is stored only once (KIP-98).
    pub(crate) is_idempotent: bool,
    /// The maximum number of in-flight requests per broker.
    pub(crate) max_in_flight: usize,
    /// The largest record and the largest request, in bytes.
    pub max_request_size: usize,
    /// The memory limit for unacknowledged batches, in bytes.
    pub(crate) buffer_memory: usize,
    /// How many times a failed batch is retried.
    pub retries: u32,
    /// For how long after its first attempt a batch may be retried beyond `retries`, to outlast a failover.
    pub failover_timeout: Duration,
    /// How long a batch may take from its first record to being acknowledged.
    pub(crate) delivery_timeout: Duration,
    /// How long to wait for the topic's metadata, or for free buffer memory.
    pub max_block: Duration,
    /// How long a broker may wait for its replicas.
    pub(crate) request_timeout: Duration,
    pub(crate) retry_backoff: Duration,
    /// If set, all records are sent in transactions.
    pub(crate) transactional_id: Option<String>,
    /// How long a transaction may stay open before the coordinator aborts it.
    pub(crate) transaction_timeout_ms: i32,
}

impl ProducerConfig {
    /// Parses the producer's properties, using Kafka's defaults for any that are not set.
    ///
    /// # Errors
    /// When a property is invalid or not supported.
    pub fn of(properties: &ClientProperties) -> Result<Self, KafkaError> {
        properties.check_known(ClientKind::Producer, KNOWN)?;
        let acks = match properties.get("acks").unwrap_or("all") {
            "all" | "-1" => -1,
            "1" => 1,
            "0" => 0,
            _ => return Err(properties.invalid("acks", "String must be one of: all, -1, 0, 1")),
        };
        let linger = properties.millis("linger.ms", 5)?;
        let request_timeout = properties.millis("request.timeout.ms", 30_000)?;
        let max_in_flight = properties.number("max.in.flight.requests.per.connection", 5)?;
        let is_idempotent = idempotence(properties, acks, max_in_flight)?;
        Ok(ProducerConfig {
            acks,
            batch_size: properties.number("batch.size", 16_384)?.max(1),
            linger,
            compression: match properties.get("compression.type") {
                None => Compression::None,
                Some(name) => name.parse().map_err(|_| {
                    let reason = "String must be one of: gzip, snappy, lz4, zstd, none";
                    properties.invalid("compression.type", reason)
                })?,
            },
            partitioning: partitioning(properties)?,
            is_idempotent,
            transactional_id: transactional_id(properties, is_idempotent)?,
            transaction_timeout_ms: properties.number("transaction.timeout.ms", 60_000)?,
            max_in_flight: max_in_flight.max(1),
            max_request_size: properties.number("max.request.size", 1_048_576)?,
            buffer_memory: properties.number("buffer.memory", 33_554_432)?,
            retries: properties.number("retries", i32::MAX as u32)?,
            failover_timeout: Duration::ZERO,
            delivery_timeout: delivery_timeout(properties, linger + request_timeout)?,
            max_block: properties.millis("max.block.ms", 60_000)?,
            request_timeout,
            retry_backoff: properties.millis("retry.backoff.ms", 100)?,
        })
    }
}

/// Parses librdkafka's `partitioner`, which may have the prefix `topic.` like all its properties of a topic.
fn partitioning(properties: &ClientProperties) -> Result<Partitioning, KafkaError> {
    let mut keys = properties.keys();
    let key = keys.rfind(|key| matches!(*key, "partitioner" | "topic.partitioner"));
    let key = key.unwrap_or("partitioner");
    Ok(match properties.get(key).unwrap_or_default() {
        "random" => Partitioning::Random,
        "consistent" => Partitioning::Consistent,
        "consistent_random" => Partitioning::ConsistentRandom,
        "murmur2" => Partitioning::Murmur2,
        "murmur2_random" | "" => Partitioning::Murmur2Random,
        "fnv1a" => Partitioning::Fnv1a,
        "fnv1a_random" => Partitioning::Fnv1aRandom,
        _ => {
            let reason = "String must be one of: random, consistent, consistent_random, murmur2, murmur2_random, \
                          fnv1a, fnv1a_random";
            return Err(properties.invalid(key, reason));
        }
    })
}

fn transactional_id(
    properties: &ClientProperties,
    is_idempotent: bool,
) -> Result<Option<String>, KafkaError> {
    const NAME: &str = "transactional.id";
    match properties.get(NAME) {
        Some("") => Err(properties.invalid(NAME, "String must be non-empty")),
        Some(_) if !is_idempotent => Err(KafkaError::config(
            "Cannot set a transactional.id without also enabling idempotence.",
        )),
        id => Ok(id.map(str::to_owned)),
    }
}

/// Parses `delivery.timeout.ms`, which must be at least `least`, the time for a batch to linger and be sent once. The
/// default is raised to that minimum, but a smaller explicit value is an error.
fn delivery_timeout(
    properties: &ClientProperties,
    least: Duration,
) -> Result<Duration, KafkaError> {
    const NAME: &str = "delivery.timeout.ms";
    let timeout = properties.millis(NAME, 120_000)?;
    if timeout < least && properties.get(NAME).is_some() {
        return Err(KafkaError::config(
            "delivery.timeout.ms should be equal to or larger than linger.ms + request.timeout.ms",
        ));
    }
    Ok(timeout.max(least))
}

/// Idempotence is on by default. A setting that conflicts with it turns it off, or is an error if
/// `enable.idempotence=true` is given too.
fn idempotence(
    properties: &ClientProperties,
    acks: i16,
    max_in_flight: usize,
) -> Result<bool, KafkaError> {
    let retries: u32 = properties.number("retries", 1)?;
    let against = if retries == 0 {
        Some("Must set retries to non-zero when using the idempotent producer.")
    } else if acks != -1 {
        Some(
            "Must set acks to all in order to use the idempotent producer. Otherwise we cannot guarantee idempotence.",
        )
    } else if max_in_flight > 5 {
        Some(
            "Must set max.in.flight.requests.per.connection to at most 5 to use the idempotent producer.",
        )
    } else {
        None
    };
    match (properties.boolean("enable.idempotence")?, against) {
        (Some(true), Some(reason)) => Err(KafkaError::config(reason)),
        (Some(true) | None, None) => Ok(true),
        (Some(false), _) | (None, Some(_)) => Ok(false),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(entries: &[(&str, &str)]) -> Result<ProducerConfig, String> {
        let mut properties = ClientProperties::default();
        for (key, value) in entries {
            properties.set(key, value);
        }
        ProducerConfig::of(&properties).map_err(|error| error.message)
    }

    #[test]
    fn the_defaults_are_kafkas() {
        let config = config(&[]).expect("sound");
        assert_eq!((config.acks, config.batch_size), (-1, 16_384));
        assert_eq!((config.is_idempotent, config.max_in_flight), (true, 5));
        assert_eq!(config.linger, Duration::from_millis(5));
    }

    #[test]
    fn idempotence_goes_with_acks_of_all() {
        for acks in ["0", "1"] {
            assert!(!config(&[("acks", acks)]).expect("sound").is_idempotent);
            let error = config(&[("acks", acks), ("enable.idempotence", "true")]);
            assert_eq!(
                error.expect_err("refused"),
                "Must set acks to all in order to use the idempotent producer. Otherwise we cannot guarantee \
                 idempotence."
            );
        }
        assert!(!config(&[("retries", "0")]).expect("sound").is_idempotent);
        let many = ("max.in.flight.requests.per.connection", "6");
        assert!(!config(&[many]).expect("sound").is_idempotent);
    }

    #[test]
    fn a_batch_has_time_to_linger_and_to_be_sent() {
        let long = ("linger.ms", "100000");
        let config_of = |entries: &[(&str, &str)]| config(entries).map(|c| c.delivery_timeout);
        assert_eq!(config_of(&[]), Ok(Duration::from_secs(120)));
        assert_eq!(config_of(&[long]), Ok(Duration::from_secs(130)));
        let error = config_of(&[long, ("delivery.timeout.ms", "129999")]).expect_err("too short");
        assert!(error.contains("delivery.timeout.ms should be"), "{error}");
        let enough = config_of(&[long, ("delivery.timeout.ms", "130000")]);
        assert_eq!(enough, Ok(Duration::from_secs(130)));
    }

    #[test]
    fn what_is_wrong_or_not_known_is_refused() {
        for (key, value) in [
            ("acks", "2"),
            ("batch.size", "x"),
            ("compression.type", "zip"),
            ("transactional.id", ""),
            ("interceptor.classes", "x"),
        ] {
            let error = config(&[(key, value)]).expect_err(key);
            assert!(error.contains(key), "{error}");
        }
    }
}
