//! The controller: the one writer of the cluster's metadata.
//!
//! A request comes as a closure that decides it against the latest image and returns records and a response. The records
//! of all requests that were waiting become one entry that the controllers agree on (`quorum`); agreed on, they go to
//! `__cluster_metadata-0` and are replayed into the next image, the image is published to those who follow it, and only
//! then the responses are released. So what a client was sent survives a crash, and is seen by the client's next
//! request.
//!
//! A single node is a quorum of one and takes the same path.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod background;
mod bootstrap;
mod broker_sessions;
mod config_rules;
mod counters;
mod election_log;
mod error;
mod features;
mod handle;
mod initial_controllers;
mod initial_credentials;
mod initial_features;
mod log_end_reports;
mod network_threads;
mod process_probe;
mod publishing;
mod quorum;
mod quorum_state;
mod quorum_view;
mod reserve;
mod scram_notes;
mod start;
mod text_file;
mod topic_defaults;
mod voter_set;
mod writer;

#[cfg(test)]
mod tests;

pub use background::ControllerBackground;
pub use broker_sessions::BrokerSessions;
pub use config_rules::{ServerConfigRules, replication_defaults};
#[doc(hidden)]
pub use counters::QuorumCounters;
pub use error::ControllerError;
#[doc(hidden)]
pub use features::KRAFT_VERSION_FEATURE;
pub use features::{finalized_features, supported_features};
pub use handle::{ControllerHandle, Decision};
pub use initial_controllers::InitialControllers;
pub use initial_credentials::{InitialCredentials, scram_record};
pub use initial_features::InitialFeatures;
pub use log_end_reports::LogEndReports;
pub use quorum::{
    QUORUM_API_KEY, QuorumServer, QuorumSettings, QuorumVote, is_rebuilt, mark_rebuilt,
    replay_quorum_log,
};
pub use quorum_view::{ControllerNode, QuorumReplica, QuorumStatus, QuorumView};
#[doc(hidden)]
pub use scram_notes::ScramNotes;
pub use start::{Controller, ControllerSettings};
pub use topic_defaults::topic_defaults;
pub use voter_set::{VOTERS_TAG, VoterChange, VoterChangeError, VoterSet};
