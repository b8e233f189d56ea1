//! Consumer groups of real clients under load, with a check of all that their members say.
//!
//! [`Group`] runs the programs of many members (`compat-tests/clients/README.md`); `history` judges their lines and is
//! pure; [`Load`] produces; [`coordinator`] has the raw requests, which the benchmark uses too.

pub mod coordinator;
mod group;
mod history;
mod load;
mod programs;

pub use group::{Group, Protocol};
pub use history::Partition;
pub use load::Load;
pub use programs::Program;
