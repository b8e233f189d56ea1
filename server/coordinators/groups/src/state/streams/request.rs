//! The StreamsGroupHeartbeat request and its validation.

use std::collections::BTreeMap;
use std::sync::Arc;

use kafka_protocol::ResponseError;

use crate::records::streams::{Endpoint, TasksByRole};
use crate::state::consumer::{JOIN, LEAVE_FOR_A_WHILE};
use crate::state::{ConsumerHeartbeat, Refusal};
use crate::topology::{TaskOffsets, Topology};

/// The maximum number of tasks in a group when the coordinator has no memory budget.
pub(crate) const MAX_LISTED_TASKS: usize = 100_000;
/// The maximum length of a process id and of an endpoint's host. Endpoints are sent to every member.
const MAX_NAME_BYTES: usize = 1024;
/// The limits on the number of a member's client tags, and on the total size of their keys and values.
const MAX_TAGS: usize = 256;
const MAX_TAG_BYTES: usize = 16 << 10;

/// A StreamsGroupHeartbeat request. `None` means that a field is unchanged since the last heartbeat.
#[derive(Clone, Debug, Default)]
pub struct StreamsHeartbeat {
    /// The fields that a ConsumerGroupHeartbeat has too. The others are not set.
    pub member: ConsumerHeartbeat,
    /// The application's topology, at a join.
    pub topology: Option<Arc<Topology>>,
    /// The tasks that the member owns. Omitting a task here is the only way to confirm its revocation.
    pub owned: Option<TasksByRole>,
    /// Whether each of the lists of active, standby and warm-up tasks is empty, if it is not null.
    pub are_lists_empty: [Option<bool>; 3],
    pub process_id: Option<Arc<str>>,
    /// `application.server`. At a join, `None` means that there is none.
    pub endpoint: Option<Endpoint>,
    /// `client.tag.*`.
    pub tags: Option<BTreeMap<Arc<str>, Arc<str>>>,
    /// The offsets that the member's state stores have reached.
    pub task_offsets: Option<Arc<TaskOffsets>>,
    /// The end offsets of the changelogs of those stores.
    pub task_end_offsets: Option<Arc<TaskOffsets>>,
    /// Whether the member requests a shutdown of the whole application.
    pub shutdown_application: bool,
    /// The endpoint epoch of the member's last answer.
    pub endpoint_epoch: i32,
    /// Whether the client understands the status MISSING_CLIENT_TAGS, as it does from version 1.
    pub knows_missing_tags: bool,
}

impl StreamsHeartbeat {
    /// Runs Kafka's checks that do not depend on the group's state, in Kafka's order, and checks the size of the fields
    /// that the group stores.
    pub fn validate(&self) -> Result<(), Refusal> {
        let refusal = match (self.flaw().or_else(|| self.excess()), &self.topology) {
            (Some(flaw), _) => Refusal::new(ResponseError::InvalidRequest, flaw),
            (None, None) => return Ok(()),
            (None, Some(topology)) => match topology.validate() {
                Ok(()) => return Ok(()),
                Err(flaw) => Refusal::new(ResponseError::StreamsInvalidTopology, flaw),
            },
        };
        Err(refusal)
    }

    fn flaw(&self) -> Option<String> {
        let (member, lists) = (&self.member, self.are_lists_empty);
        let (epoch, joins) = (member.epoch, member.epoch == JOIN);
        let mut subtopologies = self.topology.iter().flat_map(|all| &all.subtopologies);
        let has_pattern = subtopologies.any(|part| !part.source_topic_regex.is_empty());
        let mut not_empty = (lists.iter().zip(["Active", "Standby", "Warmup"]))
            .filter(|(is_empty, _)| joins && **is_empty != Some(true));
        let flaw = if has_pattern {
            "Regular expressions for source topics are not supported yet."
        } else if let Some(flaw) = member.blank_id_flaw() {
            flaw
        } else if joins && member.rebalance_timeout_ms.is_none() {
            "RebalanceTimeoutMs must be provided in first request."
        } else if let Some((_, role)) = not_empty.next() {
            return Some(format!("{role}Tasks must be empty when (re-)joining."));
        } else if joins && self.topology.is_none() {
            "Topology must be non-null when (re-)joining."
        } else if epoch == LEAVE_FOR_A_WHILE && member.instance_id.is_none() {
            "InstanceId can't be null."
        } else if epoch < LEAVE_FOR_A_WHILE {
            return Some(format!(
                "MemberEpoch is {epoch}, but must be greater than or equal to -2."
            ));
        } else if lists.contains(&None) && lists != [None; 3] {
            "If one task-type is non-null, all must be non-null."
        } else if !joins && self.topology.is_some() {
            "Topology can only be provided when (re-)joining."
        } else {
            return None;
        };
        Some(flaw.to_owned())
    }

    fn excess(&self) -> Option<String> {
        let tags = || self.tags.iter().flatten();
        let tag_bytes: usize = tags().map(|(key, value)| key.len() + value.len()).sum();
        let is_long = |name: &str| name.len() > MAX_NAME_BYTES;
        if self.process_id.as_deref().is_some_and(is_long) {
            Some(format!("ProcessId is longer than {MAX_NAME_BYTES} bytes."))
        } else if self.endpoint.as_ref().is_some_and(|at| is_long(&at.host)) {
            Some(format!(
                "The host of UserEndpoint is longer than {MAX_NAME_BYTES} bytes."
            ))
        } else if tags().count() > MAX_TAGS || tag_bytes > MAX_TAG_BYTES {
            Some(format!(
                "ClientTags has more than {MAX_TAGS} tags or {MAX_TAG_BYTES} bytes."
            ))
        } else {
            None
        }
    }
}
