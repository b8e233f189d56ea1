//! The properties of a consumer.

use std::time::Duration;

use crate::admin::{ClientKind, ClientProperties, KafkaError};

/// Properties that this consumer knows, besides those of every client.
const KNOWN: &[&str] = &[
    "allow.auto.create.topics",
    "auto.commit.interval.ms",
    "auto.offset.reset",
    "enable.auto.commit",
    "exclude.internal.topics",
    "fetch.max.bytes",
    "fetch.max.wait.ms",
    "fetch.min.bytes",
    "group.id",
    "group.protocol",
    "group.remote.assignor",
    "heartbeat.interval.ms",
    "isolation.level",
    "max.partition.fetch.bytes",
    "max.poll.interval.ms",
    "session.timeout.ms",
];

/// `auto.offset.reset`: where reading begins in a partition without a valid offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reset {
    /// At the first record.
    Earliest,
    /// After the last record.
    Latest,
    /// The consumer fails with an error.
    None,
}

#[derive(Debug, Clone, PartialEq)]
pub struct ConsumerConfig {
    /// The group to join. Without a group, the consumer reads all partitions and commits nothing.
    pub group: Option<String>,
    /// Whether to use the consumer group protocol (KIP-848) instead of the classic one.
    pub(crate) is_consumer_protocol: bool,
    /// The server-side assignor to request in the consumer group protocol.
    pub(crate) remote_assignor: Option<String>,
    /// Whether the records of open and aborted transactions are left out.
    pub(crate) is_read_committed: bool,
    pub reset: Reset,
    /// Whether a missing topic is created, if the brokers allow that.
    pub creates_topics: bool,
    /// Whether a pattern also matches internal topics.
    pub(crate) includes_internal: bool,
    /// How often offsets are committed; `None` for never.
    pub(crate) auto_commit: Option<Duration>,
    /// The minimum number of bytes that the broker waits for before it answers a fetch.
    pub(crate) fetch_min_bytes: i32,
    /// The maximum number of bytes in a fetch response.
    pub(crate) fetch_max_bytes: i32,
    /// How long the broker may wait for `fetch_min_bytes`.
    pub(crate) fetch_max_wait: Duration,
    /// The maximum number of bytes per partition in a fetch response.
    pub(crate) max_partition_fetch_bytes: i32,
    /// How long the coordinator waits for a heartbeat before it removes the member.
    pub(crate) session_timeout: Duration,
    pub(crate) heartbeat_interval: Duration,
    /// Sent as the rebalance timeout: how long the coordinator waits for the members to join again.
    pub(crate) max_poll_interval: Duration,
    pub(crate) retry_backoff: Duration,
}

impl ConsumerConfig {
    /// Parses the properties, with Kafka's defaults for those that are not set.
    ///
    /// # Errors
    /// For a property that is wrong or not supported.
    pub fn of(properties: &ClientProperties) -> Result<Self, KafkaError> {
        properties.check_known(ClientKind::Consumer, KNOWN)?;
        let invalid = |key: &str, allowed: &str| {
            properties.invalid(key, &format!("String must be one of: {allowed}"))
        };
        let protocol = properties
            .get("group.protocol")
            .unwrap_or("classic")
            .to_ascii_uppercase();
        let of_the_other: &[&str] = match protocol.as_str() {
            "CLASSIC" => &["group.remote.assignor"],
            "CONSUMER" => &["heartbeat.interval.ms", "session.timeout.ms"],
            _ => {
                let reason = "String must be one of (case insensitive): CLASSIC, CONSUMER";
                return Err(properties.invalid("group.protocol", reason));
            }
        };
        let misplaced = of_the_other.iter().copied();
        let misplaced: Vec<_> = misplaced
            .filter(|key| properties.get(key).is_some())
            .collect();
        if !misplaced.is_empty() {
            return Err(KafkaError::config(format!(
                "{} cannot be set when group.protocol={protocol}",
                misplaced.join(", ")
            )));
        }
        let is_read_committed = match properties.get("isolation.level") {
            None | Some("read_uncommitted") => false,
            Some("read_committed") => true,
            Some(_) => {
                let allowed = "read_committed, read_uncommitted";
                return Err(invalid("isolation.level", allowed));
            }
        };
        let reset = match properties.get("auto.offset.reset") {
            None | Some("latest") => Reset::Latest,
            Some("earliest") => Reset::Earliest,
            Some("none") => Reset::None,
            Some(_) => {
                return Err(invalid("auto.offset.reset", "earliest, latest, none"));
            }
        };
        let auto_commit = match properties.boolean("enable.auto.commit")? {
            None | Some(true) => Some(properties.millis("auto.commit.interval.ms", 5_000)?),
            Some(false) => None,
        };
        Ok(ConsumerConfig {
            creates_topics: properties
                .boolean("allow.auto.create.topics")?
                .unwrap_or(true),
            includes_internal: properties.boolean("exclude.internal.topics")? == Some(false),
            group: properties.get("group.id").map(str::to_owned),
            is_consumer_protocol: protocol == "CONSUMER",
            remote_assignor: properties.get("group.remote.assignor").map(str::to_owned),
            is_read_committed,
            reset,
            auto_commit,
            fetch_min_bytes: properties.number("fetch.min.bytes", 1)?,
            fetch_max_bytes: properties.number("fetch.max.bytes", 52_428_800)?,
            fetch_max_wait: properties.millis("fetch.max.wait.ms", 500)?,
            max_partition_fetch_bytes: properties.number("max.partition.fetch.bytes", 1_048_576)?,
            session_timeout: properties.millis("session.timeout.ms", 45_000)?,
            heartbeat_interval: properties.millis("heartbeat.interval.ms", 3_000)?,
            max_poll_interval: properties.millis("max.poll.interval.ms", 300_000)?,
            retry_backoff: properties.millis("retry.backoff.ms", 100)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(entries: &[(&str, &str)]) -> Result<ConsumerConfig, String> {
        let mut properties = ClientProperties::default();
        for (key, value) in entries {
            properties.set(key, value);
        }
        ConsumerConfig::of(&properties).map_err(|error| error.message)
    }

    #[test]
    fn the_defaults_are_kafkas() {
        let config = config(&[]).expect("sound");
        assert_eq!((config.group, config.reset), (None, Reset::Latest));
        assert_eq!(config.auto_commit, Some(Duration::from_secs(5)));
    }

    #[test]
    fn what_is_wrong_or_not_known_is_refused() {
        for (key, value) in [
            ("isolation.level", "x"),
            ("auto.offset.reset", "x"),
            ("enable.auto.commit", "x"),
            ("group.protocol", "share"),
            ("group.remote.assignor", "range"),
            ("fetch.min.bytes", "x"),
            ("interceptor.classes", "x"),
        ] {
            let error = config(&[(key, value)]).expect_err(key);
            assert!(error.contains(key), "{error}");
        }
        assert_eq!(
            config(&[
                ("group.protocol", "Consumer"),
                ("session.timeout.ms", "6000")
            ]),
            Err("session.timeout.ms cannot be set when group.protocol=CONSUMER".to_owned())
        );
    }
}
