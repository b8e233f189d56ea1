//! The rules of share groups (KIP-932) on a partition's leader, without I/O, clock, lock or randomness.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod persister;
mod stored;

pub use persister::{Call, Failure, Persister};
pub use stored::{
    DeliveryState, SharePartitionKey, StateBatch, StateSummary, StoredState, UNKNOWN_OFFSET,
};
