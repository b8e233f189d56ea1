//! The types that openraft is instantiated with, above all the payload of an entry, and small functions on them.

use std::fmt;
use std::io::Cursor;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::member::{Member, is_leaving};
use super::raft_runtime::RaftRuntime;
use crate::raft_id::node_id;

/// The payload of an entry of the quorum log: the record batches of the requests that were decided together.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MetadataEntry {
    /// The epoch (the Raft term) of the controller that decided the requests.
    pub(crate) epoch: i32,
    /// Offset of the first record: the end of the log that the requests were decided on.
    pub(crate) base_offset: i64,
    /// Offset after the last record.
    pub(crate) end_offset: i64,
    /// Whole batches with their offsets and this epoch, as they go into the log.
    pub(crate) batches: Bytes,
}

impl MetadataEntry {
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

/// The state machine's result for one entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Applied {
    /// The entry's batches are in the metadata log.
    Appended,
    /// The entry changed nothing: it has no batches, or was decided in another epoch or at another log end offset.
    Stale,
}

openraft::declare_raft_types!(
    /// The type configuration of openraft.
    pub(crate) QuorumTypes:
        D = MetadataEntry,
        R = Applied,
        NodeId = u64,
        Node = Member,
        Entry = openraft::Entry<QuorumTypes>,
        SnapshotData = Cursor<Vec<u8>>,
        Responder = openraft::impls::OneshotResponder<QuorumTypes>,
        AsyncRuntime = RaftRuntime,
);

pub(super) type Entry = openraft::Entry<QuorumTypes>;
pub(super) type LogId = openraft::LogId<u64>;
pub(super) type Vote = openraft::Vote<u64>;
pub(super) type Metrics = openraft::RaftMetrics<u64, Member>;
pub(super) type StorageError = openraft::StorageError<u64>;
pub(crate) type Raft = openraft::Raft<QuorumTypes>;

/// The vote of a controller in the newest epoch that it knows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct QuorumVote {
    pub epoch: i32,
    /// The candidate that the controller voted for, or the leader that it follows.
    pub voted_id: Option<i32>,
    /// Whether `voted_id` is known to have won the election.
    pub is_elected: bool,
}

/// Converts openraft's vote to Kafka's terms: an epoch and a `node.id`.
pub(super) fn quorum_vote(vote: Vote) -> QuorumVote {
    QuorumVote {
        epoch: epoch_of(vote.leader_id.term),
        voted_id: vote.leader_id.voted_for().map(node_id),
        is_elected: vote.committed,
    }
}

/// Converts a Raft term to an epoch of the metadata log. They are the same number: a new quorum log starts at the
/// metadata log's last epoch.
pub(crate) fn epoch_of(term: u64) -> i32 {
    i32::try_from(term).unwrap_or(i32::MAX)
}

/// The record batches of `entry`. `None` for a blank or membership entry, and for one that was decided in another epoch
/// than the term that logged it, which the state machine skips.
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

/// A vote that moves a node to `term` and leaves it free to vote for any candidate in that term.
pub(super) fn vote_for_nobody(term: u64) -> Vote {
    let mut vote = Vote::default();
    vote.leader_id.term = term;
    vote
}

/// Whether an applied membership removes this node from the voters. A leader must then step down, so that its successor
/// completes the change.
pub(super) fn is_handing_over(metrics: &Metrics) -> bool {
    is_leaving(metrics.membership_config.membership(), metrics.id) && is_membership_applied(metrics)
}
