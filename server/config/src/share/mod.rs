//! The settings of share groups (KIP-932): those of the broker, for each part that reads them, and those of one group.

mod from_layers;
pub(crate) mod group;
#[cfg(test)]
pub(crate) mod tests;

pub(crate) use from_layers::ASSIGNMENT_INTERVAL;
pub use group::{DEAD_LETTER_TOPIC, OffsetReset, ShareGroupSettings};

use crate::layers::Layers;
use crate::settings::BoundedMs;

/// The broker's settings for share groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareConfig {
    pub groups: ShareGroupConfig,
    pub coordinator: ShareCoordinatorConfig,
    pub partitions: SharePartitionConfig,
    pub dead_letters: DeadLetterConfig,
}

/// The members of share groups and their assignments.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareGroupConfig {
    /// `group.share.max.size`: members that a group may have.
    pub max_size: usize,
    /// `group.share.session.timeout.ms` and its bounds.
    pub session_timeout: BoundedMs,
    /// `group.share.heartbeat.interval.ms` and its bounds.
    pub heartbeat_interval: BoundedMs,
    /// Whether `group.share.heartbeat.interval.ms` is set, be it to its default.
    pub is_heartbeat_interval_set: bool,
    /// `group.share.assignment.interval.ms` and its bounds.
    pub assignment_interval: BoundedMs,
    /// `group.share.initialize.retry.interval.ms`
    pub initialize_retry_interval_ms: i64,
}

/// The share coordinator and `__share_group_state`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShareCoordinatorConfig {
    /// `share.coordinator.state.topic.num.partitions`
    pub num_partitions: i32,
    /// `share.coordinator.state.topic.replication.factor`
    pub replication_factor: i16,
    /// `share.coordinator.state.topic.min.isr`
    pub min_isr: i16,
    /// `share.coordinator.state.topic.segment.bytes`
    pub segment_bytes: i32,
    /// `share.coordinator.state.topic.compression.codec`: Kafka's id, from 0 to 4.
    pub compression_codec: i32,
    /// `share.coordinator.state.topic.prune.interval.ms`
    pub prune_interval_ms: i64,
    /// `share.coordinator.snapshot.update.records.per.snapshot`
    pub updates_per_snapshot: i32,
    /// `share.coordinator.cold.partition.snapshot.interval.ms`
    pub cold_snapshot_interval_ms: i64,
    /// `share.coordinator.write.timeout.ms`
    pub write_timeout_ms: i64,
}

/// Sessions and locks on the leader of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SharePartitionConfig {
    /// `group.share.max.share.sessions`
    pub max_sessions: usize,
    /// `group.share.record.lock.duration.ms` and its bounds.
    pub lock_duration_ms: BoundedMs,
    /// `group.share.delivery.count.limit` and its bounds, in deliveries.
    pub delivery_count_limit: BoundedMs,
    /// `group.share.partition.max.record.locks` and its bounds, in records.
    pub max_record_locks: BoundedMs,
}

/// Where dead letters may go (KIP-1191).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadLetterConfig {
    /// `errors.deadletterqueue.topic.name.prefix`
    pub topic_prefix: String,
    /// `errors.deadletterqueue.auto.create.topics.enable`
    pub creates_topics: bool,
}

impl DeadLetterConfig {
    /// Whether a group may name this topic for its dead letters. The broker writes them and asks no ACL, so the name is
    /// checked when it is set and again before each write.
    ///
    /// # Errors
    /// A sentence that says why not.
    pub fn check_topic(&self, name: &str) -> Result<(), String> {
        if name.starts_with("__") {
            return Err("DLQ topic name must not start with '__'".to_owned());
        }
        if !name.starts_with(&self.topic_prefix) {
            return Err(format!(
                "DLQ topic name must start with '{}', the broker's {}",
                self.topic_prefix,
                from_layers::TOPIC_PREFIX
            ));
        }
        Ok(())
    }
}

impl Default for ShareConfig {
    fn default() -> Self {
        Self::from_layers(&Layers(Vec::new())).expect("the defaults in the table of keys agree")
    }
}

macro_rules! default_of_part {
    ($($type:ident: $part:ident),*) => {$(
        impl Default for $type {
            fn default() -> Self {
                ShareConfig::default().$part
            }
        }
    )*};
}

default_of_part!(
    ShareGroupConfig: groups,
    ShareCoordinatorConfig: coordinator,
    SharePartitionConfig: partitions,
    DeadLetterConfig: dead_letters
);
