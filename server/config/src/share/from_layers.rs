//! Reads the broker's keys for share groups, and checks them against each other.

use super::{
    DeadLetterConfig, ShareConfig, ShareCoordinatorConfig, ShareGroupConfig, SharePartitionConfig,
};
use crate::consumer_groups::{bounded, conflict};
use crate::error::ConfigError;
use crate::layers::Layers;

const ASSIGNORS: &str = "group.share.assignors";
const SIMPLE_ASSIGNOR: &str = "org.apache.kafka.coordinator.group.assignor.SimpleAssignor";
const MAX_SIZE: &str = "group.share.max.size";
const MAX_SESSIONS: &str = "group.share.max.share.sessions";
const SESSION_TIMEOUT: &str = "group.share.session.timeout.ms";
const HEARTBEAT_INTERVAL: &str = "group.share.heartbeat.interval.ms";
pub(crate) const ASSIGNMENT_INTERVAL: &str = "group.share.assignment.interval.ms";
pub(super) const TOPIC_PREFIX: &str = "errors.deadletterqueue.topic.name.prefix";

impl ShareConfig {
    pub(crate) fn from_layers(layers: &Layers<'_>) -> Result<Self, ConfigError> {
        let config = ShareConfig {
            groups: groups(layers)?,
            coordinator: coordinator(layers)?,
            partitions: partitions(layers)?,
            dead_letters: DeadLetterConfig {
                topic_prefix: layers.get(TOPIC_PREFIX)?,
                creates_topics: layers.get("errors.deadletterqueue.auto.create.topics.enable")?,
            },
        };
        if config.partitions.max_sessions < config.groups.max_size {
            return Err(conflict(MAX_SESSIONS, "greater than or equal to", MAX_SIZE));
        }
        Ok(config)
    }
}

fn groups(layers: &Layers<'_>) -> Result<ShareGroupConfig, ConfigError> {
    let assignors: Vec<String> = layers.get(ASSIGNORS)?;
    if assignors != ["simple"] && assignors != [SIMPLE_ASSIGNOR] {
        let reason = "only the assignor simple is expected, because Java classes cannot be loaded";
        return Err(ConfigError::invalid(
            ASSIGNORS,
            &assignors.join(","),
            reason,
        ));
    }
    let config = ShareGroupConfig {
        max_size: layers.get(MAX_SIZE)?,
        heartbeat_interval: bounded(layers, HEARTBEAT_INTERVAL)?,
        is_heartbeat_interval_set: layers.text(HEARTBEAT_INTERVAL).is_some(),
        session_timeout: bounded(layers, SESSION_TIMEOUT)?,
        assignment_interval: bounded(layers, ASSIGNMENT_INTERVAL)?,
        initialize_retry_interval_ms: layers.get("group.share.initialize.retry.interval.ms")?,
    };
    if config.heartbeat_interval.default >= config.session_timeout.default {
        return Err(conflict(HEARTBEAT_INTERVAL, "less than", SESSION_TIMEOUT));
    }
    Ok(config)
}

fn coordinator(layers: &Layers<'_>) -> Result<ShareCoordinatorConfig, ConfigError> {
    Ok(ShareCoordinatorConfig {
        num_partitions: layers.get("share.coordinator.state.topic.num.partitions")?,
        replication_factor: layers.get("share.coordinator.state.topic.replication.factor")?,
        min_isr: layers.get("share.coordinator.state.topic.min.isr")?,
        segment_bytes: layers.get("share.coordinator.state.topic.segment.bytes")?,
        compression_codec: layers.get("share.coordinator.state.topic.compression.codec")?,
        prune_interval_ms: layers.get("share.coordinator.state.topic.prune.interval.ms")?,
        updates_per_snapshot: layers
            .get("share.coordinator.snapshot.update.records.per.snapshot")?,
        cold_snapshot_interval_ms: layers
            .get("share.coordinator.cold.partition.snapshot.interval.ms")?,
        write_timeout_ms: layers.get("share.coordinator.write.timeout.ms")?,
    })
}

fn partitions(layers: &Layers<'_>) -> Result<SharePartitionConfig, ConfigError> {
    Ok(SharePartitionConfig {
        max_sessions: layers.get(MAX_SESSIONS)?,
        lock_duration_ms: bounded(layers, "group.share.record.lock.duration.ms")?,
        delivery_count_limit: bounded(layers, "group.share.delivery.count.limit")?,
        max_record_locks: bounded(layers, "group.share.partition.max.record.locks")?,
    })
}
