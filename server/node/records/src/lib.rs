//! The handlers of the APIs that write and read records, and their state.
//!
//! They are a crate apart from the other handlers so that the release build optimises only these for speed.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod advertised;
pub mod api;
mod blocking_jobs;
pub mod fetch_session;
mod part;
pub mod refusals;
#[doc(hidden)]
pub mod share;

pub use blocking_jobs::BlockingJobs;
pub use part::RecordsPart;
