//! What every layer names: ids and epochs, the settings of logs and replicas, and Kafka's primitive types.
//!
//! These lie below `highwater-storage` and `highwater-replication`, which re-export them, so that the configuration and
//! the network layer can use them without depending on either.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod ids;
pub mod log_config;
pub mod primitives;
pub mod replica_selector;
pub mod settings;
pub mod tags;

pub use ids::{
    BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch, TopicId, TopicIdParseError, TopicPartition,
};

/// How much space a log directory has for producers, the least first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Room {
    /// The floor of free space is reached, or a write has found the disk full.
    Full,
    /// So close to the floor that it is not worth taking over a leadership.
    Low,
    Ample,
}

/// The topic of the metadata log.
pub const CLUSTER_METADATA_TOPIC: &str = "__cluster_metadata";
