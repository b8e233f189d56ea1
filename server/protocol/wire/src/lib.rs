//! Kafka's wire protocol without sockets: bounded decoding of requests and encoding of responses.
//!
//! [`primitives`] is the one reader and writer of varints, lengths and tagged fields.
//!
//! The kafka-protocol crate decodes and encodes everything, with two exceptions. Those in `messages`
//! are generated from Kafka's schemas, so no version of any API is written by hand. Record bytes are
//! spliced into the response, so that no encoder copies them.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod client;
mod decode;
pub mod java;
pub mod kafka_names;
pub mod messages;
pub mod re2;
mod repeats;
pub mod reply;
pub mod request_shape;
pub mod schema;
pub mod strings;
pub mod throttle;

pub use decode::{DecodeError, decode};
pub use highwater_types::primitives;
pub use repeats::Repeats;
pub use reply::{CloseReason, Dispatched, Reply, ResponseBody, ResponseWriter};
pub use schema::Api;

/// One more than the highest api key that a table may hold.
pub const API_KEYS: usize = 128;
