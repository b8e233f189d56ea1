//! The messages between controllers. They are encoded with postcard and travel in Kafka's frames on the controller
//! listener, under an API key that ApiVersions does not list.
//!
//! The body of a request is an [`Envelope`], a history [`Trailer`](super::history_check::Trailer) and a [`SenderInfo`].
//! Each release reads as many parts of a request or answer as it knows, so a new part goes at the end.

use std::io::{self, ErrorKind};
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use openraft::EntryPayload;
use openraft::entry::RaftPayload as _;
use openraft::error::SnapshotMismatch;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize};

use super::identity::LogStatus;
use super::member::{Address, DetailsById, Ids, Profile, details_of, restore, restore_stored};
use super::sync_times::UNREPORTED;
use super::types::{Entry, LogId, QuorumTypes};

/// The api key of messages between controllers: none of Kafka's.
pub const QUORUM_API_KEY: i16 = 0x4857;

pub(super) const QUORUM_API_VERSION: i16 = 0;

/// The target of a ping to a bootstrap server, whose id is not known.
pub(super) const ANY_NODE: u64 = u64::MAX;
/// Ends the refusal that a node with another cluster id gets.
pub(super) const OTHER_CLUSTER_HINT: &str = "a new node needs the cluster's id as CLUSTER_ID, or from `storage format` on empty \
    directories. If it was a member, its meta.properties may be damaged: correct cluster.id there";
/// Ends the refusal that a node gets whose principal is not authorized.
pub(super) const NO_RIGHT_HINT: &str = "lacks ClusterAction on the cluster: a controller's principal must be in super.users of every controller";

/// A message with its cluster and the Raft ids of both ends. The receiver checks them, because an address may lead to
/// another node than the sender believes.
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
    /// Asks whether the receiver would vote for a candidate whose log ends with this entry.
    PreVote(Option<LogId>),
    /// Asks only for the receiver's status. Unlike a heartbeat, it does not restart the election timeout.
    Ping,
}

impl Message {
    /// The members' addresses and directory ids for each membership in this message, in order. The message's own
    /// encoding leaves them out.
    pub(super) fn details(&self) -> Vec<DetailsById> {
        match self {
            Self::AppendEntries(request) => {
                let memberships = request.entries.iter().filter_map(Entry::get_membership);
                memberships.map(details_of).collect()
            }
            Self::InstallSnapshot(request) => {
                vec![details_of(request.meta.last_membership.membership())]
            }
            _ => Vec::new(),
        }
    }

    /// Puts the result of [`Self::details`] back into the memberships of a decoded message.
    pub(super) fn restore(&mut self, details: Vec<DetailsById>) {
        let mut details = details.into_iter();
        let mut next = || details.next().unwrap_or_default();
        match self {
            Self::AppendEntries(request) => {
                for entry in &mut request.entries {
                    if let EntryPayload::Membership(membership) = &mut entry.payload {
                        restore(membership, next());
                    }
                }
            }
            Self::InstallSnapshot(request) => {
                restore_stored(&mut request.meta.last_membership, next())
            }
            _ => {}
        }
    }
}

/// The last part of a request.
#[derive(Serialize, Deserialize)]
pub(super) struct SenderInfo {
    pub(super) profile: Profile,
    /// The sets of voters in the sender's log.
    pub(super) voters: Vec<Ids>,
    /// See [`Message::details`].
    pub(super) details: Vec<DetailsById>,
}

/// What follows an [`Answer`]: what the controller reports about itself and about the leader that it knows.
#[derive(Serialize, Deserialize)]
pub(super) struct Responder {
    pub(super) profile: Profile,
    pub(super) leader: Option<(u64, Address)>,
    pub(super) status: LogStatus,
    /// How long its syncs have taken of late. It is the last part of an answer, which not every release sends.
    #[serde(skip)]
    pub(super) sync_time: Duration,
}

pub(super) fn encode_answer(answer: &Answer, responder: &Responder) -> io::Result<Vec<u8>> {
    // Without it, a leader of 0.1.35 would not expect this node to call it.
    let calls_leader = true;
    let sync_ms = u32::try_from(responder.sync_time.as_millis()).unwrap_or(u32::MAX);
    postcard::to_vec(&(answer, responder, calls_leader, sync_ms)).map_err(io::Error::other)
}

/// The inverse of [`encode_answer`]. A refusal becomes an error of the kind `PermissionDenied`. No [`Responder`] is
/// read after it, because a sender without rights is told none.
pub(super) fn decode_answer(bytes: &[u8]) -> io::Result<(Answer, Responder)> {
    match crate::decoding::take(bytes)? {
        (Answer::Refused(reason), _) => Err(io::Error::new(ErrorKind::PermissionDenied, reason)),
        (answer, rest) => {
            let (mut responder, rest): (Responder, _) = crate::decoding::take(rest)?;
            responder.sync_time = UNREPORTED;
            if let [_calls_leader, sync_ms @ ..] = rest
                && !sync_ms.is_empty()
            {
                responder.sync_time = Duration::from_millis(crate::decode::<u32>(sync_ms)?.into());
            }
            Ok((answer, responder))
        }
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Answer {
    AppendEntries(AppendEntriesResponse<u64>),
    Vote(VoteResponse<u64>),
    InstallSnapshot(InstallSnapshotResponse<u64>),
    PreVote(bool),
    /// The snapshot chunk does not continue what was received: the leader must start over.
    SnapshotMismatch(SnapshotMismatch),
    /// The receiver did not process the message, for this reason.
    Refused(String),
    Ping,
    /// Answers a pre-vote that has a history trailer: the candidate lacks committed entries, and must not lead even if
    /// a majority would vote for it.
    Veto,
}

/// Wraps `body` in a Kafka request frame: the length, then a header with [`QUORUM_API_KEY`].
pub(super) fn request_frame(body: &[u8]) -> Bytes {
    // API key, version, correlation id (always 0, as requests are not pipelined) and a null client id.
    const HEADER_BYTES: usize = 10;
    let mut frame = BytesMut::with_capacity(4 + HEADER_BYTES + body.len());
    frame.put_u32((HEADER_BYTES + body.len()) as u32);
    frame.put_i16(QUORUM_API_KEY);
    frame.put_i16(QUORUM_API_VERSION);
    frame.put_i32(0);
    frame.put_i16(-1);
    frame.put_slice(body);
    frame.freeze()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_begins_as_that_of_0_1_35() {
        let responder = Responder {
            profile: Profile {
                address: ("a".to_owned(), 9),
                directory_id: [7; 16],
                listed: Ids::from([1]),
                may_vote: true,
            },
            leader: None,
            status: LogStatus {
                id: 2,
                address: ("a".to_owned(), 9),
                stored_id: Some(3),
                ..LogStatus::default()
            },
            sync_time: Duration::from_millis(5),
        };
        let parts: [&[u8]; 6] = [
            b"\x06",
            b"\x01a\x09",
            &[7; 16],
            b"\x01\x01\x01\0",
            b"\x02\0\0\0\0\0\0\0\0\0\x01a\x09\0",
            b"\x01\x03\x01",
        ];
        let bytes = encode_answer(&Answer::Ping, &responder).expect("encoded");
        assert_eq!(bytes, [&parts.concat()[..], b"\x05"].concat());
        let (_, decoded) = decode_answer(&bytes).expect("decoded");
        assert_eq!(decoded.status, responder.status);
        assert_eq!(decoded.sync_time, responder.sync_time);
        let (_, earlier) = decode_answer(&parts.concat()).expect("decoded");
        assert_eq!(earlier.sync_time, UNREPORTED);
    }

    #[test]
    fn a_refusal_needs_no_responder() {
        let error = decode_answer(b"\x05\x02no").err().expect("refused");
        assert_eq!(error.kind(), ErrorKind::PermissionDenied);
    }
}
