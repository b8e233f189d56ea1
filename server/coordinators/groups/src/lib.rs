//! The group coordinator: groups of the classic and of the consumer protocol (KIP-848), the offsets they commit, share
//! groups (KIP-932) and Streams groups (KIP-1071).
//!
//! A group belongs to the partition of `__consumer_offsets` that [`partition_for`] names, and is served by the leader
//! of that partition. Three layers, each knowing only the one below it:
//!
//! - [`runtime`]: [`GroupCoordinator`], which runs requests on the shards that [`highwater_coordinator`] loads and
//!   stores;
//! - [`state`]: `GroupShard`, all groups of one partition as a state machine without I/O, clock and randomness. Time
//!   and names of new members are arguments; replies to parked requests and records to append are return values;
//! - [`records`]: the keys and values of `__consumer_offsets` in Kafka's own encoding.
//!
//! [`offsets_log`] is the interface to the log, [`replicated_log`] implements it in a broker, and `topic` follows the
//! cluster's metadata.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod ids;
pub mod offsets_log;
pub mod records;
pub mod replicated_log;
pub mod runtime;
pub mod state;
mod topic;
mod topology;

pub use highwater_coordinator::partition_for;
pub use ids::{
    GroupId, GroupType, MemberId, OFFSETS_TOPIC, Partitions, TopicIdPartition, by_topic,
    shared_text,
};
pub use replicated_log::ReplicatedOffsetsLog;
pub use runtime::GroupCoordinator;
