//! Transactions, as their producers and `read_committed` readers see them.
//!
//! A producer asks for a commit only when all its writes are acknowledged. So each answer about one write shows the
//! outcome of the whole transaction, and all answers must agree. An outcome that nothing shows stays unknown.

mod judge;
mod outcome;
#[cfg(test)]
mod tests;

pub(crate) use judge::{StableFetch, StableRecord, TransactionHistory};
pub(crate) use outcome::TransactionId;
