//! What controllers say to each other: the messages of the consensus in Kafka's frames, on the controller listener, under
//! an api key that ApiVersions does not list.

use bytes::{BufMut, Bytes, BytesMut};
use openraft::error::SnapshotMismatch;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize};

use super::types::{LogId, QuorumTypes};

/// The api key of messages between controllers: none of Kafka's.
pub const QUORUM_API_KEY: i16 = 0x4857;

/// The version of the messages.
pub(super) const QUORUM_API_VERSION: i16 = 0;

/// A message, with whom it is from and for: an address may lead to another node than the sender believes.
#[derive(Serialize, Deserialize)]
pub(super) struct Envelope {
    pub(super) cluster_id: String,
    pub(super) sender: u64,
    pub(super) target: u64,
    pub(super) message: Message,
}

#[derive(Serialize, Deserialize)]
pub(super) enum Message {
    AppendEntries(AppendEntriesRequest<QuorumTypes>),
    Vote(VoteRequest<u64>),
    InstallSnapshot(InstallSnapshotRequest<QuorumTypes>),
    /// Whether the node would vote for one whose log ends so.
    PreVote(Option<LogId>),
    /// Whether the node can be heard. It does not take this for a sign of a leader.
    Ping,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Answer {
    AppendEntries(AppendEntriesResponse<u64>),
    Vote(VoteResponse<u64>),
    InstallSnapshot(InstallSnapshotResponse<u64>),
    PreVote(bool),
    /// The part does not continue what was received: begin again.
    SnapshotMismatch(SnapshotMismatch),
    /// The node takes no message now, or not this one; says why.
    Refused(String),
    Ping,
    /// To a pre-vote with a trailer: the candidate lacks committed entries, and must not lead whoever votes for it.
    Veto,
}

/// The frame of a message, with its length.
pub(super) fn request_frame(correlation_id: i32, body: &[u8]) -> Bytes {
    // Key, version, correlation id, and a client id that is null.
    const HEADER_BYTES: usize = 10;
    let mut frame = BytesMut::with_capacity(4 + HEADER_BYTES + body.len());
    frame.put_u32((HEADER_BYTES + body.len()) as u32);
    frame.put_i16(QUORUM_API_KEY);
    frame.put_i16(QUORUM_API_VERSION);
    frame.put_i32(correlation_id);
    frame.put_i16(-1);
    frame.put_slice(body);
    frame.freeze()
}

/// The outcome of a pre-vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PreVote {
    Granted,
    Refused,
    /// The candidate lacks committed entries. One veto outweighs a majority, which must have lost them too.
    Vetoed,
}
