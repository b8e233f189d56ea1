//! A node's disk. Real files play the page cache, so that maps and locks work; a model beside them knows what is durable.
//!
//! An fsync of a file covers its contents but not its name, and an fsync of a directory covers its own entries only.
//! That is all that POSIX promises, and less than ext4 gives.

mod calls;
mod contents;
mod directory;
mod faults;
mod handle;
mod leaks;
mod maps;
mod model;
mod space;
mod state;
#[cfg(test)]
mod tests;
mod writeback;

pub use faults::{Operation, Speed};
pub use handle::{Backup, Disk};
pub(crate) use maps::check_readable;
