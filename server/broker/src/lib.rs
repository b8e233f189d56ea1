//! A node: the handlers of the Kafka APIs, the start and stop of its parts, its metrics and its console.

pub mod api;
pub mod broker;
pub mod console;
pub mod fetch_session;
pub mod log_dirs;
pub mod metrics;
pub mod refusals;
