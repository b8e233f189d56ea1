//! The records that Kafka keeps for itself, as JSON: those of the metadata log and of the internal topics.
//!
//! They are read by Kafka's own schemas (`schemas.rs`) and not by the broker's decoders, so every record that Kafka
//! knows can be printed, also one that Highwater never writes.

mod coordinator;
mod json;
mod metadata;
mod reader;
pub mod schemas;

pub use coordinator::{CoordinatorKind, CoordinatorRecord, UnknownType};
pub use json::{Json, java_double};
pub use metadata::{read_metadata_record, secret_metadata_record};
pub use reader::{ReadError, read_message};
