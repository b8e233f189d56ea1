//! What all command-line tools share: their options and properties, the cluster that they name, how they print text, and
//! how they fail.

pub mod arguments;
pub mod cluster_options;
pub mod connection;
pub mod date;
pub mod error;
pub mod options;
pub mod patterns;
pub mod printable;
pub mod properties;
mod secrets;
pub mod signals;
pub mod since;
