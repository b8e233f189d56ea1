//! What controllers say to each other: the messages of the consensus in Kafka's frames, on the controller listener, under
//! an api key that ApiVersions does not list.

use bytes::{BufMut, Bytes, BytesMut};
use openraft::EntryPayload;
use openraft::entry::RaftPayload as _;
use openraft::error::SnapshotMismatch;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::member::{Address, DetailsById, Ids, Profile, details_of, restore, restore_stored};
use super::seat::Standing;
use super::types::{Entry, LogId, QuorumTypes};

/// The api key of messages between controllers: none of Kafka's.
pub const QUORUM_API_KEY: i16 = 0x4857;

/// The version of the messages.
pub(super) const QUORUM_API_VERSION: i16 = 0;

/// The target of a ping to a bootstrap server, whose id is not known.
pub(super) const ANY_NODE: u64 = u64::MAX;
/// The end of the refusal of a node with another cluster id.
pub(super) const OTHER_CLUSTER_HINT: &str = "a new node needs the cluster's id as CLUSTER_ID or from `storage format`, on empty directories";
/// The end of the refusal of a node that the authorizer does not let in.
pub(super) const NO_RIGHT_HINT: &str = "lacks ClusterAction on the cluster: a controller's principal must be in super.users of every controller";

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

impl Message {
    /// The details of each membership in it, which its encoding leaves out.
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

    /// Puts [`Self::details`] back.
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

/// Follows the trailer of a message. Earlier releases send none and ignore it.
#[derive(Serialize, Deserialize)]
pub(super) struct SenderInfo {
    pub(super) profile: Profile,
    /// The sets of voters in the sender's log.
    pub(super) voters: Vec<Ids>,
    /// [`Message::details`].
    pub(super) details: Vec<DetailsById>,
}

/// What an answer says of its sender, as far as its release does.
#[derive(Default)]
pub(super) struct Responder {
    pub(super) profile: Option<Profile>,
    pub(super) leader: Option<(u64, Address)>,
    pub(super) standing: Option<Standing>,
}

/// Each release reads as many parts of an answer as it knows, so a new part goes to the end.
pub(super) fn encode_answer(
    answer: &Answer,
    profile: &Profile,
    leader: Option<(u64, Address)>,
    standing: &Standing,
) -> postcard::Result<Vec<u8>> {
    postcard::to_stdvec(&(answer, (profile, leader), standing, standing.stored_seat))
}

pub(super) fn decode_answer(bytes: &[u8]) -> postcard::Result<(Answer, Responder)> {
    let (answer, rest) = postcard::take_from_bytes(bytes)?;
    let (sender, rest) = take_optional::<(Profile, Option<(u64, Address)>)>(rest)?;
    let (standing, rest) = take_optional::<Standing>(rest)?;
    let stored_seat = take_optional(rest)?.0.flatten();
    let (profile, leader) = sender.unzip();
    let responder = Responder {
        profile,
        leader: leader.flatten(),
        standing: standing.map(|it| Standing { stored_seat, ..it }),
    };
    Ok((answer, responder))
}

/// Decodes a part that earlier releases do not send, and returns what follows it.
pub(super) fn take_optional<T: DeserializeOwned>(
    bytes: &[u8],
) -> postcard::Result<(Option<T>, &[u8])> {
    if bytes.is_empty() {
        return Ok((None, bytes));
    }
    postcard::take_from_bytes(bytes).map(|(part, rest)| (Some(part), rest))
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
pub(super) fn request_frame(body: &[u8]) -> Bytes {
    // Key, version, a correlation id that one request at a time does not need, and a client id that is null.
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
