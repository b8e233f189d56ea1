//! The values of a log's settings that are no numbers, and why a setting is refused.

use std::marker::PhantomData;
use std::sync::Arc;

/// A setting of the type `T` that is checked and described, but whose value changes nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unused<T>(pub(super) PhantomData<T>);

/// Which replicas of a topic are throttled (`*.replication.throttled.replicas`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ThrottledReplicas {
    None,
    All,
    /// These partitions on these brokers. The logs of a topic share the list.
    Of(Arc<[(i32, i32)]>),
}

impl ThrottledReplicas {
    /// Whether a partition is throttled on a broker.
    #[must_use]
    pub fn contains(&self, partition: i32, broker: i32) -> bool {
        match self {
            Self::None => false,
            Self::All => true,
            Self::Of(pairs) => pairs.contains(&(partition, broker)),
        }
    }
}

/// Why a topic configuration was refused. The server answers INVALID_CONFIG with this text.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum ConfigError {
    #[error("Unknown topic config name: {0}")]
    UnknownKey(String),
    /// The value cannot be read, or is out of bounds.
    #[error("Invalid value {value} for configuration {key}: {reason}")]
    InvalidValue {
        key: &'static str,
        /// The value as given.
        value: String,
        /// What is allowed.
        reason: String,
    },
    /// Two values that exclude each other.
    #[error("{0}")]
    Conflict(String),
    /// Apache Kafka would take it, but nothing here would act on it.
    #[error(
        "Invalid value {value} for configuration {key}: not supported by this broker: {reason}"
    )]
    NotSupported {
        key: &'static str,
        /// The value as given.
        value: String,
        /// What is missing.
        reason: &'static str,
    },
}

/// What `compression.type` asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CompressionType {
    /// Keep what the producer sent.
    Producer,
    /// Store without compression.
    Uncompressed,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

/// What `message.timestamp.type` asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MessageTimestampType {
    /// Keep the producer's time.
    CreateTime,
    /// Stamp the broker's time on append.
    LogAppendTime,
}

/// What `cleanup.policy` asks for. With neither, everything is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct CleanupPolicy {
    /// Old segments go by time and size.
    pub delete: bool,
    /// Only the last record of each key is kept.
    pub compact: bool,
}
