//! What the coordinators have in common: state that lives in a partition of an internal topic and is served by that
//! partition's leader.
//!
//! - [`StateMachine`]: the state of one partition, without I/O, clock and randomness;
//! - [`Shard`]: its lock, parked requests, timers, and appends that wait to be committed;
//! - [`Coordinator`]: loads and unloads shards as leadership moves;
//! - [`CoordinatorLog`]: the interface to the log, which coordinators build on [`ReplicatedLog`].

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod active;
mod answer;
mod batches;
mod budget;
mod coordinator;
mod log;
mod replicated_log;
mod shard;
pub mod share;
pub mod share_coordinator;
mod state_machine;
mod time;
pub mod transactions;

#[cfg(test)]
mod tests;

pub use answer::{Answer, Waiting};
pub(crate) use batches::room_for_largest;
pub use batches::{RecordSize, append_batches, cut_into_batches};
pub use budget::{Charge, NO_ROOM, StateBudget, shrink, weigh};
pub(crate) use coordinator::leader_for;
pub use coordinator::{Coordinator, partition_for};
pub use highwater_host::memory::{Count, Growth};
pub use log::{Appended, Commit, CoordinatorLog, LoadedChunk, coordinator_error};
pub use replicated_log::ReplicatedLog;
pub use shard::Shard;
pub use state_machine::{Effects, Now, ReplyToken, StateMachine};
pub use time::LoadTimes;
