//! Kafka's message schemas as tables, and the walk over a message by its schema.
//!
//! `generate.py` turns the JSON schemas in Kafka's jars into tables of [`Message`] and [`Field`]: `apis.rs` for requests
//! and responses, and one in `highwater_contents::internal_json` for the records of the internal topics and the metadata log.
//! [`walk_struct`] goes over the bytes of any of them. Its [`Visitor`] decides what comes of that: the check of a
//! request, the JSON of a record, or the tree from which the test cluster builds a refusal.

mod api;
mod apis;
mod model;
mod walk;

pub use self::api::Api;
pub use self::model::*;
pub(crate) use self::walk::walk_value;
pub use self::walk::{Visitor, walk_field, walk_struct};
