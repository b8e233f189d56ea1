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
//! | What does a follower do with an answer? | [`following`], [`steps`], [`follower`] |
//! | What does it do about damage? | [`repair`] |
//! | What does a replica report for an election? | [`election_report`] |
//! | What may these rules know of a log? | [`log_summary`] |

pub mod alter_partition;
pub mod batches;
pub mod commit;
pub mod conditional;
pub mod confirmation;
pub(crate) mod deletions;
pub mod election_report;
pub mod epoch_gaps;
#[cfg(test)]
mod epochs;
pub mod fencing;
pub mod fetch_position;
pub mod follower;
pub mod following;
pub mod high_watermark;
pub(crate) mod holes;
pub mod isr;
pub mod leader;
pub mod leadership;
pub mod log_summary;
pub(crate) mod missing_log;
pub mod removals;
pub mod repair;
pub mod replica;
pub mod replica_progress;
pub mod replication_quota;
pub(crate) mod room;
pub mod steps;
pub(crate) mod throttle_queue;
pub mod truncation;

pub use highwater_types::replica_selector;
