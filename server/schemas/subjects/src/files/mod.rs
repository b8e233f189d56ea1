//! Schemas in files, for `highwater schemas` and `initial.schemas`.
//!
//! [`SchemaFiles::read`] follows the references on disk, and parses every schema without a registry. Checking and
//! registering then use only Confluent's API, through [`Registry`]. [`json_lines`] encodes and decodes files of
//! records by the registered schemas.
//!
//! # Example
//! `orders-value.proto` imports `shop/money.proto`. That file is registered first, under the subject
//! `shop/money.proto`, where Confluent's serializers look for it. `orders-value` then refers to its version.

mod check;
mod disk;
mod error;
mod format;
mod holders;
mod json_file;
pub mod json_lines;
mod outcome;
mod reading;
mod registry;
mod rehearsal;
mod search;
#[cfg(test)]
mod tests;

pub use check::Options;
pub use error::Error;
pub use outcome::{Checked, Outcome, Verdict};
pub use reading::{SchemaFile, SchemaFiles};
pub use registry::{CallError, Registry, Stored, escaped};
