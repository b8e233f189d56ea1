//! The ConsumerGroupHeartbeat request, its validation, and its response.

use std::sync::Arc;

use highwater_config::settings::ConsumerGroupConfig;
use kafka_protocol::ResponseError;
use uuid::Uuid;

use super::search::VisibleTopics;
use crate::ids::{GroupId, MemberId, Partitions};
use crate::records::consumer::TopicNames;

/// The member epoch of a member that joins, or starts over.
pub(in crate::state) const JOIN: i32 = 0;
/// The member epoch of a member that leaves.
pub(in crate::state) const LEAVE: i32 = -1;
/// The member epoch of a static member that will be back.
pub(in crate::state) const LEAVE_FOR_A_WHILE: i32 = -2;

/// A ConsumerGroupHeartbeat request. `None` means that a field is unchanged since the last heartbeat.
#[derive(Clone, Debug, Default)]
pub struct ConsumerHeartbeat {
    pub group_id: GroupId,
    /// The member id. In version 0 the coordinator may generate it, and the caller has already done so.
    pub member_id: MemberId,
    /// True in version 0, where the member id is required only if the epoch is positive or -1.
    pub may_omit_member_id: bool,
    /// The member epoch; 0 to join, -1 to leave, -2 for a static member that will be back.
    pub epoch: i32,
    /// `group.instance.id` of a static member.
    pub instance_id: Option<Arc<str>>,
    /// `client.rack`.
    pub rack_id: Option<Arc<str>>,
    /// How long the member may take to revoke partitions.
    pub rebalance_timeout_ms: Option<i32>,
    /// The topics subscribed to by name.
    pub topics: Option<Arc<TopicNames>>,
    /// The regular expression subscribed to; empty for none.
    pub regex: Option<Arc<str>>,
    /// Why `regex` is not a valid regular expression, if it is not.
    pub regex_error: Option<String>,
    /// The topics that the sender may see, to which regular expressions are restricted.
    pub visible_topics: VisibleTopics,
    /// The assignor that the member asks for.
    pub assignor: Option<Arc<str>>,
    /// The partitions that the member owns. Omitting a partition here is the only way to confirm its revocation.
    pub owned: Option<Partitions>,
    /// Whether `owned` names a topic, even one without partitions.
    pub owns_topics: bool,
    pub client_id: Arc<str>,
    /// The client's host as Java prints it.
    pub client_host: Arc<str>,
}

/// The answer to a heartbeat that was accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeartbeatReply {
    pub member_id: MemberId,
    /// The member epoch to use from now on.
    pub epoch: i32,
    /// The time until the member's next heartbeat; 0 if it has left.
    pub heartbeat_interval_ms: i32,
    /// The member's full assignment, by topic id. `None` means unchanged, and an empty list revokes all partitions.
    pub assignment: Option<Vec<(Uuid, Vec<i32>)>>,
}

/// An error with the text that the client is sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    pub error: ResponseError,
    /// The cause, if the error code alone does not explain it.
    pub message: Option<String>,
}

impl Refusal {
    pub(in crate::state) fn new(error: ResponseError, message: impl Into<String>) -> Self {
        Refusal {
            error,
            message: Some(message.into()),
        }
    }

    pub(in crate::state) fn no_group(message: String) -> Self {
        Refusal::new(ResponseError::GroupIdNotFound, message)
    }
}

impl From<ResponseError> for Refusal {
    fn from(error: ResponseError) -> Self {
        Refusal {
            error,
            message: None,
        }
    }
}

/// Whether Java's `trim` would leave nothing of the text. That removes control characters too.
fn is_blank(text: &str) -> bool {
    text.bytes().all(|byte| byte <= b' ')
}

impl ConsumerHeartbeat {
    /// Runs Kafka's checks that do not depend on the group's state, in Kafka's order.
    pub fn validate(&self, config: &ConsumerGroupConfig) -> Result<(), Refusal> {
        if let Some(flaw) = self.blank_id_flaw().or_else(|| self.epoch_flaw()) {
            return Err(Refusal::new(ResponseError::InvalidRequest, flaw));
        }
        let offered = || config.assignors.iter().map(|assignor| assignor.name());
        match self.assignor.as_deref() {
            Some(asked) if !offered().any(|name| name == asked) => {
                let mut names: Vec<_> = offered().collect();
                names.sort_by(|a, b| b.cmp(a));
                let names = names.join(", ");
                Err(Refusal::new(
                    ResponseError::UnsupportedAssignor,
                    format!(
                        "ServerAssignor {asked} is not supported. Supported assignors: {names}."
                    ),
                ))
            }
            _ => Ok(()),
        }
    }

    /// The message for the first id that is blank. Consumer, share and Streams groups check them in the same order.
    pub(in crate::state) fn blank_id_flaw(&self) -> Option<&'static str> {
        let needs_id = !self.may_omit_member_id || self.epoch > JOIN || self.epoch == LEAVE;
        if needs_id && is_blank(&self.member_id) {
            Some("MemberId can't be empty.")
        } else if is_blank(&self.group_id) {
            Some("GroupId can't be empty.")
        } else if self.instance_id.as_deref().is_some_and(is_blank) {
            Some("InstanceId can't be empty.")
        } else if self.rack_id.as_deref().is_some_and(is_blank) {
            Some("RackId can't be empty.")
        } else {
            None
        }
    }

    /// The message for an invalid epoch, or for a field that does not suit the epoch.
    fn epoch_flaw(&self) -> Option<&'static str> {
        let joins = self.epoch == JOIN;
        let flaws = [
            (
                joins && self.rebalance_timeout_ms.is_none(),
                "RebalanceTimeoutMs must be provided in first request.",
            ),
            (
                joins && (self.owned.is_none() || self.owns_topics),
                "TopicPartitions must be empty when (re-)joining.",
            ),
            (
                joins && self.topics.is_none() && self.regex.is_none(),
                "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.",
            ),
            (
                self.epoch == LEAVE_FOR_A_WHILE && self.instance_id.is_none(),
                "InstanceId can't be null.",
            ),
            (self.epoch < LEAVE_FOR_A_WHILE, "MemberEpoch is invalid."),
        ];
        flaws
            .into_iter()
            .find_map(|(has, flaw)| has.then_some(flaw))
    }

    /// Whether the request has all fields, as a client sends it when it does not know whether its last request arrived.
    pub(super) fn is_full(&self) -> bool {
        self.rebalance_timeout_ms.is_some()
            && (self.topics.is_some() || self.regex.is_some())
            && self.owned.is_some()
    }
}
