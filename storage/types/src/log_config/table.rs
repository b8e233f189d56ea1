//! Every topic key, declared once. Its field of [`LogConfig`], its default, its documentation and its checks follow
//! from its row:
//!
//! ```text
//! "name" as field: type = "default", limits, [the broker's keys for the default, strongest first] => "documentation";
//! ```
//!
//! The keys of tiered storage are only checked and described.

use std::sync::{Arc, LazyLock};

use super::field::Field;
use super::keys::Limits::*;
use super::keys::{BrokerSynonym, Support, TopicConfigKey};
use super::types::{
    CleanupPolicy, CompressionType, MessageTimestampType, ThrottledReplicas, Unused,
};
use super::value::{ConfigType, ConfigValue};
use crate::BrokerId;

const NO_TIERED_STORAGE: &str = "there is no tiered storage";

const fn synonym(name: &'static str) -> BrokerSynonym {
    BrokerSynonym { name, factor: 1 }
}

const fn minutes(name: &'static str) -> BrokerSynonym {
    BrokerSynonym {
        name,
        factor: 60_000,
    }
}

const fn hours(name: &'static str) -> BrokerSynonym {
    BrokerSynonym {
        name,
        factor: 3_600_000,
    }
}

macro_rules! support {
    () => {
        Support::Full
    };
    ($reason:expr) => {
        Support::DefaultOnly($reason)
    };
}

macro_rules! topic_keys {
    (
        $($name:literal as $field:ident: $type:ty = $default:literal, $limits:expr, $synonyms:expr
            $(, only_default $reason:expr)? => $doc:literal;)*
    ) => {
        /// A topic's settings. Field names are Kafka's keys with underscores.
        #[derive(Debug, Clone, PartialEq)]
        pub struct LogConfig {
            $(#[doc = $doc] pub $field: $type,)*
            /// Whether a record's age counts from the later of its timestamp and its arrival. That is so where nobody
            /// has chosen a retention: the topic sets none, and the broker's equals the default.
            pub ages_from_arrival: bool,
        }

        impl Default for LogConfig {
            /// Kafka's defaults.
            fn default() -> Self {
                static DEFAULTS: LazyLock<LogConfig> = LazyLock::new(|| LogConfig {
                    $($field: default($default),)*
                    ages_from_arrival: false,
                });
                DEFAULTS.clone()
            }
        }

        /// Every topic key of Apache Kafka 4.4, in its order.
        pub static TOPIC_CONFIG_KEYS: &[TopicConfigKey] = &[
            $(TopicConfigKey {
                name: $name,
                kind: <$type>::KIND,
                default: Some($default),
                synonyms: &$synonyms,
                doc: $doc,
                internal: false,
                limits: $limits,
                support: support!($($reason)?),
                apply: |config, value| config.$field = Field::of(value),
            },)*
            INTERNAL_SEGMENT_BYTES,
        ];
    };
}

/// Parses a default from the table into its field's type.
fn default<T: Field>(text: &str) -> T {
    T::of(&ConfigValue::parse(T::KIND, text).expect("a default has the type of its key"))
}

const COMPRESSION_TYPES: &[&str] = &["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"];

topic_keys! {
    "segment.bytes" as segment_bytes: u32 = "1073741824", AtLeast(1 << 20), [synonym("log.segment.bytes")]
        => "The size at which a log segment is rolled. Retention and compaction work on whole segments.";
    "segment.ms" as segment_ms: i64 = "604800000", AtLeast(1), [synonym("log.roll.ms"), hours("log.roll.hours")]
        => "Age at which a log segment is rolled even if it is not full.";
    "segment.jitter.ms" as segment_jitter_ms: i64 = "0", AtLeast(0), [synonym("log.roll.jitter.ms"), hours("log.roll.jitter.hours")]
        => "The maximum random jitter subtracted from segment.ms, so that not all segments roll at once.";
    "segment.index.bytes" as segment_index_bytes: u32 = "10485760", AtLeast(4), [synonym("log.index.size.max.bytes")]
        => "The maximum size of a segment's index file. The segment is rolled when an index is full.";
    "flush.messages" as flush_messages: i64 = "9223372036854775807", AtLeast(1), [synonym("log.flush.interval.messages")]
        => "Flush the log to disk (fsync) after this many records. With 1, each append is flushed before it is acknowledged.";
    "flush.ms" as flush_ms: i64 = "9223372036854775807", AtLeast(0), [synonym("log.flush.interval.ms"), synonym("log.flush.scheduler.interval.ms")]
        => "Flush the log to disk (fsync) when records have been unflushed for this long.";
    "retention.bytes" as retention_bytes: i64 = "-1", Any, [synonym("log.retention.bytes")]
        => "With the delete policy, the size above which a partition's oldest segments are deleted. A negative value means no limit.";
    "retention.ms" as retention_ms: i64 = "604800000", AtLeast(-1), [synonym("log.retention.ms"), minutes("log.retention.minutes"), hours("log.retention.hours")]
        => "With the delete policy, the age at which segments are deleted. -1 means no limit.";
    "max.message.bytes" as max_message_bytes: usize = "1048588", AtLeast(0), [synonym("message.max.bytes")]
        => "The largest record batch accepted, after compression.";
    "max.decompressed.message.bytes" as max_decompressed_message_bytes: usize = "2147483639", Between(1, 2_147_483_639), [synonym("max.decompressed.message.bytes")]
        => "Maximum decompressed size of one record in a compressed batch.";
    "index.interval.bytes" as index_interval_bytes: u32 = "4096", AtLeast(0), [synonym("log.index.interval.bytes")]
        => "About how many bytes of log lie between two index entries.";
    "delete.retention.ms" as delete_retention_ms: i64 = "86400000", AtLeast(0), [synonym("log.cleaner.delete.retention.ms")]
        => "With the compact policy: how long a tombstone can still be read.";
    "min.compaction.lag.ms" as min_compaction_lag_ms: i64 = "0", AtLeast(0), [synonym("log.cleaner.min.compaction.lag.ms")]
        => "With the compact policy, the minimum time that a record stays uncompacted.";
    "max.compaction.lag.ms" as max_compaction_lag_ms: i64 = "9223372036854775807", AtLeast(1), [synonym("log.cleaner.max.compaction.lag.ms")]
        => "With the compact policy, the maximum time that a record stays uncompacted.";
    "file.delete.delay.ms" as file_delete_delay_ms: i64 = "60000", AtLeast(0), [synonym("log.segment.delete.delay.ms")]
        => "How long a deleted segment's file stays on disk under another name.";
    "min.cleanable.dirty.ratio" as min_cleanable_dirty_ratio: f64 = "0.5", Ratio, [synonym("log.cleaner.min.cleanable.ratio")]
        => "With the compact policy, the minimum ratio of uncompacted (dirty) bytes at which the log is compacted.";
    "cleanup.policy" as cleanup_policy: CleanupPolicy = "delete", EachOneOf(&["compact", "delete"]), [synonym("log.cleanup.policy")]
        => "With delete, old segments are deleted when they exceed the retention limits. With compact, only the latest record of each key is kept. Both may be given; with neither, all records are kept.";
    "unclean.leader.election.enable" as unclean_leader_election_enable: bool = "false", Any, [synonym("unclean.leader.election.enable")]
        => "Whether a replica outside the ISR may be elected leader when no other replica is left. This can lose records.";
    "min.insync.replicas" as min_insync_replicas: i32 = "1", AtLeast(1), [synonym("min.insync.replicas")]
        => "How many replicas must be in sync for acks=all to be accepted.";
    "compression.type" as compression_type: CompressionType = "producer", OneOf(COMPRESSION_TYPES), [synonym("compression.type")]
        => "Compression codec of stored batches; `producer` keeps the codec that the producer used.";
    "compression.gzip.level" as compression_gzip_level: i32 = "-1", BetweenOr(1, 9, -1), [synonym("compression.gzip.level")]
        => "The level used when the broker compresses with gzip; -1 is the library's default.";
    "compression.lz4.level" as compression_lz4_level: i32 = "9", Between(1, 17), [synonym("compression.lz4.level")]
        => "The level used when the broker compresses with LZ4.";
    "compression.zstd.level" as compression_zstd_level: i32 = "3", Between(-131_072, 22), [synonym("compression.zstd.level")]
        => "The level used when the broker compresses with Zstandard.";
    "preallocate" as preallocate: bool = "false", Any, [synonym("log.preallocate")]
        => "Whether the full size of a new segment file is preallocated on disk.";
    "message.timestamp.type" as message_timestamp_type: MessageTimestampType = "CreateTime", OneOf(&["CreateTime", "LogAppendTime"]), [synonym("log.message.timestamp.type")]
        => "Whether records keep the producer's timestamp (CreateTime) or get the broker's (LogAppendTime).";
    "message.timestamp.before.max.ms" as message_timestamp_before_max_ms: i64 = "9223372036854775807", AtLeast(0), [synonym("log.message.timestamp.before.max.ms")]
        => "With CreateTime, how far a record's timestamp may be behind the broker's clock.";
    "message.timestamp.after.max.ms" as message_timestamp_after_max_ms: i64 = "3600000", AtLeast(0), [synonym("log.message.timestamp.after.max.ms")]
        => "With CreateTime, how far a record's timestamp may be ahead of the broker's clock.";
    "leader.replication.throttled.replicas" as leader_replication_throttled_replicas: ThrottledReplicas = "", ReplicaPairs, []
        => "The replicas whose traffic is throttled on the leader.";
    "follower.replication.throttled.replicas" as follower_replication_throttled_replicas: ThrottledReplicas = "", ReplicaPairs, []
        => "The replicas whose traffic is throttled on the follower.";
    "remote.storage.enable" as remote_storage_enable: Unused<bool> = "false", Any, [], only_default NO_TIERED_STORAGE
        => "Whether segments are also kept in tiered storage.";
    "local.retention.ms" as local_retention_ms: Unused<i64> = "-2", AtLeast(-2), [synonym("log.local.retention.ms")]
        => "With tiered storage: how long segments stay on this broker. -2 means the same as retention.ms.";
    "local.retention.bytes" as local_retention_bytes: Unused<i64> = "-2", AtLeast(-2), [synonym("log.local.retention.bytes")]
        => "With tiered storage: how much stays on this broker. -2 means the same as retention.bytes.";
    "remote.log.copy.disable" as remote_log_copy_disable: Unused<bool> = "false", Any, []
        => "Whether copying to tiered storage is disabled. Segments that are already there can still be read.";
    "remote.copy.lag.ms" as remote_copy_lag_ms: Unused<i64> = "0", AtLeast(-1), [synonym("log.remote.copy.lag.ms")]
        => "With tiered storage: how long a segment waits before it is copied.";
    "remote.copy.lag.bytes" as remote_copy_lag_bytes: Unused<i64> = "-1", AtLeast(-1), [synonym("log.remote.copy.lag.bytes")]
        => "With tiered storage: how many bytes are held back from being copied to remote storage.";
    "remote.log.delete.on.disable" as remote_log_delete_on_disable: Unused<bool> = "false", Any, []
        => "Whether turning tiered storage off deletes the topic's remote segments.";
    "errors.deadletterqueue.group.enable" as errors_deadletterqueue_group_enable: bool = "false", Any, []
        => "Whether share groups may use the topic as their dead letter queue.";
    "highwater.flush.acks.all" as highwater_flush_acks_all: bool = "true", Any, [synonym("log.flush.acks.all")]
        => "Whether a write with acks=all is on the disk of each in-sync replica before it is acknowledged or read. With false, as in Apache Kafka, a power cut can lose it.";
    "highwater.observer.replicas" as highwater_observer_replicas: Arc<[BrokerId]> = "", BrokerIds, []
        => "Brokers whose replicas follow and serve reads, but are never in the ISR and never elected.";
}

const INTERNAL_SEGMENT_BYTES: TopicConfigKey = TopicConfigKey {
    name: "internal.segment.bytes",
    kind: ConfigType::Int,
    default: None,
    synonyms: &[synonym("internal.log.segment.bytes")],
    doc: "Same as segment.bytes, without its lower bound; for tests.",
    internal: true,
    limits: AtLeast(1),
    support: Support::Full,
    apply: |config, value| config.segment_bytes = Field::of(value),
};

/// The key called `name`.
pub fn topic_config_key(name: &str) -> Option<&'static TopicConfigKey> {
    TOPIC_CONFIG_KEYS.iter().find(|key| key.name == name)
}
