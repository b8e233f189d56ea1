//! The records that Kafka keeps for itself, as JSON: those of the metadata log and of the internal topics.
//!
//! One reader goes by the schemas (`schemas.rs`, made from those in Kafka's jars), so that records are printed which the
//! broker itself has no use for.

mod coordinator;
mod json;
mod metadata;
mod reader;
mod schema;
/// The schemas of all records.
pub mod schemas;

pub use coordinator::{CoordinatorKind, CoordinatorRecord, UnknownType};
pub use json::{Json, java_double};
pub use metadata::{read_metadata_record, secret_metadata_record};
pub use reader::ReadError;
pub use schema::Message;
