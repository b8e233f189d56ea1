//! The controller: the only writer of the cluster's metadata, replicated by Raft as in Kafka's KRaft mode.
//!
//! A request is a closure, passed to [`ControllerHandle::submit`], that reads the latest metadata image and returns a
//! [`Decision`]: records and a response. The rules that such closures call are in `highwater_replication::cluster`.
//! This crate orders the requests, replicates their records and publishes the result. A single node is a quorum of one,
//! and takes the same path.
//!
//! | thread | module | work |
//! |---|---|---|
//! | `controller` | `writer` | decides requests one at a time, and proposes their records |
//! | `quorum` | `quorum` | runs Raft, and appends committed records to `__cluster_metadata-0` |
//! | `metadata` | `publishing` | hands each new image to this node's broker, which may wait for its disks |
//!
//! [`ControllerBackground`] submits what no client asks for, such as the fencing of silent brokers.
//!
//! The metadata consists of KRaft's own records, so Kafka's tools can read the log, and the same log and image serve
//! one node or many. openraft replicates the records, because consensus is better taken from a well-tested library.
//!
//! # Invariants
//! - Only the active controller decides requests: the Raft leader that has committed the first records of its epoch and
//!   has recently heard from a majority.
//! - Each request sees the records of all requests before it. Its own records take effect together or not at all.
//! - A response is released only after its records are on the disks of a majority, so it survives a crash. Unless this
//!   node's broker is stuck, the broker has applied them too, so the client's next request to it sees them.
//!
//! # Example
//! Controller 1 of three is active in epoch 5, and the metadata log ends at offset 100. Two CreateTopics requests for
//! `orders`, with one partition, arrive together. The first yields a `TopicRecord` and a `PartitionRecord` at the
//! offsets 100 and 101. The second is decided on an image that has those records, and yields `TOPIC_ALREADY_EXISTS`.
//! Both responses wait until a second controller has synced the entry. If 1 loses its leadership before that, both
//! requests fail with `NOT_CONTROLLER`, and the next leader may or may not commit the entry.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod authorizer;
mod background;
mod bootstrap;
mod broker_sessions;
mod config_rules;
mod counters;
mod deadline;
mod decoding;
mod election_inputs;
mod election_log;
mod error;
mod features;
mod handle;
mod in_flight;
mod initial_controllers;
mod initial_credentials;
mod initial_features;
mod log_end_reports;
mod lowered_topics;
pub mod metadata;
mod network_threads;
mod process_probe;
mod publishing;
mod quorum;
mod quorum_state;
mod quorum_view;
mod raft_id;
mod reserve;
mod scram_notes;
mod start;
mod text_file;
mod voter_set;
mod writer;

#[cfg(test)]
mod simulated_time;
#[cfg(test)]
mod tests;

pub use background::ControllerBackground;
pub use broker_sessions::BrokerSessions;
pub use config_rules::{ServerConfigRules, replication_defaults, topic_defaults};
pub use counters::QuorumCounters;
pub use decoding::decode;
pub use election_inputs::ElectionInputs;
pub use error::CommitError;
pub use error::ControllerError;
pub use features::KRAFT_VERSION_FEATURE;
pub use features::{finalized_features, supported_features};
pub use handle::{ControllerHandle, Decision};
pub use initial_controllers::InitialControllers;
pub use initial_credentials::{InitialCredentials, scram_record};
pub use initial_features::InitialFeatures;
pub use log_end_reports::LogEndReports;
pub use process_probe::{is_listening, is_refusing, processes_gone};
pub use quorum::{
    QUORUM_API_KEY, QuorumServer, QuorumSettings, QuorumVote, is_rebuilt, mark_rebuilt,
    replay_quorum_log,
};
pub use quorum_view::{ControllerNode, QuorumReplica, QuorumStatus, QuorumView};
pub use reserve::Reserve;
pub use scram_notes::{ScramNotes, jaas_users_features, sweep_deleted_users};
pub use start::{Controller, ControllerSettings};
pub use voter_set::{VoterChange, VoterChangeError, VoterSet};
