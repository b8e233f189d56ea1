//! The cluster's metadata, and the controller's rules for changing it.
//!
//! The crate does no I/O, reads no clock and draws no random numbers of its own: times and new ids
//! are arguments. Each kind of request has a function that takes the latest [`ClusterImage`] and
//! returns [`MetadataRecord`]s. The controller commits those to the metadata log, and every node
//! [applies](ClusterImage::apply) them to get the next image.
//!
//! | subject | modules |
//! |---|---|
//! | the metadata | [`records`], [`image`], [`apply`], [`delta`] |
//! | a broker's life | [`registration`], [`heartbeat`], [`liveness`], [`broker_changes`] |
//! | ISRs and elections | [`ElectionContext`], `partition_change`, [`alter_partition`], [`elect_leaders`], [`election_passes`], [`handovers`], [`unclean_recovery`] |
//! | topics | [`create_topics`], [`create_partitions`], [`delete_topics`], [`reassign`], [`configs`] |
//! | clients | [`acls`], [`quotas`], [`scram`], [`delegation_tokens`] |
//!
//! A *run* of a broker is the time from one start of its process to its end. Each run registers,
//! and gets a new broker epoch.
//!
//! # Invariants
//!
//! - Only records change the metadata. What the active controller keeps beside it, such as
//!   sessions, a new controller can learn again from heartbeats.
//! - A clean election chooses a replica that has every committed record: a member of the ISR, or if
//!   that is empty an eligible leader replica.
//! - Every change of a partition's leader raises its leader epoch.
//!
//! # Example: a leader dies
//!
//! A partition has the replicas and the ISR [1, 2, 3]. Broker 1 leads in leader epoch 5, at
//! partition epoch 9, and stops sending heartbeats.
//!
//! 1. [`BrokerLiveness::expired_broker`](liveness::BrokerLiveness::expired_broker) names broker 1.
//! 2. [`fence_broker`](broker_changes::fence_broker) returns two records: a partition change to the
//!    ISR [2, 3] and leader 2, and the fencing of broker 1.
//! 3. Once they are committed, every node applies them. The partition is then at leader epoch 6 and
//!    partition epoch 10, and the [`ClusterDelta`] tells brokers 2 and 3 to take their new roles.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod acls;
pub mod alter_partition;
pub mod apply;
mod apply_error;
pub mod assign_dirs;
pub mod automatic_factor;
pub mod automatic_min_isr;
pub mod broker_changes;
pub mod brokers;
pub mod catch_up;
pub mod codec;
pub mod configs;
pub mod cordon;
pub mod create_partitions;
pub mod create_topics;
mod damaged_winner;
pub mod delegation_tokens;
pub mod delete_topics;
pub mod deletions;
pub mod delta;
mod depositions;
pub mod directories;
pub mod disks;
pub mod elect_leaders;
mod election_context;
pub mod election_passes;
pub mod error;
pub mod features;
pub mod handovers;
pub mod heartbeat;
pub mod image;
pub mod intact;
pub mod liveness;
mod load;
pub mod log_ends;
pub mod lone_broker;
pub mod lowered;
mod merge;
mod most_complete;
mod observers;
mod partition_change;
mod placement;
pub mod producer_ids;
pub mod quotas;
pub mod reassign;
pub mod rebuilds;
mod record_struct;
pub mod records;
mod recovery_wait;
pub mod registration;
pub mod replay;
pub mod risky_elections;
pub mod scram;
pub mod shrink_isr;
pub mod slow_disks;
mod spread;
pub mod statements;
mod to_records;
pub mod topic_name;
pub mod topic_rules;
pub mod unclean_recovery;
mod witnesses;

#[cfg(test)]
mod tests;

pub use apply::ApplyError;
pub use delta::ClusterDelta;
pub use election_context::ElectionContext;
pub use error::ClusterError;
pub use image::{
    BrokerRegistration, ClusterImage, ConfigMap, ConfigResource, PartitionImage, ResourceType,
    TopicImage,
};
pub use records::MetadataRecord;
pub use spread::spread_topics;
pub use topic_rules::{ReplicationDefaults, TopicRules};
