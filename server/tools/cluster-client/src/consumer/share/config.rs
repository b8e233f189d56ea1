//! The properties of a share consumer.

use std::time::Duration;

use crate::admin::{ClientKind, ClientProperties, KafkaError};

/// Properties that this consumer knows, besides those of every client.
const KNOWN: &[&str] = &[
    "fetch.max.bytes",
    "fetch.max.wait.ms",
    "fetch.min.bytes",
    "group.id",
    "max.poll.records",
    "share.acquire.mode",
];

/// Properties of ordinary consumers, which Kafka's share consumer also rejects. For share groups, most are group
/// settings.
const OF_OTHER_CONSUMERS: &[&str] = &[
    "auto.offset.reset",
    "enable.auto.commit",
    "group.instance.id",
    "isolation.level",
    "partition.assignment.strategy",
    "interceptor.classes",
    "session.timeout.ms",
    "heartbeat.interval.ms",
    "group.protocol",
    "group.remote.assignor",
];

#[derive(Debug, Clone, PartialEq)]
pub struct ShareConsumerConfig {
    pub(super) group: String,
    /// The number of records that a fetch asks for.
    pub(super) max_records: i32,
    /// Whether `max_records` is a strict limit, or a fetch may continue to the end of a batch (KIP-1206).
    pub(super) is_record_limit: bool,
    pub(super) fetch_min_bytes: i32,
    pub(super) fetch_max_bytes: i32,
    pub(super) fetch_max_wait_ms: i32,
    pub(super) retry_backoff: Duration,
}

impl ShareConsumerConfig {
    /// Parses the properties, with Kafka's defaults for those that are not set.
    ///
    /// # Errors
    /// When `group.id` is missing, or a property is invalid or not supported.
    pub fn of(properties: &ClientProperties) -> Result<Self, KafkaError> {
        let misplaced = OF_OTHER_CONSUMERS.iter().copied();
        let misplaced = Vec::from_iter(misplaced.filter(|key| properties.get(key).is_some()));
        if !misplaced.is_empty() {
            return Err(KafkaError::config(format!(
                "{} cannot be set when using a share group.",
                misplaced.join(", ")
            )));
        }
        properties.check_known(ClientKind::ShareConsumer, KNOWN)?;
        let Some(group) = properties.get("group.id").filter(|id| !id.is_empty()) else {
            let text = "You must provide a valid group.id in the consumer configuration.";
            return Err(KafkaError::of_client("InvalidGroupIdException", text));
        };
        let mode = properties.get("share.acquire.mode");
        let is_record_limit = match mode.map(str::to_ascii_lowercase).as_deref() {
            None | Some("batch_optimized") => false,
            Some("record_limit") => true,
            Some(_) => {
                let reason = "The value must either be 'batch_optimized' or 'record_limit'.";
                return Err(properties.invalid("share.acquire.mode", reason));
            }
        };
        Ok(ShareConsumerConfig {
            group: group.to_owned(),
            max_records: properties.number("max.poll.records", 500)?,
            is_record_limit,
            fetch_min_bytes: properties.number("fetch.min.bytes", 1)?,
            fetch_max_bytes: properties.number("fetch.max.bytes", 52_428_800)?,
            fetch_max_wait_ms: properties.number("fetch.max.wait.ms", 500)?,
            retry_backoff: properties.millis("retry.backoff.ms", 100)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_wrong_or_for_other_consumers_is_refused_by_its_name() {
        for (key, value) in [
            ("auto.offset.reset", "earliest"),
            ("isolation.level", "read_committed"),
            ("security.providers", "x"),
            ("group.id", ""),
            ("max.poll.records", "0"),
            ("share.acquire.mode", "x"),
        ] {
            let mut properties = ClientProperties::default();
            properties.set("group.id", "g");
            ShareConsumerConfig::of(&properties).expect("sound");
            properties.set(key, value);
            let error = ShareConsumerConfig::of(&properties).expect_err(key);
            assert!(error.message.contains(key), "{error}");
        }
    }
}
