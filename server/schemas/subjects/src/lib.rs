//! The schema registry's state, and the rules of Confluent's HTTP API.
//!
//! [`Subjects`] changes only by replaying the records of [`TOPIC`]. A [`Call`] is decided on one state, and yields an
//! answer and the records that must follow that state in the topic.
//!
//! # Invariants
//! - A decision does no I/O, and stays within its [`Allowance`].
//! - The [`Cache`] changes what a decision costs, but not its answer.
//!
//! # Example
//! A client registers a large schema. With [`Effort::Light`], the decision fails with [`Error::NeedsMoreEffort`], so
//! the caller repeats it among the slow ones. That leaves the verdict in the cache, and a light effort is enough for
//! the next client with the same schema.

mod budget;
mod cache;
mod call;
mod compatibility;
mod content;
mod deletes;
mod error;
pub mod files;
mod identity;
mod json;
mod lists;
mod outline;
mod parser;
mod query;
mod reads;
mod register;
mod routes;
mod sent;
mod settings;
mod state;
mod topic;
mod wire;

pub use budget::{Allowance, Effort};
pub use cache::Cache;
pub use call::{Call, Context, Decision};
pub use compatibility::Level;
pub use content::{Content, Reference, SchemaType};
pub use error::{Code, Error, Place};
pub use highwater_schema_formats::Spelling;
pub(crate) use identity::VERSION_KEY;
pub use routes::Freshness;
pub use settings::Mode;
pub use state::{Subjects, Version};
pub use topic::{Change, Record, TOPIC};
pub use wire::{Decoded, Decoder, Encoder, KEY_HEADER, Undecoded, VALUE_HEADER};

#[cfg(test)]
mod tests;
