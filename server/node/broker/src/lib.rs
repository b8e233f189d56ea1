//! A node: the handlers of the Kafka APIs, the start and stop of its parts, and its metrics.
//!
//! Imports run one way: [`broker`] (start and stop) → [`api`], [`metrics`] → `node` (the state of a running
//! node). [`log_dirs`] opens the data directories before the start.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod api;
pub mod broker;
mod diagnosis;
pub mod log_dirs;
pub mod loggers;
pub mod metrics;
mod node;
pub mod release;
pub mod runtime;
mod security;

pub use highwater_records::{fetch_session, refusals};
