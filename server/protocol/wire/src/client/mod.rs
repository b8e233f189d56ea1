//! Connections to other nodes: requests out, responses in.
//!
//! A [`Client`] stands for one node. It connects when it is first used, asks the node once for the versions it serves,
//! logs in if it has a login, and connects again after a failure, not sooner than its backoff allows.
//! The [`Connection`] under it has no task of
//! its own: whoever waits for a response writes and reads on behalf of all who wait, so that a request and its response
//! cost no hand-over between tasks, and a connection that nobody uses costs no CPU time.

mod complaints;
mod connection;
mod endpoint;
mod error;
mod login;
mod peer;
mod pinned;
mod read_buffer;
mod request;
pub mod requests;
pub mod resolver;
mod session;
mod setup;
mod state;
mod trusted;
mod versions;

#[cfg(any(test, feature = "testing"))]
pub mod fake_node;
#[cfg(test)]
mod tests;

pub use complaints::log_missing_right;
pub use connection::Connection;
pub use error::{AuthenticationFailure, ClientError};
pub use highwater_config::settings::{Backoff, ClientConfig, ClientSecurity};
pub use peer::Client;
pub use pinned::{ConnectionMark, PinnedConnection};
pub use request::decode_response;
pub use setup::secure;
pub(crate) use versions::ApiVersionRanges;
