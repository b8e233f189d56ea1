//! Connections to other nodes: requests out, responses in.
//!
//! A [`Client`] stands for one node. It connects when it is first used, asks the node once for the versions it serves,
//! and connects again after a failure, not sooner than its backoff allows. The [`Connection`] under it has no task of
//! its own: whoever waits for a response writes and reads on behalf of all who wait, so that a request and its response
//! cost no hand-over between tasks, and a connection that nobody uses costs nothing.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod connection;
mod endpoint;
mod error;
mod peer;
mod request;
pub mod resolver;
mod state;
mod versions;

#[cfg(any(test, feature = "testing"))]
pub mod fake_node;
#[cfg(test)]
mod tests;

pub use connection::Connection;
pub use error::ClientError;
pub use highwater_config::settings::{Backoff, ClientConfig};
pub use peer::Client;
pub use request::decode_response;
pub use versions::ApiVersionRanges;
