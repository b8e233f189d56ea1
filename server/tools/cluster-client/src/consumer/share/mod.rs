//! A share consumer (KIP-932): a member of a share group, which acquires records and acknowledges each of them.

mod acknowledgements;
mod client;
mod config;
mod member;
mod session;
#[cfg(test)]
mod tests;

use uuid::Uuid;

pub use acknowledgements::Acknowledgement;
pub use client::{Delivery, Receipt, ShareConsumer};
pub use config::ShareConsumerConfig;

/// A partition as share groups name it: the id of its topic, and its index.
type PartitionId = (Uuid, i32);
