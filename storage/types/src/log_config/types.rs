//! The values of a log's settings that are no numbers, and why a setting is refused.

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
