//! A client of a whole Kafka cluster, on top of the single connections of `highwater_wire::client`.
//!
//! - [`admin`]: properties, errors, and the [`Cluster`](admin::Cluster) that finds nodes, leaders and coordinators;
//! - [`producer`]: batches records and sends them to the leaders;
//! - [`consumer`]: fetches records, alone or as a member of a consumer group or a share group.
//!
//! The crate prints nothing: see [`set_warning_handler`].

pub mod admin;
pub mod consumer;
pub mod outage;
pub mod producer;
mod warnings;

pub use warnings::set_warning_handler;
