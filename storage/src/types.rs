//! The small types that all modules share: partitions, topic ids, and epochs as newtypes.
//!
//! Offsets, timestamps (milliseconds) and producer ids stay plain `i64` with speaking names.

pub(crate) use highwater_types::CLUSTER_METADATA_TOPIC;
pub use highwater_types::{
    BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch, TopicId, TopicPartition,
};

/// Who appends a batch. The origin decides which checks the batch goes through.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AppendOrigin {
    /// A Produce request.
    Client,
    /// The group or transaction coordinator, markers included.
    Coordinator,
    /// The metadata log.
    Controller,
    /// A follower: offsets and epochs are taken as they are.
    Replication,
}
