//! Keeps programs working that depend on this name. New code uses `highwater_schema_files::json_lines`.

pub use highwater_schema_files::json_lines::{for_line, schemas};
