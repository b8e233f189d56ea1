//! A topic's records as JSON, in files and in searches.

pub mod fetched;
pub mod internal_json;
pub mod json_lines;
pub mod search;
