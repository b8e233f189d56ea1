//! A member of a group.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use super::replies::ReplyToken;
use crate::ids::MemberId;

/// A protocol (for consumers: an assignor) that a member supports, with its metadata for it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MemberProtocol {
    pub name: Arc<str>,
    /// Opaque to the broker, except for the topics in the subscription of a consumer.
    pub metadata: Bytes,
}

#[derive(Clone, Debug, Hash)]
pub struct Member {
    pub(super) id: MemberId,
    pub(super) instance_id: Option<Arc<str>>,
    pub(super) client_id: Arc<str>,
    pub(super) client_host: Arc<str>,
    pub(super) session_timeout_ms: i32,
    pub(super) rebalance_timeout_ms: i32,
    pub(super) protocols: Vec<MemberProtocol>,
    pub(super) assignment: Bytes,
    /// The JoinGroup that waits for the join phase to end.
    pub(super) awaiting_join: Option<ReplyToken>,
    /// The SyncGroup that waits for the leader's assignment.
    pub(super) awaiting_sync: Option<ReplyToken>,
    /// Whether the member was added in this rebalance. A new member's parked JoinGroup does not count as a heartbeat,
    /// so a client that has gone away is eventually removed.
    pub(super) is_new: bool,
    /// When the session ends.
    pub(super) heartbeat_deadline_ms: i64,
    /// When the member's timer fires, if it is set: at or before the deadline. A heartbeat only moves the deadline, and
    /// the timer is rescheduled when it fires.
    pub(super) timer_at_ms: Option<i64>,
}

impl Member {
    pub fn id(&self) -> &MemberId {
        &self.id
    }

    /// What the leader assigned to the member.
    pub fn assignment(&self) -> &Bytes {
        &self.assignment
    }

    /// The metadata for a protocol, empty if the member does not support it.
    pub(super) fn metadata(&self, protocol: Option<&str>) -> Bytes {
        self.protocols
            .iter()
            .find(|supported| Some(&*supported.name) == protocol)
            .map(|supported| supported.metadata.clone())
            .unwrap_or_default()
    }

    /// The member's preferred protocol among `candidates`.
    pub(super) fn vote<'a>(&self, candidates: &BTreeMap<&'a str, usize>) -> Option<&'a str> {
        self.protocols.iter().find_map(|protocol| {
            candidates
                .get_key_value(&*protocol.name)
                .map(|(name, _)| *name)
        })
    }

    /// Whether the member has a parked request that keeps its session alive.
    pub(super) fn has_satisfied_heartbeat(&self) -> bool {
        !self.is_new && (self.awaiting_join.is_some() || self.awaiting_sync.is_some())
    }
}
