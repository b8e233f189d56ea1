//! The schema registry's state, and the rules of Confluent's HTTP API, as pure functions.
//! [`Subjects`] changes only by replaying the records of [`TOPIC`]. A [`Call`] is decided on one
//! state, and yields an answer and the records that must follow that state in the topic.

mod call;
mod compatibility;
mod content;
mod deletes;
mod error;
mod identity;
mod json;
mod parser;
mod reads;
mod register;
mod routes;
mod settings;
mod state;
mod topic;
mod wire;

pub use call::{Call, Decision};
pub use content::{Content, Reference};
pub use error::ApiError;
pub use state::{Subjects, Version};
pub use topic::{Change, Record, TOPIC};
pub use wire::{Decoded, Decoder, Encoder, KEY_HEADER, Undecoded, VALUE_HEADER};

#[cfg(test)]
mod tests;
