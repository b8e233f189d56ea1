//! The replies to group requests.

use std::sync::Arc;

use bytes::Bytes;
pub(crate) use highwater_coordinator::ReplyToken;
use kafka_protocol::ResponseError;

use super::consumer::{HeartbeatReply, Refusal};
use crate::ids::MemberId;

/// An answer to a parked request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupReply {
    Join(JoinReply),
    Sync(SyncReply),
    /// To a request that waits for its records to be committed.
    Written(Result<(), ResponseError>),
    /// To a ConsumerGroupHeartbeat.
    Heartbeat(Result<HeartbeatReply, Refusal>),
}

impl GroupReply {
    /// Converts the reply into an error reply, for when the records that it depends on were refused.
    pub(super) fn failed(self, error: ResponseError) -> Self {
        match self {
            GroupReply::Join(_) => GroupReply::Join(JoinReply::error(error, "")),
            GroupReply::Sync(_) => GroupReply::Sync(SyncReply::error(error)),
            GroupReply::Written(_) => GroupReply::Written(Err(error)),
            GroupReply::Heartbeat(_) => GroupReply::Heartbeat(Err(error.into())),
        }
    }
}

/// The results of an OffsetCommit request, if it was not refused as a whole.
pub type CommitOutcome = Result<Vec<Result<(), ResponseError>>, ResponseError>;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JoinReply {
    pub error: Option<ResponseError>,
    /// The generation, -1 if it failed.
    pub generation: i32,
    pub protocol_type: Option<Arc<str>>,
    /// The chosen protocol.
    pub protocol_name: Option<Arc<str>>,
    pub leader: MemberId,
    /// The leader must not assign: it came back into a stable group.
    pub skip_assignment: bool,
    pub member_id: MemberId,
    /// All members, for the leader.
    pub members: Vec<JoinMember>,
}

impl JoinReply {
    pub fn error(error: ResponseError, member_id: &str) -> Self {
        JoinReply {
            error: Some(error),
            generation: -1,
            member_id: member_id.into(),
            ..JoinReply::default()
        }
    }
}

/// A member as the leader sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinMember {
    pub member_id: MemberId,
    /// `group.instance.id` of a static member.
    pub instance_id: Option<Arc<str>>,
    /// The member's metadata for the chosen protocol.
    pub metadata: Bytes,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SyncReply {
    pub error: Option<ResponseError>,
    pub protocol_type: Option<Arc<str>>,
    /// The chosen protocol.
    pub protocol_name: Option<Arc<str>>,
    /// What the leader assigned to the member.
    pub assignment: Bytes,
}

impl SyncReply {
    pub fn error(error: ResponseError) -> Self {
        SyncReply {
            error: Some(error),
            ..SyncReply::default()
        }
    }
}
