//! The transaction coordinator: who may write under a transactional id, and how each transaction ends.
//!
//! An id belongs to one partition of `__transaction_state` and is served by its leader.
//!
//! - `coordinator`: [`TransactionCoordinator`], on the runtime that it shares with groups;
//! - `actions`: gets markers written through a [`MarkerSender`], and producer ids from a [`ProducerIdSource`];
//! - `state`: all ids of one partition, without I/O, clock and randomness;
//! - `restore`: which producer ids may come from a backup;
//! - `log` and `records`: `__transaction_state` in Kafka's own encoding.

mod actions;
mod coordinator;
mod log;
mod markers;
mod metadata;
mod outcome;
mod records;
mod restore;
mod state;

pub use actions::ProducerIdSource;
pub use coordinator::{TransactionCoordinator, TransactionMetrics, coordinator_of};
pub use markers::{MarkerResult, MarkerTarget};
pub use markers::{MarkerSender, TxnMarker};
pub use metadata::{
    EPOCH_PER_TRANSACTION, ProducerIdAndEpoch, TransactionMetadata, TransactionState,
};
pub use outcome::{TxnIdentity, TxnOutcome};
pub use state::TxnPosition;

pub use crate::Answer;
