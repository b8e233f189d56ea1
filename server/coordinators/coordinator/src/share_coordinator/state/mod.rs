//! The share partitions of one partition of `__share_group_state`.
//!
//! - `entry`: the state of one share partition, and the record for each change of it;
//! - `shard`: fencing, the timing of replies, and the pruning of the log.

mod entry;
mod origin;
mod shard;
#[cfg(test)]
mod tests;

pub(crate) use origin::Origin;
pub(crate) use shard::{Append, Context, Prune, ShareShard};
