//! The metadata of the cluster: records, the image they make, what changed, and for each kind of request the function
//! that turns it into records. Pure: no I/O, no clock, no randomness; ids that must be random are handed in.
//!
//! A request is judged against the latest image and becomes records; the records go to the metadata log; replaying
//! them makes the next image. Only records change anything.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod acls;
pub mod alter_partition;
pub mod apply;
mod apply_error;
pub mod assign_dirs;
pub mod broker_changes;
pub mod brokers;
#[doc(hidden)]
pub mod budget;
#[doc(hidden)]
pub mod catch_up;
pub mod codec;
pub mod configs;
#[doc(hidden)]
pub mod cordon;
pub mod create_partitions;
pub mod create_topics;
pub mod delegation_tokens;
pub mod delete_topics;
pub mod delta;
pub mod directories;
pub mod elect_leaders;
pub mod error;
pub mod features;
pub mod heartbeat;
pub mod image;
pub mod inert;
pub mod liveness;
mod load;
pub mod log_ends;
pub mod lone_broker;
mod merge;
mod most_complete;
mod observers;
mod partition_change;
mod placement;
pub mod producer_ids;
pub mod quotas;
pub mod reassign;
mod record_struct;
pub mod records;
mod recovery_wait;
pub mod registration;
pub mod replay;
#[doc(hidden)]
pub mod risky_elections;
pub mod scram;
#[doc(hidden)]
pub mod shrink_isr;
mod spread;
#[doc(hidden)]
pub mod stalled_leaders;
mod to_records;
pub mod topic_name;
pub mod topic_rules;
pub mod unclean_recovery;

#[cfg(test)]
mod tests;

pub use apply::ApplyError;
pub use delta::ClusterDelta;
pub use error::ClusterError;
pub use image::{
    BrokerRegistration, ClusterImage, ConfigMap, ConfigResource, PartitionImage, ResourceType,
    TopicImage,
};
pub use partition_change::Election;
pub use records::MetadataRecord;
pub use spread::spread_replicas;
#[doc(hidden)]
pub use spread::spread_topics;
pub use topic_rules::{ReplicationDefaults, TopicRules};
