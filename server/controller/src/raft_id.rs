//! Raft ids, which name the members of the quorum.
//!
//! A Raft id belongs to one quorum log, so a node that is given an empty disk gets a new one. Its lower 32 bits are the
//! `node.id`. The upper bits are zero for the first voters of a cluster, and random for a log that joins later.

use std::collections::BTreeSet;

use highwater_host::random;

/// The plain Raft id of the node `node_id`, which the first voters of a cluster have. A `node.id` is never negative.
pub(crate) fn raft_id(node_id: i32) -> u64 {
    u64::from(node_id.unsigned_abs())
}

/// A fresh Raft id for a new log on the node `node_id`. It is never the plain one.
pub(crate) fn new_raft_id(node_id: i32) -> u64 {
    u64::from(random::u32().max(1)) << 32 | raft_id(node_id)
}

pub(crate) fn node_id(raft_id: u64) -> i32 {
    i32::try_from(raft_id & u64::from(u32::MAX)).unwrap_or(i32::MAX)
}

pub(crate) fn node_ids<'a>(raft_ids: impl IntoIterator<Item = &'a u64>) -> BTreeSet<i32> {
    raft_ids.into_iter().map(|id| node_id(*id)).collect()
}
