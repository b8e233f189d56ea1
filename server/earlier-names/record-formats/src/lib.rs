//! Keeps programs working that depend on this name. New code uses the crates in `server/contents`.

pub use highwater_internal_json::{
    CoordinatorKind, CoordinatorRecord, Json, ReadError, UnknownType, java_double, read_message,
    read_metadata_record, schemas, secret_metadata_record,
};
#[doc(hidden)]
pub use {
    highwater_fetched::{self as fetched, replay},
    highwater_json_lines::{self as json_lines, input},
    highwater_search as search,
};
