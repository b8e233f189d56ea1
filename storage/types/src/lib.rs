//! What every layer names: ids and epochs, the settings of logs and replicas, and Kafka's primitive types.
//!
//! These lie below `highwater-storage` and `highwater-replication`, which re-export them, so that the configuration and
//! the network layer can use them without depending on either.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod disk;
mod ids;
pub mod log_config;
pub mod primitives;
pub mod replica_selector;
pub mod settings;
pub mod tags;

pub use disk::{DiskState, Room};
pub use ids::{
    BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch, TopicId, TopicIdParseError, TopicPartition,
};

/// The topic of the metadata log.
pub const CLUSTER_METADATA_TOPIC: &str = "__cluster_metadata";
