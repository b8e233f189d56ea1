//! What the consensus agrees on: one entry is the batches of a group of requests, and where they belong.

use std::collections::BTreeSet;
use std::fmt;
use std::io::Cursor;

use bytes::Bytes;
use highwater_host::random;
use serde::{Deserialize, Serialize};

use super::member::{Member, is_leaving};

/// Batches for the metadata log.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MetadataEntry {
    /// The epoch of the controller that decided the requests, which is the term of the consensus.
    pub(crate) epoch: i32,
    /// Offset of the first record: the end of the log that the requests were decided on.
    pub(crate) base_offset: i64,
    /// Offset after the last record.
    pub(crate) end_offset: i64,
    /// Whole batches with their offsets and this epoch, as they go into the log.
    pub(crate) batches: Bytes,
}

impl MetadataEntry {
    /// How many records it has.
    pub(crate) fn records(&self) -> u64 {
        self.end_offset.abs_diff(self.base_offset)
    }
}

impl fmt::Debug for MetadataEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let offsets = self.base_offset..self.end_offset;
        write!(f, "offsets {offsets:?} of epoch {}", self.epoch)
    }
}

/// What became of an entry when it was applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Applied {
    /// Its batches are in the metadata log.
    Appended,
    /// It was decided on another end of the log, or by another controller, and changed nothing.
    Stale,
}

openraft::declare_raft_types!(
    /// The types that the consensus is built of.
    pub(crate) QuorumTypes:
        D = MetadataEntry,
        R = Applied,
        NodeId = u64,
        Node = Member,
        Entry = openraft::Entry<QuorumTypes>,
        SnapshotData = Cursor<Vec<u8>>,
        Responder = openraft::impls::OneshotResponder<QuorumTypes>,
        AsyncRuntime = openraft::TokioRuntime,
);

pub(super) type Entry = openraft::Entry<QuorumTypes>;
pub(super) type LogId = openraft::LogId<u64>;
pub(super) type Vote = openraft::Vote<u64>;
pub(super) type Metrics = openraft::RaftMetrics<u64, Member>;
pub(super) type StorageError = openraft::StorageError<u64>;
pub(crate) type Raft = openraft::Raft<QuorumTypes>;

/// Whom a controller supports in its newest epoch.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct QuorumVote {
    pub epoch: i32,
    /// The candidate that it voted for, or the leader that it follows.
    pub voted_id: Option<i32>,
    /// Whether that one is known to have won.
    pub is_elected: bool,
}

pub(super) fn quorum_vote(vote: Vote) -> QuorumVote {
    QuorumVote {
        epoch: epoch_of(vote.leader_id.term),
        voted_id: vote.leader_id.voted_for().map(node_id),
        is_elected: vote.committed,
    }
}

/// The id that a founder of a cluster has in the consensus; those of Kafka are not negative.
pub(crate) fn raft_id(node_id: i32) -> u64 {
    u64::from(node_id.unsigned_abs())
}

/// An id in the consensus that no log has had: the `node.id` in the lower half, and a random number above it.
pub(super) fn new_raft_id(node_id: i32) -> u64 {
    u64::from(random::u32().max(1)) << 32 | raft_id(node_id)
}

/// The `node.id` in an id of the consensus.
pub(crate) fn node_id(raft_id: u64) -> i32 {
    i32::try_from(raft_id & u64::from(u32::MAX)).unwrap_or(i32::MAX)
}

pub(super) fn node_ids<'a>(raft_ids: impl IntoIterator<Item = &'a u64>) -> BTreeSet<i32> {
    raft_ids.into_iter().map(|id| node_id(*id)).collect()
}

/// A term as an epoch of the metadata log. Terms begin at the epochs of the log and rise by one with each election.
pub(crate) fn epoch_of(term: u64) -> i32 {
    i32::try_from(term).unwrap_or(i32::MAX)
}

/// The batches of an entry, unless it has none or was proposed for another epoch and changes nothing.
pub(super) fn records_of(entry: &Entry) -> Option<&MetadataEntry> {
    let epoch = epoch_of(entry.log_id.leader_id.term);
    match &entry.payload {
        openraft::EntryPayload::Normal(records) if records.epoch == epoch => Some(records),
        _ => None,
    }
}

/// Whether the newest membership is committed and applied.
pub(super) fn is_membership_applied(metrics: &Metrics) -> bool {
    metrics.last_applied >= *metrics.membership_config.log_id()
}

/// Takes its holder to `term`, where it is still free to vote.
pub(super) fn vote_for_nobody(term: u64) -> Vote {
    let mut vote = Vote::default();
    vote.leader_id.term = term;
    vote
}

/// Whether this node, if it leads, has to let another take over and complete its removal.
pub(super) fn is_handing_over(metrics: &Metrics) -> bool {
    is_leaving(metrics.membership_config.membership(), metrics.id) && is_membership_applied(metrics)
}
