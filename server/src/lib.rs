//! A broker that speaks Apache Kafka's wire protocol, as a library.
//!
//! There are three entry points, each of which has an example:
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
//! Later releases keep what these examples and `docs/test-cluster.md#rust` show. Every other item, here and in the
//! other crates of the repository, may change.

#![warn(missing_docs)]

#[cfg(feature = "cli")]
pub mod cli;
mod embedded;
mod notices;
mod runtime;

pub use embedded::EmbeddedBroker;
pub use highwater_test_cluster::{self as test_cluster, EmbeddedCluster};

/// The commit that this was built from, or `unknown`.
const COMMIT: &str = env!("HIGHWATER_COMMIT");
