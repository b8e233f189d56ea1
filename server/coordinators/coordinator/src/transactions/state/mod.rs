//! The state of one partition of `__transaction_state`. Time is an argument; answers, records and markers are results.

mod effects;
mod entry;
mod first_offsets;
mod outcomes;
mod shard;
mod transitions;

#[cfg(test)]
mod tests;

pub(crate) use effects::{Action, Append};
pub use first_offsets::TxnPosition;
pub(crate) use first_offsets::VerificationSwitch;
pub(crate) use shard::TransactionShard;
pub(crate) use transitions::{Outcome, Request};
