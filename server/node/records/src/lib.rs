//! The handlers of the APIs that write and read a partition's records: Produce, Fetch, ShareFetch and a few smaller
//! ones, with the state that they keep between requests.
//!
//! A handler decodes and authorizes a request, calls the partitions of `highwater_replication`, and encodes the
//! response. The rules of replication and of the log are not here. The handlers are a crate apart from the broker's
//! others so that a release build optimises only these for speed.
//!
//! A handler runs on a network thread, and returns a ready response or a *parked* one: a future that waits, while the
//! connection goes on to its next requests. Responses still leave in the order of their requests.
//!
//! # Invariants
//! - Work that is known to be slow leaves the network thread: reads outside the page cache, searches by timestamp and
//!   costly decompression.
//! - Fetched records are not copied, unless they are small: a response refers to slices of the log's memory map.
//! - What a client can make the broker remember is bounded: fetch sessions, share sessions and refused batches.
//!
//! # Example
//! Broker 1 leads `orders-0` in epoch 4 with the ISR {1, 2}, and the log ends at offset 50. [`api::produce`] appends
//! three records with `acks=all`, and parks the response. The append wakes the parked [`api::fetch`] of follower 2,
//! which returns the offsets 50 to 52. The follower's next fetch, from 53, moves the high watermark to 53. That
//! completes the produce, and wakes the consumers that are parked at offset 50.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod advertised;
pub mod api;
mod blocking_jobs;
pub mod fetch_session;
mod part;
mod readers;
pub mod refusals;
pub mod share;
mod timing;

pub use blocking_jobs::BlockingJobs;
pub use part::RecordsPart;
pub use readers::Readers;
pub use timing::Timing;
