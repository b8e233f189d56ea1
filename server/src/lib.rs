//! A broker that speaks Apache Kafka's wire protocol, as a library.
//!
//! Most programs need one of three entry points, each of which has an example:
//!
//! | to | use |
//! |---|---|
//! | give a test a broker of its own | [`EmbeddedBroker`] |
//! | give a test several brokers, and kill or disconnect them | [`EmbeddedCluster`] |
//! | append to and read a partition's files without a broker | [`highwater_storage::Log`] |
//!
//! With `default-features = false`, neither the command line nor the binary's allocator is compiled.
//! The schema registry then needs the feature `schema-registry`.
//!
//! The modules re-export the layers of which a broker is built. `ARCHITECTURE.md` in the repository is their map.

#![warn(missing_docs)]

#[cfg(feature = "cli")]
pub mod cli;
mod embedded;
mod notices;
mod runtime;

pub use embedded::EmbeddedBroker;
pub use highwater_broker::{api, broker, fetch_session, log_dirs, metrics, refusals};
pub use highwater_config as config;
pub use highwater_controller as controller;
pub use highwater_metadata as metadata;
pub use highwater_peer as peer;
pub use highwater_test_cluster::{self as test_cluster, EmbeddedCluster};
pub use highwater_web as web;

/// The commit that this was built from, or `unknown`.
const COMMIT: &str = env!("HIGHWATER_COMMIT");

/// The coordinators that a broker runs.
pub mod coordinator {
    pub use highwater_groups as group;
    pub use highwater_transactions as transaction;
}

/// Sockets: those that a node accepts, and under `client` those that it opens.
pub mod network {
    pub use highwater_client as client;
    pub use highwater_network::*;
}
