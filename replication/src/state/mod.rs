//! The rules of replication as pure functions and state machines: no I/O, no clock, no lock.
//!
//! Events come in and effects go out; the log's offsets, the time and the brokers' registrations
//! are arguments. The [`runtime`](crate::runtime) calls the rules under its own lock and carries
//! out what they decide. The model in `replication/tests` drives the same code.
//!
//! | question | module |
//! |---|---|
//! | Does this replica lead or follow? | [`replica`] |
//! | What does a leader do with a fetch? | [`leader`], [`fetch_position`], [`replica_progress`] |
//! | When is a record committed? | [`high_watermark`], [`commit`] |
//! | How does the ISR change? | [`isr`], [`alter_partition`] |
//! | What does a full disk change? | `room`, [`leader`] |
//! | What does a follower do with an answer? | [`follower`], [`truncation`] |

pub mod alter_partition;
pub mod commit;
pub mod conditional;
pub mod confirmation;
pub(crate) mod deletions;
pub(crate) mod epoch_gaps;
#[cfg(test)]
mod epochs;
pub mod fencing;
pub mod fetch_position;
pub mod follower;
pub mod high_watermark;
pub(crate) mod holes;
pub mod isr;
pub mod leader;
pub mod leadership;
pub(crate) mod missing_log;
pub mod removals;
pub mod repair;
pub mod replica;
pub mod replica_progress;
pub mod replication_quota;
pub(crate) mod room;
pub(crate) mod throttle_queue;
pub mod truncation;

pub use highwater_types::replica_selector;
