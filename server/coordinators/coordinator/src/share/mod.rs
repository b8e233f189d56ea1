//! The rules of share groups (KIP-932) on a partition's leader, without I/O, clock, lock or randomness.
//!
//! - [`SharePartition`]: which records of one partition are acquired by which member of one group;
//! - [`Sessions`]: the partitions that each member fetches from a broker;
//! - [`StoredState`] and [`Persister`]: the state that survives a leader change, and the calls that store it;
//! - [`LogEpochs`]: which part of that state still holds after a log has lost records.

mod epochs;
mod partition;
mod persister;
mod sessions;
mod stored;

pub use epochs::LogEpochs;
pub use partition::{
    Acknowledgement, Acquired, Demand, GivenUp, Limits, LogBatch, SharePartition, Tally,
};
pub use persister::{Call, Failure, Persister};
pub use sessions::{FINAL_EPOCH, INITIAL_EPOCH, Member, SessionPartition, Sessions};
pub(crate) use stored::MAX_STATE_BATCHES;
pub use stored::{
    DeliveryState, SharePartitionKey, StateBatch, StateSummary, StoredState, TopicIdPartition,
    UNKNOWN_OFFSET,
};
