//! Why a record does not fit the image.

use std::sync::Arc;

use highwater_types::TopicId;

/// A record that does not fit the image it is applied to.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ApplyError {
    /// The record names a topic id that does not exist.
    #[error("{record} for unknown topic id {topic_id}")]
    UnknownTopic {
        /// Type of the record.
        record: &'static str,
        topic_id: TopicId,
    },
    /// The record names a partition that does not exist, or leaves a gap.
    #[error(
        "{record} for partition {partition} of topic {topic}, which has {partition_count} partitions"
    )]
    UnknownPartition {
        /// Type of the record.
        record: &'static str,
        topic: Arc<str>,
        partition: i32,
        partition_count: usize,
    },
    /// A topic record for a name or an id that is in use.
    #[error("topic record for {name}, but that topic already exists")]
    TopicExists { name: String },
    /// The record names a broker that is not registered, or is registered with another epoch.
    #[error("{record} for broker {broker_id} with epoch {broker_epoch}, which is not registered")]
    UnknownBroker {
        /// Type of the record.
        record: &'static str,
        broker_id: i32,
        /// The epoch in the record.
        broker_epoch: i64,
    },
    /// A configuration of a kind of resource that has none.
    #[error("config record for unknown resource type {0}")]
    UnknownResourceType(i8),
    /// A field has a value without a meaning.
    #[error("{record} with {field} {value}")]
    InvalidValue {
        /// Type of the record.
        record: &'static str,
        field: &'static str,
        value: i64,
    },
}
