//! The share coordinator: the stored state of share partitions (KIP-932).
//!
//! A share partition belongs to one partition of `__share_group_state`, whose leader keeps its state.
//!
//! - `coordinator`: [`ShareCoordinator`], on the runtime that all coordinators have;
//! - `operation`: the five calls, and their validation;
//! - `state`: all share partitions of one partition, without I/O, clock and randomness;
//! - `log` and `records`: `__share_group_state` in Kafka's own encoding.

mod coordinator;
mod log;
mod operation;
mod records;
mod state;

pub use coordinator::{ShareCoordinator, ShareCoordinatorMetrics, coordinator_of};
pub use operation::{NO_STATE, Operation, Outcome, failure};

pub use crate::Answer;
