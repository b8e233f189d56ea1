//! The records that Kafka keeps for itself, as JSON: those of the metadata log and of the internal topics.
//!
//! They are read by Kafka's own schemas (`schemas.rs`) and not by the broker's decoders, so every record that Kafka
//! knows can be printed, also one that Highwater never writes.
//!
//! `fetched` walks over the committed records of a fetch, and `replay` follows the schema registry's topic with it.
//! `search` decides which records of any topic a search matches, for the console and for `highwater consume`.
//! `json_lines` saves and loads such records, and `input` cuts a file into lines or, with `objects`, into JSON objects.

mod coordinator;
#[doc(hidden)]
pub mod fetched;
#[doc(hidden)]
pub mod input;
mod json;
#[doc(hidden)]
pub mod json_lines;
mod metadata;
mod objects;
mod reader;
#[doc(hidden)]
pub mod replay;
pub mod schemas;
#[doc(hidden)]
pub mod search;

pub use coordinator::{CoordinatorKind, CoordinatorRecord, UnknownType};
pub use json::{Json, java_double};
pub use metadata::{read_metadata_record, secret_metadata_record};
pub use reader::{ReadError, read_message};
